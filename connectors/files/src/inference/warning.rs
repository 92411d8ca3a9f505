//! What inference leaves for the user to decide.

use serde::Serialize;

/// Why a table may not be what its user expects.
#[derive(Debug, Serialize, thiserror::Error)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum InferenceWarning {
    #[error(
        "column name `{column}` looks like data. If the file has no header, set `has_header` to \
         `false`, or its first row is left out"
    )]
    Header { column: String },
    #[error(
        "column `{column}` has numbers or times, so except in a text column that you have created, its empty strings become NULL: {count}"
    )]
    EmptyStrings { column: String, count: u64 },
    #[error("column `{column}` is spelled `{other}` in some files; both are read as one")]
    Spelling { column: String, other: String },
    #[error("column `{column}` has unrelated types in different files, so it becomes text")]
    MixedTypes { column: String },
    #[error("column `{column}` stays text: {setting}")]
    Ambiguous { column: String, setting: Ambiguity },
    #[error(
        "column `{column}` stays text: unlike most, record {record} has no number or date there. \
         If its value means that there is none, add it to `null_values`"
    )]
    Outlier {
        column: String,
        record: u64,
        /// For previews only, because payloads are never logged.
        value: String,
    },
}

impl InferenceWarning {
    /// Returns whether an option settles it, which a preview can ask for.
    pub(crate) fn is_question(&self) -> bool {
        matches!(
            self,
            Self::Header { .. } | Self::Ambiguous { .. } | Self::Outlier { .. }
        )
    }
}

/// Why the values of a column can be read in two ways, serialized as the option that settles it.
#[derive(Debug, Serialize, thiserror::Error)]
pub(crate) enum Ambiguity {
    #[error(
        "its decimal mark could be a point or a comma. Set `decimal_comma` to `true` or `false`"
    )]
    #[serde(rename = "decimal_comma")]
    DecimalMark,
    #[error(
        "its dates could start with the day or the month. Set `date_order` to `day_first` or `month_first`"
    )]
    #[serde(rename = "date_order")]
    DateOrder,
    #[error(
        "its files have different delimiters, and in some the dates could start with the day or the \
         month. Set `date_order` if the files agree, or else read them separately"
    )]
    #[serde(rename = "date_order")]
    DateOrderOfDialect,
}
