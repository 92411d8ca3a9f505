//! The records of a text that is there as a whole, as the body of a request is.

use std::io;

use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE};

use super::{
    RecordFormat,
    csv::{Dialect, Fields, Found as RowEnd, Scanner},
    cursor::{Cursor, Found},
    encoding,
    manner::Compression,
    reading::Reading,
    record::{After, MARK, line_end},
    sample::{Doubt, Sample, compression, judge},
    told::Told,
    unpack::Unpacker,
    workbook,
};

/// Most bytes of text that something packed may hold (I9).
const TEXT_BYTES_MAX: usize = 64 << 20;

/// Most delimiters in a table (I9). With more its rows would exceed [`Decoded::BYTES_MAX`](crate::Decoded::BYTES_MAX).
const DELIMITERS_MAX: usize = 5_000_000;

/// Most fields in one row (I9).
const FIELDS_MAX: usize = 100_000;

/// A text, and how far its records are read.
pub struct Whole(Cursor);

impl Whole {
    /// Looks at a text, unpacked if it is packed; of a workbook it is the text of one sheet.
    ///
    /// # Errors
    /// What is unclear about it.
    pub fn open(bytes: &[u8], told: Told, sheet: Option<&str>) -> Result<Self, Doubt> {
        let mut sample = unpacked(bytes, sheet).map_err(|error| unreadable(&error))?;
        let mut line = 1;
        if told.format != RecordFormat::Raw
            && let Some(inner) = unfenced(&sample.bytes)
        {
            line += 1;
            sample.bytes = inner.to_vec();
        }
        let is_table = told.format == RecordFormat::Csv;
        if is_table {
            check_delimiters(&sample.bytes, &told)?;
        }
        // All of it is there, so that it always says how it is read.
        let manner = judge(&sample, &told)?.unwrap_or_default();
        let reading = Reading::begin(manner, told);
        let wide = [UTF_16LE, UTF_16BE];
        let text = match reading.manner.encoding.filter(|one| wide.contains(one)) {
            Some(wide) => encoding::to_utf8(&sample.bytes, wide).into_owned(),
            None => sample.bytes,
        };
        if is_table {
            check_rows(&text, reading.manner.dialect())?;
        }
        Ok(Self(Cursor::new(text, line, reading)))
    }

    /// Returns whether numbers have a decimal comma, where that is known.
    pub fn decimal_comma(&self) -> Option<bool> {
        self.0.reading.manner.decimal_comma
    }
}

impl Iterator for Whole {
    type Item = Found;

    fn next(&mut self) -> Option<Found> {
        self.0.next(Some(After::All))
    }
}

/// Rejects a table with too many fields, before its dialect is detected by splitting it in every possible way.
fn check_delimiters(text: &[u8], told: &Told) -> Result<(), Doubt> {
    let configured = told
        .separator
        .and_then(|(separator, _)| u8::try_from(separator).ok());
    let mut candidates = b",;\t|".iter().copied().chain(configured);
    let is_excessive = |delimiter| memchr::memchr_iter(delimiter, text).count() > DELIMITERS_MAX;
    if text.len() > DELIMITERS_MAX && candidates.any(is_excessive) {
        let message = format!("it has more than {DELIMITERS_MAX} fields; send it in parts");
        return Err(Doubt::other(None, message));
    }
    Ok(())
}

/// Rejects a table with a row that is too wide: each of its fields gets a name.
fn check_rows(mut text: &[u8], dialect: Dialect) -> Result<(), Doubt> {
    while text.len() >= FIELDS_MAX {
        let mut scanner = Scanner::new(dialect);
        let (length, dialect) = match scanner.find(text) {
            Some(RowEnd::End(length)) => (length, dialect),
            None if scanner.within().is_none() => (text.len(), dialect),
            // A quote that is never closed may be read as an ordinary character.
            _ => {
                let length = line_end(text, dialect.line_end).unwrap_or(text.len());
                let quote = None;
                (length, Dialect { quote, ..dialect })
            }
        };
        let (row, rest) = text.split_at(length);
        if row.len() >= FIELDS_MAX && Fields::of(row, dialect).nth(FIELDS_MAX).is_some() {
            let message = format!("it has a row of more than {FIELDS_MAX} fields");
            return Err(Doubt::other(None, message));
        }
        text = rest;
    }
    Ok(())
}

/// Returns the text of bytes that may be packed.
fn unpacked(bytes: &[u8], sheet: Option<&str>) -> io::Result<Sample> {
    let compression = compression(bytes);
    let sample = |bytes, sheet| Sample {
        bytes,
        compression,
        sheet,
        is_all: true,
    };
    if compression == Compression::Workbook {
        let mut sheet = workbook::read(io::Cursor::new(bytes), sheet)?;
        if sheet.text.len() > TEXT_BYTES_MAX {
            return Err(too_large());
        }
        return Ok(sample(std::mem::take(&mut sheet.text), Some(sheet)));
    }
    let Some(mut unpacker) = Unpacker::new(compression)? else {
        return Ok(sample(bytes.to_vec(), None));
    };
    let (mut text, mut used) = (Vec::new(), 0);
    let damaged = |error: io::Error| {
        let message = format!("holds damaged compressed data: {error}");
        io::Error::new(io::ErrorKind::InvalidData, message)
    };
    loop {
        let before = text.len();
        let length = unpacker
            .unpack(&bytes[used..], &mut text)
            .map_err(damaged)?;
        used += length;
        if text.len() > TEXT_BYTES_MAX {
            return Err(too_large());
        }
        if length == 0 && text.len() == before {
            break;
        }
    }
    unpacker.finish().map_err(damaged)?;
    Ok(sample(text, None))
}

/// Returns a text as UTF-8, unpacked if it is packed.
///
/// # Errors
/// What is unclear about it.
pub fn text(bytes: &[u8], told: &Told) -> Result<Vec<u8>, Doubt> {
    let sample = unpacked(bytes, None).map_err(|error| unreadable(&error))?;
    let found = super::sample::encoding(&sample, told)?;
    let text = match found.filter(|found| *found != UTF_8) {
        Some(found) => encoding::to_utf8(&sample.bytes, found),
        // Single bytes that are none stay what they are, for the format to say so.
        None => sample.bytes.as_slice().into(),
    };
    let text = text.strip_prefix(MARK).unwrap_or(&text);
    Ok(unfenced(text).unwrap_or(text).to_vec())
}

/// Returns what stands between the marks of a block of code, if all of a text is one: texts from chats and from language
/// models come so.
fn unfenced(text: &[u8]) -> Option<&[u8]> {
    const FENCE: &[u8] = b"```";
    let inner = text.trim_ascii().strip_prefix(FENCE)?;
    let begin = line_end(inner, b'\n')?;
    let name = inner[..begin].trim_ascii();
    let is_name = name
        .iter()
        .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte));
    let inner = inner[begin..].strip_suffix(FENCE)?;
    (is_name && (inner.is_empty() || inner.ends_with(b"\n"))).then_some(inner)
}

fn unreadable(error: &io::Error) -> Doubt {
    Doubt::other(None, format!("it {error}"))
}

fn too_large() -> io::Error {
    let message = format!("holds more than {} MiB unpacked", TEXT_BYTES_MAX >> 20);
    io::Error::new(io::ErrorKind::InvalidData, message)
}
