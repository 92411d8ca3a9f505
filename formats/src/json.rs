//! Format `json`: one document, or the elements of a list in it.

use std::sync::Arc;

use hermod_sdk::{ConnectorConfig, Message, Payload, Problems, TransformError, get_path};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::{Value, json};

use crate::{
    Decoded, Decoder, DecoderConfig, Encoder, EncoderConfig, Format,
    format::label,
    records::{
        RecordFormat,
        told::{self, Told},
        whole::text,
    },
};

pub(crate) const FORMAT: Format = Format::new(
    "json",
    "JSON",
    "One JSON document, or each element of a list in it.",
)
.decodes::<JsonDecoding>()
.encodes::<JsonEncoding>();

/// Settings of `decode` with the format `json`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JsonDecoding {
    /// Dotted path of a list whose elements become a message each. Without it the document is the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"data.orders")]
    pub list: Option<String>,
    /// Encoding of the text, by its name on the web. Without it the text says.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1), example = &"windows-1252", extend("x-advanced" = true))]
    pub encoding: Option<String>,
}

impl ConnectorConfig for JsonDecoding {
    fn check(&self, problems: &mut Problems) {
        if let Some(name) = &self.encoding {
            told::check_encoding(name, problems);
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
    fn decode(&self, message: &Message, out: &mut Decoded) -> Result<(), TransformError> {
        let mut made = readable(message, self.encoding.as_deref())?;
        label(&mut made, "application/json");
        let Some(path) = &self.list else {
            if let Err(error) = serde_json::from_slice::<IgnoredAny>(&made.payload.bytes()) {
                return Err(not_json(&error));
            }
            return out.push(made);
        };
        let mut payload = made.payload.clone();
        let value = payload.value();
        let value = value.map_err(|error| TransformError::new(error.to_string()))?;
        let Some(Value::Array(items)) = get_path(value, path) else {
            let reason = format!("there is no list at `{path}`");
            return Err(TransformError::new(reason));
        };
        for item in items {
            out.push(Message {
                payload: item.clone().into(),
                ..made.clone()
            })?;
        }
        Ok(())
    }
}

/// Returns a message with its text in UTF-8, unpacked and without what programs put around it.
///
/// # Errors
/// What is unclear about it.
pub(crate) fn readable(
    message: &Message,
    encoding: Option<&str>,
) -> Result<Message, TransformError> {
    let bytes = message.payload.bytes();
    let told = Told {
        encoding: encoding.and_then(told::encoding),
        ..Told::nothing(RecordFormat::Ndjson)
    };
    let text = text(&bytes, &told).map_err(|doubt| TransformError::new(doubt.brief()))?;
    if text.trim_ascii().is_empty() {
        return Err(TransformError::new("payload is empty"));
    }
    if str::from_utf8(&text).is_err() {
        let reason = "a text in it is not UTF-8; set `encoding` if all of it has another";
        return Err(TransformError::new(reason));
    }
    let mut made = message.clone();
    if *text != *bytes {
        made.payload = Payload::from(text);
    }
    Ok(made)
}

fn not_json(error: &serde_json::Error) -> TransformError {
    let (line, column) = (error.line(), error.column());
    TransformError::new(format!(
        "payload is not JSON (line {line}, column {column})"
    ))
}

/// Settings of `encode` with the format `json`: the payload as the JSON document that it is.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct JsonEncoding {
    /// Whether it is set out over several lines, for people.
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
        label(&mut message, "application/json");
        Ok(message)
    }
}
