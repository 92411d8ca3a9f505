//! The `aggregate` step: computes aggregations over time windows.

mod accumulator;
mod combiner;
mod config;
mod fields;
mod grid;
mod sessions;
#[cfg(test)]
mod tests;
mod window;

use hermod_sdk::{Message, Operation, Payload, SinkRecord, TransformError};
use jiff::{Timestamp, tz::TimeZone};
use serde_json::{Map, Value, json};

use super::{
    group::{GroupByFields, MessageGroup},
    partial::{PARTIAL_FIELD, force_until, forced_until},
    typed::TypedOperator,
};
use crate::graph::{
    branch::OutputBranches,
    images,
    operator::{
        EventTimeClock, LATE, OperatorContext, OperatorStateStore, StateDecoder, StatefulOperator,
    },
};
use config::AggregateConfig;
use fields::MessageFields;
use grid::WindowGrid;
use sessions::SessionWindows;
use window::{Aggregations, GroupWindow, WINDOW, WindowContents};

/// Number of windows emitted before yielding to other work.
const EMIT_BATCH: usize = 256;

pub(super) struct AggregateOperator {
    grouping: GroupByFields,
    aggregations: Aggregations,
    windowing: WindowStrategy,
    clock: EventTimeClock,
    /// Whether every path that the step reads names a top-level field.
    reads_only_top_level: bool,
}

/// The windowing strategy.
enum WindowStrategy {
    Fixed(WindowGrid),
    Sessions { gap: i64 },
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
        translate_go_keys(config);

        let aggregations = config.get_mut("compute").and_then(Value::as_array_mut);
        for aggregation in aggregations.into_iter().flatten() {
            if aggregation["function"] == "avg" {
                aggregation["function"] = "average".into();
            }
        }
    }

    fn from_config(config: AggregateConfig) -> Self {
        let size = config.size.unwrap_or(1) as i64;
        let zone = config.time_zone.and_then(|name| TimeZone::get(&name).ok());
        let windowing = match config.gap {
            Some(gap) => WindowStrategy::Sessions { gap: gap as i64 },
            None => WindowStrategy::Fixed(WindowGrid {
                size,
                step: config.step.map_or(size, |step| step as i64),
                origin: config.offset.unwrap_or(0) as i64,
                zone: zone.clone(),
            }),
        };

        let reads_only_top_level = config
            .compute
            .iter()
            .filter_map(|spec| spec.field.as_ref())
            .chain(&config.by)
            .chain(&config.time)
            .all(|path| fields::is_field_name(path));

        Self {
            reads_only_top_level,
            grouping: GroupByFields::new(config.by),
            aggregations: Aggregations::new(config.compute),
            windowing,
            clock: EventTimeClock {
                time_path: config.time,
                zone: zone.unwrap_or(TimeZone::UTC),
                idle_ms: config.idle as i64,
                window_ms: config.gap.map_or(size, |gap| gap as i64),
                wait_ms: config.wait.map(|wait| wait as i64),
            },
        }
    }

    fn branches() -> OutputBranches {
        OutputBranches::with_optional(&[LATE])
    }
}

impl AggregateOperator {
    /// Adds a message to those of its windows that are open. Returns `false` if it is late.
    fn add_to_windows(
        &self,
        windows: &[(i64, i64)],
        group: &MessageGroup,
        contents: &WindowContents,
        watermark: i64,
        cx: &mut OperatorContext<'_>,
    ) -> bool {
        // A message that falls between two windows is not late.
        let mut is_on_time = windows.is_empty();
        for &(start, end) in windows {
            if self.clock.deadline(end) <= watermark {
                continue;
            }
            let window = GroupWindow {
                start,
                end,
                group: &group.key.0,
            };
            self.adopt_spelling(start, end, group, cx);
            self.aggregations.add(window, contents, cx);
            is_on_time = true;
        }
        is_on_time
    }

    /// Moves a window that is stored under the message's spelling of its group to the shared key.
    fn adopt_spelling(
        &self,
        start: i64,
        end: i64,
        group: &MessageGroup,
        cx: &mut OperatorContext<'_>,
    ) {
        if let Some(spelling) = &group.spelling {
            let window = |group| GroupWindow { start, end, group };
            self.aggregations
                .transfer(window(&spelling.0), window(&group.key.0), cx);
        }
    }

    fn is_due(&self, end: i64, watermark: i64) -> bool {
        match self.windowing {
            WindowStrategy::Fixed(_) => self.clock.deadline(end) <= watermark,
            // An event exactly at the end of a session still extends it.
            WindowStrategy::Sessions { .. } => self.clock.deadline(end) < watermark,
        }
    }

    /// Returns the state key and the deadline of the earliest window.
    fn first_window(&self, cx: &OperatorContext<'_>) -> Option<(Vec<u8>, i64)> {
        let (key, _) = cx.first_of(WINDOW)?;
        Some((
            key.to_vec(),
            self.clock.deadline(StateDecoder::for_key(key).time()),
        ))
    }

    /// Emits the earliest window ahead of the watermark, and returns whether there was one.
    fn close_first(&self, cx: &mut OperatorContext<'_>) -> bool {
        let Some((key, deadline)) = self.first_window(cx) else {
            return false;
        };

        // I12: a window is emitted once, so the rest of its messages are late.
        EventTimeClock::close_until(deadline, cx);
        self.close(&key, cx);
        true
    }

    /// I12: returns whether the limit of the state may have kept messages out of a window.
    fn may_be_partial(&self, window: GroupWindow<'_>, cx: &OperatorContext<'_>) -> bool {
        let time = match self.windowing {
            WindowStrategy::Fixed(_) => self.clock.deadline(window.end),
            // A message that was late could have started the session earlier.
            WindowStrategy::Sessions { .. } => window.start,
        };
        time <= forced_until(cx)
    }

    /// Emits a window and removes its state.
    fn close(&self, key: &[u8], cx: &mut OperatorContext<'_>) {
        let window = GroupWindow::from_key(key);
        let Some(contents) = self.aggregations.take(window, cx) else {
            return;
        };
        sessions::mark_emitted(window, cx);

        let group = contents.spelling.clone();
        let mut root = Value::Object(Map::new());
        group.write(&mut root);
        let mark = contents.decimal_mark(&root);
        if let Value::Object(fields) = &mut root {
            fields.insert("window_start".to_owned(), format_time(window.start).into());
            fields.insert("window_end".to_owned(), format_time(window.end).into());
            if self.may_be_partial(window, cx) {
                fields.insert(PARTIAL_FIELD.to_owned(), true.into());
            }
        }
        self.aggregations.write_results(contents, &mut root);

        let id = format!("{}/{}/{}", cx.id_prefix(), group.id(), window.start);
        let mut message = Message::new(id, Payload::from(root));
        mark.record(&mut message);
        message.operation = Operation::Event;
        message.event_time_ms = Some(window.end);
        message.ingest_time_ms = cx.now_ms();
        if !self.grouping.is_empty() {
            message.key = Some(group.0.into());
        }
        cx.emit("", message);
    }
}

/// Translates the keys of Go Hermod, which supports one aggregation and one grouping field.
fn translate_go_keys(config: &mut Map<String, Value>) {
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

fn format_time(ms: i64) -> Option<String> {
    Some(Timestamp::from_millisecond(ms).ok()?.to_string())
}

impl StatefulOperator for AggregateOperator {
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
        images::expose_deleted_row(&mut message);
        let time_ms = self.clock.event_time(&mut message, cx)?;
        let group = self.grouping.key_for(&mut message)?;
        let input = self.aggregations.input(&message, time_ms, cx);
        let root = message.payload.value().map_err(images::to_error)?;
        let mut accumulators = Vec::new();
        self.aggregations
            .accumulate(MessageFields::Parsed(root), &input, &mut accumulators)?;
        let contents = WindowContents::new(&group, input.mark, accumulators);
        let watermark = self.clock.observe(&message, time_ms, cx);

        let is_on_time = match &self.windowing {
            WindowStrategy::Fixed(grid) => {
                self.add_to_windows(&grid.windows_at(time_ms), &group, &contents, watermark, cx)
            }
            WindowStrategy::Sessions { gap } => {
                let sessions = SessionWindows {
                    gap: *gap,
                    aggregations: &self.aggregations,
                    clock: &self.clock,
                };
                sessions.add(time_ms, &group, &contents, watermark, cx)
            }
        };
        if is_on_time {
            return Ok(());
        }
        cx.reject_late(message, time_ms)
    }

    fn process_run(&self, records: &[SinkRecord], cx: &mut OperatorContext<'_>) -> usize {
        match &self.windowing {
            WindowStrategy::Fixed(grid) => self.combine(grid, records, cx),
            WindowStrategy::Sessions { .. } => 0,
        }
    }

    fn observe(&self, message: &Message, cx: &mut OperatorContext<'_>) {
        self.clock.observe_upcoming(message, cx);
    }

    fn expire_overdue(&self, cx: &mut OperatorContext<'_>) -> bool {
        if let Some((_, deadline)) = self.first_window(cx)
            && deadline <= cx.now_ms()
        {
            force_until(deadline, cx);
            return self.close_first(cx);
        }

        let is_forgotten = sessions::forget_overdue(&self.clock, cx);
        if is_forgotten {
            force_until(EventTimeClock::watermark(cx.store), cx);
        }
        is_forgotten
    }

    fn advance_time(&self, cx: &mut OperatorContext<'_>) -> bool {
        let watermark = self.clock.advance(cx);
        let horizon = watermark.saturating_sub(self.clock.span_ms());
        for _ in 0..EMIT_BATCH {
            let due = cx
                .first_of(WINDOW)
                .filter(|(key, _)| self.is_due(StateDecoder::for_key(key).time(), watermark))
                .map(|(key, _)| key.to_vec());
            if let Some(key) = due {
                self.close(&key, cx);
            } else if !sessions::forget_one_before(horizon, cx) {
                return false;
            }
        }
        true
    }

    fn finish(&self, cx: &mut OperatorContext<'_>) -> bool {
        (0..EMIT_BATCH).all(|_| self.close_first(cx) || sessions::forget_one_before(i64::MAX, cx))
    }

    fn held_messages(&self, store: &OperatorStateStore) -> u64 {
        store.count_of(WINDOW)
    }
}
