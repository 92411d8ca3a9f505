//! The `aggregate` step: computes aggregations over time windows.

mod accumulator;
#[cfg(test)]
mod tests;

use hermod_sdk::{
    ConfigProblems, ConnectorConfig, FieldPath, Message, Operation, Payload, TransformError,
};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{
    group::{GroupByFields, MessageGroupKey},
    typed::TypedOperator,
};
use crate::graph::{
    branch::OutputBranches,
    images,
    operator::{EventTimeClock, OperatorContext, StateDecoder, StateEncoder, StatefulOperator},
};
use accumulator::{AggregateAccumulator, AggregateFunction, AggregationSpec};

/// The optional branch for late events, whose windows have already closed.
const LATE: &str = "late";

/// State key prefixes: a window, ordered by end time, and the sessions of a group.
const WINDOW: u8 = 16;
const SESSIONS: u8 = 17;

/// Maximum number of windows that one message can belong to (I9).
const WINDOWS_MAX: i64 = 1_000;

/// Number of windows emitted before yielding to other work.
const EMIT_BATCH: usize = 256;

/// Configuration for the `aggregate` step.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Config")]
pub(super) struct AggregateConfig {
    /// Paths of the fields to group by. If unset, all messages form one group.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    by: Vec<String>,
    /// The aggregations to compute for each group.
    #[schemars(length(min = 1, max = 100))]
    compute: Vec<AggregationSpec>,
    /// The window length. For example, `1m` creates one window per minute, aligned to the start of
    /// the minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    size: Option<u64>,
    /// The interval between window starts. Defaults to `size` (tumbling windows). A shorter
    /// interval creates sliding windows, so that a message belongs to several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    step: Option<u64>,
    /// The inactivity gap for session windows, used instead of `size`. A group's window ends when
    /// it receives no message for this long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    gap: Option<u64>,
    /// Path of the field that holds the event time. If unset, the event time from the source is
    /// used, or else the ingest time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    time: Option<String>,
    /// Allowed lateness: how long a window stays open after its end for out-of-order events.
    #[serde(default = "default_wait")]
    #[schemars(range(max = 31_622_400_000_u64), extend("x-unit" = "ms"))]
    wait: u64,
    /// How long the input may be idle before the system clock closes windows. With `0s`, windows
    /// stay open until a later message arrives.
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

impl ConnectorConfig for AggregateConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        match (self.size, self.gap) {
            (None, None) => problems.add(
                "/size",
                "is missing; set it to a window length such as `1m`, or set `gap`",
            ),
            (Some(_), Some(_)) => {
                problems.add(
                    "/gap",
                    "cannot be combined with `size`; set only one of them",
                );
            }
            _ => {}
        }
        if let (Some(size), Some(step)) = (self.size, self.step)
            && size / step > WINDOWS_MAX as u64
        {
            problems.add(
                "/step",
                format!(
                    "is too small: each message would belong to more than {WINDOWS_MAX} windows"
                ),
            );
        }
        for (index, aggregation) in self.compute.iter().enumerate() {
            if aggregation.field.is_none() && aggregation.function != AggregateFunction::Count {
                problems.add(format!("/compute/{index}/field"), "is missing");
            }
        }
    }

    fn example() -> Value {
        json!({
            "by": ["country"],
            "size": "1m",
            "compute": [
                {"function": "count", "to": "orders"},
                {"function": "sum", "field": "total", "to": "total"}]
        })
    }
}

pub(super) struct AggregateOperator {
    grouping: GroupByFields,
    aggregations: Vec<(AggregationSpec, FieldPath)>,
    /// Identifies each aggregation in the operator state.
    names: Vec<String>,
    windowing: WindowStrategy,
    clock: EventTimeClock,
    allowed_lateness_ms: i64,
}

/// The windowing strategy.
#[derive(Clone, Copy)]
enum WindowStrategy {
    Fixed { size: i64, step: i64 },
    Sessions { gap: i64 },
}

/// One window of a group. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
struct GroupWindow {
    start: i64,
    end: i64,
    group: MessageGroupKey,
}

impl GroupWindow {
    fn key(&self) -> Vec<u8> {
        StateEncoder::key(WINDOW)
            .time(self.end)
            .time(self.start)
            .text(&self.group.0)
            .into_bytes()
    }

    fn from_key(key: &[u8]) -> Self {
        let mut reader = StateDecoder::for_key(key);
        Self {
            end: reader.time(),
            start: reader.time(),
            group: MessageGroupKey(reader.text().to_vec()),
        }
    }
}

impl TypedOperator for AggregateOperator {
    type Config = AggregateConfig;

    const ABOUT: (&'static str, &'static str) = (
        "Aggregate",
        "Computes count, sum, min, max and other aggregations per group over tumbling, sliding \
         or session windows. Windows use event time, so reprocessing old data gives the same \
         result.",
    );

    fn translate(config: &mut Map<String, Value>) {
        // Go Hermod supports one aggregation and one grouping field.
        let Some(function) = config.shift_remove("type") else {
            return;
        };
        let mut aggregation = Map::new();
        aggregation.insert("function".to_owned(), function);
        if let Some(field) = config.shift_remove("field") {
            aggregation.insert("field".to_owned(), field);
        }
        let to = config.shift_remove("targetField");
        aggregation.insert("to".to_owned(), to.unwrap_or_else(|| "value".into()));
        config.insert("compute".to_owned(), json!([aggregation]));
        if let Some(by) = config.shift_remove("groupBy") {
            let by = if by.is_string() { json!([by]) } else { by };
            config.insert("by".to_owned(), by);
        }
        let kind = config.shift_remove("windowType");
        let size = config.shift_remove("window");
        let is_session = kind.is_some_and(|kind| kind == "session");
        if let Some(size) = size {
            let key = if is_session { "gap" } else { "size" };
            config.insert(key.to_owned(), size);
        }
        if let Some(step) = config.shift_remove("slide") {
            config.insert("step".to_owned(), step);
        }
        config.shift_remove("persistent");
    }

    fn from_config(config: AggregateConfig) -> Self {
        let size = config.size.unwrap_or(1) as i64;
        let windowing = match config.gap {
            Some(gap) => WindowStrategy::Sessions { gap: gap as i64 },
            None => WindowStrategy::Fixed {
                size,
                step: config.step.map_or(size, |step| step as i64),
            },
        };
        let names = config.compute.iter().map(AggregationSpec::name).collect();
        let aggregations = config.compute.into_iter().map(|aggregation| {
            let to = FieldPath::new(&aggregation.to);
            (aggregation, to)
        });
        Self {
            grouping: GroupByFields::new(config.by),
            aggregations: aggregations.collect(),
            names,
            windowing,
            clock: EventTimeClock {
                time_path: config.time,
                idle_ms: config.idle as i64,
            },
            allowed_lateness_ms: config.wait as i64,
        }
    }

    fn branches() -> OutputBranches {
        OutputBranches::with_optional(&[LATE])
    }
}

impl AggregateOperator {
    /// Decodes one accumulator per configured aggregation. Accumulators from earlier configurations
    /// are dropped, and new aggregations start empty.
    fn decode_accumulators(&self, entry: Option<&[u8]>) -> Vec<AggregateAccumulator> {
        let mut reader = StateDecoder::new(entry.unwrap_or_default());
        let mut existing = Vec::new();
        while !reader.is_empty() {
            let aggregation = reader.text();
            existing.push((aggregation, AggregateAccumulator::read(&mut reader)));
        }
        let aggregations = self.names.iter().map(|name| {
            let index = existing
                .iter()
                .position(|(existing, _)| *existing == name.as_bytes());
            index.map_or(AggregateAccumulator::EMPTY, |index| {
                existing.swap_remove(index).1
            })
        });
        aggregations.collect()
    }

    /// Merges accumulators into a window's state entry and returns the new entry.
    fn merge_entry(
        &self,
        existing: Option<&[u8]>,
        delta: &[AggregateAccumulator],
    ) -> Result<Vec<u8>, TransformError> {
        let mut writer = StateEncoder::default();
        let existing = self.decode_accumulators(existing).into_iter().zip(delta);
        let aggregations = self.aggregations.iter().zip(&self.names);
        for (((aggregation, _), name), (mut accumulator, delta)) in aggregations.zip(existing) {
            accumulator.merge(delta.clone(), aggregation)?;
            writer = accumulator.write(writer.text(name.as_bytes()));
        }
        Ok(writer.into_bytes())
    }

    fn is_closed(&self, end: i64, watermark: i64) -> bool {
        end.saturating_add(self.allowed_lateness_ms) <= watermark
    }

    /// Returns the windows that a message belongs to.
    fn windows(&self, time_ms: i64, group: &MessageGroupKey) -> Vec<GroupWindow> {
        let WindowStrategy::Fixed { size, step } = self.windowing else {
            return Vec::new();
        };
        let last = time_ms - time_ms.rem_euclid(step);
        let starts = (0..).map(|steps_back| last - steps_back * step);
        let starts = starts.take_while(|start| start + size > time_ms);
        let windows = starts.map(|start| GroupWindow {
            start,
            end: start + size,
            group: group.clone(),
        });
        windows.collect()
    }

    /// Adds a message to its group's session, merging any sessions that it bridges.
    fn extend_session(
        &self,
        time_ms: i64,
        gap: i64,
        group: &MessageGroupKey,
        accumulators: &[AggregateAccumulator],
        cx: &mut OperatorContext<'_>,
    ) -> Result<bool, TransformError> {
        let key = StateEncoder::key(SESSIONS).text(&group.0).into_bytes();
        let mut existing = sessions(cx.get(&key), group);
        let mut merged = GroupWindow {
            start: time_ms,
            end: time_ms + gap,
            group: group.clone(),
        };
        let mut overlapping = Vec::new();
        existing.retain(|session| {
            let overlaps = session.start <= merged.end && merged.start <= session.end;
            if overlaps {
                merged.start = merged.start.min(session.start);
                merged.end = merged.end.max(session.end);
                overlapping.push(session.clone());
            }
            !overlaps
        });
        if overlapping.is_empty() && self.is_closed(merged.end, EventTimeClock::watermark(cx)) {
            return Ok(false);
        }
        let mut value = self.merge_entry(None, accumulators)?;
        for session in &overlapping {
            let Some(entry) = cx.get(&session.key()) else {
                continue;
            };
            let delta = self.decode_accumulators(Some(&value));
            value = self.merge_entry(Some(entry), &delta)?;
        }
        for session in &overlapping {
            cx.remove(&session.key());
        }
        cx.put(&merged.key(), &value);
        existing.push(merged);
        put_sessions(&key, &existing, cx);
        Ok(true)
    }

    /// Emits a window and removes its state.
    fn close(&self, key: &[u8], cx: &mut OperatorContext<'_>) {
        let window = GroupWindow::from_key(key);
        let value = cx.get(key).unwrap_or_default().to_vec();
        cx.remove(key);
        let key = StateEncoder::key(SESSIONS)
            .text(&window.group.0)
            .into_bytes();
        if let Some(entry) = cx.get(&key) {
            let mut existing = sessions(Some(entry), &window.group);
            existing.retain(|session| *session != window);
            put_sessions(&key, &existing, cx);
        }
        let mut root = Value::Object(Map::new());
        window.group.write(&mut root);
        let time = |ms| {
            Timestamp::from_millisecond(ms).map_or(Value::Null, |time| time.to_string().into())
        };
        if let Value::Object(fields) = &mut root {
            fields.insert("window_start".to_owned(), time(window.start));
            fields.insert("window_end".to_owned(), time(window.end));
        }
        for ((aggregation, to), accumulator) in self
            .aggregations
            .iter()
            .zip(self.decode_accumulators(Some(&value)))
        {
            let result = aggregation.result(accumulator);
            // A result whose path conflicts with a grouping field is omitted.
            drop(to.set(&mut root, result));
        }
        let id = format!("{}/{}/{}", cx.id_prefix(), window.group.id(), window.start);
        let mut message = Message::new(id, Payload::from(root));
        message.operation = Operation::Event;
        message.event_time_ms = Some(window.end);
        message.ingest_time_ms = cx.now_ms();
        if !self.grouping.is_empty() {
            message.key = Some(window.group.0.into());
        }
        cx.emit("", message);
    }
}

fn sessions(entry: Option<&[u8]>, group: &MessageGroupKey) -> Vec<GroupWindow> {
    let mut reader = StateDecoder::new(entry.unwrap_or_default());
    let mut windows = Vec::new();
    while !reader.is_empty() {
        windows.push(GroupWindow {
            start: reader.time(),
            end: reader.time(),
            group: group.clone(),
        });
    }
    windows
}

fn put_sessions(key: &[u8], sessions: &[GroupWindow], cx: &mut OperatorContext<'_>) {
    if sessions.is_empty() {
        return cx.remove(key);
    }
    let writer = sessions
        .iter()
        .fold(StateEncoder::default(), |writer, session| {
            writer.time(session.start).time(session.end)
        });
    cx.put(key, &writer.into_bytes());
}

impl StatefulOperator for AggregateOperator {
    fn emits_table_rows(&self) -> bool {
        false
    }

    fn process(
        &self,
        mut message: Message,
        cx: &mut OperatorContext<'_>,
    ) -> Result<(), TransformError> {
        images::expose_deleted_row(&mut message);
        let time_ms = self.clock.event_time(&mut message)?;
        let group = self.grouping.key_for(&mut message)?;
        let root = message.payload.value();
        let root = root.map_err(|error| TransformError::new(error.to_string()))?;
        let accumulators = self
            .aggregations
            .iter()
            .map(|(aggregation, _)| aggregation.accumulate(root, time_ms));
        let accumulators = accumulators.collect::<Result<Vec<_>, _>>()?;
        let is_on_time = match self.windowing {
            WindowStrategy::Sessions { gap } => {
                self.extend_session(time_ms, gap, &group, &accumulators, cx)?
            }
            WindowStrategy::Fixed { .. } => {
                let watermark = EventTimeClock::watermark(cx);
                let mut windows = self.windows(time_ms, &group);
                // A message that falls between two windows is not late.
                let is_between = windows.is_empty();
                windows.retain(|window| !self.is_closed(window.end, watermark));
                // Update all windows or none: a sum overflow is detected before any state changes.
                let keys = windows.iter().map(GroupWindow::key);
                let entries = keys.map(|key| {
                    let value = self.merge_entry(cx.get(&key), &accumulators)?;
                    Ok((key, value))
                });
                let entries = entries.collect::<Result<Vec<_>, TransformError>>()?;
                for (key, value) in &entries {
                    cx.put(key, value);
                }
                is_between || !entries.is_empty()
            }
        };
        if is_on_time {
            EventTimeClock::observe(&message, time_ms, cx);
            return Ok(());
        }
        if cx.has_output(LATE) {
            cx.emit(LATE, message);
            return Ok(());
        }
        let time = Timestamp::from_millisecond(time_ms)
            .map_or_else(|_| time_ms.to_string(), |time| time.to_string());
        Err(TransformError::new(format!(
            "the event time {time} is in a window that has already closed; increase `wait` or \
             connect the `late` branch"
        )))
    }

    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        self.clock.observe_upcoming(message, cx);
    }

    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        let watermark = self.clock.advance(cx);
        for _ in 0..EMIT_BATCH {
            let due = cx.first_of(WINDOW).map(|(key, _)| key.to_vec());
            let due =
                due.filter(|key| self.is_closed(StateDecoder::for_key(key).time(), watermark));
            let Some(key) = due else { return false };
            self.close(&key, cx);
        }
        true
    }

    fn finish(&self, cx: &mut OperatorContext<'_>) -> bool {
        for _ in 0..EMIT_BATCH {
            let first = cx.first_of(WINDOW).map(|(key, _)| key.to_vec());
            let Some(key) = first else { return false };
            EventTimeClock::close_until(
                StateDecoder::for_key(&key)
                    .time()
                    .saturating_add(self.allowed_lateness_ms),
                cx,
            );
            self.close(&key, cx);
        }
        true
    }
}
