//! Moves dead letters and idempotency keys from a workflow's former owners to its current one.

use bytes::Bytes;

use super::Engine;
use crate::{
    buffer::{migration::MigrationError, orphaned},
    dead_letter::{DeadLetterChunk, DeadLetterQueue},
    ingest::idempotency::transfer::StoredKeys,
    storage::keys,
};

impl Engine {
    /// Returns the workflows that have open dead letters in the node's own log.
    pub fn workflows_with_local_dead_letters(&self) -> Vec<String> {
        let mut workflows = self.workflows_with_records(keys::dead_letter_owner);
        workflows.retain(|id| self.has_local_dead_letters(id));
        workflows
    }

    /// Returns whether a workflow has open dead letters in the node's own log.
    pub fn has_local_dead_letters(&self, workflow: &str) -> bool {
        let queue = self.local_dead_letters(workflow);
        queue.is_some_and(|queue| queue.count() > 0)
    }

    /// Returns the workflows that have idempotency keys in the node's own log, but no buffer.
    pub fn workflows_with_leftover_keys(&self) -> Vec<String> {
        let mut workflows = self.workflows_with_records(|name| {
            keys::scope_of(name).filter(|_| keys::is_key_stream(name))
        });
        workflows.retain(|id| !self.has_local_buffer(id));
        workflows
    }

    fn workflows_with_records(&self, workflow_of: impl Fn(&str) -> Option<&str>) -> Vec<String> {
        let streams = self.log().map(|log| log.log().streams());
        let streams = streams.into_iter().flatten();
        let mut workflows: Vec<_> = streams
            .filter(|stream| stream.first < stream.next)
            .filter_map(|stream| workflow_of(&stream.name).map(str::to_owned))
            .collect();
        workflows.sort_unstable();
        workflows.dedup();
        workflows
    }

    fn has_local_buffer(&self, workflow: &str) -> bool {
        let log = self.inner.options.log.as_ref();
        log.is_some_and(|log| orphaned::stream_of(log, workflow).is_some())
    }

    /// Passes the open dead letters in the node's own log to `store`, which is to have their new
    /// node [adopt](Self::adopt_dead_letters) them, and closes them here. `node` is this node's ID.
    ///
    /// # Errors
    /// Fails if `store` or the log does. No dead letter is lost, and the call can be repeated.
    pub async fn hand_over_dead_letters<F: Future<Output = Result<(), MigrationError>>>(
        &self,
        workflow: &str,
        node: u64,
        store: impl Fn(DeadLetterChunk) -> F,
    ) -> Result<(), MigrationError> {
        match self.local_dead_letters(workflow) {
            Some(queue) => queue.hand_over(node, store).await,
            None => Ok(()),
        }
    }

    /// Appends dead letters that a former owner [hands over](Self::hand_over_dead_letters), to the
    /// replicated log that holds the workflow if `is_replicated`, or else to the node's own.
    ///
    /// # Errors
    /// Fails if a record is invalid, or that log is not available or cannot be written.
    pub async fn adopt_dead_letters(
        &self,
        workflow: &str,
        is_replicated: bool,
        chunk: DeadLetterChunk,
    ) -> Result<(), MigrationError> {
        let queue = self.adopting_queue(workflow, is_replicated)?;
        Ok(queue.adopt(chunk).await?)
    }

    /// Puts the dead letters that were [adopted](Self::adopt_dead_letters) in order with the others,
    /// and replays them if the workflow would have done so at startup.
    ///
    /// # Errors
    /// Fails if the log is not available, or cannot be read or written.
    pub async fn finish_adoption(
        &self,
        workflow: &str,
        is_replicated: bool,
    ) -> Result<(), MigrationError> {
        let queue = self.adopting_queue(workflow, is_replicated)?;
        queue.restore_failure_order().await?;
        if let Some(running) = self.workflow(workflow) {
            running.replay_coordinator().record_adopted();
        }
        Ok(())
    }

    fn adopting_queue(
        &self,
        workflow: &str,
        is_replicated: bool,
    ) -> Result<DeadLetterQueue, MigrationError> {
        let target = if is_replicated {
            let cluster_log = self.cluster_log(workflow);
            cluster_log.map(|cluster_log| (cluster_log.log, cluster_log.dead_letter_queues))
        } else {
            self.log()
                .map(|log| (log, self.inner.dead_letter_queues.clone()))
        };
        let missing = || MigrationError::Source("the node does not have its log".to_owned());
        let (log, queues) = target.ok_or_else(missing)?;
        Ok(queues.get_or_create(&log, &workflow.into())?)
    }

    /// Passes the [leftover](Self::workflows_with_leftover_keys) idempotency keys of a workflow to
    /// `store`, which is to have its owner [adopt](crate::Workflow::adopt_keys) them, and then
    /// removes them.
    ///
    /// # Errors
    /// Fails if `store` or the log does. The call can be repeated.
    pub async fn hand_over_keys<F: Future<Output = Result<(), MigrationError>>>(
        &self,
        workflow: &str,
        store: impl Fn(Bytes) -> F,
    ) -> Result<(), MigrationError> {
        let Some(log) = self.log().filter(|_| !self.has_local_buffer(workflow)) else {
            return Ok(());
        };
        let stored = StoredKeys::find(log.log(), workflow)?;
        stored.send(log.log(), store).await?;
        // A start holds this lock until it has created its buffer.
        let _guard = self.lock_dead_letters(workflow).await;
        if !self.has_local_buffer(workflow) && StoredKeys::find(log.log(), workflow)? == stored {
            stored.remove(&log).await?;
        }
        Ok(())
    }
}
