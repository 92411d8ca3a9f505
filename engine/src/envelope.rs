//! The durable form of a message in a buffer stream, formats 1 to 5.
//!
//! All numbers are little endian; *bytes* is a length (u32) and that many bytes; *text* is bytes in UTF-8.
//!
//! | field | type | note |
//! |---|---|---|
//! | format | u8 | 1; 2 with flag 32, 3 with flag 64, 4 with flag 128, 5 with a target from 4 on, so that older nodes read all others |
//! | operation | u8 | 0 event, 1 create, 2 update, 3 delete, 4 snapshot |
//! | flags | u8 | 1 key, 2 before, 4 event time, 8 position, 16 target, 32 replay of, 64 first failure, 128 typed parts |
//! | ingest time | i64 | milliseconds since 1970 |
//! | event time | i64 | only with flag 4 |
//! | id, database, schema, table | text each | empty where there is none |
//! | key | bytes | only with flag 1 |
//! | before | bytes | only with flag 2 |
//! | payload | bytes | as it came |
//! | metadata | u16 count, then name and value as text each | |
//! | position | bytes | only with flag 8: generation (u64), then the source's JSON |
//! | target | u8 kind, u16 count, text each | only with flag 16: 1 straight to the sinks, 2 through the graph for the sinks, 3 the same and decoded before; 4 behind a node: its id, the branch; 5 to 7 the same for dead letters, with what 1 to 3 have behind |
//! | replay of | u64, u32 | only with flag 32: number of the dead letter that it was, how often it was tried until then |
//! | first failure | i64 | only with flag 64: when it failed for the first time, in milliseconds since 1970 |
//! | typed parts | see `detail` | only with flag 128 |
//!
//! The log's record checksum covers all of it. `docs/formats/envelope.md` is the page for people; golden
//! files stand under `engine/testdata/envelope/` and never change.

mod detail;

use bytes::Bytes;
use hermod_sdk::{Message, Metadata, Operation, Outlet, Position, Text};

use crate::wire::{Fields, WireError, put_bytes};
use detail::Find;
pub(crate) use detail::{Form, Known};

pub(crate) const FORMAT: u8 = 5;

/// The format of messages with typed parts.
const FORMAT_OF_DETAIL: u8 = 4;

/// What a message that was no dead letter is written as, so that nodes before format 2 read it.
const FORMAT_BEFORE: u8 = 1;
const HAS_KEY: u8 = 1;
const HAS_BEFORE: u8 = 2;
const HAS_EVENT_TIME: u8 = 4;
const HAS_POSITION: u8 = 8;
const HAS_TARGET: u8 = 16;
const HAS_REPLAY_OF: u8 = 32;
const HAS_FIRST_FAILURE: u8 = 64;
const HAS_DETAIL: u8 = 128;

/// Where a replayed message goes; ordinary messages have none and go everywhere.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// Straight to these sinks: the message is as the sink had it.
    Sinks(Vec<Text>),
    /// Through the graph, for these sinks only: the message is as it entered the graph, and is not decoded.
    Graph(Vec<Text>),
    /// The same for a message that is as it came, and is to be decoded.
    Decoder(Vec<Text>),
}

/// The dead letter that a message was before it was replayed, in the same workflow's on the same disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplayOf {
    /// Its number.
    pub seq: u64,
    /// How often the message was tried until then, in all its lives.
    pub attempts: u32,
    /// When it failed for the first time, in milliseconds since 1970; absent where a node before format 3 has written it.
    pub first_ms: Option<i64>,
}

/// What only a replayed message has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Replay {
    pub(crate) target: Target,
    /// Absent where a node before format 2 has written it.
    pub(crate) of: Option<ReplayOf>,
}

/// A message with what a replay adds.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Envelope {
    pub(crate) message: Message,
    pub(crate) replay: Option<Replay>,
}

/// Appends the durable form of a message.
pub(crate) fn encode(message: &Message, replay: Option<&Replay>, form: Form, out: &mut Vec<u8>) {
    let flag = |present: bool, bit: u8| if present { bit } else { 0 };
    let replay_of = replay.and_then(|replay| replay.of);
    let first_ms = replay_of.and_then(|before| before.first_ms);
    let detail = detail::flags(message, form);
    let replayed = replay.map(|replay| &replay.target);
    let outlet = message.outlet();
    out.push(match (replay_of, first_ms) {
        _ if outlet.is_some() => FORMAT,
        _ if detail != 0 => FORMAT_OF_DETAIL,
        (None, _) => FORMAT_BEFORE,
        (Some(_), None) => 2,
        (Some(_), Some(_)) => 3,
    });
    out.push(operation_number(message.operation));
    out.push(
        flag(message.key.is_some(), HAS_KEY)
            | flag(message.before.is_some(), HAS_BEFORE)
            | flag(message.event_time_ms.is_some(), HAS_EVENT_TIME)
            | flag(message.position.is_some(), HAS_POSITION)
            | flag(replay.is_some() || outlet.is_some(), HAS_TARGET)
            | flag(replay_of.is_some(), HAS_REPLAY_OF)
            | flag(first_ms.is_some(), HAS_FIRST_FAILURE)
            | flag(detail != 0, HAS_DETAIL),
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
    match (replayed, outlet) {
        (None, None) => {}
        (Some(target), None) => {
            let (kind, sinks) = target.parts();
            put_names(kind, sinks.iter(), out);
        }
        (None, Some(outlet)) => put_names(BEHIND, [&outlet.node, &outlet.branch].into_iter(), out),
        (Some(target), Some(outlet)) => {
            let (kind, sinks) = target.parts();
            let names = [&outlet.node, &outlet.branch].into_iter().chain(sinks);
            put_names(BEHIND + kind, names, out);
        }
    }
    if let Some(replay_of) = replay_of {
        put_replay_of(replay_of, out);
    }
    if detail != 0 {
        detail::encode(message, detail, out);
    }
}

/// Appends which dead letter a message was; dead letters themselves have it too.
pub(crate) fn put_replay_of(replay_of: ReplayOf, out: &mut Vec<u8>) {
    out.extend_from_slice(&replay_of.seq.to_le_bytes());
    out.extend_from_slice(&replay_of.attempts.to_le_bytes());
    if let Some(first_ms) = replay_of.first_ms {
        out.extend_from_slice(&first_ms.to_le_bytes());
    }
}

/// Reads which dead letter a message was, and since when it fails where that was written.
pub(crate) fn read_replay_of(
    fields: &mut Fields<'_>,
    has_first: bool,
) -> Result<ReplayOf, WireError> {
    Ok(ReplayOf {
        seq: fields.u64()?,
        attempts: fields.u32()?,
        first_ms: has_first.then(|| fields.i64()).transpose()?,
    })
}

/// Kind of the target of a message that a node has let out by itself. A dead letter of such a message has its own kind added.
const BEHIND: u8 = 4;

impl Target {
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

/// When a message came in.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TakenIn {
    /// Milliseconds since 1970.
    pub(crate) ms: i64,
    /// Whether it was a dead letter since.
    pub(crate) is_put_back: bool,
}

/// Reads when a message came in, and nothing else of it.
pub(crate) fn taken_in(record: &Bytes) -> Option<TakenIn> {
    let mut fields = Fields::new(record);
    // Format and operation stand before the flags.
    for _ in 0..2 {
        fields.u8().ok()?;
    }
    let is_put_back = fields.u8().ok()? & HAS_REPLAY_OF != 0;
    let ms = fields.i64().ok()?;
    Some(TakenIn { ms, is_put_back })
}

/// Reads the message that a record of a buffer's stream holds: for tools that look into the log.
///
/// # Errors
/// What is wrong with a record that holds none.
pub fn buffered(record: &Bytes) -> Result<Message, WireError> {
    // Its shapes stand elsewhere in the log; a name for the row's columns is all that a reader of records misses.
    let nameless = Known::new(std::sync::Arc::new(hermod_sdk::Shape::default()));
    decode(record, &|_| Some(nameless.clone())).map(|envelope| envelope.message)
}

/// Reads the durable form of a message; text and bytes are shared with `bytes`.
pub(crate) fn decode(bytes: &Bytes, find: Find<'_>) -> Result<Envelope, WireError> {
    let mut fields = Fields::new(bytes);
    let format = fields.u8()?;
    if format == 0 || format > FORMAT {
        return Err(WireError::Newer {
            what: "message",
            found: format,
            supported: FORMAT,
        });
    }
    let operation = operation_of(fields.u8()?, fields.at())?;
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
    let metadata = detail::metadata(&mut fields, pairs.into(), Metadata::default())?;
    let position = if flags & HAS_POSITION == 0 {
        None
    } else {
        let at = fields.at();
        let position = Position::from_bytes(&fields.bytes()?);
        Some(position.map_err(|_| WireError::Short { at })?)
    };
    let (replay, outlet) = read_way(&mut fields, format, flags)?;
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
        detail::decode(&mut fields, message, find)?
    };
    fields.end()?;
    message.set_outlet(outlet);
    Ok(Envelope { message, replay })
}

/// Reads where a message goes on, and which dead letter it was.
fn read_way(
    fields: &mut Fields<'_>,
    format: u8,
    flags: u8,
) -> Result<(Option<Replay>, Option<Outlet>), WireError> {
    let mut outlet = None;
    if flags & HAS_TARGET == 0 {
        return Ok((None, None));
    }
    let Some(target) = decode_target(fields, format, &mut outlet)? else {
        return Ok((None, outlet));
    };
    let has_past = format >= 2 && flags & HAS_REPLAY_OF != 0;
    let has_first = format >= 3 && flags & HAS_FIRST_FAILURE != 0;
    let of = has_past.then(|| read_replay_of(fields, has_first));
    let of = of.transpose()?;
    Ok((Some(Replay { target, of }), outlet))
}

/// Reads for whom a replayed message is, and behind which node a message goes on.
fn decode_target(
    fields: &mut Fields<'_>,
    format: u8,
    outlet: &mut Option<Outlet>,
) -> Result<Option<Target>, WireError> {
    let at = fields.at();
    let kind = fields.u8()?;
    let count = fields.u16()?;
    let names = (0..count)
        .map(|_| fields.text())
        .collect::<Result<Vec<_>, _>>()?;
    let (kind_of_letter, sinks) = match (kind.checked_sub(BEHIND), &names[..]) {
        (Some(kind), [node, branch, sinks @ ..]) if format >= 5 => {
            *outlet = Some(Outlet::new(node.clone(), branch.clone()));
            (kind, sinks.to_vec())
        }
        _ => (kind, names),
    };
    match kind_of_letter {
        0 if outlet.is_some() => Ok(None),
        1 => Ok(Some(Target::Sinks(sinks))),
        2 => Ok(Some(Target::Graph(sinks))),
        3 => Ok(Some(Target::Decoder(sinks))),
        _ => Err(WireError::Unknown {
            what: "target",
            value: u64::from(kind),
            at,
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

fn operation_of(number: u8, at: usize) -> Result<Operation, WireError> {
    Operation::ALL
        .into_iter()
        .find(|operation| operation_number(*operation) == number)
        .ok_or(WireError::Unknown {
            what: "operation",
            value: u64::from(number),
            at,
        })
}

#[cfg(test)]
mod tests;
