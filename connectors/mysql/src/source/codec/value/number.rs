//! Writes numeric values as JSON.

use crate::source::codec::binlog::{BinlogParseError, bytes::BinlogCursor};

/// Writes an unsigned integer. Errors are ignored because writing to a `Vec` cannot fail.
pub(crate) fn unsigned(out: &mut Vec<u8>, number: u64) {
    serde_json::to_writer(out, &number).ok();
}

pub(crate) fn signed(out: &mut Vec<u8>, number: i64) {
    serde_json::to_writer(out, &number).ok();
}

pub(crate) fn float(out: &mut Vec<u8>, number: f32) {
    let start = out.len();
    serde_json::to_writer(&mut *out, &number).ok();
    trim_zero_fraction(out, start);
}

pub(crate) fn double(out: &mut Vec<u8>, number: f64) {
    let start = out.len();
    serde_json::to_writer(&mut *out, &number).ok();
    trim_zero_fraction(out, start);
}

/// Removes a redundant `.0` suffix.
fn trim_zero_fraction(out: &mut Vec<u8>, start: usize) {
    if out[start..].ends_with(b".0") {
        out.truncate(out.len() - 2);
    }
}

pub(crate) fn parse_float(text: &[u8]) -> f64 {
    let text = std::str::from_utf8(text).unwrap_or_default();
    text.parse().unwrap_or_default()
}

/// Writes a number given as text, without the leading zeros of a ZEROFILL column.
pub(crate) fn write_text(out: &mut Vec<u8>, text: &[u8]) {
    let (sign, digits) = match text.split_first() {
        Some((b'-', digits)) => (&text[..1], digits),
        _ => (&text[..0], text),
    };
    let zeros = digits.iter().take_while(|byte| **byte == b'0').count();
    let has_nonzero_integer = digits.get(zeros).is_some_and(u8::is_ascii_digit);
    let start = if has_nonzero_integer {
        zeros
    } else {
        zeros.saturating_sub(1)
    };
    out.extend_from_slice(sign);
    out.extend_from_slice(&digits[start..]);
}

/// Number of bytes needed for up to nine decimal digits, by digit count.
const DIGIT_GROUP_BYTES: [usize; 10] = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

/// Writes a decimal stored as four-byte groups of nine digits, with shorter first and last groups.
///
/// Source: MySQL, `strings/decimal.cc`, "decimal2bin". The high bit is flipped, and all bits are
/// inverted for negative numbers.
pub(crate) fn decimal(
    out: &mut Vec<u8>,
    reader: &mut BinlogCursor<'_>,
    integer_digits: u8,
    scale: u8,
) -> Result<(), BinlogParseError> {
    let (integer_digits, scale) = (usize::from(integer_digits), usize::from(scale));
    let size = |digits: usize| digits / 9 * 4 + DIGIT_GROUP_BYTES[digits % 9];
    let bytes = reader.take(size(integer_digits) + size(scale))?;
    let is_negative = bytes.first().is_some_and(|byte| byte & 0x80 == 0);
    let mask = if is_negative { 0xff } else { 0 };
    let mut offset = 0;
    let mut read_group = |digits: usize| {
        let width = DIGIT_GROUP_BYTES[digits];
        let piece = &bytes[offset..offset + width];
        let number = piece
            .iter()
            .enumerate()
            .fold(0_u32, |value, (index, byte)| {
                let sign_bit = if offset + index == 0 { 0x80 } else { 0 };
                value << 8 | u32::from(byte ^ mask ^ sign_bit)
            });
        offset += width;
        number
    };
    if is_negative {
        out.push(b'-');
    }
    let start = out.len();
    let first = integer_digits % 9;
    if first > 0 {
        write_padded(out, read_group(first), first);
    }
    for _ in 0..integer_digits / 9 {
        write_padded(out, read_group(9), 9);
    }
    // Strip leading zeros, but keep one digit.
    let zeros = out[start..]
        .iter()
        .take_while(|byte| **byte == b'0')
        .count();
    out.drain(start..start + zeros);
    if out.len() == start {
        out.push(b'0');
    }
    if scale > 0 {
        out.push(b'.');
        for _ in 0..scale / 9 {
            write_padded(out, read_group(9), 9);
        }
        if scale % 9 > 0 {
            write_padded(out, read_group(scale % 9), scale % 9);
        }
    }
    Ok(())
}

/// Writes a number zero-padded to `count` digits.
pub(crate) fn write_padded(out: &mut Vec<u8>, mut number: u32, count: usize) {
    let mut text = [b'0'; 9];
    for digit in text[..count].iter_mut().rev() {
        *digit = b'0' + (number % 10) as u8;
        number /= 10;
    }
    out.extend_from_slice(&text[..count]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(write: impl FnOnce(&mut Vec<u8>)) -> String {
        let mut out = Vec::new();
        write(&mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn decimals_keep_their_scale() {
        // The `decimal(14,4)` example from MySQL's source: 1234567890.1234 and its negation.
        let positive = [0x81, 0x0d, 0xfb, 0x38, 0xd2, 0x04, 0xd2];
        let negative = positive.map(|byte: u8| !byte);
        for (bytes, text) in [
            (positive, "1234567890.1234"),
            (negative, "-1234567890.1234"),
        ] {
            let mut reader = BinlogCursor::new(&bytes, "a value");
            assert_eq!(
                written(|out| decimal(out, &mut reader, 10, 4).unwrap()),
                text
            );
            assert!(reader.rest.is_empty());
        }
        let zero = [0x80, 0, 0];
        let mut reader = BinlogCursor::new(&zero, "a value");
        assert_eq!(
            written(|out| decimal(out, &mut reader, 3, 2).unwrap()),
            "0.00"
        );
    }

    #[test]
    fn numbers_are_written_canonically() {
        for (text, expected) in [
            ("007", "7"),
            ("000", "0"),
            ("-00.50", "-0.50"),
            ("12.50", "12.50"),
        ] {
            assert_eq!(written(|out| write_text(out, text.as_bytes())), expected);
        }
        assert_eq!(written(|out| float(out, 0.1)), "0.1");
        assert_eq!(written(|out| double(out, 3.0)), "3");
        assert_eq!(written(|out| double(out, 1e300)), "1e+300");
    }
}
