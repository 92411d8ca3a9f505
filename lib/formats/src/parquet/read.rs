//! Reads the rows of a Parquet file.

mod assembly;
mod bounded;
mod cursor;
mod leaf;

use std::{
    fs::File,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use bytes::Bytes;
use hermod_sdk::{Message, RowMetadata, RowOrigin, RowSchema};
use parquet::{basic::LogicalType, errors::Result, file::reader::FileReader};

use assembly::RowPart;
use cursor::ColumnCursor;

/// Returns whether a file starts as Parquet does. The byte after the magic, which could also be
/// text, opens the Thrift structure of the first page or of the footer.
pub fn is_parquet(start: &[u8]) -> bool {
    start.starts_with(b"PAR1\x15")
}

/// Why a file cannot be read as Parquet.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ParquetReadError(String);

/// The rows of a complete file, of which only a page per column is held in memory.
pub struct ParquetRows {
    reader: Box<dyn FileReader>,
    row: RowPart,
    row_schema: Arc<RowSchema>,
    /// Index of the next row group to open.
    next_group: usize,
    /// The columns of the open row group, and the number of its rows that are left.
    cursors: Vec<ColumnCursor>,
    rows_left: i64,
}

/// I13: the library panics on unsupported types and on some corrupt files.
fn guarded<T>(read: impl FnOnce() -> Result<T>) -> Result<T, ParquetReadError> {
    match catch_unwind(AssertUnwindSafe(read)) {
        Ok(result) => result.map_err(|error| ParquetReadError(error.to_string())),
        Err(_) => Err(ParquetReadError(
            "the file is corrupt, or uses an unsupported type or layout".to_owned(),
        )),
    }
}

impl ParquetRows {
    /// Opens a file on disk.
    ///
    /// # Errors
    /// Fails if its footer is missing or invalid.
    pub fn from_file(file: File) -> Result<Self, ParquetReadError> {
        guarded(|| Self::new(bounded::open(file)?))
    }

    /// Opens a file in memory.
    ///
    /// # Errors
    /// Fails if its footer is missing or invalid.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, ParquetReadError> {
        guarded(|| Self::new(bounded::open(bytes)?))
    }

    /// Returns the columns of the rows.
    pub fn row_schema(&self) -> &Arc<RowSchema> {
        &self.row_schema
    }

    /// Returns the names of the columns that have no type, because they hold only nulls.
    pub fn untyped_columns(&self) -> Vec<String> {
        self.reader
            .metadata()
            .file_metadata()
            .schema()
            .get_fields()
            .iter()
            .filter(|field| {
                field.get_basic_info().logical_type_ref() == Some(&LogicalType::Unknown)
            })
            .map(|field| field.name().to_owned())
            .collect()
    }

    /// Returns the next row, as a message without an ID.
    ///
    /// # Errors
    /// Fails if the file is corrupt or has an unsupported type. It cannot be read any further then.
    pub fn next_row(&mut self) -> Result<Option<Message>, ParquetReadError> {
        guarded(|| self.read_row())
    }

    fn new(reader: Box<dyn FileReader>) -> Result<Self> {
        let row = RowPart::from_schema(reader.metadata().file_metadata().schema())?;
        Ok(Self {
            row_schema: RowSchema::with_origin(row.column("").fields, RowOrigin::RECORD),
            reader,
            row,
            next_group: 0,
            cursors: Vec::new(),
            rows_left: 0,
        })
    }

    fn read_row(&mut self) -> Result<Option<Message>> {
        while self.rows_left <= 0 {
            if self.next_group == self.reader.num_row_groups() {
                return Ok(None);
            }
            self.cursors.clear();
            let group = self.reader.get_row_group(self.next_group)?;
            for (index, chunk) in group.metadata().columns().iter().enumerate() {
                let reader = group.get_column_reader(index)?;
                let cursor = ColumnCursor::new(reader, chunk.column_descr_ptr());
                self.cursors.push(cursor);
            }
            self.rows_left = group.metadata().num_rows();
            self.next_group += 1;
        }
        self.rows_left -= 1;
        let mut json_nulls = self.row.documents(&mut self.cursors)?;
        let row = self.row.read(&mut self.cursors)?;
        let columns = self.row_schema.columns();
        json_nulls.retain(|index| row[&*columns[usize::from(*index)].name].is_null());
        let types = RowMetadata::new(Arc::clone(&self.row_schema)).with_json_nulls(json_nulls);
        Ok(Some(Message::new("", row).with_row(types)))
    }
}

#[cfg(test)]
mod tests;
