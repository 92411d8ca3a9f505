//! Holds a request while its workflow has no owner, because many senders never retry.
//!
//! A request is repeated only if its last attempt certainly stored nothing. It is held by the future
//! that serves its client, so it is dropped when the client disconnects, and cannot be stored after
//! the newer messages of a client that gave up on it (I4).

use std::time::Duration;

use hyper::StatusCode;
use tokio::time::{Instant, sleep_until};

use super::{MOVED, NO_OWNER, handle_forwarded, send};
use crate::{
    ErrorCode, ForwardedRequest, ForwardedResponse, Node, http::problem::HttpProblem,
    ingress::push::response, node::hold_queue::HoldOutcome,
};

/// Returns whether a request failed only because its workflow is not accepting messages at the
/// moment. None of its messages were stored.
pub(crate) fn is_ownerless(problem: &HttpProblem) -> bool {
    match problem.code() {
        ErrorCode::Draining | ErrorCode::NotRunning | ErrorCode::NodeUnavailable => true,
        // A source can also reject a request with this code.
        ErrorCode::Unavailable => [MOVED, NO_OWNER].contains(&problem.detail()),
        _ => false,
    }
}

/// Passes a request to its workflow's owner, on this node or another, and holds it while there is
/// none. `reservation` covers the request's memory until the hold queue does.
pub(crate) async fn pass_or_hold<N: Node>(
    node: &N,
    request: ForwardedRequest,
    reservation: impl Send,
    client_deadline: Option<Instant>,
) -> Result<ForwardedResponse, HttpProblem> {
    let result = pass(node, request.clone()).await;
    drop(reservation);
    match result {
        Err(problem) if is_ownerless(&problem) => {
            hold(node, request, problem, client_deadline).await
        }
        result => result,
    }
}

/// Holds a request that failed with `problem`, which is returned if no owner appears in time.
pub(crate) async fn hold<N: Node>(
    node: &N,
    request: ForwardedRequest,
    mut problem: HttpProblem,
    client_deadline: Option<Instant>,
) -> Result<ForwardedResponse, HttpProblem> {
    let (protocol, path) = (request.protocol, &*request.path);
    let Some(queue) = node.hold_queue() else {
        return Err(problem);
    };
    if !node.expects_owner(protocol, path).await {
        return Err(problem);
    }
    let Some(mut slot) = queue.admit(size(&request)) else {
        return Err(problem);
    };
    let deadline = Instant::now() + hold_time(queue.timeout(), client_deadline);
    loop {
        sleep_until(deadline.min(Instant::now() + queue.retry_interval())).await;
        if Instant::now() >= deadline || !node.expects_owner(protocol, path).await {
            slot.outcome = HoldOutcome::Expired;
            let is_stopped = node.is_stopped(protocol, path);
            return Err(if is_stopped {
                response::stopped()
            } else {
                problem
            });
        }
        match pass(node, request.clone()).await {
            Err(latest) if is_ownerless(&latest) => problem = latest,
            result => {
                slot.outcome = HoldOutcome::Passed;
                return result;
            }
        }
    }
}

/// Makes one attempt. A response that says that there is no owner is returned as an error.
async fn pass<N: Node>(
    node: &N,
    request: ForwardedRequest,
) -> Result<ForwardedResponse, HttpProblem> {
    let reply = if node.intake(request.protocol, &request.path).is_some() {
        handle_forwarded(node, request).await
    } else {
        send(node, request).await?
    };
    let is_unavailable = reply.status == StatusCode::SERVICE_UNAVAILABLE.as_u16();
    match is_unavailable.then(|| reply.outcome()) {
        Some(Err(problem)) if is_ownerless(&problem) => Err(problem),
        _ => Ok(reply),
    }
}

/// Returns how long to hold a request. A client with a deadline learns before it passes that
/// nothing was stored.
fn hold_time(timeout: Duration, client_deadline: Option<Instant>) -> Duration {
    client_deadline.map_or(timeout, |deadline| {
        timeout.min(deadline.saturating_duration_since(Instant::now()) * 9 / 10)
    })
}

fn size(request: &ForwardedRequest) -> usize {
    let headers = request.headers.iter();
    let headers = headers.map(|(name, value)| name.len() + value.len());
    request.body.len() + request.query.len() + headers.sum::<usize>()
}
