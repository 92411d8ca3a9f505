//! What every request passes on its way to a handler: who, may they, is it meant, is it well formed.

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
    Busy, Shared,
    call::{Call, Caller, Proof},
    cors,
    failure::{forbidden, invalid, malformed, missing, sign_in},
    route::{Access, Parameter, ParameterKind, Route},
    scope,
};
use crate::{Code, access::same, problem::Problem, proxies::Peer};

/// Bytes of a body that nobody needs.
const UNNEEDED_MAX: usize = 64 << 10;

/// How long a body may take.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Bytes of a name in a path.
const NAME_BYTES_MAX: usize = 100;

/// Characters of a text in a query.
const TEXT_MAX: usize = 200;

/// From this age on, that of what is answered is said.
const AGE_SAID: Duration = Duration::from_secs(2);

/// Says how old what is answered is, in milliseconds.
const AGE: HeaderName = HeaderName::from_static("hermod-store-age-ms");

/// Makes the router: exactly the routes of the table, and an answer for everything else.
pub(crate) fn router(shared: &Arc<Shared>, routes: Vec<Route>) -> Router {
    let mut paths: BTreeMap<&'static str, (MethodRouter, Vec<String>)> = BTreeMap::new();
    for route in routes {
        let Ok(filter) = MethodFilter::try_from(route.method.clone()) else {
            continue;
        };
        let (path, method) = (route.path, route.method.to_string());
        let (shared, route) = (shared.clone(), Arc::new(route));
        let serve = move |request: Request| serve(shared.clone(), route.clone(), request);
        let (served, methods) = paths.entry(path).or_default();
        *served = std::mem::take(served).on(filter, serve);
        methods.push(method);
    }
    let mut whole = Router::new();
    for (path, (served, methods)) in paths {
        let (shared, allow) = (shared.clone(), methods.join(", "));
        let other =
            move |request: Request| std::future::ready(other_method(&shared, &allow, &request));
        whole = whole.route(path, served.fallback(other));
    }
    let shared = shared.clone();
    whole.fallback(move |request: Request| {
        let problem = missing("there is nothing at this path");
        std::future::ready(elsewhere(&shared, &request, problem))
    })
}

fn other_method(shared: &Shared, allow: &str, request: &Request) -> Response<Body> {
    let status = StatusCode::METHOD_NOT_ALLOWED;
    let detail = format!("`{}` is not for this resource", request.method());
    let problem = Problem::new(Code::MethodNotAllowed, status, detail);
    let mut response = elsewhere(shared, request, problem);
    if response.status() == status
        && let Ok(allow) = HeaderValue::from_str(allow)
    {
        response.headers_mut().insert(ALLOW, allow);
    }
    response
}

fn elsewhere(shared: &Shared, request: &Request, problem: Problem) -> Response<Body> {
    let preflight = shared
        .origins
        .preflight(request.method(), request.headers());
    let problem = if has_body(request.headers()) {
        problem.closing()
    } else {
        problem
    };
    let response = preflight.unwrap_or_else(|| problem.into_response());
    dressed(
        shared,
        peer(request.extensions()),
        request.headers(),
        response,
    )
}

async fn serve(shared: Arc<Shared>, route: Arc<Route>, request: Request) -> Response<Body> {
    let (peer, headers) = (peer(request.extensions()), request.headers().clone());
    let response = match pass(&shared, &route, request).await {
        Ok(response) => response,
        Err(problem) => {
            let status = problem.status();
            tracing::debug!(operation = route.id, status = status.as_u16(), "refused");
            problem.into_response()
        }
    };
    dressed(&shared, peer, &headers, response)
}

/// Returns who asks, as the connection has found out.
fn peer(extensions: &Extensions) -> Peer {
    extensions.get().copied().unwrap_or(Peer::UNKNOWN)
}

/// Adds what every answer says to browsers.
fn dressed(
    shared: &Shared,
    peer: Peer,
    headers: &HeaderMap,
    mut response: Response<Body>,
) -> Response<Body> {
    let policy = (&*shared.options, shared.hsts);
    cors::protect(policy, peer.https, &mut response);
    shared.origins.allow(headers, &mut response);
    // Without a quorum what is answered is what this node last knew; its age says so.
    let age = shared.registry.store().health().age;
    if age >= AGE_SAID {
        let millis = HeaderValue::from(age.as_millis() as u64);
        response.headers_mut().insert(AGE, millis);
    }
    if response.status() == StatusCode::UNAUTHORIZED {
        let scheme = HeaderValue::from_static("Bearer");
        response.headers_mut().insert(WWW_AUTHENTICATE, scheme);
    }
    response
}

async fn pass(
    shared: &Arc<Shared>,
    route: &Route,
    request: Request,
) -> Result<Response<Body>, Problem> {
    let (mut head, body) = request.into_parts();
    // Whoever is refused before the body is read has it left unread, so the connection ends there.
    let is_followed = has_body(&head.headers);
    let unread = |problem: Problem| {
        if is_followed {
            problem.closing()
        } else {
            problem
        }
    };
    // What is public needs nobody, so nobody is looked up for it.
    let caller = match route.access {
        Access::Public => None,
        _ => shared
            .identify(route, &head.headers)
            .await
            .map_err(unread)?,
    };
    admit(route, caller.as_ref()).map_err(unread)?;
    is_meant(route, caller.as_ref(), &head.headers).map_err(unread)?;
    let query = read_query(route, head.uri.query().unwrap_or_default()).map_err(unread)?;
    let expected = expected(route, &head.headers).map_err(unread)?;
    let names = names(&mut head).await.map_err(unread)?;
    let mut ends = false;
    let body = if route.request.is_some() {
        let limit = shared.options.body_bytes_max;
        read_body(shared, route, &head.headers, body, limit).await?
    } else {
        ends = is_followed && !is_passed_over(body).await;
        Value::Null
    };
    let peer = peer(&head.extensions);
    let call = Call {
        caller,
        names,
        query,
        expected,
        body,
        address: peer.address,
        https: peer.https,
        busy: head.extensions.remove::<Busy>(),
        headers: head.headers,
    };
    let reply = async { (route.handler)(scope::confine(shared, route, &call).await?, call).await };
    let reply = reply.await;
    let mut reply = reply.map_err(|problem| if ends { problem.closing() } else { problem })?;
    if ends {
        let close = HeaderValue::from_static("close");
        reply.0.headers_mut().insert(CONNECTION, close);
    }
    Ok(reply.0)
}

/// Takes a body in that nobody needs: left unread it would end the connection, and with it the sender's next request. Returns false where it is too
/// long for that, or too slow.
async fn is_passed_over(body: Body) -> bool {
    let read = Limited::new(body, UNNEEDED_MAX).collect();
    matches!(tokio::time::timeout(BODY_TIMEOUT, read).await, Ok(Ok(_)))
}

/// Checks the role. Everything that the table does not allow is refused.
fn admit(route: &Route, caller: Option<&Caller>) -> Result<(), Problem> {
    let needed = match (route.access, caller) {
        (Access::Public, _) => return Ok(()),
        (_, None) => return Err(sign_in()),
        (Access::Registration, Some(caller)) if caller.proof == Proof::Registration => {
            return Ok(());
        }
        (Access::Registration, Some(_)) => AccessRole::Administrator,
        (Access::Own, Some(_)) => AccessRole::Viewer,
        (Access::Role(role), Some(_)) => role,
    };
    match caller {
        Some(caller) if caller.proof != Proof::Registration && caller.role >= needed => {
            caller.scopes.admit(route)
        }
        _ => Err(forbidden(format!("this needs role {needed}"))),
    }
}

/// Checks that a browser's page of ours sends it, and not one of another site that has the cookie sent along.
fn is_meant(route: &Route, caller: Option<&Caller>, headers: &HeaderMap) -> Result<(), Problem> {
    let Some(Proof::Session { csrf, .. }) = caller.map(|caller| &caller.proof) else {
        return Ok(());
    };
    if !route.is_unsafe() || route.access == Access::Public {
        return Ok(());
    }
    let shown = headers
        .get("x-csrf-token")
        .and_then(|value| value.to_str().ok());
    if shown.is_some_and(|shown| same(shown, csrf)) {
        return Ok(());
    }
    let detail = "with a session, this needs the header `X-CSRF-Token`";
    Err(Problem::new(Code::Csrf, StatusCode::FORBIDDEN, detail))
}

fn has_body(headers: &HeaderMap) -> bool {
    let length = headers.get(CONTENT_LENGTH).map(HeaderValue::as_bytes);
    length.is_some_and(|length| length != b"0") || headers.contains_key("transfer-encoding")
}

async fn names(head: &mut Parts) -> Result<BTreeMap<String, String>, Problem> {
    let nothing = || missing("there is nothing of this name");
    let read = RawPathParams::from_request_parts(head, &())
        .await
        .map_err(|_| nothing())?;
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@".contains(&byte);
    let mut names = BTreeMap::new();
    for (name, value) in &read {
        if value.is_empty() || value.len() > NAME_BYTES_MAX || !value.bytes().all(plain) {
            return Err(nothing());
        }
        names.insert(name.to_owned(), value.to_owned());
    }
    Ok(names)
}

fn read_query(route: &Route, query: &str) -> Result<BTreeMap<String, String>, Problem> {
    let mut found = BTreeMap::new();
    if route.any_query {
        let pairs = url::form_urlencoded::parse(query.as_bytes()).into_owned();
        return Ok(pairs.collect());
    }
    for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
        let Some(parameter) = route.parameters.iter().find(|known| known.name == name) else {
            return Err(malformed("a parameter of the query is not known here"));
        };
        let name = parameter.name;
        let fits = match parameter.kind {
            ParameterKind::Text => value.chars().count() <= TEXT_MAX && !value.contains('\0'),
            ParameterKind::Flag => value == "true" || value == "false",
            ParameterKind::Number(from, to) => {
                let digits = value.bytes().all(|byte| byte.is_ascii_digit());
                let number = value.parse::<u64>();
                digits && number.is_ok_and(|number| (from..=to).contains(&number))
            }
        };
        if !fits {
            return Err(malformed(format!(
                "the parameter `{name}` is out of bounds"
            )));
        }
        if found.insert(name.to_owned(), value.into_owned()).is_some() {
            return Err(malformed(format!("the parameter `{name}` stands twice")));
        }
    }
    let missing = route.parameters.iter().find(|parameter| {
        let value = found.get(parameter.name).map(String::as_str);
        parameter.is_needed && value.unwrap_or_default().is_empty()
    });
    match missing {
        None => Ok(found),
        Some(Parameter { name, .. }) => {
            Err(malformed(format!("the parameter `{name}` is missing")))
        }
    }
}

fn expected(route: &Route, headers: &HeaderMap) -> Result<Option<Revision>, Problem> {
    if !route.if_match {
        return Ok(None);
    }
    let Some(shown) = headers.get(IF_MATCH) else {
        let detail = "this needs the header `If-Match` with the `ETag` that was read";
        let status = StatusCode::PRECONDITION_REQUIRED;
        return Err(Problem::new(Code::PreconditionRequired, status, detail));
    };
    let version = shown.to_str().ok().and_then(version_of);
    if version.is_none() {
        // Neither `*` nor a list says which version somebody has seen.
        return Err(malformed("`If-Match` takes one `ETag` as it was answered"));
    }
    Ok(version)
}

/// Reads the version in an entity tag of ours. A proxy that packs answers marks their tags: it makes them weak, or adds
/// what it has packed with (`"7-gzip"`). A version is the same however it came.
fn version_of(tag: &str) -> Option<Revision> {
    let tag = tag.trim();
    let tag = tag.strip_prefix("W/").unwrap_or(tag);
    let tag = tag.strip_prefix('"')?.strip_suffix('"')?;
    let version = match tag.split_once('-') {
        None => tag,
        Some((version, packed)) => {
            let packed = packed.trim_start_matches('-');
            let is_known = ["gzip", "br", "zstd", "deflate"].contains(&packed);
            Some(version).filter(|_| is_known)?
        }
    };
    version.parse().ok().map(Revision)
}

async fn read_body(
    shared: &Shared,
    route: &Route,
    headers: &HeaderMap,
    body: Body,
    limit: usize,
) -> Result<Value, Problem> {
    if !is_json(headers) {
        let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        let detail = "the body has to be `application/json`";
        return Err(Problem::new(Code::UnsupportedType, status, detail).closing());
    }
    let coding = headers.get(CONTENT_ENCODING);
    if coding.is_some_and(|coding| !coding.as_bytes().eq_ignore_ascii_case(b"identity")) {
        let status = StatusCode::UNSUPPORTED_MEDIA_TYPE;
        let detail = "the body has to come unpacked, without `Content-Encoding`";
        return Err(Problem::new(Code::UnsupportedType, status, detail).closing());
    }
    let read = Limited::new(body, limit).collect();
    let bytes: Bytes = match tokio::time::timeout(BODY_TIMEOUT, read).await {
        Ok(Ok(read)) => read.to_bytes(),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            let status = StatusCode::PAYLOAD_TOO_LARGE;
            let detail = format!("a body takes {limit} bytes at most");
            return Err(Problem::new(Code::BodyTooLarge, status, detail).closing());
        }
        Ok(Err(_)) => return Err(malformed("the body broke off").closing()),
        Err(_) => {
            let status = StatusCode::REQUEST_TIMEOUT;
            let detail = "the body did not come in time";
            return Err(Problem::new(Code::BodyTimeout, status, detail).closing());
        }
    };
    // The parser refuses what is nested deeper, so that no walk over the value goes deep.
    let value = serde_json::from_slice(&bytes).map_err(|error| {
        if nests_too_deep(&bytes) {
            return malformed(format!(
                "the body has more than {NESTING_MAX} levels within each other"
            ));
        }
        let (line, column) = (error.line(), error.column());
        malformed(format!("the body is no JSON: line {line}, column {column}"))
    })?;
    let errors = shared.validators.check(route.id, &value);
    if errors.is_empty() {
        Ok(value)
    } else {
        Err(invalid(errors))
    }
}

/// Forms of other sites cannot be JSON, so this too keeps them out.
fn is_json(headers: &HeaderMap) -> bool {
    let shown = headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    shown.is_some_and(|text| {
        let essence = text.split(';').next().unwrap_or_default();
        essence.trim().eq_ignore_ascii_case("application/json")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_is_known_again_behind_a_proxy_that_packs() {
        for tag in [
            "\"7\"",
            "W/\"7\"",
            "\"7-gzip\"",
            "\"7--gzip\"",
            "W/\"7-br\"",
            " \"7\" ",
        ] {
            assert_eq!(version_of(tag), Some(Revision(7)), "{tag}");
        }
        for other in [
            "*",
            "7",
            "\"\"",
            "\"7\", \"8\"",
            "\"7-8\"",
            "\"-gzip\"",
            "w/\"7\"",
        ] {
            assert_eq!(version_of(other), None, "{other}");
        }
    }
}
