//! The service behind the delaying proxy. It checks that each key's messages arrive once, in order.

use std::{
    collections::HashMap,
    sync::mpsc::{self, Receiver},
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use hermod_testkit::{MockHttpAction, MockHttpServer, RecordedHttpRequest};
use serde_json::Value;

use super::KEYS;

/// Requests per second that a limited service allows.
pub(super) const QUOTA: u64 = 50;

pub(super) const FAILING_KEY: u64 = 7;

const STALL_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ServiceBehavior {
    Healthy,
    /// Answers 500 to one key, and 503 to 2% of the other requests.
    Failing,
    /// Answers 500 to one key.
    FailingOneKey,
    /// Answers 429 with `Retry-After` beyond its quota.
    Limited,
}

pub(super) struct DistantService {
    server: MockHttpServer,
    /// The number and the time of each accepted message.
    accepted: Receiver<(u64, Instant)>,
}

impl DistantService {
    pub(super) fn start(behavior: ServiceBehavior) -> Self {
        let (sender, accepted) = mpsc::channel();
        let mut window: Option<(Instant, u64)> = None;

        let server = MockHttpServer::start_with(move |request| {
            let now = Instant::now();
            window.take_if(|(start, _)| now - *start >= Duration::from_secs(1));
            let (_, requests) = window.get_or_insert((now, 0));
            *requests += 1;

            let Some(n) = number_of(request) else {
                return MockHttpAction::status(404);
            };
            match behavior {
                ServiceBehavior::Failing | ServiceBehavior::FailingOneKey
                    if n % KEYS == FAILING_KEY =>
                {
                    MockHttpAction::status(500)
                }
                ServiceBehavior::Failing if rand::random_bool(0.02) => MockHttpAction::status(503),
                ServiceBehavior::Limited if *requests > QUOTA => {
                    MockHttpAction::status(429).with_header("retry-after", "1")
                }
                _ => {
                    sender.send((n, now)).ok();
                    MockHttpAction::status(200).with_body("{}")
                }
            }
        });
        Self { server, accepted }
    }

    pub(super) fn port(&self) -> u16 {
        self.server.port()
    }

    /// Waits for this many messages, and returns the time from the first to the last. With
    /// `may_repeat`, a message that is not its key's newest does not count.
    pub(super) fn wait_for(
        &self,
        messages: usize,
        may_repeat: bool,
        mut on_arrival: impl FnMut(usize),
    ) -> anyhow::Result<Duration> {
        let mut latest = HashMap::new();
        let mut first = None;
        let mut elapsed = Duration::ZERO;
        let mut count = 0;
        while count < messages {
            let (n, time) = self.accepted.recv_timeout(STALL_TIMEOUT).with_context(|| {
                format!("delivery stalled after {count} of {messages} messages")
            })?;
            if latest.get(&(n % KEYS)) >= Some(&n) {
                ensure!(may_repeat, "message {n} arrived twice or out of order");
                continue;
            }

            latest.insert(n % KEYS, n);
            on_arrival(count);
            count += 1;
            elapsed = time - *first.get_or_insert(time);
        }
        Ok(elapsed)
    }
}

/// Returns the number in a message, or the key of a lookup.
fn number_of(request: &RecordedHttpRequest) -> Option<u64> {
    match serde_json::from_slice::<Value>(&request.body) {
        Ok(message) => message["n"].as_u64(),
        Err(_) => request.target.trim_start_matches('/').parse().ok(),
    }
}
