//! Formats values as SQL literals.

use hermod_connectors_sql::sink::{
    epoch,
    offset_table::hex_literal,
    table::{SqlTableColumn, SqlTargetTable},
    timestamp::normalize_to_utc,
    value::{SqlParameterValue, SqlRowCell, check_length, has_fraction},
};
use hermod_sdk::ColumnKind;

use crate::client::quote_literal;

/// Formats a cell as a literal for its column, or returns the reason it is invalid.
pub(crate) fn literal(
    cell: SqlRowCell<'_>,
    table: &SqlTargetTable,
    column: &SqlTableColumn,
) -> Result<String, String> {
    let kind = column.spec.kind;
    let is_time = matches!(
        kind,
        ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant
    );
    let is_number = matches!(
        kind,
        ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal | ColumnKind::Float
    );
    let is_integer = matches!(kind, ColumnKind::Integer | ColumnKind::Unsigned);
    // The server would round silently, even in strict mode.
    let fraction_error = || {
        Err(format!(
            "column `{}` is an integer, but the value has a fractional part",
            column.spec.name
        ))
    };
    Ok(match cell.value(column)? {
        SqlParameterValue::Null => "NULL".to_owned(),
        SqlParameterValue::Boolean(value) if kind == ColumnKind::Text => format!("'{value}'"),
        SqlParameterValue::Boolean(value) => u8::from(value).to_string(),
        SqlParameterValue::Number(number) if is_time => {
            let time = epoch::format_number(number);
            let time = time.map_err(|error| format!("{error} (column `{}`)", column.spec.name))?;
            // The session is in UTC.
            quote_literal(time.trim_end_matches("+00"))
        }
        SqlParameterValue::Number(number) if is_integer && has_fraction(number) => {
            return fraction_error();
        }
        // The server compares as `double`, so only the exact value finds a row by such a key.
        SqlParameterValue::Number(number)
            if kind == ColumnKind::Float
                && (column.spec.size, column.spec.scale) == (Some(32), None)
                && let Some(single) = number.parse::<f32>().ok().filter(|it| it.is_normal()) =>
        {
            format!("{:e}", f64::from(single))
        }
        // Without an exponent it would be a decimal literal, whose digits are limited.
        SqlParameterValue::Number(number)
            if kind == ColumnKind::Float && !number.contains(['e', 'E']) =>
        {
            format!("{number}e0")
        }
        SqlParameterValue::Number(number) if is_number => number.to_owned(),
        SqlParameterValue::Number(number) => quote_literal(number),
        SqlParameterValue::Text(text) if is_time => {
            let time = epoch::format_numeric_text(&text);
            let time = time.map(|time| time.trim_end_matches("+00").to_owned());
            quote_literal(&time.unwrap_or_else(|| normalize_to_utc(&text)))
        }
        SqlParameterValue::Text(text) if is_integer && has_fraction(text.trim()) => {
            return fraction_error();
        }
        SqlParameterValue::Text(text) => {
            check_length(&text, column).map_err(|(reason, length)| {
                let name = format!("`{}`", column.spec.name.replace('`', "``"));
                format!(
                    "{reason}; to fix it, run: ALTER TABLE {} MODIFY {name} varchar({length})",
                    table.sql
                )
            })?;
            quote_literal(&text)
        }
        SqlParameterValue::Json(text) => quote_literal(&text),
        SqlParameterValue::Bytes(bytes) => hex_literal(&bytes),
    })
}
