//! Presents a Parquet file as one line of JSON per row.
//!
//! Positions are offsets into this text, so it must stay the same in later releases.

use std::{
    collections::VecDeque,
    fs::File,
    io,
    sync::{Mutex, PoisonError},
};

use hermod_formats::{
    parquet::{ParquetReadError, ParquetRows},
    records::unpack::TEXT_BYTES,
};
use hermod_sdk::RowMetadata;

pub(super) use hermod_formats::parquet::is_parquet;

pub(super) struct ParquetText {
    /// The mutex is never locked. It only keeps the source `Sync`, which the library's reader is not.
    rows: Mutex<ParquetRows>,
    plain_row: RowMetadata,
    pub(super) untyped_columns: Vec<String>,
    /// The length of the text so far.
    length: u64,
    /// The rows that have JSON nulls, which the text cannot tell from SQL NULL, by their offsets.
    with_json_nulls: VecDeque<(u64, RowMetadata)>,
    /// An error that is due once the rows before it have been read. It is permanent.
    failure: Option<ParquetReadError>,
}

fn invalid(error: &ParquetReadError) -> io::Error {
    let message = format!("cannot be read as Parquet: {error}");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

impl ParquetText {
    pub(super) fn open(file: &File) -> io::Result<Self> {
        let rows = ParquetRows::from_file(file.try_clone()?).map_err(|error| invalid(&error))?;
        Ok(Self {
            plain_row: RowMetadata::new(rows.row_schema().clone()),
            untyped_columns: rows.untyped_columns(),
            rows: Mutex::new(rows),
            length: 0,
            with_json_nulls: VecDeque::new(),
            failure: None,
        })
    }

    /// Appends the next rows to `text`, and returns whether there were any. `consumed` is the offset
    /// of the first row that is still needed.
    pub(super) fn fill(&mut self, text: &mut Vec<u8>, consumed: u64) -> io::Result<bool> {
        self.with_json_nulls
            .retain(|(offset, _)| *offset >= consumed);

        let rows = self.rows.get_mut().unwrap_or_else(PoisonError::into_inner);
        let start = text.len();
        while text.len() - start < TEXT_BYTES && self.failure.is_none() {
            let message = match rows.next_row() {
                Ok(Some(message)) => message,
                Ok(None) => break,
                Err(error) => {
                    self.failure = Some(error);
                    break;
                }
            };
            if let Some(row) = message.row().filter(|row| !row.json_nulls().is_empty()) {
                self.with_json_nulls.push_back((self.length, row.clone()));
            }

            let line = message.payload.bytes();
            text.extend_from_slice(&line);
            text.push(b'\n');
            self.length += line.len() as u64 + 1;
        }

        match &self.failure {
            Some(error) if text.len() == start => Err(invalid(error)),
            _ => Ok(text.len() > start),
        }
    }

    /// Returns the types of the row at an offset.
    pub(super) fn row_at(&self, offset: u64) -> RowMetadata {
        match self
            .with_json_nulls
            .binary_search_by_key(&offset, |(start, _)| *start)
        {
            Ok(index) => self.with_json_nulls[index].1.clone(),
            Err(_) => self.plain_row.clone(),
        }
    }
}
