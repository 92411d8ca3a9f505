//! The checks that precede every handler: authentication, authorization, CSRF protection and
//! validation.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    extract::{FromRequestParts, RawPathParams, Request},
    http::{Extensions, request::Parts},
    routing::{MethodFilter, MethodRouter},
};
use bytes::Bytes;
use hermod_sdk::{NESTING_MAX, nests_too_deep};
use hermod_storage::{Revision, registry::AccessRole};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::{
    HeaderMap, Response, StatusCode,
    header::{
        ALLOW, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, HeaderValue,
        IF_MATCH, WWW_AUTHENTICATE,
    },
};
use serde_json::Value;

use super::{
    context::ApiContext,
    cors,
    error::{forbidden, malformed, not_found, reject_if_any, unauthenticated},
    permission::RouteAccess,
    request::{ApiCaller, ApiRequest, CallerCredential},
    route::{ApiRoute, ParameterKind, QueryParameter},
    scoped_context::scoped_context,
};
use crate::{
    ErrorCode,
    access::constant_time_eq,
    http::{busy_guard::ConnectionBusyGuard, problem::HttpProblem, proxies::RequestPeer},
};

/// Maximum number of bytes drained from a body that the route does not use.
const MAX_DRAINED_BYTES: usize = 64 << 10;

/// Maximum size of a body that is parsed for a caller who has not logged in (I9). The longest login
/// fits even if every character is escaped.
const MAX_ANONYMOUS_BODY_BYTES: usize = 16 << 10;

/// Time limit for receiving a body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum length of a path parameter, in bytes.
const MAX_PATH_PARAM_BYTES: usize = 100;

/// Maximum length of a string query parameter, in characters.
const MAX_QUERY_VALUE_CHARS: usize = 200;
pub(super) const MAX_QUERY_LIST_BYTES: usize = 4000;

/// Responses report the age of their data once it is at least this stale.
const STALE_THRESHOLD: Duration = Duration::from_secs(2);

/// The header that reports the age of the response's data, in milliseconds.
const STORE_AGE_HEADER: HeaderName = HeaderName::from_static("hermod-store-age-ms");

/// Builds a router with exactly the routes in the table, plus a fallback for everything else.
pub(crate) fn router(context: &Arc<ApiContext>, table: Vec<ApiRoute>) -> Router {
    let mut paths: BTreeMap<&'static str, (MethodRouter, Vec<String>)> = BTreeMap::new();
    for route in table {
        let Ok(filter) = MethodFilter::try_from(route.method.clone()) else {
            continue;
        };
        let (path, method) = (route.path, route.method.to_string());
        let (context, route) = (context.clone(), Arc::new(route));
        let serve = move |request: Request| serve(context.clone(), route.clone(), request);
        let (method_router, methods) = paths.entry(path).or_default();
        *method_router = std::mem::take(method_router).on(filter, serve);
        methods.push(method);
    }
    let mut router = Router::new();
    for (path, (method_router, methods)) in paths {
        let (context, allow) = (context.clone(), methods.join(", "));
        let not_allowed = move |request: Request| {
            std::future::ready(method_not_allowed(&context, &allow, &request))
        };
        router = router.route(path, method_router.fallback(not_allowed));
    }
    let context = context.clone();
    router.fallback(move |request: Request| {
        let problem = not_found("no API endpoint exists at this path");
        std::future::ready(unrouted_response(&context, &request, problem))
    })
}

fn method_not_allowed(context: &ApiContext, allow: &str, request: &Request) -> Response<Body> {
    let status = StatusCode::METHOD_NOT_ALLOWED;
    let detail = format!("this resource does not support `{}`", request.method());
    let problem = HttpProblem::new(ErrorCode::MethodNotAllowed, status, detail);
    let mut response = unrouted_response(context, request, problem);
    if response.status() == status
        && let Ok(allow) = HeaderValue::from_str(allow)
    {
        response.headers_mut().insert(ALLOW, allow);
    }
    response
}

fn unrouted_response(
    context: &ApiContext,
    request: &Request,
    problem: HttpProblem,
) -> Response<Body> {
    let preflight = context
        .origins
        .preflight(request.method(), request.headers());
    let problem = problem.close_connection_if(has_body(request.headers()));
    let response = preflight.unwrap_or_else(|| problem.into_response());
    finalize_response(
        context,
        peer(request.extensions()),
        request.headers(),
        response,
    )
}

async fn serve(context: Arc<ApiContext>, route: Arc<ApiRoute>, request: Request) -> Response<Body> {
    let (peer, headers) = (peer(request.extensions()), request.headers().clone());
    let response = match process(&context, &route, request).await {
        Ok(response) => response,
        Err(problem) => {
            let status = problem.status();
            tracing::debug!(
                operation = route.id,
                status = status.as_u16(),
                "rejected request"
            );
            problem.into_response()
        }
    };
    finalize_response(&context, peer, &headers, response)
}

/// Returns the client, as resolved by the connection.
fn peer(extensions: &Extensions) -> RequestPeer {
    extensions.get().copied().unwrap_or(RequestPeer::UNKNOWN)
}

/// Adds the headers that are common to all responses.
fn finalize_response(
    context: &ApiContext,
    peer: RequestPeer,
    headers: &HeaderMap,
    mut response: Response<Body>,
) -> Response<Body> {
    cors::add_security_headers(&context.options, context.hsts, peer.https, &mut response);
    context.origins.allow(headers, &mut response);
    // Without a quorum, responses contain this node's last known state, so report its age.
    let age = context.registry.store().health().age;
    if age >= STALE_THRESHOLD {
        let millis = HeaderValue::from(age.as_millis() as u64);
        response.headers_mut().insert(STORE_AGE_HEADER, millis);
    }
    if response.status() == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer");
        response.headers_mut().insert(WWW_AUTHENTICATE, scheme);
    }
    response
}

async fn process(
    context: &Arc<ApiContext>,
    route: &ApiRoute,
    request: Request,
) -> Result<Response<Body>, HttpProblem> {
    let (mut head, body) = request.into_parts();
    // A request rejected before its body is read leaves the body unread, so the connection must be
    // closed.
    let body_expected = has_body(&head.headers);
    let close_if_unread = |problem: HttpProblem| problem.close_connection_if(body_expected);
    let caller = authorized_caller(context, route, &head.headers)
        .await
        .map_err(close_if_unread)?;
    let query =
        parse_query(route, head.uri.query().unwrap_or_default()).map_err(close_if_unread)?;
    let if_match = parse_if_match(route, &head.headers).map_err(close_if_unread)?;
    let path_params = parse_path_params(&mut head)
        .await
        .map_err(close_if_unread)?;
    let mut must_close = false;
    let mut file = None;
    let body = if route.request.is_some() && (body_expected || !route.is_body_optional) {
        let limit = match &caller {
            Some(_) => context.options.body_bytes_max,
            None => context.options.body_bytes_max.min(MAX_ANONYMOUS_BODY_BYTES),
        };
        read_body(context, route, &head.headers, body, limit).await?
    } else if route.takes_file {
        // The handler may refuse the file without reading it.
        must_close = true;
        file = Some(body.into());
        Value::Null
    } else {
        must_close = body_expected && !drain_body(body).await;
        Value::Null
    };
    let peer = peer(&head.extensions);
    let api_request = ApiRequest {
        caller,
        path_params,
        query,
        if_match,
        body,
        file,
        address: peer.address,
        https: peer.https,
        busy: head.extensions.remove::<ConnectionBusyGuard>(),
        headers: head.headers,
    };
    let response = async {
        let handler = route
            .short_form_handler_for(&api_request.body)
            .unwrap_or(route.handler);
        let scoped = scoped_context(context, route, &api_request).await?;
        handler(scoped, api_request).await
    };
    let response = response.await;
    let mut response = response.map_err(|problem| problem.close_connection_if(must_close))?;
    if must_close {
        let close = HeaderValue::from_static("close");
        response.0.headers_mut().insert(CONNECTION, close);
    }
    Ok(response.0)
}

/// Returns the caller, if they may use the route. Public routes skip authentication.
async fn authorized_caller(
    context: &Arc<ApiContext>,
    route: &ApiRoute,
    headers: &HeaderMap,
) -> Result<Option<ApiCaller>, HttpProblem> {
    let caller = match route.access {
        RouteAccess::Public => None,
        _ => context.authenticate(route, headers).await?,
    };
    authorize(route, caller.as_ref())?;
    check_csrf(route, caller.as_ref(), headers)?;
    Ok(caller)
}

/// Drains an unused body, which would otherwise force the connection to close and fail the client's
/// next request. Returns `false` if the body is too large or too slow.
async fn drain_body(body: Body) -> bool {
    let mut body = Limited::new(body, MAX_DRAINED_BYTES);
    let drain = async {
        while let Some(frame) = body.frame().await {
            if frame.is_err() {
                return false;
            }
        }
        true
    };
    tokio::time::timeout(BODY_TIMEOUT, drain).await == Ok(true)
}

/// Checks the caller's role. Anything that the route table does not allow is denied.
fn authorize(route: &ApiRoute, caller: Option<&ApiCaller>) -> Result<(), HttpProblem> {
    let required = match (route.access, caller) {
        (RouteAccess::Public, _) => return Ok(()),
        (_, None) => return Err(unauthenticated()),
        (RouteAccess::Registration, Some(caller))
            if caller.credential == CallerCredential::Registration =>
        {
            return Ok(());
        }
        (RouteAccess::Registration, Some(_)) => AccessRole::Administrator,
        (RouteAccess::Own, Some(_)) => AccessRole::Viewer,
        (RouteAccess::Role(role), Some(_)) => role,
    };
    match caller {
        Some(caller)
            if caller.credential != CallerCredential::Registration && caller.role >= required =>
        {
            caller.scopes.authorize_route(route.area())
        }
        _ => Err(forbidden(format!(
            "this operation requires the {required} role"
        ))),
    }
}

/// Checks the CSRF token, so that other sites cannot use the session cookie to make changes.
fn check_csrf(
    route: &ApiRoute,
    caller: Option<&ApiCaller>,
    headers: &HeaderMap,
) -> Result<(), HttpProblem> {
    let Some(CallerCredential::Session { csrf, .. }) = caller.map(|caller| &caller.credential)
    else {
        return Ok(());
    };
    if !route.is_unsafe() || route.access == RouteAccess::Public {
        return Ok(());
    }
    let header = headers
        .get("x-csrf-token")
        .and_then(|value| value.to_str().ok());
    if header.is_some_and(|header| constant_time_eq(header, csrf)) {
        return Ok(());
    }
    let detail = "requests that use a session require the `X-CSRF-Token` header";
    Err(HttpProblem::new(
        ErrorCode::Csrf,
        StatusCode::FORBIDDEN,
        detail,
    ))
}

fn has_body(headers: &HeaderMap) -> bool {
    let length = headers.get(CONTENT_LENGTH).map(HeaderValue::as_bytes);
    length.is_some_and(|length| length != b"0") || headers.contains_key("transfer-encoding")
}

async fn parse_path_params(head: &mut Parts) -> Result<BTreeMap<String, String>, HttpProblem> {
    let not_found_error = || not_found("no object has this name");
    let raw_params = RawPathParams::from_request_parts(head, &())
        .await
        .map_err(|_| not_found_error())?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte);
    let mut params = BTreeMap::new();
    for (name, value) in &raw_params {
        if value.is_empty() || value.len() > MAX_PATH_PARAM_BYTES || !value.bytes().all(is_allowed)
        {
            return Err(not_found_error());
        }
        params.insert(name.to_owned(), value.to_owned());
    }
    Ok(params)
}

fn parse_query(route: &ApiRoute, query: &str) -> Result<BTreeMap<String, String>, HttpProblem> {
    let mut values = BTreeMap::new();
    if route.any_query {
        let pairs = url::form_urlencoded::parse(query.as_bytes()).into_owned();
        return Ok(pairs.collect());
    }
    for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
        let Some(parameter) = route
            .parameters
            .iter()
            .find(|declared| declared.name == name)
        else {
            return Err(malformed("unknown query parameter"));
        };
        let name = parameter.name;
        let is_valid = match parameter.kind {
            ParameterKind::Text => {
                value.chars().count() <= MAX_QUERY_VALUE_CHARS && !value.contains('\0')
            }
            ParameterKind::List => value.len() <= MAX_QUERY_LIST_BYTES && !value.contains('\0'),
            ParameterKind::Choice(choices) => choices.contains(&&*value),
            ParameterKind::Flag => value == "true" || value == "false",
            ParameterKind::Number(min, max) => {
                let is_numeric = value.bytes().all(|byte| byte.is_ascii_digit());
                let number = value.parse::<u64>();
                is_numeric && number.is_ok_and(|number| (min..=max).contains(&number))
            }
        };
        if !is_valid {
            return Err(malformed(format!(
                "the parameter `{name}` is invalid or out of range"
            )));
        }
        if values.insert(name.to_owned(), value.into_owned()).is_some() {
            return Err(malformed(format!(
                "the parameter `{name}` is specified more than once"
            )));
        }
    }
    let missing = route.parameters.iter().find(|parameter| {
        let value = values.get(parameter.name).map(String::as_str);
        parameter.is_required && value.unwrap_or_default().is_empty()
    });
    match missing {
        None => Ok(values),
        Some(QueryParameter { name, .. }) => {
            Err(malformed(format!("the parameter `{name}` is missing")))
        }
    }
}

fn parse_if_match(route: &ApiRoute, headers: &HeaderMap) -> Result<Option<Revision>, HttpProblem> {
    if !route.if_match {
        return Ok(None);
    }
    let Some(header) = headers.get(IF_MATCH) else {
        let detail = "this operation requires an `If-Match` header with the object's `ETag`";
        let status = StatusCode::PRECONDITION_REQUIRED;
        return Err(HttpProblem::new(
            ErrorCode::PreconditionRequired,
            status,
            detail,
        ));
    };
    let version = header.to_str().ok().and_then(parse_etag);
    if version.is_none() {
        // Neither `*` nor a list identifies the version that the client has read.
        return Err(malformed(
            "`If-Match` must contain a single `ETag`, exactly as the API returned it",
        ));
    }
    Ok(version)
}

/// Parses the version from one of our entity tags. Compressing proxies alter tags by making them
/// weak or appending the encoding (`"7-gzip"`), which does not change the version.
fn parse_etag(tag: &str) -> Option<Revision> {
    let tag = tag.trim();
    let tag = tag.strip_prefix("W/").unwrap_or(tag);
    let tag = tag.strip_prefix('"')?.strip_suffix('"')?;
    let version = match tag.split_once('-') {
        None => tag,
        Some((version, encoding)) => {
            let encoding = encoding.trim_start_matches('-');
            let is_known = ["gzip", "br", "zstd", "deflate"].contains(&encoding);
            is_known.then_some(version)?
        }
    };
    version.parse().ok().map(Revision)
}

async fn read_body(
    context: &ApiContext,
    route: &ApiRoute,
    headers: &HeaderMap,
    body: Body,
    limit: usize,
) -> Result<Value, HttpProblem> {
    if !is_json(headers) {
        let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        let detail = "the body must be `application/json`";
        return Err(HttpProblem::new(ErrorCode::UnsupportedType, status, detail).close_connection());
    }
    let encoding = headers.get(CONTENT_ENCODING);
    if encoding.is_some_and(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity")) {
        let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        let detail = "the body must be uncompressed, without `Content-Encoding`";
        return Err(HttpProblem::new(ErrorCode::UnsupportedType, status, detail).close_connection());
    }
    let collected = Limited::new(body, limit).collect();
    let bytes: Bytes = match tokio::time::timeout(BODY_TIMEOUT, collected).await {
        Ok(Ok(collected)) => collected.to_bytes(),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            let status = StatusCode::PAYLOAD_TOO_LARGE;
            let detail = format!("the body exceeds the limit of {limit} bytes");
            return Err(
                HttpProblem::new(ErrorCode::BodyTooLarge, status, detail).close_connection()
            );
        }
        Ok(Err(_)) => return Err(malformed("the body is truncated").close_connection()),
        Err(_) => {
            let status = StatusCode::REQUEST_TIMEOUT;
            let detail = "the body was not received in time";
            return Err(HttpProblem::new(ErrorCode::BodyTimeout, status, detail).close_connection());
        }
    };
    // The parser limits nesting, which bounds every later recursion over the value.
    let value = serde_json::from_slice(&bytes).map_err(|error| {
        if nests_too_deep(&bytes) {
            return malformed(format!(
                "the body is nested more than {NESTING_MAX} levels deep"
            ));
        }
        let (line, column) = (error.line(), error.column());
        malformed(format!(
            "the body is not valid JSON: error at line {line}, column {column}"
        ))
    })?;
    if route.short_form_handler_for(&value).is_some() {
        return Ok(value);
    }
    reject_if_any(context.validators.check(route.id, &value))?;
    Ok(value)
}

/// Cross-site forms cannot send JSON, so this check also defends against CSRF.
fn is_json(headers: &HeaderMap) -> bool {
    let header = headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    header.is_some_and(|text| {
        let essence = text.split(';').next().unwrap_or_default();
        essence.trim().eq_ignore_ascii_case("application/json")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_etags_rewritten_by_compressing_proxies() {
        for tag in [
            "\"7\"",
            "W/\"7\"",
            "\"7-gzip\"",
            "\"7--gzip\"",
            "W/\"7-br\"",
            " \"7\" ",
        ] {
            assert_eq!(parse_etag(tag), Some(Revision(7)), "{tag}");
        }
        for invalid in [
            "*",
            "7",
            "\"\"",
            "\"7\", \"8\"",
            "\"7-8\"",
            "\"-gzip\"",
            "w/\"7\"",
        ] {
            assert_eq!(parse_etag(invalid), None, "{invalid}");
        }
    }
}
