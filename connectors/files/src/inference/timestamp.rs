//! Dates and times as people and spreadsheets write them.

use hermod_sdk::{ColumnKind, temporal};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::number::split_digits;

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

/// A valid date, time or timestamp.
pub(super) enum ParsedTimestamp<'a> {
    Date(CalendarDate<'a>),
    Time(ClockTime<'a>),
    DateTime(CalendarDate<'a>, ClockTime<'a>),
    /// An instant that is written in UTC.
    Utc(CalendarDate<'a>, ClockTime<'a>),
    /// Any other instant, in nanoseconds since the Unix epoch.
    Instant(i128),
}

pub(super) struct CalendarDate<'a> {
    /// Four digits.
    year: &'a str,
    month: u8,
    day: u8,
}

#[derive(Default)]
pub(super) struct ClockTime<'a> {
    hour: u8,
    minute: u8,
    second: u8,
    /// Without trailing zeros.
    fraction: &'a str,
}

impl<'a> ParsedTimestamp<'a> {
    /// Parses a value. Without an order, only a date that needs none is accepted.
    pub(super) fn parse(text: &'a str, order: Option<DateOrder>) -> Option<Self> {
        if split_digits(text).1.starts_with(':') {
            // `12:30` may as well be a duration or a score.
            let has_seconds = text.matches(':').count() == 2;
            let (time, rest) = ClockTime::parse(text)?;
            return (has_seconds && rest.is_empty()).then_some(Self::Time(time));
        }

        let (date, rest) = CalendarDate::parse(text, order)?;
        if rest.is_empty() {
            return Some(Self::Date(date));
        }

        let clock = rest.trim_start();
        let clock = match clock.strip_prefix('T') {
            Some(clock) => clock,
            None if rest[..rest.len() - clock.len()].ends_with(' ') => clock,
            None => return None,
        };
        let (time, rest) = ClockTime::parse(clock)?;
        match rest.trim_start() {
            "" => Some(Self::DateTime(date, time)),
            "Z" | "+00" | "+00:00" => Some(Self::Utc(date, time)),
            zone if zone.starts_with(['Z', '+', '-']) => {
                let mut text = String::with_capacity(2 * text.len());
                Self::DateTime(date, time).push_iso(&mut text);
                temporal::parse_instant(&(text + zone)).map(Self::Instant)
            }
            _ => None,
        }
    }

    pub(super) fn kind(&self) -> ColumnKind {
        match self {
            Self::Date(_) => ColumnKind::Date,
            Self::Time(_) => ColumnKind::Time,
            Self::DateTime(..) => ColumnKind::DateTime,
            Self::Utc(..) | Self::Instant(_) => ColumnKind::Instant,
        }
    }

    /// Returns the value as one of the given type, if that holds it.
    pub(super) fn into_kind(self, kind: ColumnKind) -> Option<Self> {
        match self {
            Self::Date(date) if kind == ColumnKind::DateTime => {
                Some(Self::DateTime(date, ClockTime::default()))
            }
            _ => (self.kind() == kind).then_some(self),
        }
    }

    /// Appends the value in ISO 8601, and an instant in UTC.
    pub(super) fn push_iso(&self, text: &mut String) {
        match self {
            Self::Date(date) => date.push_iso(text),
            Self::Time(time) => time.push_iso(text),
            Self::DateTime(date, time) | Self::Utc(date, time) => {
                date.push_iso(text);
                text.push('T');
                time.push_iso(text);
                if matches!(self, Self::Utc(..)) {
                    text.push('Z');
                }
            }
            Self::Instant(nanos) => text.push_str(&temporal::format_instant(*nanos)),
        }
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

impl<'a> CalendarDate<'a> {
    /// Parses the date that starts a text, and also returns what follows it.
    fn parse(text: &'a str, order: Option<DateOrder>) -> Option<(Self, &'a str)> {
        let (first, rest) = split_digits(text);
        let separator = rest
            .chars()
            .next()
            .filter(|c| matches!(c, '-' | '/' | '.' | ' '))?;
        let rest = &rest[1..];
        let (second, rest) =
            rest.split_at(rest.bytes().take_while(u8::is_ascii_alphanumeric).count());
        let (third, rest) = split_digits(rest.strip_prefix(separator)?);
        let named_month = MONTHS
            .iter()
            .position(|name| name.eq_ignore_ascii_case(second));

        let (year, month, day) = if let Some(index) = named_month {
            (third, index as u8 + 1, first)
        } else if separator == ' ' {
            return None;
        } else if first.len() == 4 {
            // `2026.1.2` is usually a version.
            if separator == '.' && second.len() + third.len() < 4 {
                return None;
            }
            (first, component(second)?, third)
        } else if separator == '.' || order? == DateOrder::DayFirst {
            (third, component(second)?, first)
        } else {
            (third, component(first)?, second)
        };

        let day = component(day)?;
        let date = Self { year, month, day };
        (year.len() == 4 && date.exists()).then_some((date, rest))
    }

    fn exists(&self) -> bool {
        let Ok(year @ 1..) = self.year.parse::<u16>() else {
            return false;
        };
        let days = match self.month {
            2 => 28 + u8::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
            4 | 6 | 9 | 11 => 30,
            1..=12 => 31,
            _ => return false,
        };
        (1..=days).contains(&self.day)
    }

    fn push_iso(&self, text: &mut String) {
        text.push_str(self.year);
        for part in [self.month, self.day] {
            text.push('-');
            push_component(text, part);
        }
    }
}

impl<'a> ClockTime<'a> {
    /// Parses the time that starts a text, and also returns what follows it.
    fn parse(text: &'a str) -> Option<(Self, &'a str)> {
        let (hour, rest) = split_digits(text);
        let (minute, rest) = split_digits(rest.strip_prefix(':')?);
        let (second, fraction, rest) = match rest.strip_prefix(':').map(split_digits) {
            Some((second, rest)) => {
                let (fraction, rest) = rest.strip_prefix('.').map_or(("0", rest), split_digits);
                (second, fraction, rest)
            }
            None => ("00", "0", rest),
        };

        let period = rest
            .strip_prefix([' ', '\u{202f}'])
            .and_then(|rest| rest.split_at_checked(2));
        let (hour, rest) = match (component(hour)?, period) {
            (hour @ 1..=12, Some(("AM" | "am", rest))) => (hour % 12, rest),
            (hour @ 1..=12, Some(("PM" | "pm", rest))) => (hour % 12 + 12, rest),
            (hour @ 0..24, _) => (hour, rest),
            _ => return None,
        };

        let sixtieth = |text: &str| component(text).filter(|value| *value < 60 && text.len() == 2);
        let time = Self {
            hour,
            minute: sixtieth(minute)?,
            second: sixtieth(second)?,
            fraction: fraction.trim_end_matches('0'),
        };
        (!fraction.is_empty() && time.fraction.len() <= FRACTION_DIGITS_MAX).then_some((time, rest))
    }

    fn push_iso(&self, text: &mut String) {
        push_component(text, self.hour);
        for part in [self.minute, self.second] {
            text.push(':');
            push_component(text, part);
        }
        if !self.fraction.is_empty() {
            text.push('.');
            text.push_str(self.fraction);
        }
    }
}

/// Parses one or two digits.
fn component(text: &str) -> Option<u8> {
    match *text.as_bytes() {
        [ones @ b'0'..=b'9'] => Some(ones - b'0'),
        [tens @ b'0'..=b'9', ones @ b'0'..=b'9'] => Some(10 * (tens - b'0') + (ones - b'0')),
        _ => None,
    }
}

fn push_component(text: &mut String, value: u8) {
    text.push(char::from(b'0' + value / 10));
    text.push(char::from(b'0' + value % 10));
}
