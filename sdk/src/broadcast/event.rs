//! Broadcast events and their IDs.

use std::{fmt, str::FromStr};

use bytes::Bytes;

use crate::{SinkRecord, fingerprint};

/// An event's position in a stream, which a subscriber presents to resume after it.
///
/// It is derived from the record's sequence number in the buffer and the message ID, so a
/// redelivered record has the same event ID, even after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventId {
    /// Fingerprint of the buffer's name.
    buffer: u64,
    seq: u64,
    /// Fingerprint of the message ID. A buffer whose log was restored from a backup reuses sequence
    /// numbers.
    message: u32,
}

impl EventId {
    /// Returns the ID of a record in the buffer that the batch's token names.
    pub fn new(buffer: &str, record: &SinkRecord) -> Self {
        Self {
            buffer: fingerprint(buffer.as_bytes()),
            seq: record.seq,
            message: fingerprint(record.message.id.as_bytes()) as u32,
        }
    }

    /// Returns an ID that marks a position in a buffer rather than an event.
    pub(super) fn before(buffer: u64, seq: u64) -> Self {
        Self {
            buffer,
            seq,
            message: 0,
        }
    }

    /// Returns whether both IDs have the same buffer and sequence number.
    pub(super) fn has_same_position(&self, other: &Self) -> bool {
        (self.buffer, self.seq) == (other.buffer, other.seq)
    }
}

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{}-{:08x}", self.buffer, self.seq, self.message)
    }
}

/// Error returned when a string is not a valid event ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid event ID")]
pub struct ParseEventIdError;

impl FromStr for EventId {
    type Err = ParseEventIdError;

    fn from_str(text: &str) -> Result<Self, ParseEventIdError> {
        let mut parts = text.split('-');
        let mut next = || parts.next().ok_or(ParseEventIdError);
        let (buffer, seq, message) = (next()?, next()?, next()?);
        let id = Self {
            buffer: u64::from_str_radix(buffer, 16).map_err(|_| ParseEventIdError)?,
            seq: seq.parse().map_err(|_| ParseEventIdError)?,
            message: u32::from_str_radix(message, 16).map_err(|_| ParseEventIdError)?,
        };
        // Accept only the canonical form: integer parsing also allows signs and leading zeros.
        (id.to_string() == text)
            .then_some(id)
            .ok_or(ParseEventIdError)
    }
}

/// An event as delivered to subscribers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BroadcastEvent {
    /// The event ID.
    pub id: EventId,
    /// The event's lines in wire format, without the ID line. Clones share the bytes.
    pub text: Bytes,
}

impl BroadcastEvent {
    /// Creates an event.
    pub fn new(id: EventId, text: impl Into<Bytes>) -> Self {
        let text = text.into();
        Self { id, text }
    }
}
