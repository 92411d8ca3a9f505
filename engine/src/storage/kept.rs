//! The stored form of a message that compaction has moved out of a buffer. See `docs/formats/contents.md`.

use std::ops::Range;

use bytes::Bytes;
use hermod_wal::{Log, LogReadLimit, LogStreamInfo, ReadVisibility, Seq};

use super::{
    envelope::{self, MessageEnvelope, ReplayOf, RowSchemaEncoding, RowSchemaResolver},
    keys,
    settled::{RecordId, SettledChange},
    wire::{WireError, WireFieldReader},
};

const FORMAT: u8 = 1;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct KeptRecord {
    pub(crate) seq: u64,
    /// I4: a queue must not get these again, because later messages of their keys may be gone.
    pub(crate) finished: Vec<FinishedParts>,
    /// The message, as the buffer stores it.
    pub(crate) envelope: Bytes,
}

/// What one queue had finished of a message that is kept for another, or for its other parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FinishedParts {
    /// The ID of the queue's journal, which a rename does not change.
    pub(crate) journal: u64,
    /// Identifies all parts.
    pub(crate) digest: u64,
    /// It is empty if the whole message is finished.
    pub(crate) parts: Vec<usize>,
}

impl KeptRecord {
    pub(crate) fn new(seq: u64, stored: &MessageEnvelope, schemas: RowSchemaResolver<'_>) -> Self {
        let MessageEnvelope { message, replay } = stored;
        let is_registered = (message.row()).is_some_and(|row| schemas(row.shape().id()).is_some());
        let encoding = if is_registered && replay.is_none() {
            RowSchemaEncoding::ById
        } else {
            RowSchemaEncoding::Inline
        };

        let mut bytes = Vec::new();
        envelope::encode(message, replay.as_ref(), encoding, &mut bytes);
        Self {
            seq,
            finished: Vec::new(),
            envelope: bytes.into(),
        }
    }

    /// Returns the dead letter that it was replayed from. A replay has its own row schema.
    pub(crate) fn replay_of(&self) -> Option<ReplayOf> {
        envelope::decode(&self.envelope, &|_| None)
            .ok()?
            .replay?
            .origin
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.push(FORMAT);
        out.extend(self.seq.to_le_bytes());
        out.extend((self.finished.len() as u16).to_le_bytes());
        for finished in &self.finished {
            out.extend(finished.journal.to_le_bytes());
            out.extend(finished.digest.to_le_bytes());
            out.extend((finished.parts.len() as u32).to_le_bytes());
            for part in &finished.parts {
                out.extend((*part as u32).to_le_bytes());
            }
        }
        out.extend_from_slice(&self.envelope);
    }

    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, WireError> {
        let mut fields = WireFieldReader::new(bytes);
        fields.format("kept message", FORMAT)?;
        let seq = fields.u64()?;

        let mut finished = Vec::new();
        for _ in 0..fields.u16()? {
            finished.push(FinishedParts {
                journal: fields.u64()?,
                digest: fields.u64()?,
                parts: (0..fields.u32()?)
                    .map(|_| Ok(fields.u32()? as usize))
                    .collect::<Result<_, WireError>>()?,
            });
        }
        Ok(Self {
            seq,
            finished,
            envelope: fields.rest(),
        })
    }
}

impl FinishedParts {
    /// Returns the changes that settle them.
    pub(crate) fn changes(&self, seq: u64) -> impl Iterator<Item = SettledChange> {
        let whole = (self.parts.is_empty()).then_some(SettledChange::Range(seq..seq + 1));
        let parts = self.parts.iter().map(move |&part| SettledChange::Part {
            id: RecordId { seq, part },
            digest: self.digest,
        });
        whole.into_iter().chain(parts)
    }
}

/// Returns the streams of a buffer's kept messages, newest first. That is also the order of their messages.
pub(crate) fn streams(log: &Log, buffer_stream: &str) -> Vec<LogStreamInfo> {
    let prefix = keys::kept_streams(buffer_stream);
    let mut streams = log.streams();
    streams.retain(|stream| stream.name.starts_with(&prefix));
    streams.sort_unstable_by(|a, b| b.name.cmp(&a.name));
    streams
}

/// Returns the position of a stream's first record from a sequence number on. Blocks on disk I/O.
pub(crate) fn position_of(log: &Log, stream: &LogStreamInfo, seq: u64) -> u64 {
    let mut unknown = stream.first.0..stream.next.0;
    while !unknown.is_empty() {
        let middle = unknown.start.midpoint(unknown.end);
        match seq_at(log, stream, middle..unknown.end) {
            Some(found) if found < seq => unknown.start = middle + 1,
            _ => unknown.end = middle,
        }
    }
    unknown.start
}

/// Returns the sequence number of the first readable record at some positions. Blocks on disk I/O.
pub(crate) fn seq_at(log: &Log, stream: &LogStreamInfo, mut positions: Range<u64>) -> Option<u64> {
    let limit = LogReadLimit {
        records: 1,
        bytes: 1,
    };
    positions.find_map(|position| {
        let records = log.read(stream.id, Seq(position), limit, ReadVisibility::Durable);
        Some(KeptRecord::decode(&records.ok()?.pop()?.payload).ok()?.seq)
    })
}

/// Returns below which sequence number no cursor of a buffer can be, given the first one of its own stream.
pub(crate) fn lowest_cursor(log: &Log, buffer_stream: &str, first: u64) -> u64 {
    let mut streams = streams(log, buffer_stream).into_iter();
    if streams.any(|stream| stream.first < stream.next) {
        0
    } else {
        first
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;

    use super::*;

    #[test]
    fn a_kept_record_has_the_documented_format() {
        let message = MessageEnvelope {
            message: Message::new("id", "{}").with_key("k"),
            replay: None,
        };
        let mut record = KeptRecord::new(7, &message, &|_| None);
        record.finished.push(FinishedParts {
            journal: 3,
            digest: 4,
            parts: vec![5],
        });

        let mut bytes = Vec::new();
        record.encode(&mut bytes);
        let fields: [&[u8]; 7] = [
            &[1],
            &7_u64.to_le_bytes(),
            &[1, 0],
            &3_u64.to_le_bytes(),
            &4_u64.to_le_bytes(),
            &[1, 0, 0, 0, 5, 0, 0, 0],
            &record.envelope,
        ];
        assert_eq!(bytes, fields.concat());

        let decoded = KeptRecord::decode(&bytes.into()).unwrap();
        assert_eq!(decoded, record);
        assert_eq!(envelope::decode(&decoded.envelope, &|_| None), Ok(message));
    }
}
