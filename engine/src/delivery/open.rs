//! Opens a sink and reconciles its committed offset with the log.

use std::sync::Arc;

use hermod_sdk::{ConnectorError, Sink, SinkContext, SinkFactory, SinkHost};
use tokio::time::Instant;

use super::{SinkDelivery, reauthenticating::ReauthenticatingSink};
use crate::{
    buffer::{WorkflowBuffer, sink_watermark},
    primitives::stop::StopReason,
    storage::{keys, log::LogError},
};

/// The connector that a sink writes through.
#[derive(Clone)]
pub(super) struct SinkTarget {
    pub(super) factory: Arc<dyn SinkFactory>,
    pub(super) context: SinkContext,
    pub(super) host: SinkHost,
}

impl SinkTarget {
    pub(super) async fn open(&self) -> Result<Box<dyn Sink>, ConnectorError> {
        self.factory.open_in(self.context.clone(), &self.host).await
    }
}

impl SinkDelivery {
    /// Rewinds a transactional sink whose committed offset is ahead of the log, for example after a
    /// restore from backup, so that it accepts the reused sequence numbers (I3).
    pub(super) async fn reconcile_offset(&self, sink: &mut dyn Sink) -> Result<(), StopReason> {
        let WorkflowBuffer::File(buffer) = &self.buffer else {
            return Ok(());
        };
        let stream = &self.target.context.stream;
        let Some(end) =
            sink_watermark::end_at_close(buffer.log(), &self.workflow, &self.id, stream)
        else {
            return Ok(());
        };
        let mut committed = sink.committed().iter();
        let offset = committed.find(|committed_offset| committed_offset.stream == *stream);
        if let Some(last) = offset
            .map(|committed_offset| committed_offset.last)
            .filter(|last| *last >= end)
        {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, last, end,
                "the sink's committed offset is ahead of the log because the data directory was \
                 restored or its last writes were lost; rewinding the offset so that new \
                 messages are written"
            );
            let mut backoff = self.backoff();
            let mut started = Instant::now();
            while let Err(error) = sink.rewind(end.checked_sub(1)).await {
                self.back_off(&error, "rewind", started, &mut backoff)
                    .await?;
                started = Instant::now();
            }
        }
        // Remove the buffer end recorded at the sink's last close. This must precede the first
        // write, after which the sink may legitimately hold these sequence numbers.
        let mut backoff = self.backoff();
        loop {
            match buffer
                .remove_register(&keys::sink_watermark(&self.workflow, &self.id))
                .await
            {
                Ok(()) => return Ok(()),
                Err(error @ LogError::Full(_)) => {
                    // I8: messages wait in the buffer until disk space is available.
                    tracing::warn!(workflow = %self.workflow, sink = %self.id, %error, "delaying sink start until disk space is available");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                Err(error) => return Err(StopReason::failed(error.to_string())),
            }
        }
    }

    /// Opens the sink, retrying indefinitely. Returns `None` if the workflow stops first and the
    /// sink has nothing left to write.
    pub(super) async fn open(&self) -> Result<Option<Box<dyn Sink>>, StopReason> {
        let mut backoff = self.backoff();
        let mut has_failed = false;
        loop {
            let attempt = async {
                let started = Instant::now();
                match self.target.open().await {
                    Ok(sink) => Ok(Some(ReauthenticatingSink::wrap(sink, &self.target))),
                    Err(error) => self
                        .back_off(&error, "open", started, &mut backoff)
                        .await
                        .map(|()| None),
                }
            };
            let opened = tokio::select! {
                biased;
                opened = attempt => opened?,
                () = self.shutdown.wait_until_drained() => return Ok(None),
            };
            if let Some(sink) = opened {
                if has_failed {
                    self.reporter.set_error(None);
                }
                if let Some(target) = self.progress.target(self.index) {
                    target.adopt_target();
                }
                if self.has_target_loss() {
                    self.tables.tracker().forget_committed(&self.id);
                }
                let values_replaced = self.reporter.values_replaced.clone();
                return self.tables.track(sink, values_replaced).await.map(Some);
            }
            has_failed = true;
        }
    }
}
