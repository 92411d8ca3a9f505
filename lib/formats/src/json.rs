//! The `json` format: a single document, or the elements of an array in it.

use std::sync::Arc;

use hermod_sdk::{ConfigProblems, ConnectorConfig, Message, Payload, TransformError, get_path};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::{Value, json};

use crate::{
    Decoder, DecoderConfig, DecoderOutput, Encoder, EncoderConfig, Format,
    format::set_content_type,
    records::{
        RecordFormat,
        options::{self, RecordOptions},
        whole::text,
    },
};

pub(crate) const FORMAT: Format = Format::new(
    "json",
    "JSON",
    "A single JSON document, or each element of an array in it.",
)
.decodes::<JsonDecoding>()
.encodes::<JsonEncoding>();

/// Configuration for decoding the `json` format.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JsonDecoding {
    /// The dotted path of an array whose elements each become a message. If not set, the whole
    /// document is one message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"data.orders")]
    pub list: Option<String>,
    /// The character encoding of the text, as a WHATWG label. Detected automatically if not set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

impl ConnectorConfig for JsonDecoding {
    fn check(&self, problems: &mut ConfigProblems) {
        if let Some(name) = &self.encoding {
            options::check_encoding(name, problems);
        }
    }

    fn example() -> Value {
        json!({"list": "data.orders"})
    }
}

impl DecoderConfig for JsonDecoding {
    fn decoder(self) -> Arc<dyn Decoder> {
        Arc::new(self)
    }
}

impl Decoder for JsonDecoding {
    fn decode(&self, message: &Message, out: &mut DecoderOutput) -> Result<(), TransformError> {
        let mut decoded = normalize_text(message, self.encoding.as_deref())?;
        set_content_type(&mut decoded, "application/json");
        let Some(path) = &self.list else {
            if let Err(error) = serde_json::from_slice::<IgnoredAny>(&decoded.payload.bytes()) {
                return Err(not_json(&error));
            }
            return out.push(decoded);
        };
        let mut payload = decoded.payload.clone();
        let value = payload.value();
        let value = value.map_err(|error| TransformError::new(error.to_string()))?;
        let Some(Value::Array(items)) = get_path(value, path) else {
            let reason = format!("there is no array at `{path}`");
            return Err(TransformError::new(reason));
        };
        for item in items {
            out.push(Message {
                payload: item.clone().into(),
                ..decoded.clone()
            })?;
        }
        Ok(())
    }
}

/// Returns the message with its payload decompressed, converted to UTF-8, and stripped of framing
/// such as a byte order mark.
///
/// # Errors
/// Fails if the payload is empty or its encoding cannot be determined.
pub(crate) fn normalize_text(
    message: &Message,
    encoding: Option<&str>,
) -> Result<Message, TransformError> {
    let bytes = message.payload.bytes();
    let options = RecordOptions {
        encoding: encoding.and_then(options::encoding),
        ..RecordOptions::unset(RecordFormat::Ndjson)
    };
    let text = text(&bytes, &options).map_err(|error| TransformError::new(error.brief()))?;
    if text.trim_ascii().is_empty() {
        return Err(TransformError::new("payload is empty"));
    }
    if str::from_utf8(&text).is_err() {
        let reason = "payload is not valid UTF-8. Set `encoding` if it uses another encoding";
        return Err(TransformError::new(reason));
    }
    let mut decoded = message.clone();
    if *text != *bytes {
        decoded.payload = Payload::from(text);
    }
    Ok(decoded)
}

fn not_json(error: &serde_json::Error) -> TransformError {
    let (line, column) = (error.line(), error.column());
    TransformError::new(format!(
        "payload is not JSON (line {line}, column {column})"
    ))
}

/// Configuration for encoding the `json` format, which writes the payload as a JSON document.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JsonEncoding {
    /// Whether to pretty-print the document.
    pub pretty: bool,
}

impl ConnectorConfig for JsonEncoding {
    fn example() -> Value {
        json!({"pretty": true})
    }
}

impl EncoderConfig for JsonEncoding {
    fn encoder(self) -> Arc<dyn Encoder> {
        Arc::new(self)
    }
}

impl Encoder for JsonEncoding {
    fn encode(&self, mut message: Message) -> Result<Message, TransformError> {
        let value = message.payload.value();
        let value = value.map_err(|error| TransformError::new(error.to_string()))?;
        if self.pretty {
            let text = serde_json::to_vec_pretty(value);
            message.payload = text.map_err(|error| not_json(&error))?.into();
        }
        set_content_type(&mut message, "application/json");
        Ok(message)
    }
}
