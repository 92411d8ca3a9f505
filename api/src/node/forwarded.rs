//! The request and response types for forwarding between nodes.

use std::{fmt, time::Duration};

use axum::body::Body;
use bytes::Bytes;
use hermod_sdk::PushProtocol;
use hyper::{
    HeaderMap, Response, StatusCode,
    header::{
        ALLOW, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, EXPECT, HeaderName, HeaderValue,
        RETRY_AFTER, TE, TRAILER, TRANSFER_ENCODING, UPGRADE,
    },
};
use serde::{Deserialize, Serialize};

use crate::http::problem::build_response;

/// Maximum size of a relayed response. Hermod's own responses are far smaller.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Headers that apply to a single connection and are not forwarded.
const HOP_BY_HOP_HEADERS: [HeaderName; 9] = [
    CONNECTION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    CONTENT_LENGTH,
    EXPECT,
    TE,
    TRAILER,
    TRANSFER_ENCODING,
    UPGRADE,
];

/// Response headers that are relayed to the client.
const RELAYED_RESPONSE_HEADERS: [HeaderName; 6] = [
    CONTENT_TYPE,
    RETRY_AFTER,
    ALLOW,
    HeaderName::from_static("x-content-type-options"),
    HeaderName::from_static("webhook-allowed-origin"),
    HeaderName::from_static("webhook-allowed-rate"),
];

/// A push request being forwarded to the node that runs its source. It is sent verbatim, because
/// signatures cover the raw body.
///
/// `Debug` omits the headers and body, which may contain secrets (I10).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardedRequest {
    /// The source's protocol.
    #[serde(with = "PushProtocolDef")]
    pub protocol: PushProtocol,
    /// Decoded source path.
    pub path: String,
    /// HTTP method.
    pub method: String,
    /// Query string, without the leading `?`.
    pub query: String,
    /// HTTP headers or gRPC metadata, in their original order, without hop-by-hop headers.
    pub headers: Vec<(String, Bytes)>,
    /// The HTTP body or encoded gRPC message, at most 16 MiB.
    pub body: Bytes,
    /// Time left to respond, in milliseconds. Relative to receipt, because node clocks may differ.
    pub deadline_ms: u64,
}

/// The response from the node that runs the source.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardedResponse {
    /// HTTP status, regardless of the protocol.
    pub status: u16,
    /// `content-type`, plus `retry-after` and `allow` if applicable.
    pub headers: Vec<(String, Bytes)>,
    /// The body, in the protocol's format. gRPC uses the webhook format.
    pub body: Bytes,
}

/// The outcome of forwarding a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForwardOutcome {
    /// The owning node responded.
    Answer(ForwardedResponse),
    /// No workflow has such a source.
    Nobody,
    /// The source exists, but its owner is currently unknown. Nothing was sent.
    OwnerUnknown {
        /// How long to wait before retrying.
        retry_after: Duration,
    },
    /// The owning node is unreachable. Nothing was sent.
    OwnerUnreachable,
    /// The request was sent but no response arrived, so the messages may have been stored.
    OutcomeUnknown,
}

/// Wire encoding of the protocol between nodes. Variants are encoded by index, so their order must
/// never change.
#[derive(Serialize, Deserialize)]
#[serde(remote = "PushProtocol")]
enum PushProtocolDef {
    Webhook,
    Graphql,
    Grpc,
}

impl fmt::Debug for ForwardedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ForwardedRequest")
            .field("protocol", &self.protocol)
            .field("path", &self.path)
            .field("bytes", &self.body.len())
            .field("deadline_ms", &self.deadline_ms)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for ForwardedResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ForwardedResponse")
            .field("status", &self.status)
            .field("bytes", &self.body.len())
            .finish_non_exhaustive()
    }
}

impl ForwardedResponse {
    pub(crate) async fn from_response(response: Response<Body>) -> Self {
        let (head, body) = response.into_parts();
        let headers = RELAYED_RESPONSE_HEADERS
            .iter()
            .filter_map(|name| {
                let value = head.headers.get(name)?;
                let value = Bytes::copy_from_slice(value.as_bytes());
                Some((name.as_str().to_owned(), value))
            })
            .collect();
        // The body is our own, so it is short and already in memory.
        let body = axum::body::to_bytes(body, MAX_RESPONSE_BYTES).await;
        Self {
            status: head.status.as_u16(),
            headers,
            body: body.unwrap_or_default(),
        }
    }

    /// Returns the value of a header.
    pub(crate) fn header(&self, name: &HeaderName) -> Option<HeaderValue> {
        let (_, value) = self
            .headers
            .iter()
            .find(|(header_name, _)| header_name == name.as_str())?;
        HeaderValue::from_maybe_shared(value.clone()).ok()
    }

    /// Converts to the response for the client. Returns `None` if the status is invalid.
    pub(crate) fn into_response(self) -> Option<Response<Body>> {
        let status = StatusCode::from_u16(self.status).ok()?;
        // Push endpoints only ever return 200 or an error status.
        let is_expected = status == StatusCode::OK || status.as_u16() >= 400;
        if !is_expected {
            return None;
        }
        let values = RELAYED_RESPONSE_HEADERS.map(|name| (self.header(&name), name));
        let mut response = build_response(status, "application/json", self.body);
        for (value, name) in values {
            if let Some(value) = value {
                response.headers_mut().insert(name, value);
            }
        }
        Some(response)
    }
}

/// Returns the headers to forward, omitting hop-by-hop headers.
pub(crate) fn end_to_end_headers(headers: &HeaderMap) -> Vec<(String, Bytes)> {
    let connection_options: Vec<&str> = headers
        .get_all(CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|text| text.split(',').map(str::trim))
        .collect();
    let is_end_to_end = |name: &HeaderName| {
        !HOP_BY_HOP_HEADERS.contains(name)
            && !connection_options
                .iter()
                .any(|option| option.eq_ignore_ascii_case(name.as_str()))
    };
    headers
        .iter()
        .filter(|(name, _)| is_end_to_end(name))
        .map(|(name, value)| {
            let value = Bytes::copy_from_slice(value.as_bytes());
            (name.as_str().to_owned(), value)
        })
        .collect()
}

/// Rebuilds a header map from the output of [`end_to_end_headers`]. Returns `None` if a header is
/// invalid.
pub(crate) fn to_header_map(pairs: Vec<(String, Bytes)>) -> Option<HeaderMap> {
    let mut headers = HeaderMap::with_capacity(pairs.len());
    for (name, value) in pairs {
        let name = HeaderName::try_from(name).ok()?;
        headers.append(name, HeaderValue::from_maybe_shared(value).ok()?);
    }
    Some(headers)
}

#[cfg(test)]
mod tests;
