//! Timeouts for gRPC calls.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use hyper::{HeaderMap, body::Incoming};
use tokio::time::{Instant, Sleep};
use tonic::Status;

/// The header that carries the client's timeout.
const TIMEOUT_HEADER: &str = "grpc-timeout";

/// Returns the client's timeout, if it sets one. Source: gRPC over HTTP/2, `Timeout`.
pub(super) fn client_timeout(headers: &HeaderMap) -> Result<Option<Duration>, Status> {
    let Some(value) = headers.get(TIMEOUT_HEADER) else {
        return Ok(None);
    };
    let parsed = value.as_bytes().split_last().and_then(parse_duration);
    match parsed {
        Some(timeout) => Ok(Some(timeout)),
        None => Err(Status::invalid_argument(
            "`grpc-timeout` is not a valid duration",
        )),
    }
}

fn parse_duration((unit, digits): (&u8, &[u8])) -> Option<Duration> {
    if !(1..=8).contains(&digits.len()) || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let count: u64 = std::str::from_utf8(digits).ok()?.parse().ok()?;
    match unit {
        b'H' => Some(Duration::from_secs(count * 3600)),
        b'M' => Some(Duration::from_secs(count * 60)),
        b'S' => Some(Duration::from_secs(count)),
        b'm' => Some(Duration::from_millis(count)),
        b'u' => Some(Duration::from_micros(count)),
        b'n' => Some(Duration::from_nanos(count)),
        _ => None,
    }
}

/// A request body that must arrive before a deadline.
pub(super) struct DeadlineBody {
    body: Incoming,
    deadline: Pin<Box<Sleep>>,
}

impl DeadlineBody {
    pub(super) fn new(body: Incoming, deadline: Instant) -> Self {
        Self {
            body,
            deadline: Box::pin(tokio::time::sleep_until(deadline)),
        }
    }
}

impl Body for DeadlineBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(cx) {
            let truncated = |_| Status::cancelled("the message is truncated");
            return Poll::Ready(frame.map(|frame| frame.map_err(truncated)));
        }
        ready!(self.deadline.as_mut().poll(cx));
        let timed_out =
            Status::deadline_exceeded("the message was not received in time; nothing was stored");
        Poll::Ready(Some(Err(timed_out)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Option<Duration>, Status> {
        let mut headers = HeaderMap::new();
        headers.insert(TIMEOUT_HEADER, text.parse().unwrap());
        client_timeout(&headers)
    }

    #[test]
    fn parses_every_unit() {
        for (text, nanos) in [
            ("1H", 3_600_000_000_000),
            ("2M", 120_000_000_000),
            ("3S", 3_000_000_000),
            ("99999999m", 99_999_999_000_000),
            ("5u", 5_000),
            ("0n", 0),
        ] {
            let actual = parse(text).unwrap().unwrap();
            assert_eq!(actual.as_nanos(), nanos, "{text}");
        }
        for invalid in ["", "S", "1", "1s", "-1S", "+1S", "123456789S", "1.5S"] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
        assert_eq!(client_timeout(&HeaderMap::new()).unwrap(), None);
    }
}
