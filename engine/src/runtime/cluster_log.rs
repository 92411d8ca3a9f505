//! A replicated log that holds the data of workflows with a cluster buffer.
//!
//! The engine does not replicate anything itself. The node passes in a [`Log`] whose batches are
//! durable once a majority has them, and the engine uses it like the node's own log.

use std::sync::Arc;

use hermod_wal::Log;
use tokio_util::sync::CancellationToken;

use crate::{
    buffer::{migration, orphaned},
    dead_letter::{DeadLetterError, DeadLetterQueue, DeadLetterRegistry},
    storage::{
        keys,
        log::{DataLog, LogError},
    },
};

/// A cheaply cloneable handle to a replicated log that this node may write to.
#[derive(Clone)]
pub struct ClusterLog {
    pub(crate) log: DataLog,
    pub(crate) dead_letter_queues: Arc<DeadLetterRegistry>,
    /// Canceled when this node may no longer write to the log.
    pub(crate) revoked: CancellationToken,
}

/// Reason why a workflow's data cannot be removed from the cluster buffer.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterReleaseError {
    /// Removing it would lose data (I3).
    #[error(
        "the cluster buffer still holds {messages} undelivered messages and {dead_letters} open \
         dead letters of this workflow. Run it with `buffer: {{type: cluster}}` until the messages \
         are delivered, and replay or discard the dead letters"
    )]
    NotEmpty {
        /// Messages that at least one sink has not received.
        messages: u64,
        /// Open dead letters.
        dead_letters: u64,
    },
    /// A stateful step may hold messages, and its state cannot leave the cluster buffer (I3).
    #[error(
        "step `{step}` has state in the cluster buffer, which may include acknowledged messages. \
         Run the workflow with `buffer: {{type: cluster}}`, and remove the step before you change \
         the buffer"
    )]
    OperatorState {
        /// The step's ID.
        step: String,
    },
    /// The log rejected the removal.
    #[error(transparent)]
    Log(#[from] LogError),
}

impl ClusterLog {
    pub(crate) fn new(log: Log, revoked: CancellationToken) -> Self {
        Self {
            log: DataLog::new(log),
            dead_letter_queues: Arc::default(),
            revoked,
        }
    }

    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.dead_letter_queues, &other.dead_letter_queues)
    }

    /// Returns the log.
    pub fn log(&self) -> &Log {
        self.log.log()
    }

    /// Returns whether a workflow's data has been [imported](Self::import), so that it can run here.
    pub fn holds(&self, workflow: &str) -> bool {
        self.log().register(&keys::imported(workflow)).is_some()
    }

    pub(crate) fn dead_letters(&self, workflow: &str) -> Option<DeadLetterQueue> {
        self.dead_letter_queues.find(&self.log, workflow)
    }

    /// Moves a stopped workflow's backlog, cursors, positions, dead letters and operator state here
    /// from the log of its previous owner, if it had one. Sequence numbers are preserved, so sinks
    /// continue where they left off. An interrupted import can be repeated.
    ///
    /// # Errors
    /// Fails if the source cannot be read or this log cannot be written. No data is lost.
    pub async fn import(
        &self,
        workflow: &str,
        source: Option<&dyn migration::MigrationSource>,
    ) -> Result<(), migration::MigrationError> {
        self.dead_letter_queues.remove(workflow);
        migration::import(&self.log, workflow, source).await
    }

    /// Removes the data of a stopped workflow that no longer uses the cluster buffer.
    ///
    /// # Errors
    /// See [`ClusterReleaseError`].
    pub async fn release(&self, workflow: &str) -> Result<(), ClusterReleaseError> {
        let prefix = keys::operator_states(workflow);
        let mut streams = self.log().streams().into_iter();
        let step = streams.find_map(|stream| Some(stream.name.strip_prefix(&prefix)?.to_owned()));
        match step.filter(|_| self.holds(workflow)) {
            Some(step) => Err(ClusterReleaseError::OperatorState { step }),
            None => self.remove(workflow, false).await,
        }
    }

    /// Removes the data of a deleted workflow, unless it has a backlog or open dead letters.
    ///
    /// # Errors
    /// See [`ClusterReleaseError`].
    pub async fn delete(&self, workflow: &str) -> Result<(), ClusterReleaseError> {
        self.remove(workflow, false).await
    }

    /// Removes the data of a stopped workflow, including its backlog and dead letters.
    ///
    /// # Errors
    /// Fails if the log rejects the removal.
    pub async fn discard(&self, workflow: &str) -> Result<(), ClusterReleaseError> {
        self.remove(workflow, true).await
    }

    async fn remove(&self, workflow: &str, may_discard: bool) -> Result<(), ClusterReleaseError> {
        let queue = self.dead_letters(workflow);
        let _guard = match &queue {
            Some(queue) => Some(queue.lock_updates().await),
            None => None,
        };
        let log = self.log();
        // An incomplete copy is worthless, and its original still exists.
        let is_complete =
            self.holds(workflow) || log.register(&keys::import_digest(workflow)).is_some();
        if is_complete && !may_discard {
            let messages = orphaned::undelivered(log, workflow);
            let dead_letters = queue.as_ref().map_or(0, DeadLetterQueue::count);
            if messages > 0 || dead_letters > 0 {
                return Err(ClusterReleaseError::NotEmpty {
                    messages,
                    dead_letters,
                });
            }
        }
        let removal = self
            .log
            .write(|batch| migration::remove_workflow(log, workflow, batch));
        removal.await?;
        self.dead_letter_queues.remove(workflow);
        Ok(())
    }
}

impl From<DeadLetterError> for migration::MigrationError {
    fn from(error: DeadLetterError) -> Self {
        Self::Source(error.to_string())
    }
}
