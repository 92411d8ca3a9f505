//! Connections from workers that can reach only the platform's HTTP port. Each worker requests a
//! protocol upgrade and then has the connection to itself.
//!
//! Both sides encrypt the traffic and prove that they know the registration token. The token itself
//! is never sent.

mod client;

use std::{fmt, path::PathBuf};

use async_trait::async_trait;
use axum::body::Body;
use hermod_storage::channel::BoxedIo;
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode,
    header::{CONNECTION, HeaderValue, UPGRADE},
};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::{
    ErrorCode,
    http::{
        problem::{HttpProblem, build_response},
        proxies::RequestPeer,
    },
};

pub use client::{begin_worker_connection, request_token_file};

/// Path of the worker endpoint, relative to `/api`.
pub const WORKER_PATH: &str = "worker-connection";

/// Full request path of the worker endpoint.
pub(crate) const PATH: &str = "/api/worker-connection";

/// Identifies which side issues RPCs over a worker connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallDirection {
    /// The worker calls the platform.
    ByWorker,
    /// The platform calls the worker.
    ByPlatform,
}

impl CallDirection {
    /// Returns the protocol name that the worker sends in the `Upgrade` header.
    pub fn protocol(self) -> &'static str {
        match self {
            Self::ByWorker => "hermod-worker-calls",
            Self::ByPlatform => "hermod-worker-answers",
        }
    }

    fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let requested = headers.get(UPGRADE)?.to_str().ok()?;
        let directions = [Self::ByWorker, Self::ByPlatform];
        directions
            .into_iter()
            .find(|direction| direction.protocol().eq_ignore_ascii_case(requested.trim()))
    }
}

/// Gateway for remote workers that have no direct access to the metadata store.
#[async_trait]
pub trait WorkerGateway: fmt::Debug + Send + Sync + 'static {
    /// Returns the reason if the gateway is not currently accepting workers.
    fn refuses(&self) -> Option<String>;

    /// Returns the file from which local processes can read the registration token.
    fn token_file(&self) -> Option<PathBuf>;

    /// Serves a worker's connection until it ends or `stop` is cancelled.
    async fn serve(&self, connection: BoxedIo, calls: CallDirection, stop: CancellationToken);
}

/// Handles a worker's upgrade request. Returns the response and, if the upgrade is accepted, the
/// call direction.
pub(crate) fn handle_upgrade<B>(
    gateway: &dyn WorkerGateway,
    peer: RequestPeer,
    request: &Request<B>,
) -> (Response<Body>, Option<CallDirection>) {
    let headers = request.headers();
    if request.method() != Method::GET {
        let detail = "a worker connection must be opened with a GET request";
        let status = StatusCode::METHOD_NOT_ALLOWED;
        let problem = HttpProblem::new(ErrorCode::MethodNotAllowed, status, detail);
        return (problem.close_connection().into_response(), None);
    }
    let Some(direction) = CallDirection::from_headers(headers) else {
        return (token_file_response(gateway, peer, headers), None);
    };
    if let Some(reason) = gateway.refuses() {
        let status = StatusCode::SERVICE_UNAVAILABLE;
        return (
            HttpProblem::new(ErrorCode::StoreUnavailable, status, reason).into_response(),
            None,
        );
    }
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let protocol = HeaderValue::from_static(direction.protocol());
    response.headers_mut().insert(UPGRADE, protocol);
    let upgrade = HeaderValue::from_static("upgrade");
    response.headers_mut().insert(CONNECTION, upgrade);
    (response, Some(direction))
}

/// Tells a local process where the registration token file is. Anyone who can read that file may
/// register.
fn token_file_response(
    gateway: &dyn WorkerGateway,
    peer: RequestPeer,
    headers: &HeaderMap,
) -> Response<Body> {
    let is_relayed = ["forwarded", "x-forwarded-for", "via"]
        .iter()
        .any(|name| headers.contains_key(*name));
    let file = gateway
        .token_file()
        .filter(|_| peer.address.is_loopback() && !is_relayed);
    if let Some(file) = file {
        let body = json!({ "token_file": file }).to_string();
        return build_response(StatusCode::OK, "application/json", body);
    }
    let detail = "this endpoint is for workers, which connect with `--platform-url` and authenticate with \
     the platform's registration token";
    let status = StatusCode::UPGRADE_REQUIRED;
    HttpProblem::new(ErrorCode::Malformed, status, detail).into_response()
}
