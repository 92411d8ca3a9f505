//! Dates and times as people and spreadsheets write them.

use hermod_sdk::{ColumnKind, temporal};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::number::{digits, split};

/// Databases store microseconds.
const FRACTION_DIGITS_MAX: usize = 6;

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// How to read a date such as `01/02/2026`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DateOrder {
    /// The first of February.
    DayFirst,
    /// The second of January.
    MonthFirst,
}

/// A date, time or timestamp in ISO 8601.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ParsedTimestamp {
    pub(super) kind: ColumnKind,
    pub(super) text: String,
}

impl ParsedTimestamp {
    /// Parses a value. Without an order, only a date that needs none is accepted.
    pub(super) fn parse(text: &str, order: Option<DateOrder>) -> Option<Self> {
        let parsed = |kind, text| Some(Self { kind, text });
        if matches!(text.find(':'), Some(1 | 2)) {
            // `12:30` may as well be a duration or a score.
            let time = parse_clock(text).filter(|_| text.matches(':').count() == 2)?;
            return parsed(ColumnKind::Time, time);
        }
        let Some(colon) = text.find(':') else {
            return parsed(ColumnKind::Date, parse_date(text, order)?);
        };

        let date_end = text[..colon].rfind(['T', ' '])?;
        let date = parse_date(text[..date_end].trim_end(), order)?;
        let time = &text[date_end + 1..];
        let (clock, zone) = time.split_at(time.find(['Z', '+', '-']).unwrap_or(time.len()));
        let local = format!("{date}T{}", parse_clock(clock.trim_end())?);
        if zone.is_empty() {
            return parsed(ColumnKind::DateTime, local);
        }
        let instant = temporal::parse_instant(&(local + zone))?;
        parsed(ColumnKind::Instant, temporal::format_instant(instant))
    }
}

/// Returns the type that holds values of both types. Spreadsheets omit the time at midnight.
pub(super) fn common_kind(one: ColumnKind, other: ColumnKind) -> Option<ColumnKind> {
    use ColumnKind::{Date, DateTime};
    match (one, other) {
        (Date, DateTime) | (DateTime, Date) => Some(DateTime),
        _ => (one == other).then_some(one),
    }
}

fn parse_date(text: &str, order: Option<DateOrder>) -> Option<String> {
    let separator = text.chars().find(|c| matches!(c, '-' | '/' | '.' | ' '))?;
    let (first, rest) = text.split_once(separator)?;
    let (second, third) = rest.split_once(separator)?;
    let named_month = MONTHS
        .iter()
        .position(|name| name.eq_ignore_ascii_case(second));

    let (year, month, day) = if let Some(index) = named_month {
        (third, index as u8 + 1, first)
    } else if separator == ' ' {
        return None;
    } else if first.len() == 4 {
        // `2026.1.2` is usually a version.
        if separator == '.' && text.len() < "2026.01.02".len() {
            return None;
        }
        (first, component(second)?, third)
    } else if separator == '.' || order? == DateOrder::DayFirst {
        (third, component(second)?, first)
    } else {
        (third, component(first)?, second)
    };
    if digits(year)?.len() != 4 || year == "0000" {
        return None;
    }

    let date = format!("{year}-{month:02}-{:02}", component(day)?);
    temporal::parse_date(&date).map(|_| date)
}

fn parse_clock(text: &str) -> Option<String> {
    let (clock, period) = split(text, &[' ', '\u{202f}']);
    let (hour, rest) = clock.split_once(':')?;
    let (minute, seconds) = rest.split_once(':').unwrap_or((rest, "00"));
    let (second, fraction) = split(seconds, &['.']);

    let hour = match (component(hour)?, period) {
        (hour @ 0..24, None) => hour,
        (hour @ 1..=12, Some("AM" | "am")) => hour % 12,
        (hour @ 1..=12, Some("PM" | "pm")) => hour % 12 + 12,
        _ => return None,
    };
    for part in [minute, second] {
        component(part).filter(|value| *value < 60 && part.len() == 2)?;
    }

    let fraction = digits(fraction.unwrap_or("0"))?.trim_end_matches('0');
    let point = if fraction.is_empty() { "" } else { "." };
    (fraction.len() <= FRACTION_DIGITS_MAX)
        .then(|| format!("{hour:02}:{minute}:{second}{point}{fraction}"))
}

/// Parses one or two digits.
fn component(text: &str) -> Option<u8> {
    digits(text).filter(|text| text.len() <= 2)?.parse().ok()
}
