//! Carries a worker's connection in WebSocket messages, the only upgrade that every load balancer
//! passes on (RFC 6455). The subprotocol says which side calls.

use std::{future::ready, io};

use bytes::Bytes;
use futures_util::{SinkExt as _, TryStreamExt as _};
use hermod_storage::channel::BoxedIo;
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        protocol::{Role, WebSocketConfig},
    },
};
use tokio_util::io::{CopyToBytes, SinkWriter, StreamReader};

/// The value of the `Upgrade` header.
pub(super) const PROTOCOL: &str = "websocket";

/// The only version of the protocol that is in use.
pub(super) const VERSION: &str = "13";

/// A message holds TLS records of 16 KiB. The peer is not authenticated yet, so larger ones are
/// refused (I9).
const MESSAGE_BYTES_MAX: usize = 256 << 10;

/// Returns the bytes of an upgraded connection's binary messages as a stream.
pub(super) async fn byte_stream(upgraded: BoxedIo, role: Role) -> BoxedIo {
    let config = WebSocketConfig::default()
        .max_message_size(Some(MESSAGE_BYTES_MAX))
        .max_frame_size(Some(MESSAGE_BYTES_MAX));
    let chunks = WebSocketStream::from_raw_socket(upgraded, role, Some(config))
        .await
        .sink_map_err(io::Error::other)
        .with(|chunk: Bytes| ready(io::Result::Ok(Message::Binary(chunk))))
        .map_err(io::Error::other)
        .try_filter_map(|message| {
            // The library answers pings and closes by itself.
            ready(Ok(message.is_binary().then(|| message.into_data())))
        });
    Box::new(SinkWriter::new(StreamReader::new(CopyToBytes::new(chunks))))
}
