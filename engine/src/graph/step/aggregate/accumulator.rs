//! Aggregation functions and their accumulators.

use std::cmp::Ordering;

use hermod_sdk::{Decimal, TransformError, parse_number, parse_stored_json};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{super::group::digest, fields::MessageFields};
use crate::graph::{
    numeral::DecimalMark,
    operator::{ExactDecimal, StateDecoder, StateEncoder},
    value::{CombinedDecimalMark, NullRule, NumberError, is_blank, read_number, read_summand},
};

/// An aggregation function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Function")]
pub(super) enum AggregateFunction {
    /// The number of messages or, with `field`, the number that have a value in that field.
    Count,
    /// The exact sum.
    Sum,
    /// The smallest number, or the lexicographically first string.
    Min,
    /// The largest number, or the lexicographically last string.
    Max,
    /// The sum divided by the count.
    Average,
    /// The value from the message with the earliest event time.
    First,
    /// The value from the message with the latest event time.
    Last,
}

/// An aggregation to compute.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Measure")]
pub(super) struct AggregationSpec {
    /// The aggregation function.
    pub(super) function: AggregateFunction,
    /// Path of the input field. Optional for `count`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) field: Option<String>,
    /// Path of the field to write the result to.
    #[schemars(length(min = 1))]
    pub(super) to: String,
}

/// The intermediate state of one aggregation.
#[derive(Clone, Debug, Default)]
pub(super) struct AggregateAccumulator {
    count: u64,
    sum: ExactDecimal,
    selected: Option<SelectedValue>,
}

/// The value that `min`, `max`, `first` or `last` has chosen so far.
#[derive(Clone, Debug)]
struct SelectedValue {
    time_ms: i64,
    value: Value,
    /// The decimal separator of the message that it came from.
    mark: Option<DecimalMark>,
    /// Its source and partition. They break ties in time, so that the order of reading does not.
    channel: Vec<u8>,
}

/// What aggregations need to know about a message besides its payload.
pub(super) struct AggregationInput {
    pub(super) time_ms: i64,
    pub(super) mark: Option<DecimalMark>,
    pub(super) nulls: NullRule,
    pub(super) channel: Vec<u8>,
}

/// The stored tag if no value is selected. Otherwise the tag is the value's decimal separator.
const NO_VALUE: u8 = 0;

/// Set in the tag if the value is followed by its channel.
const HAS_CHANNEL: u8 = 16;

impl AggregateAccumulator {
    pub(super) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(super) fn read(reader: &mut StateDecoder<'_>) -> Self {
        let count = reader.time() as u64;
        let sum = ExactDecimal::read(reader);
        let tag = reader.byte();
        let selected = (tag != NO_VALUE).then(|| SelectedValue {
            time_ms: reader.time(),
            value: parse_stored_json(reader.text()).unwrap_or_default(),
            mark: DecimalMark::from_byte(tag & !HAS_CHANNEL),
            channel: if tag & HAS_CHANNEL == 0 {
                Vec::new()
            } else {
                reader.text().to_vec()
            },
        });
        Self {
            count,
            sum,
            selected,
        }
    }

    pub(super) fn write(&self, writer: StateEncoder) -> StateEncoder {
        let writer = self.sum.write(writer.time(self.count as i64));
        let Some(selected) = &self.selected else {
            return writer.byte(NO_VALUE);
        };
        writer
            .byte(DecimalMark::to_byte(selected.mark) | HAS_CHANNEL)
            .time(selected.time_ms)
            .text(selected.value.to_string().as_bytes())
            .text(&selected.channel)
    }

    pub(super) fn add_decimal_mark_to(&self, combined: &mut CombinedDecimalMark) {
        if let Some(selected) = &self.selected {
            combined.add(&selected.value, selected.mark);
        }
    }

    /// Merges in the accumulator of messages that arrived later.
    pub(super) fn merge(&mut self, other: &Self, function: AggregateFunction) {
        self.count += other.count;
        self.sum.add(&other.sum);

        let Some(candidate) = &other.selected else {
            return;
        };
        let replaces = self.selected.as_ref().is_none_or(|current| match function {
            AggregateFunction::Min => candidate.compare(current).is_lt(),
            // An empty cell is text, but must not outrank the numbers in its column.
            AggregateFunction::Max => is_blank(&current.value)
                .cmp(&is_blank(&candidate.value))
                .then_with(|| candidate.compare(current))
                .is_gt(),
            AggregateFunction::First => candidate.rank() < current.rank(),
            _ => candidate.rank() >= current.rank(),
        });
        if replaces {
            self.selected = Some(candidate.clone());
        }
    }
}

impl SelectedValue {
    fn rank(&self) -> (i64, &[u8]) {
        (self.time_ms, &self.channel)
    }

    /// Orders what reads as a number by value, followed by other text in lexicographic order.
    fn compare(&self, other: &Self) -> Ordering {
        let own_number = read_number(&self.value, self.mark).ok();
        let other_number = read_number(&other.value, other.mark).ok();
        let by_number = match (
            own_number.as_deref().and_then(Decimal::parse),
            other_number.as_deref().and_then(Decimal::parse),
        ) {
            (Some(own), Some(other)) => own.compare(&other),
            (own, other) => own.is_none().cmp(&other.is_none()),
        };
        // Equal numbers are ordered by spelling, so that the order of arrival does not matter.
        by_number
            .then_with(|| self.value.as_str().cmp(&other.value.as_str()))
            .then_with(|| own_number.cmp(&other_number))
    }
}

impl AggregationSpec {
    /// Returns an identifier for the aggregation that is independent of its output path.
    pub(super) fn name(&self) -> String {
        let mut name = digest(json!([self.function, self.field]).to_string().as_bytes());
        name.truncate(8);
        name
    }

    /// Returns an accumulator for a single message.
    pub(super) fn accumulate(
        &self,
        fields: MessageFields<'_>,
        input: &AggregationInput,
    ) -> Result<AggregateAccumulator, TransformError> {
        let mut accumulator = AggregateAccumulator::default();
        let Some(field) = &self.field else {
            accumulator.count = 1;
            return Ok(accumulator);
        };
        if matches!(
            self.function,
            AggregateFunction::Sum | AggregateFunction::Average
        ) && let Some(summand) = fields.number(field).and_then(ExactDecimal::parse)
        {
            accumulator.count = 1;
            accumulator.sum = summand;
            return Ok(accumulator);
        }

        let value = fields.value(field);
        let Some(value) = value.as_deref().filter(|value| !input.nulls.is_null(value)) else {
            return Ok(accumulator);
        };

        match self.function {
            AggregateFunction::Count => {}
            AggregateFunction::Sum | AggregateFunction::Average => {
                match read_summand(value, input.mark).map_err(|error| error.at(field))? {
                    Some(summand) => accumulator.sum = summand,
                    None => return Ok(accumulator),
                }
            }
            AggregateFunction::Min | AggregateFunction::Max
                if !value.is_number() && !value.is_string() =>
            {
                let message = format!("`{field}` is not a number or a string");
                return Err(TransformError::new(message));
            }
            AggregateFunction::Min | AggregateFunction::Max
                if read_number(value, input.mark) == Err(NumberError::Ambiguous) =>
            {
                return Err(NumberError::Ambiguous.at(field));
            }
            AggregateFunction::Min
            | AggregateFunction::Max
            | AggregateFunction::First
            | AggregateFunction::Last => {
                accumulator.selected = Some(SelectedValue {
                    time_ms: input.time_ms,
                    value: value.clone(),
                    mark: input.mark,
                    channel: input.channel.clone(),
                });
            }
        }
        accumulator.count = 1;
        Ok(accumulator)
    }

    /// Returns the result.
    pub(super) fn result(&self, accumulator: AggregateAccumulator) -> Value {
        let number = |text: String| parse_number(&text).map_or(Value::Null, Value::Number);
        match self.function {
            AggregateFunction::Count => Value::from(accumulator.count),
            _ if accumulator.count == 0 => Value::Null,
            AggregateFunction::Sum => number(accumulator.sum.to_text()),
            AggregateFunction::Average => {
                number(accumulator.sum.divide(accumulator.count).to_text())
            }
            _ => accumulator
                .selected
                .map_or(Value::Null, |selected| selected.value),
        }
    }
}
