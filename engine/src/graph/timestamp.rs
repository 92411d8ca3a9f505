//! Parses timestamps in messages.

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

/// Parses an RFC 3339 timestamp, a Unix timestamp in seconds or milliseconds, or a local time in
/// `zone`.
pub(crate) fn parse_timestamp(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    if let Ok(number) = text.parse::<i64>() {
        // Eleven digits of seconds reach the year 5138.
        return if number.unsigned_abs() < 100_000_000_000 {
            Timestamp::from_second(number).ok()
        } else {
            Timestamp::from_millisecond(number).ok()
        };
    }
    let zoned = text.parse::<Timestamp>().ok();
    zoned.or_else(|| zone.to_timestamp(text.parse::<DateTime>().ok()?).ok())
}
