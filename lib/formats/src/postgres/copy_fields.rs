//! Splits COPY data into values.
//!
//! Source: PostgreSQL manual, COPY, "File Formats".

use hermod_sdk::BlockEncoding;

use super::binary::PgBinaryType;

/// NULL in COPY's text format.
pub const NULL_FIELD: &str = "\\N";

/// A value in the server's text representation.
pub(super) enum CopyValue<'a> {
    Null,
    Text(&'a [u8]),
}

/// Reads the values of consecutive rows. Its methods return `None` if the data is malformed.
pub(super) struct CopyFields<'a> {
    is_binary: bool,
    rest: &'a [u8],
    /// The current value, if it had to be converted.
    converted: Vec<u8>,
}

impl<'a> CopyFields<'a> {
    pub(super) fn new(encoding: BlockEncoding, data: &'a [u8]) -> Self {
        Self {
            is_binary: encoding == BlockEncoding::PostgresBinary,
            rest: data,
            converted: Vec::new(),
        }
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    pub(super) fn begin_row(&mut self, columns: usize) -> Option<()> {
        if self.is_binary {
            self.rest = self.rest.strip_prefix(&(columns as u16).to_be_bytes())?;
        } else if columns == 0 {
            self.rest = self.rest.strip_prefix(b"\n")?;
        }
        Some(())
    }

    pub(super) fn read(&mut self, binary_type: Option<PgBinaryType>) -> Option<CopyValue<'_>> {
        self.converted.clear();
        if self.is_binary {
            self.read_binary(binary_type?)
        } else {
            self.read_text()
        }
    }

    fn read_binary(&mut self, binary_type: PgBinaryType) -> Option<CopyValue<'_>> {
        let (length, rest) = self.rest.split_first_chunk::<4>()?;
        self.rest = rest;
        let Ok(length) = usize::try_from(i32::from_be_bytes(*length)) else {
            return Some(CopyValue::Null);
        };

        let (value, rest) = rest.split_at_checked(length)?;
        self.rest = rest;
        binary_type
            .to_text(value, &mut self.converted)
            .map(CopyValue::Text)
    }

    fn read_text(&mut self) -> Option<CopyValue<'_>> {
        let (field, rest) = self
            .rest
            .split_at(memchr::memchr2(b'\t', b'\n', self.rest)?);
        self.rest = &rest[1..];
        if field == NULL_FIELD.as_bytes() {
            return Some(CopyValue::Null);
        }
        if !field.contains(&b'\\') {
            return Some(CopyValue::Text(field));
        }

        unescape(field, &mut self.converted);
        Some(CopyValue::Text(&self.converted))
    }
}

pub(crate) fn needs_escape(text: &[u8]) -> bool {
    // Without an early exit, the compiler can vectorize the loop.
    text.iter()
        .fold(false, |found, byte| found | matches!(byte, ..0x20 | b'\\'))
}

/// Appends a value as a field in COPY's text format.
pub(crate) fn escape(value: &[u8], out: &mut Vec<u8>) {
    if !needs_escape(value) {
        return out.extend_from_slice(value);
    }

    for byte in value {
        match byte {
            b'\\' => out.extend_from_slice(b"\\\\"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\t' => out.extend_from_slice(b"\\t"),
            other => out.push(*other),
        }
    }
}

/// Appends the value of a field in COPY's text format.
#[inline]
pub fn unescape(field: &[u8], out: &mut Vec<u8>) {
    let mut rest = field;
    while let Some(index) = memchr::memchr(b'\\', rest) {
        out.extend_from_slice(&rest[..index]);
        // The server emits no other escapes.
        out.push(match rest.get(index + 1) {
            Some(b'b') => 8,
            Some(b'f') => 12,
            Some(b'n') => b'\n',
            Some(b'r') => b'\r',
            Some(b't') => b'\t',
            Some(b'v') => 11,
            Some(other) => *other,
            None => b'\\',
        });
        rest = rest.get(index + 2..).unwrap_or_default();
    }
    out.extend_from_slice(rest);
}
