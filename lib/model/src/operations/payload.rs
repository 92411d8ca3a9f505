//! Payloads embedded in JSON documents.

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A payload as a string. Payloads that are not valid UTF-8 are base64-encoded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Payload")]
pub struct EncodedPayload {
    /// The payload, byte for byte.
    pub payload: String,
    /// The encoding of `payload`. Absent for plain text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<PayloadTextEncoding>,
}

/// The encoding of a binary payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "Encoding")]
pub enum PayloadTextEncoding {
    /// Base64, with padding.
    Base64,
}

impl EncodedPayload {
    /// Encodes bytes as plain text if they are valid UTF-8, and as base64 otherwise.
    pub fn of(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) => Self {
                payload: text.to_owned(),
                encoding: None,
            },
            Err(_) => Self {
                payload: BASE64.encode(bytes),
                encoding: Some(PayloadTextEncoding::Base64),
            },
        }
    }

    /// Decodes the payload. Returns `None` if it is not valid for its `encoding`.
    pub fn into_bytes(self) -> Option<Bytes> {
        match self.encoding {
            None => Some(self.payload.into()),
            Some(PayloadTextEncoding::Base64) => BASE64.decode(&self.payload).ok().map(Into::into),
        }
    }
}
