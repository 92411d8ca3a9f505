//! The on-disk format of a message in a buffer stream, formats 1 to 5.
//!
//! All numbers are little-endian. *bytes* is a length (u32) followed by that many bytes; *text* is
//! *bytes* in UTF-8.
//!
//! | field | type | note |
//! |---|---|---|
//! | format | u8 | 1; 2 with flag 32, 3 with flag 64, 4 with flag 128, 5 with target kind 4 or higher, so that older nodes can read all other messages |
//! | operation | u8 | 0 event, 1 create, 2 update, 3 delete, 4 snapshot |
//! | flags | u8 | 1 key, 2 before, 4 event time, 8 position, 16 target, 32 replay of, 64 first failure, 128 typed parts |
//! | ingest time | i64 | milliseconds since the Unix epoch |
//! | event time | i64 | only with flag 4 |
//! | id, database, schema, table | text each | empty if absent |
//! | key | bytes | only with flag 1 |
//! | before | bytes | only with flag 2 |
//! | payload | bytes | as ingested |
//! | metadata | u16 count, then name and value as text each | |
//! | position | bytes | only with flag 8: generation (u64), then the source's JSON |
//! | target | u8 kind, u16 count, text each | only with flag 16: 1 directly to the listed sinks, 2 through the graph to them, 3 like 2 but decoded first; 4 after a step: its ID and branch; 5 to 7 like 4 for dead letters, followed by the sinks as in 1 to 3 |
//! | replay of | u64, u32 | only with flag 32: sequence number of the original dead letter, and the attempts up to then |
//! | first failure | i64 | only with flag 64: time of the first failure, in milliseconds since the Unix epoch |
//! | typed parts | see `detail` | only with flag 128 |
//!
//! The log's record checksum covers the whole envelope. The format is specified in
//! `docs/formats/envelope.md`. The golden files in `engine/testdata/envelope/` must never change.

mod detail;

use bytes::Bytes;
use hermod_sdk::{Message, MessageMetadata, Operation, Position, StepOutput, Text};

use super::wire::{WireError, WireFieldReader, put_bytes};

pub(crate) use detail::{CachedRowSchema, RowSchemaEncoding, RowSchemaResolver};

pub(crate) const FORMAT: u8 = 5;

/// The format of messages with typed parts.
const FORMAT_TYPED_PARTS: u8 = 4;

/// The format of messages that were never dead letters, which nodes that predate format 2 can read.
const FORMAT_BASIC: u8 = 1;
const HAS_KEY: u8 = 1;
const HAS_BEFORE: u8 = 2;
const HAS_EVENT_TIME: u8 = 4;
const HAS_POSITION: u8 = 8;
const HAS_TARGET: u8 = 16;
const HAS_REPLAY_OF: u8 = 32;
const HAS_FIRST_FAILURE: u8 = 64;
const HAS_DETAIL: u8 = 128;

/// The destination of a replayed message. Ordinary messages have none and may reach every sink.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplayTarget {
    /// Directly to these sinks. The message is stored as the sink received it.
    Sinks(Vec<Text>),
    /// Through the graph, to these sinks only. The message is stored as it entered the graph and is
    /// not decoded again.
    Graph(Vec<Text>),
    /// Like `Graph`, but the message is stored as ingested and must be decoded first.
    Decoder(Vec<Text>),
}

/// The dead letter that a message was replayed from, in the same workflow and the same log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayOf {
    /// Sequence number of the dead letter.
    pub seq: u64,
    /// Total number of attempts so far, across all replays.
    pub attempts: u32,
    /// Time of the first failure, in milliseconds since the Unix epoch. `None` if written by a node
    /// that predates format 3.
    pub first_ms: Option<i64>,
}

/// The extra metadata of a replayed message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReplayInfo {
    pub(crate) target: ReplayTarget,
    /// `None` if written by a node that predates format 2.
    pub(crate) origin: Option<ReplayOf>,
}

impl ReplayInfo {
    /// Returns `false` for a message that a resend repeats as it was ingested.
    pub(crate) fn is_of_dead_letter(&self) -> bool {
        self.origin.is_some() || !matches!(self.target, ReplayTarget::Decoder(_))
    }
}

/// A message and its replay metadata.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MessageEnvelope {
    pub(crate) message: Message,
    pub(crate) replay: Option<ReplayInfo>,
}

/// Appends the on-disk form of a message.
pub(crate) fn encode(
    message: &Message,
    replay: Option<&ReplayInfo>,
    schema_encoding: RowSchemaEncoding,
    out: &mut Vec<u8>,
) {
    let flag = |present: bool, bit: u8| if present { bit } else { 0 };
    let replay_of = replay.and_then(|replay| replay.origin);
    let first_ms = replay_of.and_then(|origin| origin.first_ms);
    let detail_flags = detail::flags(message, schema_encoding);
    let replay_target = replay.map(|replay| &replay.target);
    let resume_point = message.resume_point();
    out.push(match (replay_of, first_ms) {
        _ if resume_point.is_some() => FORMAT,
        _ if detail_flags != 0 => FORMAT_TYPED_PARTS,
        (None, _) => FORMAT_BASIC,
        (Some(_), None) => 2,
        (Some(_), Some(_)) => 3,
    });
    out.push(operation_number(message.operation));
    out.push(
        flag(message.key.is_some(), HAS_KEY)
            | flag(message.before.is_some(), HAS_BEFORE)
            | flag(message.event_time_ms.is_some(), HAS_EVENT_TIME)
            | flag(message.position.is_some(), HAS_POSITION)
            | flag(replay.is_some() || resume_point.is_some(), HAS_TARGET)
            | flag(replay_of.is_some(), HAS_REPLAY_OF)
            | flag(first_ms.is_some(), HAS_FIRST_FAILURE)
            | flag(detail_flags != 0, HAS_DETAIL),
    );
    out.extend_from_slice(&message.ingest_time_ms.to_le_bytes());
    if let Some(time) = message.event_time_ms {
        out.extend_from_slice(&time.to_le_bytes());
    }
    for text in [
        &message.id,
        &message.database,
        &message.schema,
        &message.table,
    ] {
        put_bytes(out, text.as_bytes());
    }
    for bytes in [&message.key, &message.before].into_iter().flatten() {
        put_bytes(out, bytes);
    }
    put_bytes(out, &message.payload.bytes());
    let pairs = message.metadata.iter().len().min(detail::METADATA_MAX);
    out.extend_from_slice(&(pairs as u16).to_le_bytes());
    for (name, value) in message.metadata.iter().take(pairs) {
        put_bytes(out, name.as_bytes());
        put_bytes(out, value.as_bytes());
    }
    if let Some(position) = &message.position {
        put_bytes(out, &position.to_bytes());
    }
    match (replay_target, resume_point) {
        (None, None) => {}
        (Some(target), None) => {
            let (kind, sinks) = target.parts();
            put_names(kind, sinks.iter(), out);
        }
        (None, Some(point)) => put_names(AFTER_STEP, [&point.node, &point.branch].into_iter(), out),
        (Some(target), Some(point)) => {
            let (kind, sinks) = target.parts();
            let names = [&point.node, &point.branch].into_iter().chain(sinks);
            put_names(AFTER_STEP + kind, names, out);
        }
    }
    if let Some(replay_of) = replay_of {
        put_replay_of(replay_of, out);
    }
    if detail_flags != 0 {
        detail::encode(message, detail_flags, out);
    }
}

/// Appends a reference to the original dead letter. Dead-letter records use the same encoding.
pub(crate) fn put_replay_of(replay_of: ReplayOf, out: &mut Vec<u8>) {
    out.extend_from_slice(&replay_of.seq.to_le_bytes());
    out.extend_from_slice(&replay_of.attempts.to_le_bytes());
    if let Some(first_ms) = replay_of.first_ms {
        out.extend_from_slice(&first_ms.to_le_bytes());
    }
}

/// Reads a reference to the original dead letter, including the first failure time if it was
/// written.
pub(crate) fn read_replay_of(
    fields: &mut WireFieldReader<'_>,
    has_first_failure: bool,
) -> Result<ReplayOf, WireError> {
    Ok(ReplayOf {
        seq: fields.u64()?,
        attempts: fields.u32()?,
        first_ms: has_first_failure.then(|| fields.i64()).transpose()?,
    })
}

/// Target kind for a message emitted by a step. For a dead letter of such a message, its own target
/// kind is added to this.
const AFTER_STEP: u8 = 4;

impl ReplayTarget {
    /// Stands among the sinks if a user has changed the payload. No sink can have this ID.
    pub(crate) const EDITED: &str = "*";

    pub(crate) fn sinks(&self) -> &[Text] {
        self.parts().1
    }

    pub(crate) fn sinks_mut(&mut self) -> &mut Vec<Text> {
        let (Self::Sinks(sinks) | Self::Graph(sinks) | Self::Decoder(sinks)) = self;
        sinks
    }

    pub(crate) fn is_edited(&self) -> bool {
        self.sinks().iter().any(|sink| **sink == *Self::EDITED)
    }

    fn parts(&self) -> (u8, &Vec<Text>) {
        match self {
            Self::Sinks(sinks) => (1, sinks),
            Self::Graph(sinks) => (2, sinks),
            Self::Decoder(sinks) => (3, sinks),
        }
    }
}

fn put_names<'a>(kind: u8, names: impl Iterator<Item = &'a Text> + Clone, out: &mut Vec<u8>) {
    out.push(kind);
    out.extend_from_slice(&(names.clone().count() as u16).to_le_bytes());
    for name in names {
        put_bytes(out, name.as_bytes());
    }
}

/// The ingest time of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IngestTime {
    /// Milliseconds since the Unix epoch.
    pub(crate) ms: i64,
    /// Whether the message is a replayed dead letter.
    pub(crate) is_replayed: bool,
}

/// Reads only the ingest time of a record.
pub(crate) fn read_ingest_time(record: &Bytes) -> Option<IngestTime> {
    let mut fields = WireFieldReader::new(record);
    // Skip the format and operation bytes that precede the flags.
    for _ in 0..2 {
        fields.u8().ok()?;
    }
    let is_replayed = fields.u8().ok()? & HAS_REPLAY_OF != 0;
    let ms = fields.i64().ok()?;
    Some(IngestTime { ms, is_replayed })
}

/// Decodes the on-disk form of a message. Strings and byte fields share memory with `bytes`.
pub(crate) fn decode(
    bytes: &Bytes,
    resolve_schema: RowSchemaResolver<'_>,
) -> Result<MessageEnvelope, WireError> {
    let mut fields = WireFieldReader::new(bytes);
    let format = fields.format("message", FORMAT)?;
    let operation = operation_from_number(fields.u8()?, fields.offset())?;
    let flags = fields.u8()?;
    let ingest_time_ms = fields.i64()?;
    let event_time_ms = if flags & HAS_EVENT_TIME == 0 {
        None
    } else {
        Some(fields.i64()?)
    };
    let (id, database) = (fields.text()?, fields.text()?);
    let (schema, table) = (fields.text()?, fields.text()?);
    let key = if flags & HAS_KEY == 0 {
        None
    } else {
        Some(fields.bytes()?)
    };
    let before = if flags & HAS_BEFORE == 0 {
        None
    } else {
        Some(fields.bytes()?)
    };
    let payload = fields.bytes()?.into();
    let pairs = fields.u16()?;
    let metadata = detail::read_metadata(&mut fields, pairs.into(), MessageMetadata::default())?;
    let position = if flags & HAS_POSITION == 0 {
        None
    } else {
        let offset = fields.offset();
        // I9: a position outlives its message, and a slice would keep the whole block in memory.
        let position = Position::from_bytes(&Bytes::copy_from_slice(&fields.bytes()?));
        Some(position.map_err(|_| WireError::Short { at: offset })?)
    };
    let (replay, resume_point) = read_routing(&mut fields, format, flags)?;
    let message = Message {
        id,
        operation,
        database,
        schema,
        table,
        key,
        before,
        payload,
        metadata,
        event_time_ms,
        ingest_time_ms,
        position,
    };
    let mut message = if flags & HAS_DETAIL == 0 {
        message
    } else {
        detail::decode(&mut fields, message, resolve_schema)?
    };
    fields.end()?;
    message.set_resume_point(resume_point);
    Ok(MessageEnvelope { message, replay })
}

/// Reads where a message resumes in the graph, and its replay metadata.
fn read_routing(
    fields: &mut WireFieldReader<'_>,
    format: u8,
    flags: u8,
) -> Result<(Option<ReplayInfo>, Option<StepOutput>), WireError> {
    let mut resume_point = None;
    if flags & HAS_TARGET == 0 {
        return Ok((None, None));
    }
    let Some(target) = decode_target(fields, format, &mut resume_point)? else {
        return Ok((None, resume_point));
    };
    let has_replay_of = format >= 2 && flags & HAS_REPLAY_OF != 0;
    let has_first_failure = format >= 3 && flags & HAS_FIRST_FAILURE != 0;
    let origin = has_replay_of.then(|| read_replay_of(fields, has_first_failure));
    let origin = origin.transpose()?;
    Ok((Some(ReplayInfo { target, origin }), resume_point))
}

/// Reads the target sinks of a replayed message, and the step after which a message resumes.
fn decode_target(
    fields: &mut WireFieldReader<'_>,
    format: u8,
    resume_point: &mut Option<StepOutput>,
) -> Result<Option<ReplayTarget>, WireError> {
    let offset = fields.offset();
    let kind = fields.u8()?;
    let count = fields.u16()?;
    let names = (0..count)
        .map(|_| fields.text())
        .collect::<Result<Vec<_>, _>>()?;
    let (target_kind, sinks) = match (kind.checked_sub(AFTER_STEP), &names[..]) {
        (Some(kind), [node, branch, sinks @ ..]) if format >= 5 => {
            *resume_point = Some(StepOutput::new(node.clone(), branch.clone()));
            (kind, sinks.to_vec())
        }
        _ => (kind, names),
    };
    match target_kind {
        0 if resume_point.is_some() => Ok(None),
        1 => Ok(Some(ReplayTarget::Sinks(sinks))),
        2 => Ok(Some(ReplayTarget::Graph(sinks))),
        3 => Ok(Some(ReplayTarget::Decoder(sinks))),
        _ => Err(WireError::Unknown {
            what: "target",
            value: u64::from(kind),
            at: offset,
        }),
    }
}

fn operation_number(operation: Operation) -> u8 {
    match operation {
        Operation::Event => 0,
        Operation::Create => 1,
        Operation::Update => 2,
        Operation::Delete => 3,
        Operation::Snapshot => 4,
    }
}

fn operation_from_number(number: u8, offset: usize) -> Result<Operation, WireError> {
    Operation::ALL
        .into_iter()
        .find(|operation| operation_number(*operation) == number)
        .ok_or(WireError::Unknown {
            what: "operation",
            value: u64::from(number),
            at: offset,
        })
}

#[cfg(test)]
mod tests;
