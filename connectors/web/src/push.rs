//! Push sources and their shared handling of paths, bodies, API keys and client-supplied message
//! IDs.

pub(crate) mod api_key;
mod body;
mod graphql;
mod grpc;
mod key;
mod raw_json;
mod verified;
mod webhook;

use hermod_sdk::{ConfigProblems, PushRejection, PushRejectionKind, Text};
use http::{HeaderMap, HeaderName};

use body::{PushBody, check_nesting};

pub use graphql::{GraphqlConfig, GraphqlSource};
pub use grpc::{GrpcConfig, GrpcSource};
pub use webhook::{
    WebhookAuthentication, WebhookConfig, WebhookEndpoint, WebhookOptions, WebhookProvider,
};

/// Maximum length of a message ID, in bytes. IDs appear in logs, keys and columns.
const ID_BYTES_MAX: usize = 255;

/// Default body size limit.
const fn default_body_bytes_max() -> usize {
    1 << 20
}

/// Default name of the header that carries the message ID.
fn default_id_header() -> String {
    "Idempotency-Key".to_owned()
}

/// Validates a path.
fn check_path(path: &str, problems: &mut ConfigProblems) {
    let is_valid_segment = |segment: &str| {
        !matches!(segment, "" | "." | "..")
            && segment.bytes().all(|byte| {
                byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~')
            })
    };
    if !path.split('/').all(is_valid_segment) {
        problems.add(
            "/path",
            "must consist of segments of letters, digits, `-`, `_`, `.` and `~`, separated by `/`",
        );
    }
}

/// Validates a header name.
fn check_header(pointer: &str, name: Option<&String>, problems: &mut ConfigProblems) {
    if name.is_some_and(|name| HeaderName::try_from(name).is_err()) {
        problems.add(pointer, "is not a valid header name");
    }
}

/// Reads the message ID from a header. Returns an empty ID if the header is absent; the engine then
/// generates one and counts the message as having no client-supplied ID.
///
/// # Errors
/// Returns a [`PushRejection`] if the header is not a valid ID.
fn message_id(headers: &HeaderMap, name: &str) -> Result<Text, PushRejection> {
    let Some(value) = headers.get(name) else {
        return Ok(Text::new());
    };
    let invalid = |problem| malformed(format!("`{name}` {problem}"));
    let text = value
        .to_str()
        .map_err(|_| invalid("contains characters other than visible ASCII"))?
        .trim();
    // The header is specified as a quoted string, but most clients omit the quotes.
    let text = text
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .unwrap_or(text);
    match text.len() {
        0 => Err(invalid("is empty")),
        1..=ID_BYTES_MAX => Ok(Text::from(text)),
        _ => Err(invalid("is longer than 255 bytes")),
    }
}

fn malformed(message: impl Into<String>) -> PushRejection {
    PushRejection::new(PushRejectionKind::Malformed, message)
}

#[cfg(test)]
mod memory_tests;
