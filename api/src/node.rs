//! The interface between the server and its node: the [`Node`] trait, the destination of pushed
//! messages, and the requests that nodes forward to each other.

pub(crate) mod forwarded;
pub(crate) mod hold_queue;
pub(crate) mod push_ingress;
pub(crate) mod queues;
pub(crate) mod readiness;
pub(crate) mod sse_poll;

use std::future::Future;

use bytes::Bytes;
use hermod_sdk::{PushProtocol, PushRequest};
use prometheus::Registry;

use self::{
    forwarded::{ForwardOutcome, ForwardedRequest},
    hold_queue::HoldQueue,
    push_ingress::PushIngress,
    sse_poll::{SsePollRequest, SsePollResponse},
};

/// State of the node's write-ahead log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogState {
    /// Accepting appends.
    Open,
    /// Out of space. Sources are backpressured until space is freed (I8); the node stays alive.
    Full,
    /// No longer accepting appends; requires operator intervention.
    Failed {
        /// The cause of the failure.
        reason: String,
    },
}

/// Number of workflows in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EngineCounts {
    /// Running or draining.
    pub running: usize,
    /// Waiting for the source or a sink to become reachable.
    pub probing: usize,
    /// Stopped with an error.
    pub failed: usize,
}

/// State of the metadata store, as seen by this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreState {
    /// Whether a write would currently be accepted.
    pub writable: bool,
    /// This node's role in the store, for example `leader`.
    pub role: &'static str,
    /// Why the store is not writable.
    pub reason: Option<String>,
}

/// Number of workers known to a node, including itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkerCounts {
    /// Workers that sent a heartbeat within the last minute.
    pub recent: usize,
    /// Workers whose last heartbeat is older.
    pub stale: usize,
}

/// State of a node's leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseState {
    /// Number of leases held.
    pub owned: usize,
    /// Whether all leases were renewed in time.
    pub renewed: bool,
    /// Whether readiness depends on the leases (`HERMOD_READY_LEASES_REQUIRED`).
    pub required: bool,
}

/// The location of a source that is not running on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PushSourceLocation {
    /// No running workflow has the source. The client gets 404, or 503 if the workflow [is
    /// stopped](Node::is_stopped).
    Nowhere,
    /// The source may be on another node.
    Elsewhere,
    /// The location is currently unknown. The client gets 503 and should retry.
    Unknown,
}

/// A node, as seen by its HTTP server.
pub trait Node: Send + Sync + 'static {
    /// The handle that accepts pushed messages.
    type Intake: PushIngress;

    /// Returns the ingress of the source at `path`, if it runs on this node.
    fn intake(&self, protocol: PushProtocol, path: &str) -> Option<Self::Intake>;

    /// Returns whether another node may have the source. Called before the body is read;
    /// [`forward`](Self::forward) is called only if the result is
    /// [`Elsewhere`](PushSourceLocation::Elsewhere).
    fn whereabouts(
        &self,
        protocol: PushProtocol,
        path: &str,
    ) -> impl Future<Output = PushSourceLocation> + Send;

    /// Returns whether the source is [unavailable](PushSourceLocation::Nowhere) because its
    /// workflow is stopped. The client then gets 503 and retries, whereas many clients treat 404 as
    /// permanent.
    fn is_stopped(&self, _protocol: PushProtocol, _path: &str) -> bool {
        false
    }

    /// Waits briefly for a source whose workflow is starting, and returns its ingress if it comes
    /// up. Also called while a workflow is stopping, since it may be restarting after an update.
    ///
    /// A node with a [`hold_queue`](Self::hold_queue) does not need this.
    fn starting(
        &self,
        _protocol: PushProtocol,
        _path: &str,
    ) -> impl Future<Output = Option<Self::Intake>> + Send {
        async { None }
    }

    /// Returns the queue for requests whose workflow has no owner. Without one, they fail with 503.
    fn hold_queue(&self) -> Option<&HoldQueue> {
        None
    }

    /// Returns whether a source that is not accepting messages is likely to do so soon, on this
    /// node or another. A request is held only for as long as this is true.
    fn expects_owner(
        &self,
        _protocol: PushProtocol,
        _path: &str,
    ) -> impl Future<Output = bool> + Send {
        async { false }
    }

    /// Returns whether a request has no second effect on any owner of its workflow, so that it can
    /// be sent again after an unknown outcome.
    fn can_resend(
        &self,
        _protocol: PushProtocol,
        _request: &PushRequest<'_>,
        _body: Bytes,
    ) -> impl Future<Output = bool> + Send {
        async { false }
    }

    /// Forwards a request to the node that runs its source, and returns the outcome within
    /// `deadline_ms`.
    ///
    /// Called only if [`intake`](Self::intake) returns `None`, and never for a request that was
    /// itself forwarded; those are handled by [`handle_forwarded`](crate::handle_forwarded).
    ///
    /// # Cancel safety
    /// If the future is dropped, it is unknown whether the messages were stored.
    fn forward(&self, request: ForwardedRequest) -> impl Future<Output = ForwardOutcome> + Send;

    /// Polls a stream published by a sink on this or another node. Returns as soon as an event is
    /// available, or when the requested wait elapses.
    ///
    /// # Cancel safety
    /// Cancel-safe: polling consumes nothing, so repeating a request from the same position misses
    /// no events.
    fn listen(&self, _request: SsePollRequest) -> impl Future<Output = SsePollResponse> + Send {
        async { SsePollResponse::Nowhere }
    }

    /// Returns the queues of `queue` sinks.
    #[doc(hidden)]
    fn queues(&self) -> Option<&dyn queues::QueueService> {
        None
    }

    /// Returns the state of the write-ahead log.
    fn log_state(&self) -> LogState;

    /// Counts the workflows by state.
    fn engines(&self) -> EngineCounts;

    /// Returns the state of the metadata store, or `None` if there is none.
    fn store_state(&self) -> Option<StoreState> {
        None
    }

    /// Counts the workers. A node without a store is its own single, live worker.
    fn workers(&self) -> impl Future<Output = WorkerCounts> + Send {
        async {
            WorkerCounts {
                recent: 1,
                stale: 0,
            }
        }
    }

    /// Returns the state of the leases, or `None` if there is no metadata store.
    fn leases(&self) -> Option<LeaseState> {
        None
    }

    /// Returns the state of the leases for `/readyz`. May query the store.
    fn check_leases(&self) -> impl Future<Output = Option<LeaseState>> + Send {
        async { self.leases() }
    }

    /// Returns whether the node is still loading its workflows directory, so that the paths of
    /// those workflows may be unknown, or its replicas are still catching up.
    fn is_starting(&self) -> bool {
        false
    }

    /// Returns whether the node is about to stop, and other nodes should get the new requests. It
    /// still serves those that it gets.
    fn is_leaving(&self) -> bool {
        false
    }

    /// Returns whether the node works as usual, but reports that it is not ready, so that load
    /// balancers take it out before it shuts down.
    fn is_delaying_shutdown(&self) -> bool {
        false
    }

    /// Returns whether the node is shutting down: it drains buffered messages and accepts no new
    /// ones.
    fn is_stopping(&self) -> bool {
        false
    }

    /// Returns the metrics registry, to which the server adds its own metrics.
    fn registry(&self) -> &Registry;

    /// Returns all metrics in the Prometheus text format.
    fn metrics(&self) -> String;

    /// Returns all metrics, including those of remote workers.
    fn metrics_with_workers(&self) -> impl Future<Output = String> + Send {
        async { self.metrics() }
    }
}
