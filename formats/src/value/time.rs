//! Admits values to the domains of dates, times and intervals.

mod notation;

use std::{borrow::Cow, ops::Range};

use hermod_sdk::{
    ColumnKind, Decimal,
    temporal::{NANOS_PER_DAY, format_time},
};

use self::notation::{Moment, split_zone};
use super::{
    domain::{TimestampDomain, second_unit},
    exact::ExactValue,
    misfit::Misfit,
    number::{fraction_digits, numeral},
    source::{Scalar, SourceType},
};

type Admission<'a> = Result<ExactValue<'a>, Misfit>;

/// A SQL server reads shorter numeric text, such as `240229`, as a date and not as a Unix time.
const UNIX_TIME_DIGITS_MIN: i128 = 9;

pub(super) fn timestamp<'a>(
    value: Scalar<'a>,
    domain: &TimestampDomain,
    source: SourceType,
) -> Admission<'a> {
    let is_number = matches!(value, Scalar::Number(_));
    let text = value.into_text()?;
    // SQL has no year 0, except in MySQL's zero dates.
    if let Some(moment) = Moment::parse_timestamp(text.trim())
        && !(domain.parses_text && text.starts_with("0000"))
    {
        let has_own_notation =
            moment.offset.is_some() == (source.kind == Some(ColumnKind::Instant));
        if !has_own_notation {
            source.allow_conversion()?;
        }
        return place(&moment, domain, source);
    }

    let Some(number) = Decimal::parse(&text) else {
        return other_timestamp(text, domain, source);
    };
    source.allow_conversion()?;
    if !is_number {
        numeral(Scalar::Text(text.trim().into()), source)?;
    }

    let is_short_text = !is_number && number.magnitude() < Some(UNIX_TIME_DIGITS_MIN);
    let mut moment = match Moment::parse_compact(text.trim()) {
        Some(moment) if domain.parses_text => moment,
        None if !(domain.parses_text && is_short_text) => {
            Moment::from_unix_time(&number).ok_or(Misfit::Range)?
        }
        _ => return Err(Misfit::Kind),
    };

    // Nanoseconds are cut off before any rounding.
    let excess = moment.local.rem_euclid(domain.unit.min(1000));
    moment.local -= excess;
    moment.is_finer |= excess != 0;
    place(&moment, domain, source)
}

/// Converts a timestamp to UTC, and to the domain's resolution. A date is the sender's.
fn place(moment: &Moment, domain: &TimestampDomain, source: SourceType) -> Admission<'static> {
    let is_date = domain.unit == NANOS_PER_DAY;
    let mut nanos = moment.local - moment.offset.filter(|_| !is_date).unwrap_or(0);
    if !domain.range.contains(&nanos) {
        return Err(Misfit::Range);
    }

    let excess = nanos.rem_euclid(domain.unit);
    if excess != 0 || moment.is_finer {
        source.allow_rounding()?;
        nanos -= excess;
        if !is_date
            && !domain.truncates
            && 2 * excess >= domain.unit
            && nanos + domain.unit < domain.range.end
        {
            nanos += domain.unit;
        }
    }

    if is_date {
        return i32::try_from(nanos / NANOS_PER_DAY)
            .map(ExactValue::Date)
            .or(Err(Misfit::Range));
    }
    Ok(ExactValue::Timestamp(nanos))
}

/// Admits text that is neither a valid ISO 8601 timestamp nor a number.
fn other_timestamp<'a>(
    text: Cow<'a, str>,
    domain: &TimestampDomain,
    source: SourceType,
) -> Admission<'a> {
    if text
        .trim_start_matches(['-', '+'])
        .eq_ignore_ascii_case("infinity")
    {
        let is_negative = text.starts_with('-');
        return domain
            .has_infinity
            .then_some(ExactValue::Infinity { is_negative })
            .ok_or(Misfit::NonFinite);
    }

    let date = text
        .get(..10)
        .filter(|date| matches!(date.as_bytes(), [_, _, _, _, b'-', _, _, b'-', _, _]));
    let is_zero = date.is_some_and(|date| date.starts_with("0000") || date.contains("-00"));
    let is_invalid = is_zero || date.is_some_and(|date| Moment::parse_timestamp(date).is_none());
    if is_invalid && !(is_zero && domain.has_zero_dates) {
        return Err(Misfit::InvalidDate);
    }

    // The server would guess the century and the order of `01/02/03`, and evaluate `today`.
    let has_year = text
        .split(|ch: char| !ch.is_ascii_digit())
        .any(|digits| digits.len() >= 4);
    if !(is_zero || (domain.parses_text && has_year)) {
        return Err(Misfit::Kind);
    }

    check_clock(&text, domain.unit, domain.parses_zones, source)?;
    if is_zero {
        return Ok(ExactValue::Text(
            text.trim_end_matches('Z').replace('T', " ").into(),
        ));
    }
    Ok(ExactValue::Text(text))
}

/// Checks what a server would silently drop of the time in a notation that only it can parse.
fn check_clock(text: &str, unit: i128, keeps_zone: bool, source: SourceType) -> Result<(), Misfit> {
    let is_digit = |ch: char| ch.is_ascii_digit();
    let start = match text.find(':') {
        Some(colon) => text[..colon].trim_end_matches(is_digit).len(),
        // The basic format of ISO 8601, as in `20260105T100000Z`.
        None if text.as_bytes().get(8) == Some(&b'T') => 9,
        None => return Ok(()),
    };
    let (clock, rest) = split_zone(&text[start..]);

    let has_zone = rest.split_whitespace().any(|word| {
        let is_year = word.chars().all(is_digit);
        let rest = word
            .trim_end_matches(['0', ':', '+', '-'])
            .to_ascii_uppercase();
        !is_year && !matches!(&*rest, "" | "Z" | "UTC" | "GMT" | "AM" | "PM" | "AD" | "BC")
    });
    if clock.contains(":60") || (has_zone && !keeps_zone && unit != NANOS_PER_DAY) {
        return Err(Misfit::Kind);
    }

    let is_cut = match unit {
        NANOS_PER_DAY => clock.contains(|ch| matches!(ch, '1'..='9')),
        _ => second_unit(fraction_digits(clock) as u32) < unit,
    };
    if is_cut {
        source.allow_rounding()
    } else {
        Ok(())
    }
}

pub(super) fn time<'a>(
    value: Scalar<'a>,
    digits: u32,
    range: &Range<i128>,
    has_offset: bool,
    source: SourceType,
) -> Admission<'a> {
    let text = value.into_text()?;
    let unit = second_unit(digits);
    let Some(moment) = Moment::parse_time(text.trim()) else {
        // A server reads `10:00 PM`, but it would drop the date of a timestamp.
        source.allow_conversion()?;
        if !split_zone(&text).0.contains(':') {
            return Err(Misfit::Kind);
        }
        check_clock(&text, unit, has_offset, source)?;
        return Ok(ExactValue::Text(text));
    };
    if !range.contains(&moment.local) {
        return Err(if range.start == 0 {
            Misfit::Duration
        } else {
            Misfit::Range
        });
    }

    let has_own_offset = source.kind == Some(ColumnKind::TimeOffset)
        || moment.offset.is_some_and(|offset| offset != 0);
    if has_own_offset && !has_offset {
        source.allow_rounding().or(Err(Misfit::Offset))?;
    }
    if moment.local % unit != 0 || moment.is_finer {
        source.allow_rounding()?;
    }

    let rounded = (moment.local + moment.local.signum() * unit / 2) / unit * unit;
    let zone = if has_offset {
        split_zone(text.trim()).1
    } else {
        ""
    };
    Ok(ExactValue::Text((format_time(rounded) + zone).into()))
}

/// Admits an interval such as `1 year 2 mons 3 days 04:05:06.7`, which the server parses.
pub(super) fn interval(value: Scalar<'_>, fields: usize, digits: usize) -> Admission<'_> {
    const UNITS: [&str; 6] = ["year", "mon", "day", "hour", "min", "sec"];

    let text = value.into_text()?;
    let clock = text
        .split(' ')
        .find(|word| word.contains(':'))
        .unwrap_or_default();
    let mut lost_parts = clock.split(':').skip(fields.saturating_sub(3));
    let is_cut = lost_parts.any(|part| part.contains(|ch| matches!(ch, '1'..='9')))
        || UNITS[fields..].iter().any(|unit| text.contains(unit))
        || (text.starts_with('P') && iso_fields(&text) > fields)
        || fraction_digits(&text) > digits;
    if is_cut {
        Err(Misfit::Precision)
    } else {
        Ok(ExactValue::Text(text))
    }
}

/// Returns how many fields an ISO 8601 duration such as `P1DT2H` needs.
fn iso_fields(text: &str) -> usize {
    match text.chars().last() {
        _ if text.contains('.') => 6,
        Some('Y') => 1,
        Some('M') if !text.contains('T') => 2,
        Some('W' | 'D') => 3,
        Some('H') => 4,
        Some('M') => 5,
        _ => 6,
    }
}
