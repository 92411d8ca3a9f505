//! The `text` format: one message per line.

use std::sync::Arc;

use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, TransformError, get_path};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::set_content_type,
    records::{
        RecordFormat,
        csv::cell,
        encoding::detect_unambiguous,
        options::{self, RecordOptions},
        whole::BufferedRecordReader,
    },
};

pub(crate) const FORMAT: Format = Format::new("text", "Text", "Plain text, one message per line.")
    .decodes::<TextDecoding>()
    .encodes::<TextEncoding>();

/// Options for `decode` with the `text` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct TextDecoding {
    /// Wraps each line in a JSON object under this field name, for steps and sinks that require an
    /// object. By default, the payload is the line itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"line")]
    pub field: Option<String>,
    /// Whether to emit blank lines as messages.
    pub blank_lines: bool,
    /// The character encoding, as a WHATWG label. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

impl ConnectorConfig for TextDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
    }

    fn example() -> Value {
        json!({"field": "line"})
    }
}

impl DecoderConfig for TextDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        Arc::new(self)
    }
}

impl Decoder for TextDecoding {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let bytes = message.payload.bytes();
        let encoding = match &self.encoding {
            Some(name) => options::encoding(name),
            None => detect_unambiguous(&bytes),
        };
        let options = RecordOptions {
            encoding,
            ..RecordOptions::unset(RecordFormat::Raw)
        };
        let lines = BufferedRecordReader::open(&bytes, options, None);
        let lines =
            lines.map_err(|detection_error| TransformError::new(detection_error.brief()))?;
        for line in lines {
            let text = line.made.payload;
            if !self.blank_lines && text.trim_ascii().is_empty() {
                continue;
            }
            let mut decoded = message.clone();
            let text = match String::from_utf8(text) {
                Ok(text) => text,
                Err(error) => {
                    decoded.payload = error.into_bytes().into();
                    let line = line.line;
                    let reason = format!(
                        "line {line}: invalid UTF-8. Set `encoding` if the text uses a different encoding"
                    );
                    out.push_malformed(decoded, reason)?;
                    continue;
                }
            };
            if let Some(field) = &self.field {
                decoded.payload = json!({ field: text }).into();
                set_content_type(&mut decoded, "application/json");
            } else {
                decoded.payload = text.into();
                set_content_type(&mut decoded, "text/plain");
            }
            out.push(decoded)?;
        }
        Ok(())
    }
}

/// Options for `encode` with the `text` format, which writes one field of the message as plain
/// text.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TextEncoding {
    /// The dot-separated path of the field. Arrays and objects are written as JSON.
    #[schemars(length(min = 1), example = &"line")]
    pub field: String,
}

impl ConnectorConfig for TextEncoding {
    fn example() -> Value {
        json!({"field": "line"})
    }
}

impl EncoderConfig for TextEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

impl Encoder for TextEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let value = message.payload.value();
        let value = value.map_err(|error| TransformError::new(error.to_string()))?;
        let Some(text) = cell(get_path(value, &self.field), false) else {
            let reason = format!("field `{}` is missing or null", self.field);
            return Err(TransformError::new(reason));
        };
        message.payload = text.into_owned().into();
        set_content_type(&mut message, "text/plain");
        Ok(message)
    }
}
