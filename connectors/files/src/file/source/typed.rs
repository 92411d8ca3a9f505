//! Reads the source's files as one typed table, after a first pass over all of their records.

use std::path::Path;

use hermod_connectors_kit::connection::offload::BlockingState;

use hermod_sdk::{
    ConnectorError, Dataset, FindingSeverity, Operation, PreflightFinding, SourceBatch, TablePhase,
    TableReport, Text,
};

use super::{LocalFilesConfig, ReadMode, profile_scan::ProfileScan};
use crate::inference::InferredTable;

/// A sink commits wherever blocks and rows alternate. In a read with more messages than this, only a
/// large block stays one.
const FRAGMENTS_MAX: usize = 3;
const FRAGMENT_ROWS_MIN: usize = 2048;

/// Turns the source's messages into rows.
pub(super) struct TypedRows {
    scan: BlockingState<ProfileScan, Result<Option<InferredTable>, ConnectorError>>,
    table: Option<InferredTable>,
    pub(super) report: TableReport,
    /// Whether the engine takes blocks.
    pub(super) allows_blocks: bool,
    /// Whether the rows need neither a key nor the checks for a file that is still being written.
    fits_blocks: bool,
}

impl TypedRows {
    pub(super) fn new(config: &LocalFilesConfig) -> Self {
        Self {
            report: TableReport::new(table_name(config), TablePhase::Pending),
            scan: BlockingState::new(ProfileScan::new(config.clone())),
            table: None,
            allows_blocks: false,
            fits_blocks: config.mode == ReadMode::Once && config.key_field.is_none(),
        }
    }

    pub(super) fn makes_blocks(&self) -> bool {
        self.allows_blocks && self.fits_blocks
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

        let is_fragmented = batch.messages.len() > FRAGMENTS_MAX;
        for mut message in std::mem::take(&mut batch.messages) {
            message.table = self.report.name.clone();
            message.operation = Operation::Snapshot;
            self.report.rows_copied += message.row_count() as u64;
            if message.block().is_some() {
                let is_fragment = is_fragmented && message.row_count() < FRAGMENT_ROWS_MIN;
                batch
                    .messages
                    .extend(table.convert_cells(&message, self.allows_blocks && !is_fragment)?);
            } else {
                table.convert(&mut message);
                batch.messages.push(message);
            }
        }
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
