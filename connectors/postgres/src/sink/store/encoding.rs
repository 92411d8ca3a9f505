//! Encodes values in PostgreSQL's text input format.

use std::{borrow::Cow, ops::Range};

use bytes::Bytes;
use hermod_connectors_sql::sink::{
    epoch,
    step::SqlWriteStep,
    table::SqlTargetTable,
    value::{SqlParameterValue, SqlRowCell, check_length, integer_literal},
};
use hermod_sdk::ColumnKind;

use crate::{
    name::quoted,
    sink::{
        row::{array, escape},
        target::PgInputEncoding,
    },
};

/// Returns some of a write step's rows in COPY text format.
pub(crate) fn copy_rows(step: &SqlWriteStep<'_>, rows: Range<usize>) -> Result<Bytes, String> {
    let mut text = Vec::with_capacity(rows.len() * 256);
    for row in step.rows.iter().take(rows.end).skip(rows.start) {
        for (position, index) in step.columns.iter().enumerate() {
            if position > 0 {
                text.push(b'\t');
            }
            match encode_cell(row[*index], step.table, *index)? {
                Some(value) => escape(value.as_bytes(), &mut text),
                None => text.extend_from_slice(b"\\N"),
            }
        }
        text.push(b'\n');
    }
    Ok(text.into())
}

/// Returns one column's values as an array literal.
pub(crate) fn column_array(step: &SqlWriteStep<'_>, index: usize) -> Result<String, String> {
    let mut text = String::from("{");
    for (position, row) in step.rows.iter().enumerate() {
        if position > 0 {
            text.push(',');
        }
        match encode_cell(row[index], step.table, index)? {
            Some(value) => array::quote(&value, &mut text),
            None => text.push_str("NULL"),
        }
    }
    text.push('}');
    Ok(text)
}

/// Encodes a cell in the input format of its column's type; `None` is NULL.
pub(super) fn encode_cell<'a>(
    cell: SqlRowCell<'a>,
    table: &SqlTargetTable,
    index: usize,
) -> Result<Option<Cow<'a, str>>, String> {
    let column = &table.columns[index];
    let (name, kind) = (&column.spec.name, column.spec.kind);
    if let (true, SqlRowCell::Json(text) | SqlRowCell::Base64(text) | SqlRowCell::Document(text)) =
        (column.spec.list, cell)
        && text.starts_with('[')
    {
        let items: Vec<serde_json::Value> = serde_json::from_str(text)
            .map_err(|_| format!("the array for `{name}` is not valid JSON"))?;
        if matches!(cell, SqlRowCell::Base64(_)) {
            return Ok(Some(array::bytea_array_literal(&items, name)?.into()));
        }
        let literal = array::array_literal(&items, element_encoding(kind));
        let literal = literal.map_err(|error| format!("{error} (column `{name}`)"))?;
        if column.type_name == "pg_catalog._box" {
            // The only built-in type whose elements are separated by semicolons.
            let parts = literal.split('"').enumerate();
            let parts = parts.map(|(index, part)| part.replace(',', [";", ","][index % 2]));
            return Ok(Some(parts.collect::<Vec<_>>().join("\"").into()));
        }
        return Ok(Some(literal.into()));
    }
    // An array that JSON cannot express is a string in the server's format.
    if let (true, SqlRowCell::Document(text)) = (column.spec.list, cell)
        && let Ok(literal) = serde_json::from_str::<String>(text)
    {
        return Ok(Some(literal.into()));
    }
    let is_time = matches!(
        kind,
        ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant
    );
    Ok(Some(match cell.value(column)? {
        SqlParameterValue::Null => return Ok(None),
        SqlParameterValue::Boolean(value) => if value { "true" } else { "false" }.into(),
        SqlParameterValue::Number(number) if is_time => {
            let time = epoch::format_number(number);
            time.map_err(|error| format!("{error} (column `{name}`)"))?
                .into()
        }
        SqlParameterValue::Number(number) if kind == ColumnKind::Integer => integer_literal(number),
        SqlParameterValue::Number(number) => number.into(),
        SqlParameterValue::Text(text) if is_time => {
            epoch::format_numeric_text(&text).map_or(text, Cow::Owned)
        }
        SqlParameterValue::Text(text) if text.contains('\0') => {
            return Err(format!(
                "the value for the column `{name}` contains a null byte; use a column of type `bytea`"
            ));
        }
        SqlParameterValue::Text(text) => {
            check_length(&text, column).map_err(|(reason, _)| {
                // Suggest `text`: the next value may be longer still, and it uses no extra space.
                format!(
                    "{reason}; to fix it: ALTER TABLE {} ALTER COLUMN {} TYPE text",
                    table.sql,
                    quoted(name)
                )
            })?;
            text
        }
        SqlParameterValue::Json(text) => text,
        SqlParameterValue::Bytes(bytes) => array::bytea_hex(&bytes).into(),
    }))
}

fn element_encoding(kind: ColumnKind) -> PgInputEncoding {
    match kind {
        ColumnKind::Json => PgInputEncoding::Json,
        ColumnKind::Bytes => PgInputEncoding::Bytes,
        ColumnKind::Date | ColumnKind::DateTime | ColumnKind::Instant => PgInputEncoding::Time,
        ColumnKind::Integer => PgInputEncoding::Integer,
        _ => PgInputEncoding::Text,
    }
}
