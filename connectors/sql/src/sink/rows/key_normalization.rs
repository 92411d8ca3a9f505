//! Normalizes keys to detect values that a database may treat as equal.
//!
//! A database may consider different representations equal: `5` and `5.0` in a numeric column, or
//! `Anna` and `anna`, or `ä` and `a`, depending on the column's collation. Only the database knows
//! for certain. Keys with the same normalized form may be equal, and keys with different forms are
//! not.

use std::borrow::Cow;

use hermod_sdk::ColumnKind;
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

use crate::sink::model::{
    epoch,
    table::SqlTableColumn,
    timestamp::{self as spelled, normalize_to_utc},
    value::{SqlRowCell, unquoted},
};

/// Numbers with more digits than this are not normalized.
const DIGITS_MAX: i32 = 400;

/// Appends the normalized form of a cell in the given column.
pub(crate) fn append_normalized(cell: SqlRowCell<'_>, column: &SqlTableColumn, out: &mut Vec<u8>) {
    let text = match cell {
        SqlRowCell::Absent | SqlRowCell::Null => Cow::Borrowed(""),
        SqlRowCell::Json(text) | SqlRowCell::Base64(text) if text.starts_with('"') => {
            unquoted(text)
        }
        SqlRowCell::Json(text)
        | SqlRowCell::Base64(text)
        | SqlRowCell::Document(text)
        | SqlRowCell::QuotedDocument(text)
        | SqlRowCell::Text(text) => Cow::Borrowed(text),
        SqlRowCell::Time(ms) => Cow::Owned(spelled::format_millis(ms)),
        SqlRowCell::Bytes(bytes) => {
            out.extend_from_slice(bytes);
            out.push(0);
            return;
        }
    };
    match column.spec.kind {
        ColumnKind::Bytes => out.extend_from_slice(text.as_bytes()),
        ColumnKind::Boolean
        | ColumnKind::Integer
        | ColumnKind::Unsigned
        | ColumnKind::Decimal
        | ColumnKind::Float => match &*text {
            "true" => out.push(b'1'),
            "false" => out.push(b'0'),
            text => out.extend_from_slice(normalize_number(text).as_bytes()),
        },
        ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant => {
            let starts_number = |c: char| c.is_ascii_digit() || c == '-';
            let is_number =
                matches!(cell, SqlRowCell::Json(json) if json.starts_with(starts_number));
            append_timestamp(&text, is_number, out);
        }
        ColumnKind::Uuid => {
            let digits = text.bytes().filter(u8::is_ascii_alphanumeric);
            out.extend(digits.map(|digit| digit.to_ascii_lowercase()));
        }
        _ => append_text(&text, out),
    }
    out.push(0);
}

/// Rewrites a number without an exponent or insignificant zeros. Other text is returned unchanged.
fn normalize_number(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit()) && !text.starts_with('0');
    if is_plain {
        return Cow::Borrowed(text);
    }
    canonical_decimal(text).map_or(Cow::Borrowed(text), Cow::Owned)
}

fn canonical_decimal(text: &str) -> Option<String> {
    let (sign, magnitude) = match text.strip_prefix('-') {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let (digits, exponent) = magnitude.split_once(['e', 'E']).unwrap_or((magnitude, "0"));
    let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let digits = format!("{integer}{fraction}");
    if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let exponent: i32 = exponent.parse().ok()?;
    // Number of digits before the decimal point.
    let point = exponent.checked_add(i32::try_from(integer.len()).ok()?)?;
    if !(-DIGITS_MAX..=DIGITS_MAX).contains(&point) {
        return None;
    }
    let leading_zeros = "0".repeat(usize::try_from(-point).unwrap_or_default());
    let point = usize::try_from(point).unwrap_or_default();
    let digits = format!("{leading_zeros}{digits:0<point$}");
    let (integer, fraction) = digits.split_at(point);
    let (integer, fraction) = (
        integer.trim_start_matches('0'),
        fraction.trim_end_matches('0'),
    );
    Some(match (integer, fraction) {
        ("", "") => "0".to_owned(),
        (integer, "") => format!("{sign}{integer}"),
        (integer, fraction) => format!("{sign}{integer}.{fraction}"),
    })
}

/// Appends the digits of a timestamp in UTC without trailing zeros, so that a date equals its
/// midnight.
fn append_timestamp(text: &str, is_number: bool, out: &mut Vec<u8>) {
    let time = if is_number {
        epoch::format_number(text).ok()
    } else {
        epoch::format_numeric_text(text)
    };
    let time = time.map(|time| time.trim_end_matches("+00").to_owned());
    let time = time.unwrap_or_else(|| normalize_to_utc(text));
    let digits: Vec<u8> = time.bytes().filter(u8::is_ascii_digit).collect();
    let zeros = digits.iter().rev().take_while(|digit| **digit == b'0');
    out.extend_from_slice(&digits[..digits.len() - zeros.count()]);
}

/// Appends text with case, accents and trailing spaces removed.
fn append_text(text: &str, out: &mut Vec<u8>) {
    let text = text.trim_end_matches(' ');
    if text.is_ascii() {
        out.extend(text.bytes().map(|ch| ch.to_ascii_lowercase()));
        return;
    }
    // Uppercase first: `ß` expands to two letters, and `ſ` has the same uppercase as `s`.
    let upper = text.chars().flat_map(char::to_uppercase).nfkd();
    let lower = upper.flat_map(char::to_lowercase).nfkd();
    let mut ch = [0; 4];
    for base_char in lower.filter(|ch| !is_combining_mark(*ch)) {
        // Some collations treat all characters outside the Basic Multilingual Plane as equal.
        let base_char = if base_char > '\u{ffff}' {
            '\u{fffd}'
        } else {
            base_char
        };
        out.extend_from_slice(base_char.encode_utf8(&mut ch).as_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn normalized(text: &str, kind: ColumnKind) -> Vec<u8> {
        let column = SqlTableColumn::new(hermod_sdk::Column::new("c", kind), String::new());
        let mut out = Vec::new();
        append_normalized(SqlRowCell::Json(text), &column, &mut out);
        out
    }

    #[test]
    fn possibly_equal_values_normalize_identically() {
        for (kind, equivalent) in [
            (
                ColumnKind::Integer,
                &["5", "5.0", "\"5\"", "5e0", "0.5e1", "500E-2", "\"+05\""][..],
            ),
            (ColumnKind::Integer, &["0", "-0", "0.00", "false"]),
            (ColumnKind::Decimal, &["-0.05", "-5e-2", "-0.050"]),
            (ColumnKind::Decimal, &["1200", "1.2e3", "1200.0"]),
            (
                ColumnKind::Text,
                &[r#""Straße""#, r#""STRASSE""#, r#""strasse ""#],
            ),
            (ColumnKind::Text, &[r#""Éa""#, r#""e\u0301a""#, r#""EA""#]),
            (ColumnKind::Text, &[r#""😀""#, r#""😁""#]),
            (
                ColumnKind::Uuid,
                &[
                    r#""{A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11}""#,
                    r#""a0eebc999c0b4ef8bb6d6bb9bd380a11""#,
                ],
            ),
            (
                ColumnKind::Instant,
                &[
                    r#""2024-02-29T10:00:00Z""#,
                    r#""2024-02-29 12:00:00.000+02:00""#,
                    "1709200800000",
                    r#""1709200800""#,
                ],
            ),
            (
                ColumnKind::DateTime,
                &[r#""2024-02-29""#, r#""2024-02-29 00:00:00""#],
            ),
        ] {
            let first = normalized(equivalent[0], kind);
            for other in equivalent {
                let expected_text = String::from_utf8_lossy(&first);
                assert_eq!(normalized(other, kind), first, "{other}: {expected_text}");
            }
        }
    }

    #[test]
    fn distinct_values_normalize_differently() {
        for (kind, a, b) in [
            (ColumnKind::Integer, "9007199254740993", "9007199254740992"),
            (ColumnKind::Integer, "10", "1"),
            (ColumnKind::Integer, "5", "-5"),
            (ColumnKind::Decimal, "0.1", "0.01"),
            (ColumnKind::Text, "5", "5.0"),
            (ColumnKind::Text, r#"" a""#, r#""a""#),
            (ColumnKind::Bytes, r#""QQ==""#, r#""qq==""#),
        ] {
            assert_ne!(normalized(a, kind), normalized(b, kind), "{a} {b}");
        }
    }
}
