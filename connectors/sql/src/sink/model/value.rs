//! The cells of a row, before and after their columns have admitted them.

use hermod_connectors_kit::value::{ExactValue, Misfit, SourceType, SourceValue};
use hermod_sdk::{Column, ColumnKind, ConnectorError, ErrorKind};

use super::table::SqlTableColumn;

/// What a row has for one column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowCell<V> {
    /// No value. The column is left unchanged.
    Absent,
    /// NULL.
    Null,
    /// Any other value.
    Value(V),
}

/// A cell as its message has it.
pub(crate) type RawCell<'a> = RowCell<SourceValue<'a>>;

/// A cell that its column stores unchanged.
pub type SqlRowCell<'a> = RowCell<ExactValue<'a>>;

impl<V> RowCell<V> {
    /// Returns the value, unless it is NULL or absent.
    pub fn value(&self) -> Option<&V> {
        match self {
            Self::Value(value) => Some(value),
            Self::Absent | Self::Null => None,
        }
    }
}

impl<'a> RawCell<'a> {
    /// The JSON null, which a payload writes like NULL.
    pub(crate) const JSON_NULL: Self = Self::Value(SourceValue::Json("null"));

    pub(crate) fn from_json(text: &'a str) -> Self {
        match text {
            "null" => Self::Null,
            _ => Self::Value(SourceValue::Json(text)),
        }
    }

    pub(crate) fn admit(
        self,
        column: &SqlTableColumn,
        source: SourceType,
    ) -> Result<SqlRowCell<'a>, Misfit> {
        match self {
            Self::Absent => Ok(RowCell::Absent),
            Self::Null => Ok(RowCell::Null),
            Self::Value(value) => column.domain.admit(value, source).map(RowCell::Value),
        }
    }
}

/// Admits the constant default of a source column of the given kind.
pub fn default_cell<'a>(
    json: &'a str,
    kind: ColumnKind,
    column: &SqlTableColumn,
) -> Result<SqlRowCell<'a>, ConnectorError> {
    RawCell::from_json(json)
        .admit(column, SourceType::of(&Column::new("", kind)))
        .map_err(|misfit| {
            let reason = format!("column `{}` cannot hold {misfit}", column.spec.name);
            ConnectorError::new(ErrorKind::Rejected, reason)
        })
}
