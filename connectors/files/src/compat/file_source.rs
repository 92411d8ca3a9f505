//! The `file` source without format detection, with a configuration that programs construct as a
//! struct literal. Its fields and their defaults are frozen.

use async_trait::async_trait;
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorSpec, Position, ReadLimit,
    ReadOutcome, Source, SourceCapabilities, SourceConnector, SourceContext,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::file::{
    FileCheckpoints, FilePosition, LocalFilesConfig, LocalFilesSource, OversizedRecordPolicy,
    ReadMode, RecordFormat,
};

/// Configuration for a [`FileSource`].
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FileSourceConfig {
    /// Path of the file on the node that runs the workflow, or of a directory if `pattern` is set.
    #[schemars(length(min = 1), example = &"/var/log/shop/orders.ndjson")]
    pub local_path: String,
    /// Glob pattern that selects files in the directory: `*` matches any characters and `?` matches
    /// one. Files discovered in the same scan are read in name order, and every file is followed
    /// for as long as it grows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"orders-*.ndjson")]
    pub pattern: Option<String>,
    /// The record format.
    #[serde(default)]
    pub format: RecordFormat,
    /// Whether the source stops at the end of the file or waits for more data.
    #[serde(default)]
    pub mode: ReadMode,
    /// CSV: the field delimiter, a single character.
    #[serde(default = "default_delimiter")]
    #[schemars(length(min = 1, max = 1), extend("x-group" = "CSV"))]
    pub delimiter: String,
    /// CSV: whether each file starts with a header row of column names.
    #[serde(default = "default_has_header")]
    #[schemars(extend("x-group" = "CSV"))]
    pub has_header: bool,
    /// CSV: column names for files without a header. Defaults to `column_1`, `column_2`, and so on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    pub columns: Vec<String>,
    /// CSV: whether an empty field is read as null. A quoted empty string stays an empty string.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV"))]
    pub null_if_empty: bool,
    /// NDJSON and CSV: dotted path of the field used as the ordering key. A record without this
    /// field has no key and is ordered with the others that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Maximum size of a record, in bytes.
    #[serde(default = "default_line_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub line_bytes_max: usize,
    /// How to handle a record that exceeds the maximum size.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub oversized: OversizedRecordPolicy,
    /// Maximum interval between polls of an idle file, in milliseconds. Polling is more frequent
    /// right after new records arrive.
    #[serde(default = "default_poll_interval_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub poll_interval_ms: u64,
    /// How long a rotated file must be idle before the source moves on, in milliseconds.
    /// Applications often keep writing to the old file briefly after a rotation.
    #[serde(default = "default_rotate_wait_ms")]
    #[schemars(range(max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub rotate_wait_ms: u64,
}

fn default_delimiter() -> String {
    ",".to_owned()
}

fn default_has_header() -> bool {
    true
}

fn default_line_bytes_max() -> usize {
    1 << 20
}

fn default_poll_interval_ms() -> u64 {
    250
}

fn default_rotate_wait_ms() -> u64 {
    2000
}

impl FileSourceConfig {
    /// Creates a configuration for `local_path` with default settings.
    pub fn new(local_path: impl Into<String>) -> Self {
        Self {
            local_path: local_path.into(),
            pattern: None,
            format: RecordFormat::default(),
            mode: ReadMode::default(),
            delimiter: default_delimiter(),
            has_header: default_has_header(),
            columns: Vec::new(),
            null_if_empty: false,
            key_field: None,
            line_bytes_max: default_line_bytes_max(),
            oversized: OversizedRecordPolicy::default(),
            poll_interval_ms: default_poll_interval_ms(),
            rotate_wait_ms: default_rotate_wait_ms(),
        }
    }
}

impl From<FileSourceConfig> for LocalFilesConfig {
    /// Disables format detection, so that files are read exactly as configured.
    fn from(config: FileSourceConfig) -> Self {
        Self {
            create_empty: false,
            local_path: config.local_path,
            pattern: config.pattern,
            format: config.format,
            mode: config.mode,
            delimiter: Some(config.delimiter),
            quote: None,
            has_header: config.has_header,
            header_line: None,
            columns: config.columns,
            null_if_empty: config.null_if_empty,
            guarded_formulas: false,
            decimal_comma: None,
            uneven_rows: None,
            sheet: None,
            keep_leading_zeros: None,
            infer_types: false,
            table: None,
            text_columns: Vec::new(),
            not_null_columns: Vec::new(),
            column_types: std::collections::BTreeMap::new(),
            null_values: Vec::new(),
            date_order: None,
            float_decimals: false,
            json_layout: None,
            compression: None,
            encoding: None,
            line_end: None,
            key_field: config.key_field,
            line_bytes_max: config.line_bytes_max,
            oversized: config.oversized,
            poll_interval_ms: config.poll_interval_ms,
            rotate_wait_ms: config.rotate_wait_ms,
            max_files: None,
            skips_detection: true,
            own_output: None,
        }
    }
}

impl ConnectorConfig for FileSourceConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        LocalFilesConfig::from(self.clone()).check(problems);
    }

    fn example() -> Value {
        json!({"local_path": "/var/log/shop/orders.ndjson", "format": "ndjson", "mode": "follow"})
    }
}

/// Reads files exactly as configured, without format detection.
///
/// Workflows use [`LocalFilesSource`] for the `file` source. The two differ only in format
/// detection and in their positions: a position of this source refers to a single file. If several
/// files grow at the same time, some of their records are redelivered after a restart.
pub struct FileSource {
    inner: LocalFilesSource,
    /// The last position that can be expressed as a [`FilePosition`].
    last_position: Option<Position>,
}

impl FileSource {
    /// Converts a multi-file position to a single-file position.
    fn single_file_position(&mut self, position: Position) -> Position {
        let checkpoints = position.decode::<FileCheckpoints>().ok();
        let file_position = checkpoints.and_then(|checkpoints| checkpoints.file_position());
        let file_position = file_position
            .map(|file_position| Position::encode(position.generation(), &file_position));
        if file_position.is_some() {
            self.last_position = file_position;
        }
        // The position this source was opened with may hold more detail than the ones it emits.
        self.last_position.clone().unwrap_or(position)
    }
}

#[async_trait]
impl Source for FileSource {
    /// # Cancel safety
    /// If the future is dropped during a poll of the file, the next read completes that poll.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        let ReadOutcome::Batch(mut batch) = self.inner.read(limit).await? else {
            return Ok(ReadOutcome::End);
        };
        for message in &mut batch.messages {
            let position = message.position.take();
            message.position = position.map(|position| self.single_file_position(position));
        }
        batch.position = self.single_file_position(batch.position);
        Ok(ReadOutcome::Batch(batch))
    }

    fn mark_each(&mut self, enabled: bool) {
        self.inner.mark_each(enabled);
    }

    async fn acknowledge(&mut self, position: &Position) -> Result<(), ConnectorError> {
        self.inner.acknowledge(position).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.inner.close().await
    }
}

#[async_trait]
impl SourceConnector for FileSource {
    const SPEC: ConnectorSpec = LocalFilesSource::SPEC;
    type Config = FileSourceConfig;
    type At = FilePosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let files = LocalFilesSource::open(config.into(), position, cx).await?;
        Ok(Self {
            inner: files,
            last_position: None,
        })
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).bounded(config.mode == ReadMode::Once)
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        LocalFilesSource::probe(&config.clone().into()).await
    }
}
