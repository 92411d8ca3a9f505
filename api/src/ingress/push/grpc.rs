//! The gRPC ingress: `SourceService.Publish`, health checks and reflection.

mod activity;
mod codec;
mod health;
mod listener;
mod status;
mod tasks;
mod timeout;

use std::{borrow::Cow, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::StreamExt as _;
use hermod_proto::source::grpc::v1::{DESCRIPTOR_SET, PublishResponse};
use hermod_sdk::{Message, PushProtocol, PushRequest};
use http_body_util::{BodyStream, StreamBody};
use hyper::{HeaderMap, Method, Response, StatusCode, body::Incoming, header::CONTENT_TYPE};
use prost::Message as _;
use tokio::{sync::Semaphore, time::Instant};
use tonic::{
    Status,
    body::Body,
    codegen::{BoxFuture, Service as _},
    server::{Grpc as TonicGrpc, UnaryService},
};
use tonic_health::server::HealthReporter;

use self::{activity::InFlightCallGuard, codec::RawRequestCodec, timeout::DeadlineBody};
use super::{
    forward::{self, hold},
    ingest_or_wait, response,
};
use crate::{
    BindError, ErrorCode, ForwardedRequest, Node,
    http::{problem::HttpProblem, url_path},
    ingress::{
        receive_budget::{ReceiveBudget, ReceiveReservation},
        state::IngressState,
    },
};

pub(crate) use self::listener::GrpcIngressListener;

/// The service name reported by health checks.
pub(super) const SERVICE_NAME: &str = "hermod.source.grpc.v1.SourceService";

/// Path of the `Publish` method.
const PUBLISH_PATH: &str = "/hermod.source.grpc.v1.SourceService/Publish";

/// The source path used if a request does not specify one.
const DEFAULT_PATH: &str = "grpc/default";

/// The response status once the workflow's acknowledgment level has been reached.
const ACCEPTED: &str = "accepted";

/// Maximum size of what is decoded without authentication: a request for health or reflection, or
/// the path of a message (I9). Each is just a name.
const NAME_BYTES_MAX: usize = 4 << 10;

/// The routing part of a `PublishRequest`. The source decodes the rest.
#[derive(Clone, PartialEq, prost::Message)]
struct PublishTarget {
    #[prost(bytes = "bytes", tag = "1")]
    path: Bytes,
}

type GrpcResponseFuture = BoxFuture<Response<Body>, std::convert::Infallible>;
type BuiltinGrpcHandler = Box<dyn Fn(hyper::Request<Incoming>) -> GrpcResponseFuture + Send + Sync>;

/// Handles the calls of all connections.
pub(super) struct GrpcIngressService<N> {
    state: Arc<IngressState<N>>,
    /// Limits concurrent calls (I9).
    calls: Semaphore,
    /// The health and reflection services, by path prefix.
    builtins: [(&'static str, BuiltinGrpcHandler); 3],
}

impl<N: Node> GrpcIngressService<N> {
    /// Creates the service and its health reporter.
    fn new(state: Arc<IngressState<N>>) -> Result<(Arc<Self>, HealthReporter), BindError> {
        let (reporter, health) = tonic_health::server::health_reporter();
        let health = health.max_decoding_message_size(NAME_BYTES_MAX);
        let descriptors = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(DESCRIPTOR_SET)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        let descriptor_error = |error: tonic_reflection::server::Error| BindError::Descriptors {
            reason: error.to_string(),
        };
        let reflection = descriptors()
            .build_v1()
            .map_err(descriptor_error)?
            .max_decoding_message_size(NAME_BYTES_MAX);
        // Most clients still use v1alpha.
        let reflection_v1alpha = descriptors()
            .build_v1alpha()
            .map_err(descriptor_error)?
            .max_decoding_message_size(NAME_BYTES_MAX);
        let builtins: [(&str, BuiltinGrpcHandler); 3] = [
            (
                "/grpc.health.v1.Health/",
                Box::new(move |request| health.clone().call(request)),
            ),
            (
                "/grpc.reflection.v1.ServerReflection/",
                Box::new(move |request| reflection.clone().call(request)),
            ),
            (
                "/grpc.reflection.v1alpha.ServerReflection/",
                Box::new(move |request| reflection_v1alpha.clone().call(request)),
            ),
        ];
        let service = Self {
            calls: Semaphore::new(state.options.connections_max),
            state,
            builtins,
        };
        Ok((Arc::new(service), reporter))
    }

    /// Handles a call.
    async fn handle(
        self: Arc<Self>,
        request: hyper::Request<Incoming>,
        guard: InFlightCallGuard,
    ) -> Response<Body> {
        let content_type = request.headers().get(CONTENT_TYPE);
        if !content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::UNSUPPORTED_MEDIA_TYPE;
            return response;
        }
        let path = request.uri().path();
        if path == PUBLISH_PATH {
            let response = self.handle_publish(request).await;
            drop(guard);
            return response;
        }
        let Some((_, handler)) = self
            .builtins
            .iter()
            .find(|(prefix, _)| path.starts_with(prefix))
        else {
            return Status::unimplemented("unknown method").into_http();
        };
        match handler(request).await {
            // These responses may be long-lived streams, during which the connection is not idle.
            Ok(response) => response.map(|body| guard.attach_to(body)),
            Err(never) => match never {},
        }
    }

    async fn handle_publish(self: Arc<Self>, request: hyper::Request<Incoming>) -> Response<Body> {
        let Ok(_permit) = self.calls.try_acquire() else {
            let detail = "too many concurrent calls; no messages were stored";
            let busy = HttpProblem::unavailable(ErrorCode::Full, detail, Duration::from_secs(1));
            return status::from_problem(&busy).into_http();
        };
        let arrived_at = Instant::now();
        let client_timeout = match timeout::client_timeout(request.headers()) {
            Ok(client_timeout) => client_timeout,
            Err(status) => return status.into_http(),
        };
        let body_timeout = self.state.options.body_timeout;
        let body_deadline = arrived_at
            + client_timeout.map_or(body_timeout, |client_timeout| {
                client_timeout.min(body_timeout)
            });
        let request = request.map(|body| {
            let budget = self.state.receive_budget.clone();
            within_budget(DeadlineBody::new(body, body_deadline), budget)
        });
        let publish = PublishCall {
            service: self.clone(),
            deadline: client_timeout.map(|client_timeout| arrived_at + client_timeout),
        };
        TonicGrpc::new(RawRequestCodec)
            // The source enforces its own limit, which may be lower.
            .max_decoding_message_size(forward::MAX_BODY_BYTES)
            .unary(publish, request)
            .await
    }

    async fn publish(
        &self,
        headers: HeaderMap,
        body: Bytes,
        deadline: Option<Instant>,
    ) -> Result<PublishResponse, HttpProblem> {
        let invalid = || {
            let detail = "the message is not a valid `PublishRequest`";
            HttpProblem::new(ErrorCode::Malformed, StatusCode::BAD_REQUEST, detail)
        };
        let target = PublishTarget::decode(body.clone()).map_err(|_| invalid())?;
        if target.path.len() > NAME_BYTES_MAX {
            return Err(response::source_not_found(PushProtocol::Grpc));
        }
        let path = &*normalize_path(str::from_utf8(&target.path).map_err(|_| invalid())?);

        let node = &*self.state.node;
        let mut ingress = node.intake(PushProtocol::Grpc, path);
        if ingress.is_none() {
            ingress = forward::locate_source(node, PushProtocol::Grpc, path).await?;
        }
        let request = PushRequest {
            method: &Method::POST,
            path,
            query: "",
            headers: &headers,
        };
        let Some(ingress) = ingress else {
            let reservation = self.state.forward_budget.reserve(body.len())?;
            let request = to_forwarded(&request, body);
            let reply = Box::pin(hold::pass_or_hold(node, request, reservation, deadline));
            return reply.await?.outcome().map(accepted);
        };
        let reply = |messages: &[Message]| messages.first().map(|message| message.id.to_string());
        // I1: respond only after the submit has succeeded.
        match ingest_or_wait(node, PushProtocol::Grpc, &ingress, &request, &body, reply).await {
            Err(problem) if hold::is_owner_lost(&problem) => {
                let request = to_forwarded(&request, body);
                let reply = Box::pin(hold::hold(node, request, problem, deadline));
                reply.await?.outcome().map(accepted)
            }
            result => Ok(accepted(result?.unwrap_or_default())),
        }
    }
}

/// Counts a body against the budget while it arrives.
fn within_budget(
    body: DeadlineBody,
    budget: ReceiveBudget,
) -> impl http_body::Body<Data = Bytes, Error = Status> {
    let mut reservation = ReceiveReservation::default();
    let mut received = 0;
    StreamBody::new(BodyStream::new(body).map(move |frame| {
        let frame = frame?;
        received += frame.data_ref().map_or(0, Bytes::len);
        budget
            .grow(&mut reservation, received)
            .map_err(|problem| status::from_problem(&problem))?;
        Ok(frame)
    }))
}

/// Converts a call to the form in which it is forwarded or held, with the client's timeout.
fn to_forwarded(request: &PushRequest<'_>, body: Bytes) -> ForwardedRequest {
    let mut forwarded = forward::to_forwarded(PushProtocol::Grpc, request, body);
    if let Ok(Some(timeout)) = timeout::client_timeout(request.headers) {
        forwarded.deadline_ms = (timeout.min(forward::TIMEOUT).as_millis() as u64).max(1);
    }
    forwarded
}

/// Normalizes the path of a request or source.
pub(crate) fn normalize_path(path: &str) -> Cow<'_, str> {
    match url_path::normalize(path.trim_matches('/')) {
        path if path.is_empty() => DEFAULT_PATH.into(),
        path => path,
    }
}

fn accepted(id: String) -> PublishResponse {
    PublishResponse {
        id,
        status: ACCEPTED.to_owned(),
    }
}

/// A single `Publish` call.
struct PublishCall<N> {
    service: Arc<GrpcIngressService<N>>,
    deadline: Option<Instant>,
}

impl<N: Node> UnaryService<Bytes> for PublishCall<N> {
    type Response = PublishResponse;
    type Future = BoxFuture<tonic::Response<PublishResponse>, Status>;

    fn call(&mut self, request: tonic::Request<Bytes>) -> Self::Future {
        let (service, deadline) = (self.service.clone(), self.deadline);
        Box::pin(async move {
            let (metadata, _, body) = request.into_parts();
            let published = service.publish(metadata.into_headers(), body, deadline);
            let published = match deadline {
                None => published.await,
                Some(deadline) => match tokio::time::timeout_at(deadline, published).await {
                    Ok(published) => published,
                    Err(_) => return Err(status::deadline_exceeded()),
                },
            };
            published.map(tonic::Response::new).map_err(|problem| {
                let status = status::from_problem(&problem);
                tracing::debug!(code = ?status.code(), "rejected published message");
                status
            })
        })
    }
}
