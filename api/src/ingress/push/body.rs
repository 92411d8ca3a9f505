//! Reads request bodies with size and time limits.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::{
    HeaderMap, StatusCode,
    body::{Body as _, Incoming},
    header::CONTENT_LENGTH,
};

use crate::{ErrorCode, http::problem::HttpProblem};

/// Largest frame that is copied out of the connection's read buffer.
const MAX_COPIED_BYTES: usize = 32 << 10;

/// Returns the request's `Content-Length`.
pub(super) fn content_length(headers: &HeaderMap) -> Option<u64> {
    let text = headers.get(CONTENT_LENGTH)?.to_str().ok()?;
    text.parse().ok()
}

/// Reads a whole body within `timeout`. Fails early if `Content-Length` exceeds `limit`.
pub(super) async fn read(
    headers: &HeaderMap,
    body: Incoming,
    limit: usize,
    timeout: Duration,
) -> Result<Bytes, HttpProblem> {
    if content_length(headers).is_some_and(|length| length > limit as u64) {
        return Err(too_large(limit));
    }
    match tokio::time::timeout(timeout, collect(body, limit)).await {
        Ok(body) => body,
        Err(_) => Err(timed_out(timeout)),
    }
}

/// Reads a whole body, enforcing `limit` on the bytes actually received.
async fn collect(mut body: Incoming, limit: usize) -> Result<Bytes, HttpProblem> {
    let mut first_frame = Bytes::new();
    let mut buffer = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| truncated())?.into_data() else {
            continue; // trailers
        };
        // I9: never buffer more than the limit, whether or not the body is chunked.
        if first_frame.len() + buffer.len() + data.len() > limit {
            return Err(too_large(limit));
        }
        if first_frame.is_empty() && buffer.is_empty() {
            // Fast path: the body is a single frame. Copy it if it is small, because a slice would
            // pin the connection's whole read buffer and force hyper to allocate a new one.
            first_frame = if data.len() <= MAX_COPIED_BYTES {
                Bytes::copy_from_slice(&data)
            } else {
                data
            };
            continue;
        }
        if buffer.is_empty() {
            buffer.reserve(first_frame.len() + data.len());
            buffer.extend_from_slice(&std::mem::take(&mut first_frame));
        }
        buffer.extend_from_slice(&data);
    }
    Ok(if buffer.is_empty() {
        first_frame
    } else {
        buffer.freeze()
    })
}

/// Closes the connection if the body is unread, since it cannot be reused for another request.
pub(super) fn close_if_unread(body: &Incoming, problem: HttpProblem) -> HttpProblem {
    if body.is_end_stream() {
        problem
    } else {
        problem.close_connection()
    }
}

pub(super) fn too_large(limit: usize) -> HttpProblem {
    let detail = format!("the body exceeds this source's limit of {limit} bytes");
    HttpProblem::new(
        ErrorCode::BodyTooLarge,
        StatusCode::PAYLOAD_TOO_LARGE,
        detail,
    )
    .close_connection()
}

fn timed_out(limit: Duration) -> HttpProblem {
    let detail = format!("the body was not received within {} s", limit.as_secs());
    HttpProblem::new(ErrorCode::BodyTimeout, StatusCode::REQUEST_TIMEOUT, detail).close_connection()
}

fn truncated() -> HttpProblem {
    let detail = "the body is truncated or has invalid framing";
    HttpProblem::new(ErrorCode::Malformed, StatusCode::BAD_REQUEST, detail).close_connection()
}
