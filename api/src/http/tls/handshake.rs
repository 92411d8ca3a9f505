//! The TLS handshake of an incoming connection.

use std::{io, sync::Arc, time::Duration};

use hyper::StatusCode;
use rustls::ServerConfig;
use tokio::{io::AsyncWriteExt, net::TcpStream};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use crate::{ErrorCode, http::problem::HttpProblem};

/// Time allowed for a client to complete the handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);

/// Content type of a handshake record, the first byte that every TLS client sends. Source: RFC
/// 8446, section 5.1.
const HANDSHAKE_RECORD: u8 = 22;

/// Result of a TLS handshake attempt.
pub(crate) enum HandshakeOutcome {
    /// The handshake succeeded.
    Secure(Box<TlsStream<TcpStream>>),
    /// The client sent plaintext and received an error response. Its remaining input must be
    /// discarded.
    Plaintext(TcpStream),
    /// The client disconnected or was rejected.
    Closed,
}

/// Performs the server side of the TLS handshake, with a timeout.
pub(crate) async fn perform_handshake(
    config: Arc<ServerConfig>,
    stream: TcpStream,
) -> HandshakeOutcome {
    let client = stream.peer_addr().map(|address| address.to_string());
    let client = client.unwrap_or_default();
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, negotiate(config, stream)).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(error)) => {
            tracing::debug!(client, %error, "TLS handshake failed");
            HandshakeOutcome::Closed
        }
        Err(_) => {
            tracing::debug!(client, "TLS handshake timed out");
            HandshakeOutcome::Closed
        }
    }
}

async fn negotiate(
    config: Arc<ServerConfig>,
    mut stream: TcpStream,
) -> io::Result<HandshakeOutcome> {
    let mut first_byte = [0];
    if stream.peek(&mut first_byte).await? == 0 {
        return Ok(HandshakeOutcome::Closed);
    }
    if first_byte[0] == HANDSHAKE_RECORD {
        let stream = TlsAcceptor::from(config).accept(stream).await?;
        return Ok(HandshakeOutcome::Secure(Box::new(stream)));
    }
    // gRPC clients also display the start of this response.
    let detail = "a plaintext request was sent to a TLS port";
    let problem = HttpProblem::new(ErrorCode::HttpsNeeded, StatusCode::BAD_REQUEST, detail);
    stream.write_all(problem.into_wire().as_bytes()).await?;
    Ok(HandshakeOutcome::Plaintext(stream))
}
