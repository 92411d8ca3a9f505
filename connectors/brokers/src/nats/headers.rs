//! Converts message headers to and from NATS.
//!
//! Names may repeat, and their values keep their order. NATS supports only text values.

use std::str::FromStr as _;

use async_nats::{HeaderMap, HeaderName, HeaderValue};
use bytes::Bytes;
use hermod_sdk::{Message, MessageMetadata};

/// The header that carries the payload's media type.
const CONTENT_TYPE: &str = "Content-Type";

/// Headers with this prefix control the server, for example by purging all earlier messages.
const RESERVED_PREFIX: &str = "nats-";

/// Returns the headers to publish a message with, or the reason they cannot be sent.
pub(crate) fn encode(message: &Message) -> Result<HeaderMap, String> {
    let mut headers = HeaderMap::new();
    let mut has_type = false;
    for (name, value) in message.headers() {
        let prefix = name.get(..RESERVED_PREFIX.len());
        if prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(RESERVED_PREFIX)) {
            continue;
        }
        has_type |= name.eq_ignore_ascii_case(CONTENT_TYPE);
        append(&mut headers, name, std::str::from_utf8(value).ok())?;
    }
    let media_type = message.metadata.get(MessageMetadata::CONTENT_TYPE);
    if let Some(media_type) = media_type.filter(|_| !has_type) {
        append(&mut headers, CONTENT_TYPE, Some(media_type))?;
    }
    Ok(headers)
}

fn append(headers: &mut HeaderMap, name: &str, value: Option<&str>) -> Result<(), String> {
    let header_name = HeaderName::from_str(name);
    let header_name =
        header_name.map_err(|_| format!("`{name}` is not a valid NATS header name"))?;
    let value = value.and_then(|value| HeaderValue::from_str(value).ok());
    let value = value
        .ok_or_else(|| format!("header `{name}` is not a single line of text, as NATS requires"))?;
    headers.append(header_name, value);
    Ok(())
}

/// Adds received headers to a message, sorted by name.
pub(crate) fn apply(mut message: Message, headers: &HeaderMap) -> Message {
    let sorted = headers
        .iter()
        .map(|(name, values)| (name.to_string(), values));
    let mut sorted: Vec<_> = sorted.collect();
    // The library does not preserve the order of different names, so sort them for a deterministic
    // result.
    sorted.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
    for (name, values) in sorted {
        for value in values {
            let value = value.as_str();
            if name.eq_ignore_ascii_case(CONTENT_TYPE) {
                message
                    .metadata
                    .set(MessageMetadata::CONTENT_TYPE, value.to_owned());
            }
            message = message.with_header(name.clone(), Bytes::copy_from_slice(value.as_bytes()));
        }
    }
    message
}
