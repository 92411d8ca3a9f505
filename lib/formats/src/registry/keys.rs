//! Decodes and encodes message keys. A decoded key is the text of a string, or else JSON.

use hermod_schemas::Schema;
use hermod_sdk::{Message, TransformError};
use serde_json::Value;

use super::{
    client::SchemaRegistryClient,
    frame::{self, RegistryFrame},
};
use crate::schema_header;

pub(super) fn decode(
    client: &SchemaRegistryClient,
    message: &mut Message,
) -> Result<(), TransformError> {
    if message.key.is_none() {
        return Ok(());
    }
    let frame = RegistryFrame::of_key(message).ok_or_else(|| {
        TransformError::new(
            "the key has no schema registry ID. Remove `keys` if keys are plain text",
        )
    })?;
    let schema = client.schema(&frame.id).map_err(TransformError::new)?;
    let (path, data) = frame.split_message_path(&schema)?;
    let selected = path.and_then(|path| schema.message_at(&path));
    let document = selected.as_ref().unwrap_or(&*schema).decode(data);
    let document = document.map_err(|violation| {
        TransformError::new(format!("the key does not match its schema: {violation}"))
    })?;
    message.key = match document {
        Value::Null => None,
        Value::String(text) => Some(text.into()),
        document => Some(document.to_string().into()),
    };
    schema_header::remove(message, schema_header::KEY);
    Ok(())
}

pub(super) fn encode(
    schema: &Schema,
    id: u32,
    message: &mut Message,
) -> Result<(), TransformError> {
    let Some(key) = &message.key else {
        return Ok(());
    };
    let text = str::from_utf8(key)
        .ok()
        .filter(|text| !text.starts_with('\0'));
    let text = text.ok_or_else(|| {
        TransformError::new("the key is binary. Decode it first with `keys: true`")
    })?;
    // Text such as `7` is a string if the schema takes one.
    let data =
        schema
            .encode(&Value::from(text))
            .or_else(|violation| match serde_json::from_str(text) {
                Ok(document) => schema.encode(&document),
                Err(_) => Err(violation),
            });
    let data = data.map_err(|violation| {
        TransformError::new(format!("the key does not match `key_schema`: {violation}"))
    })?;
    message.key = Some(frame::write(id, schema.message_path().as_deref(), &data).into());
    schema_header::remove(message, schema_header::KEY);
    Ok(())
}
