//! How the server reaches the queues of `queue` sinks.

use std::{collections::HashMap, net::IpAddr, sync::Arc};

use async_trait::async_trait;
use hermod_engine::{
    Engine, EngineMetrics, Workflow,
    internal::{QueueError, QueueRequest, QueueResponse},
};
use hermod_sdk::internal::QueueSettings;

/// The secrets that open each queue, by the queue's name.
pub type QueueSecrets = Arc<HashMap<String, Vec<String>>>;

/// The queues on this node and on others.
#[async_trait]
pub trait QueueService: Send + Sync {
    /// Returns the secrets, which may be a moment old.
    async fn secrets(&self) -> QueueSecrets;

    /// Returns the secrets as of the call. Many calls share one read of the store.
    async fn latest_secrets(&self) -> Result<QueueSecrets, QueueError> {
        Ok(self.secrets().await)
    }

    /// Passes on a request once. A poll may return early without messages.
    async fn call(&self, queue: &str, request: QueueRequest) -> Result<QueueResponse, QueueError>;

    /// Records who asks to purge a queue, before that is passed on.
    async fn audit_purge(&self, _queue: &str, _client: IpAddr) -> Result<(), QueueError> {
        Ok(())
    }

    /// Returns the node's metrics.
    fn metrics(&self) -> &EngineMetrics;
}

/// The queues of a node without a metadata store.
#[async_trait]
impl QueueService for Engine {
    async fn secrets(&self) -> QueueSecrets {
        Arc::new(
            self.workflows()
                .iter()
                .flat_map(queues_of)
                .map(|queue| {
                    let secrets = [Some(queue.secret), queue.previous_secret]
                        .into_iter()
                        .flatten();
                    (
                        queue.name,
                        secrets.filter_map(|it| it.resolve().ok()).collect(),
                    )
                })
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

    fn metrics(&self) -> &EngineMetrics {
        Self::metrics(self)
    }
}

fn queues_of(workflow: &Workflow) -> impl Iterator<Item = QueueSettings> {
    workflow
        .plan()
        .sinks
        .iter()
        .filter_map(|sink| sink.factory.queue())
}
