//! Turns a message into the line that is buffered for a Parquet file.

use bytes::Bytes;
use hermod_sdk::{
    Message, Operation, OutputFormat, Payload, RowMetadata, internal::TableNotices, parse_json,
};
use serde_json::{Map, Value};

use super::{cell::ParquetValueKind, shred::shred};
use crate::value::{SourceType, UnsupportedValuePolicy};

/// A buffered row.
pub(super) struct BufferedRow {
    pub(super) fields: Map<String, Value>,
    /// The names of the columns whose `null` is a JSON value rather than NULL.
    pub(super) json_nulls: Vec<String>,
}

impl BufferedRow {
    /// Parses a buffered line.
    pub(super) fn parse(mut line: &[u8]) -> Option<Self> {
        let mut json_nulls = Vec::new();
        if line.starts_with(b"[") {
            let (names, rest) = line.split_at(line.iter().position(|byte| *byte == b'\t')?);
            (json_nulls, line) = (serde_json::from_slice(names).ok()?, &rest[1..]);
        }
        match parse_json(line) {
            Ok(Value::Object(fields)) => Some(Self { fields, json_nulls }),
            _ => None,
        }
    }
}

/// Returns a message's row as one line, with only its own columns. If it has JSON nulls, an array of
/// their column names and a tab precede the object.
///
/// # Errors
/// Returns the reason that the row cannot be written.
pub fn row_line(
    message: &Message,
    policy: UnsupportedValuePolicy,
    notices: &mut TableNotices,
) -> Result<Bytes, String> {
    line_with(message, policy, notices, |_| Map::new())
}

/// Like [`row_line`], with the fields that `added` returns for the row's own.
pub(super) fn line_with(
    message: &Message,
    policy: UnsupportedValuePolicy,
    notices: &mut TableNotices,
    added: impl FnOnce(&Map<String, Value>) -> Map<String, Value>,
) -> Result<Bytes, String> {
    let mut row = message.clone();
    if message.operation == Operation::Delete && message.payload.is_empty() {
        let before = message.before.clone();
        row.payload = before.map(Payload::from).ok_or_else(|| {
            "the delete has no row to write. Use `format: json` to include it".to_owned()
        })?;
    }
    conform(&mut row, policy, notices)?;

    let object = OutputFormat::Payload.line(&row);
    let fields = row.payload.value().ok().and_then(Value::as_object);
    let Some(fields) = fields.filter(|fields| !fields.is_empty()) else {
        return Err("payload is not a JSON object with fields, so it has no columns".to_owned());
    };
    let object = object.map_err(|error| error.to_string())?;

    let mut line = Vec::with_capacity(object.len());
    if let Some(row) = message.row().filter(|row| !row.json_nulls().is_empty()) {
        line.extend(
            Value::from(column_names(row, row.json_nulls()))
                .to_string()
                .bytes(),
        );
        line.push(b'\t');
    }

    let added = added(fields);
    if added.is_empty() {
        line.extend_from_slice(&object);
    } else {
        // Joins the two objects, which both have fields.
        let added = Value::Object(added).to_string();
        line.extend_from_slice(&added.as_bytes()[..added.len() - 1]);
        line.push(b',');
        line.extend_from_slice(&object.trim_ascii()[1..]);
    }
    Ok(line.into())
}

/// I12, I13: a value that its column cannot hold is replaced or fails its row, and changes no
/// column's type.
fn conform(
    row: &mut Message,
    policy: UnsupportedValuePolicy,
    notices: &mut TableNotices,
) -> Result<(), String> {
    let Some(schema) = row.row().map(|row| row.shape().clone()) else {
        return Ok(());
    };

    for column in schema.columns().iter().filter(|column| !column.dynamic) {
        let Some(value) = row
            .payload
            .value()
            .ok()
            .and_then(|fields| fields.get(&*column.name))
        else {
            continue;
        };
        let Err(problem) = shred(column, value, 0, &mut drop) else {
            continue;
        };
        if column.key || policy == UnsupportedValuePolicy::Reject {
            return Err(problem);
        }

        let mut domain = ParquetValueKind::of(column).domain();
        if column.list {
            domain = domain.into_list(false);
        }
        let replacement = domain
            .replace_json(&value.to_string(), SourceType::of(column), policy)
            .and_then(|json| parse_json(json.as_bytes()).ok())
            .filter(|rounded| shred(column, rounded, 0, &mut drop).is_ok())
            .unwrap_or_default();
        let outcome = if replacement.is_null() {
            "replaced with NULL"
        } else {
            "rounded"
        };
        row.payload.value_mut().map_err(|error| error.to_string())?[&*column.name] = replacement;
        notices.replaced(row, format!("{problem}, so it was {outcome}"));
    }
    Ok(())
}

pub(super) fn column_names<'a>(row: &'a RowMetadata, indexes: &[u16]) -> Vec<&'a str> {
    let columns = row.shape().columns();
    let name = |index: &u16| Some(&*columns.get(usize::from(*index))?.name);
    indexes.iter().filter_map(name).collect()
}
