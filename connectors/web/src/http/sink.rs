//! The `http` sink.
//!
//! The sink classifies responses as follows. 2xx means written. 408, 425, 5xx and all network
//! errors are `Unavailable`, and 429 is `Throttled`; both honor `Retry-After`. 3xx and statuses
//! that concern the endpoint (401 to 405, 407, 410, 421, 426, and 415 and 431 if the content type
//! and headers are the same for all messages) pause the sink until an operator intervenes (`Auth`).
//! 409 is retried while a request with the same key is in flight. Any other 4xx rejects the
//! request; the engine bisects a rejected batch to isolate the offending message. The body of a
//! successful response is inspected too, because individual messages may have failed
//! ([`result`](super::response::result)).
//!
//! If the URL comes from the message ([`shape`]), 404, 410 and 414 reject only that message, and a
//! `DELETE` of what is already gone has succeeded, unless the service seems to find nothing at all.
//!
//! Every request carries an `Idempotency-Key`, which by default is the message ID or, for a batch, a hash of
//! all its IDs. A service that supports these keys processes a retried request only once.

mod body;
pub(crate) mod config;
pub(crate) mod connector;
mod history;
pub(crate) mod route_config;
mod shape;
mod shared_urls;
mod signature;

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_connectors_kit::{
    connection::{
        compression::RequestCompression,
        identity::RequestAuthenticator,
        web::{LimitedBody, SecretRedactor, display_url},
    },
    http_status::retry_after,
    outcome::retry_outcome,
};
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Message, OutputFormat, RecordOutcome, Sink, SinkRecord,
    SinkWriteResult, TraceContext,
};
use reqwest::{
    Client, Method, StatusCode,
    header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};

use super::{
    error::{failure_of_status, no_response_error},
    response::{HttpResponseSummary, RequestProperties},
};
use body::{BatchBody, content_type, idempotency_key, representation};
use config::HttpMode;
use history::RequestHistory;
use shape::{RequestContent, RequestHead, RequestShape};
use signature::WebhookSigner;

/// Maximum number of response bytes to read.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Additional response bytes to read for each message that has its own result.
const ITEM_BYTES_MAX: usize = 4 << 10;
/// Above this size, per-message headers are considered the cause of oversized request headers.
const MESSAGE_HEADER_BYTES_TYPICAL: usize = 256;
/// After this many consecutive rejections, an unsupported content type is no longer blamed on
/// individual messages.
const CONSECUTIVE_REJECTIONS_MAX: u32 = 10;

/// Sends messages to an HTTP service.
///
/// # Durability
/// Confirms `accepted`: the service responded with 2xx. Durability beyond that is up to the
/// service.
pub struct HttpSink {
    client: Client,
    authenticator: RequestAuthenticator,
    compression: RequestCompression,
    shape: RequestShape,
    /// The headers that the client adds to every request, unless the request has its own.
    configured_headers: Vec<HeaderName>,
    signer: Option<WebhookSigner>,
    mode: HttpMode,
    format: OutputFormat,
    content_type: Option<HeaderValue>,
    items: Option<String>,
    timeout: Duration,
    history: Arc<RequestHistory>,
    credentials: SecretRedactor,
}

/// Returns the headers that propagate a message's trace context to the server.
fn trace_headers(message: &Message) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for name in [TraceContext::HEADER, TraceContext::STATE] {
        let mut message_headers = message.headers().iter();
        let header = message_headers.find(|(existing, _)| existing.eq_ignore_ascii_case(name));
        if let Some(value) = header.and_then(|(_, value)| HeaderValue::from_bytes(value).ok()) {
            headers.insert(HeaderName::from_static(name), value);
        }
    }
    headers
}

/// A request's body, and the headers that Hermod sets for it.
struct RequestBody<'a> {
    bytes: Bytes,
    headers: HeaderMap,
    idempotency_key: &'a str,
    response_bytes_max: usize,
}

impl HttpSink {
    /// Sends the requests in order and stops at the first failure, so that later messages cannot
    /// overtake it (I4).
    async fn deliver(&self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut outcomes = Vec::with_capacity(batch.records.len());
        let mut is_all_written = true;

        while is_all_written && outcomes.len() < batch.records.len() {
            let (count, result) = self.write_next(&batch.records[outcomes.len()..]).await;
            match result {
                Ok(SinkWriteResult::All) => {
                    outcomes.resize(outcomes.len() + count, RecordOutcome::Written);
                }
                Ok(SinkWriteResult::Each(each)) => {
                    is_all_written = each.len() == count
                        && each
                            .iter()
                            .all(|outcome| *outcome == RecordOutcome::Written);
                    outcomes.extend(each);
                }
                Err(error) if outcomes.is_empty() => return Err(error),
                Err(error) => {
                    is_all_written = false;
                    outcomes.push(RecordOutcome::Retry {
                        reason: error.report(),
                        after: error.retry_after(),
                    });
                }
            }
        }

        if is_all_written {
            return Ok(SinkWriteResult::All);
        }
        outcomes.resize_with(batch.records.len(), || {
            retry_outcome("an earlier message in the batch was not accepted")
        });
        Ok(SinkWriteResult::Each(outcomes))
    }

    /// Sends one request, for the first record and those after it that can share it. Returns their
    /// number and the result.
    async fn write_next(
        &self,
        records: &[SinkRecord],
    ) -> (usize, Result<SinkWriteResult, ConnectorError>) {
        let message = &records[0].message;
        let head = match self.shape.head(message) {
            Ok(head) => head,
            Err(error) => return (1, Ok(rejection(error.to_string()))),
        };
        if let Some((delete_head, delete)) = self.shape.abandoned_row(message) {
            let result = self.write_single(&delete_head, &delete).await;
            if !matches!(result, Ok(SinkWriteResult::All)) {
                return (1, result);
            }
        }
        if self.mode == HttpMode::Single || head.content == RequestContent::Nothing {
            return (1, self.write_single(&head, message).await);
        }

        let followers = records[1..].iter().take_while(|record| {
            self.shape
                .head(&record.message)
                .is_ok_and(|other| other == head)
                && self.shape.abandoned_row(&record.message).is_none()
        });
        let count = 1 + followers.count();
        (count, self.write_batch(&head, &records[..count]).await)
    }

    async fn write_single(
        &self,
        head: &RequestHead,
        message: &Message,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let key = idempotency_key(&message.id);
        let (format, represented) = representation(self.format, head.content, message);
        let (content_type, is_message_specific) = self.content_type_for(format, message);
        let own_header_bytes: usize = head.headers.values().map(HeaderValue::len).sum();
        let traits = RequestProperties {
            content_type: is_message_specific
                && self.history.rejections() < CONSECUTIVE_REJECTIONS_MAX,
            long_header: content_type.len() + key.len() + own_header_bytes
                > MESSAGE_HEADER_BYTES_TYPICAL,
            in_flight: self.history.may_be_processing(&key),
            url: head.has_own_url,
        };

        let mut body = RequestBody {
            bytes: Bytes::new(),
            headers: trace_headers(message),
            idempotency_key: &key,
            response_bytes_max: RESPONSE_BYTES_MAX,
        };
        if head.content != RequestContent::Nothing {
            body.bytes = format.body(&represented);
            body.headers.insert(CONTENT_TYPE, content_type);
        }

        let response = self.send(head, body).await?;
        if let Some(result) = self.judge_delete(head, response.status, message) {
            return Ok(result);
        }

        match self.parse_outcomes(head, &response, traits, &[message]) {
            Ok(SinkWriteResult::All) => {
                self.history.record_success();
                Ok(SinkWriteResult::All)
            }
            Err(error) if error.kind() == ErrorKind::Rejected => {
                self.history.record_rejection(&key);
                Ok(rejection(error.report()))
            }
            other => other,
        }
    }

    /// Returns the result of a `DELETE` whose resource was not found.
    fn judge_delete(
        &self,
        head: &RequestHead,
        status: StatusCode,
        message: &Message,
    ) -> Option<SinkWriteResult> {
        if head.method != Method::DELETE || !is_missing(head, status) {
            return None;
        }

        // I3: a gateway answers in this way while the service behind it is away.
        if status == StatusCode::NOT_FOUND && self.history.finds_nothing() {
            return Some(rejection(format!(
                "{} got {status}, as other requests did, so the resource may still exist",
                describe(head)
            )));
        }
        tracing::info!(message_id = %message.id, "{} got {status}, and counts as delivered", describe(head));
        Some(SinkWriteResult::All)
    }

    async fn write_batch(
        &self,
        head: &RequestHead,
        records: &[SinkRecord],
    ) -> Result<SinkWriteResult, ConnectorError> {
        let mut batch = BatchBody::encode(self.mode, self.format, head.content, records);
        if batch.count == 0 {
            return Ok(batch.merge(SinkWriteResult::Each(Vec::new())));
        }

        let content_type = self.content_type.clone().unwrap_or_else(|| {
            HeaderValue::from_static(match self.mode {
                HttpMode::Ndjson => "application/x-ndjson",
                HttpMode::Single | HttpMode::JsonArray => "application/json",
            })
        });
        let traits = RequestProperties {
            in_flight: self.history.may_be_processing(&batch.key),
            url: head.has_own_url,
            ..RequestProperties::default()
        };
        let body = RequestBody {
            bytes: std::mem::take(&mut batch.bytes),
            headers: HeaderMap::from_iter([(CONTENT_TYPE, content_type)]),
            idempotency_key: &batch.key,
            response_bytes_max: RESPONSE_BYTES_MAX + batch.count * ITEM_BYTES_MAX,
        };

        let response = self.send(head, body).await?;
        let result = self.parse_outcomes(head, &response, traits, &batch.messages(records))?;
        Ok(batch.merge(result))
    }

    /// Determines the outcome of each message from the response (I3).
    fn parse_outcomes(
        &self,
        head: &RequestHead,
        response: &HttpResponseSummary,
        traits: RequestProperties,
        sent: &[&Message],
    ) -> Result<SinkWriteResult, ConnectorError> {
        let result = match (response.error(&describe(head), traits), &self.items) {
            (Some(error), _) => Err(error),
            (None, Some(items)) if head.content != RequestContent::Nothing => {
                response.outcomes_at_pointer(items, sent)
            }
            (None, _) => response.detect_outcomes(sent),
        };

        result.map_err(|error| error.with_request_failure(failure_of_status(response.status)))
    }

    /// Sends one request and reads the response up to a size limit.
    async fn send(
        &self,
        head: &RequestHead,
        body: RequestBody<'_>,
    ) -> Result<HttpResponseSummary, ConnectorError> {
        let key = body.idempotency_key;
        let response = self.exchange(head, body).await;
        match &response {
            // The server abandons a request some time after the client does, if at all.
            Err(_) => self.history.record_unanswered(key, 2 * self.timeout),
            Ok(response) if response.status.is_success() => self.history.record_found(),
            Ok(response) if head.method != Method::DELETE && is_missing(head, response.status) => {
                self.history.record_missing(head.url.as_str());
            }
            Ok(_) => {}
        }
        response
    }

    /// Returns a request's headers. What the user configured wins over what Hermod would set.
    fn headers(&self, head: &RequestHead, body: &RequestBody<'_>) -> HeaderMap {
        let mut headers = body.headers.clone();
        let key = HeaderValue::from_str(body.idempotency_key).expect("the key is printable ASCII");
        headers.insert("idempotency-key", key);

        headers.extend(head.headers.clone());
        for name in &self.configured_headers {
            headers.remove(name);
        }

        if let Some(signer) = &self.signer {
            signer.sign(&mut headers, body.idempotency_key, &body.bytes);
        }
        headers
    }

    async fn exchange(
        &self,
        head: &RequestHead,
        body: RequestBody<'_>,
    ) -> Result<HttpResponseSummary, ConnectorError> {
        let mut request = self
            .client
            .request(head.method.clone(), head.url.clone())
            .headers(self.headers(head, &body));
        if head.content != RequestContent::Nothing {
            request = request.body(self.compression.compress(body.bytes).await?);
            if let Some(encoding) = self.compression.content_encoding() {
                request = request.header(CONTENT_ENCODING, encoding);
            }
        }

        let mut response = self
            .authenticator
            .send(request)
            .await?
            .map_err(|error| transport_error(head, error))?;
        let status = response.status();
        let LimitedBody { bytes, truncated } =
            LimitedBody::read(&mut response, body.response_bytes_max)
                .await
                .map_err(|error| transport_error(head, error))?;

        let location = response.headers().get("location");
        Ok(HttpResponseSummary {
            status,
            retry_after: retry_after(response.headers(), SystemTime::now()),
            location: location
                .and_then(|location| location.to_str().ok())
                .filter(|_| status.is_redirection())
                .map(str::to_owned),
            body: bytes,
            truncated,
            secrets: self.secrets_of(head),
        })
    }

    /// Returns the content type for a message's request, and whether it is specific to that
    /// message.
    fn content_type_for(&self, format: OutputFormat, message: &Message) -> (HeaderValue, bool) {
        if let Some(configured) = &self.content_type {
            return (configured.clone(), false);
        }
        let from_message = match format {
            OutputFormat::Payload => content_type(message),
            OutputFormat::Json => None,
        };
        let default_type = HeaderValue::from_static("application/json");
        match from_message.and_then(|text| HeaderValue::from_str(text).ok()) {
            Some(from_message) => {
                let is_message_specific = from_message != default_type;
                (from_message, is_message_specific)
            }
            None => (default_type, false),
        }
    }

    /// Returns a request's credentials, path, query and headers, which a service may echo (I10).
    fn secrets_of(&self, head: &RequestHead) -> SecretRedactor {
        let mut secrets = self.credentials.clone();
        secrets.add_url(&head.url);
        secrets.add_headers(&head.headers);
        secrets
    }
}

/// Returns whether the service does not have the resource that a message names.
fn is_missing(head: &RequestHead, status: StatusCode) -> bool {
    head.has_own_url && matches!(status, StatusCode::NOT_FOUND | StatusCode::GONE)
}

fn rejection(reason: String) -> SinkWriteResult {
    SinkWriteResult::Each(vec![RecordOutcome::Rejected { reason }])
}

/// Describes a request without its path and query, which may contain a token (I10).
fn describe(head: &RequestHead) -> String {
    format!("{} `{}`", head.method, display_url(&head.url))
}

fn transport_error(head: &RequestHead, error: reqwest::Error) -> ConnectorError {
    let verb = if error.is_timeout() {
        "timed out"
    } else {
        "failed"
    };
    no_response_error(format!("{} {verb}", describe(head)), error)
}

#[async_trait]
impl Sink for HttpSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.deliver(batch).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is buffered: `write` returns only after the responses arrive.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}
