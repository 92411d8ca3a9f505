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
//! Every request carries an `Idempotency-Key`, which is the message ID or, for a batch, a hash of
//! all its IDs. A service that supports these keys processes a retried request only once.

mod body;
pub(crate) mod config;
pub(crate) mod connector;
mod history;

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
        web::{LimitedBody, SecretRedactor, describe_request_error, display_url},
    },
    http_status::retry_after,
};
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Message, OutputFormat, RecordOutcome, Sink, SinkWriteResult,
    TraceContext,
};
use reqwest::{
    Client, Method,
    header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use url::Url;

use super::{
    error::{failure_of_status, failure_of_transport},
    response::{HttpResponseSummary, RequestProperties},
};
use body::{BatchBody, content_type, idempotency_key};
use config::HttpMode;
use history::RequestHistory;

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
    method: Method,
    url: Url,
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

impl HttpSink {
    async fn deliver(&self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        match self.mode {
            HttpMode::Single => self.write_single(batch).await,
            HttpMode::Ndjson | HttpMode::JsonArray => self.write_batch(batch).await,
        }
    }

    /// Sends one request per message and stops at the first failure, so that later messages cannot
    /// overtake it (I4).
    async fn write_single(&self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            let message = &record.message;
            let body = self.format.body(message);
            let key = idempotency_key(&message.id);
            let (content_type, is_message_specific) = self.content_type_for(message);
            let long_header = content_type.len() + key.len() > MESSAGE_HEADER_BYTES_TYPICAL;
            let in_flight = self.history.may_be_processing(&key);
            let result = self
                .send(
                    body,
                    trace_headers(message),
                    &key,
                    content_type,
                    RESPONSE_BYTES_MAX,
                )
                .await
                .and_then(|response| {
                    let traits = RequestProperties {
                        content_type: is_message_specific
                            && self.history.rejections() < CONSECUTIVE_REJECTIONS_MAX,
                        long_header,
                        in_flight,
                    };
                    self.parse_outcomes(&response, traits, &[message])
                });
            let error = match result {
                Ok(SinkWriteResult::All) => {
                    self.history.record_success();
                    outcomes.push(RecordOutcome::Written);
                    continue;
                }
                Ok(SinkWriteResult::Each(traits)) => {
                    outcomes.extend(traits);
                    break;
                }
                Err(error) => error,
            };
            if error.kind() == ErrorKind::Rejected {
                self.history.record_rejection(&key);
                let reason = error.report();
                outcomes.push(RecordOutcome::Rejected { reason });
            } else if outcomes.is_empty() {
                return Err(error);
            } else {
                outcomes.push(RecordOutcome::Retry {
                    reason: error.report(),
                    after: error.retry_after(),
                });
            }
            break;
        }
        if outcomes.len() == batch.records.len()
            && outcomes
                .iter()
                .all(|outcome| *outcome == RecordOutcome::Written)
        {
            return Ok(SinkWriteResult::All);
        }
        outcomes.resize_with(batch.records.len(), || RecordOutcome::Retry {
            reason: "an earlier message in the batch was not accepted".to_owned(),
            after: None,
        });
        Ok(SinkWriteResult::Each(outcomes))
    }

    async fn write_batch(&self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut body = BatchBody::encode(self.mode, self.format, batch);
        if body.count == 0 {
            return Ok(body.merge(SinkWriteResult::Each(Vec::new())));
        }
        let content_type = self.content_type.clone().unwrap_or_else(|| {
            HeaderValue::from_static(match self.mode {
                HttpMode::Ndjson => "application/x-ndjson",
                HttpMode::Single | HttpMode::JsonArray => "application/json",
            })
        });
        let response_bytes_max = RESPONSE_BYTES_MAX + body.count * ITEM_BYTES_MAX;
        let traits = RequestProperties {
            in_flight: self.history.may_be_processing(&body.key),
            ..RequestProperties::default()
        };
        let bytes = std::mem::take(&mut body.bytes);
        let response = self
            .send(
                bytes,
                HeaderMap::new(),
                &body.key,
                content_type,
                response_bytes_max,
            )
            .await?;
        let result = self.parse_outcomes(&response, traits, &body.messages(batch))?;
        Ok(body.merge(result))
    }

    /// Determines the outcome of each message from the response (I3).
    fn parse_outcomes(
        &self,
        response: &HttpResponseSummary,
        traits: RequestProperties,
        sent: &[&Message],
    ) -> Result<SinkWriteResult, ConnectorError> {
        let failure = failure_of_status(response.status);
        if let Some(error) = response.error(&self.describe_request(), traits) {
            return Err(self.redact(&error).with_request_failure(failure));
        }
        let result = match &self.items {
            Some(items) => response.outcomes_at_pointer(items, sent),
            None => response.detect_outcomes(sent),
        };
        result
            .map(|result| self.redact_outcomes(result))
            .map_err(|error| self.redact(&error).with_request_failure(failure))
    }

    /// Sends one request and reads the response up to a size limit.
    async fn send(
        &self,
        body: Bytes,
        headers: HeaderMap,
        key: &str,
        content_type: HeaderValue,
        response_bytes_max: usize,
    ) -> Result<HttpResponseSummary, ConnectorError> {
        let response = self
            .exchange(body, headers, key, content_type, response_bytes_max)
            .await;
        if response.is_err() {
            // The server abandons a request some time after the client does, if at all.
            self.history.record_unanswered(key, 2 * self.timeout);
        }
        response
    }

    async fn exchange(
        &self,
        body: Bytes,
        headers: HeaderMap,
        key: &str,
        content_type: HeaderValue,
        response_bytes_max: usize,
    ) -> Result<HttpResponseSummary, ConnectorError> {
        let to_error = |error: reqwest::Error| {
            let verb = if error.is_timeout() {
                "timed out"
            } else {
                "failed"
            };
            let message = format!("{} {verb}", self.describe_request());
            ConnectorError::new(
                hermod_connectors_kit::connection::proxy::connect_error_kind(&error),
                message,
            )
            .denied()
            .with_request_failure(failure_of_transport(&error))
            .with_source(describe_request_error(error))
        };
        let mut request = self
            .client
            .request(self.method.clone(), self.url.clone())
            .headers(headers)
            .header(CONTENT_TYPE, content_type)
            .header("idempotency-key", key)
            .body(self.compression.compress(body).await?);
        if let Some(encoding) = self.compression.content_encoding() {
            request = request.header(CONTENT_ENCODING, encoding);
        }
        let mut response = self.authenticator.send(request).await?.map_err(to_error)?;
        let status = response.status();
        let body = LimitedBody::read(&mut response, response_bytes_max).await;
        let LimitedBody { bytes, truncated } = body.map_err(to_error)?;
        let header = |name| response.headers().get(name)?.to_str().ok();
        Ok(HttpResponseSummary {
            status,
            retry_after: retry_after(response.headers(), SystemTime::now()),
            location: header("location")
                .filter(|_| status.is_redirection())
                .map(str::to_owned),
            body: bytes,
            truncated,
        })
    }

    /// Returns the content type for a message's request, and whether it is specific to that
    /// message.
    fn content_type_for(&self, message: &Message) -> (HeaderValue, bool) {
        if let Some(configured) = &self.content_type {
            return (configured.clone(), false);
        }
        let from_message = match self.format {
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

    /// Describes the request without its query string, which may contain a token (I10).
    fn describe_request(&self) -> String {
        format!("{} `{}`", self.method, display_url(&self.url))
    }

    /// Redacts our credentials from an error, because some services echo the request (I10).
    fn redact(&self, error: &ConnectorError) -> ConnectorError {
        let text = self.credentials.redact(error.report());
        let redacted = error.reworded(text);
        match error.retry_after() {
            Some(wait) => redacted.with_retry_after(wait),
            None => redacted,
        }
    }

    fn redact_outcomes(&self, result: SinkWriteResult) -> SinkWriteResult {
        let SinkWriteResult::Each(mut outcomes) = result else {
            return result;
        };
        for outcome in &mut outcomes {
            if let RecordOutcome::Rejected { reason } | RecordOutcome::Retry { reason, .. } =
                outcome
            {
                *reason = self.credentials.redact(std::mem::take(reason));
            }
        }
        SinkWriteResult::Each(outcomes)
    }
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
