//! The `avro` format: Avro binary encoding without a header, and container files.

use std::sync::Arc;

use hermod_schemas::{SchemaDefinition, SchemaKind};
use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, TransformError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    records::container::{self, ContainerReader},
    schema_codec::{self, SchemaCodec},
};

const MEDIA_TYPE: &str = "avro/binary";

pub(crate) const FORMAT: Format = Format::new(
    "avro",
    "Avro",
    "Avro binary encoding without a header. Container files can also be decoded. Numbers keep their precision; dates and times become strings.",
)
.decodes::<AvroDecoding>()
.encodes::<AvroEncoding>();

/// Configuration for decoding the `avro` format.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AvroDecoding {
    /// The Avro schema that the data was written with, as JSON text or an object. Container files
    /// are read with their own schema and need none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(min = 1))]
    pub schema: String,
}

/// Configuration for encoding the `avro` format.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AvroEncoding {
    /// The Avro schema to encode messages with, as JSON text or an object. A message that does not
    /// match it becomes a dead letter.
    #[schemars(length(min = 1))]
    pub schema: String,
}

fn definition(schema: &str) -> SchemaDefinition {
    SchemaDefinition::new(SchemaKind::Avro, schema)
}

fn example() -> Value {
    let fields = json!([{"name": "id", "type": "long"}]);
    json!({"schema": json!({"type": "record", "name": "Order", "fields": fields}).to_string()})
}

impl ConnectorConfig for AvroDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if !self.schema.is_empty() {
            schema_codec::check(&definition(&self.schema), problems);
        }
    }

    fn example() -> Value {
        example()
    }
}

impl ConnectorConfig for AvroEncoding {
    fn check(&self, problems: &mut ConfigProblems) {
        schema_codec::check(&definition(&self.schema), problems);
    }

    fn example() -> Value {
        example()
    }
}

impl DecoderConfig for AvroDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        let headerless = (!self.schema.is_empty())
            .then(|| SchemaCodec::new(&definition(&self.schema), MEDIA_TYPE));
        Arc::new(AvroPayloadDecoder { headerless })
    }
}

impl EncoderConfig for AvroEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        SchemaCodec::new(&definition(&self.schema), MEDIA_TYPE)
    }
}

/// Decodes a container file, or a single value with the configured schema.
struct AvroPayloadDecoder {
    headerless: Option<Arc<SchemaCodec>>,
}

impl Decoder for AvroPayloadDecoder {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let data = message.payload.bytes();
        // A single value can start with the magic bytes by chance, but not with a whole header.
        match &self.headerless {
            Some(codec) if !container::has_header(&data) => return codec.decode(message, out),
            None if !data.starts_with(container::MAGIC) => {
                return Err(TransformError::new(
                    "payload is not an Avro container file. Set `schema` to decode it",
                ));
            }
            _ => {}
        }

        let mut reader = ContainerReader::default();
        reader.push(&data);
        while let Some(record) = reader
            .next_record()
            .map_err(|error| TransformError::new(format!("payload {error}")))?
        {
            out.push(schema_codec::with_typed_document(
                message,
                record,
                reader.row(),
            ))?;
        }
        if reader.is_incomplete() {
            return Err(TransformError::new(
                "payload is a truncated Avro container file",
            ));
        }
        Ok(())
    }

    fn is_packed(&self, message: &Message) -> bool {
        message
            .payload
            .head(container::MAGIC.len())
            .starts_with(container::MAGIC)
            || self
                .headerless
                .as_ref()
                .is_some_and(|codec| codec.is_packed(message))
    }
}
