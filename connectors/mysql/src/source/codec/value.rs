//! Converts binlog values and SELECT results to the same JSON representation.
//!
//! This is the hot path for every value of every row. Values are written directly to the payload
//! buffer, with no per-column allocation.

pub(crate) mod charset;
mod json;
mod multi_byte;
mod number;
mod temporal;
mod text;

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::LazyLock,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::binlog::{BinlogParseError, bytes::BinlogCursor, decompress};
use charset::MysqlCharset;
use temporal::MysqlDateTime;

pub(crate) use text::{escape, write_json_string};

/// Stands for a value that was too large to read, and is followed by its length as a `u32`. It is random,
/// so that no real value can begin with it.
pub(crate) static SKIPPED_MARK: LazyLock<[u8; 16]> = LazyLock::new(|| {
    let random = RandomState::new();
    (u128::from(random.hash_one(0)) << 64 | u128::from(random.hash_one(1))).to_le_bytes()
});
pub(crate) const SKIPPED_VALUE_BYTES: usize = 20;

/// How a column's values are encoded in the binlog.
#[derive(Clone, Debug)]
pub(crate) enum BinlogValueEncoding {
    Signed(u8),
    Unsigned(u8),
    Float,
    Double,
    /// Number of digits before and after the decimal point.
    Decimal(u8, u8),
    Year,
    Date,
    /// Number of fractional second digits.
    Time(u8),
    DateTime(u8),
    Timestamp(u8),
    /// The format used before MySQL 5.6 and MariaDB 10.1.
    OldTime,
    OldDateTime,
    OldTimestamp,
    /// Size of the bit field in bytes.
    Bits(u8),
    /// Size of the index in bytes, and the labels as JSON strings.
    Enum(u8, Vec<Box<[u8]>>),
    /// Size of the bit mask in bytes, and the labels as escaped JSON without quotes.
    Set(u8, Vec<Box<[u8]>>),
    /// Size of the length prefix in bytes.
    Text(u8, MysqlCharset),
    /// Like `Text`, but trailing spaces are padding.
    Char(u8, MysqlCharset),
    CompressedText(u8, MysqlCharset),
    /// Size of the length prefix in bytes, and the length to which the server pads values with
    /// zeros.
    Bytes(u8, usize),
    CompressedBytes(u8),
    Json(u8),
    /// MariaDB's UUID, INET6 and INET4 types are logged as bytes with trailing zeros removed.
    Uuid,
    Inet6,
    Inet4,
}

impl BinlogValueEncoding {
    /// Returns the size of the length prefix, if a value can exceed 64 KiB.
    pub(crate) fn long_length_bytes(&self) -> Option<usize> {
        match self {
            Self::Text(prefix @ 3.., _)
            | Self::CompressedText(prefix @ 3.., _)
            | Self::Bytes(prefix @ 3.., _)
            | Self::CompressedBytes(prefix @ 3..)
            | Self::Json(prefix @ 3..) => Some(usize::from(*prefix)),
            _ => None,
        }
    }

    /// Returns the least size of a long value as JSON. A character may take four bytes in the binlog
    /// and one in UTF-8, and binary JSON has about as much overhead for each small element.
    pub(crate) fn json_bytes_min(&self, binlog_bytes: usize) -> usize {
        match self {
            Self::Text(_, MysqlCharset::Utf8 | MysqlCharset::SingleByte(_)) | Self::Bytes(..) => {
                binlog_bytes
            }
            _ => binlog_bytes / 4,
        }
    }

    /// Writes a binlog value. Returns whether it is a JSON `null`, as opposed to SQL NULL.
    #[inline]
    pub(crate) fn write_binlog_value(
        &self,
        out: &mut Vec<u8>,
        reader: &mut BinlogCursor<'_>,
    ) -> Result<bool, BinlogParseError> {
        match self {
            Self::Signed(width) => {
                let number = reader.uint_le(usize::from(*width))?;
                let unused_bits = 64 - 8 * u32::from(*width);
                number::signed(out, ((number << unused_bits) as i64) >> unused_bits);
            }
            Self::Unsigned(width) => number::unsigned(out, reader.uint_le(usize::from(*width))?),
            Self::Text(prefix, charset) => {
                charset.write(out, read_length_prefixed(reader, *prefix)?);
            }
            Self::Char(prefix, charset) => {
                charset.write(out, read_length_prefixed(reader, *prefix)?);
                // A session with `PAD_CHAR_TO_FULL_LENGTH` logs the padding.
                out.pop();
                while out.pop_if(|byte| *byte == b' ').is_some() {}
                out.push(b'"');
            }
            _ => return self.write_uncommon(out, reader),
        }
        Ok(false)
    }

    fn write_uncommon(
        &self,
        out: &mut Vec<u8>,
        reader: &mut BinlogCursor<'_>,
    ) -> Result<bool, BinlogParseError> {
        match self {
            Self::Signed(_) | Self::Unsigned(_) | Self::Text(..) | Self::Char(..) => {}
            Self::Float => number::float(out, f32::from_le_bytes(reader.array()?)),
            Self::Double => number::double(out, f64::from_le_bytes(reader.array()?)),
            Self::Decimal(length, scale) => number::decimal(out, reader, *length, *scale)?,
            Self::Year => match reader.u8()? {
                0 => out.push(b'0'),
                year => number::unsigned(out, 1900 + u64::from(year)),
            },
            Self::Date => MysqlDateTime::from_date(reader.uint_le(3)?).write_date(out),
            Self::Time(digits) => temporal::write_time(out, reader, *digits)?,
            Self::DateTime(digits) => {
                MysqlDateTime::read_datetime(reader, *digits)?.write(out, false);
            }
            Self::Timestamp(digits) => {
                MysqlDateTime::read_timestamp(reader, *digits)?.write(out, true);
            }
            Self::OldTime => temporal::write_old_time(out, reader)?,
            Self::OldDateTime => MysqlDateTime::from_old_datetime(reader.u64()?).write(out, false),
            Self::OldTimestamp => MysqlDateTime::from_unix(reader.u32()?, 0).write(out, true),
            Self::Bits(width) => number::unsigned(out, reader.uint_be(usize::from(*width))?),
            Self::Enum(width, labels) => {
                let index = reader.uint_le(usize::from(*width))? as usize;
                // Invalid values are stored as index 0, which reads as an empty string.
                let label = index.checked_sub(1).and_then(|index| labels.get(index));
                out.extend_from_slice(label.map_or(b"\"\"", |label| &label[..]));
            }
            Self::Set(width, labels) => {
                let bits = reader.uint_le(usize::from(*width))?;
                out.push(b'"');
                let selected = labels
                    .iter()
                    .enumerate()
                    .filter(|(bit, _)| bits >> bit & 1 == 1);
                for (ordinal, (_, label)) in selected.enumerate() {
                    if ordinal > 0 {
                        out.push(b',');
                    }
                    out.extend_from_slice(label);
                }
                out.push(b'"');
            }
            Self::CompressedText(prefix, charset) => {
                let compressed = read_length_prefixed(reader, *prefix)?;
                match decompress::column(compressed)? {
                    Some(text) => charset.write(out, &text),
                    None => charset.write(out, compressed.get(1..).unwrap_or_default()),
                }
            }
            Self::Bytes(prefix, length) => {
                write_bytes(out, read_length_prefixed(reader, *prefix)?, *length);
            }
            Self::CompressedBytes(prefix) => {
                let compressed = read_length_prefixed(reader, *prefix)?;
                match decompress::column(compressed)? {
                    Some(value) => write_bytes(out, &value, 0),
                    None => write_bytes(out, compressed.get(1..).unwrap_or_default(), 0),
                }
            }
            Self::Json(prefix) => return json::write(out, read_length_prefixed(reader, *prefix)?),
            Self::Uuid => write_uuid(out, zero_padded(read_length_prefixed(reader, 1)?)),
            Self::Inet6 => write_ip_address(
                out,
                std::net::Ipv6Addr::from(zero_padded::<16>(read_length_prefixed(reader, 1)?)),
            ),
            Self::Inet4 => write_ip_address(
                out,
                std::net::Ipv4Addr::from(zero_padded::<4>(read_length_prefixed(reader, 1)?)),
            ),
        }
        Ok(false)
    }

    /// Writes a value from a UTF-8 SELECT result. Returns whether it is a JSON `null`.
    pub(crate) fn write_text_value(&self, out: &mut Vec<u8>, text: &[u8]) -> bool {
        match self {
            Self::Signed(_) | Self::Unsigned(_) | Self::Decimal(..) | Self::Year => {
                number::write_text(out, text);
            }
            Self::Float => number::float(out, number::parse_float(text) as f32),
            Self::Double => number::double(out, number::parse_float(text)),
            Self::Date => MysqlDateTime::parse(text).write_date(out),
            Self::Time(_) | Self::OldTime => temporal::write_text_time(out, text),
            Self::DateTime(_) | Self::OldDateTime => MysqlDateTime::parse(text).write(out, false),
            Self::Timestamp(_) | Self::OldTimestamp => MysqlDateTime::parse(text).write(out, true),
            Self::Bits(_) => {
                let bits = text
                    .iter()
                    .fold(0, |value, byte| value << 8 | u64::from(*byte));
                number::unsigned(out, bits);
            }
            Self::Enum(..)
            | Self::Set(..)
            | Self::Text(..)
            | Self::Char(..)
            | Self::CompressedText(..) => {
                write_json_string(out, text);
            }
            Self::Uuid | Self::Inet6 | Self::Inet4 => write_json_string(out, text),
            Self::Bytes(_, padded_length) => write_bytes(out, text, *padded_length),
            Self::CompressedBytes(_) => write_bytes(out, text, 0),
            Self::Json(_) => {
                out.extend_from_slice(text);
                return text == b"null";
            }
        }
        false
    }
}

/// Reads a value with a length prefix of `prefix` bytes.
fn read_length_prefixed<'a>(
    reader: &mut BinlogCursor<'a>,
    prefix: u8,
) -> Result<&'a [u8], BinlogParseError> {
    let length = reader.uint_le(usize::from(prefix))? as usize;
    let value = reader.take(length)?;
    if length == SKIPPED_VALUE_BYTES
        && let Some(length) = value.strip_prefix(&*SKIPPED_MARK)
    {
        reader.skipped_bytes += BinlogCursor::new(length, "a row").u32()? as usize;
        return Ok(&[]);
    }
    Ok(value)
}

/// Writes bytes as a base64 string, zero-padded to `padded_length` bytes as on the server.
fn write_bytes(out: &mut Vec<u8>, value: &[u8], padded_length: usize) {
    out.push(b'"');
    if value.len() < padded_length {
        // The binlog omits trailing zeros of fixed-length values.
        let mut padded = value.to_vec();
        padded.resize(padded_length, 0);
        write_base64(out, &padded);
    } else {
        write_base64(out, value);
    }
    out.push(b'"');
}

fn write_base64(out: &mut Vec<u8>, value: &[u8]) {
    let start = out.len();
    out.resize(start + value.len().div_ceil(3) * 4, 0);
    // Cannot fail: the buffer was resized to the exact encoded length.
    STANDARD.encode_slice(value, &mut out[start..]).ok();
}

fn zero_padded<const N: usize>(value: &[u8]) -> [u8; N] {
    let mut padded = [0; N];
    let length = value.len().min(N);
    padded[..length].copy_from_slice(&value[..length]);
    padded
}

const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

/// Formats bytes as the digits of an SQL `x'…'` literal.
pub(crate) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .map(|digit| char::from(HEX_DIGITS[usize::from(digit)]))
        .collect()
}

fn write_uuid(out: &mut Vec<u8>, value: [u8; 16]) {
    out.push(b'"');
    for (index, byte) in value.iter().enumerate() {
        if matches!(index, 4 | 6 | 8 | 10) {
            out.push(b'-');
        }
        out.push(HEX_DIGITS[usize::from(byte >> 4)]);
        out.push(HEX_DIGITS[usize::from(byte & 15)]);
    }
    out.push(b'"');
}

fn write_ip_address(out: &mut Vec<u8>, value: impl std::fmt::Display) {
    out.extend_from_slice(format!("\"{value}\"").as_bytes());
}
