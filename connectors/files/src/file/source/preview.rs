//! Shows the table that a file makes, before anything is loaded.
//!
//! I12: the preview runs the source's own two passes over the whole file, so it also reports a
//! value that does not fit far below the rows that it shows.

use std::{mem, path::Path};

use encoding_rs::UTF_8;
use hermod_connectors_kit::{
    connection::offload::{BlockingState, blocking},
    disk,
};
use hermod_formats::{internal::sheet_names, records::detected::Quote};
use hermod_sdk::{ColumnKind, ConnectorError, Message, parse_json};
use serde::Serialize;
use serde_json::Value;
use tracing::subscriber::{NoSubscriber, with_default};

use super::{
    FileCheckpoints, LocalFilesConfig, ReadMode, detect,
    profile_scan::SCAN_LIMIT,
    reader::{BlockingFileReader, PollOutcome, PollUnit},
    typed::TypedRows,
};
use crate::inference::{DateOrder, InferenceWarning, InferredTable, excerpt};

/// Maximum number of rows, and of rejected records, in a preview (I9).
const SAMPLE_ROWS_MAX: usize = 20;

/// What the `file` source would read. The REST API's `FilePreview` documents the fields.
#[derive(Debug, Default, Serialize)]
pub struct TablePreview {
    error: Option<String>,
    sheets: Vec<String>,
    sheet: Option<String>,
    dialect: Option<PreviewDialect>,
    columns: Vec<PreviewColumn>,
    records: u64,
    sample: Vec<Vec<Option<String>>>,
    warnings: Vec<InferenceWarning>,
    rejected: u64,
    rejections: Vec<RejectedRecord>,
}

#[derive(Debug, Serialize)]
struct PreviewDialect {
    encoding: &'static str,
    delimiter: char,
    quote: Quote,
    skipped_lines: u32,
    decimal_comma: Option<bool>,
    date_order: Option<DateOrder>,
}

#[derive(Debug, Serialize)]
struct PreviewColumn {
    name: String,
    kind: ColumnKind,
}

#[derive(Debug, Serialize)]
struct RejectedRecord {
    record: u64,
    reason: String,
    column: Option<String>,
    value: Option<String>,
}

impl TablePreview {
    /// Reads a file to its end. If that fails, the preview has the error, and still lists a
    /// workbook's sheets so that the user can choose another.
    ///
    /// # Cancel safety
    /// Reading stops after the current batch.
    pub async fn read(mut config: LocalFilesConfig) -> Self {
        config.mode = ReadMode::Once;
        let mut preview = read_table(&config).await.unwrap_or_else(|error| Self {
            error: Some(error.report()),
            ..Self::default()
        });

        if let Ok(Some((sheets, sheet))) = blocking(move || read_sheets(&config)).await {
            preview.sheets = sheets;
            preview.sheet = sheet;
        }
        preview
    }
}

/// Returns the names of the sheets and the one that is read, if the file is a workbook.
fn read_sheets(config: &LocalFilesConfig) -> Option<(Vec<String>, Option<String>)> {
    let file = disk::open(Path::new(&config.local_path)).ok()?;
    let selected = match detect::sample(&file, config, true) {
        Ok(sample) => Some(sample?.sheet?.name),
        Err(_) => None,
    };
    Some((sheet_names(&file).ok()?, selected))
}

async fn read_table(config: &LocalFilesConfig) -> Result<TablePreview, ConnectorError> {
    let mut table = TypedRows::new(config).infer().await?.table;
    table.warnings.retain(InferenceWarning::is_question);
    let columns = table.schema.columns().iter().map(|column| PreviewColumn {
        name: column.name.to_string(),
        kind: column.kind,
    });
    let preview = TablePreview {
        columns: columns.collect(),
        warnings: mem::take(&mut table.warnings),
        ..TablePreview::default()
    };

    let mut scan = BlockingState::new(ConversionScan {
        reader: BlockingFileReader::new(config.clone(), None, 0),
        config: config.clone(),
        table,
        preview,
    });
    loop {
        if let Some(preview) = scan.resume_or(ConversionScan::advance).await?? {
            return Ok(preview);
        }
    }
}

/// The second pass.
struct ConversionScan {
    config: LocalFilesConfig,
    reader: BlockingFileReader,
    table: InferredTable,
    preview: TablePreview,
}

impl ConversionScan {
    /// Converts some records, and returns the preview after the last.
    fn advance(&mut self) -> Result<Option<TablePreview>, ConnectorError> {
        let polled = with_default(NoSubscriber::new(), || {
            self.reader.poll(SCAN_LIMIT, PollUnit::Records)
        })?;
        let PollOutcome::Batch(batch) = polled else {
            return Ok(Some(mem::take(&mut self.preview)));
        };

        if self.preview.dialect.is_none() {
            self.preview.dialect = self.dialect(&batch.position.decode::<FileCheckpoints>()?);
        }
        for message in batch.messages {
            self.add(message);
        }
        Ok(None)
    }

    fn dialect(&self, checkpoints: &FileCheckpoints) -> Option<PreviewDialect> {
        let file = checkpoints.files.first()?;
        let format = file.format.with_overrides(&self.config.format_settings());
        Some(PreviewDialect {
            encoding: format.encoding.unwrap_or(UTF_8).name(),
            delimiter: format.separator.unwrap_or(','),
            quote: format.quote,
            skipped_lines: format.above,
            decimal_comma: self.table.decimal_comma(),
            date_order: self.table.date_order(),
        })
    }

    fn add(&mut self, mut message: Message) {
        let preview = &mut self.preview;
        let is_well_formed = message.unreadable().is_none();
        let record = message.payload.bytes();
        self.table.convert(&mut message);
        preview.records += 1;

        if let Some(reason) = message.unreadable() {
            preview.rejected += 1;
            if preview.rejections.len() < SAMPLE_ROWS_MAX {
                let column = self
                    .table
                    .rejecting_column(&record)
                    .filter(|_| is_well_formed);
                preview.rejections.push(RejectedRecord {
                    record: preview.records,
                    reason: reason.to_string(),
                    value: column
                        .as_ref()
                        .and_then(|name| cell(&fields(&message), name)),
                    column,
                });
            }
        } else if preview.sample.len() < SAMPLE_ROWS_MAX {
            let row = fields(&message);
            let cells = preview
                .columns
                .iter()
                .map(|column| cell(&row, &column.name));
            preview.sample.push(cells.collect());
        }
    }
}

fn fields(message: &Message) -> Value {
    parse_json(&message.payload.bytes()).unwrap_or_default()
}

fn cell(row: &Value, column: &str) -> Option<String> {
    row.get(column)
        .filter(|value| !value.is_null())
        .map(excerpt)
}
