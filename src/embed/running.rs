//! A handle to a running engine.

use std::time::Duration;

use bytes::Bytes;
use hermod_engine::{
    DeadLetterQueue, DrainOutcome, EngineMetrics, SubmitError, Workflow, WorkflowOutcome,
    WorkflowRunStatus,
};
use hermod_sdk::{BroadcastRegistry, PushRejection, PushRequest};
use hermod_wal::Log;

/// Error returned when a request to a push source is not accepted.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PushError {
    /// The engine's source is a pull source.
    #[error("the source is not a push source")]
    NotPushed,
    /// The source rejected the request.
    #[error(transparent)]
    Refused(#[from] PushRejection),
    /// The engine cannot accept the messages.
    #[error(transparent)]
    NotTaken(#[from] SubmitError),
}

/// A running engine. Dropping the handle does not stop it; call [`RunningEngine::stop`].
pub struct RunningEngine {
    engine: hermod_engine::Engine,
    workflow: Workflow,
    log: Option<Log>,
}

impl RunningEngine {
    pub(super) fn new(engine: hermod_engine::Engine, workflow: Workflow, log: Option<Log>) -> Self {
        Self {
            engine,
            workflow,
            log,
        }
    }

    /// Returns the engine's current status.
    pub fn status(&self) -> WorkflowRunStatus {
        self.workflow.status()
    }

    /// Waits until the engine stops on its own, because its source is exhausted or because it
    /// failed.
    ///
    /// # Cancel safety
    /// Dropping the future does not affect the engine.
    pub async fn ended(&self) -> WorkflowOutcome {
        self.workflow.ended().await
    }

    /// Shuts down gracefully: stops reading, delivers what the sinks accept within `deadline`,
    /// stores cursors, sends acknowledgments, closes connections, and finally closes the log.
    ///
    /// # Durability
    /// Undelivered messages remain in the file buffer, or in the source if it is replayable.
    pub async fn stop(self, deadline: Duration) -> DrainOutcome {
        let drained = self.workflow.drain(deadline).await;
        let Self {
            engine,
            workflow,
            log,
        } = self;
        drop((engine, workflow));
        if let Some(log) = log {
            // Closing blocks on disk I/O.
            match tokio::task::spawn_blocking(move || log.close()).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::error!(%error, "write-ahead log did not close cleanly"),
                Err(error) => {
                    tracing::error!(%error, "the task that closes the write-ahead log failed");
                }
            }
        }
        drained
    }

    /// Returns the event streams that the sinks publish. The library has no server, so the
    /// application must serve the events itself.
    pub fn streams(&self) -> &BroadcastRegistry {
        &self.engine.host().broadcasts
    }

    /// Returns the dead-letter queue, if the engine has a file buffer.
    pub fn dead_letters(&self) -> Option<DeadLetterQueue> {
        self.workflow.dead_letters()
    }

    /// Replays dead letters as new messages and returns how many were replayed.
    ///
    /// # Errors
    /// [`crate::DeadLetterError`], in which case nothing is replayed.
    pub async fn replay(&self, seqs: &[u64]) -> Result<u64, crate::DeadLetterError> {
        self.workflow.replay(seqs).await
    }

    /// Passes a request received by the application's own server to a push source, such as a
    /// webhook. Returns the number of messages in it.
    ///
    /// # Durability
    /// Once this returns, the messages are on disk if the acknowledgment level is `durable`; otherwise
    /// every sink has confirmed them.
    ///
    /// # Errors
    /// [`PushError`], in which case nothing from the request is stored, unless the error says that
    /// the outcome is unknown.
    pub async fn push(&self, request: &PushRequest<'_>, body: Bytes) -> Result<usize, PushError> {
        let ingress = self.workflow.ingress().ok_or(PushError::NotPushed)?;
        let messages = ingress.source().accept(request, body)?;
        let count = messages.len();
        ingress.submit(messages).await?;
        Ok(count)
    }

    /// Returns the engine's metrics.
    pub fn metrics(&self) -> &EngineMetrics {
        self.engine.metrics()
    }
}
