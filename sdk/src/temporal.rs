//! Converts between counts since the Unix epoch and the notations of [`ColumnKind`].
//!
//! Calendar libraries end at or shortly before 9999-12-31, which databases commonly use for "no
//! end". Dates before the year 1 or after 9999 use PostgreSQL's notation.
//!
//! [`ColumnKind`]: crate::ColumnKind

use crate::civil_from_days;

const NANOS_PER_SECOND: i128 = 1_000_000_000;

/// The number of nanoseconds in a day.
pub const NANOS_PER_DAY: i128 = 86_400 * NANOS_PER_SECOND;

/// Room for a whole timestamp, because sinks format one for each such value.
const TEXT_BYTES: usize = 32;

/// The suffix of dates before the year 1.
const BEFORE_COMMON_ERA: &str = " BC";

/// Formats days since 1970-01-01: `2026-12-20`, `0044-03-15 BC`.
pub fn format_date(days: i32) -> String {
    let (date, era) = date_and_era(i64::from(days));
    date + era
}

/// Formats nanoseconds since midnight, which may be negative or exceed a day: `23:59:59.5`.
pub fn format_time(nanos: i128) -> String {
    let mut text = String::with_capacity(TEXT_BYTES);
    push_time(&mut text, nanos);
    text
}

/// Formats nanoseconds since the Unix epoch without a time zone: `2026-12-20T10:00:00.25`.
pub fn format_date_time(nanos: i128) -> String {
    format_timestamp(nanos, "", "")
}

/// Formats nanoseconds since the Unix epoch in UTC: `2026-12-20T10:00:00.25Z`.
pub fn format_instant(nanos: i128) -> String {
    format_timestamp(nanos, "Z", "+00")
}

/// Formats nanoseconds as an ISO 8601 duration: `PT90.5S`.
pub fn format_duration(nanos: i128) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let seconds = (nanos / NANOS_PER_SECOND).abs();
    let mut text = format!("PT{sign}{seconds}");
    push_fraction(&mut text, nanos);
    text + "S"
}

fn format_timestamp(nanos: i128, iso_zone: &str, postgres_zone: &str) -> String {
    // Even a 64-bit count of seconds has fewer days than this.
    let days = nanos.div_euclid(NANOS_PER_DAY).clamp(-(1 << 48), 1 << 48);
    let (mut text, era) = date_and_era(days as i64);
    let is_iso = era.is_empty() && text.len() == "2026-12-20".len();

    text.push(if is_iso { 'T' } else { ' ' });
    push_time(&mut text, nanos.rem_euclid(NANOS_PER_DAY));
    text + if is_iso { iso_zone } else { postgres_zone } + era
}

fn date_and_era(days: i64) -> (String, &'static str) {
    let (year, month, day) = civil_from_days(days);
    let (year, era) = if year < 1 {
        (1 - year, BEFORE_COMMON_ERA)
    } else {
        (year, "")
    };
    let mut date = String::with_capacity(TEXT_BYTES);
    push_digits(&mut date, year.unsigned_abs(), 4);
    for part in [month, day] {
        date.push('-');
        push_digits(&mut date, part.into(), 2);
    }
    (date, era)
}

fn push_time(text: &mut String, nanos: i128) {
    let sign = if nanos < 0 { "-" } else { "" };
    let seconds = (nanos / NANOS_PER_SECOND).unsigned_abs() as u64;
    text.push_str(sign);
    push_digits(text, seconds / 3600, 2);
    for part in [seconds / 60 % 60, seconds % 60] {
        text.push(':');
        push_digits(text, part, 2);
    }
    push_fraction(text, nanos);
}

/// Appends the fraction of a second with its point and without trailing zeros.
fn push_fraction(text: &mut String, nanos: i128) {
    let fraction = (nanos % NANOS_PER_SECOND).unsigned_abs() as u64;
    if fraction != 0 {
        text.push('.');
        push_digits(text, fraction, 9);
        text.truncate(text.trim_end_matches('0').len());
    }
}

/// Appends a number with at least `width` digits, without the overhead of `write!`.
fn push_digits(text: &mut String, number: u64, width: usize) {
    if number >= 10 || width > 1 {
        push_digits(text, number / 10, width.saturating_sub(1));
    }
    text.push(char::from(b'0' + (number % 10) as u8));
}

/// Parses a date into days since 1970-01-01. Returns `None` for `infinity` and zero dates.
pub fn parse_date(text: &str) -> Option<i32> {
    let (date, is_before_era) = split_era(text);
    days_from_text(date, is_before_era)
}

/// Parses a time, which may be negative or exceed a day, into nanoseconds since midnight.
pub fn parse_time(text: &str) -> Option<i128> {
    match text.strip_prefix('-') {
        Some(text) => Some(-nanos_from_clock(text)?),
        None => nanos_from_clock(text),
    }
}

/// Parses a timestamp without a time zone into nanoseconds since the Unix epoch.
pub fn parse_date_time(text: &str) -> Option<i128> {
    let (nanos, zone) = split_timestamp(text)?;
    zone.is_empty().then_some(nanos)
}

/// Parses a timestamp with a UTC offset into nanoseconds since the Unix epoch.
pub fn parse_instant(text: &str) -> Option<i128> {
    let (nanos, zone) = split_timestamp(text)?;
    let (sign, offset) = zone.split_at_checked(1)?;
    let magnitude = || match offset.len() {
        2 => {
            Some(i128::from(digits(offset).filter(|hours| *hours < 24)?) * 3600 * NANOS_PER_SECOND)
        }
        _ => nanos_from_clock(offset).filter(|nanos| *nanos < NANOS_PER_DAY),
    };
    match sign {
        "Z" if offset.is_empty() => Some(nanos),
        "+" => Some(nanos - magnitude()?),
        "-" => Some(nanos + magnitude()?),
        _ => None,
    }
}

/// Returns the local time of a timestamp, and the text of its zone.
fn split_timestamp(text: &str) -> Option<(i128, &str)> {
    let (text, is_before_era) = split_era(text);
    let (date, rest) = text.split_once(['T', ' ']).unwrap_or((text, "00:00"));
    let (time, zone) = rest.split_at(rest.find(['Z', '+', '-']).unwrap_or(rest.len()));
    let time = nanos_from_clock(time).filter(|nanos| *nanos <= NANOS_PER_DAY)?;
    let days = i128::from(days_from_text(date, is_before_era)?);
    Some((days * NANOS_PER_DAY + time, zone))
}

fn split_era(text: &str) -> (&str, bool) {
    let date = text.strip_suffix(BEFORE_COMMON_ERA);
    (date.unwrap_or(text), date.is_some())
}

/// Source: Howard Hinnant, "chrono-compatible low-level date algorithms", `days_from_civil`.
fn days_from_text(text: &str, is_before_era: bool) -> Option<i32> {
    let (year, rest) = text.split_once('-')?;
    let (month, day) = rest.split_once('-')?;
    if year.len() < 4 || month.len() != 2 || day.len() != 2 {
        return None;
    }
    let (year, month, day) = (i64::from(digits(year)?), digits(month)?, digits(day)?);
    let year = if is_before_era { 1 - year } else { year };
    let shifted_year = year - i64::from(month <= 2);
    let (era, year_of_era) = (shifted_year.div_euclid(400), shifted_year.rem_euclid(400));
    let day_of_year = i64::from((153 * ((month + 9) % 12) + 2) / 5 + day) - 1;
    let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
    let days = era * 146_097 + day_of_era - 719_468;
    // A date that does not exist comes back as another one.
    let days = Some(days).filter(|days| civil_from_days(*days) == (year, month, day))?;
    i32::try_from(days).ok()
}

/// Parses `HH:MM`, `HH:MM:SS` or `HH:MM:SS.fffffffff`.
fn nanos_from_clock(text: &str) -> Option<i128> {
    let (hour, rest) = text.split_once(':')?;
    let (minute, rest) = rest.split_once(':').unwrap_or((rest, "00"));
    let (second, fraction) = rest.split_once('.').unwrap_or((rest, "0"));
    let sixtieth = |text: &str| digits(text).filter(|number| text.len() == 2 && *number < 60);
    let seconds =
        i128::from(digits(hour)?) * 3600 + i128::from(sixtieth(minute)? * 60 + sixtieth(second)?);
    let nanos = i128::from(digits(fraction)?) * 10_i128.pow(9 - fraction.len() as u32);
    Some(seconds * NANOS_PER_SECOND + nanos)
}

/// Parses one to nine digits.
fn digits(text: &str) -> Option<u32> {
    let is_digits = text.len() <= 9 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_digits)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn i12_boundary_values_use_the_documented_notation() {
        for (days, text) in [
            (20_458, "2026-01-05"),
            (-1, "1969-12-31"),
            (2_932_896, "9999-12-31"),
            (2_932_897, "10000-01-01"),
            (-719_162, "0001-01-01"),
            (-719_163, "0001-12-31 BC"),
        ] {
            assert_eq!(format_date(days), text);
            assert_eq!(parse_date(text), Some(days));
        }
        let last = 2_932_897 * NANOS_PER_DAY - 1000;
        assert_eq!(format_instant(last), "9999-12-31T23:59:59.999999Z");
        assert_eq!(format_instant(last + 1000), "10000-01-01 00:00:00+00");
        assert_eq!(format_date_time(-1), "1969-12-31T23:59:59.999999999");
        assert_eq!(format_time(NANOS_PER_DAY), "24:00:00");
        assert_eq!(format_time(-3_020_399 * NANOS_PER_SECOND), "-838:59:59");
        assert_eq!(format_duration(-500_000_000), "PT-0.5S");
        assert_eq!(parse_instant("1970-01-01T05:30:00+05:30"), Some(0));
    }

    #[test]
    fn rejects_what_is_not_of_the_type() {
        for text in [
            "infinity",
            "0000-00-00",
            "2026-02-29",
            "2026-01-05T00:00:00",
            "1-2-3",
        ] {
            assert_eq!(parse_date(text), None, "{text}");
        }
        assert_eq!(parse_date_time("2026-01-05T10:00:00Z"), None);
        assert_eq!(parse_instant("2026-01-05T10:00:00"), None);
        assert_eq!(parse_time("10:60:00"), None);
        assert_eq!(parse_time("10:00:00.0123456789"), None);
    }

    proptest! {
        #[test]
        fn formatted_values_parse_back(days in any::<i32>(), micros in any::<i64>()) {
            let nanos = i128::from(micros) * 1000;
            prop_assert_eq!(parse_date(&format_date(days)), Some(days));
            prop_assert_eq!(parse_instant(&format_instant(nanos)), Some(nanos));
            prop_assert_eq!(parse_date_time(&format_date_time(nanos)), Some(nanos));
        }
    }
}
