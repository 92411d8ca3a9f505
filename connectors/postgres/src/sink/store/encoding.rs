//! Encodes values in PostgreSQL's text input format.

use std::{borrow::Cow, ops::Range};

use bytes::Bytes;
use hermod_connectors_kit::value::ExactValue;
use hermod_connectors_sql::sink::{step::SqlWriteStep, table::SqlTableColumn};

/// Returns some of a write step's rows in COPY text format.
pub(crate) fn copy_rows(step: &SqlWriteStep<'_>, rows: Range<usize>) -> Bytes {
    let mut text = Vec::with_capacity(rows.len() * 256);
    for row in step.rows.iter().take(rows.end).skip(rows.start) {
        for (position, index) in step.columns.iter().enumerate() {
            if position > 0 {
                text.push(b'\t');
            }
            match row[*index].value() {
                Some(value) => escape(
                    encode(value, &step.table.columns[*index]).as_bytes(),
                    &mut text,
                ),
                None => text.extend_from_slice(b"\\N"),
            }
        }
        text.push(b'\n');
    }
    text.into()
}

/// Returns one column's values as an array literal.
pub(crate) fn column_array(step: &SqlWriteStep<'_>, index: usize) -> String {
    let values = step.rows.iter().map(|row| row[index].value());
    array_literal(values, ',', |value, text| {
        quote(&encode(value, &step.table.columns[index]), text);
    })
}

/// Returns a value in the input format of its column's type.
pub(super) fn encode<'a>(value: &'a ExactValue<'_>, column: &SqlTableColumn) -> Cow<'a, str> {
    match value {
        ExactValue::Bytes(_) => format!("\\x{}", value.text()).into(),
        ExactValue::List(items) => {
            // The only built-in type whose elements are separated by semicolons.
            let separator = if column.type_name == "pg_catalog._box" {
                ';'
            } else {
                ','
            };
            array_literal(
                items.iter().map(Option::as_ref),
                separator,
                |item, text| match item {
                    ExactValue::List(_) => text.push_str(&encode(item, column)),
                    _ => quote(&encode(item, column), text),
                },
            )
            .into()
        }
        _ => value.text(),
    }
}

/// Source: PostgreSQL manual, "Array Input and Output Syntax".
fn array_literal<T>(
    items: impl Iterator<Item = Option<T>>,
    separator: char,
    write: impl Fn(T, &mut String),
) -> String {
    let mut text = String::from("{");
    for (position, item) in items.enumerate() {
        if position > 0 {
            text.push(separator);
        }
        match item {
            Some(item) => write(item, &mut text),
            None => text.push_str("NULL"),
        }
    }
    text.push('}');
    text
}

fn quote(item: &str, text: &mut String) {
    text.push('"');
    for character in item.chars() {
        if matches!(character, '"' | '\\') {
            text.push('\\');
        }
        text.push(character);
    }
    text.push('"');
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
