//! The threads on which a node shows that it is alive.
//!
//! Raft, lease renewals and the connections between nodes have a runtime of their own, so that they
//! never queue behind workflows or API requests (I14).

use std::{io, num::NonZero, panic, sync::Arc, thread, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_engine::TaskGroup;
use hermod_storage::channel::{RpcHandler, RpcRequest};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio_util::{context::TokioContext, task::AbortOnDropHandle};

/// The cluster buffer's data passes through these threads too, with one Raft core per group.
const THREADS_MAX: usize = 6;

/// A handle to the cluster's runtime.
#[derive(Clone)]
pub(crate) struct ClusterRuntime(Handle);

impl ClusterRuntime {
    /// Starts the threads. They stop when the returned runtime is shut down.
    pub(crate) fn start() -> io::Result<(Self, Runtime)> {
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        let runtime = Builder::new_multi_thread()
            .worker_threads(cores.div_ceil(2).min(THREADS_MAX))
            .thread_name("hermod-cluster")
            .enable_all()
            .build()?;
        Ok((Self(runtime.handle().clone()), runtime))
    }

    pub(crate) fn spawn(
        &self,
        tasks: &TaskGroup,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.enter(|| tasks.spawn(name, task));
    }

    /// Calls a function, and puts the tasks that it starts on this runtime.
    pub(crate) fn enter<T>(&self, function: impl FnOnce() -> T) -> T {
        let _entered = self.0.enter();
        function()
    }

    /// Wraps a future, so that the tasks and connections that it creates belong to this runtime.
    pub(crate) fn adopt<F: Future>(&self, future: F) -> TokioContext<F> {
        TokioContext::new(future, self.0.clone())
    }
}

/// Moves calls that do workflow or API work off the cluster's runtime, on which they arrive.
pub(crate) struct OffloadedHandler {
    runtime: Handle,
    handler: Arc<dyn RpcHandler>,
}

impl OffloadedHandler {
    pub(crate) fn on_current_runtime(handler: Arc<dyn RpcHandler>) -> Arc<Self> {
        Arc::new(Self {
            runtime: Handle::current(),
            handler,
        })
    }
}

#[async_trait]
impl RpcHandler for OffloadedHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let handler = self.handler.clone();
        let task = self
            .runtime
            .spawn(async move { handler.handle(call, timeout).await });
        match AbortOnDropHandle::new(task).await {
            Ok(response) => response,
            Err(error) if error.is_panic() => panic::resume_unwind(error.into_panic()),
            // The process is ending. A refusal would claim that the call had no effect.
            Err(_) => std::future::pending().await,
        }
    }
}
