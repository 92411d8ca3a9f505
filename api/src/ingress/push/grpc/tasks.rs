//! Tracks connection tasks, logging their panics and cancelling them on shutdown.

use std::{future::Future, panic::AssertUnwindSafe};

use futures_util::FutureExt as _;
use hyper::rt::Executor;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// Spawns and cancels all tasks of the gRPC connections. HTTP/2 spawns one per call.
#[derive(Clone, Debug, Default)]
pub(super) struct GrpcTaskExecutor {
    tracker: TaskTracker,
    cancel: CancellationToken,
}

impl GrpcTaskExecutor {
    /// Spawns a task, which is dropped at its current await point on cancellation.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let cancel = self.cancel.clone();
        self.tracker.spawn(async move {
            let task = AssertUnwindSafe(task).catch_unwind();
            if let Some(Err(_)) = cancel.run_until_cancelled(task).await {
                tracing::error!("a gRPC call panicked; other calls are unaffected");
            }
        });
    }

    /// Returns the number of running tasks.
    pub(super) fn count(&self) -> usize {
        self.tracker.len()
    }

    /// Waits for all tasks to finish. After this is called, only the tracked tasks may spawn new
    /// ones.
    pub(super) async fn wait(&self) {
        self.tracker.close();
        self.tracker.wait().await;
    }

    /// Cancels all tasks.
    pub(super) fn cancel_all(&self) {
        self.cancel.cancel();
    }
}

impl<F> Executor<F> for GrpcTaskExecutor
where
    F: Future<Output = ()> + Send + 'static,
{
    fn execute(&self, task: F) {
        self.spawn(task);
    }
}
