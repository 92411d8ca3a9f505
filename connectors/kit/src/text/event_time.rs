//! Message timestamps, for index names and for data streams, which require one.

use hermod_sdk::civil_from_days;
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use serde_json::Value;

const DAY_MS: i64 = 86_400_000;
const HOUR_MS: i64 = 3_600_000;

/// Larger numbers are treated as milliseconds, because as seconds they would be thousands of years
/// in the future.
const SECONDS_MAX: f64 = 1e11;

/// Parses a timestamp from a payload value, in milliseconds since the Unix epoch.
pub(crate) fn parse_millis(value: &Value) -> Option<i64> {
    match value {
        Value::Number(number) => {
            let number = number.as_f64()?;
            let is_seconds = number.abs() < SECONDS_MAX;
            Some(if is_seconds { number * 1000.0 } else { number } as i64)
        }
        Value::String(text) => {
            if let Ok(instant) = text.parse::<Timestamp>() {
                return Some(instant.as_millisecond());
            }
            // A timestamp without a zone is treated as UTC, as the target cluster does.
            let local: DateTime = text.parse().ok()?;
            let instant = TimeZone::UTC.to_timestamp(local).ok()?;
            Some(instant.as_millisecond())
        }
        _ => None,
    }
}

/// Formats a timestamp as data streams expect it.
pub fn format_rfc3339(ms: i64) -> String {
    Timestamp::from_millisecond(ms).map_or_else(|_| ms.to_string(), |instant| instant.to_string())
}

/// Returns whether a placeholder is a date pattern: `yyyy`, optionally followed by `MM`, `dd` and
/// `HH`, separated by dots, hyphens or underscores.
pub(crate) fn is_pattern(placeholder: &str) -> bool {
    let mut parts = placeholder.split(['.', '-', '_']);
    let mut expected_parts = ["yyyy", "MM", "dd", "HH"].into_iter();
    parts.next() == expected_parts.next() && parts.all(|part| expected_parts.next() == Some(part))
}

/// Formats a timestamp in UTC according to a pattern.
pub(crate) fn format_pattern(pattern: &str, ms: i64) -> String {
    let (year, month, day) = civil_from_days(ms.div_euclid(DAY_MS));
    let hour = ms.rem_euclid(DAY_MS) / HOUR_MS;
    let filled = pattern.replace("yyyy", &format!("{year:04}"));
    let filled = filled.replace("MM", &format!("{month:02}"));
    let filled = filled.replace("dd", &format!("{day:02}"));
    filled.replace("HH", &format!("{hour:02}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parses_common_timestamp_formats() {
        let expected = Some(1_766_224_800_250);
        for value in [
            json!("2025-12-20T10:00:00.25Z"),
            json!("2025-12-20T11:00:00.25+01:00"),
            json!("2025-12-20T10:00:00.25"),
            json!("2025-12-20 10:00:00.25"),
            json!(1_766_224_800_250_i64),
            json!(1_766_224_800.25),
        ] {
            assert_eq!(parse_millis(&value), expected, "{value}");
        }
        assert_eq!(parse_millis(&json!("2025-12-20")), Some(1_766_188_800_000));
        for value in [json!("yesterday"), json!(null), json!([1])] {
            assert_eq!(parse_millis(&value), None, "{value}");
        }
        assert_eq!(format_rfc3339(1_766_224_800_250), "2025-12-20T10:00:00.25Z");
    }

    #[test]
    fn formats_pattern_in_utc() {
        let ms = 1_766_275_199_999;
        for (pattern, text) in [
            ("yyyy.MM.dd", "2025.12.20"),
            ("yyyy-MM", "2025-12"),
            ("yyyy_MM_dd_HH", "2025_12_20_23"),
        ] {
            assert!(is_pattern(pattern));
            assert_eq!(format_pattern(pattern, ms), text);
        }
        assert_eq!(format_pattern("yyyy.MM.dd", ms + 1), "2025.12.21");
        for other in ["yyyy.dd", "table", "MM", "yyyyMMdd", "", "yyyy.MM.dd.HH.mm"] {
            assert!(!is_pattern(other), "{other}");
        }
    }
}
