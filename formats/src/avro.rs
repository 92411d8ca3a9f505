//! The `avro` format: Avro binary encoding without a header.

use std::sync::Arc;

use hermod_schemas::{SchemaDefinition, SchemaKind};
use hermod_sdk::{ConfigProblems, ConnectorConfig};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    Decoder, DecoderConfig, Encoder, EncoderConfig, Format,
    schema_codec::{self, SchemaCodec},
};

const MEDIA_TYPE: &str = "avro/binary";

pub(crate) const FORMAT: Format = Format::new(
    "avro",
    "Avro",
    "Avro binary encoding without a header. Numbers keep their precision; dates and times become strings.",
)
.decodes::<AvroDecoding>()
.encodes::<AvroEncoding>();

/// Configuration for decoding the `avro` format.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AvroDecoding {
    /// The Avro schema that the data was written with, as JSON.
    #[schemars(length(min = 1))]
    pub schema: String,
}

/// Configuration for encoding the `avro` format.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct AvroEncoding {
    /// The Avro schema to encode messages with, as JSON. A message that does not match it becomes a
    /// dead letter.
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
        schema_codec::check(&definition(&self.schema), problems);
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
        SchemaCodec::new(&definition(&self.schema), MEDIA_TYPE)
    }
}

impl EncoderConfig for AvroEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        SchemaCodec::new(&definition(&self.schema), MEDIA_TYPE)
    }
}
