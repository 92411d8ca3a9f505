//! The stored form of parked records, format 2. See `docs/formats/contents.md`.

use bytes::Bytes;
use hermod_sdk::{Message, SinkRecord};
use hermod_wal::{Log, LogStreamInfo};

use super::{
    envelope::{self, ReplayInfo, ReplayOf, ReplayTarget, RowSchemaEncoding},
    keys,
    settled::RecordId,
    wire::{WireError, WireFieldReader, put_bytes},
};

const FORMAT: u8 = 2;

/// A record as its sink will receive it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ParkedRecord {
    pub(crate) id: RecordId,
    /// The hash of its ordering key.
    pub(crate) key: u64,
    /// Identifies how that key was defined.
    pub(crate) definition: u64,
    pub(crate) replay_of: Option<ReplayOf>,
    pub(crate) message: Message,
    /// The latest backlog update when the steps made it.
    pub(crate) backlog_update: u64,
    pub(crate) input: ParkedInput,
}

/// The message that the steps made a record of.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ParkedInput {
    /// It is not kept, so other steps cannot be applied. Its other records may have been delivered.
    Unavailable,
    /// It equals the record.
    Unchanged,
    Envelope(Bytes),
}

impl ParkedRecord {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.push(FORMAT);
        for number in [
            self.id.seq,
            self.id.part as u64,
            self.key,
            self.definition,
            self.backlog_update,
        ] {
            out.extend_from_slice(&number.to_le_bytes());
        }

        put_bytes(
            out,
            match &self.input {
                ParkedInput::Unavailable => &[],
                ParkedInput::Unchanged => &[0],
                ParkedInput::Envelope(bytes) => bytes,
            },
        );

        let replay = self.replay_of.map(|origin| ReplayInfo {
            target: ReplayTarget::Sinks(Vec::new()),
            origin: Some(origin),
        });
        envelope::encode(
            &self.message,
            replay.as_ref(),
            RowSchemaEncoding::Inline,
            out,
        );
    }

    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, WireError> {
        let mut fields = WireFieldReader::new(bytes);
        let format = fields.u8()?;
        if !(1..=FORMAT).contains(&format) {
            return Err(WireError::Newer {
                what: "parked record",
                found: format,
                supported: FORMAT,
            });
        }

        let id = RecordId {
            seq: fields.u64()?,
            part: fields.u64()? as usize,
        };
        let key = fields.u64()?;
        let definition = fields.u64()?;
        let backlog_update = if format > 1 { fields.u64()? } else { 0 };
        let stored_input = if format > 1 {
            fields.bytes()?
        } else {
            Bytes::new()
        };
        let input = match stored_input.len() {
            0 => ParkedInput::Unavailable,
            1 => ParkedInput::Unchanged,
            _ => ParkedInput::Envelope(stored_input),
        };

        let envelope = envelope::decode(&fields.rest(), &|_| None)?;
        Ok(Self {
            id,
            key,
            definition,
            replay_of: envelope.replay.and_then(|replay| replay.origin),
            message: envelope.message,
            backlog_update,
            input,
        })
    }
}

impl From<ParkedRecord> for SinkRecord {
    fn from(record: ParkedRecord) -> Self {
        Self {
            seq: record.id.seq,
            message: record.message,
        }
    }
}

/// Returns the streams of parked records that belong to a buffer.
pub(crate) fn streams(log: &Log, buffer_stream: &str) -> Vec<LogStreamInfo> {
    let prefix = keys::parked_streams(buffer_stream);
    let mut streams = log.streams();
    streams.retain(|stream| stream.name.starts_with(&prefix));
    streams
}

/// Returns the sink that such a stream belongs to.
pub(crate) fn sink_of(stream: &LogStreamInfo) -> &str {
    stream.name.rsplit('/').nth(1).unwrap_or_default()
}

/// Returns the oldest sequence number that a sink had parked at its last checkpoint.
pub(crate) fn oldest(log: &Log, scope: &str, sink: &str) -> Option<u64> {
    let value = log.register(&keys::oldest_parked(scope, sink))?;
    value.first_chunk().copied().map(u64::from_le_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_formats_start_with_a_fixed_header() {
        let record = ParkedRecord {
            backlog_update: 0,
            input: ParkedInput::Unavailable,
            id: RecordId { seq: 7, part: 2 },
            key: 3,
            definition: 4,
            replay_of: Some(ReplayOf {
                seq: 1,
                attempts: 2,
                first_ms: Some(3),
            }),
            message: Message::new("id", "{}").with_key("k"),
        };
        let mut bytes = Vec::new();
        record.encode(&mut bytes);

        assert_eq!(bytes[0], 2);
        assert_eq!(
            &bytes[1..33],
            [7, 2, 3, 4].map(u64::to_le_bytes).as_flattened()
        );
        let format_1 = [&[1], &bytes[1..33], &bytes[45..]].concat();
        assert_eq!(ParkedRecord::decode(&format_1.into()), Ok(record.clone()));

        for input in [
            ParkedInput::Unavailable,
            ParkedInput::Unchanged,
            ParkedInput::Envelope("input".into()),
        ] {
            let record = ParkedRecord {
                backlog_update: 9,
                input,
                ..record.clone()
            };
            let mut bytes = Vec::new();
            record.encode(&mut bytes);
            assert_eq!(ParkedRecord::decode(&bytes.into()), Ok(record));
        }
    }
}
