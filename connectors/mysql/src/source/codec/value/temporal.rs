//! Dates, times and timestamps.
//!
//! Source: MySQL, `sql-common/my_time.cc`, "On disk representation". Values are big-endian integers
//! biased by half their range, followed by up to three bytes of fractional seconds.

use super::number::write_padded;
use crate::source::codec::binlog::{BinlogParseError, bytes::BinlogCursor};

/// A date and time that is not necessarily valid in the calendar.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MysqlDateTime {
    year: u32,
    month: u32,
    day: u32,
    hour: u32,
    minute: u32,
    second: u32,
    micros: u32,
}

/// Returns the number of bytes that hold the fractional seconds.
fn fraction_width(digits: u8) -> usize {
    usize::from(digits).div_ceil(2)
}

/// Converts fractional seconds stored in `width` bytes to microseconds.
fn fraction_to_micros(fraction: u64, width: usize) -> u32 {
    let unit = [0, 10_000, 100, 1];
    fraction as u32 * unit[width.min(3)]
}

impl MysqlDateTime {
    pub(crate) fn from_date(date: u64) -> Self {
        let date = date as u32;
        Self {
            year: date >> 9,
            month: date >> 5 & 15,
            day: date & 31,
            ..Self::default()
        }
    }

    pub(crate) fn read_datetime(
        reader: &mut BinlogCursor<'_>,
        digits: u8,
    ) -> Result<Self, BinlogParseError> {
        let packed = reader.uint_be(5)? & 0x7f_ffff_ffff;
        let width = fraction_width(digits);
        let (date, time) = (packed >> 17, (packed & 0x1_ffff) as u32);
        let months = (date >> 5) as u32;
        Ok(Self {
            year: months / 13,
            month: months % 13,
            day: (date & 31) as u32,
            hour: time >> 12,
            minute: time >> 6 & 63,
            second: time & 63,
            micros: fraction_to_micros(reader.uint_be(width)?, width),
        })
    }

    pub(crate) fn read_timestamp(
        reader: &mut BinlogCursor<'_>,
        digits: u8,
    ) -> Result<Self, BinlogParseError> {
        let seconds = reader.uint_be(4)? as u32;
        let width = fraction_width(digits);
        Ok(Self::from_unix(
            seconds,
            fraction_to_micros(reader.uint_be(width)?, width),
        ))
    }

    /// Converts a Unix timestamp. Zero represents the zero date, not the epoch.
    pub(crate) fn from_unix(seconds: u32, micros: u32) -> Self {
        if seconds == 0 && micros == 0 {
            return Self::default();
        }
        let (days, time) = (seconds / 86_400, seconds % 86_400);
        let (year, month, day) = civil_from_days(days);
        Self {
            year,
            month,
            day,
            hour: time / 3600,
            minute: time / 60 % 60,
            second: time % 60,
            micros,
        }
    }

    /// Decodes an integer of the form `YYYYMMDDhhmmss`.
    pub(crate) fn from_old_datetime(number: u64) -> Self {
        let (date, time) = ((number / 1_000_000) as u32, (number % 1_000_000) as u32);
        Self {
            year: date / 10_000,
            month: date / 100 % 100,
            day: date % 100,
            hour: time / 10_000,
            minute: time / 100 % 100,
            second: time % 100,
            micros: 0,
        }
    }

    /// Parses `YYYY-MM-DD hh:mm:ss.ffffff`, or a prefix of it.
    pub(crate) fn parse(text: &[u8]) -> Self {
        let mut numbers = text.split(|byte| !byte.is_ascii_digit()).map(parse_digits);
        let mut next = || numbers.next().unwrap_or_default();
        Self {
            year: next(),
            month: next(),
            day: next(),
            hour: next(),
            minute: next(),
            second: next(),
            micros: parse_micros(text),
        }
    }

    /// Returns whether the date exists in the calendar.
    fn is_valid_date(self) -> bool {
        let is_leap_year = self.year.is_multiple_of(4)
            && (!self.year.is_multiple_of(100) || self.year.is_multiple_of(400));
        let last_day = match self.month {
            2 if is_leap_year => 29,
            2 => 28,
            4 | 6 | 9 | 11 => 30,
            1..=12 => 31,
            _ => 0,
        };
        (1..=last_day).contains(&self.day)
    }

    /// Writes the date, using the same format for invalid dates.
    pub(crate) fn write_date(self, out: &mut Vec<u8>) {
        out.push(b'"');
        self.push_date(out);
        out.push(b'"');
    }

    /// Writes the date and time. Invalid dates keep the server's format.
    pub(crate) fn write(self, out: &mut Vec<u8>, is_instant: bool) {
        out.push(b'"');
        self.push_date(out);
        out.push(if self.is_valid_date() { b'T' } else { b' ' });
        push_time(out, self.hour, self.minute, self.second, self.micros);
        if is_instant && self.is_valid_date() {
            out.push(b'Z');
        }
        out.push(b'"');
    }

    /// Writes a value inside a JSON document as the server prints it, with a space separator and
    /// six fractional digits.
    pub(crate) fn write_as_json(self, out: &mut Vec<u8>, is_date: bool) {
        if is_date {
            return self.write_date(out);
        }
        out.push(b'"');
        self.push_date(out);
        out.push(b' ');
        push_time(out, self.hour, self.minute, self.second, 0);
        out.push(b'.');
        write_padded(out, self.micros, 6);
        out.push(b'"');
    }

    fn push_date(self, out: &mut Vec<u8>) {
        write_padded(out, self.year, 4);
        out.push(b'-');
        write_padded(out, self.month, 2);
        out.push(b'-');
        write_padded(out, self.day, 2);
    }
}

fn push_time(out: &mut Vec<u8>, hour: u32, minute: u32, second: u32, micros: u32) {
    write_padded(out, hour, if hour > 99 { 3 } else { 2 });
    out.push(b':');
    write_padded(out, minute, 2);
    out.push(b':');
    write_padded(out, second, 2);
    if micros > 0 {
        out.push(b'.');
        write_padded(out, micros, 6);
        while out.last() == Some(&b'0') {
            out.pop();
        }
    }
}

fn parse_digits(text: &[u8]) -> u32 {
    let add = |value: u32, byte: &u8| value.wrapping_mul(10).wrapping_add(u32::from(byte - b'0'));
    text.iter().fold(0, add)
}

/// Parses the fractional seconds as microseconds.
fn parse_micros(text: &[u8]) -> u32 {
    let Some(point) = text.iter().position(|byte| *byte == b'.') else {
        return 0;
    };
    let digits = text[point + 1..].iter().chain(std::iter::repeat(&b'0'));
    digits.take(6).fold(0, |value, byte| {
        value * 10 + u32::from(byte.wrapping_sub(b'0'))
    })
}

fn write_duration(
    out: &mut Vec<u8>,
    is_negative: bool,
    [hour, minute, second]: [u32; 3],
    micros: u32,
) {
    out.push(b'"');
    if is_negative {
        out.push(b'-');
    }
    push_time(out, hour, minute, second, micros);
    out.push(b'"');
}

pub(crate) fn write_time(
    out: &mut Vec<u8>,
    reader: &mut BinlogCursor<'_>,
    digits: u8,
) -> Result<(), BinlogParseError> {
    let width = fraction_width(digits);
    // Decode all bytes as one integer, so that negative times need no borrowing between fields.
    let packed = reader.uint_be(3 + width)? as i64 - (0x80_0000 << (8 * width));
    let (is_negative, packed) = (packed < 0, packed.unsigned_abs());
    let (clock, fraction) = (
        (packed >> (8 * width)) as u32,
        packed & ((1 << (8 * width)) - 1),
    );
    let parts = [clock >> 12, clock >> 6 & 63, clock & 63];
    write_duration(out, is_negative, parts, fraction_to_micros(fraction, width));
    Ok(())
}

/// Writes a time inside a JSON document as the server prints it, with six fractional digits.
pub(crate) fn write_time_as_json(
    out: &mut Vec<u8>,
    reader: &mut BinlogCursor<'_>,
) -> Result<(), BinlogParseError> {
    write_time(out, reader, 6)?;
    out.pop();
    let places = out
        .iter()
        .rev()
        .position(|byte| *byte == b'.' || *byte == b':');
    let (places, has_no_fraction) = match places {
        Some(places) if out[out.len() - places - 1] == b'.' => (places, false),
        _ => (0, true),
    };
    if has_no_fraction {
        out.push(b'.');
    }
    out.resize(out.len() + 6 - places, b'0');
    out.push(b'"');
    Ok(())
}

/// Writes a time stored as a signed integer of the form `hhmmss`.
pub(crate) fn write_old_time(
    out: &mut Vec<u8>,
    reader: &mut BinlogCursor<'_>,
) -> Result<(), BinlogParseError> {
    let number = ((reader.uint_le(3)? << 40) as i64) >> 40;
    let hhmmss = number.unsigned_abs() as u32;
    let parts = [hhmmss / 10_000, hhmmss / 100 % 100, hhmmss % 100];
    write_duration(out, number < 0, parts, 0);
    Ok(())
}

pub(crate) fn write_text_time(out: &mut Vec<u8>, text: &[u8]) {
    let is_negative = text.first() == Some(&b'-');
    let unsigned = if is_negative { &text[1..] } else { text };
    let mut parts = unsigned
        .split(|byte| !byte.is_ascii_digit())
        .map(parse_digits);
    let mut next = || parts.next().unwrap_or_default();
    write_duration(
        out,
        is_negative,
        [next(), next(), next()],
        parse_micros(unsigned),
    );
}

/// Converts days since 1970-01-01 to year, month and day.
///
/// Source: Howard Hinnant, "chrono-Compatible Low-Level Date Algorithms", `civil_from_days`,
/// restricted to non-negative days.
fn civil_from_days(days: u32) -> (u32, u32, u32) {
    let days = days + 719_468;
    let (era, day) = (days / 146_097, days % 146_097);
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let day = day - (153 * month + 2) / 5 + 1;
    let month = if month < 10 { month + 3 } else { month - 9 };
    (era * 400 + year + u32::from(month <= 2), month, day)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instant(seconds: u32, micros: u32) -> String {
        let mut out = Vec::new();
        MysqlDateTime::from_unix(seconds, micros).write(&mut out, true);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn timestamps_are_utc_and_zero_is_the_zero_date() {
        assert_eq!(instant(0, 0), r#""0000-00-00 00:00:00""#);
        assert_eq!(instant(1, 0), r#""1970-01-01T00:00:01Z""#);
        assert_eq!(
            instant(951_782_400, 250_000),
            r#""2000-02-29T00:00:00.25Z""#
        );
        assert_eq!(instant(u32::MAX, 1), r#""2106-02-07T06:28:15.000001Z""#);
    }

    #[test]
    fn invalid_dates_keep_server_format() {
        for (text, expected) in [
            ("2021-02-29 01:02:03", r#""2021-02-29 01:02:03""#),
            ("2020-00-00 00:00:00.500", r#""2020-00-00 00:00:00.5""#),
            ("2020-02-29 01:02:03.120", r#""2020-02-29T01:02:03.12""#),
        ] {
            let mut out = Vec::new();
            MysqlDateTime::parse(text.as_bytes()).write(&mut out, false);
            assert_eq!(String::from_utf8(out).unwrap(), expected);
        }
    }
}
