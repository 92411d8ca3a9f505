//! The gRPC ingress: `SourceService.Publish`, health checks and reflection.

mod activity;
mod codec;
mod listener;
mod status;
mod tasks;
mod timeout;

use std::{borrow::Cow, sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_proto::source::grpc::v1::{DESCRIPTOR_SET, PublishResponse};
use hermod_sdk::{Message, PushProtocol, PushRequest};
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
use super::{forward, ingest_or_wait};
use crate::{
    BindError, ErrorCode, ForwardedRequest, Node,
    http::{problem::HttpProblem, url_path},
    ingress::state::IngressState,
    node::forwarded::end_to_end_headers,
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

/// The routing part of a `PublishRequest`. The source decodes the rest.
#[derive(Clone, PartialEq, prost::Message)]
struct PublishTarget {
    #[prost(string, tag = "1")]
    path: String,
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
        let descriptors = || {
            tonic_reflection::server::Builder::configure()
                .register_encoded_file_descriptor_set(DESCRIPTOR_SET)
                .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        };
        let descriptor_error = |error: tonic_reflection::server::Error| BindError::Descriptors {
            reason: error.to_string(),
        };
        let reflection = descriptors().build_v1().map_err(descriptor_error)?;
        // Most clients still use v1alpha.
        let reflection_v1alpha = descriptors().build_v1alpha().map_err(descriptor_error)?;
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
            let busy = HttpProblem::new(ErrorCode::Full, StatusCode::SERVICE_UNAVAILABLE, detail)
                .retry_after(Some(Duration::from_secs(1)));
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
        let request = request.map(|body| DeadlineBody::new(body, body_deadline));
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
    ) -> Result<PublishResponse, HttpProblem> {
        let target = PublishTarget::decode(body.clone()).map_err(|_| {
            let detail = "the message is not a valid `PublishRequest`";
            HttpProblem::new(ErrorCode::Malformed, StatusCode::BAD_REQUEST, detail)
        })?;
        let path = &*normalize_path(&target.path);
        let node = &*self.state.node;
        let mut ingress = node.intake(PushProtocol::Grpc, path);
        if ingress.is_none() {
            ingress = forward::locate_source(node, PushProtocol::Grpc, path).await?;
        }
        let Some(ingress) = ingress else {
            return self.forward(path, &headers, body).await;
        };
        let request = PushRequest {
            method: &Method::POST,
            path,
            query: "",
            headers: &headers,
        };
        let reply = |messages: &[Message]| messages.first().map(|message| message.id.to_string());
        // I1: respond only after the submit has succeeded.
        let id = ingest_or_wait(node, PushProtocol::Grpc, &ingress, &request, body, reply).await?;
        Ok(accepted(id.unwrap_or_default()))
    }

    async fn forward(
        &self,
        path: &str,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<PublishResponse, HttpProblem> {
        let _reservation = self.state.forward_budget.reserve(body.len())?;
        let client_timeout = timeout::client_timeout(headers).ok().flatten();
        let timeout = client_timeout.map_or(forward::TIMEOUT, |client_timeout| {
            client_timeout.min(forward::TIMEOUT)
        });
        let request = ForwardedRequest {
            protocol: PushProtocol::Grpc,
            path: path.to_owned(),
            method: Method::POST.as_str().to_owned(),
            query: String::new(),
            headers: end_to_end_headers(headers),
            body,
            deadline_ms: (timeout.as_millis() as u64).max(1),
        };
        let reply = forward::send(&*self.state.node, request).await?;
        reply.outcome().map(accepted)
    }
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
            let published = service.publish(metadata.into_headers(), body);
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
