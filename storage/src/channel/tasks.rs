//! Connection tasks, which are aborted together with their owner.

use std::future::Future;

use hyper::rt::Executor;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// A group of tasks that can be aborted together.
#[derive(Clone, Debug, Default)]
pub(super) struct RpcTaskGroup {
    tracker: TaskTracker,
    cancel: CancellationToken,
}

impl RpcTaskGroup {
    /// Spawns a task. It is dropped at its current await point when the group is aborted.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let cancel = self.cancel.clone();
        self.tracker.spawn(async move {
            // Completion and cancellation are treated alike; there is no result to report.
            cancel.run_until_cancelled(task).await.unwrap_or_default();
        });
    }

    /// Waits for all tasks to finish. Afterwards, only these tasks may spawn new ones.
    pub(super) async fn join(&self) {
        self.tracker.close();
        self.tracker.wait().await;
    }

    /// Aborts all tasks.
    pub(super) fn abort(&self) {
        self.cancel.cancel();
    }
}

impl<F> Executor<F> for RpcTaskGroup
where
    F: Future<Output = ()> + Send + 'static,
{
    fn execute(&self, task: F) {
        self.spawn(task);
    }
}
