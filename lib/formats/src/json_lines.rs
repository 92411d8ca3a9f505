//! The `json_lines` format: one message per JSON value in the text.

use std::sync::Arc;

use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, OutputFormat, TransformError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::{Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::set_content_type,
    records::{
        RecordFormat,
        detected::JsonLayout,
        options::{self, RecordOptions},
        whole::BufferedRecordReader,
    },
};

pub(crate) const FORMAT: Format = Format::new(
    "json_lines",
    "JSON Lines",
    "JSON values that are newline-delimited (NDJSON), concatenated, or in an array.",
)
.decodes::<JsonLinesDecoding>()
.encodes::<JsonLinesEncoding>();

/// Configuration for decoding the `json_lines` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JsonLinesDecoding {
    /// How the values are laid out in the text. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub json_layout: Option<JsonLayout>,
    /// The character encoding of the text, as a WHATWG label. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

impl ConnectorConfig for JsonLinesDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
    }

    fn example() -> Value {
        json!({})
    }
}

impl DecoderConfig for JsonLinesDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        Arc::new(self)
    }
}

impl Decoder for JsonLinesDecoding {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let options = RecordOptions {
            json_layout: self.json_layout,
            encoding: self.encoding.as_deref().and_then(options::encoding),
            ..RecordOptions::unset(RecordFormat::Ndjson)
        };
        let bytes = message.payload.bytes();
        let values = BufferedRecordReader::open(&bytes, options, None);
        let values =
            values.map_err(|detection_error| TransformError::new(detection_error.brief()))?;
        for value in values {
            let error = serde_json::from_slice::<IgnoredAny>(&value.made.payload).err();
            let mut decoded = Message {
                payload: value.made.payload.into(),
                ..message.clone()
            };
            set_content_type(&mut decoded, "application/json");
            match error {
                None if value.made.is_damaged => {
                    let line = value.line;
                    let reason = format!(
                        "line {line}: a string is not valid UTF-8. Set `encoding` if the text \
                         uses another encoding"
                    );
                    out.push_malformed(decoded, reason)?;
                }
                None => out.push(decoded)?,
                Some(error) => {
                    let line = value.line + error.line().saturating_sub(1);
                    let cause = error.to_string();
                    let cause = cause.split(" at line ").next().unwrap_or_default();
                    out.push_malformed(decoded, format!("line {line}: invalid JSON: {cause}"))?;
                }
            }
        }
        Ok(())
    }
}

/// Configuration for encoding the `json_lines` format. Each message becomes one line of JSON,
/// without a line terminator.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JsonLinesEncoding {}

impl ConnectorConfig for JsonLinesEncoding {
    fn example() -> Value {
        json!({})
    }
}

impl EncoderConfig for JsonLinesEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

impl Encoder for JsonLinesEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let bytes = message.payload.bytes();
        if str::from_utf8(&bytes).is_err() || serde_json::from_slice::<IgnoredAny>(&bytes).is_err()
        {
            return Err(TransformError::new("payload is not JSON"));
        }
        let line = OutputFormat::Payload.line(&message);
        message.payload = line
            .map_err(|error| TransformError::new(error.to_string()))?
            .into();
        set_content_type(&mut message, "application/json");
        Ok(message)
    }
}
