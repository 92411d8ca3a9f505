//! The sink's settings.

use hermod_connectors_kit::text::csv_records::CsvEncoderSettings;
use hermod_formats::records::csv::check_delimiter;
use hermod_sdk::{ConfigProblems, ConnectorConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Configuration for the `file` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FileSinkSettings {
    /// Path of the file on the node that runs the workflow. Missing directories are created.
    #[schemars(length(min = 1), example = &"/var/lib/hermod/out/orders.ndjson")]
    #[schemars(extend("x-role" = ["destination", "output_path"]))]
    pub filename: String,
    /// The output format.
    #[serde(default)]
    pub format: FileFormat,
    /// CSV: dotted paths of the payload fields to write, one per column. Other fields are omitted.
    /// If unset, the columns come from the file's header line or else from the first message, and a
    /// message with a field that has no column is rejected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(length(min = 1)), extend("x-group" = "CSV"))]
    pub columns: Vec<String>,
    /// CSV: whether each file starts with a header line of column names.
    #[serde(default = "default_header")]
    #[schemars(extend("x-group" = "CSV"))]
    pub header: bool,
    /// CSV: the field delimiter, a single character.
    #[serde(default = "default_delimiter")]
    #[schemars(length(min = 1, max = 1), extend("x-group" = "CSV"))]
    pub delimiter: String,
    /// CSV: whether to prefix an apostrophe to strings that a spreadsheet would evaluate as
    /// formulas, which prevents CSV injection. The `file` source removes the prefix, and
    /// numbers are unaffected. Disabled for existing sinks that were saved without this key.
    #[serde(default)]
    #[schemars(extend("x-group" = "CSV", "x-new" = true))]
    pub guard_formulas: bool,
    /// Rotate the file before a batch that would make it exceed this size. The rotated file gets a
    /// UTC timestamp suffix: `FILE.20260102T030405.678Z`. 0 disables rotation.
    #[serde(default)]
    #[schemars(extend("x-unit" = "bytes"))]
    pub rotate_bytes: u64,
    /// Number of rotated files to keep. The oldest are deleted first. 0 keeps all of them.
    #[serde(default)]
    pub rotate_keep: usize,
}

/// Output format of the `file` sink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileFormat {
    /// The payload as received, on one line. A payload with line breaks is written as compact JSON,
    /// or rejected if it is not JSON.
    #[default]
    Payload,
    /// The whole message as one JSON object on one line.
    Json,
    /// The fields of the payload as a CSV record. The payload must be a JSON object.
    Csv,
}

fn default_header() -> bool {
    true
}

fn default_delimiter() -> String {
    ",".to_owned()
}

impl FileSinkSettings {
    /// Creates settings for `filename` with the defaults for a new sink.
    pub fn new(filename: impl Into<String>) -> Self {
        Self {
            filename: filename.into(),
            format: FileFormat::default(),
            columns: Vec::new(),
            header: default_header(),
            delimiter: default_delimiter(),
            guard_formulas: true,
            rotate_bytes: 0,
            rotate_keep: 0,
        }
    }

    /// Returns the CSV encoding rules.
    pub(super) fn csv_settings(&self) -> CsvEncoderSettings {
        CsvEncoderSettings {
            columns: self.columns.clone(),
            header: self.header,
            delimiter: self.delimiter_byte(),
            guard_formulas: self.guard_formulas,
        }
    }

    /// Returns the delimiter, which `check` has validated to be a single byte.
    pub(super) fn delimiter_byte(&self) -> u8 {
        self.delimiter.bytes().next().unwrap_or(b',')
    }
}

impl ConnectorConfig for FileSinkSettings {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.filename.ends_with('/') {
            problems.add("/filename", "names a directory. Add a file name");
        } else if self.filename.contains('\0') {
            problems.add("/filename", "must not contain a null byte");
        }
        if self.rotate_keep > 0 && self.rotate_bytes == 0 {
            problems.add("/rotate_keep", "has no effect without `rotate_bytes`");
        }
        check_delimiter(&self.delimiter, problems);
        if self.format != FileFormat::Csv {
            if !self.columns.is_empty() {
                problems.add("/columns", "applies only to `format: csv`");
            }
            return;
        }
        if !self.header && self.columns.is_empty() {
            problems.add("/columns", "is required when `header` is false");
        }
        for (index, name) in self.columns.iter().enumerate() {
            if self.columns[..index].contains(name) {
                problems.add(
                    format!("/columns/{index}"),
                    format!("duplicate column `{name}`"),
                );
            }
        }
    }

    fn example() -> Value {
        json!({
            "filename": "/var/lib/hermod/out/orders.csv",
            "format": "csv",
            "columns": ["id", "customer.name", "total"],
            "rotate_bytes": 104_857_600,
            "rotate_keep": 10,
        })
    }
}
