//! The table that a `file` source would read.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The table that a file makes. Types and counts are based on all of its records.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilePreview {
    /// Why the file cannot be read with these options.
    error: Option<String>,
    /// The sheets of a workbook.
    sheets: Vec<String>,
    /// The sheet that was read.
    sheet: Option<String>,
    /// How the file was read, whether detected or configured.
    dialect: Option<FileDialect>,
    /// The columns, in the file's order.
    columns: Vec<FileColumn>,
    /// Number of records, including rejected ones.
    records: u64,
    /// The first rows after conversion, as text. Long values are shortened.
    sample: Vec<Vec<Option<String>>>,
    /// What the user should review.
    warnings: Vec<FileWarning>,
    /// Number of records that would become dead letters.
    rejected: u64,
    /// The first of those.
    rejections: Vec<FileRejection>,
}

/// How a file's text is split and its values are written.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct FileDialect {
    /// The text encoding.
    encoding: String,
    /// The field delimiter.
    delimiter: String,
    /// `double`, `single`, `backslash` or `none`.
    quote: String,
    /// Number of lines above the header.
    skipped_lines: u32,
    /// Whether numbers have a decimal comma, if that matters and all columns agree.
    decimal_comma: Option<bool>,
    /// `day_first` or `month_first`, if that matters and all columns agree.
    date_order: Option<String>,
}

/// A column of a file.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct FileColumn {
    /// Its name.
    name: String,
    /// Its type, named as in the source's `column_types`.
    kind: String,
}

/// Why a table may not be what its user expects.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum FileWarning {
    /// A column's name looks like data, so the file may have no header.
    Header { column: String },
    /// A column stays text until the source's option `setting` says how to read it.
    Ambiguous { column: String, setting: String },
    /// A column of mostly numbers or dates stays text because of values like this one.
    Outlier {
        column: String,
        record: u64,
        value: String,
    },
}

/// A record that would become a dead letter.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct FileRejection {
    /// Its 1-based number, not counting the header.
    record: u64,
    /// Why it is rejected.
    reason: String,
    /// The column whose value does not have its type.
    column: Option<String>,
    /// That value.
    value: Option<String>,
}
