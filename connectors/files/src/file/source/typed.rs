//! Reads the source's files as one typed table, after a first pass over all of their records.

use std::path::Path;

use hermod_connectors_kit::connection::offload::BlockingState;
use hermod_formats::records::record::TextRecordKind;
use hermod_sdk::{
    ConnectorError, Dataset, FindingSeverity, Operation, PreflightFinding, ReadLimit, SourceBatch,
    TablePhase, TableReport, Text,
};
use tracing::subscriber::{NoSubscriber, with_default};

use super::{
    FileCheckpoints, LocalFilesConfig, ReadMode,
    reader::{BlockingFileReader, PollOutcome},
};
use crate::inference::{InferenceOptions, InferredTable, TableProfile};

/// The first pass can be canceled between two reads of this size.
pub(super) const SCAN_LIMIT: ReadLimit = ReadLimit {
    messages: 4096,
    bytes: 4 << 20,
};

/// Turns the source's messages into rows.
pub(super) struct TypedRows {
    scan: BlockingState<ProfileScan, Result<Option<InferredTable>, ConnectorError>>,
    table: Option<InferredTable>,
    pub(super) report: TableReport,
}

impl TypedRows {
    pub(super) fn new(config: &LocalFilesConfig) -> Self {
        let mut config = config.clone();
        config.mode = ReadMode::Once;
        Self {
            report: TableReport::new(table_name(&config), TablePhase::Pending),
            scan: BlockingState::new(ProfileScan {
                reader: BlockingFileReader::new(config.clone(), None, 0),
                profile: TableProfile::new(config.null_values.clone(), config.column_types.clone()),
                config,
            }),
            table: None,
        }
    }

    /// Reads the files to their end, and describes their table.
    pub(super) async fn describe(mut self) -> Result<Dataset, ConnectorError> {
        let table = self.infer().await?;
        let mut dataset = Dataset::new("table", "", self.report.name);
        dataset.rows = Some(table.rows);
        dataset.shape = Some(table.schema);
        dataset.findings = table
            .warnings
            .into_iter()
            .map(|warning| PreflightFinding::new(FindingSeverity::Warning, warning.to_string()))
            .collect();
        Ok(dataset)
    }

    /// Converts a batch. The first call infers the types.
    ///
    /// # Cancel safety
    /// The batch is unchanged, and the next call continues the first pass.
    pub(super) async fn convert(&mut self, batch: &mut SourceBatch) -> Result<(), ConnectorError> {
        let table = if let Some(table) = &self.table {
            table
        } else {
            let table = self.infer().await?;
            for warning in &table.warnings {
                tracing::warn!(table = %self.report.name, "{warning}");
            }
            self.report.rows_estimated = Some(table.rows);
            &*self.table.insert(table)
        };

        for message in &mut batch.messages {
            message.table = self.report.name.clone();
            message.operation = Operation::Snapshot;
            table.convert(message);
        }
        self.report.rows_copied += batch.messages.len() as u64;
        if self.report.phase == TablePhase::Pending {
            self.report.phase = TablePhase::Snapshotting;
        }
        Ok(())
    }

    /// Reads the files to their end, and chooses the types.
    pub(super) async fn infer(&mut self) -> Result<InferredTable, ConnectorError> {
        loop {
            if let Some(table) = self.scan.resume_or(ProfileScan::advance).await?? {
                return Ok(table);
            }
        }
    }
}

/// Returns `table`, or else the name of the file or directory without its extensions.
fn table_name(config: &LocalFilesConfig) -> Text {
    if let Some(table) = &config.table {
        return table.as_str().into();
    }

    let mut path = Path::new(&config.local_path).to_owned();
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    if matches!(extension.to_str(), Some("gz" | "zst" | "bz2" | "xz")) {
        path.set_extension("");
    }
    let stem = path.file_stem().and_then(|stem| stem.to_str());
    stem.unwrap_or("records").into()
}

/// The first pass.
struct ProfileScan {
    config: LocalFilesConfig,
    reader: BlockingFileReader,
    profile: TableProfile,
}

impl ProfileScan {
    /// Reads some records, and returns the table after the last.
    fn advance(&mut self) -> Result<Option<InferredTable>, ConnectorError> {
        // The second pass logs the same warnings.
        let polled = with_default(NoSubscriber::new(), || self.reader.poll(SCAN_LIMIT, false))?;
        let PollOutcome::Batch(batch) = polled else {
            let options = InferenceOptions {
                decimal_comma: self.config.decimal_comma,
                date_order: self.config.date_order,
                text_columns: self.config.text_columns.clone(),
                float_decimals: self.config.float_decimals,
            };
            return self.profile.finish(&options).map(Some);
        };

        if self.profile.delimiter.is_none() {
            let checkpoints = batch.position.decode::<FileCheckpoints>()?;
            let format = checkpoints.files.first().map(|file| file.format);
            let format = format
                .unwrap_or_default()
                .with_overrides(&self.config.format_settings());
            if let TextRecordKind::Row(dialect) = TextRecordKind::of(self.config.format, &format) {
                self.profile.delimiter = Some(dialect.separator);
            }
        }
        for message in &batch.messages {
            self.profile.add(message)?;
        }
        Ok(None)
    }
}
