//! Avro schemas.
//!
//! Source: the Apache Avro 1.12 specification.
//!
//! Documents use the same JSON representation as the rest of Hermod: numbers keep their digits,
//! bytes are base64, and dates and times are strings. [`union`] describes how a value keeps its
//! branch.

mod adapt;
mod arena;
mod columns;
mod decode;
mod default;
mod encode;
mod lenient;
mod resolve;
mod temporal;
mod union;

use std::sync::Arc;

use apache_avro::Schema;
use hermod_sdk::{RowOrigin, RowSchema};
use serde_json::Value;

use crate::{
    BreakingChange, InvalidSchemaError, SchemaDefinition, SchemaViolation, budget::DecodeBudget,
    type_hints::HintedDocument,
};
use arena::{AvroTypeArena, AvroTypeId};

/// A compiled Avro schema.
#[derive(Debug)]
pub(crate) struct CompiledAvroSchema {
    types: AvroTypeArena,
    root: AvroTypeId,
    /// Whether some values take far more memory than their encoded size.
    can_expand: bool,
    pub(crate) row_schema: Option<Arc<RowSchema>>,
}

impl CompiledAvroSchema {
    pub(crate) fn compile(definition: &SchemaDefinition) -> Result<Self, InvalidSchemaError> {
        let references = definition
            .references
            .iter()
            .map(|reference| lenient::prepare(&reference.text));
        let text = lenient::prepare(&definition.text);
        let (schema, dependencies) =
            Schema::parse_str_with_list(&text, references).map_err(|error| {
                InvalidSchemaError::new(format!("is not a valid Avro schema: {error}"))
            })?;
        let (mut types, root) = AvroTypeArena::build(&schema, &dependencies)?;
        types.retain_defaults(|types, id, value| {
            default::to_document_value(types, id, value).is_some()
        });
        let can_expand = types.can_expand();
        Ok(Self {
            row_schema: columns::columns(&types, root)
                .map(|columns| RowSchema::with_origin(columns, RowOrigin::RECORD)),
            types,
            root,
            can_expand,
        })
    }

    /// Encodes a document as Avro binary data, without a header.
    ///
    /// # Errors
    /// Returns the first schema violation.
    pub(crate) fn encode(
        &self,
        document: &Value,
        out: &mut Vec<u8>,
    ) -> Result<(), SchemaViolation> {
        encode::encode(&self.types, self.root, document, &Value::Null, out)
    }

    pub(crate) fn check(&self, document: &Value, omitted: &[&str]) -> Result<(), SchemaViolation> {
        encode::check(&self.types, self.root, document, omitted)
    }

    /// Encodes a document, preferring the union branches that `hints` names.
    pub(crate) fn encode_with_hints(
        &self,
        document: &Value,
        hints: &Value,
    ) -> Result<Vec<u8>, SchemaViolation> {
        let mut data = Vec::new();
        encode::encode(&self.types, self.root, document, hints, &mut data)?;
        Ok(data)
    }

    /// Decodes the value at the start of `data`, and advances `data` past it.
    pub(crate) fn decode_next(&self, data: &mut &[u8]) -> Result<HintedDocument, SchemaViolation> {
        decode::decode_next(&self.types, self.root, data, DecodeBudget::document())
    }

    /// Decodes headerless Avro binary data that was written with this schema.
    ///
    /// # Errors
    /// Returns the problem and its location.
    pub(crate) fn decode(&self, data: &[u8]) -> Result<HintedDocument, SchemaViolation> {
        decode::decode(&self.types, self.root, data, DecodeBudget::document())
    }

    /// Returns whether the data decodes to far more than its size.
    pub(crate) fn expands(&self, data: &[u8]) -> bool {
        self.can_expand
            && decode::decode(
                &self.types,
                self.root,
                data,
                DecodeBudget::proportional(data),
            )
            .is_err_and(|violation| violation.is_too_large())
    }

    /// Converts a document written with another schema to this one.
    ///
    /// # Errors
    /// Returns the first location for which this schema has no value.
    pub(crate) fn adapt(&self, writer: &Self, document: Value) -> Result<Value, SchemaViolation> {
        let (reader, writer) = ((&self.types, self.root), (&writer.types, writer.root));
        adapt::adapt(reader, writer, document, &mut DecodeBudget::document())
    }

    pub(crate) fn breaking_changes_from(&self, writer: &Self) -> Vec<BreakingChange> {
        resolve::breaking_changes((&self.types, self.root), (&writer.types, writer.root))
    }
}

#[cfg(test)]
mod tests;
