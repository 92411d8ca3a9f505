//! Protobuf.
//!
//! A document is JSON as Protobuf maps it: fields by their JSON names or as the file has them, bytes in base64.
//! Source: "ProtoJSON Format" and the language guides of Protocol Buffers.

mod decode;
mod encode;
mod files;
mod measure;
mod resolve;

use prost::Message as _;
use prost_reflect::MessageDescriptor;
use serde_json::Value;

use crate::{Change, Definition, Flaw, Misfit, budget::Budget};

/// Member of a document for fields that its schema does not know, in base64: written again, they are as they came.
const UNKNOWN: &str = "@unknown";

/// A message of a `.proto` file.
#[derive(Debug)]
pub(crate) struct Protobuf {
    message: MessageDescriptor,
    /// Whether its files define `google.protobuf.Any`.
    has_any: bool,
}

impl Protobuf {
    pub(crate) fn compile(definition: &Definition) -> Result<Self, Flaw> {
        let (pool, file) = files::compile(&definition.text, &definition.references)?;
        let found = match &definition.message {
            Some(name) => pool.get_message_by_name(name),
            None => file.messages().next(),
        };
        let message = found.ok_or_else(|| {
            let known = file
                .messages()
                .map(|message| message.full_name().to_owned());
            let known = known.collect::<Vec<_>>().join("`, `");
            Flaw::new(match &definition.message {
                Some(name) => format!("has no message `{name}`; there are `{known}`"),
                None => "has no message".to_owned(),
            })
        })?;
        let has_any = pool.get_message_by_name(measure::ANY).is_some();
        Ok(Self { message, has_any })
    }

    /// Returns the message at a place in the file: its number, then those of messages within each other.
    pub(crate) fn at(&self, path: &[usize]) -> Option<Self> {
        let (first, rest) = path.split_first()?;
        let message = self.message.parent_file().messages().nth(*first);
        let message = rest
            .iter()
            .fold(message, |message, at| message?.child_messages().nth(*at));
        Some(Self {
            message: message?,
            has_any: self.has_any,
        })
    }

    /// Returns the place of the message in its file.
    pub(crate) fn path(&self) -> Vec<usize> {
        // Between them stands what each number counts.
        let numbers = self.message.path().iter().skip(1).step_by(2);
        numbers
            .map(|number| usize::try_from(*number).unwrap_or_default())
            .collect()
    }

    /// Writes a document as Protobuf's binary data.
    ///
    /// # Errors
    /// The first place that does not fit.
    pub(crate) fn encode(&self, document: &Value, out: &mut Vec<u8>) -> Result<(), Misfit> {
        let message = encode::message(&self.message, document, 0)?;
        out.extend(message.encode_to_vec());
        Ok(())
    }

    /// Reads Protobuf's binary data.
    ///
    /// # Errors
    /// It is no such message.
    pub(crate) fn decode(&self, data: &[u8]) -> Result<Value, Misfit> {
        let mut budget = Budget::document();
        let message = measure::decode_within(&self.message, data, 0, &mut budget)?;
        if self.has_any {
            measure::charge_any(&message, 0, &mut budget)?;
        }
        decode::document(&message, 0)
    }

    /// Returns whether the data decodes to far more than its size.
    pub(crate) fn expands(&self, data: &[u8]) -> bool {
        let mut budget = Budget::proportional(data);
        let measured = measure::charge(&self.message, data, 0, &mut budget);
        measured.is_err_and(|misfit| misfit.is_too_large())
    }

    pub(crate) fn lost_from(&self, written: &Self) -> Vec<Change> {
        resolve::lost(&self.message, &written.message)
    }
}

#[cfg(test)]
mod tests;
