//! Keyed lookups of documents in an HTTP service.

mod request;

use std::sync::{
    Arc, Mutex, PoisonError,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use async_trait::async_trait;
use futures_util::{StreamExt as _, TryStreamExt as _};
use hermod_sdk::{
    ConfigProblems, ConnectorError, ErrorKind, Lookup, LookupQuery, LookupResult, get_path,
    parse_json,
};
use reqwest::{
    StatusCode,
    header::{CONTENT_TYPE, HeaderValue},
};
use serde_json::Value;

use self::request::{KeyRequest, KeyRequestTemplate, UnfitKey};
use super::{
    config::{HttpFormat, HttpSourceConfig},
    request::{PageClient, PageRequest, PageRequestError},
};

/// Maximum number of concurrent requests in a call with several keys. A workflow passes one key per
/// call, and has its own pool.
const CONCURRENT_REQUESTS_MAX: usize = 8;

/// Sends one request per key to an HTTP service.
pub(crate) struct HttpLookup {
    config: HttpSourceConfig,
    template: KeyRequestTemplate,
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
                "only applies to `sql_query`. Use `path` for an HTTP source",
            );
        }
        if config.format != HttpFormat::Json {
            let message = "does not read JSON responses. Set `format: json` on the source";
            problems.add("/source", message);
        }
        let template = KeyRequestTemplate::new(spec, &mut problems);
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Self {
            config: config.clone(),
            template,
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
        let KeyRequest {
            method,
            mut headers,
            page,
        } = match self.template.render(base, key) {
            Ok(request) => request,
            Err(UnfitKey::Missing) => return Ok(LookupResult::Nothing),
            Err(error) => return Ok(LookupResult::Refused(error.to_string())),
        };

        let mut configured = self.config.access.headers.keys();
        if !page.body.is_null() && !configured.any(|name| name.eq_ignore_ascii_case("content-type"))
        {
            let json = HeaderValue::from_static("application/json");
            headers.entry(CONTENT_TYPE).or_insert(json);
        }

        let failure = match client.send_as(method, headers, &page).await {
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
        if is_bad_request && self.has_succeeded.load(Relaxed) {
            return Ok(LookupResult::Refused(error.report()));
        }
        Err(error)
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
