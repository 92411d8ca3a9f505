//! Turns a message into the line that is buffered for a Parquet file.

use bytes::Bytes;
use hermod_sdk::{Message, Operation, OutputFormat, Payload, RowMetadata};
use serde_json::{Map, Value};

use super::shred::shred;

/// Returns a message's row as one line of JSON, or the reason that it cannot be written.
pub(in crate::objects::sink) fn line(message: &Message) -> Result<Bytes, String> {
    let mut row = message.clone();
    if message.operation == Operation::Delete && message.payload.is_empty() {
        let before = message.before.clone();
        row.payload = before.map(Payload::from).ok_or_else(|| {
            "the delete has no row to write; use `format: json` to include it".to_owned()
        })?;
    }
    let line = OutputFormat::Payload.line(&row);
    let fields = row.payload.value().ok().and_then(Value::as_object);
    let Some(fields) = fields.filter(|fields| !fields.is_empty()) else {
        return Err("payload is not a JSON object with fields, so it has no columns".to_owned());
    };
    let line = line.map_err(|error| error.to_string())?;
    let columns = message.row().map_or(&[][..], |row| row.shape().columns());
    // I12, I13: a value that its column cannot hold fails this row, and changes no column's type.
    for column in columns.iter().filter(|column| !column.dynamic) {
        if let Some(value) = fields.get(&*column.name) {
            shred(column, value, 0, &mut drop)?;
        }
    }
    if message.operation == Operation::Event {
        return Ok(line);
    }
    let change = Value::Object(change_fields(message, fields)).to_string();
    // Joins the two objects, which both have fields.
    let (start, rest) = (
        &change.as_bytes()[..change.len() - 1],
        &line.trim_ascii()[1..],
    );
    Ok([start, &b","[..], rest].concat().into())
}

/// Returns the fields that say what kind of change a row is. Every change has all of them, so the
/// files of a table have the same columns.
fn change_fields(message: &Message, fields: &Map<String, Value>) -> Map<String, Value> {
    let row = message.row();
    let unchanged = row.map(unchanged_names).filter(|names| !names.is_empty());
    let change = [
        ("_operation", Value::from(message.operation.name())),
        (
            "_deleted",
            Value::from(message.operation == Operation::Delete),
        ),
        ("_unchanged", unchanged.map_or(Value::Null, Value::String)),
    ];
    let is_taken =
        |name: &str| fields.contains_key(name) || row.is_some_and(|row| row.column(name).is_some());
    let named = change.into_iter().map(|(name, value)| {
        let mut name = name.to_owned();
        while is_taken(&name) {
            name.insert(0, '_');
        }
        (name, value)
    });
    named.collect()
}

fn unchanged_names(row: &RowMetadata) -> String {
    let columns = row.shape().columns();
    let indexes = row.unchanged().iter();
    let names = indexes.filter_map(|index| Some(&*columns.get(usize::from(*index))?.name));
    names.collect::<Vec<&str>>().join(",")
}
