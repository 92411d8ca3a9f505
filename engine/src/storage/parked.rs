//! The stored form of parked records. See `docs/formats/contents.md`.

use bytes::Bytes;
use hermod_sdk::Message;
use hermod_wal::{Log, LogStreamInfo};

use super::{
    envelope::{self, MessageEnvelope, ReplayInfo, ReplayOf, ReplayTarget, RowSchemaEncoding},
    keys,
    settled::RecordId,
    wire::{WireError, WireFieldReader, put_bytes},
};

const FORMAT: u8 = 3;

/// The last format that has exactly one output. It is still written where it suffices.
const FORMAT_WITH_OUTPUT: u8 = 2;

/// In that format, it stands for an input that equals the output.
const SAME_INPUT: &[u8] = &[0];

/// What one key has yet to get of one message. It has an input, outputs, or both.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ParkedRecord {
    pub(crate) seq: u64,
    /// Which of the message's outputs it stands for, in ascending order. Never empty.
    pub(crate) parts: Vec<usize>,
    /// The hash of their ordering key.
    pub(crate) key: u64,
    /// Identifies how that key was defined.
    pub(crate) definition: u64,
    /// The latest backlog update when it was parked.
    pub(crate) backlog_update: u64,
    /// The message before the steps.
    pub(crate) input: Option<MessageEnvelope>,
    /// Identifies all outputs that the steps made of it. 0 if that is unknown.
    pub(crate) digest: u64,
    /// Each of those, if there were several.
    pub(crate) split: Vec<SplitPart>,
    /// One for each part, unless the steps can make them again.
    pub(crate) outputs: Vec<Message>,
    /// A replay always has its outputs.
    pub(crate) replay_of: Option<ReplayOf>,
}

/// The hashes of one output of a split message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SplitPart {
    pub(crate) key: u64,
    pub(crate) payload: u64,
}

impl ParkedRecord {
    pub(crate) fn id(&self) -> RecordId {
        RecordId {
            seq: self.seq,
            part: self.parts[0],
        }
    }

    pub(crate) fn ids(&self) -> impl DoubleEndedIterator<Item = RecordId> {
        self.parts.iter().map(|&part| RecordId {
            seq: self.seq,
            part,
        })
    }

    pub(crate) fn ingest_time_ms(&self) -> i64 {
        let input = self.input.as_ref().map(|input| &input.message);
        self.outputs
            .first()
            .or(input)
            .map_or(0, |message| message.ingest_time_ms)
    }

    pub(crate) fn size(&self) -> usize {
        let input = self.input.iter().map(|input| &input.message);
        input.chain(&self.outputs).map(Message::size).sum::<usize>()
            + size_of_val(self.split.as_slice())
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let only_output = match self.outputs.as_slice() {
            [output] if self.split.is_empty() => Some(output),
            _ => None,
        };
        out.push(only_output.map_or(FORMAT, |_| FORMAT_WITH_OUTPUT));
        out.extend(to_bytes([
            self.seq,
            self.parts[0] as u64,
            self.key,
            self.definition,
            self.backlog_update,
        ]));

        let input = match &self.input {
            None => Vec::new(),
            Some(input) if input.replay.is_none() && only_output == Some(&input.message) => {
                SAME_INPUT.to_vec()
            }
            Some(input) => to_envelope(&input.message, input.replay.as_ref()),
        };
        put_bytes(out, &input);

        let replay = self.replay_of.map(|origin| ReplayInfo {
            target: ReplayTarget::Sinks(Vec::new()),
            origin: Some(origin),
        });
        if let Some(output) = only_output {
            return out.extend(to_envelope(output, replay.as_ref()));
        }

        out.extend(self.digest.to_le_bytes());
        put_bytes(
            out,
            &to_bytes(self.parts[1..].iter().map(|part| *part as u64)),
        );
        put_bytes(
            out,
            &to_bytes(self.split.iter().flat_map(|part| [part.key, part.payload])),
        );
        for output in &self.outputs {
            put_bytes(out, &to_envelope(output, replay.as_ref()));
        }
    }

    pub(crate) fn decode(bytes: &Bytes) -> Result<Self, WireError> {
        let mut fields = WireFieldReader::new(bytes);
        let format = fields.format("parked record", FORMAT)?;

        let mut record = Self {
            seq: fields.u64()?,
            parts: vec![fields.u64()? as usize],
            key: fields.u64()?,
            definition: fields.u64()?,
            ..Self::default()
        };
        let mut input = Bytes::new();
        if format > 1 {
            record.backlog_update = fields.u64()?;
            input = fields.bytes()?;
        }

        if format == FORMAT {
            record.digest = fields.u64()?;
            record
                .parts
                .extend(to_numbers(&fields.bytes()?).map(|part| part as usize));
            let hashes: Vec<u64> = to_numbers(&fields.bytes()?).collect();
            record.split.extend(
                hashes
                    .as_chunks()
                    .0
                    .iter()
                    .map(|&[key, payload]| SplitPart { key, payload }),
            );
            while !fields.is_empty() {
                record.add_output(&fields.bytes()?)?;
            }
        } else {
            record.add_output(&fields.rest())?;
        }

        record.input = match &*input {
            [] => None,
            SAME_INPUT => record
                .outputs
                .first()
                .cloned()
                .map(|message| MessageEnvelope {
                    message,
                    replay: None,
                }),
            _ => Some(envelope::decode(&input, &|_| None)?),
        };
        Ok(record)
    }

    fn add_output(&mut self, bytes: &Bytes) -> Result<(), WireError> {
        let envelope = envelope::decode(bytes, &|_| None)?;
        self.replay_of = envelope.replay.and_then(|replay| replay.origin);
        self.outputs.push(envelope.message);
        Ok(())
    }
}

fn to_envelope(message: &Message, replay: Option<&ReplayInfo>) -> Vec<u8> {
    let mut bytes = Vec::new();
    envelope::encode(message, replay, RowSchemaEncoding::Inline, &mut bytes);
    bytes
}

fn to_bytes(numbers: impl IntoIterator<Item = u64>) -> Vec<u8> {
    numbers.into_iter().flat_map(u64::to_le_bytes).collect()
}

fn to_numbers(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes)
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

/// Returns how many parts those records had besides their first.
pub(crate) fn further_parts(log: &Log, scope: &str, sink: &str) -> u64 {
    let value = log
        .register(&keys::oldest_parked(scope, sink))
        .unwrap_or_default();
    to_numbers(&value).nth(1).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn input(payload: &'static str) -> MessageEnvelope {
        MessageEnvelope {
            message: Message::new("id", payload).with_key("k"),
            replay: None,
        }
    }

    fn encoded(record: &ParkedRecord) -> Vec<u8> {
        let mut bytes = Vec::new();
        record.encode(&mut bytes);
        assert_eq!(
            ParkedRecord::decode(&bytes.clone().into()).as_ref(),
            Ok(record)
        );
        bytes
    }

    #[test]
    fn a_record_with_one_output_has_the_released_formats() {
        let record = ParkedRecord {
            seq: 7,
            parts: vec![2],
            key: 3,
            definition: 4,
            replay_of: Some(ReplayOf {
                seq: 1,
                attempts: 2,
                first_ms: Some(3),
            }),
            outputs: vec![input("{}").message],
            ..ParkedRecord::default()
        };
        let bytes = encoded(&record);
        assert_eq!(bytes[0], 2);
        assert_eq!(
            &bytes[1..33],
            [7, 2, 3, 4].map(u64::to_le_bytes).as_flattened()
        );
        let format_1 = [&[1], &bytes[1..33], &bytes[45..]].concat();
        assert_eq!(ParkedRecord::decode(&format_1.into()), Ok(record.clone()));

        let with_input = |payload| ParkedRecord {
            backlog_update: 9,
            input: Some(input(payload)),
            ..record.clone()
        };
        assert_eq!(encoded(&with_input("{}"))[41..46], [1, 0, 0, 0, 0]);
        assert_eq!(encoded(&with_input("[]"))[0], 2);
    }

    #[test]
    fn the_input_of_a_split_message_has_format_3() {
        for outputs in [Vec::new(), vec![input("1").message, input("3").message]] {
            let record = ParkedRecord {
                parts: vec![0, 2],
                input: Some(input("[1,2,3]")),
                digest: 5,
                split: [3, 8, 3].map(|key| SplitPart { key, payload: 1 }).into(),
                outputs,
                ..ParkedRecord::default()
            };
            assert_eq!(encoded(&record)[0], 3);
        }
    }
}
