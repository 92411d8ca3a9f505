//! A `COPY … FROM STDIN` in progress.

use std::pin::Pin;

use bytes::Bytes;
use futures_util::SinkExt as _;
use tokio::task::yield_now;
use tokio_postgres::{CopyInSink, Error};

/// Maximum size of a message. The server reads all of one before it loads any row of it.
const MESSAGE_BYTES: usize = 256 << 10;

/// The signature, no flags, and no header extension.
///
/// Source: PostgreSQL manual, COPY, "Binary Format".
const BINARY_HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
const BINARY_TRAILER: &[u8] = b"\xff\xff";

/// A COPY that awaits more rows. Dropping it aborts it.
pub(super) struct OpenCopy {
    sink: Pin<Box<CopyInSink<Bytes>>>,
    is_binary: bool,
}

impl OpenCopy {
    pub(super) fn new(sink: CopyInSink<Bytes>) -> Self {
        Self {
            sink: Box::pin(sink),
            is_binary: false,
        }
    }

    /// Sends what precedes the rows in the binary format.
    pub(super) async fn start_binary(&mut self) -> Result<(), Error> {
        self.is_binary = true;
        self.sink.feed(Bytes::from_static(BINARY_HEADER)).await
    }

    pub(super) async fn send(&mut self, mut rows: Bytes) -> Result<(), Error> {
        while !rows.is_empty() {
            let message = rows.split_to(rows.len().min(MESSAGE_BYTES));
            self.sink.send(message).await?;
        }
        // Lets the driver send the data, so that the server loads it while more is encoded.
        yield_now().await;
        Ok(())
    }

    /// Ends the COPY, and waits until the server has loaded all rows.
    pub(super) async fn finish(mut self) -> Result<(), Error> {
        if self.is_binary {
            self.sink.feed(Bytes::from_static(BINARY_TRAILER)).await?;
        }
        self.sink.as_mut().finish().await.map(drop)
    }
}
