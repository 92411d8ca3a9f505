//! The `join` step: joins messages from two inputs by key within a time window.
//!
//! An unmatched row is due when its window closes. Every row is then retained for one more window,
//! because a message that is not late yet can still match it.

mod config;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use hermod_sdk::{FieldPath, Message, Operation, Payload, TransformError};
use jiff::tz::TimeZone;
use serde_json::{Map, Value, json};

use super::{
    group::{GroupByFields, MessageGroup, MessageGroupKey, digest},
    partial::{PARTIAL_FIELD, force_until, forced_until},
    typed::TypedOperator,
};
use crate::graph::{
    branch::OutputBranches,
    images,
    lineage::DerivedSchemas,
    numeral::DecimalMark,
    operator::{
        EventTimeClock, LATE, OperatorContext, OperatorStateStore, StateDecoder, StateEncoder,
        StatefulOperator, decode_message, encode_message,
    },
    value::CombinedDecimalMark,
};
use config::{JoinConfig, JoinKind};

/// State key prefixes: rows by side, key and time; unmatched rows by the end of their window; and
/// all other rows by the same.
const ROW: u8 = 16;
const DUE: u8 = 17;
const RETAINED: u8 = 18;

/// Maximum number of matches for one message (I9).
const MATCHES_MAX: usize = 10_000;

/// Number of messages expired before yielding to other work.
const EXPIRE_BATCH: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JoinSide {
    Left,
    Right,
}

impl JoinSide {
    fn other(self) -> Self {
        match self {
            Self::Left => Self::Right,
            Self::Right => Self::Left,
        }
    }
}

pub(super) struct JoinOperator {
    sides: [String; 2],
    groupings: [GroupByFields; 2],
    to: FieldPath,
    schemas: DerivedSchemas,
    within: i64,
    kind: JoinKind,
    clock: EventTimeClock,
    /// Distinguishes the state from that of other join fields.
    salt: String,
}

/// A message that is waiting for matches.
struct JoinRow {
    message: Message,
    time_ms: i64,
    state: JoinRowState,
}

/// What has become of a row. The discriminants are stored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum JoinRowState {
    Unmatched = 0,
    Matched = 1,
    EmittedAlone = 2,
}

impl JoinRow {
    fn write(&self) -> Vec<u8> {
        let writer = StateEncoder::default().byte(self.state as u8);
        writer
            .time(self.time_ms)
            .text(&encode_message(&self.message))
            .into_bytes()
    }

    fn read(entry: &[u8]) -> Option<Self> {
        let mut reader = StateDecoder::new(entry);
        let state = match reader.byte() {
            0 => JoinRowState::Unmatched,
            1 => JoinRowState::Matched,
            _ => JoinRowState::EmittedAlone,
        };
        let time_ms = reader.time();
        let message = decode_message(&Bytes::copy_from_slice(reader.text()))?;
        Some(Self {
            message,
            time_ms,
            state,
        })
    }
}

impl TypedOperator for JoinOperator {
    type Config = JoinConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Join",
        "Joins messages from two inputs that have the same key and event times close to each \
         other, regardless of arrival order.",
    );

    const DISTINGUISHES_INPUTS: bool = true;

    fn from_config(config: JoinConfig) -> Self {
        let right = if config.right_on.is_empty() {
            config.on.clone()
        } else {
            config.right_on
        };
        Self {
            salt: digest(json!([config.on, right]).to_string().as_bytes()),
            sides: [config.left, config.right],
            groupings: [GroupByFields::new(config.on), GroupByFields::new(right)],
            to: FieldPath::new(&config.to),
            schemas: DerivedSchemas::default(),
            within: config.within as i64,
            kind: config.kind,
            clock: EventTimeClock {
                time_path: config.time,
                zone: TimeZone::UTC,
                idle_ms: config.idle as i64,
                window_ms: config.within as i64,
                wait_ms: config.wait.map(|wait| wait as i64),
            },
        }
    }

    fn branches() -> OutputBranches {
        OutputBranches::with_optional(&[LATE])
    }
}

impl JoinOperator {
    fn row_prefix(&self, side: JoinSide, group: &MessageGroupKey) -> StateEncoder {
        let writer = StateEncoder::key(ROW).byte(side as u8);
        writer.text(self.salt.as_bytes()).text(&group.0)
    }

    fn side(&self, message: &Message) -> Result<JoinSide, TransformError> {
        let from = message.resume_point().map_or("", |output| &output.node);
        match self.sides.iter().position(|side| *side == *from) {
            Some(0) => Ok(JoinSide::Left),
            Some(_) => Ok(JoinSide::Right),
            None => Err(TransformError::new(format!(
                "the message came from step `{from}`, which is neither `{}` nor `{}`",
                self.sides[0], self.sides[1]
            ))),
        }
    }

    /// Joins two messages.
    fn pair(&self, left: &Message, right: &Message) -> Result<Message, TransformError> {
        let mut right_payload = right.payload.clone();
        let value = right_payload.value().map_err(images::to_error)?.clone();
        let mut message = left.clone();
        message.id = format!("{}/{}", left.id, right.id).into();
        message.before = None;
        message.operation = Operation::Event;
        message.ingest_time_ms = left.ingest_time_ms.max(right.ingest_time_ms);
        let root = images::parse_mut(&mut message.payload, "payload")?;

        let mark = CombinedDecimalMark::of_pair(
            (&*root, DecimalMark::from_message(left)),
            (&value, DecimalMark::from_message(right)),
        );
        self.to.set(root, value).map_err(images::to_error)?;
        mark.record(&mut message);

        self.schemas.retype(&self.to, &mut message);
        Ok(message)
    }

    /// Returns the output for an unmatched message, if the join type emits one.
    fn unmatched_output(&self, side: JoinSide, message: Message) -> Option<Message> {
        match (side, self.kind) {
            (JoinSide::Left, JoinKind::Left | JoinKind::Outer) => {
                let mut message = message;
                // A payload that cannot be modified because of a duplicate key is emitted
                // unchanged.
                if let Ok(root) = message.payload.value_mut() {
                    drop(self.to.set(root, Value::Null));
                    self.schemas.retype(&self.to, &mut message);
                }
                Some(message)
            }
            (JoinSide::Right, JoinKind::Outer) => {
                let mut payload = message.payload.clone();
                let mut root = Value::Object(Map::new());
                drop(self.to.set(&mut root, payload.value().ok()?.clone()));
                let mut message = Message {
                    payload: Payload::from(root),
                    ..message
                };
                // The row's columns are no longer its top-level fields.
                message.set_row(None);
                Some(message)
            }
            _ => None,
        }
    }

    /// Returns the rows of a side that match a key and a time, with their state keys.
    fn find_matches(
        &self,
        side: JoinSide,
        group: &MessageGroup,
        time_ms: i64,
        cx: &OperatorContext<'_>,
    ) -> Result<Vec<(Vec<u8>, JoinRow)>, TransformError> {
        let mut matches = Vec::new();
        for group_key in group.stored_keys() {
            let prefix = self.row_prefix(side, group_key).into_bytes();
            for (key, entry) in cx.store.since(&prefix, time_ms.saturating_sub(self.within)) {
                if StateDecoder::new(&key[prefix.len()..]).time() > self.window_end(time_ms) {
                    break;
                }
                if matches.len() == MATCHES_MAX {
                    let message = format!("the message has more than {MATCHES_MAX} matches");
                    return Err(TransformError::new(message));
                }
                matches.extend(JoinRow::read(entry).map(|row| (key.to_vec(), row)));
            }
        }
        Ok(matches)
    }

    fn window_end(&self, time_ms: i64) -> i64 {
        time_ms.saturating_add(self.within)
    }

    fn insert(
        &self,
        side: JoinSide,
        group: &MessageGroupKey,
        row: &JoinRow,
        cx: &mut OperatorContext<'_>,
    ) {
        let mut key = self
            .row_prefix(side, group)
            .time(row.time_ms)
            .text(row.message.id.as_bytes())
            .into_bytes();
        while cx.get(&key).is_some() {
            key.push(0);
        }
        cx.put(&key, &row.write());

        let index = if row.state == JoinRowState::Unmatched {
            DUE
        } else {
            RETAINED
        };
        cx.put(&index_key(index, self.window_end(row.time_ms), &key), &[]);
    }

    /// Closes the window of a row, and emits the row if it is unmatched and the join type says so.
    fn close(&self, end: i64, key: &[u8], cx: &mut OperatorContext<'_>) {
        retain(end, key, cx);

        let side = if key.get(1) == Some(&(JoinSide::Left as u8)) {
            JoinSide::Left
        } else {
            JoinSide::Right
        };
        if let Some(mut row) = cx.get(key).and_then(JoinRow::read)
            && row.state == JoinRowState::Unmatched
            && let Some(mut message) = self.unmatched_output(side, row.message.clone())
        {
            // The earliest possible match has its window end at the row's time.
            if self.clock.deadline(row.time_ms) < forced_until(cx)
                && let Ok(Value::Object(fields)) = message.payload.value_mut()
            {
                fields.insert(PARTIAL_FIELD.to_owned(), true.into());
            }

            row.state = JoinRowState::EmittedAlone;
            cx.put(key, &row.write());
            cx.emit("", message);
        }
    }

    /// Closes and removes a batch of the rows that a watermark has passed. Returns whether more may
    /// remain.
    fn expire(&self, watermark: i64, cx: &mut OperatorContext<'_>) -> bool {
        // The bounds are exclusive, because an event exactly at the end of a window still matches.
        let closed = watermark.saturating_sub(self.clock.allowed_lateness_ms());
        let unreachable = closed.saturating_sub(self.within);
        for _ in 0..EXPIRE_BATCH {
            if let Some((end, key)) = first_before(DUE, closed, cx) {
                self.close(end, &key, cx);
            } else if let Some((end, key)) = first_before(RETAINED, unreachable, cx) {
                // At the end of input, rows expire ahead of the stored watermark.
                EventTimeClock::close_until(self.clock.deadline(end), cx);
                cx.remove(&index_key(RETAINED, end, &key));
                cx.remove(&key);
            } else {
                return false;
            }
        }
        true
    }
}

fn index_key(index: u8, end: i64, row_key: &[u8]) -> Vec<u8> {
    StateEncoder::key(index)
        .time(end)
        .text(row_key)
        .into_bytes()
}

/// Moves a row from the due rows to the retained ones.
fn retain(end: i64, row_key: &[u8], cx: &mut OperatorContext<'_>) {
    cx.remove(&index_key(DUE, end, row_key));
    cx.put(&index_key(RETAINED, end, row_key), &[]);
}

/// Returns the window end and the key of the first row in an index, if it ends before `time_ms`.
fn first_before(index: u8, time_ms: i64, cx: &OperatorContext<'_>) -> Option<(i64, Vec<u8>)> {
    let mut reader = StateDecoder::for_key(cx.first_of(index)?.0);
    let end = reader.time();
    (end < time_ms).then(|| (end, reader.text().to_vec()))
}

impl StatefulOperator for JoinOperator {
    fn emits_table_rows(&self) -> bool {
        false
    }

    fn clock(&self) -> Option<&EventTimeClock> {
        Some(&self.clock)
    }

    fn process(
        &self,
        mut message: Message,
        cx: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError> {
        let side = self.side(&message)?;
        images::expose_deleted_row(&mut message);
        let time_ms = self.clock.event_time(&mut message, cx)?;
        let group = self.groupings[side as usize].value_key(&mut message)?;

        let watermark = self.clock.observe(&message, time_ms, cx);
        if self.clock.deadline(self.window_end(time_ms)) <= watermark {
            return cx.reject_late(message, time_ms);
        }
        if group.has_null {
            if let Some(message) = self.unmatched_output(side, message) {
                cx.emit("", message);
            }
            return Ok(());
        }

        let matches = self.find_matches(side.other(), &group, time_ms, cx)?;
        // I12: a pair would contradict a result that has been emitted.
        if matches
            .iter()
            .any(|(_, row)| row.state == JoinRowState::EmittedAlone)
        {
            return cx.reject_late(message, time_ms);
        }

        let mut state = JoinRowState::Unmatched;
        for (key, mut other) in matches {
            let pair = match side {
                JoinSide::Left => self.pair(&message, &other.message)?,
                JoinSide::Right => self.pair(&other.message, &message)?,
            };
            cx.emit("", pair);
            state = JoinRowState::Matched;
            if other.state == JoinRowState::Unmatched {
                other.state = JoinRowState::Matched;
                cx.put(&key, &other.write());
                retain(self.window_end(other.time_ms), &key, cx);
            }
        }

        message.position = None;
        self.insert(
            side,
            &group.key,
            &JoinRow {
                message,
                time_ms,
                state,
            },
            cx,
        );
        Ok(())
    }

    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        self.clock.observe_upcoming(message, cx);
    }

    fn expire_overdue(&self, cx: &mut OperatorContext<'_>) -> bool {
        let overdue = cx.now_ms().saturating_sub(self.clock.span_ms());
        let earliest_end = [DUE, RETAINED]
            .into_iter()
            .filter_map(|index| Some(first_before(index, overdue, cx)?.0))
            .min();
        let Some(end) = earliest_end else {
            return false;
        };

        // I12: every message that could have matched the row is late from now on.
        let watermark = end + self.clock.span_ms() + 1;
        force_until(watermark, cx);
        EventTimeClock::close_until(watermark, cx);
        self.expire(watermark, cx);
        true
    }

    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        let watermark = self.clock.advance(cx);
        self.expire(watermark, cx)
    }

    fn finish(&self, cx: &mut OperatorContext<'_>) -> bool {
        self.expire(i64::MAX, cx)
    }

    fn held_messages(&self, store: &OperatorStateStore) -> u64 {
        store.count_of(DUE)
    }
}
