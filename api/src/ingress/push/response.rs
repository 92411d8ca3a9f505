//! Responses to push clients, formatted for each protocol.

use std::time::Duration;

use axum::body::Body;
use hermod_engine::SubmitError;
use hermod_sdk::{Message, PushProtocol, PushRejection, PushRejectionKind};
use hyper::{
    Method, Response, StatusCode,
    header::{ALLOW, HeaderValue},
};

use crate::{
    ErrorCode,
    http::problem::{HttpProblem, build_response},
};

/// `Retry-After` while the node shuts down or restarts a workflow.
const RESTART_RETRY_AFTER: Duration = Duration::from_secs(5);

/// `Retry-After` for a stopped workflow, which has to be started manually.
const STOPPED_RETRY_AFTER: Duration = Duration::from_secs(30);

/// Returns the body of a success response, which lists the IDs of the accepted messages.
pub(super) fn accepted_body(protocol: PushProtocol, messages: &[Message]) -> String {
    match protocol {
        PushProtocol::Graphql => {
            let mut text = String::with_capacity(48 + 48 * messages.len());
            text += r#"{"data":{"accepted":true,"#;
            push_ids(messages, &mut text);
            text += "}}";
            text
        }
        PushProtocol::Webhook | PushProtocol::Grpc => {
            let mut text = String::with_capacity(16 + 48 * messages.len());
            text.push('{');
            push_ids(messages, &mut text);
            text.push('}');
            text
        }
    }
}

/// Builds a success response from its body.
pub(super) fn success(text: String) -> Response<Body> {
    build_response(StatusCode::OK, "application/json", text)
}

/// Builds the response for a request that was not acknowledged.
pub(super) fn failure(protocol: PushProtocol, problem: HttpProblem) -> Response<Body> {
    match protocol {
        PushProtocol::Graphql => problem.into_graphql(),
        PushProtocol::Webhook | PushProtocol::Grpc => problem.into_response(),
    }
}

/// Writes `"id": …` for a single message, and `"ids": […]` otherwise.
fn push_ids(messages: &[Message], text: &mut String) {
    let is_list = messages.len() != 1;
    *text += if is_list { r#""ids":["# } else { r#""id":"# };
    for (index, message) in messages.iter().enumerate() {
        if index > 0 {
            text.push(',');
        }
        push_quoted(&message.id, text);
    }
    if is_list {
        text.push(']');
    }
}

fn push_quoted(id: &str, text: &mut String) {
    let needs_no_escape = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
    if id.bytes().all(needs_no_escape) {
        text.push('"');
        text.push_str(id);
        text.push('"');
    } else {
        text.push_str(&serde_json::Value::from(id).to_string());
    }
}

/// Returns the error for a path that has no source on any node.
pub(super) fn source_not_found(protocol: PushProtocol) -> HttpProblem {
    let detail = match protocol {
        PushProtocol::Webhook => "there is no webhook at this path",
        PushProtocol::Graphql => "there is no GraphQL source at this path",
        PushProtocol::Grpc => "there is no gRPC source at this path",
    };
    HttpProblem::new(ErrorCode::NotFound, StatusCode::NOT_FOUND, detail)
}

/// Returns the error for a source whose workflow is stopped.
pub(super) fn stopped() -> HttpProblem {
    let detail = "the workflow is stopped; no messages were stored";
    HttpProblem::unavailable(ErrorCode::NotRunning, detail, STOPPED_RETRY_AFTER)
}

/// Responds to `HEAD` and `OPTIONS`, which some services send to verify an endpoint before using
/// it.
pub(super) fn probe_response(method: &Method) -> Option<Response<Body>> {
    let status = match *method {
        Method::HEAD => StatusCode::OK,
        Method::OPTIONS => StatusCode::NO_CONTENT,
        _ => return None,
    };
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    let methods = HeaderValue::from_static("POST, HEAD, OPTIONS");
    response.headers_mut().insert(ALLOW, methods);
    Some(response)
}

/// Returns the error for a method other than `POST`.
pub(super) fn method_not_allowed(protocol: PushProtocol) -> HttpProblem {
    let detail = match protocol {
        PushProtocol::Graphql => "GraphQL sources only accept `POST`",
        PushProtocol::Webhook | PushProtocol::Grpc => "webhooks only accept `POST`",
    };
    let status = StatusCode::METHOD_NOT_ALLOWED;
    HttpProblem::new(ErrorCode::MethodNotAllowed, status, detail).allow("POST")
}

/// Returns the error for a request whose messages may or may not have been stored.
pub(super) fn outcome_unknown(detail: &'static str) -> HttpProblem {
    HttpProblem::new(
        ErrorCode::OutcomeUnknown,
        StatusCode::GATEWAY_TIMEOUT,
        detail,
    )
}

/// Returns the error for a request that the source rejected.
pub(super) fn rejected(rejection: PushRejection) -> HttpProblem {
    let (code, status) = match rejection.kind {
        PushRejectionKind::Malformed => (ErrorCode::Malformed, StatusCode::BAD_REQUEST),
        PushRejectionKind::Unauthenticated => {
            (ErrorCode::Unauthenticated, StatusCode::UNAUTHORIZED)
        }
        PushRejectionKind::TooLarge => (ErrorCode::BodyTooLarge, StatusCode::PAYLOAD_TOO_LARGE),
        PushRejectionKind::UnsupportedType => (
            ErrorCode::UnsupportedType,
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
        ),
        PushRejectionKind::Unavailable => (ErrorCode::Unavailable, StatusCode::SERVICE_UNAVAILABLE),
    };
    HttpProblem::new(code, status, rejection.message).retry_after(rejection.retry_after)
}

/// Returns the error for messages that the workflow did not acknowledge.
pub(super) fn submit_failed(error: SubmitError) -> HttpProblem {
    match error {
        SubmitError::Full { retry_after } => {
            let detail = "the buffer is full; no messages were stored";
            HttpProblem::unavailable(ErrorCode::Full, detail, retry_after)
        }
        SubmitError::Draining => {
            let detail = "the workflow is shutting down; no messages were stored";
            HttpProblem::unavailable(ErrorCode::Draining, detail, RESTART_RETRY_AFTER)
        }
        SubmitError::NotRunning { .. } => {
            // The reason may reveal internal hosts and paths, so it appears only in the log and the
            // workflow status.
            let detail = "the workflow is not running; no messages were stored";
            HttpProblem::unavailable(ErrorCode::NotRunning, detail, RESTART_RETRY_AFTER)
        }
        SubmitError::TooLarge { reason } => HttpProblem::new(
            ErrorCode::BodyTooLarge,
            StatusCode::PAYLOAD_TOO_LARGE,
            reason,
        ),
        SubmitError::Unknown => {
            outcome_unknown("the write failed in flight; the messages may have been stored")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_quoted_as_json() {
        let single = [Message::new("a\"b", "")];
        let pair = [Message::new("1", ""), Message::new("2", "")];
        let webhook = |messages| accepted_body(PushProtocol::Webhook, messages);
        assert_eq!(webhook(&single), r#"{"id":"a\"b"}"#);
        assert_eq!(webhook(&pair), r#"{"ids":["1","2"]}"#);
        let graphql = |messages| accepted_body(PushProtocol::Graphql, messages);
        assert_eq!(
            graphql(&single),
            r#"{"data":{"accepted":true,"id":"a\"b"}}"#
        );
        assert_eq!(
            graphql(&pair),
            r#"{"data":{"accepted":true,"ids":["1","2"]}}"#
        );
    }
}
