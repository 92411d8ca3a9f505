//! Holds a request while its workflow has no owner, because many senders never retry.
//!
//! A request is repeated only if its last attempt certainly stored nothing, or if the next owner
//! would recognize its idempotency key. It is held by the future that serves its client, so it is
//! dropped when the client disconnects, and cannot be stored after the newer messages of a client
//! that gave up on it (I4).

use std::time::Duration;

use hermod_sdk::PushRequest;
use hyper::{Method, StatusCode};
use tokio::time::{Instant, sleep_until};

use super::{MOVED, NO_OWNER, handle_forwarded, send};
use crate::{
    ErrorCode, ForwardedRequest, ForwardedResponse, Node,
    http::problem::HttpProblem,
    ingress::push::response,
    node::{forwarded::to_header_map, hold_queue::HoldOutcome},
};

/// Returns whether another owner might accept a request that failed.
pub(crate) fn is_owner_lost(problem: &HttpProblem) -> bool {
    is_ownerless(problem) || is_unknown(problem)
}

fn is_unknown(problem: &HttpProblem) -> bool {
    problem.code() == ErrorCode::OutcomeUnknown
}

/// Returns whether a request failed only because its workflow is not accepting messages at the
/// moment. None of its messages were stored.
fn is_ownerless(problem: &HttpProblem) -> bool {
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
    let timeout_at = Instant::now() + Duration::from_millis(request.deadline_ms);
    let result = pass(node, request.clone()).await;
    drop(reservation);
    match result {
        // An owner that used up the deadline is slow, not gone.
        Err(problem) if is_owner_lost(&problem) && Instant::now() < timeout_at => {
            hold(node, request, problem, client_deadline).await
        }
        result => result,
    }
}

/// Holds a request that failed with `problem`, which is returned if no owner appears in time.
pub(crate) async fn hold<N: Node>(
    node: &N,
    request: ForwardedRequest,
    problem: HttpProblem,
    client_deadline: Option<Instant>,
) -> Result<ForwardedResponse, HttpProblem> {
    let mut unknown = None;
    let result = retry(node, &request, problem, client_deadline, &mut unknown).await;
    let is_accepted = matches!(&result, Ok(reply) if reply.status == StatusCode::OK.as_u16());
    // I1: once an attempt may have stored the messages, no response may claim that none were.
    match unknown {
        Some(unknown) if !is_accepted => Err(unknown),
        _ => result,
    }
}

/// Repeats a request until an owner responds. Sets `unknown` if an attempt has an unknown outcome.
async fn retry<N: Node>(
    node: &N,
    request: &ForwardedRequest,
    mut problem: HttpProblem,
    client_deadline: Option<Instant>,
    unknown: &mut Option<HttpProblem>,
) -> Result<ForwardedResponse, HttpProblem> {
    let (protocol, path) = (request.protocol, &*request.path);
    let Some(queue) = node.hold_queue() else {
        return Err(problem);
    };
    if !may_repeat(node, request, &problem, unknown).await {
        return Err(problem);
    }
    let Some(mut slot) = queue.admit(size(request)) else {
        return Err(problem);
    };
    let deadline = Instant::now() + hold_time(queue.timeout(), client_deadline);
    loop {
        sleep_until(deadline.min(Instant::now() + queue.retry_interval())).await;
        if !may_repeat(node, request, &problem, unknown).await || Instant::now() >= deadline {
            slot.outcome = HoldOutcome::Expired;
            let is_stopped = node.is_stopped(protocol, path);
            return Err(if is_stopped {
                response::stopped()
            } else {
                problem
            });
        }
        match pass(node, request.clone()).await {
            Err(latest) if is_owner_lost(&latest) => problem = latest,
            result => {
                slot.outcome = HoldOutcome::Passed;
                return result;
            }
        }
    }
}

/// Returns whether another attempt is safe and worthwhile after one that failed with `problem`.
async fn may_repeat<N: Node>(
    node: &N,
    request: &ForwardedRequest,
    problem: &HttpProblem,
    unknown: &mut Option<HttpProblem>,
) -> bool {
    if is_unknown(problem) {
        *unknown = Some(problem.clone());
        let Some(headers) = to_header_map(request.headers.clone()) else {
            return false;
        };
        let parts = PushRequest {
            method: &Method::POST,
            path: &request.path,
            query: &request.query,
            headers: &headers,
        };
        let body = request.body.clone();
        if !node.can_resend(request.protocol, &parts, body).await {
            return false;
        }
    }
    node.expects_owner(request.protocol, &request.path).await
}

/// Makes one attempt. A response that another owner might not give is returned as an error.
async fn pass<N: Node>(
    node: &N,
    request: ForwardedRequest,
) -> Result<ForwardedResponse, HttpProblem> {
    let reply = if node.intake(request.protocol, &request.path).is_some() {
        handle_forwarded(node, request).await
    } else {
        send(node, request).await?
    };
    let statuses = [StatusCode::SERVICE_UNAVAILABLE, StatusCode::GATEWAY_TIMEOUT];
    let has_failed = statuses.iter().any(|status| *status == reply.status);
    match has_failed.then(|| reply.outcome()) {
        // An unparseable 503 also reads as an unknown outcome, but is relayed as it is.
        Some(Err(problem)) if is_owner_lost(&problem) && problem.status() == reply.status => {
            Err(problem)
        }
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
