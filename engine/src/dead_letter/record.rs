//! The durable form of a dead letter.
//!
//! | field | type | note |
//! |---|---|---|
//! | format | u8 | 1; 2 where the origin is 3; 3 where there is a replay of, 4 where that has a first failure |
//! | origin | u8 | 1 sink, 2 node, 3 data log |
//! | attempts | u32 | |
//! | time | i64 | milliseconds since 1970 |
//! | origin id, kind, reason | text each | |
//! | sinks | u16 count, text each | |
//! | replay of | u64, u32 | only from format 3 on: the dead letter that it was before, how often it was tried until then |
//! | first failure | i64 | only in format 4: milliseconds since 1970 |
//! | message | the rest | an envelope |

use bytes::Bytes;
use hermod_sdk::{Message, Text};

use super::{DeadLetter, Fate, Origin};
use crate::{
    envelope::{self, Form, ReplayOf},
    wire::{Fields, WireError, put_bytes},
};

const FORMAT: u8 = 4;

/// Returns the oldest format that holds an entry, so that older nodes read as much as they can.
fn format_of(entry: &Entry) -> u8 {
    match (&entry.replay_of, &entry.origin) {
        (Some(before), _) if before.first_ms.is_some() => 4,
        (Some(_), _) => 3,
        (None, Origin::Log(_)) => 2,
        (None, Origin::Sink(_) | Origin::Node(_)) => 1,
    }
}

/// A dead letter before it has a number.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Entry {
    pub(crate) message: Message,
    pub(crate) origin: Origin,
    pub(crate) sinks: Vec<Text>,
    pub(crate) kind: Text,
    pub(crate) reason: String,
    pub(crate) attempts: u32,
    pub(crate) time_ms: i64,
    /// What the message was before it was replayed.
    pub(crate) replay_of: Option<ReplayOf>,
}

impl Entry {
    pub(super) fn into_letter(self, seq: u64, state: Fate) -> DeadLetter {
        let Self {
            message,
            origin,
            sinks,
            kind,
            reason,
            attempts,
            time_ms,
            replay_of,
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

pub(super) fn encode(entry: &Entry, out: &mut Vec<u8>) {
    let (origin, id) = match &entry.origin {
        Origin::Sink(id) => (1, id),
        Origin::Node(id) => (2, id),
        Origin::Log(place) => (3, place),
    };
    out.push(format_of(entry));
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
    envelope::encode(&entry.message, None, Form::Whole, out);
}

pub(super) fn decode(bytes: &Bytes) -> Result<Entry, WireError> {
    let mut fields = Fields::new(bytes);
    let mut entry = read_failure(&mut fields)?;
    entry.message = envelope::decode(&fields.rest(), &|_| None)?.message;
    Ok(entry)
}

/// Reads all but the message, which is empty.
pub(super) fn decode_failure(bytes: &Bytes) -> Result<Entry, WireError> {
    read_failure(&mut Fields::new(bytes))
}

fn read_failure(fields: &mut Fields<'_>) -> Result<Entry, WireError> {
    let format = fields.u8()?;
    if format == 0 || format > FORMAT {
        return Err(WireError::Newer {
            what: "dead letter",
            found: format,
            supported: FORMAT,
        });
    }
    let at = fields.at();
    let origin = fields.u8()?;
    let attempts = fields.u32()?;
    let time_ms = fields.i64()?;
    let id = fields.text()?;
    let origin = match origin {
        1 => Origin::Sink(id),
        2 => Origin::Node(id),
        3 if format >= 2 => Origin::Log(id),
        other => {
            return Err(WireError::Unknown {
                what: "origin",
                value: u64::from(other),
                at,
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
    Ok(Entry {
        message: Message::new(Text::new(), Bytes::new()),
        origin,
        sinks,
        kind,
        reason,
        attempts,
        time_ms,
        replay_of,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(origin: Origin) -> Entry {
        Entry {
            message: Message::new("7", vec![0xff, 0]),
            origin,
            sinks: vec!["a".into(), "b".into()],
            kind: "rejected".into(),
            reason: "422 unprocessable".into(),
            attempts: 4,
            time_ms: 1_767_225_600_000,
            replay_of: None,
        }
    }

    fn again() -> Entry {
        let replay_of = ReplayOf {
            seq: 17,
            attempts: 8,
            first_ms: None,
        };
        Entry {
            replay_of: Some(replay_of),
            ..entry(Origin::Sink("lake".into()))
        }
    }

    fn again_since(first_ms: i64) -> Entry {
        let replay_of = again().replay_of.map(|before| ReplayOf {
            first_ms: Some(first_ms),
            ..before
        });
        Entry {
            replay_of,
            ..again()
        }
    }

    #[test]
    fn round_trip_and_every_prefix_refused() {
        for entry in [
            entry(Origin::Sink("lake".into())),
            entry(Origin::Node("n3".into())),
            entry(Origin::Log("segment 3, offset 99".into())),
            again(),
            again_since(-1),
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
    fn golden_file_of_format_4_is_written_and_read_byte_for_byte() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-4.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let since = again_since(1_767_225_500_000);
        let mut bytes = Vec::new();
        encode(&since, &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), since);
    }

    #[test]
    fn golden_file_of_format_3_is_written_and_read_byte_for_byte() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-3.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let mut bytes = Vec::new();
        encode(&again(), &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), again());
    }

    #[test]
    fn golden_file_of_format_2_is_written_and_read_byte_for_byte() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-2.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let lost = entry(Origin::Log("segment 3, offset 99".into()));
        let mut bytes = Vec::new();
        encode(&lost, &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), lost);
    }

    #[test]
    fn golden_file_of_format_1_is_written_and_read_byte_for_byte() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/testdata/dead_letter/format-1.bin"
        );
        let golden = Bytes::from(std::fs::read(path).expect("golden file"));
        let mut bytes = Vec::new();
        encode(&entry(Origin::Sink("lake".into())), &mut bytes);
        assert_eq!(bytes, golden);
        assert_eq!(decode(&golden).unwrap(), entry(Origin::Sink("lake".into())));
    }
}
