//! Maps an HTTP response to outcomes for the messages that were sent.

pub(super) mod failure_markers;
pub(crate) mod result;

use std::time::Duration;

use bytes::Bytes;
use hermod_connectors_kit::{
    connection::web::{SecretRedactor, display_url},
    http_status::{RETRY_AFTER_MAX, classify_status},
    outcome::write_result,
};
use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind, Message, RecordOutcome, SinkWriteResult};
use reqwest::StatusCode;
use serde_json::Value;

use failure_markers::{failure_in, kind_by_error_code};

/// Maximum length of the server's error message to keep.
const REASON_CHARS_MAX: usize = 200;

/// A response, read up to a size limit.
pub(crate) struct HttpResponseSummary {
    pub(crate) status: StatusCode,
    pub(crate) retry_after: Option<Duration>,
    pub(crate) location: Option<String>,
    pub(crate) body: Bytes,
    /// Whether the body exceeded the limit and was truncated.
    pub(crate) truncated: bool,
    /// The secrets of the request, which the body may echo (I10).
    pub(crate) secrets: SecretRedactor,
}

/// Properties of a request that are specific to its message, so that a rejection says nothing about
/// other messages.
#[derive(Clone, Copy, Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the properties are independent"
)]
pub(crate) struct RequestProperties {
    /// The content type came from the message.
    pub(crate) content_type: bool,
    /// The message made a header unusually long.
    pub(crate) long_header: bool,
    /// A recent request with the same key got no response.
    pub(crate) in_flight: bool,
    /// The path or query came from the message.
    pub(crate) url: bool,
}

impl HttpResponseSummary {
    /// Returns the error for the response's status, or `None` for success.
    pub(crate) fn error(&self, request: &str, traits: RequestProperties) -> Option<ConnectorError> {
        let kind = self.kind(traits)?;
        let mut message = format!("{request} returned {}", self.status);
        if let Some(location) = &self.location {
            message.push_str(&format_redirect(location));
        }
        let detail = match self.json() {
            Some(document) => server_message(&document, &self.secrets),
            None => first_line(&self.body, &self.secrets),
        };
        if let Some(detail) = detail {
            message.push_str(": ");
            message.push_str(&detail);
        }
        if kind == ErrorKind::ACTION_REQUIRED
            && let Some(hint) = hint_for(self.status)
        {
            message.push_str("; ");
            message.push_str(hint);
        }
        let kind_in_body = self.json().and_then(|body| kind_by_error_code(&body));
        let is_denied = is_denial(self.status) || kind_in_body == Some(ErrorKind::ACTION_REQUIRED);
        let cause =
            (!self.status.is_success()).then(|| ErrorCause::of_http_status(self.status.as_u16()));
        let error = ConnectorError::new(kind, message)
            .denied_if(is_denied)
            .with_cause(cause);
        Some(
            match self.retry_after.or_else(|| self.retry_after_in_body()) {
                Some(wait) => error.with_retry_after(wait),
                None => error,
            },
        )
    }

    /// Reads the retry delay from the body, where Discord and Telegram put it.
    fn retry_after_in_body(&self) -> Option<Duration> {
        let document = self.json()?;
        let pointers = ["/retry_after", "/parameters/retry_after"];
        let seconds = pointers
            .iter()
            .find_map(|pointer| document.pointer(pointer)?.as_f64())?;
        let wait = Duration::try_from_secs_f64(seconds).ok()?;
        Some(wait.min(RETRY_AFTER_MAX))
    }

    fn kind(&self, traits: RequestProperties) -> Option<ErrorKind> {
        let kind = classify_status(self.status)?;
        Some(match self.status {
            // A cause shared by all requests would otherwise turn every message into a dead letter.
            StatusCode::UNSUPPORTED_MEDIA_TYPE if !traits.content_type => {
                ErrorKind::ACTION_REQUIRED
            }
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE if !traits.long_header => {
                ErrorKind::ACTION_REQUIRED
            }
            // I13: one message's resource says nothing about the endpoint.
            StatusCode::NOT_FOUND | StatusCode::GONE | StatusCode::URI_TOO_LONG if traits.url => {
                ErrorKind::Rejected
            }
            StatusCode::CONFLICT if traits.in_flight || self.is_in_flight_conflict() => {
                ErrorKind::Unavailable
            }
            _ if kind == ErrorKind::Rejected => self
                .json()
                .and_then(|body| kind_by_error_code(&body))
                .unwrap_or(kind),
            _ => kind,
        })
    }

    /// Returns whether a conflict is caused by a request with the same key that is still being
    /// processed.
    fn is_in_flight_conflict(&self) -> bool {
        let text = String::from_utf8_lossy(&self.body).to_ascii_lowercase();
        let phrases = [
            "idempoten",
            "in progress",
            "in_progress",
            "in flight",
            "in-flight",
            "being processed",
            "still processing",
            "deadlock",
            "serialization failure",
            "could not serialize",
            "lock timeout",
            "lock wait timeout",
        ];
        self.retry_after.is_some() || phrases.iter().any(|phrase| text.contains(phrase))
    }

    /// Returns the outcome of each message from the array at the JSON pointer `items`.
    pub(crate) fn outcomes_at_pointer(
        &self,
        items: &str,
        sent: &[&Message],
    ) -> Result<SinkWriteResult, ConnectorError> {
        let count = sent.len();
        // Bisecting the batch yields responses that are short enough to read.
        if self.truncated {
            let message = format!(
                "the response exceeds {} bytes, so the results of its {count} messages are unknown",
                self.body.len()
            );
            let kind = if count > 1 {
                ErrorKind::Rejected
            } else {
                ErrorKind::Unavailable
            };
            return Err(ConnectorError::new(kind, message));
        }
        let document = self.json().unwrap_or_default();
        let list = document.pointer(items).and_then(Value::as_array);
        let Some(list) = list.filter(|list| list.len() == count) else {
            let message = format!(
                "the response has no array of {count} results at `{items}`, so the outcome of \
                 the messages is unknown"
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        };
        // Some services describe only the failures.
        let has_status = list.iter().any(|item| item_status(item).is_some());
        let results = list.iter().zip(sent);
        let outcomes: Vec<_> = results
            .map(|(item, message)| {
                if has_status {
                    self.outcome_by_status(item)
                } else {
                    self.outcome_by_result(item, message)
                }
            })
            .collect();
        Ok(write_result(outcomes))
    }

    fn outcome_by_status(&self, item: &Value) -> RecordOutcome {
        let Some(status) = item_status(item) else {
            return RecordOutcome::Retry {
                reason: "the result for this message has no `status`".to_owned(),
                after: self.retry_after,
            };
        };
        let detail = server_message(item, &self.secrets)
            .or_else(|| server_message(only_field(item)?, &self.secrets));
        let mut reason = format!("the result for this message is {status}");
        if let Some(detail) = detail {
            reason.push_str(": ");
            reason.push_str(&detail);
        }
        match classify_status(status) {
            None => RecordOutcome::Written,
            Some(ErrorKind::Unavailable | ErrorKind::Throttled) => RecordOutcome::Retry {
                reason,
                after: self.retry_after,
            },
            // The request as a whole was accepted, so this concerns the message, even for 401, 403
            // and 404.
            Some(_) => RecordOutcome::Rejected { reason },
        }
    }

    pub(crate) fn json(&self) -> Option<Value> {
        serde_json::from_slice(&self.body).ok()
    }
}

/// Returns the error that a successful response to a read reports in its body.
pub(crate) fn error_in_body(document: &Value, secrets: &SecretRedactor) -> Option<ConnectorError> {
    let (kind, _) = failure_in(document.as_object()?, 0)?;
    let kind = match kind {
        ErrorKind::Rejected => ErrorKind::ACTION_REQUIRED,
        kind => kind,
    };
    let detail =
        server_message(document, secrets).map_or_else(String::new, |detail| format!(": {detail}"));
    let message = format!("the response reports a failure{detail}");
    Some(ConnectorError::new(kind, message))
}

/// Returns whether a status rejects the credentials or their permissions.
pub(super) fn is_denial(status: StatusCode) -> bool {
    matches!(status.as_u16(), 401 | 403 | 407 | 419 | 440 | 498)
}

/// Returns a hint on how to fix a status that affects every request.
fn hint_for(status: StatusCode) -> Option<&'static str> {
    Some(match status.as_u16() {
        401 => "check the credentials",
        402 => "the account with the service requires payment or renewal",
        403 => "the credentials lack the required permission",
        404 => "check `url`",
        405 => "check `method`",
        407 => "a proxy requires credentials",
        410 => "the endpoint no longer exists, so set `url` to its replacement",
        414 => "shorten `url`",
        415 => "set `content_type` to a type that the service accepts, and check `compression`",
        421 => "the server does not serve this host, so check `url`",
        426 => "the server requires a different protocol, so try `https` in `url`",
        431 => "shorten `headers`",
        _ => return None,
    })
}

fn format_redirect(location: &str) -> String {
    let target = url::Url::parse(location).map_or_else(
        |_| "another path".to_owned(),
        |url| format!("`{}`", display_url(&url)),
    );
    format!(" to {target}; redirects are not followed, so set `url` to the final URL")
}

fn item_status(item: &Value) -> Option<StatusCode> {
    let number = item
        .get("status")
        .or_else(|| only_field(item)?.get("status"))?
        .as_u64()?;
    StatusCode::from_u16(u16::try_from(number).ok()?).ok()
}

fn only_field(item: &Value) -> Option<&Value> {
    let fields = item.as_object()?;
    (fields.len() == 1).then(|| fields.values().next())?
}

/// Extracts the server's error message from one of the commonly used fields.
pub(crate) fn server_message(document: &Value, secrets: &SecretRedactor) -> Option<String> {
    let pointers = [
        "/error/message",
        "/error/reason",
        "/error",
        "/message",
        "/ErrorMessage",
        "/errorMessage",
        "/Message",
        "/errmsg",
        "/detail",
        "/description",
        "/title",
        "/text",
        "/reason",
        "/errors/0/message",
    ];
    let text = pointers
        .iter()
        .find_map(|pointer| document.pointer(pointer)?.as_str())?;
    quote(text, secrets)
}

/// Returns the first line of a plain-text response. HTML pages are ignored because they say nothing
/// useful.
pub(crate) fn first_line(body: &[u8], secrets: &SecretRedactor) -> Option<String> {
    let line = body.trim_ascii().split(|byte| *byte == b'\n').next()?;
    let line = String::from_utf8_lossy(line.trim_ascii_end());
    quote(&line, secrets)
        .filter(|detail| !detail.starts_with('<') && !detail.contains(char::REPLACEMENT_CHARACTER))
}

/// I10: the only way for a server's text to get into an error.
fn quote(text: &str, secrets: &SecretRedactor) -> Option<String> {
    let detail = secrets.quote(text, REASON_CHARS_MAX);
    (!detail.trim().is_empty()).then_some(detail)
}

#[cfg(test)]
mod tests;
