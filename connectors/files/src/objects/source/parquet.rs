//! Reads the rows of a Parquet file.

mod assembly;
mod bounded;
mod cursor;
mod leaf;

use std::{
    io::Write as _,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Message, RowMetadata, RowOrigin, RowSchema};
use parquet::{errors::Result, file::reader::FileReader};
use tempfile::{SpooledData, SpooledTempFile, spooled_tempfile};

use assembly::RowPart;
use cursor::ColumnCursor;

/// Maximum size of a file kept in memory. Larger files spill to disk (I9).
const MEMORY_BYTES: usize = 64 << 20;

/// Buffers a Parquet file and reads its rows once it is complete, since the metadata is in the
/// footer.
pub(super) struct ParquetRowReader {
    spool: Option<SpooledTempFile>,
    file: Option<OpenParquetFile>,
}

struct OpenParquetFile {
    reader: Box<dyn FileReader>,
    row: RowPart,
    row_schema: Arc<RowSchema>,
    /// Index of the next row group to open.
    next_group: usize,
    /// The columns of the open row group, and the number of its rows that are left.
    cursors: Vec<ColumnCursor>,
    rows_left: i64,
}

impl Default for ParquetRowReader {
    fn default() -> Self {
        Self {
            spool: Some(spooled_tempfile(MEMORY_BYTES)),
            file: None,
        }
    }
}

impl ParquetRowReader {
    pub(super) fn push(&mut self, bytes: &[u8]) -> std::result::Result<(), ConnectorError> {
        let Some(spool) = &mut self.spool else {
            return Ok(());
        };
        spool.write_all(bytes).map_err(|error| {
            let message = "cannot spool the object to disk";
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })
    }

    /// Returns the next row of a fully received file, as a message without an ID.
    pub(super) fn next_row(
        &mut self,
        name: &str,
    ) -> std::result::Result<Option<Message>, ConnectorError> {
        // I13: the library panics on unsupported types and on some corrupt files.
        let cause = match catch_unwind(AssertUnwindSafe(|| self.read_row())) {
            Ok(Ok(row)) => return Ok(row),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the file is corrupt, or uses an unsupported type or layout".to_owned(),
        };
        self.file = None;
        let message = format!("cannot read object `{name}` as Parquet: {cause}");
        Err(ConnectorError::new(ErrorKind::Corrupt, message))
    }

    fn read_row(&mut self) -> Result<Option<Message>> {
        if let Some(spool) = self.spool.take() {
            self.file = Some(OpenParquetFile::new(spool)?);
        }
        let Some(file) = &mut self.file else {
            return Ok(None);
        };
        file.read_row()
    }
}

impl OpenParquetFile {
    fn new(spool: SpooledTempFile) -> Result<Self> {
        let reader = match spool.into_inner() {
            SpooledData::InMemory(bytes) => bounded::open(Bytes::from(bytes.into_inner()))?,
            SpooledData::OnDisk(file) => bounded::open(file)?,
        };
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
