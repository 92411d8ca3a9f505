//! Marks a connection as busy while a response is streamed over it.

use std::sync::Arc;

/// Keeps a connection from counting as idle until it is dropped.
#[derive(Clone)]
pub(crate) struct ConnectionBusyGuard(
    #[expect(dead_code, reason = "held only for its `Drop`")] Arc<dyn Send + Sync>,
);

impl ConnectionBusyGuard {
    /// Wraps a guard that is held while the connection is in use.
    pub(crate) fn new(guard: impl Send + Sync + 'static) -> Self {
        Self(Arc::new(guard))
    }
}
