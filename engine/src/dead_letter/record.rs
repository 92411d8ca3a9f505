//! The on-disk format of a dead letter.
//!
//! | field | type | note |
//! |---|---|---|
//! | format | u8 | 1; 2 if origin is 3; 3 with "replay of"; 4 with "first failure" |
//! | origin | u8 | 1 sink, 2 step, 3 write-ahead log |
//! | attempts | u32 | |
//! | time | i64 | milliseconds since the Unix epoch |
//! | origin id, kind, reason | text each | |
//! | sinks | u16 count, text each | |
//! | replay of | u64, u32 | format 3 and later: the earlier dead letter and the attempts up to then |
//! | first failure | i64 | format 4 only: milliseconds since the Unix epoch |
//! | message | remaining bytes | an envelope |

use bytes::Bytes;
use hermod_sdk::{Message, Text};

use super::{DeadLetter, DeadLetterOrigin, DeadLetterState};
use crate::storage::{
    envelope::{self, ReplayOf, RowSchemaEncoding},
    sink_renames::{SinkRenames, readdress},
    wire::{WireError, WireFieldReader, put_bytes},
};

const FORMAT: u8 = 4;

/// Returns the oldest format that can represent an entry, so that older nodes can read as much as
/// possible.
fn min_format(entry: &DeadLetterEntry) -> u8 {
    match (&entry.replay_of, &entry.origin) {
        (Some(previous), _) if previous.first_ms.is_some() => 4,
        (Some(_), _) => 3,
        (None, DeadLetterOrigin::Log(_)) => 2,
        (None, DeadLetterOrigin::Sink(_) | DeadLetterOrigin::Node(_)) => 1,
    }
}

/// A dead letter that has not been assigned a sequence number yet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct DeadLetterEntry {
    pub(crate) message: Message,
    pub(crate) origin: DeadLetterOrigin,
    pub(crate) sinks: Vec<Text>,
    pub(crate) kind: Text,
    pub(crate) reason: String,
    pub(crate) attempts: u32,
    pub(crate) time_ms: i64,
    /// The earlier dead letter, if the message was replayed.
    pub(crate) replay_of: Option<ReplayOf>,
    /// Sequence number in the buffer at which the message failed. It is not stored.
    pub(crate) buffer_seq: Option<u64>,
}

impl DeadLetterEntry {
    /// Gives a renamed sink its latest ID.
    pub(super) fn follow_renames(&mut self, renames: &SinkRenames) {
        let time_ms = self.time_ms;
        let latest_id = |id: &str| renames.of_dead_letter(id, time_ms);

        readdress(&mut self.sinks, &mut self.message, latest_id);
        if let DeadLetterOrigin::Sink(sink) = &mut self.origin
            && let Some(latest) = latest_id(sink)
        {
            *sink = latest.clone();
        }
    }

    pub(super) fn into_dead_letter(self, seq: u64, state: DeadLetterState) -> DeadLetter {
        let Self {
            message,
            origin,
            sinks,
            kind,
            reason,
            attempts,
            time_ms,
            replay_of,
            buffer_seq: _,
        } = self;
        DeadLetter {
            seq,
            message,
            reason,
            origin,
            sinks,
            kind,
            attempts,
            time_ms,
            state,
            replay_of,
        }
    }
}

pub(super) fn encode(entry: &DeadLetterEntry, out: &mut Vec<u8>) {
    let (origin, id) = match &entry.origin {
        DeadLetterOrigin::Sink(id) => (1, id),
        DeadLetterOrigin::Node(id) => (2, id),
        DeadLetterOrigin::Log(location) => (3, location),
    };
    out.push(min_format(entry));
    out.push(origin);
    out.extend_from_slice(&entry.attempts.to_le_bytes());
    out.extend_from_slice(&entry.time_ms.to_le_bytes());
    for text in [
        id.as_bytes(),
        entry.kind.as_bytes(),
        entry.reason.as_bytes(),
    ] {
        put_bytes(out, text);
    }
    out.extend_from_slice(&(entry.sinks.len() as u16).to_le_bytes());
    for sink in &entry.sinks {
        put_bytes(out, sink.as_bytes());
    }
    if let Some(replay_of) = entry.replay_of {
        envelope::put_replay_of(replay_of, out);
    }
    envelope::encode(&entry.message, None, RowSchemaEncoding::Inline, out);
}

pub(super) fn decode(bytes: &Bytes) -> Result<DeadLetterEntry, WireError> {
    let mut fields = WireFieldReader::new(bytes);
    let mut entry = read_failure(&mut fields)?;
    entry.message = envelope::decode(&fields.rest(), &|_| None)?.message;
    Ok(entry)
}

/// Decodes everything except the message, which is left empty.
pub(super) fn decode_failure(bytes: &Bytes) -> Result<DeadLetterEntry, WireError> {
    read_failure(&mut WireFieldReader::new(bytes))
}

fn read_failure(fields: &mut WireFieldReader<'_>) -> Result<DeadLetterEntry, WireError> {
    let format = fields.format("dead letter", FORMAT)?;
    let origin_offset = fields.offset();
    let origin = fields.u8()?;
    let attempts = fields.u32()?;
    let time_ms = fields.i64()?;
    let id = fields.text()?;
    let origin = match origin {
        1 => DeadLetterOrigin::Sink(id),
        2 => DeadLetterOrigin::Node(id),
        3 if format >= 2 => DeadLetterOrigin::Log(id),
        other => {
            return Err(WireError::Unknown {
                what: "origin",
                value: u64::from(other),
                at: origin_offset,
            });
        }
    };
    let kind = fields.text()?;
    let reason = fields.text()?.to_string();
    let count = fields.u16()?;
    let sinks = (0..count)
        .map(|_| fields.text())
        .collect::<Result<Vec<_>, _>>()?;
    let replay_of = (format >= 3).then(|| envelope::read_replay_of(fields, format >= 4));
    let replay_of = replay_of.transpose()?;
    Ok(DeadLetterEntry {
        message: Message::new(Text::new(), Bytes::new()),
        origin,
        sinks,
        kind,
        reason,
        attempts,
        time_ms,
        replay_of,
        buffer_seq: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(origin: DeadLetterOrigin) -> DeadLetterEntry {
        DeadLetterEntry {
            message: Message::new("7", vec![0xff, 0]),
            origin,
            sinks: vec!["a".into(), "b".into()],
            kind: "rejected".into(),
            reason: "422 unprocessable".into(),
            attempts: 4,
            time_ms: 1_767_225_600_000,
            replay_of: None,
            buffer_seq: None,
        }
    }

    fn replayed_entry() -> DeadLetterEntry {
        let replay_of = ReplayOf {
            seq: 17,
            attempts: 8,
            first_ms: None,
        };
        DeadLetterEntry {
            replay_of: Some(replay_of),
            ..entry(DeadLetterOrigin::Sink("lake".into()))
        }
    }

    fn replayed_entry_since(first_ms: i64) -> DeadLetterEntry {
        let replay_of = replayed_entry().replay_of.map(|previous| ReplayOf {
            first_ms: Some(first_ms),
            ..previous
        });
        DeadLetterEntry {
            replay_of,
            ..replayed_entry()
        }
    }

    #[test]
    fn round_trips_and_rejects_truncated_records() {
        for entry in [
            entry(DeadLetterOrigin::Sink("lake".into())),
            entry(DeadLetterOrigin::Node("n3".into())),
            entry(DeadLetterOrigin::Log("segment 3, offset 99".into())),
            replayed_entry(),
            replayed_entry_since(-1),
        ] {
            let mut bytes = Vec::new();
            encode(&entry, &mut bytes);
            let bytes = Bytes::from(bytes);
            assert_eq!(decode(&bytes).unwrap(), entry);
            for length in 0..bytes.len() {
                assert!(
                    decode(&bytes.slice(..length)).is_err(),
                    "prefix of {length} bytes"
                );
            }
        }
    }

    #[test]
    fn format_4_matches_golden_file() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-4.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let entry = replayed_entry_since(1_767_225_500_000);
        let mut bytes = Vec::new();
        encode(&entry, &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), entry);
    }

    #[test]
    fn format_3_matches_golden_file() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-3.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let mut bytes = Vec::new();
        encode(&replayed_entry(), &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), replayed_entry());
    }

    #[test]
    fn format_2_matches_golden_file() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-2.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let lost = entry(DeadLetterOrigin::Log("segment 3, offset 99".into()));
        let mut bytes = Vec::new();
        encode(&lost, &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), lost);
    }

    #[test]
    fn format_1_matches_golden_file() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-1.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let mut bytes = Vec::new();
        encode(&entry(DeadLetterOrigin::Sink("lake".into())), &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(
            decode(&golden).unwrap(),
            entry(DeadLetterOrigin::Sink("lake".into()))
        );
    }
}
