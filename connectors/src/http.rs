//! Web services: the sink `http` sends messages to them, the source `http` ([`source`]) asks them for records.
//!
//! What an answer to the sink means: 2xx is written. 408, 425, 5xx and every failure of the network are `Unavailable`, 429
//! is `Throttled`; both wait as long as `Retry-After` asks. 3xx and what speaks of the address (401 to 405, 407, 410,
//! 421, 426, and 415 and 431 where type and headers are the same for all messages) pause the sink until a person
//! has looked (`Auth`). 409 is tried again while a request with the same key is under way. Any other 4xx refuses
//! what was sent; a batch that is refused as a whole is bisected by the engine until the message at fault stands
//! alone. A success is read as well: some of its messages may have failed ([`result`]).
//!
//! Every request carries an `Idempotency-Key`: the message's id, or for a batch a hash over all of its ids, so
//! that a service that knows such keys takes a repeated request once.

mod answer;
mod body;
mod config;
mod refusal;
mod requests;
mod result;
mod sign;
pub(crate) mod source;

use std::time::{Duration, Instant, SystemTime};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Format, Message, Outcome, Sink, TraceContext, Written,
};
use reqwest::{
    Client, Method,
    header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use url::Url;

use self::{
    answer::{Answer, Own},
    body::{BatchBody, content_type, key_of},
};
use crate::connection::web::{Body, Credentials, shown, why};

pub(crate) use answer::{failure, retry_after};
pub use config::{HttpMethod, HttpMode, HttpOptions, HttpSinkConfig};
pub(crate) use refusal::refusal;
pub use requests::HttpRequests;
pub(crate) use result::fate;

/// How much of an answer is read.
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// How much more of it is read for each message whose own result stands in it.
const ITEM_BYTES_MAX: usize = 4 << 10;
/// Longer headers of a message's own make its request's headers long.
const OWN_BYTES_USUAL: usize = 256;
/// After so many messages that were refused one after the other, a type that is not taken is no matter of one message.
const REFUSALS_MAX: u32 = 10;

/// Sends messages to a web service.
///
/// # Durability
/// It confirms `accepted`: the service said 2xx. What it does with the message then is its own affair.
pub struct HttpSink {
    client: Client,
    method: Method,
    url: Url,
    mode: HttpMode,
    format: Format,
    content_type: Option<HeaderValue>,
    items: Option<String>,
    timeout: Duration,
    /// The key of a request that had no answer, and until when the other side may still be working on it.
    unanswered: Option<(String, Instant)>,
    /// The key of the message that was refused last, and how many were since the last that was taken.
    refused: (String, u32),
    credentials: Credentials,
}

/// Returns the headers with which the other side goes on with a message's trace.
fn trace(message: &Message) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for name in [TraceContext::HEADER, TraceContext::STATE] {
        let mut all = message.headers().iter();
        let found = all.find(|(known, _)| known.eq_ignore_ascii_case(name));
        if let Some(value) = found.and_then(|(_, value)| HeaderValue::from_bytes(value).ok()) {
            headers.insert(HeaderName::from_static(name), value);
        }
    }
    headers
}

impl HttpSink {
    /// Sends one request after the other, up to the first that is not taken: what comes behind it must not
    /// overtake it (I4).
    async fn write_single(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            let message = &record.message;
            let body = self.format.body(message);
            let key = key_of(&message.id);
            let (content_type, is_own) = self.type_of(message);
            let own = Own {
                content_type: is_own && self.refused.1 < REFUSALS_MAX,
                long_header: content_type.len() + key.len() > OWN_BYTES_USUAL,
                in_flight: self.in_flight(&key),
            };
            let sent = self
                .send((body, trace(message)), &key, content_type, ANSWER_BYTES_MAX)
                .await
                .and_then(|answer| self.read(&answer, own, &[message]));
            let error = match sent {
                Ok(Written::All) => {
                    self.refused.1 = 0;
                    outcomes.push(Outcome::Written);
                    continue;
                }
                Ok(Written::Each(own)) => {
                    outcomes.extend(own);
                    break;
                }
                Err(error) => error,
            };
            if error.kind() == ErrorKind::Rejected {
                // It is tried again before it becomes a dead letter.
                if self.refused.0 != key {
                    self.refused = (key, self.refused.1 + 1);
                }
                let reason = error.report();
                outcomes.push(Outcome::Rejected { reason });
            } else if outcomes.is_empty() {
                return Err(error);
            } else {
                outcomes.push(Outcome::Retry {
                    reason: error.report(),
                    after: error.retry_after(),
                });
            }
            break;
        }
        if outcomes.len() == batch.records.len()
            && outcomes.iter().all(|outcome| *outcome == Outcome::Written)
        {
            return Ok(Written::All);
        }
        outcomes.resize_with(batch.records.len(), || Outcome::Retry {
            reason: "a message before it was not taken".to_owned(),
            after: None,
        });
        Ok(Written::Each(outcomes))
    }

    async fn write_batch(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        let mut body = BatchBody::of(self.mode, self.format, batch);
        if body.count == 0 {
            return Ok(body.merge(Written::Each(Vec::new())));
        }
        let content_type = self.content_type.clone().unwrap_or_else(|| {
            HeaderValue::from_static(match self.mode {
                HttpMode::Ndjson => "application/x-ndjson",
                HttpMode::Single | HttpMode::JsonArray => "application/json",
            })
        });
        let answer_bytes_max = ANSWER_BYTES_MAX + body.count * ITEM_BYTES_MAX;
        let own = Own {
            in_flight: self.in_flight(&body.key),
            ..Own::default()
        };
        let bytes = std::mem::take(&mut body.bytes);
        let answer = self
            .send(
                (bytes, HeaderMap::new()),
                &body.key,
                content_type,
                answer_bytes_max,
            )
            .await?;
        let written = self.read(&answer, own, &body.messages(batch))?;
        Ok(body.merge(written))
    }

    /// Reads what became of the messages of a request (I3).
    fn read(
        &self,
        answer: &Answer,
        own: Own,
        sent: &[&Message],
    ) -> Result<Written, ConnectorError> {
        if let Some(error) = answer.error(&self.request(), own) {
            return Err(self.redact(&error));
        }
        let written = match &self.items {
            Some(items) => answer.items(items, sent),
            None => answer.results(sent),
        };
        written
            .map(|written| self.redact_outcomes(written))
            .map_err(|error| self.redact(&error))
    }

    /// Returns whether the other side may still be working on an earlier request with this key.
    fn in_flight(&self, key: &str) -> bool {
        let unanswered = self.unanswered.as_ref();
        unanswered.is_some_and(|(known, until)| known == key && Instant::now() < *until)
    }

    /// Sends one request and reads its answer up to a limit.
    async fn send(
        &mut self,
        body: (Bytes, HeaderMap),
        key: &str,
        content_type: HeaderValue,
        answer_bytes_max: usize,
    ) -> Result<Answer, ConnectorError> {
        let answer = self
            .exchange(body, key, content_type, answer_bytes_max)
            .await;
        if answer.is_err() && !self.in_flight(key) {
            // The other side gives up a request some time after its sender did, if at all.
            self.unanswered = Some((key.to_owned(), Instant::now() + 2 * self.timeout));
        }
        answer
    }

    async fn exchange(
        &self,
        (body, headers): (Bytes, HeaderMap),
        key: &str,
        content_type: HeaderValue,
        answer_bytes_max: usize,
    ) -> Result<Answer, ConnectorError> {
        let failed = |error: reqwest::Error| {
            let what = if error.is_timeout() {
                "had no answer in time"
            } else {
                "failed"
            };
            let message = format!("{} {what}", self.request());
            ConnectorError::new(crate::connection::proxy::failure_kind(&error), message)
                .with_source(why(error))
        };
        let mut response = self
            .client
            .request(self.method.clone(), self.url.clone())
            .headers(headers)
            .header(CONTENT_TYPE, content_type)
            .header("idempotency-key", key)
            .body(body)
            .send()
            .await
            .map_err(failed)?;
        let status = response.status();
        let body = Body::read(&mut response, answer_bytes_max).await;
        let Body { bytes, cut } = body.map_err(failed)?;
        let header = |name| response.headers().get(name)?.to_str().ok();
        Ok(Answer {
            status,
            retry_after: answer::retry_after(response.headers(), SystemTime::now()),
            location: header("location")
                .filter(|_| status.is_redirection())
                .map(str::to_owned),
            body: bytes,
            cut,
        })
    }

    /// Returns the content type of a message's request, and whether it is one that others do not have.
    fn type_of(&self, message: &Message) -> (HeaderValue, bool) {
        if let Some(configured) = &self.content_type {
            return (configured.clone(), false);
        }
        let own = match self.format {
            Format::Payload => content_type(message),
            Format::Json => None,
        };
        let usual = HeaderValue::from_static("application/json");
        match own.and_then(|text| HeaderValue::from_str(text).ok()) {
            Some(own) => {
                let is_own = own != usual;
                (own, is_own)
            }
            None => (usual, false),
        }
    }

    /// Names the request without its query, which may hold a token (I10).
    fn request(&self) -> String {
        format!("{} `{}`", self.method, shown(&self.url))
    }

    /// Blots our credentials out of an error: some services repeat what they were sent (I10).
    fn redact(&self, error: &ConnectorError) -> ConnectorError {
        let text = self.credentials.blot_out(error.report());
        let redacted = ConnectorError::new(error.kind(), text);
        match error.retry_after() {
            Some(wait) => redacted.with_retry_after(wait),
            None => redacted,
        }
    }

    fn redact_outcomes(&self, written: Written) -> Written {
        let Written::Each(mut outcomes) = written else {
            return written;
        };
        for outcome in &mut outcomes {
            if let Outcome::Rejected { reason } | Outcome::Retry { reason, .. } = outcome {
                *reason = self.credentials.blot_out(std::mem::take(reason));
            }
        }
        Written::Each(outcomes)
    }
}

#[async_trait]
impl Sink for HttpSink {
    async fn write(&mut self, batch: &Batch) -> Result<Written, ConnectorError> {
        match self.mode {
            HttpMode::Single => self.write_single(batch).await,
            HttpMode::Ndjson | HttpMode::JsonArray => self.write_batch(batch).await,
        }
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        // Nothing is held back: `write` returns with the answers.
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}
