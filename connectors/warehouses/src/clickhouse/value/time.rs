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
    let total_nanos = match parse_instant(text).or_else(|| parse_date_time(text)) {
        Some(nanos) => nanos,
        None => parse_unix_time(text)?,
    };
    let seconds: i64 = narrow(total_nanos.div_euclid(NANOS_PER_SECOND))?;
    let nanos = (total_nanos - i128::from(seconds) * NANOS_PER_SECOND) as u32;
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
