//! Reads timestamps in messages.
//!
//! A spelling is accepted only if it has one meaning, which rules out `01/02/2026`.

use std::ops::Range;

use hermod_sdk::{Decimal, Message, TransformError, get_path};
use jiff::{
    Timestamp, ZonedDateTime,
    civil::DateTime,
    fmt::{rfc2822, strtime},
    tz::{Offset, TimeZone},
};
use serde_json::Value;

/// The units of a Unix timestamp: the magnitude below which each applies, and its number of decimal
/// places down to a nanosecond. Seconds reach the year 5138, and the others the year 9999.
const UNIX_UNITS: [(u128, usize); 4] = [
    (100_000_000_000, 9),
    (253_402_300_800_000, 6),
    (253_402_300_800_000_000, 3),
    (u128::MAX, 0),
];

/// Excel's serial dates of the years 1954 to 2064. As Unix time, they are all on January 1, 1970.
const EXCEL_SERIALS: Range<u32> = 20_000..60_000;

/// Excel's serial date of January 1, 1970.
const EXCEL_UNIX_EPOCH: f64 = 25_569.0;

/// Spellings besides ISO 8601 and RFC 2822.
const FORMATS: [&str; 9] = [
    "%Y/%m/%d %H:%M:%S%.f",
    "%Y/%m/%d %H:%M",
    "%Y/%m/%d",
    "%d.%m.%Y %H:%M:%S%.f",
    "%d.%m.%Y %H:%M",
    "%d.%m.%Y",
    // Web server logs.
    "%d/%b/%Y:%H:%M:%S %z",
    // C's `asctime`, and the same with an offset.
    "%a %b %e %H:%M:%S %Y",
    "%a %b %e %H:%M:%S %z %Y",
];

/// The zone names that have an offset in RFC 2822. Its parser reads any other name as UTC.
const RFC_2822_ZONES: [&str; 12] = [
    "UT", "UTC", "GMT", "Z", "EST", "EDT", "CST", "CDT", "MST", "MDT", "PST", "PDT",
];

/// Reads the timestamp at a path in a message's payload.
///
/// # Errors
/// Fails if the field is missing or is not a timestamp.
pub(crate) fn timestamp_at(
    message: &mut Message,
    path: &str,
    zone: &TimeZone,
) -> Result<Timestamp, TransformError> {
    let root = message.payload.value().map_err(super::images::to_error)?;
    let value = get_path(root, path)
        .filter(|value| !value.is_null())
        .ok_or_else(|| TransformError::new(format!("`{path}` is missing")))?;

    read_timestamp(value, zone).ok_or_else(|| {
        TransformError::new(match timestamp_ambiguity(value) {
            Some(cause) => format!("`{path}` is not a timestamp: {cause}"),
            None => format!(
                "`{path}` is not a timestamp. Use a `convert` step with a `format` to read it"
            ),
        })
    })
}

/// Reads a field as Unix time, even if it looks like a date.
pub(super) fn unix_time_at(message: &mut Message, path: &str) -> Option<Timestamp> {
    parse_unix(scalar_text(get_path(message.payload.value().ok()?, path)?)?)
}

/// Parses a number of days in Excel's 1900 date system, to the millisecond.
pub(super) fn parse_excel_serial(text: &str) -> Option<DateTime> {
    // Excel counts a February 29, 1900, so earlier serials differ between programs.
    let days = text
        .replace(',', ".")
        .parse::<f64>()
        .ok()
        .filter(|days| *days >= 61.0)?;
    let local_ms = ((days - EXCEL_UNIX_EPOCH) * 86_400_000.0).round() as i64;
    Some(Offset::UTC.to_datetime(Timestamp::from_millisecond(local_ms).ok()?))
}

fn scalar_text(value: &Value) -> Option<&str> {
    match value {
        Value::Number(number) => Some(number.as_str()),
        Value::String(text) => Some(text.trim()),
        _ => None,
    }
}

/// Explains why a number that is no valid compact date is not read as Unix time either (I12).
fn unix_ambiguity(value: &Value) -> Option<&'static str> {
    let text = scalar_text(value)?;
    let whole = text.split('.').next()?;
    if whole.len() == 5 && EXCEL_SERIALS.contains(&whole.parse::<u32>().ok()?) {
        return Some(
            "it may be an Excel date, so `convert` needs the `format` `excel`, or `%s` for Unix time",
        );
    }
    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    let resembles_date = match text.len() {
        8 => {
            let ends_in_year = has_century(&text[4..]) && &text[..2] <= "31" && &text[2..4] <= "31";
            has_century(text) || ends_in_year || text.starts_with('0') || text.starts_with("9999")
        }
        12 => has_century(text) && value.is_string(),
        14 | 17 => has_century(text),
        _ => false,
    };
    (resembles_date && parse_compact(text, &TimeZone::UTC).is_none())
        .then_some("it is not a valid date such as 20260105, so `convert` needs a `format`")
}

fn has_century(text: &str) -> bool {
    text.starts_with("19") || text.starts_with("20")
}

/// Explains why a value was not read as a timestamp, if it has several meanings.
pub(super) fn timestamp_ambiguity(value: &Value) -> Option<&'static str> {
    if let Some(cause) = unix_ambiguity(value) {
        return Some(cause);
    }

    match value {
        Value::Number(number) => parse_compact(number.as_str(), &TimeZone::UTC)
            .map(|_| "it may be a date or Unix milliseconds, so `convert` needs a `format`"),
        Value::String(text) => {
            let (local, name) = text.trim().rsplit_once(' ')?;
            let is_abbreviation = name.bytes().all(|byte| byte.is_ascii_alphabetic())
                && parse_text(&format!("{local} GMT"), &TimeZone::UTC).is_some();
            is_abbreviation
                .then_some("time zone abbreviations are ambiguous, so use an offset such as +0200")
        }
        _ => None,
    }
}

/// Reads a timestamp. One without an offset is a local time in `zone`.
pub(crate) fn read_timestamp(value: &Value, zone: &TimeZone) -> Option<Timestamp> {
    if unix_ambiguity(value).is_some() {
        return None;
    }

    match value {
        Value::Number(number) => match parse_compact(number.as_str(), zone) {
            // Twelve digits are also the Unix milliseconds of 1976, as in a date of birth.
            Some(_) if number.as_str().len() == 12 => None,
            date => date.or_else(|| parse_unix(number.as_str())),
        },
        Value::String(text) => parse_text(text.trim(), zone),
        // MongoDB's Extended JSON.
        Value::Object(fields) => {
            let date = fields.get("$date")?;
            match date.get("$numberLong") {
                Some(ms) => Timestamp::from_millisecond(ms.as_str()?.parse().ok()?).ok(),
                None if date.is_number() => Timestamp::from_millisecond(date.as_i64()?).ok(),
                None => read_timestamp(date, zone),
            }
        }
        _ => None,
    }
}

/// A faster [`read_timestamp`] for the JSON of a Unix time between 2001 and 2286, in whole seconds or
/// milliseconds. No other spelling has as many digits. Returns milliseconds.
pub(super) fn read_plain_unix_ms(json: &str) -> Option<i64> {
    match json.parse::<i64>().ok()? {
        seconds @ 1_000_000_000..10_000_000_000 => Some(seconds * 1000),
        ms @ 1_000_000_000_000..10_000_000_000_000 => Some(ms),
        _ => None,
    }
}

fn parse_text(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    parse_24_hour(text, zone).or_else(|| parse_24_hour(&to_24_hour(text)?, zone))
}

/// Rewrites the `3:04 PM` in a timestamp as `15:04`.
fn to_24_hour(text: &str) -> Option<String> {
    let (head, tail) = text.split_once(':')?;
    let (date, hour) = head.rsplit_once([' ', 'T'])?;
    let hour = hour
        .parse::<u8>()
        .ok()
        .filter(|hour| (1..=12).contains(hour))?;
    let (minutes, suffix) = tail.split_at(tail.find(char::is_alphabetic)?);
    let (meridiem, zone) = suffix.split_at(suffix.find(' ').unwrap_or(suffix.len()));

    let hour = match meridiem {
        "AM" | "am" | "a.m." => hour % 12,
        "PM" | "pm" | "p.m." => hour % 12 + 12,
        _ => return None,
    };
    Some(format!("{date} {hour:02}:{}{zone}", minutes.trim_end()))
}

fn parse_24_hour(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    parse_compact(text, zone)
        .or_else(|| parse_unix(text))
        .or_else(|| parse_iso(text, zone))
        .or_else(|| parse_rfc_2822(text))
        .or_else(|| parse_formatted(text, zone))
        .or_else(|| parse_with_separate_zone(text))
}

fn parse_rfc_2822(text: &str) -> Option<Timestamp> {
    let before_comment = text.split('(').next()?;
    let zone = before_comment.split_whitespace().next_back()?;
    let has_offset = zone.starts_with(['+', '-'])
        || RFC_2822_ZONES
            .iter()
            .any(|name| name.eq_ignore_ascii_case(zone));
    if !has_offset {
        return None;
    }
    rfc2822::DateTimeParser::new().parse_timestamp(text).ok()
}

/// Parses `20260105`, optionally followed by the time in minutes, seconds or milliseconds. As Unix
/// timestamps, these would be in 1970, 1976 or 2612.
fn parse_compact(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    if !has_century(text) || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    match text.len() {
        8 => parse_iso(text, zone),
        12 | 14 => parse_iso(&format!("{}T{}", &text[..8], &text[8..]), zone),
        17 => parse_iso(
            &format!("{}T{}.{}", &text[..8], &text[8..14], &text[14..]),
            zone,
        ),
        _ => None,
    }
}

fn parse_unix(text: &str) -> Option<Timestamp> {
    let number = Decimal::parse(text)?;
    let whole = number.truncated(0)?.unsigned_abs();
    let (_, places) = UNIX_UNITS.into_iter().find(|(limit, _)| whole < *limit)?;
    let nanoseconds = number.truncated(places as u32)?;

    let seconds = i64::try_from(nanoseconds / 1_000_000_000).ok()?;
    Timestamp::new(seconds, (nanoseconds % 1_000_000_000) as i32).ok()
}

fn parse_iso(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    if let Ok(time) = text.parse() {
        return Some(time);
    }
    if text.ends_with(']') {
        return Some(text.parse::<ZonedDateTime>().ok()?.timestamp());
    }
    zone.to_timestamp(text.parse().ok()?).ok()
}

fn parse_formatted(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    let parsed = FORMATS
        .iter()
        .find_map(|format| strtime::parse(format, text).ok())
        // With a two-digit year, the order of the fields is unknown.
        .filter(|parsed| parsed.year().is_some_and(|year| year >= 1000))?;
    if parsed.offset().is_some() {
        return parsed.to_timestamp().ok();
    }
    zone.to_timestamp(parsed.to_datetime().ok()?).ok()
}

/// Parses a local time followed by ` +0100`, ` +0100 CET`, ` UTC` or ` Europe/Berlin`.
fn parse_with_separate_zone(text: &str) -> Option<Timestamp> {
    if let Some(index) = text.find(" +").or_else(|| text.find(" -")) {
        let offset = text[index..].split_whitespace().next()?;
        return format!("{}{offset}", &text[..index]).parse().ok();
    }

    let (local, name) = text.rsplit_once(' ')?;
    let zone = match name {
        "UTC" | "GMT" | "Z" => TimeZone::UTC,
        // Other abbreviations stand for several zones.
        _ if name.contains('/') => TimeZone::get(name).ok()?,
        _ => return None,
    };
    match local.parse::<DateTime>() {
        Ok(_) => parse_iso(local, &zone),
        Err(_) => parse_formatted(local, &zone),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(value: &Value) -> Option<String> {
        let berlin = TimeZone::get("Europe/Berlin").unwrap();
        read_timestamp(value, &berlin).map(|time| time.to_string())
    }

    #[test]
    fn reads_the_usual_spellings() {
        let spellings = json!([
            1_767_607_200, 1_767_607_200.0, "1767607200000", "1767607200000000",
            "1767607200000000000", "1.7676072e9", "2026-01-05T10:00:00Z", "2026-01-05 11:00",
            "2026-01-05 12:00:00+02", "2026-01-05 05:00:00.000 -05:00", "2026-01-05 10:00:00 UTC",
            "2026-01-05 11:00:00 +0100 CET", "2026-01-05 19:00:00 Asia/Tokyo",
            "2026-01-05T19:00:00[Asia/Tokyo]", "20260105T100000Z", "20260105110000",
            "Mon, 05 Jan 2026 10:00:00 GMT", "05/Jan/2026:10:00:00 +0000", "2026/01/05 11:00:00",
            "05.01.2026 11:00", "Mon Jan  5 11:00:00 2026", "Mon Jan 05 10:00:00 +0000 2026",
            "202601051100", "20260105110000000", 20_260_105_110_000_u64, "2026-01-05 11:00 AM",
            "2026-01-05 7:00:00pm Asia/Tokyo", "2026-01-05 12:00:00 PM +0200",
            "2026-01-05 12:00:00 AM -1000", "Mon, 05 Jan 2026 05:00:00 EST",
            "Mon, 05 Jan 2026 11:00:00 +0100 (CET)",
            {"$date": "2026-01-05T10:00:00Z"}, {"$date": {"$numberLong": "1767607200000"}}
        ]);
        for value in spellings.as_array().unwrap() {
            assert_eq!(
                read(value).as_deref(),
                Some("2026-01-05T10:00:00Z"),
                "{value}"
            );
        }
        for day in ["2026-01-05", "20260105", "2026/01/05", "5.1.2026"] {
            assert_eq!(
                read(&day.into()).as_deref(),
                Some("2026-01-04T23:00:00Z"),
                "{day}"
            );
        }
        assert_eq!(read(&json!(20_260_105)).unwrap(), "2026-01-04T23:00:00Z");
        assert_eq!(read(&json!(-0.25)).unwrap(), "1969-12-31T23:59:59.75Z");
    }

    #[test]
    fn i12_plain_unix_times_are_read_as_by_the_general_rule() {
        for seconds in [1_000_000_000_i64, 2_026_010_511, 9_999_999_999] {
            for value in [json!(seconds), json!(seconds * 1000 + 999)] {
                let time = read_timestamp(&value, &TimeZone::UTC).unwrap();
                assert_eq!(
                    read_plain_unix_ms(&value.to_string()),
                    Some(time.as_millisecond())
                );
            }
        }
    }

    #[test]
    fn i12_names_the_ambiguity() {
        for (value, cause) in [
            (json!("Mon, 06 Jul 2026 10:00:00 CEST"), "abbreviation"),
            (json!("2026-07-06 10:00 IST"), "abbreviation"),
            (json!(199_411_200_000_u64), "Unix milliseconds"),
            (json!(46_027), "Excel"),
            (json!("46027.5"), "Excel"),
            (json!(20_260_230), "valid date"),
            (json!("31122026"), "valid date"),
            (json!("00000000"), "valid date"),
            (json!("20260105250000"), "valid date"),
        ] {
            assert_eq!(read(&value), None, "{value}");
            assert!(timestamp_ambiguity(&value).unwrap().contains(cause));
        }
    }

    #[test]
    fn i12_rejects_ambiguous_spellings() {
        for text in [
            "01/02/2026",
            "01/02/03",
            "1.2.3",
            "2026-01-05 10:00 CST",
            "2026-01-05 13:00 AM",
            "1e30",
            "",
        ] {
            assert_eq!(read(&text.into()), None, "{text}");
        }
    }
}
