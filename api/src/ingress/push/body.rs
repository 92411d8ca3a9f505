//! Reads request bodies with size and time limits.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::{
    HeaderMap, StatusCode,
    body::{Body as _, Incoming},
    header::CONTENT_LENGTH,
};

use crate::{
    ErrorCode,
    http::problem::HttpProblem,
    ingress::{
        receive_budget::{ReceiveBudget, ReceiveReservation},
        state::IngressState,
    },
};

/// Returns the request's `Content-Length`.
pub(super) fn content_length(headers: &HeaderMap) -> Option<u64> {
    let text = headers.get(CONTENT_LENGTH)?.to_str().ok()?;
    text.parse().ok()
}

/// Reads a whole body within the body timeout. Fails early if `Content-Length` exceeds `limit`.
pub(super) async fn read<N>(
    state: &IngressState<N>,
    headers: &HeaderMap,
    body: Incoming,
    limit: usize,
) -> Result<Bytes, HttpProblem> {
    if content_length(headers).is_some_and(|length| length > limit as u64) {
        return Err(too_large(limit));
    }

    let timeout = state.options.body_timeout;
    match tokio::time::timeout(timeout, collect(body, limit, &state.receive_budget)).await {
        Ok(body) => body,
        Err(_) => Err(timed_out(timeout)),
    }
}

/// Reads a whole body, enforcing `limit` on the bytes actually received. Even a single frame is
/// copied, because a slice would pin the connection's whole read buffer.
async fn collect(
    mut body: Incoming,
    limit: usize,
    budget: &ReceiveBudget,
) -> Result<Bytes, HttpProblem> {
    let expected = body
        .size_hint()
        .exact()
        .map_or(limit, |length| length as usize);
    let mut reservation = ReceiveReservation::default();
    let mut buffer = Vec::new();
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| truncated())?.into_data() else {
            continue; // trailers
        };

        // I9: never buffer more than the limit, whether or not the body is chunked.
        let length = buffer.len() + data.len();
        if length > limit {
            return Err(too_large(limit));
        }

        // The buffer grows with what arrives, because declaring a length costs a sender nothing.
        if length > buffer.capacity() {
            let capacity = (2 * buffer.capacity()).min(expected).max(length);
            budget.grow(&mut reservation, capacity)?;
            buffer.reserve_exact(capacity - buffer.len());
        }
        buffer.extend_from_slice(&data);
    }
    Ok(buffer.into())
}

/// Closes the connection if the body is unread, since it cannot be reused for another request.
pub(super) fn close_if_unread(body: &Incoming, problem: HttpProblem) -> HttpProblem {
    problem.close_connection_if(!body.is_end_stream())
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
