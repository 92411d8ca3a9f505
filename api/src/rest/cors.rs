//! CORS and security headers.

use axum::body::Body;
use hyper::{
    HeaderMap, Method, Response, StatusCode,
    header::{
        ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS,
        ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS,
        ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD, CONTENT_SECURITY_POLICY,
        HeaderValue, ORIGIN, REFERRER_POLICY, STRICT_TRANSPORT_SECURITY, VARY,
        X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
    },
};

use super::options::{ApiError, ApiOptions};

/// Settings for HTTP Strict Transport Security (HSTS).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HstsOptions {
    /// Whether HSTS also applies to subdomains (`HERMOD_HSTS_INCLUDE_SUBDOMAINS`). Other services
    /// there may not support HTTPS.
    pub include_subdomains: bool,
}

impl HstsOptions {
    /// Returns the header value, with a `max-age` of two years. Source: hstspreload.org.
    fn header(self) -> HeaderValue {
        HeaderValue::from_static(if self.include_subdomains {
            "max-age=63072000; includeSubDomains"
        } else {
            "max-age=63072000"
        })
    }
}

/// The origins that may make cross-origin requests.
pub(crate) struct AllowedOrigins(Vec<HeaderValue>);

impl AllowedOrigins {
    /// Parses exact origins of the form `https://host[:port]`. Rejects `*` and patterns.
    pub(crate) fn new(origins: &[String]) -> Result<Self, ApiError> {
        let parse = |text: &String| {
            let invalid = |reason: &str| ApiError::Option {
                option: "HERMOD_CORS_ALLOW_ORIGINS",
                reason: format!("`{text}` {reason}"),
            };
            let url = url::Url::parse(text).map_err(|_| invalid("is not a valid origin"))?;
            // The URL parser accepts `*` in a host name, but it was almost certainly meant as a
            // wildcard.
            let is_exact = url.origin().ascii_serialization() == *text && !text.contains('*');
            if !is_exact || !matches!(url.scheme(), "http" | "https") {
                return Err(invalid(
                    "must contain only a scheme, host and port, exactly as browsers send it",
                ));
            }
            HeaderValue::from_str(text).map_err(|_| invalid("is not a valid origin"))
        };
        Ok(Self(origins.iter().map(parse).collect::<Result<_, _>>()?))
    }

    fn allowed<'a>(&self, headers: &'a HeaderMap) -> Option<&'a HeaderValue> {
        headers.get(ORIGIN).filter(|origin| self.0.contains(origin))
    }

    /// Responds to a CORS preflight request.
    pub(crate) fn preflight(&self, method: &Method, headers: &HeaderMap) -> Option<Response<Body>> {
        if method != Method::OPTIONS || !headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD) {
            return None;
        }
        let mut response = Response::new(Body::empty());
        *response.status_mut() = StatusCode::NO_CONTENT;
        if self.allowed(headers).is_some() {
            let response_headers = [
                (ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, DELETE"),
                (
                    ACCESS_CONTROL_ALLOW_HEADERS,
                    "authorization, content-type, if-match, x-csrf-token",
                ),
                (ACCESS_CONTROL_MAX_AGE, "600"),
            ];
            for (name, value) in response_headers {
                response
                    .headers_mut()
                    .insert(name, HeaderValue::from_static(value));
            }
        }
        Some(response)
    }

    /// Adds the CORS headers if the request's origin is allowed.
    pub(crate) fn allow(&self, headers: &HeaderMap, response: &mut Response<Body>) {
        if self.0.is_empty() {
            return;
        }
        let response_headers = response.headers_mut();
        response_headers.append(VARY, HeaderValue::from_static("origin"));
        if let Some(origin) = self.allowed(headers) {
            response_headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
            response_headers.insert(
                ACCESS_CONTROL_ALLOW_CREDENTIALS,
                HeaderValue::from_static("true"),
            );
            response_headers.insert(
                ACCESS_CONTROL_EXPOSE_HEADERS,
                HeaderValue::from_static("etag, hermod-store-age-ms, retry-after"),
            );
        }
    }
}

/// Adds the security headers.
pub(crate) fn add_security_headers(
    options: &ApiOptions,
    hsts: HstsOptions,
    https: bool,
    response: &mut Response<Body>,
) {
    let response_headers = response.headers_mut();
    if let Ok(policy) = HeaderValue::from_str(&options.content_security_policy) {
        response_headers.insert(CONTENT_SECURITY_POLICY, policy);
    }
    response_headers.insert(X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
    response_headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    response_headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if options.hsts || https {
        response_headers.insert(STRICT_TRANSPORT_SECURITY, hsts.header());
    }
}
