//! Engine configuration.

use hermod_sdk::Text;
use hermod_wal::Log;

use crate::observe::metrics::EngineMetrics;

/// Options for creating an engine.
#[derive(Clone, Default)]
pub struct EngineOptions {
    /// The node's write-ahead log. Without one, only ring buffers are available, positions are not
    /// persisted, and an undeliverable message stops its workflow.
    pub log: Option<Log>,
    /// Metrics that the engine updates.
    pub metrics: EngineMetrics,
    /// Whether to warn about messages without an idempotency key (`HERMOD_IDEMPOTENCY_REQUIRED`).
    pub idempotency_required: bool,
    /// Name of this worker in metrics.
    pub worker: Text,
    /// Sinks that were removed from their workflow and whose backlog may be discarded.
    pub drop_removed_sinks: Vec<Text>,
}
