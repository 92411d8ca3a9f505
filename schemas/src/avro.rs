//! Avro.
//!
//! Source: the specification of Apache Avro 1.12.
//!
//! A document is JSON as everywhere here: numbers with their digits, bytes in base64, days and times as text. A union stands for
//! itself, without the name of its branch.

mod adapt;
mod arena;
mod decode;
mod default;
mod encode;
mod moment;
mod resolve;

use apache_avro::Schema;
use serde_json::Value;

use crate::{Change, Definition, Flaw, Misfit, budget::Budget};
use arena::{Id, Types};

/// An Avro schema that was read.
#[derive(Debug)]
pub(crate) struct Avro {
    types: Types,
    root: Id,
    /// Whether some of its values cost far more memory than input.
    can_expand: bool,
}

impl Avro {
    pub(crate) fn compile(definition: &Definition) -> Result<Self, Flaw> {
        let references = definition.references.iter().map(|one| &*one.text);
        let (schema, others) = Schema::parse_str_with_list(&definition.text, references)
            .map_err(|error| Flaw::new(format!("is no Avro schema: {error}")))?;
        let (types, root) = Types::read(&schema, &others)?;
        let can_expand = types.can_expand();
        Ok(Self {
            types,
            root,
            can_expand,
        })
    }

    /// Writes a document as Avro's binary data, without a header.
    ///
    /// # Errors
    /// The first place that does not fit.
    pub(crate) fn encode(&self, document: &Value, out: &mut Vec<u8>) -> Result<(), Misfit> {
        encode::encode(&self.types, self.root, document, out)
    }

    /// Reads Avro's binary data, without a header, that was written with this schema.
    ///
    /// # Errors
    /// What is wrong with it, and where.
    pub(crate) fn decode(&self, data: &[u8]) -> Result<Value, Misfit> {
        decode::decode(&self.types, self.root, data, Budget::document())
    }

    /// Returns whether the data decodes to far more than its size.
    pub(crate) fn expands(&self, data: &[u8]) -> bool {
        self.can_expand
            && decode::decode(&self.types, self.root, data, Budget::proportional(data))
                .is_err_and(|misfit| misfit.is_too_large())
    }

    /// Returns a document that was written with another schema as this one has it.
    ///
    /// # Errors
    /// The first place that this one has no value for.
    pub(crate) fn adapt(&self, written: &Self, document: Value) -> Result<Value, Misfit> {
        let (own, written) = ((&self.types, self.root), (&written.types, written.root));
        adapt::adapt(own, written, document, &mut Budget::document())
    }

    pub(crate) fn lost_from(&self, written: &Self) -> Vec<Change> {
        resolve::lost((&self.types, self.root), (&written.types, written.root))
    }
}

#[cfg(test)]
mod tests;
