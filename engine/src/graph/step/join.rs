//! The `join` step: joins messages from two inputs by key within a time window.

use bytes::Bytes;
use hermod_sdk::{ConnectorConfig, FieldPath, Message, Operation, Payload, TransformError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{
    group::{GroupByFields, MessageGroupKey, digest},
    typed::TypedOperator,
};
use crate::graph::{
    branch::OutputBranches,
    images,
    lineage::DerivedSchemas,
    operator::{
        EventTimeClock, OperatorContext, StateDecoder, StateEncoder, StatefulOperator,
        decode_message, encode_message,
    },
};

/// The optional branch for late events.
const LATE: &str = "late";

/// State key prefixes: messages by side and key, and the index by expiry time.
const ROW: u8 = 16;
const DUE: u8 = 17;

/// Maximum number of matches for one message (I9).
const MATCHES_MAX: usize = 10_000;

/// Number of messages expired before yielding to other work.
const EXPIRE_BATCH: usize = 256;

/// The join type, which determines what happens to unmatched messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Kind")]
enum JoinKind {
    /// Drop unmatched messages.
    #[default]
    Inner,
    /// Emit unmatched messages from the left side.
    Left,
    /// Emit unmatched messages from both sides.
    Outer,
}

/// Configuration for the `join` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct JoinConfig {
    /// ID of the upstream step that provides the left side.
    #[schemars(length(min = 1))]
    left: String,
    /// ID of the upstream step that provides the right side.
    #[schemars(length(min = 1))]
    right: String,
    /// Paths of the fields to join on.
    #[schemars(length(min = 1))]
    on: Vec<String>,
    /// Paths of the join fields on the right side, in the same order, if they differ from `on`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    right_on: Vec<String>,
    /// Path in the left payload at which the right payload is inserted.
    #[schemars(length(min = 1))]
    to: String,
    /// The maximum difference in event time between two joined messages.
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    within: u64,
    /// The join type. `inner` drops unmatched messages, `left` emits those from the left side, and
    /// `outer` emits those from both sides.
    #[serde(default)]
    kind: JoinKind,
    /// Path of the field that holds the event time. If unset, the event time from the source is
    /// used, or else the ingest time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time: Option<String>,
    /// Allowed lateness: how much longer to wait for matches that arrive out of order.
    #[serde(default = "default_wait")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    wait: u64,
    /// How long the input may be idle before time advances with the system clock. A side that is
    /// idle for this long no longer holds back the join.
    #[serde(default = "default_idle")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    idle: u64,
}

fn default_wait() -> u64 {
    10_000
}

fn default_idle() -> u64 {
    30_000
}

impl ConnectorConfig for JoinConfig {
    fn check(&self, problems: &mut hermod_sdk::ConfigProblems) {
        if self.left == self.right {
            problems.add("/right", "must differ from `left`");
        }
        if !self.right_on.is_empty() && self.right_on.len() != self.on.len() {
            let message = format!(
                "has {} paths, but `on` has {}",
                self.right_on.len(),
                self.on.len()
            );
            problems.add("/right_on", message);
        }
    }

    fn example() -> Value {
        json!({
            "left": "orders", "right": "payments",
            "on": ["order_id"], "to": "payment", "within": "1h", "kind": "left"
        })
    }
}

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
    allowed_lateness_ms: i64,
    kind: JoinKind,
    clock: EventTimeClock,
    /// Distinguishes the state from that of other join fields.
    salt: String,
}

/// A message that is waiting for matches.
struct JoinRow {
    message: Message,
    time_ms: i64,
    is_matched: bool,
}

impl JoinRow {
    fn write(&self) -> Vec<u8> {
        let writer = StateEncoder::default().byte(u8::from(self.is_matched));
        writer
            .time(self.time_ms)
            .text(&encode_message(&self.message))
            .into_bytes()
    }

    fn read(entry: &[u8]) -> Option<Self> {
        let mut reader = StateDecoder::new(entry);
        let (is_matched, time_ms) = (reader.byte() != 0, reader.time());
        let message = decode_message(&Bytes::copy_from_slice(reader.text()))?;
        Some(Self {
            message,
            time_ms,
            is_matched,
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

    fn translate(_: &mut Map<String, Value>) {}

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
            allowed_lateness_ms: config.wait as i64,
            kind: config.kind,
            clock: EventTimeClock {
                time_path: config.time,
                idle_ms: config.idle as i64,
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
        let to_error = |error: &dyn std::fmt::Display| TransformError::new(error.to_string());
        let mut right_payload = right.payload.clone();
        let value = right_payload
            .value()
            .map_err(|error| to_error(&error))?
            .clone();
        let mut message = left.clone();
        message.id = format!("{}/{}", left.id, right.id).into();
        message.before = None;
        message.operation = Operation::Event;
        message.ingest_time_ms = left.ingest_time_ms.max(right.ingest_time_ms);
        let root = images::parse_mut(&mut message.payload, "payload")?;
        self.to.set(root, value).map_err(|error| to_error(&error))?;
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

    fn expire(&self, key: &[u8], cx: &mut OperatorContext<'_>) {
        let mut reader = StateDecoder::for_key(key);
        reader.time();
        let row = reader.text().to_vec();
        let side = if row.get(1) == Some(&(JoinSide::Left as u8)) {
            JoinSide::Left
        } else {
            JoinSide::Right
        };
        let stored = cx.get(&row).and_then(JoinRow::read);
        cx.remove(&row);
        cx.remove(key);
        let unmatched = stored.filter(|row| !row.is_matched);
        if let Some(message) = unmatched.and_then(|row| self.unmatched_output(side, row.message)) {
            cx.emit("", message);
        }
    }
}

impl StatefulOperator for JoinOperator {
    fn emits_table_rows(&self) -> bool {
        false
    }

    fn process(
        &self,
        mut message: Message,
        cx: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError> {
        let side = self.side(&message)?;
        images::expose_deleted_row(&mut message);
        let time_ms = self.clock.event_time(&mut message)?;
        let group = self.groupings[side as usize].value_key(&mut message)?;
        let end = time_ms.saturating_add(self.within);
        if end.saturating_add(self.allowed_lateness_ms) <= EventTimeClock::watermark(cx) {
            if cx.has_output(LATE) {
                cx.emit(LATE, message);
                return Ok(());
            }
            let reason = "the message arrived after its join window had closed; increase `wait` or connect the `late` branch";
            return Err(TransformError::new(reason));
        }
        let prefix = self.row_prefix(side.other(), &group).into_bytes();
        let mut matches = Vec::new();
        for (key, entry) in cx.with_prefix(&prefix) {
            let mut reader = StateDecoder::new(entry);
            reader.byte();
            if (reader.time() - time_ms).abs() > self.within {
                continue;
            }
            if matches.len() == MATCHES_MAX {
                let message = format!("the message has more than {MATCHES_MAX} matches");
                return Err(TransformError::new(message));
            }
            matches.extend(JoinRow::read(entry).map(|row| (key.to_vec(), row)));
        }
        let pairs = matches.iter().map(|(_, matched)| match side {
            JoinSide::Left => self.pair(&message, &matched.message),
            JoinSide::Right => self.pair(&matched.message, &message),
        });
        let pairs = pairs.collect::<Result<Vec<_>, _>>()?;
        EventTimeClock::observe(&message, time_ms, cx);
        for (key, mut matched) in matches {
            if !std::mem::replace(&mut matched.is_matched, true) {
                cx.put(&key, &matched.write());
            }
        }
        let row = JoinRow {
            time_ms,
            is_matched: !pairs.is_empty(),
            message,
        };
        for pair in pairs {
            cx.emit("", pair);
        }
        let id = row.message.id.clone();
        let mut key = self
            .row_prefix(side, &group)
            .time(time_ms)
            .text(id.as_bytes())
            .into_bytes();
        while cx.get(&key).is_some() {
            key.push(0);
        }
        cx.put(&key, &row.write());
        let due = StateEncoder::key(DUE).time(end).text(&key).into_bytes();
        cx.put(&due, &[]);
        Ok(())
    }

    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        self.clock.observe_upcoming(message, cx);
    }

    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        let watermark = self.clock.advance(cx);
        for _ in 0..EXPIRE_BATCH {
            let first = cx.first_of(DUE).map(|(key, _)| key.to_vec());
            let is_due = |key: &Vec<u8>| {
                StateDecoder::for_key(key)
                    .time()
                    .saturating_add(self.allowed_lateness_ms)
                    <= watermark
            };
            let Some(key) = first.filter(is_due) else {
                return false;
            };
            self.expire(&key, cx);
        }
        true
    }

    fn finish(&self, cx: &mut OperatorContext<'_>) -> bool {
        for _ in 0..EXPIRE_BATCH {
            let first = cx.first_of(DUE).map(|(key, _)| key.to_vec());
            let Some(key) = first else { return false };
            EventTimeClock::close_until(
                StateDecoder::for_key(&key)
                    .time()
                    .saturating_add(self.allowed_lateness_ms),
                cx,
            );
            self.expire(&key, cx);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::StepOutput;

    use super::super::testing::{OperatorFixture, message};
    use super::*;

    /// An arbitrary day at noon.
    const NOON: i64 = 1_767_268_800_000;

    fn config(kind: &str) -> Value {
        json!({
            "left": "orders", "right": "payments", "on": ["id"], "to": "payment", "time": "at",
            "within": "1m", "wait": "10s", "kind": kind
        })
    }

    fn row(from: &str, id: u32, second: i64) -> Message {
        let time_ms = NOON + second * 1000;
        let payload = format!(r#"{{"id":{id},"at":{time_ms}}}"#);
        let mut message = message(&format!("{from}-{id}"), &payload);
        message.set_resume_point(Some(StepOutput::new(from, "")));
        message
    }

    fn ids(messages: &[Message]) -> Vec<&str> {
        messages.iter().map(|message| &*message.id).collect()
    }

    #[test]
    fn match_within_window_yields_one_row_in_either_order() {
        for order in [["orders", "payments"], ["payments", "orders"]] {
            let fixture = OperatorFixture::new("join", &config("outer"), &[]);
            let mut simulator = fixture.start(NOON);
            assert!(simulator.process(row(order[0], 1, 0)).unwrap().is_empty());
            let out = simulator.process(row(order[1], 1, 60)).unwrap();
            assert_eq!(ids(&out), ["orders-1/payments-1"]);
            let mut payload = out[0].payload.clone();
            assert_eq!(payload.value().unwrap()["payment"]["id"], json!(1));
            assert!(simulator.finish().is_empty(), "no unmatched row is emitted");
        }
    }

    #[test]
    fn emits_unmatched_rows_after_window_closes() {
        for (kind, unmatched) in [("inner", 0), ("left", 1), ("outer", 2)] {
            let fixture = OperatorFixture::new("join", &config(kind), &[]);
            let mut simulator = fixture.start(NOON);
            let mut out = simulator.process(row("orders", 1, 0)).unwrap();
            // One is outside the window, and the other has a different key.
            out.extend(simulator.process(row("payments", 1, 61)).unwrap());
            out.extend(simulator.process(row("payments", 2, 61)).unwrap());
            assert!(out.is_empty());
            out.extend(simulator.process(row("payments", 3, 200)).unwrap());
            // The orders side holds back the watermark until it advances or goes idle.
            assert!(out.is_empty());
            out.extend(simulator.process(row("orders", 4, 140)).unwrap());
            let expected = ["orders-1", "payments-1", "payments-2"];
            let expected = match unmatched {
                0 => &[][..],
                1 => &expected[..1],
                _ => &expected[..],
            };
            assert_eq!(ids(&out), expected, "{kind}");
        }
    }

    #[test]
    fn emits_unmodifiable_unmatched_row_unchanged() {
        let fixture = OperatorFixture::new("join", &config("left"), &[]);
        let mut simulator = fixture.start(NOON);
        let mut row = row("orders", 1, 0);
        let text = format!(r#"{{"id":1,"a":1,"a":2,"at":{NOON}}}"#);
        row.payload = text.clone().into();
        assert!(simulator.process(row).unwrap().is_empty());
        let out = simulator.finish();
        assert_eq!(out.len(), 1);
        assert_eq!(out[0].payload.bytes(), text);
    }

    #[test]
    fn rejects_message_from_unknown_input() {
        let fixture = OperatorFixture::new("join", &config("inner"), &[]);
        let error = fixture.start(NOON).process(row("users", 1, 0)).unwrap_err();
        assert!(error.reason.contains("step `users`"), "{}", error.reason);
    }
}
