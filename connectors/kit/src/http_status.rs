//! Classifies HTTP status codes and parses `Retry-After`.

use std::time::{Duration, SystemTime};

use hermod_sdk::ErrorKind;
use reqwest::{StatusCode, header::HeaderMap};

/// Upper bound for a delay requested by the server.
pub const RETRY_AFTER_MAX: Duration = Duration::from_hours(1);

/// Classifies a status code. Returns `None` for success.
pub fn classify_status(status: StatusCode) -> Option<ErrorKind> {
    match status.as_u16() {
        200..=299 => None,
        420 | 429 => Some(ErrorKind::Throttled),
        // Redirects are not followed: sending a body anywhere but the configured URL is a leak, and
        // a `POST` that becomes a `GET` loses data. Like bad credentials, they need an operator.
        // The other statuses concern the endpoint, not the payload. Gateways and frameworks report
        // an expired token or session with 419, 440 and 498.
        300..=399 | 401..=405 | 407 | 410 | 414 | 419 | 421 | 426 | 440 | 498 => {
            Some(ErrorKind::ACTION_REQUIRED)
        }
        408 | 423 | 425 | 449 | 460 | 499 | 500..=599 => Some(ErrorKind::Unavailable),
        400..=499 => Some(ErrorKind::Rejected),
        // Any other code is not a valid final status; the request may or may not have been
        // processed.
        _ => Some(ErrorKind::Unavailable),
    }
}

/// Parses `Retry-After`, which is either a number of seconds or a date.
///
/// Source: RFC 9110, section 10.2.3. It has only whole seconds, but some services add a fraction.
pub fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let text = headers.get("retry-after")?.to_str().ok()?.trim();
    let wait = match text.parse::<f64>() {
        Ok(seconds) if seconds.is_finite() && seconds >= 0.0 => {
            Duration::try_from_secs_f64(seconds).unwrap_or(RETRY_AFTER_MAX)
        }
        _ => httpdate::parse_http_date(text)
            .ok()?
            .duration_since(now)
            .unwrap_or_default(),
    };
    Some(wait.min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_a_date_or_seconds_with_an_optional_fraction() {
        for (text, expected_ms) in [
            ("4", Some(4000)),
            ("4.0", Some(4000)),
            (" 0.25 ", Some(250)),
            ("3600.5", Some(3_600_000)),
            ("99999999999999999999999", Some(3_600_000)),
            ("Thu, 01 Jan 1970 00:00:07 GMT", Some(7000)),
            ("-1.5", None),
            ("NaN", None),
            ("inf", None),
            ("", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("retry-after", text.parse().unwrap());

            let wait = retry_after(&headers, SystemTime::UNIX_EPOCH);
            assert_eq!(wait, expected_ms.map(Duration::from_millis), "{text}");
        }
    }
}
