//! Converts JSON arrays to PostgreSQL array literals.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hermod_connectors_sql::sink::{epoch, value::integer_literal};
use hermod_sdk::ColumnKind;
use serde_json::Value;

/// Returns whether a number in a column of this kind is a Unix timestamp.
pub(super) fn has_date(kind: ColumnKind) -> bool {
    matches!(
        kind,
        ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant
    )
}

/// Formats an array literal such as `{1,NULL,"two"}`.
///
/// Source: PostgreSQL manual, "Array Input and Output Syntax".
pub(crate) fn array_literal(items: &[Value], element: ColumnKind) -> Result<String, String> {
    let mut text = String::from("{");
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            text.push(',');
        }
        match item {
            Value::Null => text.push_str("NULL"),
            _ if element == ColumnKind::Json => quote(&item.to_string(), &mut text),
            Value::Array(inner) => text.push_str(&array_literal(inner, element)?),
            Value::Number(number) if has_date(element) => {
                quote(&epoch::format_number(number.as_str())?, &mut text);
            }
            Value::Number(number) if element == ColumnKind::Integer => {
                text.push_str(&integer_literal(number.as_str()));
            }
            Value::String(item) if element == ColumnKind::Bytes => {
                quote(&bytea_hex(item.as_bytes()), &mut text);
            }
            Value::String(item) => {
                let time = has_date(element).then(|| epoch::format_numeric_text(item));
                quote(&time.flatten().unwrap_or_else(|| item.clone()), &mut text);
            }
            other => quote(&other.to_string(), &mut text),
        }
    }
    text.push('}');
    Ok(text)
}

/// Formats base64 strings as a `bytea` array literal. `name` is the column name, for error
/// messages.
pub(crate) fn bytea_array_literal(items: &[Value], name: &str) -> Result<String, String> {
    let mut text = String::from("{");
    for (index, item) in items.iter().enumerate() {
        if index > 0 {
            text.push(',');
        }
        match item {
            Value::Array(inner) => text.push_str(&bytea_array_literal(inner, name)?),
            Value::String(item) => {
                let bytes = STANDARD.decode(item).map_err(|_| {
                    format!("an element of the array for the column `{name}` is not base64")
                })?;
                quote(&bytea_hex(&bytes), &mut text);
            }
            _ => text.push_str("NULL"),
        }
    }
    text.push('}');
    Ok(text)
}

/// Formats bytes in the `bytea` hex format.
pub(crate) fn bytea_hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = String::with_capacity(2 + 2 * bytes.len());
    text.push_str("\\x");
    for byte in bytes {
        text.push(char::from(DIGITS[usize::from(byte >> 4)]));
        text.push(char::from(DIGITS[usize::from(byte & 15)]));
    }
    text
}

pub(crate) fn quote(item: &str, text: &mut String) {
    text.push('"');
    for character in item.chars() {
        if matches!(character, '"' | '\\') {
            text.push('\\');
        }
        text.push(character);
    }
    text.push('"');
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn formats_array_literals() {
        for (items, element, expected) in [
            (json!([]), ColumnKind::Text, "{}"),
            (
                json!(["a,b", "\"\\", "NULL", null, ""]),
                ColumnKind::Text,
                r#"{"a,b","\"\\","NULL",NULL,""}"#,
            ),
            (
                json!([[1, 2.0], [3, 4]]),
                ColumnKind::Integer,
                "{{1,2},{3,4}}",
            ),
            (json!([true, 1.50]), ColumnKind::Text, r#"{"true","1.5"}"#),
            (
                json!([[1], {"a": "b"}]),
                ColumnKind::Json,
                r#"{"[1]","{\"a\":\"b\"}"}"#,
            ),
            (json!(["ab"]), ColumnKind::Bytes, r#"{"\\x6162"}"#),
            (
                json!([0, "2024-01-02"]),
                ColumnKind::Instant,
                r#"{"1970-01-01 00:00:00.000000+00","2024-01-02"}"#,
            ),
        ] {
            let items = items.as_array().unwrap();
            assert_eq!(array_literal(items, element).unwrap(), expected);
        }
    }
}
