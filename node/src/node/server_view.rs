//! The node as its HTTP server sees it.

use std::{
    collections::HashMap,
    sync::{
        OnceLock, PoisonError, RwLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use hermod_api::{
    Engines, Forward, Forwarded, Heard, LeaseState, Listen, LogState, StoreState, Whereabouts,
    Workers, answer_listener,
};
use hermod_engine::{Engine, Ingress, State, Workflow};
use hermod_sdk::PushProtocol;
use hermod_wal::Log;
use prometheus::Registry;
use tokio::time::Instant;

use super::GrpcIngress;

/// How long a pushed request waits for a workflow that is just being started, and how often it looks. One that was changed
/// may take five seconds to deliver what it has in hand.
const START_WAIT: Duration = Duration::from_secs(6);
const START_LOOK: Duration = Duration::from_millis(20);

/// What the server may ask about other nodes, where there can be any.
#[async_trait]
pub(crate) trait Surroundings: Send + Sync {
    /// Says where the workflow is that a path belongs to.
    async fn whereabouts(&self, protocol: PushProtocol, path: &str) -> Whereabouts;

    /// Whether a path belongs to workflows that are all stopped.
    fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool;

    /// Whether what runs at all runs here: there is no other node, and this one has a worker.
    async fn is_alone(&self) -> bool;

    /// Hands a request on to the node that has its workflow.
    async fn forward(&self, request: Forwarded) -> Forward;

    /// Answers a reader of a stream that no sink of this node offers at the moment.
    async fn listen(&self, ask: Listen) -> Heard;

    /// Says how the metadata store is.
    fn store_state(&self) -> StoreState;

    /// Counts the workers.
    async fn workers(&self) -> Workers;

    /// Says how the leases are: this node's, or without a worker those of all workflows.
    async fn leases(&self) -> LeaseState;

    /// Adds the metrics of remote workers to those of this node.
    async fn with_remote_metrics(&self, local: String) -> String;
}

/// The node as its HTTP server sees it.
pub(crate) struct ServerView {
    engine: Engine,
    log: Log,
    /// By path, one map for each protocol.
    sources: RwLock<[HashMap<String, Ingress>; 3]>,
    not_started: AtomicUsize,
    is_stopping: AtomicBool,
    grpc_ingress: OnceLock<GrpcIngress>,
    surroundings: Option<Box<dyn Surroundings>>,
}

impl ServerView {
    /// Makes that of a node; without surroundings it is the only one, and has no metadata store.
    pub(crate) fn new(
        engine: Engine,
        log: Log,
        surroundings: Option<Box<dyn Surroundings>>,
    ) -> Self {
        Self {
            engine,
            log,
            sources: RwLock::default(),
            not_started: AtomicUsize::new(0),
            is_stopping: AtomicBool::new(false),
            grpc_ingress: OnceLock::new(),
            surroundings,
        }
    }

    /// Makes a workflow's push sources reachable.
    pub(crate) fn add(&self, workflow: &Workflow) {
        for ingress in workflow.ingresses() {
            let path = ingress.source().path().to_owned();
            let mut sources = self.sources.write().unwrap_or_else(PoisonError::into_inner);
            sources[ingress.protocol() as usize].insert(path, ingress.clone());
        }
    }

    /// Makes them unreachable again, unless another workflow has their place by now.
    pub(crate) fn remove(&self, workflow: &Workflow) {
        for ingress in workflow.ingresses() {
            let mut sources = self.sources.write().unwrap_or_else(PoisonError::into_inner);
            let sources = &mut sources[ingress.protocol() as usize];
            let path = ingress.source().path();
            if sources.get(path).is_some_and(|one| one.is(ingress)) {
                sources.remove(path);
            }
        }
    }

    /// Says that the node is about to end, so that nobody is sent here any more.
    pub(crate) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Records whether the server listens for gRPC.
    pub(crate) fn set_grpc_ingress(&self, ingress: GrpcIngress) {
        self.grpc_ingress.get_or_init(|| ingress);
    }

    /// Returns whether the server listens for gRPC.
    pub(crate) fn grpc_ingress(&self) -> GrpcIngress {
        self.grpc_ingress.get().copied().unwrap_or(GrpcIngress::Off)
    }

    /// Returns whether there is no other node that could forward requests to this one.
    pub(crate) async fn is_alone(&self) -> bool {
        match &self.surroundings {
            Some(surroundings) => surroundings.is_alone().await,
            None => true,
        }
    }

    /// Says how many workflows could not be started.
    pub(crate) fn set_failures(&self, count: usize) {
        self.not_started.store(count, Ordering::Relaxed);
    }
}

impl hermod_api::Node for ServerView {
    type Intake = Ingress;

    fn intake(&self, protocol: PushProtocol, path: &str) -> Option<Ingress> {
        self.sources.read().unwrap_or_else(PoisonError::into_inner)[protocol as usize]
            .get(path)
            .cloned()
    }

    async fn whereabouts(&self, protocol: PushProtocol, path: &str) -> Whereabouts {
        match &self.surroundings {
            Some(surroundings) => surroundings.whereabouts(protocol, path).await,
            None => Whereabouts::Nowhere,
        }
    }

    fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool {
        let surroundings = self.surroundings.as_ref();
        surroundings.is_some_and(|surroundings| surroundings.is_stopped(protocol, path))
    }

    async fn starting(&self, protocol: PushProtocol, path: &str) -> Option<Ingress> {
        if !self.surroundings.as_ref()?.is_alone().await {
            return None;
        }
        let until = Instant::now() + START_WAIT;
        loop {
            let found = self.intake(protocol, path);
            let found = found.filter(|ingress| !ingress.is_closed());
            let is_over = Instant::now() >= until || self.is_stopped(protocol, path);
            if found.is_some() || is_over || self.is_stopping() {
                return found;
            }
            tokio::time::sleep(START_LOOK).await;
        }
    }

    async fn forward(&self, request: Forwarded) -> Forward {
        match &self.surroundings {
            Some(surroundings) => surroundings.forward(request).await,
            None => Forward::Nobody,
        }
    }

    async fn listen(&self, ask: Listen) -> Heard {
        let broadcasts = &self.engine.host().broadcasts;
        if let Some(reception) = broadcasts.find(&ask.stream) {
            return answer_listener(&reception, &ask).await;
        }
        match (&self.surroundings, broadcasts.find_last(&ask.stream)) {
            (Some(surroundings), _) => surroundings.listen(ask).await,
            // Nobody else can have it.
            (None, Some(reception)) => answer_listener(&reception, &ask).await,
            (None, None) => Heard::Nowhere,
        }
    }

    fn store_state(&self) -> Option<StoreState> {
        let surroundings = self.surroundings.as_ref();
        surroundings.map(|surroundings| surroundings.store_state())
    }

    async fn workers(&self) -> Workers {
        match &self.surroundings {
            Some(surroundings) => surroundings.workers().await,
            None => Workers {
                recent: 1,
                stale: 0,
            },
        }
    }

    async fn check_leases(&self) -> Option<LeaseState> {
        Some(self.surroundings.as_ref()?.leases().await)
    }

    async fn metrics_with_workers(&self) -> String {
        let local = self.engine.metrics_text();
        match &self.surroundings {
            Some(surroundings) => surroundings.with_remote_metrics(local).await,
            None => local,
        }
    }

    fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    fn log_state(&self) -> LogState {
        match self.log.state() {
            hermod_wal::State::Open => LogState::Open,
            hermod_wal::State::Full { .. } => LogState::Full,
            other => LogState::Failed {
                reason: format!("{other:?}"),
            },
        }
    }

    fn engines(&self) -> Engines {
        let mut engines = Engines {
            running: 0,
            probing: 0,
            failed: self.not_started.load(Ordering::Relaxed),
        };
        for workflow in self.engine.workflows() {
            match workflow.status().state {
                State::Probing => engines.probing += 1,
                State::Running | State::Draining => engines.running += 1,
                State::Failed => engines.failed += 1,
                State::Stopped | State::Completed => {}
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
