//! The types that a user can give a column.

use hermod_sdk::ColumnKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The type of a file's column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FileColumnType {
    /// Text, exactly as written.
    Text,
    /// A 64-bit integer.
    Integer,
    /// An exact number, with as many digits as the values need.
    Decimal,
    /// A 64-bit floating-point number.
    Float,
    /// `true` or `false`, `yes` or `no`, their initials, or `1` or `0`.
    Boolean,
    /// A date.
    Date,
    /// A time of day.
    Time,
    /// A date and time without a time zone.
    DateTime,
    /// A date and time with an offset from UTC.
    Instant,
}

impl FileColumnType {
    pub(super) fn kind(self) -> ColumnKind {
        match self {
            Self::Text => ColumnKind::Text,
            Self::Integer => ColumnKind::Integer,
            Self::Decimal => ColumnKind::Decimal,
            Self::Float => ColumnKind::Float,
            Self::Boolean => ColumnKind::Boolean,
            Self::Date => ColumnKind::Date,
            Self::Time => ColumnKind::Time,
            Self::DateTime => ColumnKind::DateTime,
            Self::Instant => ColumnKind::Instant,
        }
    }
}
