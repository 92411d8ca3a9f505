//! Validates and limits incoming calls, and passes them to the handler.

use std::{
    future::{Future, poll_fn},
    panic::{AssertUnwindSafe, catch_unwind},
    pin::pin,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use bytes::Bytes;
use hermod_proto::cluster::v1::{
    CallReply, CallRequest, call_reply::Answer, node_server::Node, node_server::NodeServer,
};
use http_body::Body;
use tokio::sync::Semaphore;
use tonic::{Request, Response, Status, codegen::Service as _, metadata::MetadataValue};
use tracing::error;

use super::{
    BODY_BYTES_MAX, RpcHandler, RpcListenerCounters, RpcRequest, RpcTopic,
    budget::{BudgetedBody, OVERHEAD_BYTES, RpcMemoryBudget, RpcMemoryReservation},
};

/// Maximum number of concurrent calls across all connections (I9).
const CALLS_MAX: usize = 4096;

/// Upper bound on the time spent receiving or handling a call, regardless of the sender's timeout.
const TIMEOUT_MAX: Duration = Duration::from_mins(5);

/// Maximum length of a rejection reason, in bytes.
const REJECTION_BYTES_MAX: usize = 1 << 10;

/// Metadata key that marks a status as a rejection, meaning that the call had no effect. A status
/// code is not enough, because clients generate some codes themselves.
pub(super) const REJECTED_METADATA_KEY: &str = "hermod-refused";

/// Returns a status marked as a rejection.
pub(super) fn rejection_status(reason: impl Into<String>) -> Status {
    let mut status = Status::resource_exhausted(reason);
    status
        .metadata_mut()
        .insert(REJECTED_METADATA_KEY, MetadataValue::from_static("1"));
    status
}

/// Serves the calls of all connections.
#[derive(Clone)]
pub(super) struct RpcService {
    server: NodeServer<RpcCallDispatcher>,
    budget: Arc<RpcMemoryBudget>,
}

impl RpcService {
    pub(super) fn new(handler: Arc<dyn RpcHandler>, counters: Arc<RpcListenerCounters>) -> Self {
        let dispatcher = RpcCallDispatcher {
            handler,
            counters,
            permits: Semaphore::new(CALLS_MAX),
        };
        let server = NodeServer::new(dispatcher)
            // `BudgetedBody` enforces a stricter limit and marks its error as a rejection.
            .max_decoding_message_size(2 * BODY_BYTES_MAX)
            .max_encoding_message_size(BODY_BYTES_MAX + OVERHEAD_BYTES);
        Self {
            server,
            budget: Arc::new(RpcMemoryBudget::default()),
        }
    }

    pub(super) async fn serve<B>(
        mut self,
        request: http::Request<B>,
    ) -> http::Response<tonic::body::Body>
    where
        B: Body<Data = Bytes> + Send + Unpin + 'static,
        B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let reservation = Arc::new(RpcMemoryReservation::new(self.budget));
        let mut request = request.map(|body| BudgetedBody::new(body, Arc::clone(&reservation)));
        // The request holds the reservation until it has been handled.
        request.extensions_mut().insert(reservation);
        match tokio::time::timeout(TIMEOUT_MAX, self.server.call(request)).await {
            Ok(Ok(response)) => response,
            Ok(Err(never)) => match never {},
            Err(_) => Status::deadline_exceeded("the call timed out").into_http(),
        }
    }
}

struct RpcCallDispatcher {
    handler: Arc<dyn RpcHandler>,
    counters: Arc<RpcListenerCounters>,
    permits: Semaphore,
}

impl RpcCallDispatcher {
    fn reject(&self, mut reason: String) -> Response<CallReply> {
        self.counters.record_rejected_call();
        reason.truncate(reason.floor_char_boundary(REJECTION_BYTES_MAX));
        Response::new(CallReply {
            answer: Some(Answer::Refusal(reason)),
        })
    }
}

#[tonic::async_trait]
impl Node for RpcCallDispatcher {
    async fn call(&self, request: Request<CallRequest>) -> Result<Response<CallReply>, Status> {
        let (_, extensions, request) = request.into_parts();
        let Ok(_permit) = self.permits.try_acquire() else {
            return Ok(self.reject(format!(
                "busy: the limit of {CALLS_MAX} concurrent calls has been reached"
            )));
        };
        let Some(topic) = RpcTopic::from_number(request.topic) else {
            return Ok(self.reject(format!("unknown topic {}", request.topic)));
        };
        if request.timeout_ms == 0 {
            return Ok(self.reject("the call's deadline has already passed".to_owned()));
        }
        let timeout = Duration::from_millis(request.timeout_ms).min(TIMEOUT_MAX);
        let call = RpcRequest {
            cluster: request.cluster,
            from: request.from,
            to: request.to,
            topic,
            body: request.body,
        };
        self.counters.record_call();
        let response =
            tokio::time::timeout(timeout, catch_panic(self.handler.handle(call, timeout)))
                .await
                .map_err(|_| Status::deadline_exceeded("the call timed out"))?;
        drop(extensions);
        match response {
            None => {
                self.counters.record_panic();
                error!(?topic, "RPC handler panicked");
                Err(Status::internal("the handler panicked"))
            }
            Some(Err(reason)) => Ok(self.reject(reason)),
            Some(Ok(body)) if body.len() > BODY_BYTES_MAX => Err(Status::internal(format!(
                "the response of {} bytes exceeds the limit of {BODY_BYTES_MAX}",
                body.len()
            ))),
            Some(Ok(body)) => Ok(Response::new(CallReply {
                answer: Some(Answer::Body(body)),
            })),
        }
    }
}

/// Awaits a future and returns `None` if it panics, so that a panic fails one call rather than the
/// whole connection.
async fn catch_panic<F: Future>(future: F) -> Option<F::Output> {
    let mut future = pin!(future);
    poll_fn(
        |context| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
            Ok(poll) => poll.map(Some),
            Err(_) => Poll::Ready(None),
        },
    )
    .await
}
