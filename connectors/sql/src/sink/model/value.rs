//! Cells extracted from messages, and their conversion to SQL values.

use std::borrow::Cow;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_sdk::ColumnKind;

use super::{table::SqlTableColumn, timestamp};

/// A message's raw value for one column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlRowCell<'a> {
    /// No value. The column is left unchanged.
    Absent,
    /// NULL.
    Null,
    /// A JSON value, as raw text.
    Json(&'a str),
    /// A JSON value, as raw text, whose strings are base64-encoded bytes.
    Base64(&'a str),
    /// A value from a JSON column, as raw text. A string includes its quotes.
    Document(&'a str),
    /// A JSON string, as raw text, whose contents are the value if they are valid JSON.
    QuotedDocument(&'a str),
    /// Text.
    Text(&'a str),
    /// Raw bytes.
    Bytes(&'a [u8]),
    /// A timestamp in milliseconds since the Unix epoch.
    Time(i64),
}

/// A value that can be passed to a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SqlParameterValue<'a> {
    /// SQL NULL.
    Null,
    /// A boolean.
    Boolean(bool),
    /// The number's original text, so that it never passes through a float.
    Number(&'a str),
    /// A string.
    Text(Cow<'a, str>),
    /// Binary data.
    Bytes(Cow<'a, [u8]>),
    /// A JSON document, as text.
    Json(Cow<'a, str>),
}

impl<'a> SqlRowCell<'a> {
    /// The JSON null. In the old row of a change it also stands for NULL, because the two look
    /// the same there.
    pub const JSON_NULL: Self = Self::Document("null");

    /// Creates the cell for a payload's value, given the type of its source column.
    pub fn from_json(text: &'a str, kind: ColumnKind) -> Self {
        match (text, kind) {
            ("null", _) => Self::Null,
            (text, ColumnKind::Bytes) => Self::Base64(text),
            (text, ColumnKind::Json) => Self::Document(text),
            (text, _) => Self::Json(text),
        }
    }

    /// Converts the cell to a value for the column, or returns the reason it cannot be converted.
    pub fn value(self, column: &SqlTableColumn) -> Result<SqlParameterValue<'a>, String> {
        let name = &column.spec.name;
        let is_json = column.spec.kind == ColumnKind::Json;
        let (text, is_base64) = match self {
            SqlRowCell::Absent | SqlRowCell::Null => return Ok(SqlParameterValue::Null),
            SqlRowCell::Text(text) if is_json => {
                return Ok(SqlParameterValue::Json(
                    serde_json::Value::from(text).to_string().into(),
                ));
            }
            SqlRowCell::Text(text) => return Ok(SqlParameterValue::Text(text.into())),
            SqlRowCell::Time(ms) => {
                return Ok(SqlParameterValue::Text(timestamp::format_millis(ms).into()));
            }
            SqlRowCell::Bytes(bytes) if column.spec.kind == ColumnKind::Bytes => {
                return Ok(SqlParameterValue::Bytes(bytes.into()));
            }
            SqlRowCell::Bytes(bytes) if is_json => {
                let document = serde_json::from_slice::<&serde_json::value::RawValue>(bytes);
                let document = document.map_err(|_| {
                    format!("the payload is not valid JSON, which column `{name}` requires")
                })?;
                return Ok(SqlParameterValue::Json(document.get().into()));
            }
            SqlRowCell::Bytes(bytes) => {
                let text = std::str::from_utf8(bytes).map_err(|_| {
                    format!("the value for column `{name}` is not valid UTF-8; use a binary column")
                })?;
                return Ok(SqlParameterValue::Text(text.into()));
            }
            SqlRowCell::Document(text) => return Ok(SqlParameterValue::Json(text.into())),
            SqlRowCell::QuotedDocument(text) => {
                return Ok(SqlParameterValue::Json(quoted_document(text)));
            }
            SqlRowCell::Json(text) => (text, false),
            SqlRowCell::Base64(text) => (text, true),
        };
        if is_json {
            return Ok(SqlParameterValue::Json(text.into()));
        }
        Ok(match text.as_bytes().first() {
            Some(b'"') => {
                let text = unquoted(text);
                match column.spec.kind {
                    ColumnKind::Bytes if is_base64 => {
                        let bytes = STANDARD.decode(&*text);
                        let bytes = bytes.map_err(|_| {
                            format!("the value for column `{name}` is not valid base64")
                        })?;
                        SqlParameterValue::Bytes(bytes.into())
                    }
                    ColumnKind::Bytes => SqlParameterValue::Bytes(match text {
                        Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                        Cow::Owned(text) => Cow::Owned(text.into_bytes()),
                    }),
                    _ => SqlParameterValue::Text(text),
                }
            }
            Some(b't') => SqlParameterValue::Boolean(true),
            Some(b'f') => SqlParameterValue::Boolean(false),
            // A JSON null in a non-JSON column.
            Some(b'n') | None => SqlParameterValue::Null,
            Some(b'{' | b'[') => SqlParameterValue::Json(text.into()),
            Some(_) => SqlParameterValue::Number(text),
        })
    }

    /// Appends the bytes that identify this cell in a key.
    pub(crate) fn add_to_key(self, key: &mut Vec<u8>) {
        match self {
            SqlRowCell::Absent | SqlRowCell::Null => {}
            SqlRowCell::Json(text) | SqlRowCell::Base64(text) if text.starts_with('"') => {
                key.extend_from_slice(unquoted(text).as_bytes());
            }
            SqlRowCell::Json(text)
            | SqlRowCell::Base64(text)
            | SqlRowCell::Document(text)
            | SqlRowCell::QuotedDocument(text)
            | SqlRowCell::Text(text) => {
                key.extend_from_slice(text.as_bytes());
            }
            SqlRowCell::Bytes(bytes) => key.extend_from_slice(bytes),
            SqlRowCell::Time(ms) => key.extend_from_slice(&ms.to_be_bytes()),
        }
        key.push(0);
    }
}

/// Returns the unescaped contents of a JSON string.
pub(crate) fn unquoted(text: &str) -> Cow<'_, str> {
    let contents = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    match contents {
        Some(contents) if !contents.contains('\\') => Cow::Borrowed(contents),
        // The text was already parsed as JSON, so it is a valid string.
        _ => Cow::Owned(serde_json::from_str(text).unwrap_or_default()),
    }
}

/// Returns the document that a JSON string contains, or else the string itself.
pub(crate) fn quoted_document(text: &str) -> Cow<'_, str> {
    let contents = unquoted(text);
    if serde_json::from_str::<&serde_json::value::RawValue>(&contents).is_ok() {
        contents
    } else {
        Cow::Borrowed(text)
    }
}

/// Rewrites an integral number such as `5.0` or `1e3` as an integer literal. Other numbers are
/// returned unchanged.
pub fn integer_literal(number: &str) -> Cow<'_, str> {
    /// Number of digits that an `f64` represents exactly.
    const EXACT_MAX: usize = 15;
    if !number
        .bytes()
        .any(|byte| matches!(byte, b'.' | b'e' | b'E'))
    {
        return Cow::Borrowed(number);
    }
    let value = number
        .parse::<f64>()
        .ok()
        .filter(|value| number.len() <= EXACT_MAX && value.fract() == 0.0 && value.abs() < 1e15);
    match value {
        Some(value) => Cow::Owned(format!("{value:.0}")),
        None => Cow::Borrowed(number),
    }
}

/// Returns whether the text is a number with a fractional part, like `1.7` and `15e-1` but unlike
/// `5.0` and `1.5e1`.
pub fn has_fraction(text: &str) -> bool {
    if text.parse::<f64>().is_err() {
        return false;
    }
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (integer, fraction) = number.split_once('.').unwrap_or((number, ""));
    // Saturate an exponent that overflows.
    let saturated = if exponent.starts_with('-') {
        i32::MIN
    } else {
        i32::MAX
    };
    let exponent = i64::from(exponent.parse::<i32>().unwrap_or(saturated));
    let fraction = fraction.trim_end_matches('0');
    let last_digit_exponent = if fraction.is_empty() {
        let digits = integer.trim_start_matches(['+', '-', '0']);
        if digits.is_empty() {
            return false;
        }
        (digits.len() - digits.trim_end_matches('0').len()) as i64
    } else {
        -(fraction.len() as i64)
    };
    last_digit_exponent + exponent < 0
}

/// Rejects text that is too long for its column. The error includes the required length.
pub fn check_length(text: &str, column: &SqlTableColumn) -> Result<(), (String, usize)> {
    let Some(max_length) = column
        .spec
        .size
        .filter(|_| column.spec.kind == ColumnKind::Text)
    else {
        return Ok(());
    };
    let max_length = max_length as usize;
    // The database trims excess trailing spaces, as the SQL standard specifies.
    if text.len() <= max_length || text.trim_end_matches(' ').chars().count() <= max_length {
        return Ok(());
    }
    let length = text.chars().count();
    let name = &column.spec.name;
    let reason = format!(
        "text is too long: column `{name}` holds {max_length} characters, but the value has {length}"
    );
    Err((reason, length))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(kind: ColumnKind) -> SqlTableColumn {
        SqlTableColumn::new(hermod_sdk::Column::new("c", kind), String::new())
    }

    #[test]
    fn detects_fractions_in_any_notation() {
        for integral in [
            "5",
            "-5.0",
            "0",
            "0.00",
            "1e3",
            "1.5e1",
            "100e-2",
            "0e-9",
            "12345678901234567890.0",
            "",
            "a",
            "NaN",
            "2024-01-01",
            "1e99999999999",
        ] {
            assert!(!has_fraction(integral), "{integral}");
        }
        for fractional in [
            "1.7",
            "-0.5",
            "15e-1",
            "1.25e1",
            ".5",
            "12345678901234567890.1",
            "1e-99999999999",
        ] {
            assert!(has_fraction(fractional), "{fractional}");
        }
    }

    #[test]
    fn converts_cells_according_to_column_type() {
        let number = "123456789012345678901234567890.10";
        for (cell, kind, expected) in [
            (
                SqlRowCell::Json(number),
                ColumnKind::Decimal,
                SqlParameterValue::Number(number),
            ),
            (
                SqlRowCell::Json(r#""a\u00e9\n""#),
                ColumnKind::Text,
                SqlParameterValue::Text("aé\n".into()),
            ),
            (
                SqlRowCell::Json(r#""a""#),
                ColumnKind::Json,
                SqlParameterValue::Json(r#""a""#.into()),
            ),
            (
                SqlRowCell::Base64(r#""AP8=""#),
                ColumnKind::Bytes,
                SqlParameterValue::Bytes(vec![0, 255].into()),
            ),
            (
                SqlRowCell::Base64(r#""AP8=""#),
                ColumnKind::Text,
                SqlParameterValue::Text("AP8=".into()),
            ),
            (
                SqlRowCell::Json("null"),
                ColumnKind::Json,
                SqlParameterValue::Json("null".into()),
            ),
            (
                SqlRowCell::Json("null"),
                ColumnKind::Text,
                SqlParameterValue::Null,
            ),
            (SqlRowCell::Null, ColumnKind::Json, SqlParameterValue::Null),
            (
                SqlRowCell::Document(r#""a""#),
                ColumnKind::Text,
                SqlParameterValue::Json(r#""a""#.into()),
            ),
            (
                SqlRowCell::Json("true"),
                ColumnKind::Text,
                SqlParameterValue::Boolean(true),
            ),
        ] {
            assert_eq!(cell.value(&column(kind)).unwrap(), expected);
        }
        assert!(
            SqlRowCell::Bytes(b"{")
                .value(&column(ColumnKind::Json))
                .is_err()
        );
    }
}
