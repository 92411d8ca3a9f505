//! Decodes MySQL's offset-based binary JSON format.
//!
//! The output matches the server's formatting: `{"a": [1, 2]}`.
//!
//! Source: MySQL, `sql-common/json_binary.h`. Not verified against a real MySQL server.

use super::{number, temporal::MysqlDateTime, text::write_json_string};
use crate::source::codec::binlog::{BinlogParseError, bytes::BinlogCursor};

const CONTEXT: &str = "a JSON document";
/// Maximum nesting depth, equal to the server's limit.
const MAX_DEPTH: usize = 100;

/// Writes a document. Returns whether it is `null`.
pub(crate) fn write(out: &mut Vec<u8>, document: &[u8]) -> Result<bool, BinlogParseError> {
    // An empty value stands for a document that an older server could not store.
    let Some((kind, body)) = document.split_first() else {
        out.extend_from_slice(b"null");
        return Ok(true);
    };
    write_value(out, *kind, body, 0)?;
    Ok(*kind == 4 && body.first() == Some(&0))
}

fn write_value(
    out: &mut Vec<u8>,
    kind: u8,
    body: &[u8],
    depth: usize,
) -> Result<(), BinlogParseError> {
    let mut reader = BinlogCursor::new(body, CONTEXT);
    match kind {
        0..=3 if depth < MAX_DEPTH => return write_container(out, kind, body, depth),
        4 => out.extend_from_slice(match reader.u8()? {
            0 => b"null",
            1 => b"true",
            _ => b"false",
        }),
        5 => number::signed(out, i64::from(reader.u16()? as i16)),
        6 => number::unsigned(out, u64::from(reader.u16()?)),
        7 => number::signed(out, i64::from(reader.u32()? as i32)),
        8 => number::unsigned(out, u64::from(reader.u32()?)),
        9 => number::signed(out, reader.u64()? as i64),
        10 => number::unsigned(out, reader.u64()?),
        // The server prints doubles with a fractional part, as in `1.0`.
        11 => {
            let number = f64::from_le_bytes(reader.array()?);
            serde_json::to_writer(out, &number).ok();
        }
        12 => {
            let length = read_varint(&mut reader)?;
            write_json_string(out, reader.take(length)?);
        }
        15 => return write_opaque(out, &mut reader),
        _ => return Err(BinlogParseError::Truncated(CONTEXT)),
    }
    Ok(())
}

/// Reads a variable-length integer with seven bits per byte, least significant first.
fn read_varint(reader: &mut BinlogCursor<'_>) -> Result<usize, BinlogParseError> {
    let mut number = 0;
    for index in 0..5 {
        let byte = reader.u8()?;
        number |= usize::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err(BinlogParseError::Truncated(CONTEXT))
}

/// Writes an object or array. Entries hold the offsets of keys and values, which may have gaps
/// between them.
fn write_container(
    out: &mut Vec<u8>,
    kind: u8,
    body: &[u8],
    depth: usize,
) -> Result<(), BinlogParseError> {
    let (is_object, is_large) = (kind < 2, kind % 2 == 1);
    let width = if is_large { 4 } else { 2 };
    let cursor_at = |offset: usize| {
        let offset = body
            .get(offset..)
            .ok_or(BinlogParseError::Truncated(CONTEXT))?;
        Ok(BinlogCursor::new(offset, CONTEXT))
    };
    let count = cursor_at(0)?.uint_le(width)? as usize;
    let (key_entry, value_entry) = (width + 2, width + 1);
    let keys = 2 * width;
    let values = keys + if is_object { count * key_entry } else { 0 };
    // Validate the entry count by checking that all entries fit.
    cursor_at(values + count * value_entry)?;
    out.push(if is_object { b'{' } else { b'[' });
    for index in 0..count {
        if index > 0 {
            out.extend_from_slice(b", ");
        }
        if is_object {
            let mut entry = cursor_at(keys + index * key_entry)?;
            let offset = entry.uint_le(width)? as usize;
            let length = usize::from(entry.u16()?);
            write_json_string(out, cursor_at(offset)?.take(length)?);
            out.extend_from_slice(b": ");
        }
        let mut entry = cursor_at(values + index * value_entry)?;
        let kind = entry.u8()?;
        // Small values are inlined in the entry.
        let is_inline = matches!(kind, 4..=6) || (is_large && matches!(kind, 7 | 8));
        if is_inline {
            write_value(out, kind, entry.rest, depth + 1)?;
        } else {
            let offset = entry.uint_le(width)? as usize;
            write_value(out, kind, cursor_at(offset)?.rest, depth + 1)?;
        }
    }
    out.push(if is_object { b'}' } else { b']' });
    Ok(())
}

/// Writes a value of a non-JSON type: decimals as numbers, dates and times as strings, and anything
/// else in the server's base64 form.
fn write_opaque(out: &mut Vec<u8>, reader: &mut BinlogCursor<'_>) -> Result<(), BinlogParseError> {
    let kind = reader.u8()?;
    let length = read_varint(reader)?;
    let mut body = BinlogCursor::new(reader.take(length)?, CONTEXT);
    match kind {
        // NEWDECIMAL
        246 => {
            let (digits, scale) = (body.u8()?, body.u8()?);
            number::decimal(out, &mut body, digits.saturating_sub(scale), scale)?;
        }
        // TIMESTAMP, DATE, DATETIME: a packed 64-bit integer with microseconds in the low 24 bits.
        7 | 10 | 12 => {
            let packed = body.u64()?;
            let mut big_endian = [0; 8];
            big_endian.copy_from_slice(&(packed | 1 << 63).to_be_bytes());
            let datetime =
                MysqlDateTime::read_datetime(&mut BinlogCursor::new(&big_endian, CONTEXT), 6)?;
            datetime.write_as_json(out, kind == 10);
        }
        // TIME
        11 => {
            let packed = body.u64()? as i64;
            let big_endian = (packed + (0x80_0000 << 24)).to_be_bytes();
            super::temporal::write_time_as_json(
                out,
                &mut BinlogCursor::new(&big_endian[2..], CONTEXT),
            )?;
        }
        _ => {
            let text = format!("base64:type{kind}:");
            out.push(b'"');
            out.extend_from_slice(text.as_bytes());
            super::write_base64(out, body.rest);
            out.push(b'"');
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(document: &[u8]) -> String {
        let mut out = Vec::new();
        write(&mut out, document).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn decodes_small_documents() {
        // {"a": 1, "bc": [true, "x"]}
        let document = [
            0, 2, 0, 33, 0, // object, 2 entries, 33 bytes
            18, 0, 1, 0, 19, 0, 2, 0, // keys at 18 and 19
            5, 1, 0, 2, 21, 0, // 1 inlined, array at 21
            b'a', b'b', b'c', // keys
            2, 0, 12, 0, 4, 1, 0, 12, 10, 0, 1, b'x', // the array
        ];
        assert_eq!(decode(&document), r#"{"a": 1, "bc": [true, "x"]}"#);
    }

    #[test]
    fn skips_gaps_between_keys_and_values() {
        // {"k": "v"} after an in-place update of a longer document, leaving three bytes between key
        // and value.
        let document = [
            0, 1, 0, 17, 0, 11, 0, 1, 0, 12, 15, 0, b'k', b'?', b'?', b'?', 1, b'v',
        ];
        assert_eq!(decode(&document), r#"{"k": "v"}"#);
    }

    #[test]
    fn detects_top_level_null() {
        assert!(write(&mut Vec::new(), &[4, 0]).unwrap());
        assert!(!write(&mut Vec::new(), &[4, 1]).unwrap());
    }

    #[test]
    fn decimals_keep_their_scale() {
        assert_eq!(decode(&[15, 246, 5, 3, 2, 0x81, 12, 0]), "1.12");
    }

    #[test]
    fn rejects_corrupt_documents() {
        for document in [
            &[0, 0xff, 0xff, 4, 0][..],
            &[12, 9, b'x'],
            &[1],
            &[2, 1, 0, 9, 0, 2, 0, 0],
        ] {
            assert!(write(&mut Vec::new(), document).is_err(), "{document:?}");
        }
    }
}
