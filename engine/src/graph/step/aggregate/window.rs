//! The stored contents of open windows.

use hermod_sdk::{FieldPath, Message, TransformError};
use serde_json::Value;

use super::{
    accumulator::{AggregateAccumulator, AggregateFunction, AggregationInput, AggregationSpec},
    fields::MessageFields,
};
use crate::graph::{
    numeral::DecimalMark,
    operator::{OperatorContext, StateDecoder, StateEncoder},
    step::group::{MessageGroup, MessageGroupKey},
    value::{CombinedDecimalMark, NullRule},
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
#[derive(Clone)]
pub(super) struct WindowContents {
    /// The group's values as the result spells them, so that text stays text.
    pub(super) spelling: MessageGroupKey,
    /// The decimal separator of the group's values.
    group_mark: Option<DecimalMark>,
    /// One accumulator per aggregation.
    accumulators: Vec<AggregateAccumulator>,
}

impl WindowContents {
    pub(super) fn new(
        group: &MessageGroup,
        group_mark: Option<DecimalMark>,
        accumulators: Vec<AggregateAccumulator>,
    ) -> Self {
        Self {
            spelling: group.as_spelled().clone(),
            group_mark,
            accumulators,
        }
    }

    /// Returns the decimal separator that is needed to read the results and the group's values.
    pub(super) fn decimal_mark(&self, group_values: &Value) -> CombinedDecimalMark {
        let mut combined = CombinedDecimalMark::default();
        combined.add(group_values, self.group_mark);
        for accumulator in &self.accumulators {
            accumulator.add_decimal_mark_to(&mut combined);
        }
        combined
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

    pub(super) fn input(
        &self,
        message: &Message,
        time_ms: i64,
        cx: &OperatorContext<'_>,
    ) -> AggregationInput {
        let has_ties = self.0.iter().any(|aggregation| {
            matches!(
                aggregation.spec.function,
                AggregateFunction::First | AggregateFunction::Last
            )
        });
        AggregationInput {
            time_ms,
            mark: DecimalMark::from_message(message),
            nulls: NullRule::from_message(message),
            channel: if has_ties {
                cx.channel_name(message)
            } else {
                Vec::new()
            },
        }
    }

    /// Replaces `accumulators` with those of a single message.
    pub(super) fn accumulate(
        &self,
        fields: MessageFields<'_>,
        input: &AggregationInput,
        accumulators: &mut Vec<AggregateAccumulator>,
    ) -> Result<(), TransformError> {
        accumulators.clear();
        for Aggregation { spec, .. } in &self.0 {
            accumulators.push(spec.accumulate(fields, input)?);
        }
        Ok(())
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
        self.merge(&mut contents, added);
        cx.put(&key, &self.encode(window, &contents));
    }

    /// Merges in the contents of messages that arrived later.
    pub(super) fn merge(&self, contents: &mut WindowContents, added: &WindowContents) {
        self.merge_accumulators(contents, &added.accumulators);
        contents.group_mark = DecimalMark::combine(contents.group_mark, added.group_mark);
        // This prefers `7` to `"7"`, whichever arrives first.
        if added.spelling.0 > contents.spelling.0 {
            contents.spelling = added.spelling.clone();
        }
    }

    /// Like [`merge`](Self::merge), if the window has already seen the group's spelling.
    pub(super) fn merge_accumulators(
        &self,
        contents: &mut WindowContents,
        added: &[AggregateAccumulator],
    ) {
        for (index, aggregation) in self.0.iter().enumerate() {
            contents.accumulators[index].merge(&added[index], aggregation.spec.function);
        }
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

    /// Encodes named accumulators. The group's decimal separator and spelling are stored as the names
    /// of empty ones.
    fn encode(&self, window: GroupWindow<'_>, contents: &WindowContents) -> Vec<u8> {
        let mut writer = StateEncoder::default();
        for (aggregation, accumulator) in self.0.iter().zip(&contents.accumulators) {
            writer = accumulator.write(writer.text(aggregation.name.as_bytes()));
        }
        if contents.group_mark.is_some() {
            let name = [DecimalMark::to_byte(contents.group_mark)];
            writer = AggregateAccumulator::default().write(writer.text(&name));
        }
        if contents.spelling.0 != window.group {
            writer = AggregateAccumulator::default().write(writer.text(&contents.spelling.0));
        }
        writer.into_bytes()
    }

    /// Decodes one accumulator per configured aggregation. Accumulators from earlier configurations
    /// are dropped, and new aggregations start empty.
    fn decode(&self, window: GroupWindow<'_>, entry: &[u8]) -> WindowContents {
        let mut accumulators = vec![AggregateAccumulator::default(); self.0.len()];
        let mut spelling = window.group;
        let mut group_mark = None;

        let mut reader = StateDecoder::new(entry);
        while !reader.is_empty() {
            let name = reader.text();
            let stored = AggregateAccumulator::read(&mut reader);
            match name {
                [byte] => group_mark = DecimalMark::from_byte(*byte),
                [b'{', ..] => spelling = name,
                _ => {
                    // An aggregation that is configured twice is stored twice.
                    let slot = self
                        .0
                        .iter()
                        .zip(&mut accumulators)
                        .find(|(aggregation, slot)| {
                            slot.is_empty() && aggregation.name.as_bytes() == name
                        });
                    if let Some((_, slot)) = slot {
                        *slot = stored;
                    }
                }
            }
        }

        WindowContents {
            spelling: MessageGroupKey(spelling.to_vec()),
            group_mark,
            accumulators,
        }
    }
}
