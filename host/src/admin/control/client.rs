//! The client side of the control socket.

use std::{io, path::Path};

use hermod_api::ErrorCode;
use serde_json::Value;
use tokio::net::UnixStream;

use super::{
    protocol::{ControlRequest, ControlResponse, SOCKET, TIMEOUT, read_line, write_line},
    socket_path::ShortSocketPath,
};
use crate::error::CommandError;

/// Sends a request to the node running on `directory`.
pub fn request_node(directory: &Path, request: &ControlRequest) -> Result<Value, CommandError> {
    runtime()?.block_on(send_request(directory, request))
}

pub fn runtime() -> Result<tokio::runtime::Runtime, CommandError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.map_err(|error| CommandError::new(ErrorCode::Control, error))
}

/// Like [`request_node`], for callers that have a runtime.
pub async fn send_request(
    directory: &Path,
    request: &ControlRequest,
) -> Result<Value, CommandError> {
    let failed = |error: io::Error| {
        let socket = directory.join(SOCKET);
        CommandError::new(
            ErrorCode::Control,
            format!(
                "no response from the node at `{}`: {error}",
                socket.display()
            ),
        )
    };
    let exchange = async {
        let socket = ShortSocketPath::new(&directory.join(SOCKET))?;
        let mut stream = UnixStream::connect(&socket.path).await?;
        write_line(&mut stream, request).await?;
        read_line(&mut stream).await
    };
    let line = tokio::time::timeout(TIMEOUT, exchange)
        .await
        .map_err(|_| failed(io::ErrorKind::TimedOut.into()))?
        .map_err(failed)?;
    let response: ControlResponse =
        serde_json::from_str(&line).map_err(|error| failed(io::Error::other(error)))?;
    response.into_result()
}
