//! Converts between JSON and binary data that can only be read with a schema.

use std::sync::Arc;

use hermod_schemas::{
    Schema, SchemaDefinition, SchemaKind, SchemaViolation,
    internal::{HintedDocument, decode_with_hints, encode_with_hints},
};
use hermod_sdk::{ConfigProblems, Message, RowMetadata, TransformError};
use serde_json::{Map, Value};

use crate::{Decoder, DecoderOutput, Encoder, format::set_content_type, schema_header, type_hints};

/// Encodes and decodes with one schema. Schema errors have already been reported during
/// configuration validation.
pub(crate) struct SchemaCodec {
    schema: Result<Schema, String>,
    media_type: &'static str,
}

impl SchemaCodec {
    pub(crate) fn new(definition: &SchemaDefinition, media_type: &'static str) -> Arc<Self> {
        let schema = Schema::compile(definition).map_err(|error| error.message);
        Arc::new(Self { schema, media_type })
    }

    fn schema(&self) -> Result<&Schema, TransformError> {
        let schema = self.schema.as_ref();
        schema.map_err(|error| TransformError::new(format!("the schema {error}")))
    }
}

/// Converts the schemas that a format's settings give as objects or arrays to text.
///
/// # Errors
/// Fails on a file reference. Those are resolved when a workflow file is read, because the schema
/// must be stored with the messages that need it.
pub(crate) fn normalize_settings(settings: &mut Map<String, Value>) -> Result<(), ConfigProblems> {
    let mut problems = ConfigProblems::default();
    for (key, value) in settings {
        let has_reference = match (key.as_str(), &*value) {
            ("schema" | "key_schema", Value::Object(_) | Value::Array(_)) => {
                *value = value.to_string().into();
                false
            }
            ("schema" | "key_schema", text) => is_file_reference(text),
            ("imports", Value::Object(files)) => files.values().any(is_file_reference),
            _ => false,
        };
        if has_reference {
            problems.add(
                format!("/{key}"),
                "can refer to a file only in a workflow file. Paste the schema here",
            );
        }
    }
    if problems.is_empty() {
        Ok(())
    } else {
        Err(problems)
    }
}

fn is_file_reference(value: &Value) -> bool {
    value
        .as_str()
        .is_some_and(|text| text.starts_with("${file:"))
}

/// Reports errors in a configured schema.
pub(crate) fn check(definition: &SchemaDefinition, problems: &mut ConfigProblems) {
    if let Err(error) = Schema::compile(definition) {
        problems.add("/schema", error.message);
    }
}

/// Converts a schema violation to a transform error.
fn violation_error(violation: &SchemaViolation) -> TransformError {
    if violation.is_too_large() {
        return TransformError::new(violation.to_string());
    }
    TransformError::new(format!("does not match its schema: {violation}"))
}

/// Returns a copy of `message` with the decoded document as its payload.
pub(crate) fn with_document(message: &Message, document: Value) -> Message {
    let mut decoded = message.clone();
    decoded.payload = document.into();
    schema_header::remove(&mut decoded, schema_header::VALUE);
    set_content_type(&mut decoded, "application/json");
    decoded
}

/// Returns a copy of `message` with `data` decoded as its payload, and the types of its fields.
pub(crate) fn decode(
    message: &Message,
    schema: &Schema,
    data: &[u8],
) -> Result<Message, TransformError> {
    let decoded =
        decode_with_hints(schema, data).map_err(|violation| violation_error(&violation))?;
    let row = schema.row_schema().cloned().map(RowMetadata::new);
    Ok(with_typed_document(message, decoded, row))
}

/// Returns a copy of `message` with a decoded document and everything known about its types.
pub(crate) fn with_typed_document(
    message: &Message,
    decoded: HintedDocument,
    row: Option<RowMetadata>,
) -> Message {
    let mut typed = with_document(message, decoded.document);
    typed.set_row(row);
    type_hints::attach(&mut typed, type_hints::AVRO, &decoded.hints);
    typed
}

/// Encodes a message's payload.
pub(crate) fn encode(message: &mut Message, schema: &Schema) -> Result<Vec<u8>, TransformError> {
    let row = message.row().filter(|_| schema.kind() != SchemaKind::Json);
    let unchanged = row.and_then(|row| {
        let index = usize::from(*row.unchanged().first()?);
        row.shape().columns().get(index)
    });
    // I12: the field would be written as null or as its default.
    if let Some(column) = unchanged {
        return Err(TransformError::new(format!(
            "the source did not send the unchanged value of `{}`, and the format cannot omit a \
             field. Make the source send whole rows (REPLICA IDENTITY FULL), or drop the field",
            column.name
        )));
    }
    let hints = type_hints::take(message, type_hints::AVRO)?;
    let document = message.payload.value();
    let document = document.map_err(|error| TransformError::new(error.to_string()))?;
    let data = encode_with_hints(schema, document, &hints);
    schema_header::remove(message, schema_header::VALUE);
    data.map_err(|violation| violation_error(&violation))
}

impl Decoder for SchemaCodec {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        out.push(decode(message, self.schema()?, &message.payload.bytes())?)
    }

    fn is_packed(&self, message: &Message) -> bool {
        let schema = self.schema.as_ref();
        schema.is_ok_and(|schema| schema.expands(&message.payload.bytes()))
    }
}

impl Encoder for SchemaCodec {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        message.payload = encode(&mut message, self.schema()?)?.into();
        set_content_type(&mut message, self.media_type);
        Ok(message)
    }
}
