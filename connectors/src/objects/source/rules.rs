//! What is read, and in which order.

use hermod_formats::records::{
    RecordFormat,
    told::{self, Told},
};
use hermod_sdk::Problems;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::file::ReadMode;

/// What a record of an object is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ObjectRecords {
    /// A JSON value: they stand one a line, over many lines, or in an array. A line that is not JSON is delivered as it is, blank
    /// lines are skipped.
    #[default]
    Ndjson,
    /// A CSV record or a row of a workbook; the payload is a JSON object of texts.
    Csv,
    /// A line as it is, without its line break.
    Raw,
    /// A row of a Parquet file; the payload is a JSON object.
    Parquet,
}

impl ObjectRecords {
    /// Returns the format of text that it is; any for those that are none.
    pub(in crate::objects) fn text(self) -> RecordFormat {
        match self {
            Self::Ndjson | Self::Parquet => RecordFormat::Ndjson,
            Self::Csv => RecordFormat::Csv,
            Self::Raw => RecordFormat::Raw,
        }
    }
}

/// In which order objects are read, and by what a new one is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ObjectOrder {
    /// By the time of their last change. An object that is written anew is read again. All names are listed at each look.
    #[default]
    Time,
    /// By their names, which must only grow: an object that sorts before the last one that was read is never looked at, nor is one
    /// that is written anew. Only names behind that are listed, which is fast in large buckets.
    Name,
}

/// What happens at an object that cannot be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ObjectTrouble {
    /// The workflow stops before what cannot be read, with an error that names it.
    Stop,
    /// The rest of the object is skipped, and a dead letter names it.
    #[default]
    Skip,
}

/// What is read, and how.
#[derive(Clone, Debug)]
pub(in crate::objects) struct Rules {
    pub(in crate::objects) prefix: String,
    pub(in crate::objects) suffix: String,
    pub(in crate::objects) format: ObjectRecords,
    pub(in crate::objects) told: Told,
    pub(in crate::objects) sheet: Option<String>,
    pub(in crate::objects) order: ObjectOrder,
    pub(in crate::objects) mode: ReadMode,
    pub(in crate::objects) poll_interval_ms: u64,
    pub(in crate::objects) on_trouble: ObjectTrouble,
    pub(in crate::objects) key_field: Option<String>,
    pub(in crate::objects) record_bytes_max: usize,
}

impl Rules {
    /// Adds what is wrong with it.
    pub(in crate::objects) fn check(&self, problems: &mut Problems) {
        if self.prefix.starts_with('/') || self.prefix.contains("//") {
            let message =
                "is no beginning of a name: folders need names, and it begins with no `/`";
            problems.add("/key_prefix", message);
        }
        if self.format == ObjectRecords::Parquet && !cfg!(feature = "parquet") {
            problems.add(
                "/format",
                "is known, but this Hermod was built without Parquet",
            );
        }
        let (told, is_csv) = (&self.told, self.format == ObjectRecords::Csv);
        if !told.columns.is_empty() && (told.has_header || !is_csv) {
            let message = "has an effect with `format: csv` and `has_header: false` only";
            problems.add("/columns", message);
        }
        told::check_columns(&told.columns, problems);
        if told.header_line.is_some() && !told.has_header {
            problems.add("/header_line", "has no effect with `has_header: false`");
        }
        if self.key_field.is_some() && self.format == ObjectRecords::Raw {
            problems.add("/key_field", "has no effect with `format: raw`");
        }
    }
}
