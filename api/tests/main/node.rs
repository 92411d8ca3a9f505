//! A mock node without an engine, and helpers to run a server on it.

use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use hermod_api::{
    BindError, EngineCounts, ForwardOutcome, ForwardedRequest, LeaseState, LogState, Node, Options,
    PushIngress, PushSourceLocation, Server, ServerLimits, SsePollRequest, SsePollResponse,
    handle_forwarded, poll_local_stream,
};
use hermod_engine::SubmitError;
use hermod_sdk::{
    BroadcastRegistry, Message, PushProtocol, PushRejection, PushRequest, PushSource,
};
use prometheus::{Encoder, Registry, TextEncoder};
use tokio::{
    sync::{Notify, Semaphore},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;

/// Accepts a body as one message, using the `Idempotency-Key` header as its ID.
pub(crate) struct MockPushSource {
    pub(crate) limit: usize,
    pub(crate) rejection: Option<PushRejection>,
}

impl PushSource for MockPushSource {
    fn path(&self) -> &'static str {
        ""
    }

    fn body_bytes_max(&self) -> usize {
        self.limit
    }

    fn accept(
        &self,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> Result<Vec<Message>, PushRejection> {
        if let Some(rejection) = &self.rejection {
            return Err(rejection.clone());
        }
        let id = request
            .headers
            .get("idempotency-key")
            .map_or("none", |v| v.to_str().unwrap());
        let mut message = Message::new(id.to_owned(), body);
        message.metadata.set("path", request.path.to_owned());
        message.metadata.set("query", request.query.to_owned());
        for (name, value) in request.headers {
            let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
            message.metadata.set(name.as_str().to_owned(), value);
        }
        Ok(vec![message])
    }
}

/// Records submitted messages once its gate lets them through.
#[derive(Clone)]
pub(crate) struct MockIntake {
    pub(crate) source: Arc<MockPushSource>,
    pub(crate) result: Result<(), SubmitError>,
    pub(crate) submitted: Arc<Mutex<Vec<Message>>>,
    /// Each submit consumes one permit.
    pub(crate) gate: Arc<Semaphore>,
    /// Notified on each submit, before it acquires its permit.
    pub(crate) entered: Arc<Notify>,
}

impl MockIntake {
    pub(crate) fn new() -> Self {
        Self {
            source: Arc::new(MockPushSource {
                limit: 1 << 20,
                rejection: None,
            }),
            result: Ok(()),
            submitted: Arc::default(),
            gate: Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)),
            entered: Arc::default(),
        }
    }

    pub(crate) fn limited(limit: usize) -> Self {
        Self {
            source: Arc::new(MockPushSource {
                limit,
                rejection: None,
            }),
            ..Self::new()
        }
    }

    pub(crate) fn rejecting(rejection: PushRejection) -> Self {
        let source = MockPushSource {
            limit: 1 << 20,
            rejection: Some(rejection),
        };
        Self {
            source: Arc::new(source),
            ..Self::new()
        }
    }

    pub(crate) fn failing(error: SubmitError) -> Self {
        Self {
            result: Err(error),
            ..Self::new()
        }
    }

    pub(crate) fn gated() -> Self {
        Self {
            gate: Arc::new(Semaphore::new(0)),
            ..Self::new()
        }
    }

    pub(crate) fn payloads(&self) -> Vec<Bytes> {
        self.submitted
            .lock()
            .unwrap()
            .iter()
            .map(|message| message.payload.bytes())
            .collect()
    }
}

impl PushIngress for MockIntake {
    fn source(&self) -> &dyn PushSource {
        &*self.source
    }

    async fn submit(&self, messages: Vec<Message>) -> Result<(), SubmitError> {
        self.entered.notify_one();
        self.gate.acquire().await.unwrap().forget();
        self.result.clone()?;
        self.submitted.lock().unwrap().extend(messages);
        Ok(())
    }
}

/// How the mock node routes requests for sources that it does not run.
pub(crate) enum MockRouting {
    /// There is no other node.
    Standalone,
    /// The sources' workflows are stopped.
    Stopped,
    /// The node does not know whether another node runs them.
    Unknown,
    /// Another node runs all of them.
    Peer(Arc<MockNode>),
    /// Forwarding always has this outcome.
    Always(ForwardOutcome),
    /// Forwarding never completes.
    Hang,
}

pub(crate) struct MockNode {
    pub(crate) sources: HashMap<(PushProtocol, String), MockIntake>,
    pub(crate) routing: MockRouting,
    /// The intake of a workflow that is restarting after a change.
    pub(crate) restarted: Option<MockIntake>,
    /// Requests that the node was asked to forward.
    pub(crate) forwarded: Mutex<Vec<ForwardedRequest>>,
    pub(crate) log: Mutex<LogState>,
    pub(crate) engines: EngineCounts,
    pub(crate) leases: Option<LeaseState>,
    pub(crate) is_stopping: bool,
    pub(crate) registry: Registry,
    /// Streams served by this node.
    pub(crate) broadcasts: BroadcastRegistry,
    /// The outcome of subscribing to any other stream.
    pub(crate) remote_subscription: SsePollResponse,
}

impl Node for MockNode {
    type Intake = MockIntake;

    fn intake(&self, protocol: PushProtocol, path: &str) -> Option<MockIntake> {
        self.sources.get(&(protocol, path.to_owned())).cloned()
    }

    async fn whereabouts(&self, _: PushProtocol, _: &str) -> PushSourceLocation {
        match self.routing {
            MockRouting::Standalone | MockRouting::Stopped => PushSourceLocation::Nowhere,
            MockRouting::Unknown => PushSourceLocation::Unknown,
            _ => PushSourceLocation::Elsewhere,
        }
    }

    fn is_stopped(&self, _: PushProtocol, _: &str) -> bool {
        matches!(self.routing, MockRouting::Stopped)
    }

    async fn starting(&self, _: PushProtocol, _: &str) -> Option<MockIntake> {
        self.restarted.clone()
    }

    async fn forward(&self, request: ForwardedRequest) -> ForwardOutcome {
        self.forwarded.lock().unwrap().push(request.clone());
        match &self.routing {
            MockRouting::Standalone | MockRouting::Stopped | MockRouting::Unknown => {
                panic!("unauthenticated requests must not be forwarded")
            }
            MockRouting::Peer(peer) => {
                ForwardOutcome::Answer(handle_forwarded(&**peer, request).await)
            }
            MockRouting::Always(outcome) => outcome.clone(),
            MockRouting::Hang => std::future::pending().await,
        }
    }

    async fn listen(&self, request: SsePollRequest) -> SsePollResponse {
        match self.broadcasts.find(&request.stream) {
            Some(subscription) => poll_local_stream(&subscription, &request).await,
            None => self.remote_subscription.clone(),
        }
    }

    fn log_state(&self) -> LogState {
        self.log.lock().unwrap().clone()
    }

    fn engines(&self) -> EngineCounts {
        self.engines
    }

    fn leases(&self) -> Option<LeaseState> {
        self.leases
    }

    fn is_stopping(&self) -> bool {
        self.is_stopping
    }

    fn registry(&self) -> &Registry {
        &self.registry
    }

    fn metrics(&self) -> String {
        let mut text = Vec::new();
        TextEncoder::new()
            .encode(&self.registry.gather(), &mut text)
            .unwrap();
        String::from_utf8(text).unwrap()
    }
}

/// A running server.
pub(crate) struct RunningServer {
    pub(crate) address: SocketAddr,
    pub(crate) grpc: Option<SocketAddr>,
    pub(crate) stop: CancellationToken,
    pub(crate) task: JoinHandle<()>,
}

pub(crate) fn mock_node(
    webhooks: impl IntoIterator<Item = (&'static str, MockIntake)>,
) -> MockNode {
    let node = MockNode {
        sources: HashMap::new(),
        routing: MockRouting::Standalone,
        restarted: None,
        forwarded: Mutex::default(),
        log: Mutex::new(LogState::Open),
        engines: EngineCounts {
            probing: 0,
            running: 1,
            failed: 0,
        },
        leases: None,
        is_stopping: false,
        registry: Registry::new(),
        broadcasts: BroadcastRegistry::default(),
        remote_subscription: SsePollResponse::Nowhere,
    };
    webhooks.into_iter().fold(node, |node, (path, intake)| {
        node.with(PushProtocol::Webhook, path, &intake)
    })
}

impl MockNode {
    pub(crate) fn with(mut self, protocol: PushProtocol, path: &str, intake: &MockIntake) -> Self {
        self.sources
            .insert((protocol, path.to_owned()), intake.clone());
        self
    }
}

/// Returns a node without sources.
pub(crate) fn gateway(routing: MockRouting) -> MockNode {
    MockNode {
        routing,
        ..mock_node([])
    }
}

pub(crate) fn options() -> Options {
    let mut options = Options::new("127.0.0.1:0".parse().unwrap());
    options.grpc = Some(options.address);
    options.stop_timeout = Duration::from_mins(1);
    options
}

pub(crate) async fn try_run(
    node: impl Into<Arc<MockNode>>,
    options: Options,
) -> Result<RunningServer, BindError> {
    try_run_with(node, options, ServerLimits::default()).await
}

pub(crate) async fn try_run_with(
    node: impl Into<Arc<MockNode>>,
    options: Options,
    limits: ServerLimits,
) -> Result<RunningServer, BindError> {
    let server = Server::with_limits(options, limits, node.into(), None).await?;
    Ok(serve(server))
}

/// Runs the server in a background task.
pub(crate) fn serve(server: Server<MockNode>) -> RunningServer {
    let (address, stop) = (server.address(), CancellationToken::new());
    let grpc = server.grpc_address();
    #[allow(clippy::disallowed_methods, reason = "the test owns the task handles")]
    let task = tokio::spawn(server.run(stop.clone()));
    RunningServer {
        address,
        grpc,
        stop,
        task,
    }
}

pub(crate) async fn run(node: impl Into<Arc<MockNode>>) -> RunningServer {
    try_run(node, options()).await.unwrap()
}
