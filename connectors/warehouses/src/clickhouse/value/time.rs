//! Encodes dates and timestamps exactly.

use std::ops::Range;

use hermod_sdk::temporal::{parse_date_time, parse_instant};

use super::{ValueError, number::unscaled_digits};
use crate::clickhouse::data_type::DataType;

const NANOS_PER_SECOND: i128 = 1_000_000_000;
const SECONDS_PER_DAY: i64 = 86_400;

/// The years 1 to 9999 and 1900 to 2299, in days since the Unix epoch.
const WIDE_DAYS: Range<i64> = -719_162..2_932_897;
const NARROW_DAYS: Range<i64> = -25_567..120_530;

pub(super) fn put_time(
    out: &mut Vec<u8>,
    data_type: &DataType,
    text: &str,
    has_narrow_dates: bool,
) -> Result<(), ValueError> {
    let (seconds, nanos) = match parse_plain(text.as_bytes()) {
        Some(time) => time,
        None => parse_any(text)?,
    };
    let days = seconds.div_euclid(SECONDS_PER_DAY);

    let range = if has_narrow_dates {
        NARROW_DAYS
    } else {
        WIDE_DAYS
    };
    if !range.contains(&days) {
        return Err(ValueError::OutOfRange);
    }

    let is_midnight = nanos == 0 && seconds % SECONDS_PER_DAY == 0;
    match *data_type {
        DataType::Date if is_midnight => out.extend(narrow::<u16>(days)?.to_le_bytes()),
        DataType::Date32 if is_midnight => out.extend(narrow::<i32>(days)?.to_le_bytes()),
        DataType::DateTime if nanos == 0 => out.extend(narrow::<u32>(seconds)?.to_le_bytes()),
        DataType::DateTime64(digits) if nanos.is_multiple_of(10_u32.pow(9 - digits)) => {
            let ticks = i128::from(seconds) * i128::from(10_u32.pow(digits))
                + i128::from(nanos / 10_u32.pow(9 - digits));
            out.extend(narrow::<i64>(ticks)?.to_le_bytes());
        }
        _ => return Err(ValueError::Inexact),
    }
    Ok(())
}

/// Returns the seconds since the Unix epoch, and the nanoseconds within that second.
fn parse_any(text: &str) -> Result<(i64, u32), ValueError> {
    let nanos = match parse_instant(text).or_else(|| parse_date_time(text)) {
        Some(nanos) => nanos,
        None => parse_unix_time(text)?,
    };
    Ok((
        narrow(nanos.div_euclid(NANOS_PER_SECOND))?,
        nanos.rem_euclid(NANOS_PER_SECOND) as u32,
    ))
}

/// A faster [`parse_any`] for `2026-12-20T10:00:00[.25][Z]`, which is how sources write timestamps.
fn parse_plain(text: &[u8]) -> Option<(i64, u32)> {
    const DAYS_BEFORE_MONTH: [u32; 13] =
        [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365];

    let (head, fraction) = text
        .strip_suffix(b"Z")
        .unwrap_or(text)
        .split_first_chunk::<19>()?;
    if [head[4], head[7], head[10], head[13], head[16]] != *b"--T::" {
        return None;
    }
    let field = |start: usize, valid: Range<u32>| {
        parse_digits(&head[start..start + 2]).filter(|number| valid.contains(number))
    };

    // February 29 is left to the general parser.
    let year = parse_digits(&head[..4]).filter(|year| *year > 0)?;
    let month = field(5, 1..13)? as usize;
    let day_of_year = DAYS_BEFORE_MONTH[month - 1] + field(8, 1..32)? - 1;
    if day_of_year >= DAYS_BEFORE_MONTH[month] {
        return None;
    }
    let februaries = year - u32::from(month <= 2);
    let leap_days = februaries / 4 - februaries / 100 + februaries / 400;
    let days = WIDE_DAYS.start + i64::from((year - 1) * 365 + leap_days + day_of_year);

    let second_of_day = field(11, 0..24)? * 3600 + field(14, 0..60)? * 60 + field(17, 0..60)?;
    let nanos = match fraction {
        [] => 0,
        [b'.', digits @ ..] if (1..=9).contains(&digits.len()) => {
            parse_digits(digits)? * 10_u32.pow(9 - digits.len() as u32)
        }
        _ => return None,
    };
    Some((days * SECONDS_PER_DAY + i64::from(second_of_day), nanos))
}

fn parse_digits(digits: &[u8]) -> Option<u32> {
    digits.iter().try_fold(0, |number, digit| {
        Some(10 * number + char::from(*digit).to_digit(10)?)
    })
}

/// Parses a Unix timestamp into nanoseconds. As in the SQL sinks, its size determines its unit.
fn parse_unix_time(text: &str) -> Result<i128, ValueError> {
    let billionths: i128 = unscaled_digits(text, 9)?
        .parse()
        .or(Err(ValueError::OutOfRange))?;
    let digits = (billionths / NANOS_PER_SECOND)
        .unsigned_abs()
        .checked_ilog10()
        .map_or(0, |log| log + 1);

    let units_per_second = match digits {
        // These could as well be `20240229` or `20240229100000`.
        8 | 14 if matches!(text.get(..2), Some("19" | "20" | "21")) => {
            return Err(ValueError::Invalid);
        }
        0..=11 => 1,
        12..=14 => 1_000,
        15..=17 => 1_000_000,
        _ => NANOS_PER_SECOND,
    };
    if billionths % units_per_second != 0 {
        return Err(ValueError::Inexact);
    }
    Ok(billionths / units_per_second)
}

fn narrow<T>(number: impl TryInto<T>) -> Result<T, ValueError> {
    number.try_into().map_err(|_| ValueError::OutOfRange)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i12_the_fast_parser_agrees_with_the_general_one() {
        for year in [1, 4, 1900, 1969, 2000, 2023, 2024, 9999] {
            for (month, day) in (0..14).flat_map(|month| (0..33).map(move |day| (month, day))) {
                for time in ["00:00:00", "23:59:59.05Z", "12:60:00", "12:00:00."] {
                    let text = format!("{year:04}-{month:02}-{day:02}T{time}");
                    let expected = parse_any(&text).ok().filter(|_| (month, day) != (2, 29));
                    assert_eq!(parse_plain(text.as_bytes()), expected, "{text}");
                }
            }
        }
    }

    #[test]
    fn i12_dates_that_an_older_server_would_clamp_are_rejected() {
        for (date, fits) in [
            ("1899-12-31", false),
            ("1900-01-01", true),
            ("2299-12-31", true),
            ("2300-01-01", false),
        ] {
            let result = put_time(&mut Vec::new(), &DataType::Date32, date, true);
            assert_eq!(result.is_ok(), fits, "{date}");
        }
    }
}
