//! Sources that are pushed to, and what they have in common: paths, bodies, keys of senders, and the ids that they
//! give.

pub(crate) mod api_key;
mod body;
mod graphql;
mod grpc;
mod webhook;

use hermod_sdk::{Problems, Refusal, RefusalKind, Text};
use http::{HeaderMap, HeaderName};

use body::{Body, check_nesting};
pub use graphql::{GraphqlConfig, GraphqlSource};
pub use grpc::{GrpcConfig, GrpcSource};
pub use webhook::{WebhookConfig, WebhookSource};

/// Longest id, in bytes; ids stand in logs, keys and columns.
const ID_BYTES_MAX: usize = 255;

/// Body limit where none is configured.
const fn default_body_bytes_max() -> usize {
    1 << 20
}

/// Name of the header that carries the id where none is configured.
fn default_id_header() -> String {
    "Idempotency-Key".to_owned()
}

/// Adds what is wrong with a path.
fn check_path(path: &str, problems: &mut Problems) {
    let segment_fits = |segment: &str| {
        !matches!(segment, "" | "." | "..")
            && segment.bytes().all(|byte| {
                byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'~')
            })
    };
    if !path.split('/').all(segment_fits) {
        problems.add(
            "/path",
            "must be segments of letters, digits, `-`, `_`, `.` and `~`, separated by `/`",
        );
    }
}

/// Adds what is wrong with the name of a header.
fn check_header(pointer: &str, name: Option<&String>, problems: &mut Problems) {
    if name.is_some_and(|name| HeaderName::try_from(name).is_err()) {
        problems.add(pointer, "is not the name of a header");
    }
}

/// Reads the id from a header; none is empty: the engine gives a fresh one then, and counts that the sender gave none.
///
/// # Errors
/// A [`Refusal`] if the header cannot be an id.
fn id(headers: &HeaderMap, name: &str) -> Result<Text, Refusal> {
    let Some(value) = headers.get(name) else {
        return Ok(Text::new());
    };
    let malformed = |what| Refusal::new(RefusalKind::Malformed, format!("`{name}` {what}"));
    let text = value
        .to_str()
        .map_err(|_| malformed("holds other bytes than visible ASCII"))?
        .trim();
    // The header field is defined as a quoted string; most senders leave the quotes out.
    let text = text
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .unwrap_or(text);
    match text.len() {
        0 => Err(malformed("is empty")),
        1..=ID_BYTES_MAX => Ok(Text::from(text)),
        _ => Err(malformed("is longer than 255 bytes")),
    }
}
