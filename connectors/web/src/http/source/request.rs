//! Page requests and the handling of their responses.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use hermod_connectors_kit::{
    connection::{
        identity::RequestAuthenticator,
        service::set_parameter,
        web::{LimitedBody, SecretRedactor, display_url},
    },
    http_status::classify_status,
};
use hermod_sdk::{ConnectorError, ErrorKind, set_path};
use reqwest::{
    Client, Method, StatusCode,
    header::{
        ACCEPT, ACCEPT_ENCODING, CONTENT_TYPE, ETAG, HeaderMap, IF_MODIFIED_SINCE, IF_NONE_MATCH,
        LAST_MODIFIED,
    },
};
use serde_json::Value;
use url::Url;

use super::{
    config::{HttpFormat, HttpSourceConfig, HttpSourceMethod},
    position::CacheValidators,
};
use crate::http::{error::no_response_error, response_error};

/// A request for one page.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PageRequest {
    pub(crate) url: Url,
    /// Null for a `GET`.
    pub(crate) body: Value,
}

impl PageRequest {
    /// Sets a query parameter, or a field of the body if `name` is a JSON pointer (starts with
    /// `/`).
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        if name.starts_with('/') {
            // Send numeric values as JSON numbers, for services that expect them.
            let number = value.parse::<u64>().ok();
            let value = number
                .filter(|number| number.to_string() == value)
                .map_or_else(|| value.into(), Value::from);
            // `check` has verified that the body is an object.
            set_path(&mut self.body, name, value).ok();
            return;
        }
        set_parameter(&mut self.url, name, value);
    }

    /// Returns the path segments, parameters and body fields that `other` lacks, with their names.
    pub(super) fn values_unlike(&self, other: &Self) -> Vec<(String, String)> {
        let known = other.values();
        let mut values = self.values();
        values.retain(|value| !known.contains(value));
        values
    }

    fn values(&self) -> Vec<(String, String)> {
        let segments = self.url.path().split('/');
        let mut values: Vec<_> = segments
            .map(|segment| (String::new(), segment.to_owned()))
            .chain(self.url.query_pairs().into_owned())
            .collect();

        let mut fields = vec![("", &self.body)];
        while let Some((name, value)) = fields.pop() {
            match value {
                Value::Object(nested) => fields.extend(nested.iter().map(|(k, v)| (&**k, v))),
                Value::String(text) => values.push((name.to_owned(), text.clone())),
                Value::Number(number) => values.push((name.to_owned(), number.to_string())),
                Value::Null | Value::Bool(_) | Value::Array(_) => {}
            }
        }
        values
    }

    /// Adds whatever could be a token in the URL or the body (I10).
    pub(super) fn add_secrets(&self, secrets: &mut SecretRedactor) {
        secrets.add_url(&self.url);
        for (_, value) in self.values() {
            secrets.add_possible_token(&value);
        }
    }

    /// Returns a fingerprint of the request.
    pub(crate) fn fingerprint(&self) -> u64 {
        hermod_sdk::fingerprint(format!("{}\n{}", self.url, self.body).as_bytes())
    }
}

/// The reason a request did not return a page of records.
#[derive(Debug)]
pub(crate) struct PageRequestError {
    pub(crate) error: ConnectorError,
    /// The response status, if there was a response.
    pub(crate) status: Option<StatusCode>,
}

impl From<ConnectorError> for PageRequestError {
    fn from(error: ConnectorError) -> Self {
        Self {
            error,
            status: None,
        }
    }
}

impl From<PageRequestError> for ConnectorError {
    fn from(failure: PageRequestError) -> Self {
        failure.error
    }
}

/// A response that contains records.
#[derive(Debug, Default)]
pub(crate) struct PageResponse {
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl PageResponse {
    /// Returns the response's cache validators (`ETag`, `Last-Modified`), tied to the request.
    pub(crate) fn validators(&self, page_request: &PageRequest) -> Option<CacheValidators> {
        let text = |name| Some(self.headers.get(name)?.to_str().ok()?.to_owned());
        let etag = text(ETAG);
        // The list can change again within the second that the header names.
        let last_modified = text(LAST_MODIFIED).filter(|date| {
            let modified = httpdate::parse_http_date(date).ok();
            modified.is_some_and(|modified| modified + Duration::from_secs(1) <= self.time())
        });
        (etag.is_some() || last_modified.is_some()).then(|| CacheValidators {
            request: page_request.fingerprint(),
            etag,
            last_modified,
        })
    }

    /// Returns the time of the response according to the server's clock.
    pub(crate) fn time(&self) -> SystemTime {
        let date = self.headers.get("date").and_then(|date| date.to_str().ok());
        let date = date.and_then(|date| httpdate::parse_http_date(date).ok());
        date.unwrap_or_else(SystemTime::now)
    }
}

fn transport_error(url: &Url, error: reqwest::Error) -> ConnectorError {
    no_response_error(format!("cannot reach `{}`", display_url(url)), error)
}

/// Sends page requests.
pub(crate) struct PageClient {
    client: Client,
    authenticator: RequestAuthenticator,
    method: Method,
    format: HttpFormat,
    body_bytes_max: usize,
    pub(crate) credentials: SecretRedactor,
}

impl PageClient {
    /// Resolves secrets and returns the client and the request for the first page.
    pub(crate) fn open(config: &HttpSourceConfig) -> Result<(Self, PageRequest), ConnectorError> {
        let (url, mut headers) = config.access.open(&config.url)?;
        let authenticator = config.access.authenticator(&url, &mut headers);
        let defaults = [
            (ACCEPT, "application/json, */*;q=0.5"),
            (ACCEPT_ENCODING, "gzip, deflate, zstd"),
            (CONTENT_TYPE, "application/json"),
        ];
        let is_post = config.method == HttpSourceMethod::Post;
        for (name, value) in defaults {
            if !headers.all.contains_key(&name) && (name != CONTENT_TYPE || is_post) {
                headers
                    .all
                    .insert(name, reqwest::header::HeaderValue::from_static(value));
            }
        }
        let page_request = PageRequest {
            url,
            body: config.body.clone(),
        };
        let timeout = Some(Duration::from_millis(config.timeout_ms));
        Ok((
            Self {
                client: config
                    .access
                    .client(&page_request.url, headers.all, timeout)?,
                authenticator,
                method: if is_post { Method::POST } else { Method::GET },
                format: config.format,
                body_bytes_max: config.body_bytes_max,
                credentials: headers.credentials,
            },
            page_request,
        ))
    }

    /// Sends one request. Returns `None` if the service reports no change since `validators`.
    pub(crate) async fn send(
        &self,
        page_request: &PageRequest,
        validators: Option<&CacheValidators>,
    ) -> Result<Option<PageResponse>, PageRequestError> {
        let mut headers = HeaderMap::new();
        if let Some(validators) =
            validators.filter(|validators| validators.request == page_request.fingerprint())
        {
            for (name, text) in [
                (IF_NONE_MATCH, &validators.etag),
                (IF_MODIFIED_SINCE, &validators.last_modified),
            ] {
                if let Some(value) = text.as_ref().and_then(|text| text.parse().ok()) {
                    headers.insert(name, value);
                }
            }
        }
        self.send_as(None, headers, page_request).await
    }

    /// Sends one request with further headers, and with `method` instead of the source's.
    pub(crate) async fn send_as(
        &self,
        method: Option<Method>,
        headers: HeaderMap,
        page_request: &PageRequest,
    ) -> Result<Option<PageResponse>, PageRequestError> {
        let mut secrets = self.credentials.clone();
        secrets.add_headers(&headers);

        let method = method.unwrap_or_else(|| self.method.clone());
        let mut request = self
            .client
            .request(method.clone(), page_request.url.clone())
            .headers(headers);
        request = match &page_request.body {
            Value::Null => request,
            Value::String(text) => request.body(text.clone()),
            document => request.body(document.to_string()),
        };
        let to_error = |error| transport_error(&page_request.url, error);
        let mut response = self.authenticator.send(request).await?.map_err(to_error)?;
        let status = response.status();
        if status == StatusCode::NOT_MODIFIED {
            return Ok(None);
        }
        let body = LimitedBody::read(&mut response, self.body_bytes_max).await;
        let body = body.map_err(to_error)?;
        let headers = response.headers().clone();
        if classify_status(status).is_some() {
            page_request.add_secrets(&mut secrets);
            let request = format!("`{method} {}`", display_url(&page_request.url));
            return Err(PageRequestError {
                error: response_error(&request, status, &headers, body, &secrets),
                status: Some(status),
            });
        }
        if body.truncated {
            let message = format!(
                "the response from `{}` exceeds {} bytes",
                display_url(&page_request.url),
                self.body_bytes_max
            );
            let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("request smaller pages, or raise `body_bytes_max`");
            return Err(error.into());
        }
        // A service with no records still sends a JSON document, so an empty body means it was
        // truncated.
        if self.format == HttpFormat::Json && body.bytes.trim_ascii().is_empty() {
            let message = format!(
                "`{}` returned {status} with an empty body",
                display_url(&page_request.url)
            );
            return Err(PageRequestError {
                error: ConnectorError::new(ErrorKind::Unavailable, message),
                status: Some(status),
            });
        }
        Ok(Some(PageResponse {
            headers,
            body: body.bytes,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_parameter_in_query_or_body() {
        let mut page_request = PageRequest {
            url: "https://a.example/list?limit=5&after=x".parse().unwrap(),
            body: serde_json::json!({"query": "q", "page": {"size": 5}}),
        };
        page_request.set("after", "a b&c");
        page_request.set("/page/after", "y");
        page_request.set("/page/number", "7");
        assert_eq!(page_request.url.query(), Some("limit=5&after=a+b%26c"));
        assert_eq!(
            page_request.body.to_string(),
            r#"{"query":"q","page":{"size":5,"after":"y","number":7}}"#
        );
    }
}
