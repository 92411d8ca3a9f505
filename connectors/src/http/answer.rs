//! What an HTTP answer means for the messages that were sent.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Outcome, Written};
use reqwest::{StatusCode, header::HeaderMap};
use serde_json::Value;

use super::sign::kind_by_error_code;
use crate::connection::web::shown;

/// Longest wait that the other side can ask for; a longer one is cut to this.
const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);
/// How much of the other side's own words is kept.
const REASON_CHARS_MAX: usize = 200;

/// An answer, read up to a limit.
#[derive(Debug)]
pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) retry_after: Option<Duration>,
    pub(super) location: Option<String>,
    pub(super) body: Bytes,
    /// Whether the body was longer than what was read of it.
    pub(super) cut: bool,
}

/// What of a request was one message's own, so that its refusal says nothing of other messages.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Own {
    /// The content type came with the message.
    pub(super) content_type: bool,
    /// A header is long because of the message.
    pub(super) long_header: bool,
    /// A request with the same key was sent a moment ago and had no answer.
    pub(super) in_flight: bool,
}

/// Returns what a status says: `None` is a success.
pub(crate) fn failure(status: StatusCode) -> Option<ErrorKind> {
    match status.as_u16() {
        200..=299 => None,
        420 | 429 => Some(ErrorKind::Throttled),
        // A redirect is not followed: a body that is sent somewhere else than configured is a leak, and a
        // `POST` that becomes a `GET` is a loss. A person must look, as with credentials. The others speak of the
        // address, not of what was sent to it. Gateways and frameworks report an expired token or session with 419, 440 and 498.
        300..=399 | 401..=405 | 407 | 410 | 414 | 419 | 421 | 426 | 440 | 498 => {
            Some(ErrorKind::Auth)
        }
        408 | 423 | 425 | 449 | 460 | 499 | 500..=599 => Some(ErrorKind::Unavailable),
        400..=499 => Some(ErrorKind::Rejected),
        // Nothing else is an HTTP status; what was sent may or may not have been taken.
        _ => Some(ErrorKind::Unavailable),
    }
}

impl Answer {
    /// Returns the error that the answer's status stands for, unless it is a success.
    pub(super) fn error(&self, request: &str, own: Own) -> Option<ConnectorError> {
        let kind = self.kind(own)?;
        let mut message = format!("{request} was answered with {}", self.status);
        if let Some(location) = &self.location {
            message.push_str(&format_redirect(location));
        }
        let words = match self.json() {
            Some(document) => own_words(&document),
            None => first_line(&self.body),
        };
        if let Some(words) = words {
            message.push_str(": ");
            message.push_str(&words);
        }
        if kind == ErrorKind::Auth
            && let Some(advice) = advice(self.status)
        {
            message.push_str("; ");
            message.push_str(advice);
        }
        let error = ConnectorError::new(kind, message);
        Some(match self.retry_after.or_else(|| self.wait_in_body()) {
            Some(wait) => error.with_retry_after(wait),
            None => error,
        })
    }

    /// Reads how long the other side wants to be left alone where it says so in the body, as Discord and Telegram do.
    fn wait_in_body(&self) -> Option<Duration> {
        let document = self.json()?;
        let places = ["/retry_after", "/parameters/retry_after"];
        let seconds = places
            .iter()
            .find_map(|place| document.pointer(place)?.as_f64())?;
        let wait = Duration::try_from_secs_f64(seconds).ok()?;
        Some(wait.min(RETRY_AFTER_MAX))
    }

    fn kind(&self, own: Own) -> Option<ErrorKind> {
        let kind = failure(self.status)?;
        Some(match self.status {
            // What is the same in every request would make a dead letter of every message.
            StatusCode::UNSUPPORTED_MEDIA_TYPE if !own.content_type => ErrorKind::Auth,
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE if !own.long_header => ErrorKind::Auth,
            StatusCode::CONFLICT if own.in_flight || self.says_in_flight() => {
                ErrorKind::Unavailable
            }
            _ if kind == ErrorKind::Rejected => self
                .json()
                .and_then(|body| kind_by_error_code(&body))
                .unwrap_or(kind),
            _ => kind,
        })
    }

    /// Returns whether a conflict is with a request of the same key that is still being worked on.
    fn says_in_flight(&self) -> bool {
        let text = String::from_utf8_lossy(&self.body).to_ascii_lowercase();
        let words = [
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
        self.retry_after.is_some() || words.iter().any(|word| text.contains(word))
    }

    /// Returns what became of each message by the list at the JSON pointer `items`.
    pub(super) fn items(&self, items: &str, sent: &[&Message]) -> Result<Written, ConnectorError> {
        let count = sent.len();
        // Halved, the batch has an answer that is short enough to be read.
        if self.cut {
            let message = format!(
                "the answer is longer than {} bytes, so the results of its {count} messages are not known",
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
                "the answer has no list of {count} results at `{items}`, so what became of the messages is not known"
            );
            return Err(ConnectorError::new(ErrorKind::Auth, message));
        };
        // Some services name only what failed.
        let has_status = list.iter().any(|item| item_status(item).is_some());
        let results = list.iter().zip(sent);
        let outcomes: Vec<_> = results
            .map(|(item, message)| {
                if has_status {
                    self.item(item)
                } else {
                    self.result(item, message)
                }
            })
            .collect();
        if outcomes.iter().all(|outcome| *outcome == Outcome::Written) {
            return Ok(Written::All);
        }
        Ok(Written::Each(outcomes))
    }

    fn item(&self, item: &Value) -> Outcome {
        let Some(status) = item_status(item) else {
            return Outcome::Retry {
                reason: "the message's own result holds no `status`".to_owned(),
                after: self.retry_after,
            };
        };
        let words = own_words(item).or_else(|| own_words(only_field(item)?));
        let mut reason = format!("the message's own result is {status}");
        if let Some(words) = words {
            reason.push_str(": ");
            reason.push_str(&words);
        }
        match failure(status) {
            None => Outcome::Written,
            Some(ErrorKind::Unavailable | ErrorKind::Throttled) => Outcome::Retry {
                reason,
                after: self.retry_after,
            },
            // The request as a whole was let in, so this is about the message, also for 401, 403 and 404.
            Some(_) => Outcome::Rejected { reason },
        }
    }

    pub(super) fn json(&self) -> Option<Value> {
        serde_json::from_slice(&self.body).ok()
    }
}

/// Returns what a person can do about an address that refuses everything.
fn advice(status: StatusCode) -> Option<&'static str> {
    Some(match status.as_u16() {
        401 => "check the credentials in `headers`",
        402 => "the account at the other side must be paid or extended",
        403 => "the credentials in `headers` lack the right",
        404 => "check `url`",
        405 => "check `method`",
        407 => "a proxy on the way asks for credentials",
        410 => "the address was given up, set `url` to its successor",
        414 => "shorten `url`",
        415 => "set `content_type` to one that the service takes",
        421 => "the server does not answer for this host, check `url`",
        426 => "the server asks for another protocol, try `https` in `url`",
        431 => "shorten `headers`",
        _ => return None,
    })
}

fn format_redirect(location: &str) -> String {
    let target = url::Url::parse(location).map_or_else(
        |_| "another path".to_owned(),
        |url| format!("`{}`", shown(&url)),
    );
    format!(" to {target}; redirects are not followed, set `url` to the final address")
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

/// Returns the other side's own words for what is wrong, where they stand in one of the usual places.
pub(super) fn own_words(document: &Value) -> Option<String> {
    let places = [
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
    ];
    let text = places
        .iter()
        .find_map(|place| document.pointer(place)?.as_str())?;
    shortened(text)
}

/// Returns the first line of an answer that is plain text; a page for browsers says nothing of use.
pub(super) fn first_line(body: &[u8]) -> Option<String> {
    let line = body.trim_ascii().split(|byte| *byte == b'\n').next()?;
    let line = String::from_utf8_lossy(line.trim_ascii_end());
    shortened(&line)
        .filter(|words| !words.starts_with('<') && !words.contains(char::REPLACEMENT_CHARACTER))
}

fn shortened(text: &str) -> Option<String> {
    let words: String = text
        .chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .take(REASON_CHARS_MAX)
        .collect();
    (!words.trim().is_empty()).then_some(words)
}

/// Reads `Retry-After`: seconds, or a date.
///
/// Source: RFC 9110, section 10.2.3.
pub(crate) fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = headers.get("retry-after")?.to_str().ok()?.trim();
    let wait = match text.parse::<u64>() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => httpdate::parse_http_date(text)
            .ok()?
            .duration_since(now)
            .unwrap_or_default(),
    };
    Some(wait.min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests;
