//! Keyed lookups of documents in an HTTP service.

use std::sync::{
    Arc, Mutex, PoisonError,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use async_trait::async_trait;
use futures_util::{StreamExt as _, TryStreamExt as _};
use hermod_connectors_kit::connection::web::display_url;
use hermod_sdk::{
    ConfigProblems, ConnectorError, ErrorKind, Lookup, LookupQuery, LookupResult, get_path,
    parse_json,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use reqwest::StatusCode;
use serde_json::Value;

use super::{
    config::{HttpFormat, HttpSourceConfig},
    request::{PageClient, PageRequest, PageRequestError},
};

/// Maximum number of concurrent requests in a call with several keys. A workflow passes one key per
/// call, and has its own pool.
const CONCURRENT_REQUESTS_MAX: usize = 8;

/// Characters to percent-encode: all but the unreserved ones.
///
/// Source: RFC 3986, section 2.3.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// Sends one request per key to an HTTP service.
pub(crate) struct HttpLookup {
    config: HttpSourceConfig,
    spec: LookupQuery,
    /// Created on the first lookup and dropped after an `Auth` error.
    connection: Mutex<Option<Arc<(PageClient, PageRequest)>>>,
    /// Whether any request has succeeded. If so, a rejection is blamed on the key rather than on
    /// the configuration.
    has_succeeded: AtomicBool,
}

impl HttpLookup {
    pub(crate) fn new(
        config: &HttpSourceConfig,
        spec: &LookupQuery,
    ) -> Result<Self, ConfigProblems> {
        let mut problems = ConfigProblems::default();
        if spec.query.is_some() {
            problems.add(
                "/query",
                "only applies to `sql_query`; use `path` for an HTTP source",
            );
        }
        if config.format != HttpFormat::Json {
            let message = "does not read JSON responses; set `format: json` on the source";
            problems.add("/source", message);
        }
        if let Some(path) = &spec.path {
            let indices = 1..=spec.by.len();
            let missing = indices
                .map(placeholder_for)
                .find(|placeholder| !path.contains(placeholder));
            if let Some(placeholder) = missing {
                let message =
                    format!("is missing the placeholder `{placeholder}` for one of the keys");
                problems.add("/path", message);
            } else if render_template(path, &vec!["x"; spec.by.len()]).contains(['{', '}', '#']) {
                let message = "contains a `#` or an unknown placeholder; use `{1}`, `{2}`, …, one for each entry in `keys`";
                problems.add("/path", message);
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Self {
            config: config.clone(),
            spec: spec.clone(),
            connection: Mutex::default(),
            has_succeeded: AtomicBool::default(),
        })
    }

    /// Returns the client. Secrets are resolved on first use, and again after an `Auth` error.
    fn open(&self) -> Result<Arc<(PageClient, PageRequest)>, ConnectorError> {
        let mut cached = self
            .connection
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(cached) = &*cached {
            return Ok(Arc::clone(cached));
        }
        let opened = Arc::new(PageClient::open(&self.config)?);
        *cached = Some(Arc::clone(&opened));
        Ok(opened)
    }

    async fn find_one(
        &self,
        client: &PageClient,
        base: &PageRequest,
        key: &[Value],
    ) -> Result<LookupResult, ConnectorError> {
        let texts: Vec<String> = key.iter().map(key_text).collect();
        // With an empty value, the URL would address something else, such as the whole list.
        if texts.iter().any(String::is_empty) {
            return Ok(LookupResult::Nothing);
        }
        let Some(request) = self.request_for(base, &texts) else {
            let reason = "`.` and `..` are not valid URL path segments";
            return Ok(LookupResult::Refused(reason.to_owned()));
        };
        let failure = match client.send(&request, None).await {
            Ok(Some(response)) => {
                self.has_succeeded.store(true, Relaxed);
                return self.parse_response(&response.body);
            }
            Ok(None) => return Ok(LookupResult::Nothing),
            Err(failure) => failure,
        };
        let PageRequestError { error, status, .. } = failure;
        let is_bad_request = matches!(
            status,
            Some(StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY)
        );
        if let Some(StatusCode::NOT_FOUND | StatusCode::GONE | StatusCode::NO_CONTENT) = status {
            return Ok(LookupResult::Nothing);
        }
        let error = self.redact_key(&error, base, &request);
        if is_bad_request && self.has_succeeded.load(Relaxed) {
            return Ok(LookupResult::Refused(error.report()));
        }
        Err(error)
    }

    /// Builds the request for a key. Returns `None` if the key would cause path traversal.
    fn request_for(&self, base: &PageRequest, texts: &[String]) -> Option<PageRequest> {
        let mut request = base.clone();
        let Some(path) = &self.spec.path else {
            for (name, text) in self.spec.by.iter().zip(texts) {
                request.set(name, text);
            }
            return Some(request);
        };
        let encoded: Vec<String> = texts
            .iter()
            .map(|text| utf8_percent_encode(text, RESERVED).to_string())
            .collect();
        let rendered = render_template(path, &encoded);
        let (path, query) = rendered.split_once('?').unwrap_or((&rendered, ""));
        let decoded = |name: &str| percent_decode_str(name).decode_utf8_lossy().into_owned();
        if path
            .split('/')
            .any(|name| [".", ".."].contains(&&*decoded(name)))
        {
            return None;
        }
        let base_path = request.url.path().trim_end_matches('/');
        let separator = if path.is_empty() || path.starts_with('/') {
            ""
        } else {
            "/"
        };
        let path = format!("{base_path}{separator}{path}");
        request.url.set_path(&path);
        if !query.is_empty() {
            let existing = request.url.query().map(|query| format!("{query}&"));
            let query = format!("{}{query}", existing.unwrap_or_default());
            request.url.set_query(Some(&query));
        }
        Some(request)
    }

    /// Parses a response body.
    fn parse_response(&self, body: &[u8]) -> Result<LookupResult, ConnectorError> {
        let fail = |message: String, hint: &str| {
            Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint))
        };
        let Ok(document) = parse_json(body) else {
            return fail(
                "the response is not valid JSON".to_owned(),
                "check the source's `url`",
            );
        };
        let data = match &self.config.data_path {
            None => Some(&document),
            Some(path) => get_path(&document, path),
        };
        match data {
            None if !self.config.data_optional => {
                let path = self.config.data_path.as_deref().unwrap_or_default();
                let message = format!("the response has no value at `{path}`");
                fail(
                    message,
                    "correct the source's `data_path`, or set `data_optional` if a missing value means no match",
                )
            }
            None | Some(Value::Null) => Ok(LookupResult::Nothing),
            Some(Value::Array(records)) => Ok(match &records[..] {
                [] => LookupResult::Nothing,
                [only_record] => LookupResult::Found(only_record.clone()),
                // Picking the first record could return data for a different key.
                multiple => {
                    let count = multiple.len();
                    LookupResult::Refused(format!(
                        "the response has {count} records for the key, expected one"
                    ))
                }
            }),
            Some(record) => Ok(LookupResult::Found(record.clone())),
        }
    }

    /// Removes the message's key from the text of an error.
    fn redact_key(
        &self,
        error: &ConnectorError,
        base: &PageRequest,
        request: &PageRequest,
    ) -> ConnectorError {
        let path = self.spec.path.as_deref().unwrap_or_default();
        let template_url = format!("{}{path}", display_url(&base.url));
        let report = error
            .report()
            .replace(&display_url(&request.url), &template_url);
        let redacted = error.reworded(report);
        match error.retry_after() {
            Some(wait) => redacted.with_retry_after(wait),
            None => redacted,
        }
    }
}

#[async_trait]
impl Lookup for HttpLookup {
    async fn find(&self, keys: &[Vec<Value>]) -> Result<Vec<LookupResult>, ConnectorError> {
        let connection = self.open()?;
        let (client, base) = &*connection;
        let requests = keys.iter().map(|key| self.find_one(client, base, key));
        let requests: Vec<_> = requests.collect();
        let results = futures_util::stream::iter(requests).buffered(CONCURRENT_REQUESTS_MAX);
        let results = results.try_collect().await;
        if results
            .as_ref()
            .is_err_and(|error: &ConnectorError| error.kind() == ErrorKind::ACTION_REQUIRED)
        {
            *self
                .connection
                .lock()
                .unwrap_or_else(PoisonError::into_inner) = None;
        }
        results
    }

    fn requests_each_key(&self) -> bool {
        true
    }
}

fn key_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Returns the 1-based placeholder for a value.
fn placeholder_for(number: usize) -> String {
    format!("{{{number}}}")
}

/// Substitutes the values in a single pass, so that placeholders inside values are not expanded.
fn render_template(template: &str, values: &[impl AsRef<str>]) -> String {
    let (mut output, mut rest) = (String::new(), template);
    while let Some(index) = rest.find('{') {
        output.push_str(&rest[..index]);
        rest = &rest[index..];
        let mut indices = values.iter().enumerate();
        let matched = indices.find_map(|(index, value)| {
            Some((value, rest.strip_prefix(&placeholder_for(index + 1))?))
        });
        let (text, remainder) = match matched {
            Some((value, remainder)) => (value.as_ref(), remainder),
            None => ("{", &rest[1..]),
        };
        output.push_str(text);
        rest = remainder;
    }
    output + rest
}
