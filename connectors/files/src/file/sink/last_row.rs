//! Repairs a last row that has no line terminator: terminates it if it may be complete, and
//! quarantines it if a crash truncated it.
//!
//! Editors and other programs leave complete rows without a terminator, whereas a crash in the
//! middle of a write leaves truncated ones. The row's contents distinguish the two cases. An
//! ambiguous row stays in the file, because an extra row gets noticed and a missing one does not.

use std::{
    fs::{File, OpenOptions},
    io::{self, BufReader, Read, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

use hermod_connectors_kit::{disk, text::timestamp};
use hermod_formats::records::csv::{self, CsvScanner};
use hermod_sdk::ConnectorError;
use serde::de::IgnoredAny;

const CHUNK_BYTES: usize = 256 * 1024;

/// Maximum size of a CSV record that is inspected. A longer one is treated as ambiguous.
const RECORD_BYTES_MAX: u64 = 16 << 20;

/// How rows are delimited.
#[derive(Clone, Debug)]
pub(super) enum RowFraming {
    /// One line of JSON or arbitrary text.
    Lines,
    /// A CSV record, which may contain quoted line breaks.
    Csv {
        /// The field delimiter.
        delimiter: u8,
    },
}

/// Classification of an unterminated last row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LastRowState {
    /// Only the line terminator is missing.
    Complete,
    /// The row was cut off partway.
    Truncated,
    /// The row may or may not be complete.
    Ambiguous,
}

/// Terminates the last row, or moves it to a separate file if it is truncated. `header` is the
/// expected header line, if known.
///
/// # Durability
/// The file is synced on return. Moved bytes and their directory entry are synced before the
/// original is truncated.
pub(super) fn repair(
    file: &File,
    path: &Path,
    framing: &RowFraming,
    header: &[u8],
) -> Result<(), ConnectorError> {
    let read_error = |source| disk::error("read", path, source);
    let length = file.metadata().map_err(read_error)?.len();
    let last = match framing {
        RowFraming::Lines => last_line(file, length),
        RowFraming::Csv { delimiter } => last_record(file, length, *delimiter, header),
    };
    let Some((from, state)) = last.map_err(read_error)? else {
        return Ok(());
    };
    let display_path = path.display();
    match state {
        LastRowState::Truncated => {
            let torn_path = quarantine_tail(file, path, from)?;
            file.set_len(from)
                .and_then(|()| file.sync_data())
                .map_err(|source| {
                    disk::error("remove the incomplete last row from", path, source)
                })?;
            tracing::warn!(
                file = %display_path, offset = from, bytes = length - from, moved_to = %torn_path.display(),
                "last row is truncated; moved it to a separate file"
            );
            return Ok(());
        }
        LastRowState::Complete => {
            tracing::info!(file = %display_path, offset = from, "adding the missing line terminator to the last row");
        }
        LastRowState::Ambiguous => tracing::warn!(
            file = %display_path, offset = from, bytes = length - from,
            "last row has no line terminator and may be incomplete; keeping it and adding one"
        ),
    }
    let mut out = file;
    out.write_all(b"\n")
        .and_then(|()| file.sync_data())
        .map_err(|source| disk::error("terminate the last row of", path, source))
}

fn quarantine_tail(mut file: &File, path: &Path, offset: u64) -> Result<PathBuf, ConnectorError> {
    let torn_path = disk::with_suffix(
        path,
        &format!(".torn-{}", timestamp::utc_basic(SystemTime::now())),
    );
    let mut copy = |torn_path: &Path| -> io::Result<()> {
        let mut torn = OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(torn_path)?;
        file.seek(SeekFrom::Start(offset))?;
        io::copy(&mut file, &mut torn)?;
        torn.flush()?;
        torn.sync_all()
    };
    copy(&torn_path)
        .map_err(|source| disk::error("move an incomplete last row to", &torn_path, source))?;
    disk::sync_directory(disk::parent(&torn_path))?;
    Ok(torn_path)
}

/// Returns the offset and state of the last line if it is unterminated.
fn last_line(file: &File, length: u64) -> io::Result<Option<(u64, LastRowState)>> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut line_start = length;
    while line_start > 0 {
        let chunk_start = line_start.saturating_sub(CHUNK_BYTES as u64);
        let bytes = &mut chunk[..(line_start - chunk_start) as usize];
        file.read_exact_at(bytes, chunk_start)?;
        if let Some(index) = memchr::memrchr(b'\n', bytes) {
            line_start = chunk_start + index as u64 + 1;
            break;
        }
        line_start = chunk_start;
    }
    if line_start == length {
        return Ok(None);
    }
    if ends_with_zeros(file, length)? {
        return Ok(Some((line_start, LastRowState::Truncated)));
    }
    let mut first_byte = [0];
    file.read_exact_at(&mut first_byte, line_start)?;
    let mut line = file;
    line.seek(SeekFrom::Start(line_start))?;
    // Parse as a stream, because the line can be arbitrarily long.
    let state = match serde_json::from_reader::<_, IgnoredAny>(BufReader::new(line)) {
        Ok(_) => LastRowState::Complete,
        Err(error) if error.is_io() => return Err(error.into()),
        // A truncated object or array. Anything else might not be JSON at all.
        Err(error) if error.is_eof() && matches!(first_byte, [b'{' | b'[']) => {
            LastRowState::Truncated
        }
        Err(_) => LastRowState::Ambiguous,
    };
    Ok(Some((line_start, state)))
}

/// Checks for trailing zeros, which some file systems leave after a power failure if the length was
/// persisted before the data.
fn ends_with_zeros(file: &File, length: u64) -> io::Result<bool> {
    let mut last = [1];
    file.read_exact_at(&mut last, length - 1)?;
    Ok(last == [0])
}

/// Returns the offset and state of the last record if it is unterminated.
///
/// Line breaks can occur inside quotes, so finding record boundaries requires a scan from the start
/// of the file.
fn last_record(
    file: &File,
    length: u64,
    delimiter: u8,
    header: &[u8],
) -> io::Result<Option<(u64, LastRowState)>> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut scanner = CsvScanner::new(delimiter);
    let (mut chunk_start, mut record_start, mut first_record) = (0, 0, None);
    while chunk_start < length {
        let size = (length - chunk_start).min(CHUNK_BYTES as u64) as usize;
        let bytes = &mut chunk[..size];
        file.read_exact_at(bytes, chunk_start)?;
        let mut used = 0;
        while let Some(consumed) = scanner.end(&bytes[used..]) {
            used += consumed;
            record_start = chunk_start + used as u64;
            first_record.get_or_insert(record_start);
        }
        chunk_start += size as u64;
    }
    if record_start == length {
        return Ok(None);
    }
    // If a line break would not end the record, a quote is still open.
    let in_quotes = scanner.end(b"\n").is_none();
    if in_quotes || ends_with_zeros(file, length)? {
        return Ok(Some((record_start, LastRowState::Truncated)));
    }
    if length - record_start > RECORD_BYTES_MAX {
        return Ok(Some((record_start, LastRowState::Ambiguous)));
    }
    let record = bytes_between(file, record_start, length)?;
    let field_count = |record: &[u8]| csv::fields(record, delimiter).len();
    let state = match first_record {
        Some(first_record) => {
            let first_record = bytes_between(file, 0, first_record.min(RECORD_BYTES_MAX))?;
            match field_count(&record).cmp(&field_count(&first_record)) {
                std::cmp::Ordering::Less => LastRowState::Truncated,
                std::cmp::Ordering::Equal => LastRowState::Complete,
                std::cmp::Ordering::Greater => LastRowState::Ambiguous,
            }
        }
        // The only record is the header, which may be partially written.
        None if csv::without_line_break(header) == record => LastRowState::Complete,
        None if header.starts_with(&record) => LastRowState::Truncated,
        None => LastRowState::Complete,
    };
    Ok(Some((record_start, state)))
}

fn bytes_between(mut file: &File, from: u64, to: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity((to - from) as usize);
    file.seek(SeekFrom::Start(from))?;
    file.take(to - from).read_to_end(&mut bytes)?;
    Ok(bytes)
}
