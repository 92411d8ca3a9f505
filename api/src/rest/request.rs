//! The authorized request and the response type used by handlers.

use std::{collections::BTreeMap, net::IpAddr};

use axum::body::Body;
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectPrecondition, Revision,
    registry::{AccessRole, AuditAction},
};
use hyper::{
    HeaderMap, Response, StatusCode,
    header::{CACHE_CONTROL, CONTENT_ENCODING, ETAG, HeaderName, HeaderValue, LOCATION, VARY},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

use super::{error::not_found, etag::etag, scope::TokenScopes};
use crate::{
    ErrorCode,
    http::{
        busy_guard::ConnectionBusyGuard,
        compression::{accepts_encoding, gzip},
        problem::{HttpProblem, build_response},
    },
};

/// Responses shorter than this, in bytes, are not compressed.
const MIN_COMPRESSED_BYTES: usize = 1024;

/// How a caller authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallerCredential {
    /// A session cookie.
    Session {
        /// Hash of the cookie's token.
        hash: String,
        /// The expected value of `X-CSRF-Token`.
        csrf: String,
    },
    /// An API token.
    Token,
    /// The worker registration token.
    Registration,
}

/// An authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApiCaller {
    pub(crate) user: String,
    pub(crate) role: AccessRole,
    pub(crate) scopes: TokenScopes,
    pub(crate) credential: CallerCredential,
}

/// An authorized request whose parameters and body have been validated against the route table.
pub(crate) struct ApiRequest {
    pub(crate) caller: Option<ApiCaller>,
    pub(crate) path_params: BTreeMap<String, String>,
    pub(crate) query: BTreeMap<String, String>,
    pub(crate) headers: HeaderMap,
    pub(crate) if_match: Option<Revision>,
    pub(crate) body: Value,
    /// The unread body of a route that takes a file. The mutex only makes the request `Sync`.
    pub(crate) file: Option<tokio::sync::Mutex<Body>>,
    pub(crate) address: IpAddr,
    pub(crate) https: bool,
    pub(crate) busy: Option<ConnectionBusyGuard>,
}

impl ApiRequest {
    /// Returns the `id` path parameter.
    pub(crate) fn id(&self) -> &str {
        self.path_param("id")
    }

    /// Returns a path parameter.
    pub(crate) fn path_param(&self, name: &str) -> &str {
        self.path_params.get(name).map_or("", String::as_str)
    }

    /// Returns a numeric path parameter. A non-numeric value results in 404.
    pub(crate) fn path_number(&self, name: &str) -> Result<u64, HttpProblem> {
        let number = self.path_param(name).parse();
        number.map_err(|_| not_found("no object has this number"))
    }

    /// Returns a query parameter.
    pub(crate) fn query_param(&self, name: &str) -> Option<&str> {
        self.query.get(name).map(String::as_str)
    }

    /// Returns a numeric query parameter, or `default`.
    pub(crate) fn query_number(&self, name: &str, default: u64) -> u64 {
        let number = self.query.get(name).and_then(|text| text.parse().ok());
        number.unwrap_or(default)
    }

    /// Returns whether a Boolean query parameter is `true`.
    pub(crate) fn query_flag(&self, name: &str) -> bool {
        self.query.get(name).is_some_and(|text| text == "true")
    }

    /// Deserializes the body, which has already passed schema validation.
    pub(crate) fn body<T: DeserializeOwned>(&self) -> Result<T, HttpProblem> {
        let parsed = serde_json::from_value(self.body.clone()).or_else(|_| {
            // JSON Schema treats 7.0 as an integer, so accept it here too.
            let mut body = self.body.clone();
            normalize_integers(&mut body);
            serde_json::from_value(body)
        });
        parsed.map_err(|_| {
            // I10: serde's error message may quote the body.
            let status = StatusCode::UNPROCESSABLE_ENTITY;
            HttpProblem::new(
                ErrorCode::Invalid,
                status,
                "the request body does not have the expected structure",
            )
        })
    }

    /// Takes the body as a JSON object.
    pub(crate) fn take_object(&mut self) -> Map<String, Value> {
        match std::mem::take(&mut self.body) {
            Value::Object(fields) => fields,
            _ => Map::new(),
        }
    }

    /// Returns the precondition from `If-Match`.
    pub(crate) fn precondition(&self) -> ObjectPrecondition {
        self.if_match
            .map_or(ObjectPrecondition::Present, ObjectPrecondition::Version)
    }

    /// Returns the authenticated caller, which is always present on routes that require one.
    pub(crate) fn caller(&self) -> Result<&ApiCaller, HttpProblem> {
        self.caller
            .as_ref()
            .ok_or_else(super::error::unauthenticated)
    }

    /// Starts the audit log entry for an action.
    pub(crate) fn audit(&self, action: AuditKind) -> AuditAction {
        let user = self.caller.as_ref().map(|caller| caller.user.as_str());
        AuditAction {
            user: user.unwrap_or_default().into(),
            address: self.address.to_string(),
            action: action.as_str(),
            details: Map::new(),
        }
    }
}

/// A handler's response.
pub(crate) struct ApiResponse(pub(crate) Response<Body>);

impl ApiResponse {
    /// Responds with 200 and a JSON body.
    pub(crate) fn json(body: &impl Serialize) -> Self {
        Self::with_status(StatusCode::OK, body)
    }

    /// Responds with a potentially large JSON body, compressed if the client supports it. Do not
    /// use it for bodies that mix secrets with attacker-controlled data, because the compressed
    /// length would leak the secret.
    pub(crate) fn compressed_json(request: &ApiRequest, body: &impl Serialize) -> Self {
        let text = serde_json::to_string(body).unwrap_or_default();
        let should_compress =
            text.len() >= MIN_COMPRESSED_BYTES && accepts_encoding(&request.headers, "gzip");
        let Some(compressed) = should_compress.then(|| gzip(&text)).flatten() else {
            let uncompressed = build_response(StatusCode::OK, "application/json", text);
            return Self(no_store(uncompressed)).header(VARY, "accept-encoding");
        };
        let compressed = build_response(StatusCode::OK, "application/json", compressed);
        Self(no_store(compressed))
            .header(CONTENT_ENCODING, "gzip")
            .header(VARY, "accept-encoding")
    }

    /// Responds with 201 Created.
    pub(crate) fn created(body: &impl Serialize) -> Self {
        Self::with_status(StatusCode::CREATED, body)
    }

    /// Responds with 202 Accepted.
    pub(crate) fn accepted(body: &impl Serialize) -> Self {
        Self::with_status(StatusCode::ACCEPTED, body)
    }

    fn with_status(status: StatusCode, body: &impl Serialize) -> Self {
        let text = serde_json::to_string(body).unwrap_or_default();
        Self(no_store(build_response(status, "application/json", text)))
    }

    /// Responds with 204 No Content.
    pub(crate) fn no_content() -> Self {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        Self(no_store(response))
    }

    /// Responds with a 302 redirect.
    pub(crate) fn redirect(location: &str) -> Self {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::FOUND;
        Self(no_store(response)).header(LOCATION, location)
    }

    /// Changes the status to 201 Created.
    pub(crate) fn mark_created(mut self) -> Self {
        *self.0.status_mut() = StatusCode::CREATED;
        self
    }

    /// Sets the `ETag` header.
    pub(crate) fn etag(self, version: Revision) -> Self {
        self.header(ETAG, &etag(version))
    }

    /// Adds a header.
    pub(crate) fn header(mut self, name: HeaderName, value: &str) -> Self {
        if let Ok(value) = HeaderValue::from_str(value) {
            self.0.headers_mut().append(name, value);
        }
        self
    }
}

/// Converts numbers such as `7.0` to integers, recursively.
fn normalize_integers(value: &mut Value) {
    match value {
        Value::Number(number) => {
            let text = number.to_string();
            let integer = text
                .split_once('.')
                .filter(|(_, fraction)| fraction.bytes().all(|b| b == b'0'));
            if let Some(Ok(integer)) = integer.map(|(integer, _)| integer.parse::<u64>()) {
                *value = integer.into();
            }
        }
        Value::Array(items) => items.iter_mut().for_each(normalize_integers),
        Value::Object(fields) => fields.values_mut().for_each(normalize_integers),
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

/// Disables caching, because responses are specific to the caller.
fn no_store(mut response: Response<Body>) -> Response<Body> {
    let value = HeaderValue::from_static("no-store");
    response.headers_mut().insert(CACHE_CONTROL, value);
    response
}

/// Returns whether the caller may see the contents of messages.
pub(crate) fn may_see_payloads(request: &ApiRequest) -> bool {
    let caller = request.caller.as_ref();
    caller.is_some_and(|caller| caller.role >= hermod_storage::registry::AccessRole::Editor)
}
