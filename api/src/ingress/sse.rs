//! `GET /streams/sse`: serves the streams that sinks publish, as server-sent events.
//!
//! Any node can serve any stream. It long-polls for events after the client's last one, over the
//! cluster channel if the stream is on another node. The stream's owner keeps no per-client state,
//! so clients continue when the workflow moves.

mod subscriber;

use std::sync::Arc;

use axum::body::Body;
use hyper::{
    HeaderMap, Method, Response, StatusCode, Uri,
    body::Incoming,
    header::{
        ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
        ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ALLOW, AUTHORIZATION, CACHE_CONTROL,
        HeaderName, HeaderValue, ORIGIN, VARY, WWW_AUTHENTICATE,
    },
};
use tokio_util::sync::CancellationToken;

use self::subscriber::SseSubscriber;
use crate::{
    ErrorCode, Node, SsePollRequest,
    http::{
        busy_guard::ConnectionBusyGuard,
        problem::{HttpProblem, build_response},
    },
    ingress::state::IngressState,
};

/// Path of the SSE endpoint.
pub(crate) const PATH: &str = "/streams/sse";

/// Maximum length of a query parameter value, in characters. Stream names are limited to the same
/// number of bytes.
const MAX_PARAM_CHARS: usize = 1000;

/// The header that names the event after which a client resumes.
const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");

/// Handles a request to subscribe to a stream.
pub(crate) async fn handle<N: Node>(
    state: Arc<IngressState<N>>,
    request: hyper::Request<Incoming>,
    busy_guard: ConnectionBusyGuard,
    stop: CancellationToken,
) -> Response<Body> {
    let headers = request.headers();
    let origin = headers.get(ORIGIN).cloned();
    let mut origin_allowed = false;
    let result = match *request.method() {
        Method::GET => match parse_request(request.uri(), headers) {
            Ok(subscription) => {
                open(state, subscription, busy_guard, stop, &mut origin_allowed).await
            }
            Err(problem) => Err(problem),
        },
        Method::OPTIONS => match parse_request(request.uri(), headers) {
            Ok(subscription) => {
                origin_allowed = state.node.listen(subscription).await.is_origin_allowed();
                Ok(preflight(origin_allowed))
            }
            Err(problem) => Err(problem),
        },
        _ => {
            let detail = "streams only support `GET`";
            let status = StatusCode::METHOD_NOT_ALLOWED;
            Err(HttpProblem::new(ErrorCode::MethodNotAllowed, status, detail).allow("GET, OPTIONS"))
        }
    };
    let mut response = result.unwrap_or_else(|problem| {
        // I10: do not log the stream name or the token.
        tracing::debug!(status = problem.status().as_u16(), "rejected SSE client");
        problem.into_response()
    });
    if response.status() == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer");
        response.headers_mut().insert(WWW_AUTHENTICATE, scheme);
    }
    let response_headers = response.headers_mut();
    response_headers.append(VARY, HeaderValue::from_static("origin"));
    if let Some(origin) = origin.filter(|_| origin_allowed) {
        response_headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        let exposed = HeaderValue::from_static("retry-after");
        response_headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
    }
    response
}

/// Parses the subscription request. Unknown parameters are ignored, because some clients add one to
/// bypass caches.
fn parse_request(uri: &Uri, headers: &HeaderMap) -> Result<SsePollRequest, HttpProblem> {
    let malformed =
        |detail| HttpProblem::new(ErrorCode::Malformed, StatusCode::BAD_REQUEST, detail);
    let mut subscription = SsePollRequest::default();
    for (name, value) in url::form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()) {
        if value.chars().count() > MAX_PARAM_CHARS {
            return Err(malformed("a query parameter is too long"));
        }
        let value = Some(value.into_owned()).filter(|value| !value.is_empty());
        match &*name {
            "stream" => subscription.stream = value.unwrap_or_default(),
            "token" => subscription.token = value,
            "last_event_id" => subscription.after = value,
            _ => {}
        }
    }
    if subscription.stream.is_empty() {
        return Err(malformed(
            "missing stream name. Use `/streams/sse?stream=NAME`",
        ));
    }
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let bearer = header(AUTHORIZATION).and_then(|credentials| {
        let (scheme, token) = credentials.split_once(' ')?;
        scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
    });
    if let Some(token) = bearer {
        subscription.token = Some(token.to_owned());
    }
    // A reconnecting browser reuses the original URL and sends its current position in the header,
    // so the header takes precedence.
    if let Some(after) = header(LAST_EVENT_ID).filter(|header| !header.is_empty()) {
        subscription.after = Some(after.to_owned());
    }
    subscription.origin = header(ORIGIN).map(str::to_owned);
    Ok(subscription)
}

/// Responds to a CORS preflight request.
fn preflight(origin_allowed: bool) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    let response_headers = response.headers_mut();
    response_headers.insert(ALLOW, HeaderValue::from_static("GET, OPTIONS"));
    if origin_allowed {
        let headers = "authorization, cache-control, last-event-id";
        for (name, value) in [
            (ACCESS_CONTROL_ALLOW_METHODS, "GET"),
            (ACCESS_CONTROL_ALLOW_HEADERS, headers),
            (ACCESS_CONTROL_MAX_AGE, "600"),
        ] {
            response_headers.insert(name, HeaderValue::from_static(value));
        }
    }
    response
}

/// Authorizes the client and starts the event stream.
async fn open<N: Node>(
    state: Arc<IngressState<N>>,
    subscription: SsePollRequest,
    busy_guard: ConnectionBusyGuard,
    stop: CancellationToken,
    origin_allowed: &mut bool,
) -> Result<Response<Body>, HttpProblem> {
    // I9: the number of clients is bounded.
    let permit = state.readers.clone().try_acquire_owned();
    let permit = permit.map_err(|_| subscriber::too_many_clients())?;
    let reply = state.node.listen(subscription.clone()).await;
    *origin_allowed = reply.is_origin_allowed();
    let batch = subscriber::initial_batch(reply)?;
    let subscriber = SseSubscriber::new(state, subscription, batch, (permit, busy_guard, stop));
    let mut response = build_response(StatusCode::OK, "text/event-stream", subscriber.into_body());
    let response_headers = response.headers_mut();
    response_headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    // Otherwise nginx buffers the events.
    let name = HeaderName::from_static("x-accel-buffering");
    response_headers.insert(name, HeaderValue::from_static("no"));
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_subscription_from_query_and_headers() {
        let uri = "/streams/sse?stream=a%20b&token=s3cret&last_event_id=1&_=7";
        let uri: Uri = uri.parse().unwrap();
        let mut headers = HeaderMap::new();
        let subscription = parse_request(&uri, &headers).unwrap();
        let actual = (
            &*subscription.stream,
            subscription.token.as_deref(),
            subscription.after.as_deref(),
        );
        assert_eq!(actual, ("a b", Some("s3cret"), Some("1")));
        assert!(
            !format!("{subscription:?}").contains("s3cret"),
            "{subscription:?}"
        );
        headers.insert(AUTHORIZATION, HeaderValue::from_static("bearer two"));
        headers.insert(LAST_EVENT_ID, HeaderValue::from_static("2"));
        let subscription = parse_request(&uri, &headers).unwrap();
        let actual = (subscription.token.as_deref(), subscription.after.as_deref());
        assert_eq!(actual, (Some("two"), Some("2")));
        for invalid in ["/streams/sse", "/streams/sse?stream="] {
            let problem = parse_request(&invalid.parse().unwrap(), &headers).unwrap_err();
            assert_eq!(problem.status(), StatusCode::BAD_REQUEST);
        }
    }
}
