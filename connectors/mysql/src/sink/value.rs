//! Converts cells to the values that their columns receive, and formats them as SQL literals.

use std::borrow::Cow;

use hermod_connectors_sql::sink::{
    epoch,
    offset_table::hex_literal,
    table::{SqlTableColumn, SqlTargetTable},
    timestamp::normalize_to_utc,
    value::{SqlParameterValue, SqlRowCell, check_length, has_fraction},
};
use hermod_sdk::ColumnKind;

use crate::client::{quote_identifier, quote_literal};

/// A checked value for one column.
#[derive(Debug)]
pub(crate) enum MysqlValue<'a> {
    Null,
    /// A numeric literal. It is a `double` if it has an exponent, and exact otherwise.
    Number(Cow<'a, str>),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
}

impl<'a> MysqlValue<'a> {
    /// Converts a cell for its column, or returns the reason it is invalid.
    pub(crate) fn from_cell(
        cell: SqlRowCell<'a>,
        table: &SqlTargetTable,
        column: &SqlTableColumn,
    ) -> Result<Self, String> {
        Ok(match cell.value(column)? {
            SqlParameterValue::Null => Self::Null,
            SqlParameterValue::Boolean(value) if column.spec.kind == ColumnKind::Text => {
                Self::Text(value.to_string().into())
            }
            SqlParameterValue::Boolean(value) => Self::Number(if value { "1" } else { "0" }.into()),
            SqlParameterValue::Number(number) => Self::from_number(number, column)?,
            SqlParameterValue::Text(text) => Self::from_text(text, table, column)?,
            SqlParameterValue::Json(text) => Self::Text(text),
            SqlParameterValue::Bytes(bytes) => Self::Bytes(bytes),
        })
    }

    fn from_number(number: &'a str, column: &SqlTableColumn) -> Result<Self, String> {
        let spec = &column.spec;
        Ok(match spec.kind {
            ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant => {
                let time = epoch::format_number(number)
                    .map_err(|error| format!("{error} (column `{}`)", spec.name))?;
                Self::Text(without_utc_offset(&time).into())
            }
            ColumnKind::Integer | ColumnKind::Unsigned if has_fraction(number) => {
                return Err(fraction_error(column));
            }
            ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal => {
                Self::Number(number.into())
            }
            ColumnKind::Float => Self::Number(double_literal(number, column)),
            _ => Self::Text(number.into()),
        })
    }

    fn from_text(
        text: Cow<'a, str>,
        table: &SqlTargetTable,
        column: &SqlTableColumn,
    ) -> Result<Self, String> {
        match column.spec.kind {
            ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant => {
                let time = match epoch::format_numeric_text(&text) {
                    Some(time) => without_utc_offset(&time),
                    None => normalize_to_utc(&text),
                };
                return Ok(Self::Text(time.into()));
            }
            ColumnKind::Integer | ColumnKind::Unsigned if has_fraction(text.trim()) => {
                return Err(fraction_error(column));
            }
            _ => {}
        }

        check_length(&text, column).map_err(|(reason, length)| {
            let name = quote_identifier(&column.spec.name);
            format!(
                "{reason}; to fix it, run: ALTER TABLE {} MODIFY {name} varchar({length})",
                table.sql
            )
        })?;
        Ok(Self::Text(text))
    }

    pub(crate) fn into_literal(self) -> String {
        match self {
            Self::Null => "NULL".to_owned(),
            Self::Number(number) => number.into_owned(),
            Self::Text(text) => quote_literal(&text),
            Self::Bytes(bytes) => hex_literal(&bytes),
        }
    }
}

/// Formats a cell as a literal for its column, or returns the reason it is invalid.
pub(crate) fn literal(
    cell: SqlRowCell<'_>,
    table: &SqlTargetTable,
    column: &SqlTableColumn,
) -> Result<String, String> {
    MysqlValue::from_cell(cell, table, column).map(MysqlValue::into_literal)
}

fn double_literal<'a>(number: &'a str, column: &SqlTableColumn) -> Cow<'a, str> {
    // The server compares as `double`, so only the exact value finds a row by such a key.
    if column.spec.size == Some(32)
        && column.spec.scale.is_none()
        && let Some(single) = number.parse::<f32>().ok().filter(|it| it.is_normal())
    {
        return format!("{:e}", f64::from(single)).into();
    }

    // Without an exponent it would be a decimal literal, whose digits are limited.
    if number.contains(['e', 'E']) {
        number.into()
    } else {
        format!("{number}e0").into()
    }
}

/// The session is in UTC.
fn without_utc_offset(time: &str) -> String {
    time.trim_end_matches("+00").to_owned()
}

/// The server would round silently, even in strict mode.
fn fraction_error(column: &SqlTableColumn) -> String {
    format!(
        "column `{}` is an integer, but the value has a fractional part",
        column.spec.name
    )
}
