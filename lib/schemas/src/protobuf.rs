//! Protobuf.
//!
//! Documents follow Protobuf's JSON mapping: fields use their JSON names or their names in the
//! `.proto` file, and bytes are base64-encoded. Source: "ProtoJSON Format" and the language guides
//! of Protocol Buffers.

mod any;
mod built_in;
mod columns;
mod decode;
mod encode;
mod files;
mod measure;
mod resolve;

use std::sync::{Arc, OnceLock};

use hermod_sdk::{RowOrigin, RowSchema};
use prost::Message as _;
use prost_reflect::MessageDescriptor;
use serde_json::Value;

use crate::{
    BreakingChange, InvalidSchemaError, SchemaDefinition, SchemaViolation, budget::DecodeBudget,
};

/// Document key that holds unknown fields, base64-encoded, so that they survive re-encoding
/// unchanged.
const UNKNOWN_FIELDS_KEY: &str = "@unknown";

/// A compiled message type from a `.proto` file.
#[derive(Debug)]
pub(crate) struct CompiledProtobufSchema {
    message: MessageDescriptor,
    /// Whether its files define `google.protobuf.Any`.
    has_any: bool,
    row_schema: OnceLock<Option<Arc<RowSchema>>>,
}

impl CompiledProtobufSchema {
    pub(crate) fn compile(definition: &SchemaDefinition) -> Result<Self, InvalidSchemaError> {
        let (pool, file) = files::compile(&definition.text, &definition.references)?;
        let selected = match &definition.message {
            Some(name) => pool.get_message_by_name(name),
            None => file.messages().next(),
        };
        let message = selected.ok_or_else(|| {
            let available = file
                .messages()
                .map(|message| message.full_name().to_owned());
            let available = available.collect::<Vec<_>>().join("`, `");
            InvalidSchemaError::new(match &definition.message {
                Some(name) => {
                    format!("does not define the message `{name}`; it defines `{available}`")
                }
                None => "does not define any message".to_owned(),
            })
        })?;
        let has_any = pool.get_message_by_name(any::NAME).is_some();
        Ok(Self {
            message,
            has_any,
            row_schema: OnceLock::new(),
        })
    }

    /// Returns the message's fields as columns.
    pub(crate) fn row_schema(&self) -> Option<&Arc<RowSchema>> {
        let describe = || {
            columns::columns(&self.message)
                .map(|columns| RowSchema::with_origin(columns, RowOrigin::RECORD))
        };
        self.row_schema.get_or_init(describe).as_ref()
    }

    /// Returns the message type at an index path: a top-level index followed by the indexes of
    /// nested messages.
    pub(crate) fn message_at(&self, path: &[usize]) -> Option<Self> {
        let (first, rest) = path.split_first()?;
        let message = self.message.parent_file().messages().nth(*first);
        let message = rest.iter().fold(message, |message, index| {
            message?.child_messages().nth(*index)
        });
        Some(Self {
            message: message?,
            has_any: self.has_any,
            row_schema: OnceLock::new(),
        })
    }

    /// Returns the index path of the message type in its file.
    pub(crate) fn path(&self) -> Vec<usize> {
        // The descriptor path alternates between field numbers and indexes.
        let numbers = self.message.path().iter().skip(1).step_by(2);
        numbers
            .map(|number| usize::try_from(*number).unwrap_or_default())
            .collect()
    }

    /// Encodes a document as Protobuf binary data.
    ///
    /// # Errors
    /// Returns the first schema violation.
    pub(crate) fn encode(
        &self,
        document: &Value,
        out: &mut Vec<u8>,
    ) -> Result<(), SchemaViolation> {
        let message = encode::message(&self.message, document, 0)?;
        out.extend(message.encode_to_vec());
        Ok(())
    }

    pub(crate) fn check(&self, document: &Value, omitted: &[&str]) -> Result<(), SchemaViolation> {
        encode::partial_message(&self.message, document, 0, omitted).map(drop)
    }

    /// Decodes Protobuf binary data.
    ///
    /// # Errors
    /// Fails if the data is not a valid message of this type.
    pub(crate) fn decode(&self, data: &[u8]) -> Result<Value, SchemaViolation> {
        let mut budget = DecodeBudget::document();
        let message = measure::decode_within(&self.message, data, 0, &mut budget)?;
        if self.has_any {
            measure::charge_any(&message, 0, &mut budget)?;
        }
        decode::document(&message, 0)
    }

    /// Returns whether the data decodes to far more than its size.
    pub(crate) fn expands(&self, data: &[u8]) -> bool {
        let mut budget = DecodeBudget::proportional(data);
        let measured = measure::charge(&self.message, data, 0, &mut budget);
        measured.is_err_and(|violation| violation.is_too_large())
    }

    pub(crate) fn breaking_changes_from(&self, writer: &Self) -> Vec<BreakingChange> {
        resolve::breaking_changes(&self.message, &writer.message)
    }
}

#[cfg(test)]
mod tests;
