//! Connections from workers that can reach only the platform's HTTP port. Each worker opens a
//! WebSocket and then has the connection to itself. Workers before 0.6.0 ask for an upgrade to a
//! protocol of our own instead, which has no framing.
//!
//! Both sides encrypt the traffic and prove that they know the registration token. The token itself
//! is never sent.

mod client;
mod websocket;

use std::{fmt, path::PathBuf};

use async_trait::async_trait;
use axum::body::Body;
use hermod_storage::channel::BoxedIo;
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode,
    header::{
        CONNECTION, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL,
        UPGRADE,
    },
};
use serde_json::json;
use tokio_tungstenite::tungstenite::{handshake::derive_accept_key, protocol::Role};
use tokio_util::sync::CancellationToken;

use crate::{
    ErrorCode,
    http::{
        problem::{HttpProblem, build_response},
        proxies::RequestPeer,
    },
};

pub use client::{begin_worker_connection, begin_worker_websocket, request_token_file};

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
    /// Returns the protocol name that the worker asks for.
    pub fn protocol(self) -> &'static str {
        match self {
            Self::ByWorker => "hermod-worker-calls",
            Self::ByPlatform => "hermod-worker-answers",
        }
    }

    fn from_header(header: &HeaderValue) -> Option<Self> {
        let requested = header.to_str().ok()?;
        let directions = [Self::ByWorker, Self::ByPlatform];
        directions
            .into_iter()
            .find(|direction| direction.protocol().eq_ignore_ascii_case(requested.trim()))
    }
}

/// The upgrade that a worker has asked for.
#[derive(Clone, Debug)]
pub(crate) struct WorkerUpgrade {
    direction: CallDirection,
    /// The answer to the worker's key, if it asked for a WebSocket.
    websocket_accept: Option<HeaderValue>,
}

impl WorkerUpgrade {
    fn from_headers(headers: &HeaderMap) -> Option<Self> {
        let protocol = headers.get(UPGRADE)?;
        if !(protocol.as_bytes()).eq_ignore_ascii_case(websocket::PROTOCOL.as_bytes()) {
            return Some(Self {
                direction: CallDirection::from_header(protocol)?,
                websocket_accept: None,
            });
        }

        let accept = derive_accept_key(headers.get(SEC_WEBSOCKET_KEY)?.as_bytes());
        Some(Self {
            direction: CallDirection::from_header(headers.get(SEC_WEBSOCKET_PROTOCOL)?)?,
            websocket_accept: Some(accept.try_into().ok()?),
        })
    }

    fn response(&self) -> Response<Body> {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;

        let headers = response.headers_mut();
        let protocol = HeaderValue::from_static(self.direction.protocol());
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        if let Some(accept) = &self.websocket_accept {
            headers.insert(UPGRADE, HeaderValue::from_static(websocket::PROTOCOL));
            headers.insert(SEC_WEBSOCKET_ACCEPT, accept.clone());
            headers.insert(SEC_WEBSOCKET_PROTOCOL, protocol);
        } else {
            headers.insert(UPGRADE, protocol);
        }
        response
    }

    /// Hands the upgraded connection to the gateway, and returns when it ends.
    pub(crate) async fn serve(
        &self,
        gateway: &dyn WorkerGateway,
        mut stream: BoxedIo,
        stop: CancellationToken,
    ) {
        if self.websocket_accept.is_some() {
            stream = websocket::byte_stream(stream, Role::Server).await;
        }
        gateway.serve(stream, self.direction, stop).await;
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

/// Handles a worker's upgrade request. Returns the response and, if it is accepted, the upgrade.
pub(crate) fn handle_upgrade<B>(
    gateway: &dyn WorkerGateway,
    peer: RequestPeer,
    request: &Request<B>,
) -> (Response<Body>, Option<WorkerUpgrade>) {
    let headers = request.headers();
    if request.method() != Method::GET {
        let detail = "a worker connection must be opened with a GET request";
        let status = StatusCode::METHOD_NOT_ALLOWED;
        let problem = HttpProblem::new(ErrorCode::MethodNotAllowed, status, detail);
        return (problem.close_connection().into_response(), None);
    }
    let Some(upgrade) = WorkerUpgrade::from_headers(headers) else {
        return (token_file_response(gateway, peer, headers), None);
    };
    if let Some(reason) = gateway.refuses() {
        let status = StatusCode::SERVICE_UNAVAILABLE;
        return (
            HttpProblem::new(ErrorCode::StoreUnavailable, status, reason).into_response(),
            None,
        );
    }
    (upgrade.response(), Some(upgrade))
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
     the platform's registration token; a proxy in front of the platform must pass on WebSocket upgrades";
    let status = StatusCode::UPGRADE_REQUIRED;
    HttpProblem::new(ErrorCode::Malformed, status, detail).into_response()
}
