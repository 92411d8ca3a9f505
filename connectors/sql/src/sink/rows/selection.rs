//! Selects the values of a configured table's columns from a message.

use std::ptr;

use bytes::Bytes;
use hermod_connectors_kit::value::{SourceType, SourceValue};
use hermod_sdk::{ColumnKind, Message, Operation, Payload, Text, get_path};
use serde_json::Value;

use crate::sink::model::{
    configured::{ColumnSource, ConfiguredTable},
    value::RawCell,
};

/// The owned form of a [`RawCell`].
#[derive(Debug)]
pub(crate) enum SelectedValue {
    Absent,
    Null,
    Json(String, SourceType),
    Text(Text),
    Bytes(Bytes),
}

impl SelectedValue {
    pub(crate) fn cell(&self) -> (RawCell<'_>, SourceType) {
        let cell = match self {
            Self::Absent => RawCell::Absent,
            Self::Null => RawCell::Null,
            Self::Json(text, source) => return (RawCell::from_json(text), *source),
            Self::Text(text) => RawCell::Value(SourceValue::Text(text)),
            Self::Bytes(bytes) => RawCell::Value(SourceValue::Bytes(bytes)),
        };
        (cell, SourceType::default())
    }
}

/// The reason a message does not yield a row.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SelectionError {
    #[error("the message is a delete, which `operation_mode` does not allow")]
    Delete,
    #[error(transparent)]
    Payload(#[from] hermod_sdk::PayloadParseError),
    #[error("the message is {operation} with no value for key column `{column}`")]
    MissingKey {
        operation: &'static str,
        column: Text,
    },
}

/// Returns one value per column. A delete has only its key.
pub(crate) fn select_values(
    configured: &ConfiguredTable,
    message: &Message,
    rejects_deletes: bool,
) -> Result<Vec<SelectedValue>, SelectionError> {
    let is_delete = message.operation == Operation::Delete;
    if is_delete && rejects_deletes {
        return Err(SelectionError::Delete);
    }

    let mut payload = match &message.before {
        Some(before) if is_delete && message.payload.is_empty() => Payload::from(before.clone()),
        _ => message.payload.clone(),
    };
    let has_paths = configured
        .sources
        .iter()
        .any(|source| matches!(source, ColumnSource::Path(_)));
    let fields = if has_paths {
        payload.value()?
    } else {
        &Value::Null
    };

    let mut values = Vec::with_capacity(configured.sources.len());
    for (source, column) in configured.sources.iter().zip(&configured.table.columns) {
        let column = &column.spec;
        if is_delete && !column.key {
            values.push(SelectedValue::Absent);
            continue;
        }

        let missing_key = |operation| SelectionError::MissingKey {
            operation,
            column: column.name.clone(),
        };
        values.push(match select_value(source, message, fields) {
            SelectedValue::Absent | SelectedValue::Null if is_delete => {
                return Err(missing_key("a delete"));
            }
            SelectedValue::Absent if !configured.keeps_missing => SelectedValue::Null,
            // The update could not match an existing row, and would insert a new one.
            SelectedValue::Absent if column.key && message.operation == Operation::Update => {
                return Err(missing_key("an update"));
            }
            value => value,
        });
    }
    Ok(values)
}

fn select_value(source: &ColumnSource, message: &Message, fields: &Value) -> SelectedValue {
    match source {
        ColumnSource::Id => SelectedValue::Text(message.id.clone()),
        ColumnSource::Table => SelectedValue::Text(message.table.clone()),
        ColumnSource::Operation => SelectedValue::Text(message.operation.name().into()),
        ColumnSource::Key => message
            .key
            .clone()
            .map_or(SelectedValue::Absent, SelectedValue::Bytes),
        ColumnSource::Body(format) => SelectedValue::Bytes(format.body(message)),
        ColumnSource::Path(path) => match get_path(fields, path) {
            None => SelectedValue::Absent,
            Some(Value::Null) => SelectedValue::Null,
            Some(value) => SelectedValue::Json(
                value.to_string(),
                source_type(message, fields, value).unwrap_or_default(),
            ),
        },
    }
}

/// Returns the type of the source column that a value is. A path selects from a document, so a
/// string in a JSON column is plain text.
fn source_type(message: &Message, fields: &Value, value: &Value) -> Option<SourceType> {
    let row = message.row()?;
    // Compare by address, so that it does not matter how the path is written.
    let (name, _) = fields
        .as_object()?
        .iter()
        .find(|(_, field)| ptr::eq(*field, value))?;
    row.shape()
        .column(name)
        .filter(|column| column.kind != ColumnKind::Json)
        .map(SourceType::of)
}
