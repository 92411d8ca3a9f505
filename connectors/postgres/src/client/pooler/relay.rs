//! Moves messages between the driver and a pooler, through a [`SessionRewriter`].

use std::io;

use bytes::{BufMut as _, BytesMut};
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, split,
};

use super::rewriter::SessionRewriter;
use crate::client::{frame::take_frame, transport::PgTransport};

/// I9: size of one read, and of the unsent data at which reading pauses.
pub(super) const BUFFER_BYTES: usize = 256 << 10;

/// Runs until either side closes. Neither direction waits for the other, because the server stops
/// reading requests while its responses are not read.
pub(super) async fn run(
    mut driver: DuplexStream,
    server: PgTransport,
    mut rewriter: SessionRewriter,
) -> io::Result<()> {
    // The startup message is the only one without a tag.
    let length = driver.read_u32().await?;
    rewriter.to_server.put_u32(length);
    rewriter.to_server.resize(length as usize, 0);
    driver.read_exact(&mut rewriter.to_server[4..]).await?;

    let (mut driver_reader, mut driver_writer) = split(driver);
    let (mut server_reader, mut server_writer) = split(server.stream);
    let mut from_driver = BytesMut::new();
    let mut from_server = BytesMut::new();
    // TLS may still hold data after the buffer has been emptied.
    let mut has_unsent = false;

    loop {
        while let Some(frame) = take_frame(&mut from_server) {
            rewriter.on_response(&frame);
        }
        while rewriter.accepts(from_driver.first().copied())
            && let Some(frame) = take_frame(&mut from_driver)
        {
            rewriter.on_request(&frame)?;
        }

        has_unsent |= !rewriter.to_server.is_empty();
        let has_responses = !rewriter.to_driver.is_empty();
        let reads_server = rewriter.to_driver.len() < BUFFER_BYTES;
        let reads_driver = rewriter.to_server.len() < BUFFER_BYTES
            && rewriter.accepts(from_driver.first().copied());

        tokio::select! {
            // The server's last words reach the driver before a write fails.
            biased;
            sent = send(&mut driver_writer, &mut rewriter.to_driver), if has_responses => sent?,
            count = receive(&mut server_reader, &mut from_server), if reads_server => {
                if count? == 0 {
                    return send(&mut driver_writer, &mut rewriter.to_driver).await;
                }
            }
            sent = send(&mut server_writer, &mut rewriter.to_server), if has_unsent => {
                sent?;
                has_unsent = false;
            }
            count = receive(&mut driver_reader, &mut from_driver), if reads_driver => {
                if count? == 0 {
                    return send(&mut server_writer, &mut rewriter.to_server).await;
                }
            }
        }
    }
}

/// # Cancel safety
/// Dropping the future loses no data.
async fn receive(
    reader: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
) -> io::Result<usize> {
    if buffer.len() == buffer.capacity() {
        buffer.reserve(BUFFER_BYTES);
    }
    reader.read_buf(buffer).await
}

/// # Cancel safety
/// What has not been written stays in the buffer.
async fn send(writer: &mut (impl AsyncWrite + Unpin), buffer: &mut BytesMut) -> io::Result<()> {
    writer.write_all_buf(buffer).await?;
    writer.flush().await
}
