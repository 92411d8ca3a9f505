//! Keeps messages that the client library cannot parse from closing the connection (I13).
//!
//! AMQP allows any bytes in routing keys, properties and header names. lapin requires UTF-8 there and fails the connection
//! otherwise, after which the broker redelivers the same messages. This layer overwrites such bytes before lapin sees them, and records
//! what they were, so that the delivery becomes a dead letter.
//!
//! Source: AMQP 0-9-1, section 4.2, and RabbitMQ's errata for the types in field tables.

use std::{
    collections::HashMap,
    io,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{Context, Poll, ready},
};

use bytes::{Buf as _, BytesMut};
use hermod_connectors_kit::{connection::transport::TransportStream, unreadable::escaped};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const METHOD_FRAME: u8 = 1;
const HEADER_FRAME: u8 = 2;
/// Type, channel and size.
const FRAME_HEAD_BYTES: usize = 7;
/// Brokers default to 128 KiB. A larger frame than this limit is not AMQP and is left for the
/// library to reject.
const MAX_FRAME_BYTES: usize = 128 << 20;
const READ_BYTES: usize = 16_000;
/// Below the 64 levels of nested tables that the library parses.
const MAX_NESTING: usize = 60;
/// Maximum number of defects recorded per delivery (I9).
const MAX_DEFECTS: usize = 16;

/// The name of the property that identifies a message.
pub(crate) const MESSAGE_ID: &str = "message_id";

/// A part of a delivery that was overwritten.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeliveryDefect {
    /// The property or field.
    pub(crate) field: &'static str,
    /// The original value, with invalid bytes escaped. `None` for headers that are nested too
    /// deeply.
    pub(crate) original: Option<String>,
}

type DefectsByDelivery = HashMap<(u16, u64), Vec<DeliveryDefect>>;

/// The defects of deliveries that have not been consumed yet, by channel and delivery tag.
#[derive(Clone, Debug, Default)]
pub(crate) struct DefectLog(Arc<Mutex<DefectsByDelivery>>);

impl DefectLog {
    /// Removes and returns the defects of a delivery.
    pub(crate) fn take(&self, channel: u16, tag: u64) -> Vec<DeliveryDefect> {
        self.lock().remove(&(channel, tag)).unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, DefectsByDelivery> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A connection whose incoming frames are sanitized.
pub(crate) struct SanitizedStream {
    inner: Box<dyn TransportStream>,
    buffer: BytesMut,
    /// Number of bytes at the start of the buffer that are ready for the library.
    ready: usize,
    /// The tag of the delivery whose content header comes next, by channel.
    deliveries: HashMap<u16, u64>,
    log: DefectLog,
}

impl SanitizedStream {
    pub(crate) fn new(inner: Box<dyn TransportStream>, log: DefectLog) -> Self {
        Self {
            inner,
            buffer: BytesMut::new(),
            ready: 0,
            deliveries: HashMap::new(),
            log,
        }
    }

    /// Sanitizes the complete frames in the buffer.
    fn scan(&mut self) {
        while let Some(&[kind, c0, c1, s0, s1, s2, s3]) =
            self.buffer[self.ready..].first_chunk::<FRAME_HEAD_BYTES>()
        {
            let size = u32::from_be_bytes([s0, s1, s2, s3]) as usize;
            if !matches!(kind, 1..=3 | 8) || size > MAX_FRAME_BYTES {
                self.ready = self.buffer.len();
                return;
            }
            let start = self.ready + FRAME_HEAD_BYTES;
            // The payload is followed by a frame-end byte.
            if self.buffer.len() <= start + size {
                return;
            }
            self.ready = start + size + 1;
            let channel = u16::from_be_bytes([c0, c1]);
            let mut frame = FrameCursor {
                rest: &mut self.buffer[start..start + size],
                defects: Vec::new(),
            };
            let tag = match (kind, frame.take(4).as_deref()) {
                // channel.open-ok: delivery tags restart.
                (METHOD_FRAME, Some([0, 20, 0, 11])) => {
                    self.log
                        .lock()
                        .retain(|(logged_channel, _), _| *logged_channel != channel);
                    None
                }
                (METHOD_FRAME, Some([0, 60, 0, 60])) => frame.deliver().inspect(|tag| {
                    self.deliveries.insert(channel, *tag);
                }),
                (HEADER_FRAME, _) => {
                    frame.content_header();
                    self.deliveries.remove(&channel)
                }
                _ => None,
            };
            if let Some(tag) = tag.filter(|_| !frame.defects.is_empty()) {
                self.log
                    .lock()
                    .entry((channel, tag))
                    .or_default()
                    .extend(frame.defects);
            }
        }
    }
}

/// Walks the payload of a frame. Its methods return `None` where the frame is truncated.
struct FrameCursor<'a> {
    rest: &'a mut [u8],
    defects: Vec<DeliveryDefect>,
}

impl<'a> FrameCursor<'a> {
    fn take(&mut self, length: usize) -> Option<&'a mut [u8]> {
        self.rest.split_off_mut(..length)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        (&*self.take(N)?).try_into().ok()
    }

    fn long_bytes(&mut self) -> Option<&'a mut [u8]> {
        let length = u32::from_be_bytes(self.array()?);
        self.take(length as usize)
    }

    fn record(&mut self, field: &'static str, original: Option<String>) {
        if self.defects.len() < MAX_DEFECTS || field == MESSAGE_ID {
            self.defects.push(DeliveryDefect { field, original });
        }
    }

    fn short_string(&mut self, field: &'static str) -> Option<()> {
        let [length] = self.array()?;
        let bytes = self.take(length.into())?;
        if str::from_utf8(bytes).is_err() {
            self.record(field, Some(escaped(bytes)));
            while let Err(error) = str::from_utf8(bytes) {
                bytes[error.valid_up_to()] = b'?';
            }
        }
        Some(())
    }

    /// Walks the arguments of `basic.deliver`, and returns the delivery tag.
    fn deliver(&mut self) -> Option<u64> {
        self.short_string("consumer tag")?;
        let tag = u64::from_be_bytes(self.array()?);
        self.take(1)?;
        self.short_string("exchange")?;
        self.short_string("routing_key")?;
        Some(tag)
    }

    /// Walks a content header, starting at the body size.
    fn content_header(&mut self) -> Option<()> {
        const PROPERTIES: [&str; 14] = [
            "content_type",
            "content_encoding",
            "headers",
            "delivery_mode",
            "priority",
            "correlation_id",
            "reply_to",
            "expiration",
            MESSAGE_ID,
            "timestamp",
            "type",
            "user_id",
            "app_id",
            "cluster_id",
        ];
        self.take(8)?;
        let flags = u16::from_be_bytes(self.array()?);
        for (index, property) in PROPERTIES.into_iter().enumerate() {
            match property {
                _ if flags & (0x8000 >> index) == 0 => {}
                "headers" => self.container(true, 0)?,
                "delivery_mode" | "priority" => self.skip(1)?,
                "timestamp" => self.skip(8)?,
                _ => self.short_string(property)?,
            }
        }
        Some(())
    }

    fn skip(&mut self, length: usize) -> Option<()> {
        self.take(length).map(|_| ())
    }

    /// Walks a field table, whose values have names, or an array.
    fn container(&mut self, has_names: bool, depth: usize) -> Option<()> {
        let content = self.long_bytes()?;
        let remainder = std::mem::replace(&mut self.rest, content);
        while !self.rest.is_empty() {
            if has_names {
                self.short_string("header name")?;
            }
            self.value(depth)?;
        }
        self.rest = remainder;
        Some(())
    }

    fn value(&mut self, depth: usize) -> Option<()> {
        let kind = self.take(1)?.first_mut()?;
        match *kind {
            b'V' => Some(()),
            b't' | b'b' | b'B' => self.skip(1),
            b's' | b'u' | b'U' => self.skip(2),
            b'I' | b'i' | b'f' => self.skip(4),
            b'D' => self.skip(5),
            b'l' | b'L' | b'd' | b'T' => self.skip(8),
            b'S' | b'x' => self.long_bytes().map(|_| ()),
            b'F' | b'A' if depth < MAX_NESTING => self.container(*kind == b'F', depth + 1),
            b'F' | b'A' => {
                // A byte array has the same layout.
                *kind = b'x';
                self.record("headers", None);
                self.long_bytes().map(|_| ())
            }
            _ => None,
        }
    }
}

impl AsyncRead for SanitizedStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        out: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        while this.ready == 0 {
            let mut chunk = [std::mem::MaybeUninit::uninit(); READ_BYTES];
            let mut chunk = ReadBuf::uninit(&mut chunk);
            ready!(Pin::new(&mut this.inner).poll_read(cx, &mut chunk))?;
            if chunk.filled().is_empty() {
                this.ready = this.buffer.len();
                break;
            }
            this.buffer.extend_from_slice(chunk.filled());
            this.scan();
        }
        let count = this.ready.min(out.remaining());
        out.put_slice(&this.buffer[..count]);
        this.buffer.advance(count);
        this.ready -= count;
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for SanitizedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
