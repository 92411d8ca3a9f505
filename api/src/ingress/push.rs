//! Push ingress: reads a request, has the source parse it, submits the messages and responds.
//!
//! `POST /api/webhooks/{path}` is the hot path, with no per-request lock, task or middleware.
//! GraphQL takes the same path with a different response format. gRPC has its own port. A request
//! for a source on another node is forwarded, and one whose workflow has no owner is held.

pub(crate) mod forward;
pub(crate) mod grpc;
pub(crate) mod path;

mod body;
mod handshake;
mod refusal_log;
mod response;

use axum::body::Body;
use bytes::Bytes;
use hermod_sdk::{Message, PushProtocol, PushRequest, TraceContext};
use hyper::{Response, body::Incoming, http::request::Parts};

use crate::{
    ErrorCode, Node, PushIngress, http::problem::HttpProblem, ingress::state::IngressState,
};

/// Maximum size of the copies of a trace context in one request's messages, beyond which they get
/// none (I9). The largest batch fits with 512 bytes of state.
const TRACE_BYTES_MAX: usize = 4 << 20;

/// Handles one push request over HTTP.
pub(crate) async fn handle<N: Node>(
    state: &IngressState<N>,
    protocol: PushProtocol,
    request: hyper::Request<Incoming>,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let Some(path) = path::source_path(protocol, head.uri.path()) else {
        let problem = body::close_if_unread(&body, response::source_not_found(protocol));
        return response::failure(protocol, problem);
    };

    match process(state, protocol, &path, &head, body).await {
        Ok(response) => response,
        Err(problem) => {
            let status = problem.status().as_u16();
            tracing::debug!(status, ?protocol, "rejected push request");
            refusal_log::record(protocol, &path, &problem);
            response::failure(protocol, problem)
        }
    }
}

async fn process<N: Node>(
    state: &IngressState<N>,
    protocol: PushProtocol,
    path: &str,
    head: &Parts,
    body: Incoming,
) -> Result<Response<Body>, HttpProblem> {
    let mut ingress = state.node.intake(protocol, path);
    if ingress.is_none() {
        // Boxed, so that the rare forwarding path does not enlarge the future of every request.
        let located = Box::pin(forward::locate_source(&*state.node, protocol, path)).await;
        ingress = located.map_err(|problem| body::close_if_unread(&body, problem))?;
    }
    let Some(ingress) = ingress else {
        let forwarded = Box::pin(forward::forward_http(state, protocol, path, head, body));
        return forwarded.await;
    };
    let request = PushRequest {
        method: &head.method,
        path,
        query: head.uri.query().unwrap_or_default(),
        headers: &head.headers,
    };
    let source = ingress.source();
    if !handshake::may_carry_events(source, &request) {
        let answer = handshake::answer(protocol, source, &request, &Bytes::new());
        let answer =
            answer.and_then(|answer| answer.ok_or_else(|| response::method_not_allowed(protocol)));
        return answer.map_err(|problem| body::close_if_unread(&body, problem));
    }
    let body = body::read(state, &head.headers, body, source.body_bytes_max()).await?;
    if let Some(response) = handshake::answer(protocol, source, &request, &body)? {
        return Ok(response);
    }
    let reply = |messages: &[Message]| response::accepted_body(protocol, messages);
    let result = ingest_or_wait(&*state.node, protocol, &ingress, &request, &body, reply);
    match result.await {
        Err(problem) if forward::hold::is_owner_lost(&problem) => {
            let request = forward::to_forwarded(protocol, &request, body);
            let holding = forward::hold::hold(&*state.node, request, problem, None);
            let response = Box::pin(holding).await?.into_response();
            response.ok_or_else(forward::invalid_response)
        }
        result => result.map(|text| handshake::acknowledge(source, text)),
    }
}

/// Ingests a request. If the workflow is restarting after an update, waits for it, because some
/// clients never retry.
async fn ingest_or_wait<N: Node, T>(
    node: &N,
    protocol: PushProtocol,
    ingress: &N::Intake,
    request: &PushRequest<'_>,
    body: &Bytes,
    reply: impl Fn(&[Message]) -> T,
) -> Result<T, HttpProblem> {
    let result = ingest(ingress, request, body.clone(), &reply).await;
    // A draining workflow has stored nothing, so retrying is safe.
    let is_draining = |problem: &HttpProblem| problem.code() == ErrorCode::Draining;
    if !result.as_ref().is_err_and(is_draining) {
        return result;
    }
    match Box::pin(node.starting(protocol, request.path)).await {
        Some(restarted) => ingest(&restarted, request, body.clone(), &reply).await,
        None => result,
    }
}

/// Copies the request's trace context to its messages.
fn propagate_trace_context(request: &PushRequest<'_>, messages: &mut [Message]) {
    let header = |name| request.headers.get(name)?.to_str().ok();
    let Some(context) =
        header(TraceContext::HEADER).filter(|text| TraceContext::parse(text).is_some())
    else {
        return;
    };
    let state = header(TraceContext::STATE);
    if (context.len() + state.map_or(0, str::len)) * messages.len() > TRACE_BYTES_MAX {
        return;
    }

    for message in messages {
        message.set_header(TraceContext::HEADER, context.to_owned());
        if let Some(state) = state {
            message.set_header(TraceContext::STATE, state.to_owned());
        }
    }
}

/// Has the source parse a request and submits the messages. Returns the reply only after they are
/// acknowledged.
async fn ingest<I: PushIngress, T>(
    ingress: &I,
    request: &PushRequest<'_>,
    body: Bytes,
    reply: impl FnOnce(&[Message]) -> T,
) -> Result<T, HttpProblem> {
    let mut messages = ingress
        .source()
        .accept(request, body)
        .map_err(response::rejected)?;
    propagate_trace_context(request, &mut messages);
    ingress.stamp(&mut messages);
    let reply = reply(&messages);
    // I1: report success only after the workflow's acknowledgment level has been reached.
    ingress
        .submit(messages)
        .await
        .map_err(response::submit_failed)?;
    Ok(reply)
}

#[cfg(test)]
mod tests {
    use hyper::{HeaderMap, Method};

    use super::*;

    #[test]
    fn i9_batch_does_not_multiply_a_large_trace_context() {
        let parent = format!("00-{}-{}-01", "1".repeat(32), "2".repeat(16));
        for (state_bytes, copied_headers) in [(512, 2), (1024, 0)] {
            let mut headers = HeaderMap::new();
            headers.insert(TraceContext::HEADER, parent.parse().unwrap());
            headers.insert(
                TraceContext::STATE,
                "x".repeat(state_bytes).parse().unwrap(),
            );
            let request = PushRequest {
                method: &Method::POST,
                path: "a",
                query: "",
                headers: &headers,
            };

            let mut messages = vec![Message::new("", Bytes::new()); 5_000];
            propagate_trace_context(&request, &mut messages);
            assert_eq!(messages[0].headers().len(), copied_headers);
        }
    }
}
