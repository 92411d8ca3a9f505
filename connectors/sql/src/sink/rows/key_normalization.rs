//! Normalizes keys to detect values that a database may treat as equal.
//!
//! A database may consider different representations equal: `5` and `5.0` in a numeric column, or
//! `Anna` and `anna`, or `ä` and `a`, depending on the column's collation. Only the database knows
//! for certain. Keys with the same normalized form may be equal, and keys with different forms are
//! not.

use hermod_connectors_kit::value::ExactValue;
use hermod_sdk::Decimal;
use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};

/// Appends the normalized form of a value, given its text. Most types have only one.
pub(crate) fn append_normalized(value: &ExactValue<'_>, text: &str, out: &mut Vec<u8>) {
    let canonical = match value {
        ExactValue::Numeral(_) | ExactValue::Single(_) | ExactValue::Double(_) => {
            Decimal::parse(text).and_then(|number| number.canonical())
        }
        _ => None,
    };
    append_text(canonical.as_deref().unwrap_or(text), out);
    out.push(0);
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
    use hermod_connectors_kit::value::{Domain, SourceType, SourceValue};
    use hermod_sdk::{Column, ColumnKind};

    use super::*;

    fn normalized(text: &str, kind: ColumnKind) -> Vec<u8> {
        let domain = Domain::of(&Column::new("c", kind));
        let value = domain
            .admit(SourceValue::Json(text), SourceType::default())
            .unwrap();
        let mut out = Vec::new();
        append_normalized(&value, &value.text(), &mut out);
        out
    }

    #[test]
    fn possibly_equal_values_normalize_identically() {
        for (kind, equivalent) in [
            (
                ColumnKind::Integer,
                &["5", "5.0", "\"5\"", "5e0", "0.5e1", "500E-2"][..],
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
