//! Decides when to stop waiting for an unresponsive sink, so that an outage does not block
//! shutdown.

use std::sync::Arc;

use tokio::{sync::watch, time::Instant};

use super::probes::drain_requested;
use crate::buffer::progress::DeliveryProgress;

/// Shutdown signals for one sink writer.
#[derive(Clone)]
pub(crate) struct SinkShutdown {
    pub(crate) sink: usize,
    pub(crate) progress: Arc<DeliveryProgress>,
    /// The drain deadline, once a drain has been requested.
    pub(crate) drain: watch::Receiver<Option<Instant>>,
    /// The end of the buffer, once ingest has stopped.
    pub(crate) end: watch::Receiver<Option<u64>>,
}

impl SinkShutdown {
    /// Waits until a stop has been requested and the sink has nothing left to write.
    pub(crate) async fn wait_until_drained(&self) {
        drain_requested(self.drain.clone()).await;
        let mut end = self.end.clone();
        let next = self.progress.mark_of(self.sink).next;
        let is_passed = |end: &Option<u64>| end.is_some_and(|end| next >= end);
        // The sender is dropped only after the workflow has stopped.
        if end.wait_for(is_passed).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}
