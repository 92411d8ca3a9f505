//! The node's implementation of the HTTP server's backend.

use std::{
    collections::HashMap,
    sync::{
        OnceLock, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{
    EngineCounts, ForwardOutcome, ForwardedRequest, HoldQueue, LeaseState, LogState,
    PushSourceLocation, SsePollRequest, SsePollResponse, StoreState, WorkerCounts,
    internal::QueueService, poll_local_stream,
};
use hermod_engine::{Engine, Ingress, Workflow, WorkflowRunState};
use hermod_sdk::{PushProtocol, PushRequest, internal::Opaque};
use hermod_wal::Log;
use prometheus::Registry;
use tokio::time::Instant;

use super::GrpcIngress;

/// The server's view of other nodes, on a node that has a metadata store.
#[async_trait]
pub trait ClusterContext: Send + Sync {
    /// Locates the workflow that owns a path.
    async fn locate(&self, protocol: PushProtocol, path: &str) -> PushSourceLocation;

    /// Returns whether all workflows that own a path are stopped.
    fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool;

    /// Returns whether every running workflow runs here: this is the only node, and it has a
    /// worker.
    async fn is_alone(&self) -> bool;

    /// Returns the queue for requests whose workflow has no owner.
    fn hold_queue(&self) -> &HoldQueue;

    /// Returns whether the workflow that owns a path is likely to accept messages soon.
    async fn expects_owner(&self, protocol: PushProtocol, path: &str) -> bool;

    /// Returns whether a request can be sent again after an unknown outcome.
    async fn can_resend(
        &self,
        protocol: PushProtocol,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> bool;

    /// Returns whether the node has just started, and its replicas are not in sync yet.
    fn is_catching_up(&self) -> bool;

    /// Forwards a request to the node that runs its workflow.
    async fn forward(&self, request: ForwardedRequest) -> ForwardOutcome;

    /// Serves a subscriber of a stream that no local sink currently publishes.
    async fn listen(&self, ask: SsePollRequest) -> SsePollResponse;

    /// Returns the queues of all nodes.
    fn queues(&self) -> &dyn QueueService;

    /// Returns the state of the metadata store.
    fn store_state(&self) -> StoreState;

    /// Counts the workers.
    async fn workers(&self) -> WorkerCounts;

    /// Returns the state of this node's leases or, without a worker, of all workflows' leases.
    async fn leases(&self) -> LeaseState;

    /// Adds the metrics of remote workers to those of this node.
    async fn with_remote_metrics(&self, local: String) -> String;
}

/// The backend of the node's HTTP server.
pub struct ServerBackend {
    engine: Opaque<Engine>,
    log: Log,
    /// Push sources by path, one map per protocol.
    sources: RwLock<[HashMap<String, Ingress>; 3]>,
    failed_starts: AtomicUsize,
    /// Set once the node is shutting down: when it gives up on the requests that it holds.
    holds_until: OnceLock<Instant>,
    is_starting: AtomicBool,
    is_leaving: AtomicBool,
    is_delaying_shutdown: AtomicBool,
    grpc_ingress: OnceLock<GrpcIngress>,
    cluster: Option<Box<dyn ClusterContext>>,
}

impl ServerBackend {
    /// Creates the backend. Without a cluster context, this is the only node and it has no metadata
    /// store.
    pub fn new(engine: Engine, log: Log, cluster: Option<Box<dyn ClusterContext>>) -> Self {
        Self {
            engine: Opaque::new(engine),
            log,
            sources: RwLock::default(),
            failed_starts: AtomicUsize::new(0),
            holds_until: OnceLock::new(),
            is_starting: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
            is_delaying_shutdown: AtomicBool::new(false),
            grpc_ingress: OnceLock::new(),
            cluster,
        }
    }

    /// Registers a workflow's push sources.
    pub fn add(&self, workflow: &Workflow) {
        for ingress in workflow.ingresses() {
            let path = ingress.source().path().to_owned();
            let mut sources = self.sources.write().unwrap_or_else(PoisonError::into_inner);
            sources[ingress.protocol() as usize].insert(path, ingress.clone());
        }
    }

    /// Unregisters a workflow's push sources, unless another workflow has taken over their paths.
    pub fn remove(&self, workflow: &Workflow) {
        for ingress in workflow.ingresses() {
            let mut sources = self.sources.write().unwrap_or_else(PoisonError::into_inner);
            let sources = &mut sources[ingress.protocol() as usize];
            let path = ingress.source().path();
            if sources
                .get(path)
                .is_some_and(|registered| registered.is(ingress))
            {
                sources.remove(path);
            }
        }
    }

    /// Records whether the node has yet to pass its startup checks and load its workflows
    /// directory, and so is not ready.
    pub fn set_starting(&self, is_starting: bool) {
        self.is_starting.store(is_starting, Ordering::Release);
    }

    /// Answers a health check on the control socket.
    pub async fn health(&self, must_be_ready: bool) -> serde_json::Value {
        (!must_be_ready || hermod_api::internal::is_ready(self).await).into()
    }

    /// Tells load balancers that can drain a server that the node is about to stop.
    pub fn announce_leaving(&self) {
        self.is_leaving.store(true, Ordering::Release);
    }

    /// Reports that the node is not ready, and waits for load balancers to notice. Everything else
    /// works as before. `next_signal` ends the wait early.
    pub async fn delay_shutdown(&self, delay: Duration, next_signal: impl Future) {
        if delay.is_zero() {
            return;
        }

        self.announce_leaving();
        self.is_delaying_shutdown.store(true, Ordering::Release);
        tracing::info!(
            ?delay,
            "not ready, but serving until `shutdown_delay` has passed"
        );
        tokio::select! {
            () = tokio::time::sleep(delay) => {}
            _ = next_signal => {}
        }
    }

    /// Marks the node as shutting down, so that no new traffic is routed to it.
    pub fn stop(&self) {
        self.stop_and_hold_for(Duration::ZERO);
    }

    /// Like [`stop`](Self::stop), but keeps holding requests for another node for a while.
    pub fn stop_and_hold_for(&self, time: Duration) {
        self.holds_until.get_or_init(|| Instant::now() + time);
    }

    /// Returns whether this node has no push source and holds no request.
    pub fn is_only_forwarding(&self) -> bool {
        let sources = self.sources.read().unwrap_or_else(PoisonError::into_inner);
        let cluster = self.cluster.as_ref();
        sources.iter().all(HashMap::is_empty)
            && cluster.is_none_or(|cluster| cluster.hold_queue().is_empty())
    }

    /// Records whether the server listens for gRPC.
    pub fn set_grpc_ingress(&self, ingress: GrpcIngress) {
        self.grpc_ingress.get_or_init(|| ingress);
    }

    /// Returns whether the server listens for gRPC.
    pub fn grpc_ingress(&self) -> GrpcIngress {
        self.grpc_ingress.get().copied().unwrap_or(GrpcIngress::Off)
    }

    /// Returns whether there is no other node that could forward requests to this one.
    pub async fn is_alone(&self) -> bool {
        match &self.cluster {
            Some(cluster) => cluster.is_alone().await,
            None => true,
        }
    }

    /// Sets the number of workflows that failed to start.
    pub fn set_failures(&self, count: usize) {
        self.failed_starts.store(count, Ordering::Relaxed);
    }
}

impl hermod_api::Node for ServerBackend {
    type Intake = Ingress;

    fn intake(&self, protocol: PushProtocol, path: &str) -> Option<Ingress> {
        self.sources.read().unwrap_or_else(PoisonError::into_inner)[protocol as usize]
            .get(path)
            .cloned()
    }

    async fn whereabouts(&self, protocol: PushProtocol, path: &str) -> PushSourceLocation {
        match &self.cluster {
            Some(cluster) => cluster.locate(protocol, path).await,
            None => PushSourceLocation::Nowhere,
        }
    }

    fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool {
        let cluster = self.cluster.as_ref();
        cluster.is_some_and(|cluster| cluster.is_stopped(protocol, path))
    }

    fn hold_queue(&self) -> Option<&HoldQueue> {
        Some(self.cluster.as_ref()?.hold_queue())
    }

    async fn expects_owner(&self, protocol: PushProtocol, path: &str) -> bool {
        let is_closing = self.holds_until.get();
        let is_closing = is_closing.is_some_and(|deadline| Instant::now() >= *deadline);
        match &self.cluster {
            Some(cluster) if !is_closing => cluster.expects_owner(protocol, path).await,
            _ => false,
        }
    }

    async fn can_resend(
        &self,
        protocol: PushProtocol,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> bool {
        match &self.cluster {
            Some(cluster) => cluster.can_resend(protocol, request, body).await,
            None => false,
        }
    }

    async fn forward(&self, request: ForwardedRequest) -> ForwardOutcome {
        match &self.cluster {
            Some(cluster) => cluster.forward(request).await,
            None => ForwardOutcome::Nobody,
        }
    }

    async fn listen(&self, request: SsePollRequest) -> SsePollResponse {
        let broadcasts = &self.engine.host().broadcasts;
        if let Some(reception) = broadcasts.find(&request.stream) {
            return poll_local_stream(&reception, &request).await;
        }
        match (&self.cluster, broadcasts.find_last(&request.stream)) {
            (Some(cluster), _) => cluster.listen(request).await,
            // No other node can be publishing the stream.
            (None, Some(reception)) => poll_local_stream(&reception, &request).await,
            (None, None) => SsePollResponse::Nowhere,
        }
    }

    fn queues(&self) -> Option<&dyn QueueService> {
        Some(match &self.cluster {
            Some(cluster) => cluster.queues(),
            None => &*self.engine,
        })
    }

    fn store_state(&self) -> Option<StoreState> {
        let cluster = self.cluster.as_ref();
        cluster.map(|cluster| cluster.store_state())
    }

    async fn workers(&self) -> WorkerCounts {
        match &self.cluster {
            Some(cluster) => cluster.workers().await,
            None => WorkerCounts {
                recent: 1,
                stale: 0,
            },
        }
    }

    async fn check_leases(&self) -> Option<LeaseState> {
        Some(self.cluster.as_ref()?.leases().await)
    }

    async fn metrics_with_workers(&self) -> String {
        let local = self.engine.metrics_text();
        match &self.cluster {
            Some(cluster) => cluster.with_remote_metrics(local).await,
            None => local,
        }
    }

    fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Acquire)
    }

    fn is_starting(&self) -> bool {
        let cluster = self.cluster.as_ref();
        self.is_starting.load(Ordering::Acquire)
            || cluster.is_some_and(|cluster| cluster.is_catching_up())
    }

    fn is_delaying_shutdown(&self) -> bool {
        self.is_delaying_shutdown.load(Ordering::Acquire)
    }

    fn is_stopping(&self) -> bool {
        self.holds_until.get().is_some()
    }

    fn log_state(&self) -> LogState {
        match self.log.state() {
            hermod_wal::LogWriteState::Open => LogState::Open,
            hermod_wal::LogWriteState::Full { .. } => LogState::Full,
            other => LogState::Failed {
                reason: format!("{other:?}"),
            },
        }
    }

    fn engines(&self) -> EngineCounts {
        let mut engines = EngineCounts {
            running: 0,
            probing: 0,
            failed: self.failed_starts.load(Ordering::Relaxed),
        };
        for workflow in self.engine.workflows() {
            match workflow.status().state {
                WorkflowRunState::Probing => engines.probing += 1,
                WorkflowRunState::Running | WorkflowRunState::Draining => engines.running += 1,
                WorkflowRunState::Failed => engines.failed += 1,
                WorkflowRunState::Stopped | WorkflowRunState::Completed => {}
            }
        }
        engines
    }

    fn registry(&self) -> &Registry {
        self.engine.metrics().registry()
    }

    fn metrics(&self) -> String {
        self.engine.metrics_text()
    }
}
