//! Shares one handle per dead-letter queue, so that concurrent updates are serialized.

use std::collections::HashMap;

use hermod_sdk::Text;

use super::DeadLetterQueue;
use crate::{
    primitives::mutex::Mutex,
    storage::log::{DataLog, LogError},
};

/// The dead-letter queues of an engine's workflows, running or not.
#[derive(Default)]
pub(crate) struct DeadLetterRegistry(Mutex<HashMap<Text, DeadLetterQueue>>);

impl DeadLetterRegistry {
    /// Returns a workflow's dead-letter queue if it exists in the log.
    pub(crate) fn find(&self, log: &DataLog, workflow: &str) -> Option<DeadLetterQueue> {
        let mut queues = self.0.lock();
        if let Some(cached) = queues.get(workflow) {
            return Some(cached.clone());
        }
        let queue = DeadLetterQueue::open(log.log(), workflow)?;
        queues.insert(workflow.into(), queue.clone());
        Some(queue)
    }

    /// Returns a workflow's dead-letter queue, creating the stream if needed.
    pub(crate) fn get_or_create(
        &self,
        log: &DataLog,
        workflow: &Text,
    ) -> Result<DeadLetterQueue, LogError> {
        let mut queues = self.0.lock();
        if let Some(cached) = queues.get(workflow) {
            return Ok(cached.clone());
        }
        let queue = DeadLetterQueue::create(log, workflow)?;
        queues.insert(workflow.clone(), queue.clone());
        Ok(queue)
    }

    /// Makes `queue` the workflow's queue, in place of one in a different log.
    pub(crate) fn replace(&self, workflow: &Text, queue: DeadLetterQueue) {
        self.0.lock().insert(workflow.clone(), queue);
    }

    /// Drops the cached handle of a workflow that is moving to a different log.
    pub(crate) fn remove(&self, workflow: &str) {
        self.0.lock().remove(workflow);
    }
}
