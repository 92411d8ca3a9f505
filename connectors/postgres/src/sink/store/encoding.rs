//! Encodes values in PostgreSQL's text input format.

mod array;

use std::{borrow::Cow, ops::Range};

use bytes::Bytes;
use hermod_connectors_sql::sink::{
    epoch,
    step::SqlWriteStep,
    table::SqlTargetTable,
    value::{SqlParameterValue, SqlRowCell, check_length, integer_literal},
};
use hermod_sdk::ColumnKind;

use crate::name::quoted;

/// Returns some of a write step's rows in COPY text format. Without `checks_length`, text that is
/// too long is left for the server to reject.
pub(crate) fn copy_rows(
    step: &SqlWriteStep<'_>,
    rows: Range<usize>,
    checks_length: bool,
) -> Result<Bytes, String> {
    let mut text = Vec::with_capacity(rows.len() * 256);
    for row in step.rows.iter().take(rows.end).skip(rows.start) {
        for (position, index) in step.columns.iter().enumerate() {
            if position > 0 {
                text.push(b'\t');
            }
            match encode_value(row[*index], step.table, *index, checks_length)? {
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
    encode_value(cell, table, index, true)
}

fn encode_value<'a>(
    cell: SqlRowCell<'a>,
    table: &SqlTargetTable,
    index: usize,
    checks_length: bool,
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
        let literal = array::array_literal(&items, kind);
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
    let is_time = array::has_date(kind);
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
        SqlParameterValue::Text(text) if checks_length => {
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
        SqlParameterValue::Text(text) | SqlParameterValue::Json(text) => text,
        SqlParameterValue::Bytes(bytes) => array::bytea_hex(&bytes).into(),
    }))
}

/// Writes text, escaping backslashes and the column and row delimiters.
///
/// Source: PostgreSQL manual, COPY, "Text Format".
fn escape(value: &[u8], text: &mut Vec<u8>) {
    let mut rest = value;
    while let Some(offset) = find_escape(rest) {
        let escape_code = match rest[offset] {
            b'\n' => b'n',
            b'\r' => b'r',
            b'\t' => b't',
            other => other,
        };
        text.extend_from_slice(&rest[..offset]);
        text.extend_from_slice(&[b'\\', escape_code]);
        rest = &rest[offset + 1..];
    }
    text.extend_from_slice(rest);
}

/// Finds the first byte that needs escaping. Scans whole blocks first, which the compiler can
/// vectorize.
fn find_escape(value: &[u8]) -> Option<usize> {
    const BLOCK: usize = 64;
    let is_escaped = |byte: u8| matches!(byte, b'\\' | b'\n' | b'\r' | b'\t');
    let needs_escape = |block: &[u8]| {
        block
            .iter()
            .fold(false, |any, byte| any | is_escaped(*byte))
    };
    let clean_blocks = value.chunks(BLOCK).take_while(|block| !needs_escape(block));
    let start = BLOCK * clean_blocks.count();
    let offset = value
        .get(start..)?
        .iter()
        .position(|byte| is_escaped(*byte));
    offset.map(|offset| start + offset)
}
