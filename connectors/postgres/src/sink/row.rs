//! Encodes messages as rows in COPY text format.

pub(crate) mod array;

use std::{ops::Range, ptr};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hermod_connectors_sql::sink::{epoch, value::integer_literal};
use hermod_sdk::{ColumnKind, Message, Operation, OutputFormat, Payload, SinkRecord, get_path};
use serde_json::{Value, value::RawValue};

use super::{
    PostgresOperationMode,
    target::{PgColumnSource, PgInputEncoding, PgTargetColumn, PgTargetTable},
};

/// A sequence of rows encoded for COPY.
pub(crate) struct EncodedCopyRows {
    text: Bytes,
    /// End offset of each row.
    ends: Vec<usize>,
    /// Whether any row is a delete.
    pub(crate) has_delete: bool,
    /// The most severe case of missing fields among the rows.
    pub(crate) missing: MissingFields,
}

/// Which kind of mapped field a message lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MissingFields {
    #[default]
    Nothing,
    /// A field whose column has no default, so a new row gets NULL.
    Field,
    /// A field whose column has a default, which COPY cannot apply to individual rows.
    Default,
}

impl EncodedCopyRows {
    /// Encodes records up to the first one that cannot be written, and returns the reason for that
    /// one.
    pub(crate) fn encode(
        target: &PgTargetTable,
        records: &[&SinkRecord],
        staged: bool,
    ) -> (Self, Option<String>) {
        let capacity: usize = records
            .iter()
            .map(|record| record.message.payload.size() + 64)
            .sum();
        let mut text = Vec::with_capacity(capacity);
        let mut ends = Vec::with_capacity(records.len());
        let (mut has_delete, mut missing) = (false, MissingFields::Nothing);
        let mut rejection = None;
        // One digit per column, indicating whether the message has its field.
        let mut present = Vec::with_capacity(target.columns.len());
        for (index, record) in records.iter().enumerate() {
            let is_delete = record.message.operation == Operation::Delete;
            present.clear();
            let encoded = encode_row(target, &record.message, is_delete, &mut text, &mut present);
            let row_missing = match encoded {
                Ok(row_missing) => row_missing,
                Err(reason) => {
                    text.truncate(ends.last().copied().unwrap_or(0));
                    rejection = Some(reason);
                    break;
                }
            };
            if staged {
                text.push(b'\t');
                text.extend_from_slice(index.to_string().as_bytes());
                text.extend_from_slice(if is_delete { b"\tt" } else { b"\tf" });
                if target.keeps_missing {
                    text.push(b'\t');
                    let is_complete = row_missing == MissingFields::Nothing;
                    text.extend_from_slice(if is_complete { NULL } else { &present });
                }
            }
            text.push(b'\n');
            ends.push(text.len());
            has_delete |= is_delete;
            missing = missing.max(row_missing);
        }
        let rows = Self {
            text: text.into(),
            ends,
            has_delete,
            missing,
        };
        (rows, rejection)
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    /// Drops all rows but the first `count`.
    pub(crate) fn truncate(&mut self, count: usize) {
        self.ends.truncate(count);
    }

    /// Returns the encoded text of a range of rows.
    pub(crate) fn slice(&self, rows: Range<usize>) -> Bytes {
        let end = |count: usize| count.checked_sub(1).map_or(0, |last| self.ends[last]);
        self.text.slice(end(rows.start)..end(rows.end))
    }
}

/// Encodes a row's columns, and returns which kind of field is missing.
fn encode_row(
    target: &PgTargetTable,
    message: &Message,
    is_delete: bool,
    text: &mut Vec<u8>,
    present: &mut Vec<u8>,
) -> Result<MissingFields, String> {
    if is_delete && target.mode != PostgresOperationMode::Auto {
        return Err("the message is a delete, which `operation_mode` does not allow".to_owned());
    }
    let is_mapped = target
        .columns
        .iter()
        .any(|column| matches!(column.field, PgColumnSource::Path(_)));
    // A delete takes its fields from the before image.
    let mut body = match &message.before {
        Some(before) if is_delete && message.payload.is_empty() => Payload::from(before.clone()),
        _ => message.payload.clone(),
    };
    let fields = if is_mapped {
        body.value().map_err(|error| error.to_string())?
    } else {
        &Value::Null
    };
    let mut missing = MissingFields::Nothing;
    for (index, column) in target.columns.iter().enumerate() {
        if index > 0 {
            text.push(b'\t');
        }
        let start = text.len();
        let is_present = if !is_delete || column.is_key {
            encode_value(column, message, fields, text)?
        } else {
            text.extend_from_slice(NULL);
            true
        };
        present.push(if is_present { b'1' } else { b'0' });
        if is_delete && column.is_key && &text[start..] == NULL {
            return Err(missing_key_error("delete", column));
        }
        if !is_present && target.keeps_missing {
            // Without a key, the update could not match an existing row and would insert a new one.
            if column.is_key && message.operation == Operation::Update {
                return Err(missing_key_error("update", column));
            }
            missing = missing.max(match column.default {
                Some(_) => MissingFields::Default,
                None => MissingFields::Field,
            });
        }
    }
    Ok(missing)
}

fn missing_key_error(operation: &str, column: &PgTargetColumn) -> String {
    format!(
        "the message is {} {operation} with no value for key column `{}`",
        if operation == "update" { "an" } else { "a" },
        column.name
    )
}

const NULL: &[u8] = b"\\N";

/// Encodes a column's value. Returns whether the message has the field.
fn encode_value(
    column: &PgTargetColumn,
    message: &Message,
    fields: &Value,
    text: &mut Vec<u8>,
) -> Result<bool, String> {
    match &column.field {
        PgColumnSource::Id => encode_text(column, &message.id, text)?,
        PgColumnSource::Table => encode_text(column, &message.table, text)?,
        PgColumnSource::Operation => encode_text(column, message.operation.name(), text)?,
        PgColumnSource::Key => {
            let Some(key) = &message.key else {
                text.extend_from_slice(NULL);
                return Ok(false);
            };
            encode_bytes(column, key, text)?;
        }
        PgColumnSource::Body(format) => encode_body(column, *format, message, text)?,
        PgColumnSource::Path(path) => {
            let Some(value) = get_path(fields, path) else {
                text.extend_from_slice(NULL);
                return Ok(false);
            };
            if is_base64(column, message, fields, value) {
                encode_base64(column, value, text)?;
            } else {
                encode_field(column, value, text)?;
            }
        }
    }
    Ok(true)
}

/// Returns whether a value for a `bytea` column comes from a binary source column, which payloads
/// encode as base64.
fn is_base64(column: &PgTargetColumn, message: &Message, fields: &Value, value: &Value) -> bool {
    let Some(row) = message.row().filter(|_| {
        column.kind == PgInputEncoding::Bytes || column.element == Some(PgInputEncoding::Bytes)
    }) else {
        return false;
    };
    let mut columns = row.shape().columns().iter();
    // Compare by address, so that it does not matter how the path is written.
    columns.any(|source_column| {
        let field = fields.get(&*source_column.name);
        source_column.kind == ColumnKind::Bytes && field.is_some_and(|field| ptr::eq(field, value))
    })
}

fn encode_base64(column: &PgTargetColumn, value: &Value, text: &mut Vec<u8>) -> Result<(), String> {
    match value {
        Value::String(value) => {
            let bytes = STANDARD.decode(value);
            let bytes = bytes
                .map_err(|_| format!("the value for the column `{}` is not base64", column.name))?;
            encode_bytes(column, &bytes, text)
        }
        Value::Array(items) if column.element.is_some() => {
            let list = array::bytea_array_literal(items, &column.name)?;
            encode_bytes(column, list.as_bytes(), text)
        }
        _ => encode_field(column, value, text),
    }
}

fn encode_field(column: &PgTargetColumn, value: &Value, text: &mut Vec<u8>) -> Result<(), String> {
    if let (Value::Array(items), Some(element)) = (value, column.element) {
        let literal = array::array_literal(items, element)
            .map_err(|error| format!("{error} (column `{}`)", column.name))?;
        return encode_bytes(column, literal.as_bytes(), text);
    }
    match value {
        Value::Null => text.extend_from_slice(NULL),
        // A JSON column receives the value as JSON, so strings keep their quotes.
        _ if column.kind == PgInputEncoding::Json => escape(value.to_string().as_bytes(), text),
        Value::Number(number) if column.kind == PgInputEncoding::Time => {
            let literal = epoch::format_number(number.as_str())
                .map_err(|error| format!("{error} (column `{}`)", column.name))?;
            text.extend_from_slice(literal.as_bytes());
        }
        Value::Number(number) if column.kind == PgInputEncoding::Integer => {
            text.extend_from_slice(integer_literal(number.as_str()).as_bytes());
        }
        Value::String(value) => {
            let time = match column.kind {
                PgInputEncoding::Time => epoch::format_numeric_text(value),
                _ => None,
            };
            let value = time.as_deref().unwrap_or(value);
            return encode_bytes(column, value.as_bytes(), text);
        }
        // Use the number's original text, so that it never passes through a float.
        _ => return encode_bytes(column, value.to_string().as_bytes(), text),
    }
    Ok(())
}

fn encode_body(
    column: &PgTargetColumn,
    format: OutputFormat,
    message: &Message,
    text: &mut Vec<u8>,
) -> Result<(), String> {
    let body = format.body(message);
    if column.kind == PgInputEncoding::Json {
        // Validate here, to avoid sending a batch that will fail. The document is sent unchanged,
        // and the server preserves its numbers exactly.
        serde_json::from_slice::<&RawValue>(&body).map_err(|_| {
            format!(
                "the column `{}` requires JSON, but the payload is not valid JSON",
                column.name
            )
        })?;
        escape(&body, text);
        return Ok(());
    }
    encode_bytes(column, &body, text)
}

fn encode_text(column: &PgTargetColumn, value: &str, text: &mut Vec<u8>) -> Result<(), String> {
    if column.kind == PgInputEncoding::Json {
        escape(Value::from(value).to_string().as_bytes(), text);
        return Ok(());
    }
    encode_bytes(column, value.as_bytes(), text)
}

/// Encodes bytes for a binary or text column.
fn encode_bytes(column: &PgTargetColumn, value: &[u8], text: &mut Vec<u8>) -> Result<(), String> {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    match column.kind {
        PgInputEncoding::Bytes => {
            text.extend_from_slice(b"\\\\x");
            text.reserve(2 * value.len());
            for byte in value {
                text.push(DIGITS[usize::from(byte >> 4)]);
                text.push(DIGITS[usize::from(byte & 15)]);
            }
        }
        PgInputEncoding::Text
        | PgInputEncoding::Json
        | PgInputEncoding::Time
        | PgInputEncoding::Integer => {
            let name = &column.name;
            if std::str::from_utf8(value).is_err() {
                return Err(format!(
                    "the value for the column `{name}` is not UTF-8; use a column of type `bytea`"
                ));
            }
            if value.contains(&0) {
                return Err(format!(
                    "the value for the column `{name}` contains a null byte; use a column of type `bytea`"
                ));
            }
            escape(value, text);
        }
    }
    Ok(())
}

/// Writes text, escaping backslashes and the column and row delimiters.
///
/// Source: PostgreSQL manual, COPY, "Text Format".
pub(crate) fn escape(value: &[u8], text: &mut Vec<u8>) {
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

#[cfg(test)]
mod tests;
