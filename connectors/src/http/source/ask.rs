//! Requests for a page of records, and what their answers mean.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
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
    config::{HttpAsking, HttpFormat, HttpSourceConfig},
    position::State,
};
use crate::{
    connection::{
        service::set_parameter,
        web::{Body, Credentials, shown, why},
    },
    http::{answer::failure, refusal},
};

/// What is asked for.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Ask {
    pub(super) url: Url,
    /// Nothing for a `GET`.
    pub(super) body: Value,
}

impl Ask {
    /// Sets a parameter: in the address, or at a place of the body where its name begins with `/`.
    pub(super) fn set(&mut self, name: &str, value: &str) {
        if name.starts_with('/') {
            // A service that takes numbers there gets one.
            let value = value
                .parse::<u64>()
                .map_or_else(|_| value.into(), Value::from);
            // `check` has made sure that the body is an object.
            set_path(&mut self.body, name, value).ok();
            return;
        }
        set_parameter(&mut self.url, name, value);
    }

    /// Returns a number that stands for the request.
    pub(super) fn number(&self) -> u64 {
        hermod_sdk::fingerprint(format!("{}\n{}", self.url, self.body).as_bytes())
    }
}

/// Why there is no answer that holds records.
#[derive(Debug)]
pub(super) struct Trouble {
    pub(super) error: ConnectorError,
    /// Whether the service refuses what it was asked for, as it does with the token of a page that has ended.
    pub(super) is_refusal: bool,
    /// What it has answered with, if it has.
    pub(super) status: Option<StatusCode>,
}

impl From<ConnectorError> for Trouble {
    fn from(error: ConnectorError) -> Self {
        Self {
            error,
            is_refusal: false,
            status: None,
        }
    }
}

impl From<Trouble> for ConnectorError {
    fn from(trouble: Trouble) -> Self {
        trouble.error
    }
}

/// An answer that holds records.
#[derive(Debug)]
pub(super) struct Answered {
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Answered {
    /// Returns what the service calls the state that it has given, for the request that it has answered.
    pub(super) fn state(&self, ask: &Ask) -> Option<State> {
        let text = |name| Some(self.headers.get(name)?.to_str().ok()?.to_owned());
        let (etag, last_modified) = (text(ETAG), text(LAST_MODIFIED));
        (etag.is_some() || last_modified.is_some()).then(|| State {
            request: ask.number(),
            etag,
            last_modified,
        })
    }

    /// Returns when the service made the answer, by its own clock.
    pub(super) fn time(&self) -> SystemTime {
        let date = self.headers.get("date").and_then(|date| date.to_str().ok());
        let date = date.and_then(|date| httpdate::parse_http_date(date).ok());
        date.unwrap_or_else(SystemTime::now)
    }
}

/// Sends requests.
pub(super) struct Asker {
    client: Client,
    method: Method,
    format: HttpFormat,
    body_bytes_max: usize,
    pub(super) credentials: Credentials,
}

impl Asker {
    /// Resolves secrets, and returns what the first page is asked for with.
    pub(super) fn open(config: &HttpSourceConfig) -> Result<(Self, Ask), ConnectorError> {
        let (url, mut headers) = config.access.open(&config.url)?;
        let own = [
            (ACCEPT, "application/json, */*;q=0.5"),
            (ACCEPT_ENCODING, "gzip, deflate, zstd"),
            (CONTENT_TYPE, "application/json"),
        ];
        let is_post = config.method == HttpAsking::Post;
        for (name, value) in own {
            if !headers.all.contains_key(&name) && (name != CONTENT_TYPE || is_post) {
                headers
                    .all
                    .insert(name, reqwest::header::HeaderValue::from_static(value));
            }
        }
        let ask = Ask {
            url,
            body: config.body.clone(),
        };
        let timeout = Some(Duration::from_millis(config.timeout_ms));
        Ok((
            Self {
                client: config.access.client(&ask.url, headers.all, timeout)?,
                method: if is_post { Method::POST } else { Method::GET },
                format: config.format,
                body_bytes_max: config.body_bytes_max,
                credentials: headers.credentials,
            },
            ask,
        ))
    }

    /// Asks once. Nothing is returned where the service says that nothing has changed since `state`.
    pub(super) async fn ask(
        &self,
        ask: &Ask,
        state: Option<&State>,
    ) -> Result<Option<Answered>, Trouble> {
        let mut request = self.client.request(self.method.clone(), ask.url.clone());
        if let Some(state) = state.filter(|state| state.request == ask.number()) {
            if let Some(etag) = &state.etag {
                request = request.header(IF_NONE_MATCH, etag);
            }
            if let Some(date) = &state.last_modified {
                request = request.header(IF_MODIFIED_SINCE, date);
            }
        }
        request = match &ask.body {
            Value::Null => request,
            Value::String(text) => request.body(text.clone()),
            document => request.body(document.to_string()),
        };
        let failed = |error: reqwest::Error| {
            let message = format!("`{}` cannot be reached", shown(&ask.url));
            ConnectorError::new(crate::connection::proxy::failure_kind(&error), message)
                .with_source(why(error))
        };
        let mut response = request.send().await.map_err(failed)?;
        let status = response.status();
        if status == StatusCode::NOT_MODIFIED {
            return Ok(None);
        }
        let read = Body::read(&mut response, self.body_bytes_max).await;
        let read = read.map_err(failed)?;
        let headers = response.headers().clone();
        if failure(status).is_some() {
            let request = format!("`{} {}`", self.method, shown(&ask.url));
            return Err(Trouble {
                error: refusal(&request, status, &headers, read, &self.credentials),
                is_refusal: matches!(status.as_u16(), 400 | 404 | 410 | 422),
                status: Some(status),
            });
        }
        if read.cut {
            let message = format!(
                "the answer of `{}` is longer than {} bytes",
                shown(&ask.url),
                self.body_bytes_max
            );
            let error = ConnectorError::new(ErrorKind::Auth, message)
                .with_mend("ask for smaller pages, or raise `body_bytes_max`");
            return Err(error.into());
        }
        // A service that has nothing says so; one that says nothing was cut off.
        if self.format == HttpFormat::Json && read.bytes.trim_ascii().is_empty() {
            let message = format!("`{}` answered {status} without a body", shown(&ask.url));
            return Err(Trouble {
                error: ConnectorError::new(ErrorKind::Unavailable, message),
                is_refusal: false,
                status: Some(status),
            });
        }
        Ok(Some(Answered {
            headers,
            body: read.bytes,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_goes_into_the_address_or_to_its_place_in_the_body() {
        let mut ask = Ask {
            url: "https://a.example/list?limit=5&after=x".parse().unwrap(),
            body: serde_json::json!({"query": "q", "page": {"size": 5}}),
        };
        ask.set("after", "a b&c");
        ask.set("/page/after", "y");
        ask.set("/page/number", "7");
        assert_eq!(ask.url.query(), Some("limit=5&after=a+b%26c"));
        assert_eq!(
            ask.body.to_string(),
            r#"{"query":"q","page":{"size":5,"after":"y","number":7}}"#
        );
    }
}
