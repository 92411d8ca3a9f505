//! Formats numeric timestamps as text that PostgreSQL can parse.
//!
//! A number is an offset from 1970-01-01 00:00 UTC and may be negative. Its unit is inferred from
//! its magnitude:
//!
//! | Integer digits | Unit | Representable times |
//! |---|---|---|
//! | up to 11 | seconds | 1200 BC to 5138 |
//! | 12 to 14 | milliseconds | the same, except 1966-10-31 to 1973-03-03 |
//! | 15 to 17 | microseconds | as for milliseconds |
//! | 18 to 20 | nanoseconds | as for milliseconds |
//!
//! Eight digits that form a valid date in the years 1900 to 2199 (`20240229`) are read as that
//! date, and fourteen that form a date and time (`20240229100000`) as that timestamp.

use hermod_sdk::civil_from_days;

/// Error for a number that is out of range.
pub(crate) const TOO_LARGE: &str = "a number is too large to be a timestamp";

/// Minimum number of integer digits for a string to be treated as an epoch number. A shorter one
/// may be a date that the server parses itself, such as `20240229`.
const TEXT_DIGITS_MIN: usize = 9;

/// Formats a number as a timestamp.
pub fn format_number(number: &str) -> Result<String, &'static str> {
    if let Some(formatted) = parse_compact_date(number) {
        return Ok(formatted);
    }
    let (is_negative, number) = match number.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, number),
    };
    let billionths = billionths(number).ok_or(TOO_LARGE)?;
    let nanoseconds = match billionths / 1_000_000_000 {
        0..100_000_000_000 => billionths,
        100_000_000_000..100_000_000_000_000 => billionths / 1_000,
        100_000_000_000_000..100_000_000_000_000_000 => billionths / 1_000_000,
        100_000_000_000_000_000..100_000_000_000_000_000_000 => billionths / 1_000_000_000,
        _ => return Err(TOO_LARGE),
    };
    let nanoseconds = if is_negative {
        -nanoseconds
    } else {
        nanoseconds
    };
    Ok(format_micros(nanoseconds.div_euclid(1_000)))
}

/// Formats a numeric string as a timestamp, unless the server could parse it as a date.
pub fn format_numeric_text(text: &str) -> Option<String> {
    let number = text.trim();
    let digits = number.strip_prefix('-').unwrap_or(number);
    let (integer, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let is_number = [integer, fraction]
        .iter()
        .all(|part| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit()));
    if !is_number || integer.len() < TEXT_DIGITS_MIN {
        return None;
    }
    format_number(number).ok()
}

/// Parses an unsigned JSON number into billionths, truncating any finer precision.
fn billionths(number: &str) -> Option<i128> {
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (integer, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let exponent: i64 = exponent.parse().ok()?;
    let digits: Vec<u8> = integer.bytes().chain(fraction.bytes()).collect();
    let zeros = digits.iter().take_while(|digit| **digit == b'0').count();
    if zeros == digits.len() {
        return Some(0);
    }
    // Index just past the last digit that is kept.
    let end = exponent
        .checked_add(i64::try_from(integer.len()).ok()?)?
        .checked_add(9)?;
    let end = usize::try_from(end).unwrap_or(0);
    // At most twenty integer digits and nine fractional digits.
    if end > zeros + 30 {
        return None;
    }
    let digit = |index: usize| {
        digits
            .get(index)
            .map_or(0, |digit| i128::from(digit - b'0'))
    };
    Some((zeros..end).fold(0, |value, index| 10 * value + digit(index)))
}

fn format_micros(microseconds: i128) -> String {
    const DAY: i128 = 86_400_000_000;
    // Twenty digits of nanoseconds give a day count that easily fits in 64 bits.
    let days = microseconds.div_euclid(DAY) as i64;
    let rest = microseconds.rem_euclid(DAY);
    let (year, month, day) = civil_from_days(days);
    let (seconds, fraction) = (rest / 1_000_000, rest % 1_000_000);
    let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    // There is no year 0; the year before 1 is 1 BC.
    let (year, era) = if year > 0 {
        (year, "")
    } else {
        (1 - year, " BC")
    };
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}.{fraction:06}+00{era}")
}

fn parse_compact_date(number: &str) -> Option<String> {
    if !matches!(number.len(), 8 | 14) || !number.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let part = |from: usize, to: usize| {
        number
            .get(from..to)
            .and_then(|part| part.parse::<u32>().ok())
    };
    let (year, month, day) = (part(0, 4)?, part(4, 6)?, part(6, 8)?);
    let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    let days = match month {
        4 | 6 | 9 | 11 => 30,
        2 => 28 + u32::from(is_leap),
        1..=12 => 31,
        _ => return None,
    };
    if !(1900..2200).contains(&year) || !(1..=days).contains(&day) {
        return None;
    }
    if number.len() == 8 {
        return Some(format!("{year}-{month:02}-{day:02}"));
    }
    let (hour, minute, second) = (part(8, 10)?, part(10, 12)?, part(12, 14)?);
    (hour < 24 && minute < 60 && second < 60)
        .then(|| format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}+00"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn infers_epoch_unit_from_magnitude() {
        for (number, time) in [
            ("0", "1970-01-01 00:00:00.000000+00"),
            ("-1", "1969-12-31 23:59:59.000000+00"),
            ("1709200800", "2024-02-29 10:00:00.000000+00"),
            ("1709200800.1234567", "2024-02-29 10:00:00.123456+00"),
            ("1.7092008e9", "2024-02-29 10:00:00.000000+00"),
            ("17092008000E-1", "2024-02-29 10:00:00.000000+00"),
            ("1709200800123", "2024-02-29 10:00:00.123000+00"),
            ("1709200800123456", "2024-02-29 10:00:00.123456+00"),
            ("1709200800123456789", "2024-02-29 10:00:00.123456+00"),
            ("-1709200800000", "1915-11-03 14:00:00.000000+00"),
            ("-0.0000001", "1969-12-31 23:59:59.999999+00"),
            // Boundaries between units.
            ("99999999999", "5138-11-16 09:46:39.000000+00"),
            ("100000000000", "1973-03-03 09:46:40.000000+00"),
            ("99999999999999", "5138-11-16 09:46:39.999000+00"),
            ("100000000000000", "1973-03-03 09:46:40.000000+00"),
            ("99999999999999999999", "5138-11-16 09:46:39.999999+00"),
            ("-100000000000", "1966-10-31 14:13:20.000000+00"),
            ("-99999999999", "1200-02-15 14:13:21.000000+00 BC"),
            // Compact dates.
            ("20240229", "2024-02-29"),
            ("20240229100000", "2024-02-29 10:00:00+00"),
            ("20230229", "1970-08-23 03:30:29.000000+00"),
        ] {
            assert_eq!(format_number(number).as_deref(), Ok(time), "{number}");
        }
        for number in ["100000000000000000000", "1e300", "1e99999999999999999999"] {
            assert_eq!(format_number(number), Err(TOO_LARGE), "{number}");
        }
        assert_eq!(
            format_number("1e-300").unwrap(),
            "1970-01-01 00:00:00.000000+00"
        );
    }

    #[test]
    fn text_is_an_epoch_only_if_it_cannot_be_a_date() {
        assert!(
            format_numeric_text("1709200800")
                .unwrap()
                .starts_with("2024-02-29")
        );
        assert!(
            format_numeric_text(" 1709200800.5 ")
                .unwrap()
                .starts_with("2024-02-29")
        );
        for text in [
            "20240229",
            "240229",
            "2024-02-29",
            "1709200800x",
            "1e12",
            "now",
            "",
            "1709200800.",
        ] {
            assert_eq!(format_numeric_text(text), None, "{text}");
        }
    }
}
