//! Aggregation functions and their accumulators.

use std::cmp::Ordering;

use hermod_sdk::{TransformError, get_path, parse_number, parse_stored_json};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::super::group::digest;
use crate::graph::operator::{ExactDecimal, StateDecoder, StateEncoder};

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
    #[serde(alias = "avg")]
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
#[derive(Clone, Debug, PartialEq)]
pub(super) struct AggregateAccumulator {
    count: u64,
    sum: ExactDecimal,
    /// The currently selected value and its event time.
    value: Option<(i64, Value)>,
}

impl AggregateAccumulator {
    pub(super) const EMPTY: Self = Self {
        count: 0,
        sum: ExactDecimal::ZERO,
        value: None,
    };

    pub(super) fn read(reader: &mut StateDecoder<'_>) -> Self {
        let count = reader.time() as u64;
        let sum = ExactDecimal::new(reader.amount(), reader.byte());
        let has_value = reader.byte() != 0;
        let value = has_value.then(|| {
            let time_ms = reader.time();
            (
                time_ms,
                parse_stored_json(reader.text()).unwrap_or_default(),
            )
        });
        Self { count, sum, value }
    }

    pub(super) fn write(&self, writer: StateEncoder) -> StateEncoder {
        let (units, scale) = self.sum.parts();
        let writer = writer.time(self.count as i64).amount(units).byte(scale);
        match &self.value {
            None => writer.byte(0),
            Some((time_ms, value)) => {
                let text = value.to_string();
                writer.byte(1).time(*time_ms).text(text.as_bytes())
            }
        }
    }

    /// Merges in another accumulator of the same aggregation.
    pub(super) fn merge(
        &mut self,
        other: Self,
        aggregation: &AggregationSpec,
    ) -> Result<(), TransformError> {
        self.count += other.count;
        self.sum = self.sum.checked_add(other.sum).ok_or_else(|| {
            TransformError::new(format!("`{}` would exceed 38 digits", aggregation.to))
        })?;
        let Some((time_ms, value)) = other.value else {
            return Ok(());
        };
        let replaces = match &self.value {
            None => true,
            Some((current_ms, current)) => match aggregation.function {
                AggregateFunction::Min => compare(&value, current) == Ordering::Less,
                AggregateFunction::Max => compare(&value, current) == Ordering::Greater,
                AggregateFunction::First => time_ms < *current_ms,
                _ => time_ms >= *current_ms,
            },
        };
        if replaces {
            self.value = Some((time_ms, value));
        }
        Ok(())
    }
}

/// Orders numbers by value, followed by strings in lexicographic order.
fn compare(a: &Value, b: &Value) -> Ordering {
    let to_decimal = |value: &Value| ExactDecimal::parse(value.as_number()?.as_str());
    match (to_decimal(a), to_decimal(b)) {
        (Some(a), Some(b)) => a.compare(b),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (None, None) => a.as_str().cmp(&b.as_str()),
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
        root: &Value,
        time_ms: i64,
    ) -> Result<AggregateAccumulator, TransformError> {
        let field_value = self.field.as_deref().map(|path| get_path(root, path));
        let value = match field_value {
            None if self.function == AggregateFunction::Count => {
                return Ok(AggregateAccumulator {
                    count: 1,
                    ..AggregateAccumulator::EMPTY
                });
            }
            None | Some(None | Some(Value::Null)) => return Ok(AggregateAccumulator::EMPTY),
            Some(Some(value)) => value,
        };
        let mut accumulator = AggregateAccumulator {
            count: 1,
            ..AggregateAccumulator::EMPTY
        };
        let field = self.field.as_deref().unwrap_or_default();
        match self.function {
            AggregateFunction::Count => {}
            AggregateFunction::Sum | AggregateFunction::Average => {
                let amount = match value {
                    Value::Number(number) => ExactDecimal::parse(number.as_str()),
                    // Databases and money types encode decimals as strings.
                    Value::String(text) => parse_number(text.trim())
                        .and_then(|number| ExactDecimal::parse(number.as_str())),
                    _ => None,
                };
                accumulator.sum = amount.ok_or_else(|| {
                    TransformError::new(format!("`{field}` is not a number of at most 38 digits"))
                })?;
            }
            AggregateFunction::Min | AggregateFunction::Max
                if !value.is_number() && !value.is_string() =>
            {
                let message = format!("`{field}` is not a number or a string");
                return Err(TransformError::new(message));
            }
            AggregateFunction::Min
            | AggregateFunction::Max
            | AggregateFunction::First
            | AggregateFunction::Last => {
                accumulator.value = Some((time_ms, value.clone()));
            }
        }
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
            _ => accumulator.value.map_or(Value::Null, |(_, value)| value),
        }
    }
}
