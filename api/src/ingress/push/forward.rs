//! Forwards a request, unchanged, to the node that runs its source, and relays the response. That
//! node never forwards it again.

pub(super) mod hold;
mod outcome;
mod owner;

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use hermod_sdk::{PushProtocol, PushRequest};
use hyper::{
    Method, Response,
    body::{Body as _, Incoming},
    http::request::Parts,
};

use super::{body, handshake, response};
use crate::{
    ErrorCode, ForwardOutcome, ForwardedRequest, ForwardedResponse, Node, PushSourceLocation,
    http::problem::HttpProblem,
    ingress::{forward_budget, state::IngressState},
    node::forwarded::end_to_end_headers,
};

pub use self::owner::handle_forwarded;

/// Maximum size of a forwarded body. The owning node enforces the source's own limit, which may be
/// lower.
pub(crate) const MAX_BODY_BYTES: usize = 16 << 20;

/// Deadline for the owning node, if the client does not set one.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// Extra time to wait for the response, so that the owning node times out first.
const GRACE: Duration = Duration::from_secs(2);

/// `Retry-After` while a workflow is moving or its owner is unknown.
const MOVE_RETRY_AFTER: Duration = Duration::from_secs(1);

/// Details of the errors for a workflow that is between owners. [`MOVED`] is sent between nodes,
/// including those of earlier releases, and is recognized by its text.
const MOVED: &str = "the workflow has moved to another node; no messages were stored";
const NO_OWNER: &str = "no node is known to be running the workflow, which is starting, moving or \
                        has failed; no messages were stored";

/// Handles a request that did not arrive at the source's own endpoint, either locally or by
/// forwarding it.
///
/// # Cancel safety
/// If the future is dropped, it is unknown whether the messages were stored.
pub async fn handle_or_forward<N: Node>(node: &N, request: ForwardedRequest) -> ForwardedResponse {
    let protocol = request.protocol;
    let result = async {
        if node.intake(protocol, &request.path).is_none() {
            let started = locate_source(node, protocol, &request.path).await?;
            if started.is_some() {
                return Ok(handle_forwarded(node, request).await);
            }
        }
        hold::pass_or_hold(node, request, (), None).await
    };
    match result.await {
        Ok(reply) => reply,
        Err(problem) => {
            ForwardedResponse::from_response(response::failure(protocol, problem)).await
        }
    }
}

/// Forwards an HTTP request to the node that runs its source.
pub(super) async fn forward_http<N: Node>(
    state: &IngressState<N>,
    protocol: PushProtocol,
    path: &str,
    head: &Parts,
    body: Incoming,
) -> Result<Response<Body>, HttpProblem> {
    if head.method != Method::POST && !handshake::may_be_answered(&head.method) {
        return Err(body::close_if_unread(
            &body,
            response::method_not_allowed(protocol),
        ));
    }
    // Without a declared length, reserve the maximum.
    let expected_bytes = body.size_hint().exact().unwrap_or(MAX_BODY_BYTES as u64);
    let expected_bytes =
        usize::try_from(expected_bytes).map_or(MAX_BODY_BYTES, |n| n.min(MAX_BODY_BYTES));
    let reservation = state.forward_budget.reserve(expected_bytes);
    let mut reservation = reservation.map_err(|problem| body::close_if_unread(&body, problem))?;
    let body = body::read(state, &head.headers, body, MAX_BODY_BYTES).await;
    let body = body.map_err(name_forwarding_limit)?;
    // Release the unused reservation before the potentially slow call to the other node.
    forward_budget::shrink(&mut reservation, body.len());
    let request = PushRequest {
        method: &head.method,
        path,
        query: head.uri.query().unwrap_or_default(),
        headers: &head.headers,
    };
    let request = to_forwarded(protocol, &request, body);
    let reply = hold::pass_or_hold(&*state.node, request, reservation, None).await?;
    reply.into_response().ok_or_else(invalid_response)
}

/// The source's own limit may be higher than that of forwarding.
fn name_forwarding_limit(problem: HttpProblem) -> HttpProblem {
    if problem.code() != ErrorCode::BodyTooLarge {
        return problem;
    }

    let detail = format!(
        "the body exceeds the {MAX_BODY_BYTES} bytes that a node forwards. Send it to the node \
         that runs the workflow"
    );
    HttpProblem::new(problem.code(), problem.status(), detail).close_connection()
}

/// Converts a request to the form in which it is forwarded or held.
pub(super) fn to_forwarded(
    protocol: PushProtocol,
    request: &PushRequest<'_>,
    body: Bytes,
) -> ForwardedRequest {
    ForwardedRequest {
        protocol,
        path: request.path.to_owned(),
        method: request.method.as_str().to_owned(),
        query: request.query.to_owned(),
        headers: end_to_end_headers(request.headers),
        body,
        deadline_ms: TIMEOUT.as_millis() as u64,
    }
}

/// Locates a source that is not running on this node. Returns `None` if another node may have it,
/// or its ingress if it has since started here.
pub(super) async fn locate_source<N: Node>(
    node: &N,
    protocol: PushProtocol,
    path: &str,
) -> Result<Option<N::Intake>, HttpProblem> {
    match node.whereabouts(protocol, path).await {
        PushSourceLocation::Elsewhere => Ok(node.starting(protocol, path).await),
        PushSourceLocation::Nowhere if node.is_stopped(protocol, path) => Err(response::stopped()),
        PushSourceLocation::Nowhere => Err(response::source_not_found(protocol)),
        // Clients do not retry after a 404.
        PushSourceLocation::Unknown => Err(owner_unknown(MOVE_RETRY_AFTER)),
    }
}

fn owner_unknown(retry_after: Duration) -> HttpProblem {
    HttpProblem::unavailable(ErrorCode::Unavailable, NO_OWNER, retry_after)
}

/// Forwards a request and waits for the response.
async fn send<N: Node>(
    node: &N,
    request: ForwardedRequest,
) -> Result<ForwardedResponse, HttpProblem> {
    let protocol = request.protocol;
    let limit = Duration::from_millis(request.deadline_ms) + GRACE;
    match tokio::time::timeout(limit, node.forward(request)).await {
        Ok(ForwardOutcome::Answer(reply)) => Ok(reply),
        Ok(ForwardOutcome::Nobody) => Err(response::source_not_found(protocol)),
        Ok(ForwardOutcome::OwnerUnknown { retry_after }) => Err(owner_unknown(retry_after)),
        Ok(ForwardOutcome::OwnerUnreachable) => {
            let detail = "the node that runs the workflow is unreachable; no messages were stored";
            Err(HttpProblem::unavailable(
                ErrorCode::NodeUnavailable,
                detail,
                MOVE_RETRY_AFTER,
            ))
        }
        // I1, I7: a missing response is neither a success nor a rejection.
        Ok(ForwardOutcome::OutcomeUnknown) | Err(_) => Err(response::outcome_unknown(
            "the node that runs the workflow did not respond; the messages may have been stored",
        )),
    }
}

/// Returns the error for an unparseable response. The messages may have been stored.
pub(super) fn invalid_response() -> HttpProblem {
    response::outcome_unknown(
        "the node that runs the workflow returned an invalid response; the messages may have been stored",
    )
}
