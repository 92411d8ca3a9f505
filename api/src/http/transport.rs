//! The transport of a connection. A single enum, so that the serving code is compiled only once.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf},
    net::{TcpStream, UnixStream},
};
use tokio_rustls::server::TlsStream;

/// A client connection.
pub(crate) enum ClientTransport {
    Tcp(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
    Unix(UnixStream),
}

/// Evaluates an expression on the inner stream, whichever variant it is.
macro_rules! each {
    ($stream:expr, $inner:ident => $done:expr) => {
        match $stream {
            ClientTransport::Tcp($inner) => $done,
            ClientTransport::Tls($inner) => $done,
            ClientTransport::Unix($inner) => $done,
        }
    };
}

impl AsyncRead for ClientTransport {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        each!(&mut *self, stream => Pin::new(stream).poll_read(cx, buffer))
    }
}

impl AsyncWrite for ClientTransport {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        each!(&mut *self, stream => Pin::new(stream).poll_write(cx, bytes))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        each!(&mut *self, stream => Pin::new(stream).poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        each!(&mut *self, stream => Pin::new(stream).poll_shutdown(cx))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        each!(&mut *self, stream => Pin::new(stream).poll_write_vectored(cx, slices))
    }

    fn is_write_vectored(&self) -> bool {
        each!(self, stream => stream.is_write_vectored())
    }
}

/// How long the rest of an unread request is drained, so that the client can read the response
/// instead of getting a reset.
const LINGER: Duration = Duration::from_secs(2);

/// Maximum number of bytes drained from an unread request.
const LINGER_BYTES: usize = 128 << 20;

/// Shuts down the write side, then drains incoming data up to the time and size limits.
pub(crate) async fn linger(mut stream: ClientTransport) {
    let drain = async {
        stream.shutdown().await?;
        let mut scratch = vec![0; 16 << 10];
        let mut remaining = LINGER_BYTES;
        while remaining > 0 {
            match stream.read(&mut scratch).await? {
                0 => break,
                bytes_read => remaining = remaining.saturating_sub(bytes_read),
            }
        }
        Ok::<_, std::io::Error>(())
    };
    if let Ok(Err(error)) = tokio::time::timeout(LINGER, drain).await {
        tracing::trace!(%error, "connection was closed by the peer");
    }
}
