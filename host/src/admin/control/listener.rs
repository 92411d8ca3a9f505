//! The server side of the control socket.

use std::{fs, io, os::unix::fs::PermissionsExt, path::PathBuf, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::ErrorCode;
use rustix::fs::Mode;
use serde_json::Value;
use tokio::{
    net::{UnixListener, UnixStream},
    sync::Semaphore,
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;

use super::{
    protocol::{ControlRequest, ControlResponse, SOCKET, TIMEOUT, read_line, write_line},
    socket_path::ShortSocketPath,
};
use crate::{data_dir::DataDir, error::CommandError};

/// Maximum number of concurrent requests.
const REQUESTS_MAX: usize = 8;

/// Handles requests received on the control socket.
#[async_trait]
pub trait ControlHandler: Send + Sync {
    /// Handles a request from a local user.
    async fn handle(&self, person: u32, request: ControlRequest) -> Result<Value, CommandError>;

    /// Applies requests that were made while the node was stopped.
    async fn apply_pending(&self) {}
}

/// The listening control socket of a node.
pub struct ControlListener {
    listener: UnixListener,
    path: PathBuf,
}

impl ControlListener {
    /// Binds the socket. Holding the directory lock makes it safe to replace a stale socket left by
    /// a crash.
    pub fn bind(directory: &DataDir) -> Result<Self, CommandError> {
        Self::bind_socket(directory).map_err(|error| {
            CommandError::new(ErrorCode::Control, format!("control socket: {error}"))
        })
    }

    fn bind_socket(directory: &DataDir) -> io::Result<Self> {
        let path = directory.path().join(SOCKET);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let socket = ShortSocketPath::new(&path)?;
        // Set the umask first, so that other users never have a window in which to connect.
        let previous_umask = rustix::process::umask(Mode::from_raw_mode(0o177));
        let bound = UnixListener::bind(&socket.path);
        rustix::process::umask(previous_umask);
        let listener = bound?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
        Ok(Self { listener, path })
    }

    /// Serves requests until `stop` is cancelled.
    pub async fn run(self, handler: Arc<dyn ControlHandler>, stop: CancellationToken) {
        let mut requests = JoinSet::new();
        let startup_handler = handler.clone();
        requests.spawn(async move { startup_handler.apply_pending().await });
        let permits = Arc::new(Semaphore::new(REQUESTS_MAX));
        loop {
            let permit = tokio::select! {
                () = stop.cancelled() => break,
                Some(joined) = requests.join_next() => {
                    if let Err(error) = joined {
                        tracing::error!(%error, "control request task failed");
                    }
                    continue;
                }
                permit = permits.clone().acquire_owned() => permit,
            };
            tokio::select! {
                () = stop.cancelled() => break,
                accepted = self.listener.accept() => match accepted {
                    Ok((stream, _)) => {
                        let handler = handler.clone();
                        requests.spawn(async move {
                            let _permit = permit;
                            serve(stream, &*handler).await;
                        });
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept control connection");
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                },
            }
        }
        requests.shutdown().await;
        if let Err(error) = fs::remove_file(&self.path) {
            tracing::debug!(%error, "control socket was already removed");
        }
    }
}

async fn serve(mut stream: UnixStream, handler: &dyn ControlHandler) {
    let exchange = async {
        let uid = stream.peer_cred()?.uid();
        let line = read_line(&mut stream).await?;
        let result = match serde_json::from_str::<ControlRequest>(&line) {
            Ok(request) => handler.handle(uid, request).await,
            Err(error) => Err(CommandError::new(
                ErrorCode::Control,
                format!("invalid request: {error}"),
            )),
        };
        write_line(&mut stream, &ControlResponse::from(result)).await
    };
    match tokio::time::timeout(TIMEOUT, exchange).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%error, "control connection closed early"),
        Err(_) => tracing::warn!("control request timed out"),
    }
}
