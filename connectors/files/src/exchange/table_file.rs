//! The file of one exported table, while its rows arrive.

use std::{
    fs::File,
    io::{self, Write as _},
    path::PathBuf,
    sync::Arc,
};

use hermod_connectors_kit::{
    text::csv_records::{CsvEncoderSettings, CsvRecordEncoder, row},
    value::UnsupportedValuePolicy,
};
use hermod_sdk::{Message, OutputFormat, RowSchema, internal::TableNotices};

/// The format of exported files.
#[derive(Clone, Debug)]
pub enum ExportFormat {
    /// Delimited text with a header.
    Csv {
        /// The field delimiter.
        delimiter: u8,
        /// Whether text that a spreadsheet would run gets a leading apostrophe.
        guard_formulas: bool,
    },
    /// One JSON object per line.
    Ndjson,
    /// Parquet, with a policy for values that their column cannot hold.
    Parquet(UnsupportedValuePolicy),
}

impl ExportFormat {
    /// Returns the first line of a file with these columns, if the format has one.
    pub fn header(&self, columns: &[hermod_sdk::Column]) -> Vec<u8> {
        self.csv_encoder(
            columns
                .iter()
                .map(|column| column.name.to_string())
                .collect(),
        )
        .filter(|_| !columns.is_empty())
        .map_or_default(|csv| csv.header_line())
    }

    fn csv_encoder(&self, columns: Vec<String>) -> Option<CsvRecordEncoder> {
        let Self::Csv {
            delimiter,
            guard_formulas,
        } = *self
        else {
            return None;
        };
        let settings = CsvEncoderSettings {
            columns,
            header: true,
            delimiter,
            guard_formulas,
        };
        Some(CsvRecordEncoder::new(settings, None))
    }
}

pub(super) struct TableFile {
    path: PathBuf,
    format: ExportFormat,
    /// The lines that are not in the file yet. The file is open only while they are added.
    pending: Vec<u8>,
    has_rows: bool,
    csv: Option<CsvRecordEncoder>,
    #[cfg(feature = "parquet")]
    columns: Option<hermod_formats::parquet::FileColumns>,
    /// The columns that the source has announced, for a table without rows.
    pub(super) announced: Option<Arc<RowSchema>>,
}

impl TableFile {
    /// Starts an empty file.
    pub(super) fn create(path: PathBuf, format: &ExportFormat) -> io::Result<Self> {
        File::create(&path)?;
        Ok(Self {
            path,
            format: format.clone(),
            pending: Vec::new(),
            has_rows: false,
            csv: format.csv_encoder(Vec::new()),
            #[cfg(feature = "parquet")]
            columns: None,
            announced: None,
        })
    }

    /// Forgets all rows.
    pub(super) fn clear(&mut self) -> io::Result<()> {
        let announced = self.announced.take();
        *self = Self::create(self.path.clone(), &self.format)?;
        self.announced = announced;
        Ok(())
    }

    /// Adds a row, or returns the reason that it cannot be written.
    pub(super) fn push(
        &mut self,
        message: &Message,
        notices: &mut TableNotices,
    ) -> Result<(), String> {
        let mut line = Vec::new();
        if let Some(csv) = &mut self.csv {
            csv.push(&mut line, row(&mut message.payload.clone())?)?;
            if !self.has_rows {
                self.pending.extend(csv.header_line());
            }
        } else {
            line.extend_from_slice(&self.json_line(message, notices)?);
            line.push(b'\n');
        }

        self.pending.extend(line);
        self.has_rows = true;
        Ok(())
    }

    #[cfg_attr(
        not(feature = "parquet"),
        allow(
            unused_variables,
            clippy::unused_self,
            reason = "only Parquet needs them"
        )
    )]
    fn json_line(
        &mut self,
        message: &Message,
        notices: &mut TableNotices,
    ) -> Result<bytes::Bytes, String> {
        #[cfg(feature = "parquet")]
        if let ExportFormat::Parquet(policy) = self.format {
            use hermod_formats::parquet::{FileColumns, row_line};

            let schema = message.row().map(hermod_sdk::RowMetadata::shape);
            let columns = self.columns.get_or_insert_with(|| FileColumns::new(schema));
            if !columns.accepts(schema.map(|schema| &**schema)) {
                let (FileColumns::Fixed(Some(known)), Some(schema)) = (&mut *columns, schema)
                else {
                    return Err(
                        "the row has no column types, unlike the table's earlier rows".to_owned(),
                    );
                };
                add_columns(known, schema)?;
            }
            if let Some(schema) = schema {
                columns.add(schema);
            }
            return row_line(message, policy, notices);
        }

        OutputFormat::Payload
            .line(message)
            .map_err(|error| error.to_string())
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let pending = std::mem::take(&mut self.pending);
        File::options()
            .append(true)
            .open(&self.path)?
            .write_all(&pending)
    }

    /// Completes the file and returns its path. It is not synced.
    pub(super) fn finish(mut self) -> io::Result<PathBuf> {
        let announced = self
            .announced
            .take()
            .map(|schema| schema.columns().to_vec());
        let announced = announced.unwrap_or_default();
        if !self.has_rows {
            self.pending = self.format.header(&announced);
        }
        self.flush()?;

        #[cfg(feature = "parquet")]
        if let ExportFormat::Parquet(_) = self.format {
            let columns = self.columns.map_or(
                announced,
                hermod_formats::parquet::FileColumns::into_columns,
            );
            let encoded = self.path.with_extension("parquet");
            hermod_formats::parquet::write(
                File::open(&self.path)?,
                columns,
                File::create(&encoded)?,
            )?;
            std::fs::rename(&encoded, &self.path)?;
        }
        Ok(self.path)
    }
}

/// Adds the columns of another file's rows. The rows that lack a column get NULL.
#[cfg(feature = "parquet")]
fn add_columns(known: &mut Arc<RowSchema>, other: &RowSchema) -> Result<(), String> {
    let nullable = |column: &hermod_sdk::Column| {
        let mut column = column.clone();
        column.nullable = true;
        column
    };

    let mut columns: Vec<_> = known.columns().iter().map(nullable).collect();
    for column in other.columns().iter().map(nullable) {
        match columns.iter().find(|known| known.name == column.name) {
            None => columns.push(column),
            Some(known) if *known == column => {}
            Some(_) => {
                return Err(format!(
                    "column `{}` has another type than in earlier files. Copy such files separately",
                    column.name
                ));
            }
        }
    }

    if columns != known.columns() {
        *known = RowSchema::new(columns);
    }
    Ok(())
}
