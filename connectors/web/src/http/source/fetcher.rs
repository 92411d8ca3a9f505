//! Requests one page, and tells a page from a failure.
//!
//! Services report failures under status 200 too, and in their own words. What gives them away is
//! that the response lacks the records, or looks unlike every page that had some.

use std::{collections::HashSet, sync::Arc, time::SystemTime};

use async_trait::async_trait;
use hermod_connectors_kit::{connection::web::SecretRedactor, http_status::retry_after};
use hermod_sdk::{ConnectorError, ErrorKind, fingerprint};
use jiff::Timestamp;
use reqwest::StatusCode;
use serde_json::Value;
use tokio::time::Instant;

use super::{
    config::{HttpPagination, HttpSourceConfig},
    continuation,
    position::CacheValidators,
    records::{self, RecordPage},
    request::{PageClient, PageRequest, PageRequestError, PageResponse},
};
use crate::http::response::error_in_body;

/// The service that is polled. The model test replaces it.
#[async_trait]
pub(super) trait PageService: Send + Sync {
    /// Sends one request. Returns `None` if the service reports no change since `validators`.
    async fn request(
        &self,
        request: &PageRequest,
        validators: Option<&CacheValidators>,
    ) -> Result<Option<PageResponse>, PageRequestError>;

    /// Reads the credentials again, in case they were rotated.
    fn reload_credentials(&mut self, _config: &HttpSourceConfig) {}

    fn credentials(&self) -> SecretRedactor {
        SecretRedactor::default()
    }
}

#[async_trait]
impl PageService for PageClient {
    async fn request(
        &self,
        request: &PageRequest,
        validators: Option<&CacheValidators>,
    ) -> Result<Option<PageResponse>, PageRequestError> {
        self.send(request, validators).await
    }

    fn reload_credentials(&mut self, config: &HttpSourceConfig) {
        // If that fails, the old ones stay in use, and so does their error.
        if let Ok((client, _)) = Self::open(config) {
            *self = client;
        }
    }

    fn credentials(&self) -> SecretRedactor {
        self.credentials.clone()
    }
}

/// Where a page is in its poll.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PagePlace {
    First,
    /// It is requested with a sync token.
    FirstOfChanges,
    /// It follows a page with so many records.
    After(usize),
}

/// A page that was read.
pub(super) struct FetchedPage {
    pub(super) response: PageResponse,
    pub(super) page: RecordPage,
    pub(super) requested_at: Instant,
    /// The service's time when the page was requested, or a little earlier.
    pub(super) service_time: Timestamp,
    /// Whether it may lack records.
    pub(super) is_suspect: bool,
    /// The failure that it reports.
    pub(super) reported_failure: Option<String>,
}

/// Why a request did not return a trustworthy page.
pub(super) struct PageFailure {
    pub(super) error: ConnectorError,
    pub(super) status: Option<StatusCode>,
    /// What to make of the response if it stays the same.
    pub(super) fallback: Option<Box<PageFallback>>,
}

pub(super) enum PageFallback {
    /// The page has records beside its error, which may concern one field of one of them.
    Partial(FetchedPage),
    /// This may be how the service ends a list. The traits are those that make it unusual.
    End(FetchedPage, Vec<u64>),
}

impl From<ConnectorError> for PageFailure {
    fn from(error: ConnectorError) -> Self {
        Self {
            error,
            status: None,
            fallback: None,
        }
    }
}

/// Requests pages, and learns what the service's good responses look like.
pub(super) struct PageFetcher {
    config: Arc<HttpSourceConfig>,
    service: Box<dyn PageService>,
    base_request: PageRequest,
    /// The traits of pages with records and of confirmed ends, once there was such a page.
    usual_traits: Option<HashSet<u64>>,
    /// Whether the document itself has been the array of records.
    is_array: bool,
    largest_page: usize,
}

/// Maximum number of usual traits (I9).
const TRAITS_MAX: usize = 4096;

impl PageFetcher {
    pub(super) fn new(
        config: Arc<HttpSourceConfig>,
        service: Box<dyn PageService>,
        base_request: PageRequest,
    ) -> Self {
        Self {
            config,
            service,
            base_request,
            usual_traits: None,
            is_array: false,
            largest_page: 0,
        }
    }

    /// Sends one request. Returns `None` if the service reports no change since `validators`.
    pub(super) async fn fetch(
        &mut self,
        request: &PageRequest,
        place: PagePlace,
        validators: Option<&CacheValidators>,
    ) -> Result<Option<FetchedPage>, PageFailure> {
        let secrets = self.secrets_of(request);
        let requested_at = Instant::now();
        let result = match self.service.request(request, validators).await {
            Ok(Some(response)) => self.inspect(response, requested_at, place, &secrets),
            Ok(None) if validators.is_some() => return Ok(None),
            Ok(None) => {
                let message = "the service returned 304 Not Modified for an unconditional request";
                Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).into())
            }
            Err(failure) if failure.status == Some(StatusCode::NO_CONTENT) => {
                Ok(FetchedPage::empty(requested_at))
            }
            Err(failure) => Err(PageFailure {
                error: failure.error,
                status: failure.status,
                fallback: None,
            }),
        };

        let mut result = result.or_else(|failure| self.check_past_end(failure, place));
        if let Err(failure) = &mut result {
            self.prepare_retry(&secrets, failure);
        }
        result.map(Some)
    }

    /// Takes a fallback for the service's real answer.
    pub(super) fn accept(&mut self, fallback: PageFallback, error: &ConnectorError) -> FetchedPage {
        let mut fetched = match fallback {
            PageFallback::Partial(mut fetched) => {
                fetched.reported_failure = Some(error.to_string());
                fetched
            }
            PageFallback::End(mut fetched, traits) => {
                // I6: an outage that outlasts the retries looks the same, and only a person can tell.
                fetched.reported_failure = Some(format!(
                    "an unusual answer was taken for the end of the list ({error})"
                ));
                self.learn(traits);
                fetched
            }
        };
        fetched.is_suspect = true;
        fetched
    }

    /// Removes credentials from a text.
    pub(super) fn redact(&self, text: String) -> String {
        self.service.credentials().redact(text)
    }

    fn inspect(
        &mut self,
        response: PageResponse,
        requested_at: Instant,
        place: PagePlace,
        secrets: &SecretRedactor,
    ) -> Result<FetchedPage, PageFailure> {
        let wait = retry_after(&response.headers, SystemTime::now());
        let with_wait = |error: ConnectorError| match wait {
            Some(wait) => error.with_retry_after(wait),
            None => error,
        };

        let page = records::parse_page(&self.config, &response.body, secrets).map_err(with_wait)?;
        let reported = error_in_body(&page.document, secrets);
        if self.is_array && !page.document.is_array() {
            let message = "expected an array of records, as in earlier responses";
            let unlike = || ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
            return Err(with_wait(reported.unwrap_or_else(unlike)).into());
        }
        self.is_array = page.document.is_array() && self.config.data_path.is_none();

        // Otherwise the document is a record, whose fields can have any name.
        let is_envelope = self.config.data_path.is_some() || self.config.pages.is_some();
        let fetched = FetchedPage::new(response, page, requested_at);
        match reported.filter(|_| is_envelope).map(with_wait) {
            Some(error) => Self::judge_reported(fetched, error, place),
            None => self.judge_appearance(fetched, place),
        }
    }

    /// Judges a page that has the array of records, and reports a failure too.
    fn judge_reported(
        mut fetched: FetchedPage,
        error: ConnectorError,
        place: PagePlace,
    ) -> Result<FetchedPage, PageFailure> {
        if error.kind() != ErrorKind::ACTION_REQUIRED {
            return Err(error.into());
        }
        if !fetched.page.records.is_empty() {
            return Err(PageFailure::with(error, PageFallback::Partial(fetched)));
        }

        // Some services call an empty result an error.
        if place == PagePlace::First {
            fetched.is_suspect = true;
            fetched.reported_failure = Some(error.to_string());
            return Ok(fetched);
        }
        // I3: a page that is empty because of a failure must not complete the poll.
        Err(PageFailure {
            status: (fetched.page.document.pointer("/errors/0").is_none())
                .then_some(StatusCode::OK),
            ..error.into()
        })
    }

    /// Judges a page that reports no failure in any known way.
    fn judge_appearance(
        &mut self,
        mut fetched: FetchedPage,
        place: PagePlace,
    ) -> Result<FetchedPage, PageFailure> {
        let document = &fetched.page.document;
        let mut traits = continuation::traits(&self.config, document);
        if !fetched.page.records.is_empty() {
            self.largest_page = self.largest_page.max(fetched.page.records.len());
            self.learn(traits);
            return Ok(fetched);
        }

        let usual = self.usual_traits.as_ref();
        traits.retain(|found| usual.is_some_and(|usual| !usual.contains(found)));
        let sync = self.config.sync_token.as_ref();
        if traits.is_empty() || sync.is_some_and(|sync| sync.token_in(document).is_some()) {
            return Ok(fetched);
        }
        if !matches!(place, PagePlace::After(_)) {
            fetched.is_suspect = true;
            return Ok(fetched);
        }

        let message = "the page has no records, and has fields that earlier pages did not have";
        let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
        Err(PageFailure::with(error, PageFallback::End(fetched, traits)))
    }

    /// Counted pages run past the end of the list, which many services answer with an error.
    fn check_past_end(
        &self,
        mut failure: PageFailure,
        place: PagePlace,
    ) -> Result<FetchedPage, PageFailure> {
        let PagePlace::After(previous_page) = place else {
            return Err(failure);
        };
        let means_not_found = matches!(
            failure.status,
            Some(StatusCode::OK | StatusCode::NOT_FOUND | StatusCode::RANGE_NOT_SATISFIABLE)
        );
        let may_be_end = (self.config.pages.as_ref()).is_some_and(HttpPagination::is_counted)
            && failure.fallback.is_none()
            && failure.error.kind() == ErrorKind::ACTION_REQUIRED
            && !failure.error.is_denied()
            && (means_not_found || previous_page < self.largest_page);
        if !may_be_end {
            return Err(failure);
        }

        // The text may name the page's number.
        let text = failure.error.to_string();
        let wording = fingerprint(text.replace(char::is_numeric, "").as_bytes());
        let end = FetchedPage::empty(Instant::now());
        if (self.usual_traits.as_ref()).is_some_and(|usual| usual.contains(&wording)) {
            return Ok(end);
        }
        failure.fallback = Some(Box::new(PageFallback::End(end, vec![wording])));
        Err(failure)
    }

    fn learn(&mut self, traits: Vec<u64>) {
        let usual = self.usual_traits.get_or_insert_default();
        if usual.len() + traits.len() > TRAITS_MAX {
            usual.clear();
        }
        usual.extend(traits.into_iter().take(TRAITS_MAX));
    }

    fn prepare_retry(&mut self, secrets: &SecretRedactor, failure: &mut PageFailure) {
        let error = &failure.error;
        let report = secrets.redact(error.report());
        if report != error.report() {
            let reworded = error.reworded(report);
            failure.error = match error.retry_after() {
                Some(wait) => reworded.with_retry_after(wait),
                None => reworded,
            };
        }

        if failure.status.is_some() && failure.error.is_denied() {
            self.service.reload_credentials(&self.config);
        }
    }

    /// I10: a service may quote the request's path, query or token in its error.
    fn secrets_of(&self, request: &PageRequest) -> SecretRedactor {
        let mut secrets = self.service.credentials();
        request.add_secrets(&mut secrets);
        for (_, value) in request.values_unlike(&self.base_request) {
            secrets.add(value);
        }
        secrets
    }
}

impl PageFailure {
    fn with(error: ConnectorError, fallback: PageFallback) -> Self {
        Self {
            fallback: Some(Box::new(fallback)),
            ..error.into()
        }
    }
}

impl FetchedPage {
    fn new(response: PageResponse, page: RecordPage, requested_at: Instant) -> Self {
        let time = response.time();
        let time = time.checked_sub(requested_at.elapsed()).unwrap_or(time);
        Self {
            service_time: Timestamp::try_from(time).unwrap_or(Timestamp::MAX),
            response,
            page,
            requested_at,
            is_suspect: false,
            reported_failure: None,
        }
    }

    fn empty(requested_at: Instant) -> Self {
        let page = RecordPage {
            records: Vec::new(),
            document: Value::Null,
        };
        Self::new(PageResponse::default(), page, requested_at)
    }
}
