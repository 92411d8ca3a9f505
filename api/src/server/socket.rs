//! Listening sockets: TCP or Unix domain.

use std::{
    fs, io,
    net::{IpAddr, Ipv4Addr},
    os::{
        fd::AsFd as _,
        unix::fs::{FileTypeExt as _, PermissionsExt as _},
    },
    path::{Path, PathBuf},
};

use tokio::net::{TcpListener, TcpStream, UnixListener, UnixSocket, UnixStream};

use crate::http::{accept::BindError, transport::ClientTransport};

/// Only the owner and the group may connect.
const MODE: u32 = 0o660;

/// Listen backlog, the same as for TCP listeners.
const BACKLOG: u32 = 1024;

/// A listening socket.
pub(super) enum ListenSocket {
    Tcp(TcpListener),
    Unix(UnixListener, PathBuf),
}

impl ListenSocket {
    /// Binds a Unix socket at `path`, replacing a stale socket left by a crash.
    pub(super) async fn bind_unix(path: &Path) -> Result<Self, BindError> {
        let unusable = |source| BindError::SocketUnusable {
            path: path.to_owned(),
            source,
        };
        match UnixStream::connect(path).await {
            Ok(_) => {
                return Err(BindError::SocketInUse {
                    path: path.to_owned(),
                });
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                // Connecting to a file that is not a socket is also refused, and such a file must
                // not be deleted.
                let metadata = fs::symlink_metadata(path).map_err(unusable)?;
                if !metadata.file_type().is_socket() {
                    let reason = "the path exists and is not a socket, so it was not replaced";
                    return Err(unusable(io::Error::other(reason)));
                }
                fs::remove_file(path).map_err(unusable)?;
            }
            Err(error) => return Err(unusable(error)),
        }
        let socket = UnixSocket::new_stream().map_err(unusable)?;
        socket.bind(path).map_err(unusable)?;
        // Clients cannot connect before `listen`, so setting the permissions here is not racy.
        fs::set_permissions(path, fs::Permissions::from_mode(MODE)).map_err(unusable)?;
        let listener = socket.listen(BACKLOG).map_err(unusable)?;
        Ok(Self::Unix(listener, path.to_owned()))
    }

    /// Accepts a connection and returns it with the peer's IP address. Unix socket peers are
    /// reported as localhost.
    pub(super) async fn accept(&self) -> io::Result<(ClientTransport, IpAddr)> {
        match self {
            Self::Tcp(listener) => {
                let (stream, peer) = listener.accept().await?;
                Ok((ClientTransport::Tcp(stream), peer.ip()))
            }
            Self::Unix(listener, _) => {
                let (stream, _) = listener.accept().await?;
                Ok((ClientTransport::Unix(stream), Ipv4Addr::LOCALHOST.into()))
            }
        }
    }

    /// Closes the socket, and returns the TCP connections that were waiting to be accepted. They
    /// would otherwise be reset, and a load balancer cannot know that their requests had no effect.
    pub(super) fn close(self) -> Vec<(ClientTransport, IpAddr)> {
        // Tokio's `accept` only sees the connections that its driver has already reported.
        let listener = match &self {
            Self::Tcp(listener) => listener.as_fd().try_clone_to_owned().ok(),
            Self::Unix(..) => None,
        };
        drop(self);
        let Some(listener) = listener.map(std::net::TcpListener::from) else {
            return Vec::new();
        };
        let queued = std::iter::from_fn(|| listener.accept().ok());
        let queued: Vec<_> = queued.take(BACKLOG as usize).collect();
        drop(listener);
        let registered = queued.into_iter().filter_map(|(stream, peer)| {
            stream.set_nonblocking(true).ok()?;
            let stream = TcpStream::from_std(stream).ok()?;
            Some((ClientTransport::Tcp(stream), peer.ip()))
        });
        registered.collect()
    }
}

impl Drop for ListenSocket {
    /// Removes the file while the socket is still listening. Other processes never replace a live
    /// socket, so the file is still ours.
    fn drop(&mut self) {
        if let Self::Unix(_, path) = self
            && let Err(error) = fs::remove_file(&*path)
        {
            tracing::debug!(%error, "socket file was already removed");
        }
    }
}
