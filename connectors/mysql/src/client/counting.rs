//! Detects activity on a connection while a large packet is still incomplete.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::packets::MysqlTransport;

/// A transport that counts received bytes.
pub(crate) struct ByteCountingTransport {
    transport: Box<dyn MysqlTransport>,
    bytes: Arc<AtomicU64>,
}

impl ByteCountingTransport {
    /// Wraps a transport in place and returns its byte counter.
    pub(crate) fn wrap(transport: &mut Box<dyn MysqlTransport>) -> Arc<AtomicU64> {
        let bytes = Arc::new(AtomicU64::new(0));
        let inner = std::mem::replace(transport, Box::new(tokio::io::empty()));
        *transport = Box::new(Self {
            transport: inner,
            bytes: Arc::clone(&bytes),
        });
        bytes
    }
}

impl AsyncRead for ByteCountingTransport {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.transport).poll_read(cx, buffer);
        let read = buffer.filled().len() - before;
        self.bytes.fetch_add(read as u64, Ordering::Relaxed);
        polled
    }
}

impl AsyncWrite for ByteCountingTransport {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.transport).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.transport).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.transport).poll_shutdown(cx)
    }
}
