//! How steps read a value as a key or as a number, whatever format it arrived in.

use std::borrow::Cow;

use hermod_sdk::{Decimal, Message, MessageMetadata, TransformError};
use serde_json::Value;

use super::{
    numeral::{DecimalMark, NumericText},
    operator::ExactDecimal,
};

/// Why a value cannot be read as a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NumberError {
    #[error("is not a number")]
    NotNumeric,
    #[error(
        "has a mark that may separate decimals or thousands. Set `decimal_comma` on the source, or \
         `convert` the field before combining sources that differ in it"
    )]
    Ambiguous,
    #[error("has more than {} digits", Decimal::DIGITS_MAX)]
    TooLong,
}

impl NumberError {
    /// Returns the failure of a message that has the value at `path`.
    pub(super) fn at(self, path: &str) -> TransformError {
        TransformError::new(format!("`{path}` {self}"))
    }
}

/// Returns the JSON text that stands for a value in a key, or `None` if that is the value's own.
///
/// Equal numbers are the same key. Text is the same key as a number or a boolean only in its
/// canonical spelling, because `007` is more likely an identifier than the number 7. The order of an
/// object's fields does not matter.
pub(super) fn canonical_key(value: &Value) -> Option<String> {
    match value {
        Value::Number(number) if number.is_u64() => None,
        Value::Number(number) => Decimal::parse(number.as_str())?
            .canonical()
            .filter(|canonical| canonical != number.as_str()),
        Value::String(text) if text == "true" || text == "false" => Some(text.clone()),
        Value::String(text) => Decimal::parse(text)?
            .canonical()
            .filter(|canonical| canonical == text),
        Value::Array(_) | Value::Object(_) => {
            let spelling = value.to_string();
            let mut sorted = value.clone();
            sorted.sort_all_objects();
            let canonical = sorted.to_string();
            (canonical != spelling).then_some(canonical)
        }
        _ => None,
    }
}

/// Finds the decimal separator of a message that is assembled from several inputs. Only those with
/// text such as `1.000` count.
#[derive(Default)]
pub(super) struct CombinedDecimalMark {
    is_needed: bool,
    mark: Option<DecimalMark>,
}

impl CombinedDecimalMark {
    /// Prepares for adding a value to a payload. Each comes with its own separator.
    pub(super) fn of_pair(
        payload: (&Value, Option<DecimalMark>),
        added: (&Value, Option<DecimalMark>),
    ) -> Self {
        let mut combined = Self::default();
        if payload.1 != added.1 {
            combined.add(payload.0, payload.1);
            combined.add(added.0, added.1);
        }
        combined
    }

    pub(super) fn add(&mut self, value: &Value, mark: Option<DecimalMark>) {
        if !depends_on_decimal_mark(value) {
            return;
        }
        self.mark = if self.is_needed {
            DecimalMark::combine(self.mark, mark)
        } else {
            mark
        };
        self.is_needed = true;
    }

    pub(super) fn record(&self, message: &mut Message) {
        if self.is_needed {
            DecimalMark::record(self.mark, message);
        }
    }
}

/// Which values of a message are SQL's `NULL`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct NullRule {
    /// As in PostgreSQL's `COPY`, an unquoted empty CSV field is null. In JSON, `""` is a value.
    includes_empty_text: bool,
}

impl NullRule {
    pub(super) fn from_message(message: &Message) -> Self {
        Self {
            includes_empty_text: message
                .metadata
                .get(MessageMetadata::CSV_EMPTY_FIELDS)
                .is_some(),
        }
    }

    pub(super) fn is_null(self, value: &Value) -> bool {
        value.is_null() || (self.includes_empty_text && value.as_str().is_some_and(str::is_empty))
    }
}

/// Returns whether a value contains text such as `1.000`, whose number depends on the decimal separator.
fn depends_on_decimal_mark(value: &Value) -> bool {
    match value {
        Value::String(text) => {
            text.contains(['.', ','])
                && matches!(
                    NumericText::parse(text, Some(DecimalMark::Mixed)),
                    Some(NumericText::Ambiguous(_))
                )
        }
        Value::Array(items) => items.iter().any(depends_on_decimal_mark),
        Value::Object(fields) => fields.values().any(depends_on_decimal_mark),
        _ => false,
    }
}

/// Reads a number, or text that spells one, and returns it in the syntax of [`Decimal::parse`].
pub(super) fn read_number(
    value: &Value,
    mark: Option<DecimalMark>,
) -> Result<Cow<'_, str>, NumberError> {
    match value {
        Value::Number(number) => Ok(Cow::Borrowed(number.as_str())),
        Value::String(text) => match NumericText::parse(text, mark) {
            Some(NumericText::Unambiguous(number)) if Decimal::parse(&number).is_some() => {
                Ok(number)
            }
            Some(NumericText::Ambiguous(_)) => Err(NumberError::Ambiguous),
            _ => Err(NumberError::NotNumeric),
        },
        _ => Err(NumberError::NotNumeric),
    }
}

/// Reads a term of a sum. Returns `None` for `null` and for an empty cell.
pub(super) fn read_summand(
    value: &Value,
    mark: Option<DecimalMark>,
) -> Result<Option<ExactDecimal>, NumberError> {
    if value.is_null() || is_blank(value) {
        return Ok(None);
    }
    ExactDecimal::parse(&read_number(value, mark)?)
        .map(Some)
        .ok_or(NumberError::TooLong)
}

/// Returns whether a value is text without content, which is how CSV writes a missing number.
pub(super) fn is_blank(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use hermod_sdk::parse_json;

    use super::*;

    #[test]
    fn text_matches_a_number_only_in_its_canonical_spelling() {
        for (json, key) in [
            ("7.0", "7"),
            ("70e-1", "7"),
            ("1e3", "1000"),
            ("-0.0", "0"),
            ("-0.050", "-0.05"),
            (r#""7""#, "7"),
            (r#""-12.5""#, "-12.5"),
            (r#""true""#, "true"),
            (r#""007""#, r#""007""#),
            (r#""7.0""#, r#""7.0""#),
            (r#"" 7""#, r#"" 7""#),
            (r#""1e3""#, r#""1e3""#),
            (r#""null""#, r#""null""#),
        ] {
            let value = parse_json(json.as_bytes()).unwrap();
            assert_eq!(canonical_key(&value).as_deref().unwrap_or(json), key);
        }
    }

    #[test]
    fn field_order_does_not_matter_in_a_key() {
        let key = |json: &str| canonical_key(&parse_json(json.as_bytes()).unwrap());
        let sorted = r#"{"a":[{"x":1,"y":2}],"b":2}"#;
        assert_eq!(key(r#"{"b":2,"a":[{"y":2,"x":1}]}"#).unwrap(), sorted);
        assert_eq!(key(sorted), None);
    }

    #[test]
    fn i12_text_without_digits_is_not_zero() {
        for text in ["", ".", "-", "€", "e5"] {
            assert_eq!(
                read_number(&text.into(), None),
                Err(NumberError::NotNumeric)
            );
        }
    }

    #[test]
    fn i12_mixed_marks_reject_only_ambiguous_text() {
        let mixed = Some(DecimalMark::Mixed);
        for text in ["1.000", "1,000"] {
            assert_eq!(
                read_number(&text.into(), mixed),
                Err(NumberError::Ambiguous)
            );
        }
        for text in ["1.5", "1,5"] {
            assert_eq!(read_number(&text.into(), mixed).unwrap(), "1.5");
        }
    }
}
