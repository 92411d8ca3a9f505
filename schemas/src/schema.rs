//! A schema that was read.

use serde_json::Value;

use crate::{
    Change, Definition, Flaw, Misfit, SchemaKind, avro::Avro, json::Json, protobuf::Protobuf,
};

/// A schema that documents can be held against.
#[derive(Debug)]
pub struct Schema(Compiled);

#[derive(Debug)]
enum Compiled {
    Json(Json),
    Avro(Avro),
    Protobuf(Protobuf),
}

impl Schema {
    /// Reads a definition.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn compile(definition: &Definition) -> Result<Self, Flaw> {
        definition.check_size()?;
        Ok(Self(match definition.kind {
            SchemaKind::Json => Compiled::Json(Json::compile(definition)?),
            SchemaKind::Avro => Compiled::Avro(Avro::compile(definition)?),
            SchemaKind::Protobuf => Compiled::Protobuf(Protobuf::compile(definition)?),
        }))
    }

    /// Returns what it is written in.
    pub fn kind(&self) -> SchemaKind {
        match self.0 {
            Compiled::Json(_) => SchemaKind::Json,
            Compiled::Avro(_) => SchemaKind::Avro,
            Compiled::Protobuf(_) => SchemaKind::Protobuf,
        }
    }

    /// Returns the schema of another message of the same `.proto` file: by its number there, and those of messages within each other.
    pub fn message_at(&self, path: &[usize]) -> Option<Self> {
        match &self.0 {
            Compiled::Protobuf(schema) => schema
                .at(path)
                .map(|schema| Self(Compiled::Protobuf(schema))),
            Compiled::Json(_) | Compiled::Avro(_) => None,
        }
    }

    /// Returns the place of a Protobuf message in its file; nothing for others.
    pub fn message_path(&self) -> Option<Vec<usize>> {
        match &self.0 {
            Compiled::Protobuf(schema) => Some(schema.path()),
            Compiled::Json(_) | Compiled::Avro(_) => None,
        }
    }

    /// Returns where a document does not fit, if anywhere.
    ///
    /// Avro and Protobuf name all fields that there are: one that they do not know is a misfit, for whoever writes the document in
    /// them would lose it.
    pub fn misfit(&self, document: &Value) -> Option<Misfit> {
        match &self.0 {
            Compiled::Json(schema) => schema.misfit(document),
            Compiled::Avro(schema) => schema.encode(document, &mut Vec::new()).err(),
            Compiled::Protobuf(schema) => schema.encode(document, &mut Vec::new()).err(),
        }
    }

    /// Writes a document in the binary form of Avro or Protobuf, without a header, or as JSON.
    ///
    /// # Errors
    /// Where it does not fit.
    pub fn encode(&self, document: &Value) -> Result<Vec<u8>, Misfit> {
        let mut data = Vec::new();
        match &self.0 {
            Compiled::Avro(schema) => schema.encode(document, &mut data)?,
            Compiled::Protobuf(schema) => schema.encode(document, &mut data)?,
            Compiled::Json(schema) => {
                schema.misfit(document).map_or(Ok(()), Err)?;
                data = document.to_string().into();
            }
        }
        Ok(data)
    }

    /// Reads what was written with this schema.
    ///
    /// # Errors
    /// What is wrong with it, and where.
    pub fn decode(&self, data: &[u8]) -> Result<Value, Misfit> {
        match &self.0 {
            Compiled::Avro(schema) => schema.decode(data),
            Compiled::Protobuf(schema) => schema.decode(data),
            Compiled::Json(schema) => {
                let mut payload = hermod_sdk::Payload::from(data.to_vec());
                let document = payload.value().map_err(|error| {
                    if error.is_too_large() {
                        Misfit::too_large("it has too many JSON values")
                    } else {
                        Misfit::new("is not JSON")
                    }
                })?;
                schema
                    .misfit(document)
                    .map_or_else(|| Ok(document.clone()), Err)
            }
        }
    }

    /// Returns whether [`decode`](Self::decode) would take far more memory than the data's size suggests.
    pub fn expands(&self, data: &[u8]) -> bool {
        match &self.0 {
            Compiled::Avro(schema) => schema.expands(data),
            Compiled::Protobuf(schema) => schema.expands(data),
            Compiled::Json(_) => false,
        }
    }

    /// Reads what was written with another schema of the same kind, as this one has it.
    ///
    /// # Errors
    /// As [`decode`](Self::decode), or the first place that this schema has no value for.
    pub fn decode_written(&self, written: &Self, data: &[u8]) -> Result<Value, Misfit> {
        match (&self.0, &written.0) {
            (Compiled::Avro(own), Compiled::Avro(written)) => {
                own.adapt(written, written.decode(data)?)
            }
            // Fields are known by their numbers, so nothing of the other one is needed.
            _ => self.decode(data),
        }
    }

    /// Returns why whoever has this schema cannot read everything that was written with another one; nothing if they can.
    pub fn lost_from(&self, written: &Self) -> Vec<Change> {
        match (&self.0, &written.0) {
            (Compiled::Json(own), Compiled::Json(written)) => own.lost_from(written),
            (Compiled::Avro(own), Compiled::Avro(written)) => own.lost_from(written),
            (Compiled::Protobuf(own), Compiled::Protobuf(written)) => own.lost_from(written),
            _ => {
                let (own, written) = (self.kind(), written.kind());
                vec![Change::new(
                    "",
                    format!("is {own} where the other is {written}"),
                )]
            }
        }
    }
}
