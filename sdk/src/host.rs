//! Services that the engine provides to its sinks.

use crate::BroadcastRegistry;

/// Services that an engine provides to its sinks. They are per engine, not per process, because a
/// process can host several nodes.
///
/// Clones are cheap and share the same state.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SinkHost {
    /// The event streams served by Hermod itself.
    pub broadcasts: BroadcastRegistry,
}
