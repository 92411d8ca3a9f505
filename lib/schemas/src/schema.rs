//! Compiled schemas.

use std::sync::Arc;

use hermod_sdk::RowSchema;
use serde_json::Value;

use crate::{
    BreakingChange, InvalidSchemaError, SchemaDefinition, SchemaKind, SchemaViolation,
    avro::CompiledAvroSchema, json::CompiledJsonSchema, protobuf::CompiledProtobufSchema,
};

/// A compiled schema that validates, encodes and decodes documents.
#[derive(Debug)]
pub struct Schema(CompiledSchema);

#[derive(Debug)]
enum CompiledSchema {
    Json(CompiledJsonSchema),
    Avro(CompiledAvroSchema),
    Protobuf(CompiledProtobufSchema),
}

impl Schema {
    /// Compiles a definition.
    ///
    /// # Errors
    /// Fails if the definition is invalid or exceeds the size limits.
    pub fn compile(definition: &SchemaDefinition) -> Result<Self, InvalidSchemaError> {
        definition.check_size()?;
        Ok(Self(match definition.kind {
            SchemaKind::Json => CompiledSchema::Json(CompiledJsonSchema::compile(definition)?),
            SchemaKind::Avro => CompiledSchema::Avro(CompiledAvroSchema::compile(definition)?),
            SchemaKind::Protobuf => {
                CompiledSchema::Protobuf(CompiledProtobufSchema::compile(definition)?)
            }
        }))
    }

    pub(crate) fn as_avro(&self) -> Option<&CompiledAvroSchema> {
        match &self.0 {
            CompiledSchema::Avro(schema) => Some(schema),
            CompiledSchema::Json(_) | CompiledSchema::Protobuf(_) => None,
        }
    }

    /// Returns the schema language.
    pub fn kind(&self) -> SchemaKind {
        match self.0 {
            CompiledSchema::Json(_) => SchemaKind::Json,
            CompiledSchema::Avro(_) => SchemaKind::Avro,
            CompiledSchema::Protobuf(_) => SchemaKind::Protobuf,
        }
    }

    /// Returns the types of the fields in a decoded Avro record or Protobuf message. `None` for
    /// other schemas.
    pub fn row_schema(&self) -> Option<&Arc<RowSchema>> {
        match &self.0 {
            CompiledSchema::Avro(schema) => schema.row_schema.as_ref(),
            CompiledSchema::Protobuf(schema) => schema.row_schema(),
            CompiledSchema::Json(_) => None,
        }
    }

    /// Returns the schema of another message in the same `.proto` file, given its top-level index
    /// followed by the indexes of nested messages.
    pub fn message_at(&self, path: &[usize]) -> Option<Self> {
        match &self.0 {
            CompiledSchema::Protobuf(schema) => schema
                .message_at(path)
                .map(|schema| Self(CompiledSchema::Protobuf(schema))),
            CompiledSchema::Json(_) | CompiledSchema::Avro(_) => None,
        }
    }

    /// Returns the index path of a Protobuf message in its file, or `None` for other schema kinds.
    pub fn message_path(&self) -> Option<Vec<usize>> {
        match &self.0 {
            CompiledSchema::Protobuf(schema) => Some(schema.path()),
            CompiledSchema::Json(_) | CompiledSchema::Avro(_) => None,
        }
    }

    /// Returns the document's first schema violation, if any.
    ///
    /// For Avro and Protobuf, a field that is not in the schema is a violation, because encoding
    /// the document would drop it.
    pub fn find_violation(&self, document: &Value) -> Option<SchemaViolation> {
        self.find_partial_violation(document, &[])
    }

    /// Like [`find_violation`](Self::find_violation), for a document that leaves out some top-level
    /// fields although they have values, as an update does with those that are unchanged.
    pub fn find_partial_violation(
        &self,
        document: &Value,
        omitted: &[&str],
    ) -> Option<SchemaViolation> {
        match &self.0 {
            CompiledSchema::Json(schema) => schema.find_violation(document, omitted),
            CompiledSchema::Avro(schema) => schema.check(document, omitted).err(),
            CompiledSchema::Protobuf(schema) => schema.check(document, omitted).err(),
        }
    }

    /// Encodes a document as Avro or Protobuf binary data, without a header, or as JSON.
    ///
    /// # Errors
    /// Returns the first schema violation.
    pub fn encode(&self, document: &Value) -> Result<Vec<u8>, SchemaViolation> {
        let mut data = Vec::new();
        match &self.0 {
            CompiledSchema::Avro(schema) => schema.encode(document, &mut data)?,
            CompiledSchema::Protobuf(schema) => schema.encode(document, &mut data)?,
            CompiledSchema::Json(schema) => {
                schema.find_violation(document, &[]).map_or(Ok(()), Err)?;
                data = document.to_string().into();
            }
        }
        Ok(data)
    }

    /// Decodes data that was written with this schema.
    ///
    /// # Errors
    /// Fails if the data is malformed, too large or violates the schema.
    pub fn decode(&self, data: &[u8]) -> Result<Value, SchemaViolation> {
        match &self.0 {
            CompiledSchema::Avro(schema) => Ok(schema.decode(data)?.document),
            CompiledSchema::Protobuf(schema) => schema.decode(data),
            CompiledSchema::Json(schema) => {
                let mut payload = hermod_sdk::Payload::from(data.to_vec());
                let document = payload.value().map_err(|error| {
                    if error.is_too_large() {
                        SchemaViolation::too_large("it has too many JSON values")
                    } else {
                        SchemaViolation::new("is not valid JSON")
                    }
                })?;
                schema
                    .find_violation(document, &[])
                    .map_or_else(|| Ok(document.clone()), Err)
            }
        }
    }

    /// Returns whether [`decode`](Self::decode) would take far more memory than the data's size suggests.
    pub fn expands(&self, data: &[u8]) -> bool {
        match &self.0 {
            CompiledSchema::Avro(schema) => schema.expands(data),
            CompiledSchema::Protobuf(schema) => schema.expands(data),
            CompiledSchema::Json(_) => false,
        }
    }

    /// Decodes data that was written with another schema of the same kind, and resolves it to this
    /// schema.
    ///
    /// # Errors
    /// Fails like [`decode`](Self::decode), or at the first value that this schema cannot
    /// represent.
    pub fn decode_written(&self, writer: &Self, data: &[u8]) -> Result<Value, SchemaViolation> {
        match (&self.0, &writer.0) {
            (CompiledSchema::Avro(reader), CompiledSchema::Avro(writer)) => {
                reader.adapt(writer, writer.decode(data)?.document)
            }
            // Protobuf fields are identified by number, so the writer schema is not needed.
            _ => self.decode(data),
        }
    }

    /// Returns the changes that prevent this schema from reading all data written with another
    /// schema. Empty if they are compatible.
    pub fn breaking_changes_from(&self, writer: &Self) -> Vec<BreakingChange> {
        match (&self.0, &writer.0) {
            (CompiledSchema::Json(reader), CompiledSchema::Json(writer)) => {
                reader.breaking_changes_from(writer)
            }
            (CompiledSchema::Avro(reader), CompiledSchema::Avro(writer)) => {
                reader.breaking_changes_from(writer)
            }
            (CompiledSchema::Protobuf(reader), CompiledSchema::Protobuf(writer)) => {
                reader.breaking_changes_from(writer)
            }
            _ => {
                let (reader, writer) = (self.kind(), writer.kind());
                vec![BreakingChange::new(
                    "",
                    format!("is of type {reader}, but the writer schema is of type {writer}"),
                )]
            }
        }
    }
}
