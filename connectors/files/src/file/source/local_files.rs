//! The `file` source as registered for workflows. It detects the format of each file before reading
//! it.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::connection::offload::{BlockingState, blocking};
use hermod_formats::records::{
    RecordFormat,
    detected::{Compression, JsonLayout, LineEnd, Quote},
    options::{self, FormatNames, RecordOptions},
};
use hermod_formats::{UnevenRows, internal::leading_zeros_edition};
use hermod_sdk::{
    ConfigProblems, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec,
    ConnectorStability, Dataset, DeliveryGuarantee, Lookup, LookupQuery, Position, ReadLimit,
    ReadOutcome, SinkDurability, Source, SourceBatch, SourceCapabilities, SourceConnector,
    SourceContext, SourceReport, TablePhase,
    internal::{InputLocator, OwnOutput},
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    FileCheckpoints, OversizedRecordPolicy, ReadMode, detect,
    discovery::SourceDirectory,
    lookup::FileLookup,
    path_pattern::PathPattern,
    reader::{BlockingFileReader, PollOutcome, PollUnit},
    typed::TypedRows,
};
use crate::inference::{DateOrder, FileColumnType};
use crate::partitions::HivePartitions;

/// Configuration for the `file` source.
///
/// Compression, encoding, line endings and record layout are detected from the start of each file.
/// Each has an option that overrides detection.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool is an independent configuration option"
)]
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct LocalFilesConfig {
    /// Path of the file on the node that runs the workflow, or of a directory if `pattern` is set.
    #[schemars(length(min = 1), example = &"/var/log/shop/orders.ndjson")]
    #[schemars(extend("x-role" = ["destination", "input_path"]))]
    pub local_path: String,
    /// Glob that selects the files to read in the directory: `*` matches any sequence of characters
    /// and `?` matches one. Files discovered in the same scan are read in name order, and each is
    /// read for as long as it grows. In `**/*.csv`, `**` matches any number of folders, and a folder
    /// such as `year=2025` becomes a field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"orders-*.ndjson")]
    #[schemars(extend("x-role" = ["destination"], "x-syntax" = PathPattern::SYNTAX))]
    pub pattern: Option<String>,
    /// The record format.
    #[serde(default)]
    pub format: RecordFormat,
    /// Whether the source stops at the end of the file or waits for more data.
    #[serde(default)]
    pub mode: ReadMode,
    /// CSV: the field delimiter, a single character (`\t` for a tab) optionally followed by a
    /// space. If unset, it is detected: a comma, semicolon, tab or `|`, or the character given by a
    /// first line such as `sep=;`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2), extend("x-group" = "CSV"))]
    pub delimiter: Option<String>,
    /// CSV: the quote character that encloses fields containing delimiters or line breaks. Detected
    /// if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub quote: Option<Quote>,
    /// CSV: whether each file has a header row with column names.
    #[serde(default = "default_has_header")]
    #[schemars(extend("x-group" = "CSV"))]
    pub has_header: bool,
    /// CSV: the 1-based line number of the header row. Lines above it are skipped. Detected if
    /// unset, allowing for titles and blank lines above the header.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1), extend("x-group" = "CSV"))]
    pub header_line: Option<u32>,
    /// CSV: column names for files without a header. Defaults to `column_1`, `column_2`, …
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    #[schemars(extend("x-role" = ["column_selection"]))]
    pub columns: Vec<String>,
    /// CSV: whether an empty field is read as null. A quoted empty field is still read as an empty
    /// string.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV"))]
    pub null_if_empty: bool,
    /// CSV: whether to strip the leading apostrophe that the `file` sink adds to stop spreadsheets
    /// from evaluating text such as `=1+1`. Disabled for sources that were saved without this
    /// option.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV", "x-new" = true))]
    pub guarded_formulas: bool,
    /// CSV: whether numbers use a decimal comma (`1.234,56`). Detected if unset. Field values are
    /// not changed; the setting is recorded in the message metadata (`decimal_comma`), and
    /// conditions use it in comparisons.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub decimal_comma: Option<bool>,
    /// CSV: how to handle a row with more or fewer fields than the header. If unset, a longer row
    /// becomes a dead letter and a shorter one is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV"))]
    pub uneven_rows: Option<UnevenRows>,
    /// Workbooks: the name of the sheet to read. Defaults to the first non-empty sheet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-group" = "CSV"))]
    pub sheet: Option<String>,
    /// Workbooks: whether a number that is shown with leading zeros, such as a postal code, is read as
    /// shown. If unset, it keeps them in `text_columns` and from edition 3, and otherwise loses them with a warning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "CSV", "x-edition" = leading_zeros_edition()))]
    pub keep_leading_zeros: Option<bool>,
    /// Whether to read the records as rows of one table, whose column types are inferred from all
    /// records in a first pass. SQL sinks then create that table.
    #[serde(default)]
    #[schemars(extend("x-group" = "Types"))]
    pub infer_types: bool,
    /// With `infer_types`: the table's name. Defaults to the name of `local_path` without its
    /// extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-group" = "Types"))]
    pub table: Option<String>,
    /// With `infer_types`: columns that stay text, such as postal codes or version numbers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "Types"))]
    pub text_columns: Vec<String>,
    /// With `infer_types`: columns of CSV or a workbook in which a blank cell is an empty string, even
    /// with `null_if_empty`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "Types"))]
    pub not_null_columns: Vec<String>,
    /// With `infer_types`: the types of some columns, by name. A record whose value does not have
    /// that type becomes a dead letter.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-group" = "Types"))]
    pub column_types: BTreeMap<String, FileColumnType>,
    /// With `infer_types`: values that are read as null in any column, such as `NULL` or `n/a`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-group" = "Types"))]
    pub null_values: Vec<String>,
    /// With `infer_types`: how to read a date such as `01/02/2026`. If unset, such a column stays
    /// text unless other dates in the file settle it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-group" = "Types"))]
    pub date_order: Option<DateOrder>,
    /// With `infer_types`: whether a column of decimals becomes floating-point if that keeps every
    /// digit. Useful for SQLite, which stores decimals as text.
    #[serde(default)]
    #[schemars(extend("x-group" = "Types"))]
    pub float_decimals: bool,
    /// With `infer_types` and `mode: once`: whether files that have columns but no rows still create their table.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("x-group" = "Types"))]
    pub create_empty: bool,
    /// NDJSON: how JSON values are laid out in the file. Detected if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub json_layout: Option<JsonLayout>,
    /// The compression format. Detected from the first bytes if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub compression: Option<Compression>,
    /// The text encoding, as a WHATWG label: `utf-8`, `utf-16le`, `windows-1252`, `shift_jis`, … If
    /// unset, UTF-8, UTF-16 and Windows-1252 are detected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
    /// The line terminator. Detected if unset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-advanced" = true))]
    pub line_end: Option<LineEnd>,
    /// NDJSON and CSV: dotted path of the field to use as the ordering key. A record without this
    /// field has no key and is ordered with the others that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), extend("x-advanced" = true))]
    pub key_field: Option<String>,
    /// Maximum size of a record.
    #[serde(default = "default_line_bytes_max")]
    #[schemars(range(min = 1, max = 16_777_216), extend("x-unit" = "bytes", "x-advanced" = true))]
    pub line_bytes_max: usize,
    /// How to handle a record that exceeds the maximum size.
    #[serde(default)]
    #[schemars(extend("x-advanced" = true))]
    pub oversized: OversizedRecordPolicy,
    /// Maximum interval between polls of an idle file. Polling is more frequent right after new
    /// records arrive.
    #[serde(default = "default_poll_interval_ms")]
    #[schemars(range(min = 1, max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub poll_interval_ms: u64,
    /// How long a rotated file must be idle before the source moves on to its replacement.
    /// Applications may keep writing to the old file briefly after a rotation.
    #[serde(default = "default_rotate_wait_ms")]
    #[schemars(range(max = 3_600_000), extend("x-unit" = "ms", "x-advanced" = true))]
    pub rotate_wait_ms: u64,
    /// The most files that may match, 100,000 if unset. Each costs about 0.5 KiB of memory, and one
    /// `stat` call per scan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000_000), extend("x-advanced" = true))]
    pub max_files: Option<usize>,
    /// Disables format detection, so that files are read exactly as configured.
    #[serde(skip)]
    pub(crate) skips_detection: bool,
    /// What the workflow writes itself. Set when it starts.
    #[serde(skip)]
    pub(crate) own_output: Option<OwnOutput>,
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

impl LocalFilesConfig {
    /// Creates a configuration for `local_path` with default values for all other options.
    pub fn new(local_path: impl Into<String>) -> Self {
        Self {
            local_path: local_path.into(),
            pattern: None,
            format: RecordFormat::default(),
            mode: ReadMode::default(),
            delimiter: None,
            quote: None,
            has_header: default_has_header(),
            header_line: None,
            columns: Vec::new(),
            null_if_empty: false,
            guarded_formulas: false,
            decimal_comma: None,
            uneven_rows: None,
            sheet: None,
            keep_leading_zeros: None,
            infer_types: false,
            table: None,
            text_columns: Vec::new(),
            not_null_columns: Vec::new(),
            column_types: BTreeMap::new(),
            null_values: Vec::new(),
            date_order: None,
            float_decimals: false,
            create_empty: false,
            json_layout: None,
            compression: None,
            encoding: None,
            line_end: None,
            key_field: None,
            line_bytes_max: default_line_bytes_max(),
            oversized: OversizedRecordPolicy::default(),
            poll_interval_ms: default_poll_interval_ms(),
            rotate_wait_ms: default_rotate_wait_ms(),
            max_files: None,
            skips_detection: false,
            own_output: None,
        }
    }

    /// Returns the format settings that the configuration specifies explicitly.
    pub(super) fn format_settings(&self) -> RecordOptions {
        RecordOptions {
            format: self.format,
            separator: self.delimiter.as_deref().and_then(options::separator),
            quote: self.quote,
            has_header: self.has_header,
            header_line: self.header_line,
            columns: self.columns.clone(),
            null_if_empty: self.null_if_empty,
            guarded_formulas: self.guarded_formulas,
            decimal_comma: self.decimal_comma,
            json_layout: self.json_layout,
            encoding: self.encoding.as_deref().and_then(options::encoding),
            line_end: self.line_end,
            is_all: self.skips_detection,
            names: FormatNames {
                json: "ndjson",
                raw: "raw",
            },
        }
    }

    /// Returns whether a workbook's column keeps its leading zeros, unless no option decides that.
    pub(super) fn keeps_zeros_of(&self, column: &str) -> Option<bool> {
        // Files may spell a column in different cases.
        let is_column = |name: &String| name.eq_ignore_ascii_case(column);
        let assigned = self.column_types.iter().find(|(name, _)| is_column(name));

        match (self.keep_leading_zeros, assigned) {
            (Some(false), _) => Some(false),
            (_, Some((_, assigned))) => Some(*assigned == FileColumnType::Text),
            _ if self.text_columns.iter().any(is_column) => Some(true),
            _ => self.keep_leading_zeros,
        }
    }

    fn check_types(&self, problems: &mut ConfigProblems) {
        if self.infer_types && self.format == RecordFormat::Raw {
            problems.add("/infer_types", "has no effect with `format: raw`");
        }
        if self
            .text_columns
            .iter()
            .any(|name| self.column_types.contains_key(name))
        {
            problems.add(
                "/column_types",
                "names a column that is also in `text_columns`",
            );
        }
        for (pointer, is_set) in [
            ("/table", self.table.is_some()),
            ("/text_columns", !self.text_columns.is_empty()),
            ("/not_null_columns", !self.not_null_columns.is_empty()),
            ("/column_types", !self.column_types.is_empty()),
            ("/null_values", !self.null_values.is_empty()),
            ("/date_order", self.date_order.is_some()),
            ("/float_decimals", self.float_decimals),
            ("/create_empty", self.create_empty),
        ] {
            if is_set && !self.infer_types {
                problems.add(pointer, "only applies with `infer_types: true`");
            }
        }
    }

    fn check_csv(&self, problems: &mut ConfigProblems) {
        if let Some(delimiter) = &self.delimiter {
            options::check_separator(delimiter, problems);
        }
        let is_csv = self.format == RecordFormat::Csv;
        if !self.columns.is_empty() && (self.has_header || !is_csv) {
            problems.add(
                "/columns",
                "only applies with `format: csv` and `has_header: false`",
            );
        }
        options::check_columns(&self.columns, problems);
        if self.header_line.is_some() && !self.has_header {
            problems.add("/header_line", "has no effect with `has_header: false`");
        }
    }
}

impl ConnectorConfig for LocalFilesConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.local_path.contains('\0') {
            problems.add("/local_path", "must not contain a null byte");
        }
        if self.pattern.is_none() && self.local_path.ends_with('/') {
            problems.add(
                "/local_path",
                "is a directory. Set `pattern` to select the files to read",
            );
        }
        if self
            .pattern
            .as_ref()
            .is_some_and(|text| text.split('/').any(|part| matches!(part, "" | "." | "..")))
        {
            problems.add(
                "/pattern",
                "must be a path below `local_path`, such as `*.csv` or `**/*.csv`",
            );
        }
        self.check_csv(problems);
        self.check_types(problems);
        if self.key_field.is_some() && self.format == RecordFormat::Raw {
            problems.add("/key_field", "has no effect with `format: raw`");
        }
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
    }

    fn example() -> Value {
        json!({"local_path": "/var/log/shop/orders.ndjson", "format": "ndjson", "mode": "follow"})
    }
}

/// Minimum interval between polls of an idle file.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(5);

/// Reads records from a file, or from all files that match a pattern, detecting the format of each.
///
/// A message ID is derived from the file's identity and the record's offset and content, so it is
/// stable across rereads. `table` is the file name. Records from one file are emitted in order.
///
/// After a rename or copy-truncate rotation, the old file is read to its end before its successor.
/// A rewritten file is read from the start; a file restored from a copy resumes at the previous
/// offset. A warning is logged if a file is truncated, or removed before it was fully read. One
/// case cannot be detected: a file that was truncated and rewritten with exactly the bytes already
/// read from it.
pub struct LocalFilesSource {
    reader: BlockingState<
        BlockingFileReader,
        Result<(PollOutcome, Option<SourceReport>), ConnectorError>,
    >,
    rows: Option<TypedRows>,
    // A batch that waits for the types to be inferred.
    pending: Option<SourceBatch>,
    progress: SourceReport,
    wait: Duration,
    wait_max: Duration,
    // Whether every message needs a position, or only the last one of each read.
    position_per_message: bool,
    // Whether untyped records get the values of their folders.
    adds_partitions: bool,
    // The position at which to announce the table, as long as it has had no rows.
    empty_position: Option<Position>,
}

impl LocalFilesSource {
    fn poll_unit(&self) -> PollUnit {
        if self.position_per_message {
            PollUnit::PositionedRecords
        } else if self.rows.as_ref().is_some_and(TypedRows::makes_blocks) {
            PollUnit::Cells
        } else {
            PollUnit::Records
        }
    }

    async fn announce_empty_table(&mut self) -> Result<Option<SourceBatch>, ConnectorError> {
        let (Some(rows), Some(_)) = (&mut self.rows, &self.empty_position) else {
            return Ok(None);
        };

        let event = rows.announcement().await?;
        Ok(event
            .zip(self.empty_position.take())
            .map(|(mut event, position)| {
                event.position = Some(position.clone());
                SourceBatch {
                    messages: vec![event],
                    position,
                }
            }))
    }

    fn set_table_phase(&mut self, phase: TablePhase) {
        if let Some(rows) = &mut self.rows {
            rows.report.phase = phase;
        }
    }
}

#[async_trait]
impl Source for LocalFilesSource {
    /// # Cancel safety
    /// If the future is dropped during a poll of the files, the next call resumes that poll.
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        loop {
            if let (Some(rows), Some(batch)) = (&mut self.rows, &mut self.pending) {
                rows.convert(batch).await?;
            }
            if let Some(batch) = self.pending.take() {
                return Ok(ReadOutcome::Batch(batch));
            }

            let unit = self.poll_unit();
            let poll = self.reader.resume_or(move |reader| {
                let outcome = reader.poll(limit, unit)?;
                let progress = reader.progress(&outcome);
                Ok((outcome, progress))
            });
            let (outcome, progress) = poll.await??;
            if let Some(progress) = progress {
                self.progress = progress;
            }

            match outcome {
                PollOutcome::Batch(mut batch) => {
                    self.empty_position = None;
                    if self.adds_partitions {
                        for message in &mut batch.messages {
                            HivePartitions::of(&message.table).add_to_payload(message);
                        }
                    }
                    self.wait = POLL_INTERVAL_MIN.min(self.wait_max);
                    self.pending = Some(batch);
                }
                PollOutcome::End => {
                    if let Some(batch) = self.announce_empty_table().await? {
                        return Ok(ReadOutcome::Batch(batch));
                    }
                    self.progress.phase = "finished".into();
                    self.set_table_phase(TablePhase::Copied);
                    return Ok(ReadOutcome::End);
                }
                PollOutcome::Wait => {
                    self.set_table_phase(TablePhase::Streaming);
                    tokio::time::sleep(self.wait).await;
                    self.wait = (self.wait * 2).min(self.wait_max);
                }
            }
        }
    }

    fn report(&self) -> SourceReport {
        let mut report = self.progress.clone();
        report
            .tables
            .extend(self.rows.as_ref().map(|rows| rows.report.clone()));
        report
    }

    fn allow_blocks(&mut self, is_allowed: bool) {
        if let Some(rows) = &mut self.rows {
            rows.allows_blocks = is_allowed;
        }
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_per_message = enabled;
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SourceConnector for LocalFilesSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "file",
        title: "File",
        summary: "Reads CSV, JSON, spreadsheets or plain lines from local files, either once or following \
         them as they grow and rotate.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Node,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = LocalFilesConfig;
    type At = FileCheckpoints;

    fn lookup(
        config: &Self::Config,
        query: &LookupQuery,
    ) -> Result<Arc<dyn Lookup>, ConfigProblems> {
        Ok(Arc::new(FileLookup::new(config, query)?))
    }

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let position = match position {
            Some(position) => Some(position.decode::<FileCheckpoints>()?),
            None => None,
        };
        let wait_max = Duration::from_millis(config.poll_interval_ms.max(1));
        let mut progress = SourceReport::default();
        if config.mode == ReadMode::Once {
            progress.phase = "reading".into();
        }
        Ok(Self {
            rows: config.infer_types.then(|| TypedRows::new(&config)),
            pending: None,
            adds_partitions: !config.infer_types
                && config.format != RecordFormat::Raw
                && config
                    .pattern
                    .as_ref()
                    .is_some_and(|pattern| pattern.contains('/')),
            empty_position: (config.create_empty && position.is_none())
                .then(|| Position::encode(cx.generation, &FileCheckpoints::default())),
            progress,
            reader: BlockingState::new(BlockingFileReader::new(config, position, cx.generation)),
            wait: POLL_INTERVAL_MIN.min(wait_max),
            wait_max,
            position_per_message: true,
        })
    }

    fn terms(config: &Self::Config) -> SourceCapabilities {
        SourceCapabilities::of(&Self::SPEC).bounded(config.mode == ReadMode::Once)
    }

    fn input_pattern(config: &Self::Config) -> Option<InputLocator> {
        config.pattern.is_some().then(crate::feedback::file_input)
    }

    fn skip_own_output(config: &mut Self::Config, own_output: &OwnOutput) {
        config.own_output = Some(own_output.clone());
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let (directory, mode) = (SourceDirectory::new(config), config.mode);
        blocking(move || directory.probe(mode)).await?
    }

    async fn discover(config: &Self::Config) -> Result<Vec<Dataset>, ConnectorError> {
        Ok(vec![TypedRows::new(config).describe().await?])
    }

    async fn findings(config: &Self::Config) -> Result<Vec<String>, ConnectorError> {
        let config = config.clone();
        blocking(move || findings(&config)).await?
    }

    async fn header_lines(config: &Self::Config) -> Result<Vec<u64>, ConnectorError> {
        let config = config.clone();
        blocking(move || {
            let paths = SourceDirectory::new(&config).paths()?;
            let inspected = paths.iter().take(INSPECTED_FILES_MAX);
            inspected
                .filter_map(|path| detect::header_line(path, &config).transpose())
                .collect()
        })
        .await?
    }
}

/// Maximum number of matching files that a connection test inspects.
const INSPECTED_FILES_MAX: usize = 10;

/// Describes the detected format of the first few existing files.
fn findings(config: &LocalFilesConfig) -> Result<Vec<String>, ConnectorError> {
    let paths = SourceDirectory::new(config).paths()?;
    let inspected = paths.iter().take(INSPECTED_FILES_MAX);
    let describe = |path: &PathBuf| {
        let description = detect::findings(path, config)?.join(", ");
        Ok(format!("`{}`: {description}", path.display()))
    };
    inspected.map(describe).collect()
}
