//! Aggregates consecutive messages in memory, so that each window's state is updated only once.
//!
//! The state ends up as if the messages had been processed one by one. Those that are late or
//! invalid are left to that path.

use std::{
    borrow::Cow,
    collections::{BTreeMap, btree_map::Entry},
};

use hermod_language::internal::ShallowObject;
use hermod_sdk::{Message, SinkRecord, get_path, parse_json};
use serde_json::Value;

use super::{
    AggregateOperator,
    grid::WindowGrid,
    window::{GroupWindow, WindowContents},
};
use crate::graph::{
    operator::{ChannelClock, OperatorContext},
    read_timestamp,
    step::group::MessageGroup,
};

/// A run ends once it has this many windows (I9).
const WINDOWS_MAX: usize = 512;

/// The start, end and group of a window.
type WindowId = (i64, i64, Vec<u8>);

/// What one message adds to its windows.
struct Contribution {
    time_ms: i64,
    group: MessageGroup,
    contents: WindowContents,
}

/// Returns whether a path can only mean a top-level field.
pub(super) fn is_field_name(path: &str) -> bool {
    !path.is_empty() && path.chars().all(|c| c.is_alphanumeric() || c == '_')
}

impl AggregateOperator {
    /// Adds the leading records of one channel to their windows, and returns their number.
    pub(super) fn combine(
        &self,
        grid: &WindowGrid,
        records: &[SinkRecord],
        cx: &mut OperatorContext<'_>,
    ) -> usize {
        let first = records.first().map(|record| &record.message);
        let Some(mut channel) = first.and_then(|message| ChannelClock::load(message, cx)) else {
            return 0;
        };

        let mut partials = BTreeMap::<WindowId, WindowContents>::new();
        let mut count = 0;
        for SinkRecord { message, .. } in records {
            if partials.len() >= WINDOWS_MAX || !channel.carries(message, cx) {
                break;
            }
            let Some(added) = self.contribution(message, cx) else {
                break;
            };
            let windows = grid.windows_at(added.time_ms);
            let is_closed = |(_, end): &(i64, i64)| self.is_due(*end, channel.watermark());
            if windows.iter().any(is_closed) {
                break;
            }

            channel.record(added.time_ms, cx);
            for (start, end) in windows {
                self.adopt_spelling(start, end, &added.group, cx);
                match partials.entry((start, end, added.group.key.0.clone())) {
                    Entry::Occupied(entry) => {
                        self.aggregations.merge(entry.into_mut(), &added.contents);
                    }
                    Entry::Vacant(entry) => {
                        entry.insert(added.contents.clone());
                    }
                }
            }
            count += 1;
        }

        channel.store(cx);
        for ((start, end, ref group), contents) in partials {
            let window = GroupWindow { start, end, group };
            self.aggregations.add(window, &contents, cx);
        }
        count
    }

    /// Reads an ordinary message, if possible without parsing the fields that are not needed.
    fn contribution(&self, message: &Message, cx: &OperatorContext<'_>) -> Option<Contribution> {
        if message.table_event().is_some() {
            return None;
        }

        if self.reads_only_top_level
            && let Some(json) = message.payload.unparsed()
            && let Some(object) = ShallowObject::split(json)
        {
            let field = |name: &str| object.get(name).map(parse_field).map(Cow::Owned);
            return self.read_fields(message, field, cx);
        }

        let mut payload = message.payload.clone();
        let root = payload.value().ok()?;
        self.read_fields(message, |path| get_path(root, path).map(Cow::Borrowed), cx)
    }

    fn read_fields<'a>(
        &self,
        message: &Message,
        field: impl Fn(&str) -> Option<Cow<'a, Value>>,
        cx: &OperatorContext<'_>,
    ) -> Option<Contribution> {
        let time_ms = match &self.clock.time_path {
            Some(path) => read_timestamp(&*field(path)?, &self.clock.zone)?.as_millisecond(),
            None => message.event_time_ms.unwrap_or(message.ingest_time_ms),
        };
        let input = self.aggregations.input(message, time_ms, cx);
        let group = self.grouping.key_from(&field, input.nulls);
        let contents = self.aggregations.accumulate(&field, &input, &group).ok()?;

        Some(Contribution {
            time_ms,
            group,
            contents,
        })
    }
}

fn parse_field(json: &str) -> Value {
    let value = if json.starts_with(|c: char| c.is_ascii_digit()) {
        // This takes a third of the time.
        json.parse().map(Value::Number)
    } else {
        parse_json(json.as_bytes())
    };
    value.expect("the fields of a split object are valid JSON")
}
