//! Response builders: JSON bodies, and problem details (RFC 9457) for errors.

use std::time::Duration;

use axum::body::Body;
use hermod_model::resources::DeletionObstacles;
use hermod_model::resources::ProblemDetails;
use hyper::{
    Response, StatusCode,
    header::{ALLOW, CONNECTION, CONTENT_TYPE, ETAG, HeaderName, HeaderValue, RETRY_AFTER},
};
use serde_json::{Map, Value, json};

use crate::{ErrorCode, diagnostic::DocumentDiagnostic};

const NOSNIFF: (HeaderName, HeaderValue) = (
    HeaderName::from_static("x-content-type-options"),
    HeaderValue::from_static("nosniff"),
);

const PROBLEM_CONTENT_TYPE: &str = "application/problem+json";

/// An error to be returned as an HTTP response. The detail never contains payloads or secrets
/// (I10).
#[derive(Clone, Debug)]
pub(crate) struct HttpProblem {
    code: ErrorCode,
    status: StatusCode,
    detail: String,
    retry_after: Option<Duration>,
    allow: Option<&'static str>,
    etag: Option<String>,
    errors: Vec<DocumentDiagnostic>,
    /// Boxed, because few problems have any.
    fields: Option<Box<Map<String, Value>>>,
    close: bool,
}

impl HttpProblem {
    /// Creates a problem.
    pub(crate) fn new(code: ErrorCode, status: StatusCode, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        Self {
            code,
            status,
            detail,
            retry_after: None,
            allow: None,
            etag: None,
            errors: Vec::new(),
            fields: None,
            close: false,
        }
    }

    /// Creates a 503 problem that tells the client when to try again.
    pub(crate) fn unavailable(code: ErrorCode, detail: impl Into<String>, wait: Duration) -> Self {
        Self::new(code, StatusCode::SERVICE_UNAVAILABLE, detail).retry_after(Some(wait))
    }

    /// Sets the `Retry-After` delay.
    pub(crate) fn retry_after(mut self, wait: Option<Duration>) -> Self {
        self.retry_after = wait;
        self
    }

    /// Sets the `Allow` header.
    pub(crate) fn allow(mut self, methods: &'static str) -> Self {
        self.allow = Some(methods);
        self
    }

    /// Sets the `ETag` header to the current version.
    pub(crate) fn etag(mut self, etag: String) -> Self {
        self.etag = Some(etag);
        self
    }

    /// Attaches the facts that clients need, so that they do not have to find them in the detail.
    pub(crate) fn obstacles(mut self, obstacles: &DeletionObstacles) -> Self {
        if let Value::Object(fields) = json!(obstacles) {
            self.fields = Some(fields.into());
        }
        self
    }

    /// Attaches validation errors.
    pub(crate) fn errors(mut self, errors: Vec<DocumentDiagnostic>) -> Self {
        self.errors = errors;
        self
    }

    /// Returns the validation errors with `pointer` prepended to their pointers, or the problem
    /// itself if it has none.
    pub(crate) fn into_prefixed_errors(
        self,
        pointer: &str,
    ) -> Result<Vec<DocumentDiagnostic>, Self> {
        if self.errors.is_empty() {
            return Err(self);
        }
        let prefixed = |error: DocumentDiagnostic| DocumentDiagnostic {
            pointer: format!("{pointer}{}", error.pointer),
            ..error
        };
        Ok(self.errors.into_iter().map(prefixed).collect())
    }

    /// Rewrites the validation errors.
    pub(crate) fn map_errors(
        mut self,
        rewrite: impl FnOnce(Vec<DocumentDiagnostic>) -> Vec<DocumentDiagnostic>,
    ) -> Self {
        self.errors = rewrite(self.errors);
        self
    }

    /// Closes the connection after the response, because the request was not fully read.
    pub(crate) fn close_connection(mut self) -> Self {
        self.close = true;
        self
    }

    /// Like [`close_connection`](Self::close_connection), if the condition holds.
    pub(crate) fn close_connection_if(mut self, condition: bool) -> Self {
        self.close |= condition;
        self
    }

    /// Returns the HTTP status.
    pub(crate) fn status(&self) -> StatusCode {
        self.status
    }

    /// Returns the error code.
    pub(crate) fn code(&self) -> ErrorCode {
        self.code
    }

    /// Returns the description of this occurrence.
    pub(crate) fn detail(&self) -> &str {
        &self.detail
    }

    /// Returns the `Retry-After` delay.
    pub(crate) fn retry_delay(&self) -> Option<Duration> {
        self.retry_after
    }

    /// Converts the problem into a GraphQL error response.
    pub(crate) fn into_graphql(self) -> Response<Body> {
        let error = json!({
            "message": &self.detail,
            "extensions": {"code": self.code.text(), "hint": self.code.hint()},
        });
        let text = json!({"errors": [error]}).to_string();
        let response = build_response(self.status, "application/json", text);
        self.with_headers(response)
    }

    /// Converts the problem into an HTTP response.
    pub(crate) fn into_response(self) -> Response<Body> {
        let response = build_response(self.status, PROBLEM_CONTENT_TYPE, self.to_json());
        self.with_headers(response)
    }

    /// Serializes a raw HTTP/1.1 response, for a connection that is closed without being served.
    pub(crate) fn into_wire(self) -> String {
        let (status, document) = (self.status, self.to_json());
        let wait = self.retry_after.map(whole_seconds);
        let wait = wait.map_or_else(String::new, |wait| format!("retry-after: {wait}\r\n"));
        format!(
            "HTTP/1.1 {status}\r\ncontent-type: {PROBLEM_CONTENT_TYPE}\r\ncontent-length: {}\r\n{wait}connection: close\r\n\r\n{document}",
            document.len(),
        )
    }

    fn to_json(&self) -> String {
        let details = ProblemDetails {
            kind: format!("urn:hermod:error:{}", self.code.text()),
            title: self.code.title().to_owned(),
            status: self.status.as_u16(),
            detail: self.detail.clone(),
            code: self.code.text().to_owned(),
            hint: self.code.hint().to_owned(),
            more: format!("hermod explain {}", self.code.text()),
            errors: self.errors.clone(),
            fields: self.fields.as_deref().cloned().unwrap_or_default(),
        };
        serde_json::to_string(&details).unwrap_or_default()
    }

    fn with_headers(self, mut response: Response<Body>) -> Response<Body> {
        let headers = response.headers_mut();
        if let Some(wait) = self.retry_after {
            headers.insert(RETRY_AFTER, HeaderValue::from(whole_seconds(wait)));
        }
        if let Some(methods) = self.allow {
            headers.insert(ALLOW, HeaderValue::from_static(methods));
        }
        if let Some(Ok(etag)) = self.etag.map(HeaderValue::try_from) {
            headers.insert(ETAG, etag);
        }
        if self.close {
            headers.insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

/// Rounds up to at least one second, so that clients never retry too early.
fn whole_seconds(wait: Duration) -> u64 {
    (wait.as_secs() + u64::from(wait.subsec_nanos() > 0)).max(1)
}

/// Builds a response with the given status, content type and body.
pub(crate) fn build_response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Body>,
) -> Response<Body> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(NOSNIFF.0, NOSNIFF.1);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_rounds_up_to_whole_seconds() {
        for (wait, seconds) in [(0, 1), (1, 1), (1000, 1), (1001, 2), (2500, 3)] {
            assert_eq!(whole_seconds(Duration::from_millis(wait)), seconds);
        }
    }
}
