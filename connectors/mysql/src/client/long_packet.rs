//! Receives a packet of several frames in parts.

use std::time::Duration;

use bytes::BytesMut;

use super::packets::{MAX_FRAME_BYTES, MysqlPacketStream};
use crate::{
    error::MysqlSessionError,
    long_input::{LongInput, PartSource},
};

/// A packet that is read as it arrives.
pub(crate) type LongPacket<'a> = LongInput<PacketFrames<'a>>;

/// The contents of one packet's frames.
pub(crate) struct PacketFrames<'a> {
    packets: &'a mut MysqlPacketStream,
    idle_timeout: Duration,
    frame_bytes_left: usize,
    is_last_frame: bool,
}

impl<'a> PacketFrames<'a> {
    pub(super) fn new(packets: &'a mut MysqlPacketStream, idle_timeout: Duration) -> Self {
        Self {
            packets,
            idle_timeout,
            frame_bytes_left: 0,
            is_last_frame: false,
        }
    }
}

impl PartSource for PacketFrames<'_> {
    type Error = MysqlSessionError;

    async fn receive_more(&mut self, unread: &mut BytesMut) -> Result<bool, MysqlSessionError> {
        if self.frame_bytes_left > 0 {
            let part = self
                .packets
                .receive_part(self.frame_bytes_left, self.idle_timeout)
                .await?;
            self.frame_bytes_left -= part.len();
            unread.extend_from_slice(&part);
        } else if self.is_last_frame {
            return Ok(false);
        } else {
            self.frame_bytes_left = self.packets.receive_frame_header(self.idle_timeout).await?;
            self.is_last_frame = self.frame_bytes_left < MAX_FRAME_BYTES;
        }
        Ok(true)
    }

    fn truncated(&self) -> MysqlSessionError {
        self.packets.protocol_error("a packet that ends too early")
    }
}
