//! Handles forwarded requests on the node that runs the source.

use std::time::Duration;

use axum::body::Body;
use hermod_sdk::{Message, PushRequest};
use hyper::{Method, Response, StatusCode};

use super::{MOVE_RETRY_AFTER, MOVED, hold};
use crate::{
    ErrorCode, Node, PushIngress as _,
    http::problem::HttpProblem,
    ingress::push::{body, handshake, ingest, refusal_log, response},
    node::forwarded::{ForwardedRequest, ForwardedResponse, to_header_map},
};

/// Handles a request forwarded by another node. It is never forwarded again: if the source is not
/// on this node, an error is returned.
///
/// # Cancel safety
/// If the future is dropped, it is unknown whether the messages were stored.
pub async fn handle_forwarded<N: Node>(node: &N, request: ForwardedRequest) -> ForwardedResponse {
    let protocol = request.protocol;
    let path = request.path.clone();
    let response = match ingest_forwarded(node, request).await {
        Ok(response) => response,
        Err(problem) => {
            // The forwarding node may hold the request and send it to the next owner.
            if !hold::is_owner_lost(&problem) {
                refusal_log::record(protocol, &path, &problem);
            }
            response::failure(protocol, problem)
        }
    };
    ForwardedResponse::from_response(response).await
}

async fn ingest_forwarded<N: Node>(
    node: &N,
    request: ForwardedRequest,
) -> Result<Response<Body>, HttpProblem> {
    let ForwardedRequest {
        protocol,
        path,
        method,
        query,
        headers: pairs,
        body,
        deadline_ms,
    } = request;
    let unavailable =
        |detail| HttpProblem::unavailable(ErrorCode::Unavailable, detail, MOVE_RETRY_AFTER);
    let Some(ingress) = node.intake(protocol, &path) else {
        return Err(unavailable(MOVED));
    };
    if deadline_ms == 0 {
        return Err(unavailable(
            "the deadline has expired; no messages were stored",
        ));
    }
    let method = Method::from_bytes(method.as_bytes()).ok();
    let Some((method, headers)) = method.zip(to_header_map(pairs)) else {
        let detail = "the request was corrupted while being forwarded between nodes";
        return Err(HttpProblem::new(
            ErrorCode::Malformed,
            StatusCode::BAD_REQUEST,
            detail,
        ));
    };
    let limit = ingress.source().body_bytes_max();
    if body.len() > limit {
        return Err(body::too_large(limit));
    }
    let parts = PushRequest {
        method: &method,
        path: &path,
        query: &query,
        headers: &headers,
    };
    if let Some(response) = handshake::answer(protocol, ingress.source(), &parts, &body)? {
        return Ok(response);
    }
    let reply = |messages: &[Message]| response::accepted_body(protocol, messages);
    let ingested = ingest(&ingress, &parts, body, reply);
    let limit = Duration::from_millis(deadline_ms);
    tokio::time::timeout(limit, ingested)
        .await
        .unwrap_or_else(|_| {
            Err(response::outcome_unknown(
                "the workflow did not acknowledge in time; the messages may have been stored",
            ))
        })
        .map(|text| handshake::acknowledge(ingress.source(), text))
}
