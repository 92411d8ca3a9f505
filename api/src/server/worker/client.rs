//! Client side of the worker connection upgrade.

use std::{io, path::PathBuf, pin::pin};

use axum::body::Body;
use hermod_model::resources::ProblemDetails;
use hermod_storage::channel::BoxedIo;
use http_body_util::{BodyExt as _, Limited};
use hyper::{
    Request, Response, StatusCode,
    body::Incoming,
    client::conn::http1,
    header::{
        CONNECTION, HOST, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
    },
    http,
};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio_tungstenite::tungstenite::{handshake::client::generate_key, protocol::Role};

use super::{CallDirection, websocket};

/// Maximum size of a response body.
const MAX_RESPONSE_BYTES: usize = 16 << 10;

/// Opens a WebSocket over a stream connected to the platform's HTTP port, and returns its contents
/// as a stream.
///
/// # Errors
/// The kind is `Unsupported` if the platform saw no request for an upgrade that it knows, because it
/// is older than 0.6.0 or a proxy removed the request.
pub async fn begin_worker_websocket(
    stream: BoxedIo,
    (host, path): (&str, &str),
    direction: CallDirection,
) -> io::Result<BoxedIo> {
    let request = Request::get(path)
        .header(HOST, host)
        .header(CONNECTION, "upgrade")
        .header(UPGRADE, websocket::PROTOCOL)
        .header(SEC_WEBSOCKET_VERSION, websocket::VERSION)
        .header(SEC_WEBSOCKET_KEY, generate_key())
        .header(SEC_WEBSOCKET_PROTOCOL, direction.protocol());
    // The handshake inside the connection authenticates the platform, which its accept key cannot.
    let upgraded = exchange(stream, request, async |response| match response.status() {
        StatusCode::SWITCHING_PROTOCOLS => {
            hyper::upgrade::on(response).await.map_err(io::Error::other)
        }
        StatusCode::OK | StatusCode::UPGRADE_REQUIRED => Err(io::ErrorKind::Unsupported.into()),
        _ => Err(response_error(response).await),
    });
    let stream = Box::new(TokioIo::new(upgraded.await?));
    Ok(websocket::byte_stream(stream, Role::Client).await)
}

/// Requests the protocol upgrade of releases before 0.6.0 over a stream connected to the platform's
/// HTTP port, and returns the upgraded stream.
///
/// # Errors
/// Returns the platform's error response if it rejects the upgrade.
pub async fn begin_worker_connection(
    stream: BoxedIo,
    (host, path): (&str, &str),
    direction: CallDirection,
) -> io::Result<BoxedIo> {
    let request = Request::get(path)
        .header(HOST, host)
        .header(CONNECTION, "upgrade")
        .header(UPGRADE, direction.protocol());
    let upgraded = exchange(stream, request, async |response| {
        if response.status() == StatusCode::OK {
            return Err(io::Error::other(
                "the platform saw no upgrade request; a proxy in front of it must pass on \
                 WebSocket upgrades",
            ));
        }
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            return Err(response_error(response).await);
        }
        hyper::upgrade::on(response).await.map_err(io::Error::other)
    });
    Ok(Box::new(TokioIo::new(upgraded.await?)))
}

/// Asks a platform on this host for the path of its registration token file.
///
/// # Errors
/// Returns the platform's error response if it does not report a path.
pub async fn request_token_file(
    stream: BoxedIo,
    (host, path): (&str, &str),
) -> io::Result<PathBuf> {
    let request = Request::get(path).header(HOST, host);
    let result = exchange(stream, request, async |response| {
        if response.status() != StatusCode::OK {
            return Err(response_error(response).await);
        }
        Ok(serde_json::from_slice::<Value>(
            &read_body(response).await?,
        )?)
    });
    let body = result.await?;
    let file = body.get("token_file").and_then(Value::as_str);
    let file = file.ok_or_else(|| io::Error::other("the response contains no token file path"))?;
    Ok(file.into())
}

/// Sends a request and handles the response while driving the connection.
async fn exchange<T>(
    stream: BoxedIo,
    request: http::request::Builder,
    handle_response: impl AsyncFnOnce(Response<Incoming>) -> io::Result<T>,
) -> io::Result<T> {
    let request = request.body(Body::empty()).map_err(io::Error::other)?;
    let handshake = http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(io::Error::other)?;
    let exchange = async {
        let response = sender.send_request(request).await;
        handle_response(response.map_err(io::Error::other)?).await
    };
    let (mut exchange, mut connection) = (pin!(exchange), pin!(connection.with_upgrades()));
    tokio::select! {
        result = &mut exchange => result,
        // The connection has finished, but the data it received can still be read.
        _ = &mut connection => exchange.await,
    }
}

async fn read_body(response: Response<Incoming>) -> io::Result<Vec<u8>> {
    let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect();
    let body = body.await.map_err(io::Error::other)?;
    Ok(body.to_bytes().into())
}

/// Converts an unexpected response from the platform to an error.
async fn response_error(response: Response<Incoming>) -> io::Error {
    let status = response.status();
    let body = read_body(response).await.unwrap_or_default();
    let problem: Option<ProblemDetails> = serde_json::from_slice(&body).ok();
    io::Error::other(match problem {
        Some(problem) => format!("the platform responded with {status}: {}", problem.detail),
        None => format!("the platform responded with {status}"),
    })
}
