//! Avro schemas.
//!
//! Source: the Apache Avro 1.12 specification.
//!
//! Documents use the same JSON representation as the rest of Hermod: numbers keep their digits,
//! bytes are base64, and dates and times are strings. Union values are not wrapped in their branch
//! name.

mod adapt;
mod arena;
mod columns;
mod decode;
mod default;
mod encode;
mod resolve;
mod temporal;

use std::sync::Arc;

use apache_avro::Schema;
use hermod_sdk::RowSchema;
use serde_json::Value;

use crate::{
    BreakingChange, InvalidSchemaError, SchemaDefinition, SchemaViolation, budget::DecodeBudget,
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
            .map(|reference| &*reference.text);
        let (schema, dependencies) = Schema::parse_str_with_list(&definition.text, references)
            .map_err(|error| {
                InvalidSchemaError::new(format!("is not a valid Avro schema: {error}"))
            })?;
        let (types, root) = AvroTypeArena::build(&schema, &dependencies)?;
        let can_expand = types.can_expand();
        Ok(Self {
            row_schema: columns::columns(&types, root).map(RowSchema::new),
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
        encode::encode(&self.types, self.root, document, out)
    }

    /// Decodes headerless Avro binary data that was written with this schema.
    ///
    /// # Errors
    /// Returns the problem and its location.
    pub(crate) fn decode(&self, data: &[u8]) -> Result<Value, SchemaViolation> {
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
