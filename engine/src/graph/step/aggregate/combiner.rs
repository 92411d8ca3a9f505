//! Aggregates consecutive messages in memory, so that each window's state is updated only once.
//!
//! The state ends up as if the messages had been processed one by one. Those that are late or
//! invalid are left to that path.

use std::collections::{BTreeMap, HashMap};

use hermod_language::internal::ShallowObject;
use hermod_sdk::{Message, SinkRecord};

use super::{
    AggregateOperator,
    accumulator::{AggregateAccumulator, AggregationInput},
    fields::MessageFields,
    grid::WindowGrid,
    window::{GroupWindow, WindowContents},
};
use crate::graph::{
    numeral::DecimalMark,
    operator::{ChannelClock, OperatorContext},
    read_timestamp,
    timestamp::read_plain_unix_ms,
    value::NullRule,
};

/// A run ends once it has this many windows (I9).
const WINDOWS_MAX: usize = 512;

/// The start, end and group of a window.
type WindowId = (i64, i64, Vec<u8>);

impl AggregateOperator {
    /// Adds the leading records of one channel to their windows, and returns their number.
    pub(super) fn combine(
        &self,
        grid: &WindowGrid,
        records: &[SinkRecord],
        cx: &mut OperatorContext<'_>,
    ) -> usize {
        let first = records.first().map(|record| &record.message);
        let Some(channel) = first.and_then(|message| ChannelClock::load(&self.clock, message, cx))
        else {
            return 0;
        };

        let mut run = MessageRun {
            operator: self,
            grid,
            channel,
            partials: Vec::new(),
            indexes: BTreeMap::new(),
            placements: HashMap::new(),
            windows: Vec::new(),
            group_json: Vec::new(),
            accumulators: Vec::new(),
        };
        let count = records
            .iter()
            .map_while(|record| run.add(&record.message, cx))
            .count();
        run.store(cx);
        count
    }
}

/// Consecutive messages of one channel.
struct MessageRun<'a> {
    operator: &'a AggregateOperator,
    grid: &'a WindowGrid,
    channel: ChannelClock<'a>,
    /// What the messages add to each window.
    partials: Vec<WindowContents>,
    /// The index of each window in `partials`.
    indexes: BTreeMap<WindowId, usize>,
    /// By the JSON of the grouping fields, which is much cheaper to get than the group's key.
    placements: HashMap<Vec<u8>, GroupPlacement>,
    // These belong to the current message, and are kept to reuse their allocations.
    windows: Vec<(i64, i64)>,
    group_json: Vec<u8>,
    accumulators: Vec<AggregateAccumulator>,
}

/// The partial results that a group's latest message went into, and what else determined them.
struct GroupPlacement {
    indexes: Vec<usize>,
    windows: Vec<(i64, i64)>,
    mark: Option<DecimalMark>,
    nulls: NullRule,
}

impl MessageRun<'_> {
    /// Adds a message. Returns `None`, without any effect, if the run must end before it.
    fn add(&mut self, message: &Message, cx: &mut OperatorContext<'_>) -> Option<()> {
        if self.partials.len() >= WINDOWS_MAX
            || message.table_event().is_some()
            || !self.channel.carries(message, cx)
        {
            return None;
        }

        if self.operator.reads_only_top_level
            && let Some(json) = message.payload.unparsed()
            && let Some(object) = ShallowObject::split(json)
        {
            return self.add_fields(message, MessageFields::Split(&object), cx);
        }

        let mut payload = message.payload.clone();
        self.add_fields(message, MessageFields::Parsed(payload.value().ok()?), cx)
    }

    fn add_fields(
        &mut self,
        message: &Message,
        fields: MessageFields<'_>,
        cx: &mut OperatorContext<'_>,
    ) -> Option<()> {
        let operator = self.operator;
        let time_ms = self.event_time(message, fields)?;
        self.grid.move_to(time_ms, &mut self.windows);
        let watermark = self.channel.watermark();
        if self
            .windows
            .iter()
            .any(|(_, end)| operator.is_due(*end, watermark))
        {
            return None;
        }

        let aggregations = &operator.aggregations;
        let input = aggregations.input(message, time_ms, cx);
        aggregations
            .accumulate(fields, &input, &mut self.accumulators)
            .ok()?;
        self.channel.record(time_ms, cx);

        self.group_json.clear();
        for path in operator.grouping.paths() {
            fields.write_json(path, &mut self.group_json);
            self.group_json.push(b',');
        }

        if let Some(placement) = self.placements.get(&self.group_json)
            && placement.windows == self.windows
            && placement.mark == input.mark
            && placement.nulls == input.nulls
        {
            for index in &placement.indexes {
                aggregations.merge_accumulators(&mut self.partials[*index], &self.accumulators);
            }
        } else {
            self.place(fields, &input, self.windows.clone(), cx);
        }
        Some(())
    }

    fn event_time(&self, message: &Message, fields: MessageFields<'_>) -> Option<i64> {
        let clock = &self.operator.clock;
        let Some(path) = &clock.time_path else {
            return Some(message.event_time_ms.unwrap_or(message.ingest_time_ms));
        };

        fields
            .number(path)
            .and_then(read_plain_unix_ms)
            .or_else(|| Some(read_timestamp(&*fields.value(path)?, &clock.zone)?.as_millisecond()))
    }

    /// Adds the current message to its windows, and remembers them for the group's next one.
    fn place(
        &mut self,
        fields: MessageFields<'_>,
        input: &AggregationInput,
        windows: Vec<(i64, i64)>,
        cx: &mut OperatorContext<'_>,
    ) {
        let operator = self.operator;
        let group = operator
            .grouping
            .key_from(|path| fields.value(path), input.nulls);
        let added = WindowContents::new(&group, input.mark, std::mem::take(&mut self.accumulators));

        let mut indexes = Vec::with_capacity(windows.len());
        for &(start, end) in &windows {
            operator.adopt_spelling(start, end, &group, cx);
            let index = *self
                .indexes
                .entry((start, end, group.key.0.clone()))
                .or_insert(self.partials.len());
            match self.partials.get_mut(index) {
                Some(contents) => operator.aggregations.merge(contents, &added),
                None => self.partials.push(added.clone()),
            }
            indexes.push(index);
        }

        let placement = GroupPlacement {
            indexes,
            windows,
            mark: input.mark,
            nulls: input.nulls,
        };
        self.placements.insert(self.group_json.clone(), placement);
    }

    fn store(self, cx: &mut OperatorContext<'_>) {
        self.channel.store(cx);
        for ((start, end, ref group), index) in self.indexes {
            let window = GroupWindow { start, end, group };
            self.operator
                .aggregations
                .add(window, &self.partials[index], cx);
        }
    }
}
