//! Classifies failed requests, and the error responses of connectors that read from a service.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hermod_connectors_kit::{
    connection::{
        proxy::connect_error_kind,
        web::{LimitedBody, SecretRedactor, request_source},
    },
    http_status::retry_after,
};
use hermod_sdk::{ConnectorError, ErrorCause, ErrorKind, RequestFailure};
use reqwest::{
    StatusCode,
    header::{HeaderMap, LOCATION},
};

use super::response::{HttpResponseSummary, RequestProperties};

/// Upper bound for a rate limit reset announced by the service; the request is retried after this
/// time.
const RATE_LIMIT_WAIT_MAX: Duration = Duration::from_hours(1);
/// Values above this are Unix timestamps, not delays.
const EPOCH_MIN: u64 = 1_000_000_000;

/// Returns the error for an unsuccessful response. A failed read is never caused by one message, so the
/// kind is never `Rejected`.
pub(crate) fn response_error(
    request: &str,
    status: StatusCode,
    headers: &HeaderMap,
    body: LimitedBody,
    credentials: &SecretRedactor,
) -> ConnectorError {
    let rate_limit_reset = rate_limit_wait(headers, SystemTime::now());
    let location = headers.get(LOCATION).and_then(|value| value.to_str().ok());
    let response = HttpResponseSummary {
        status,
        retry_after: retry_after(headers, SystemTime::now()).or(rate_limit_reset),
        location: location.map(str::to_owned),
        body: body.bytes,
        truncated: body.truncated,
        secrets: credentials.clone(),
    };
    let Some(error) = response.error(request, RequestProperties::default()) else {
        let message = format!("{request} returned unexpected status {status}");
        return ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
    };
    let kind = match error.kind() {
        // Some services respond with 403 when a rate limit is reached.
        ErrorKind::ACTION_REQUIRED
            if status == StatusCode::FORBIDDEN && rate_limit_reset.is_some() =>
        {
            ErrorKind::Throttled
        }
        ErrorKind::Rejected => ErrorKind::ACTION_REQUIRED,
        kind => kind,
    };
    let read_error = ConnectorError::new(kind, error.to_string())
        .denied_if(error.is_denied())
        .with_cause(ErrorCause::of(&error).filter(|_| kind != ErrorKind::Throttled))
        .with_request_failure(failure_of_status(status));
    match error.retry_after() {
        Some(wait) => read_error.with_retry_after(wait),
        None => read_error,
    }
}

/// Returns the error for a request that got no complete response.
pub(super) fn no_response_error(message: String, error: reqwest::Error) -> ConnectorError {
    ConnectorError::new(connect_error_kind(&error), message)
        .denied()
        .with_request_failure(failure_of_transport(&error))
        .with_source(request_source(error))
}

/// Returns how far a request got that has no complete response.
fn failure_of_transport(error: &reqwest::Error) -> RequestFailure {
    if error.is_connect() || error.is_builder() {
        RequestFailure::NotSent
    } else if error.is_timeout() {
        RequestFailure::TimedOut
    } else {
        RequestFailure::Interrupted
    }
}

/// Returns how far a request got that was answered with a failure.
pub(super) fn failure_of_status(status: StatusCode) -> RequestFailure {
    match status.as_u16() {
        // The service may have processed the request: its answer is unreadable, it is still working
        // on an earlier attempt, or a gateway has lost contact with it.
        200..=299 | 409 | 502..=504 | 520..=599 => RequestFailure::Interrupted,
        _ => RequestFailure::Answered,
    }
}

/// Returns the time until the rate limit resets, if the service reports that no requests remain.
fn rate_limit_wait(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let number = |name: &str| {
        let names = [format!("x-ratelimit-{name}"), format!("ratelimit-{name}")];
        let value = names.iter().find_map(|name| headers.get(name))?;
        value.to_str().ok()?.trim().parse::<u64>().ok()
    };
    if number("remaining")? > 0 {
        return None;
    }
    let reset = number("reset")?;
    let wait = if reset < EPOCH_MIN {
        Duration::from_secs(reset)
    } else {
        let until = UNIX_EPOCH + Duration::from_secs(reset);
        until.duration_since(now).unwrap_or_default()
    };
    Some(wait.min(RATE_LIMIT_WAIT_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_rate_limit_reset_as_delay_or_timestamp() {
        let now = UNIX_EPOCH + Duration::from_secs(2_000_000_000);
        let wait = |pairs: &[(&'static str, &'static str)]| {
            let pairs = pairs
                .iter()
                .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
            rate_limit_wait(&pairs.collect(), now).map(|wait| wait.as_secs())
        };
        let exhausted = ("x-ratelimit-remaining", "0");
        assert_eq!(
            wait(&[exhausted, ("x-ratelimit-reset", "2000000042")]),
            Some(42)
        );
        assert_eq!(wait(&[exhausted, ("x-ratelimit-reset", "1")]), Some(1));
        assert_eq!(
            wait(&[("ratelimit-remaining", "0"), ("ratelimit-reset", "7")]),
            Some(7)
        );
        assert_eq!(
            wait(&[exhausted, ("x-ratelimit-reset", "1999999999")]),
            Some(0)
        );
        assert_eq!(
            wait(&[("x-ratelimit-remaining", "3"), ("x-ratelimit-reset", "9")]),
            None
        );
        assert_eq!(wait(&[exhausted]), None);
    }
}
