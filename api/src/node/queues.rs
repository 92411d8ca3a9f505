//! How the server reaches the queues of `queue` sinks.

use std::{collections::HashMap, sync::Arc};

use async_trait::async_trait;
use hermod_engine::{
    Engine, Workflow,
    internal::{QueueError, QueueRequest, QueueResponse},
};
use hermod_sdk::internal::QueueSettings;

/// The secret of each queue, by the queue's name.
pub type QueueSecrets = Arc<HashMap<String, String>>;

/// The queues on this node and on others.
#[async_trait]
pub trait QueueService: Send + Sync {
    /// Returns the secrets, which may be a moment old.
    async fn secrets(&self) -> QueueSecrets;

    /// Returns the secrets as of the call.
    async fn latest_secrets(&self) -> Result<QueueSecrets, QueueError> {
        Ok(self.secrets().await)
    }

    /// Passes on a request once. A poll may return early without messages.
    async fn call(&self, queue: &str, request: QueueRequest) -> Result<QueueResponse, QueueError>;
}

/// The queues of a node without a metadata store.
#[async_trait]
impl QueueService for Engine {
    async fn secrets(&self) -> QueueSecrets {
        Arc::new(
            self.workflows()
                .iter()
                .flat_map(queues_of)
                .filter_map(|queue| Some((queue.name, queue.secret.resolve().ok()?)))
                .collect(),
        )
    }

    async fn call(&self, queue: &str, request: QueueRequest) -> Result<QueueResponse, QueueError> {
        let workflow = self
            .workflows()
            .into_iter()
            .find(|workflow| queues_of(workflow).any(|settings| settings.name == queue))
            .ok_or(QueueError::Stopped)?;
        workflow.call_queue(queue, request).await
    }
}

fn queues_of(workflow: &Workflow) -> impl Iterator<Item = QueueSettings> {
    workflow
        .plan()
        .sinks
        .iter()
        .filter_map(|sink| sink.factory.queue())
}
