//! The stored contents of open windows.

use hermod_sdk::{FieldPath, Message, TransformError};
use serde_json::Value;

use super::accumulator::{AggregateAccumulator, AggregationSpec};
use crate::graph::{
    numeral::DecimalMark,
    operator::{OperatorContext, StateDecoder, StateEncoder},
    step::group::{MessageGroup, MessageGroupKey},
};

/// State key prefix of open windows, which are ordered by their end.
pub(super) const WINDOW: u8 = 16;

/// One window of a group. Times are in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct GroupWindow<'a> {
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) group: &'a [u8],
}

impl<'a> GroupWindow<'a> {
    pub(super) fn key(self, kind: u8) -> Vec<u8> {
        StateEncoder::key(kind)
            .time(self.end)
            .time(self.start)
            .text(self.group)
            .into_bytes()
    }

    pub(super) fn from_key(key: &'a [u8]) -> Self {
        let mut reader = StateDecoder::for_key(key);
        Self {
            end: reader.time(),
            start: reader.time(),
            group: reader.text(),
        }
    }
}

/// What a window knows about its messages.
pub(super) struct WindowContents {
    /// The group's values as the result spells them, so that text stays text.
    pub(super) spelling: MessageGroupKey,
    /// One accumulator per aggregation.
    accumulators: Vec<AggregateAccumulator>,
}

impl WindowContents {
    /// Returns the decimal separator that is needed to read the results.
    pub(super) fn decimal_mark(&self) -> Option<DecimalMark> {
        self.accumulators
            .iter()
            .find_map(AggregateAccumulator::decimal_mark)
    }
}

/// The aggregations of a step.
pub(super) struct Aggregations(Vec<Aggregation>);

struct Aggregation {
    spec: AggregationSpec,
    to: FieldPath,
    /// Identifies the aggregation in the operator state.
    name: String,
}

impl Aggregations {
    pub(super) fn new(specs: Vec<AggregationSpec>) -> Self {
        let aggregations = specs.into_iter().map(|spec| Aggregation {
            to: FieldPath::new(&spec.to),
            name: spec.name(),
            spec,
        });
        Self(aggregations.collect())
    }

    /// Returns the contents of a window with a single message.
    pub(super) fn accumulate(
        &self,
        message: &mut Message,
        time_ms: i64,
        group: &MessageGroup,
    ) -> Result<WindowContents, TransformError> {
        let mark = DecimalMark::from_message(message);
        let root = message
            .payload
            .value()
            .map_err(|error| TransformError::new(error.to_string()))?;
        let accumulators = self
            .0
            .iter()
            .map(|aggregation| aggregation.spec.accumulate(root, time_ms, mark))
            .collect::<Result<_, _>>()?;

        Ok(WindowContents {
            spelling: group.as_spelled().clone(),
            accumulators,
        })
    }

    /// Adds to a window, and opens it if necessary.
    pub(super) fn add(
        &self,
        window: GroupWindow<'_>,
        added: &WindowContents,
        cx: &mut OperatorContext<'_>,
    ) {
        let key = window.key(WINDOW);
        let Some(entry) = cx.get(&key) else {
            return cx.put(&key, &self.encode(window, added));
        };

        let mut contents = self.decode(window, entry);
        for (index, aggregation) in self.0.iter().enumerate() {
            contents.accumulators[index]
                .merge(&added.accumulators[index], aggregation.spec.function);
        }
        // This prefers `7` to `"7"`, whichever arrives first.
        if added.spelling.0 > contents.spelling.0 {
            contents.spelling = added.spelling.clone();
        }
        cx.put(&key, &self.encode(window, &contents));
    }

    /// Removes a window and returns its contents.
    pub(super) fn take(
        &self,
        window: GroupWindow<'_>,
        cx: &mut OperatorContext<'_>,
    ) -> Option<WindowContents> {
        let key = window.key(WINDOW);
        let contents = self.decode(window, cx.get(&key)?);
        cx.remove(&key);
        Some(contents)
    }

    /// Moves the contents of a window, if it is open, into another.
    pub(super) fn transfer(
        &self,
        from: GroupWindow<'_>,
        to: GroupWindow<'_>,
        cx: &mut OperatorContext<'_>,
    ) {
        if let Some(contents) = self.take(from, cx) {
            self.add(to, &contents, cx);
        }
    }

    pub(super) fn write_results(&self, contents: WindowContents, root: &mut Value) {
        for (aggregation, accumulator) in self.0.iter().zip(contents.accumulators) {
            // A result whose path conflicts with a grouping field is omitted.
            drop(
                aggregation
                    .to
                    .set(root, aggregation.spec.result(accumulator)),
            );
        }
    }

    /// Encodes named accumulators. The spelling is stored as the name of an empty one, which earlier
    /// versions skip.
    fn encode(&self, window: GroupWindow<'_>, contents: &WindowContents) -> Vec<u8> {
        let mut writer = StateEncoder::default();
        for (aggregation, accumulator) in self.0.iter().zip(&contents.accumulators) {
            writer = accumulator.write(writer.text(aggregation.name.as_bytes()));
        }
        if contents.spelling.0 != window.group {
            writer = AggregateAccumulator::default().write(writer.text(&contents.spelling.0));
        }
        writer.into_bytes()
    }

    /// Decodes one accumulator per configured aggregation. Accumulators from earlier configurations
    /// are dropped, and new aggregations start empty.
    fn decode(&self, window: GroupWindow<'_>, entry: &[u8]) -> WindowContents {
        let mut reader = StateDecoder::new(entry);
        let mut stored = Vec::new();
        while !reader.is_empty() {
            stored.push((reader.text(), AggregateAccumulator::read(&mut reader)));
        }

        let spelling = match stored.last() {
            Some((name, _)) if name.starts_with(b"{") => *name,
            _ => window.group,
        };
        let accumulators = self.0.iter().map(|aggregation| {
            stored
                .iter()
                .position(|(name, _)| *name == aggregation.name.as_bytes())
                .map(|index| stored.swap_remove(index).1)
                .unwrap_or_default()
        });
        WindowContents {
            spelling: MessageGroupKey(spelling.to_vec()),
            accumulators: accumulators.collect(),
        }
    }
}
