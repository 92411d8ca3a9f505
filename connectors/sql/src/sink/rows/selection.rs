//! Selects the values of a configured table's columns from a message.

use std::ptr;

use bytes::Bytes;
use hermod_sdk::{Column, ColumnKind, Message, Operation, Payload, Text, get_path};
use serde_json::{Value, value::RawValue};

use crate::sink::model::{
    configured::{ColumnSource, ConfiguredTable},
    value::SqlRowCell,
};

/// The owned form of a [`SqlRowCell`].
#[derive(Debug)]
pub(crate) enum SelectedValue {
    Absent,
    Null,
    Json(String),
    Base64(String),
    Document(String),
    Text(Text),
    Bytes(Bytes),
}

impl SelectedValue {
    pub(crate) fn cell(&self) -> SqlRowCell<'_> {
        match self {
            Self::Absent => SqlRowCell::Absent,
            Self::Null => SqlRowCell::Null,
            Self::Json(text) => SqlRowCell::Json(text),
            Self::Base64(text) => SqlRowCell::Base64(text),
            Self::Document(text) => SqlRowCell::Document(text),
            Self::Text(text) => SqlRowCell::Text(text),
            Self::Bytes(bytes) => SqlRowCell::Bytes(bytes),
        }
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
    #[error("the column `{0}` requires JSON, but the payload is not valid JSON")]
    NotJson(Text),
    #[error("the value for the column `{0}` is not UTF-8; use a column of type `bytea`")]
    NotUtf8(Text),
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
        values.push(match select_value(source, column, message, fields)? {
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

fn select_value(
    source: &ColumnSource,
    column: &Column,
    message: &Message,
    fields: &Value,
) -> Result<SelectedValue, SelectionError> {
    Ok(match source {
        ColumnSource::Id => from_text(message.id.clone(), column),
        ColumnSource::Table => from_text(message.table.clone(), column),
        ColumnSource::Operation => from_text(message.operation.name().into(), column),
        ColumnSource::Key => match &message.key {
            Some(key) => from_bytes(key.clone(), column)?,
            None => SelectedValue::Absent,
        },
        ColumnSource::Body(format) => from_bytes(format.body(message), column)?,
        ColumnSource::Path(path) => match get_path(fields, path) {
            None => SelectedValue::Absent,
            Some(Value::Null) => SelectedValue::Null,
            Some(value)
                if column.kind == ColumnKind::Bytes && is_base64(message, fields, value) =>
            {
                SelectedValue::Base64(value.to_string())
            }
            Some(Value::String(text)) => from_text(text.as_str().into(), column),
            Some(value) if is_binary(column) => SelectedValue::Bytes(value.to_string().into()),
            Some(value) => SelectedValue::Json(value.to_string()),
        },
    })
}

fn is_binary(column: &Column) -> bool {
    column.kind == ColumnKind::Bytes && !column.list
}

fn from_text(text: Text, column: &Column) -> SelectedValue {
    if column.list {
        // The text is an array in the server's own notation.
        SelectedValue::Document(Value::from(&*text).to_string())
    } else if is_binary(column) {
        SelectedValue::Bytes(Bytes::copy_from_slice(text.as_bytes()))
    } else {
        SelectedValue::Text(text)
    }
}

fn from_bytes(bytes: Bytes, column: &Column) -> Result<SelectedValue, SelectionError> {
    if is_binary(column) {
        return Ok(SelectedValue::Bytes(bytes));
    }

    let text = std::str::from_utf8(&bytes).ok();
    if column.kind == ColumnKind::Json && !column.list {
        // The document is sent unchanged, so a `json` column keeps its whitespace.
        return text
            .filter(|text| serde_json::from_str::<&RawValue>(text).is_ok())
            .map(|text| SelectedValue::Document(text.to_owned()))
            .ok_or_else(|| SelectionError::NotJson(column.name.clone()));
    }
    text.map(|text| from_text(text.into(), column))
        .ok_or_else(|| SelectionError::NotUtf8(column.name.clone()))
}

/// Returns whether a value comes from a binary source column, which payloads encode as base64.
fn is_base64(message: &Message, fields: &Value, value: &Value) -> bool {
    let Some(row) = message.row() else {
        return false;
    };

    // Compare by address, so that it does not matter how the path is written.
    row.shape().columns().iter().any(|source| {
        source.kind == ColumnKind::Bytes
            && fields
                .get(&*source.name)
                .is_some_and(|field| ptr::eq(field, value))
    })
}
