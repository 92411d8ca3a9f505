//! Webhook senders that retry every request until it returns 200.
//!
//! Unlike `wrk`, they leave no request unfinished, so exactly the messages that they numbered must
//! arrive.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{HeaderName, Method, StatusCode};
use tokio::{
    task::JoinSet,
    time::{sleep, sleep_until, timeout},
};

use super::{api, receiver::Receiver};
use crate::{
    http_client::{BenchResponse, HttpConnection},
    records::RECORD_BYTES,
    report::print_line,
};

/// Time allowed for a request, including its retries.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(2);

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The requests of a load run.
#[derive(Clone)]
pub(super) struct LoadPlan {
    pub(super) port: u16,
    pub(super) path: String,
    /// The common prefix of the message IDs.
    pub(super) series: String,
    pub(super) connections: usize,
    pub(super) messages_per_request: u64,
    pub(super) message_bytes: usize,
    /// Whether each request has an `Idempotency-Key`.
    pub(super) has_keys: bool,
    /// Time between the starts of two requests. With zero, each connection sends as fast as it can.
    pub(super) interval: Duration,
    /// Number of requests after which the run ends by itself.
    pub(super) requests: u64,
}

impl LoadPlan {
    /// Plans a new series of single 1 KiB messages over 64 connections, at full speed.
    pub(super) fn new(port: u16, workflow: &str) -> Self {
        Self {
            port,
            path: api::webhook_path(workflow),
            series: new_series(),
            connections: 64,
            messages_per_request: 1,
            message_bytes: RECORD_BYTES,
            has_keys: false,
            interval: Duration::ZERO,
            requests: u64::MAX,
        }
    }

    /// Starts sending.
    pub(super) fn start(self) -> Load {
        let shared = Arc::new(SharedLoad {
            plan: self,
            started: Instant::now(),
            state: Mutex::default(),
        });
        let mut senders = JoinSet::new();
        for _ in 0..shared.plan.connections {
            senders.spawn(run_sender(shared.clone()));
        }
        Load { shared, senders }
    }

    /// Sends the request with the given number until it is acknowledged. Returns its failures.
    pub(super) async fn send(
        &self,
        connection: &mut Option<HttpConnection>,
        number: u64,
    ) -> anyhow::Result<Failures> {
        let (body, started) = (self.body(number), Instant::now());
        let key = self.has_keys.then(|| format!("{}-{number}", self.series));
        let mut failures = Failures::default();
        loop {
            let attempt = self.attempt(connection, key.as_deref(), body.clone());
            let attempt = timeout(REQUEST_TIMEOUT, attempt).await;
            match attempt.context("a request got no response")? {
                Ok(response) if response.status == StatusCode::OK => return Ok(failures),
                Ok(response) => {
                    let text = String::from_utf8_lossy(&response.body);
                    ensure!(
                        started.elapsed() < REQUEST_TIMEOUT,
                        "a request keeps failing: {text}"
                    );
                    // Hermod's errors are JSON, and those of HAProxy are not.
                    let origin = if text.starts_with('{') {
                        "a node"
                    } else {
                        "HAProxy"
                    };
                    failures.add(format!("{} from {origin}", response.status.as_u16()), 1);
                }
                Err(error) => {
                    ensure!(
                        started.elapsed() < REQUEST_TIMEOUT,
                        "a request keeps failing: {error:#}"
                    );
                    failures.add("connection error".to_owned(), 1);
                }
            }
            sleep(RETRY_DELAY).await;
        }
    }

    async fn attempt(
        &self,
        idle: &mut Option<HttpConnection>,
        key: Option<&str>,
        body: Bytes,
    ) -> anyhow::Result<BenchResponse> {
        let mut connection = match idle.take().filter(|connection| !connection.is_closed()) {
            Some(connection) => connection,
            None => HttpConnection::open(self.port, "").await?,
        };
        let key = key.map(|key| (HeaderName::from_static("idempotency-key"), key));
        let response = connection.send(Method::POST, &self.path, key, body).await?;
        *idle = (response.status == StatusCode::OK).then_some(connection);
        Ok(response)
    }

    /// Returns a request's messages, one per line.
    fn body(&self, request: u64) -> Bytes {
        let count = self.messages_per_request;
        let mut body = Vec::with_capacity(count as usize * (self.message_bytes + 1));
        for number in request * count..(request + 1) * count {
            let end = body.len() + self.message_bytes;
            let head = format!(r#"{{"id":"{}-{number}","padding":""#, self.series);
            body.extend_from_slice(head.as_bytes());
            body.resize(end - 2, b'x');
            body.extend_from_slice(b"\"}\n");
        }
        body.pop();
        body.into()
    }
}

/// Returns an ID prefix that no other load run has.
pub(super) fn new_series() -> String {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    format!("s{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Attempts that did not return 200, by cause.
#[derive(Clone, Default)]
pub(super) struct Failures(BTreeMap<String, u64>);

impl Failures {
    fn add(&mut self, cause: String, count: u64) {
        *self.0.entry(cause).or_default() += count;
    }

    pub(super) fn merge(&mut self, other: Self) {
        for (cause, count) in other.0 {
            self.add(cause, count);
        }
    }

    pub(super) fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Prints one line per cause.
    pub(super) fn print(&self) -> anyhow::Result<()> {
        let mut causes = self.0.iter();
        causes
            .try_for_each(|(cause, count)| print_line(&format!("{count} requests failed: {cause}")))
    }
}

/// A load run in progress.
pub(super) struct Load {
    shared: Arc<SharedLoad>,
    senders: JoinSet<anyhow::Result<()>>,
}

struct SharedLoad {
    plan: LoadPlan,
    started: Instant,
    state: Mutex<LoadState>,
}

#[derive(Default)]
struct LoadState {
    is_stopping: bool,
    /// Requests whose first attempt has started.
    started: u64,
    /// Start times that senders have reserved.
    reserved: u32,
    acknowledged: u64,
    failures: Failures,
    last_acknowledged_at: Option<Instant>,
    /// The latest start time of an acknowledged request.
    newest_start: Option<Instant>,
    longest_gap: Duration,
}

/// Result of a load run.
pub(super) struct LoadOutcome {
    pub(super) series: String,
    pub(super) messages: u64,
    pub(super) failures: Failures,
    /// The longest time between two 200 responses.
    pub(super) longest_gap: Duration,
}

impl LoadOutcome {
    /// Waits until every message has arrived.
    pub(super) async fn verify(&self, receiver: &Receiver) -> anyhow::Result<()> {
        receiver.verify(&self.series, self.messages).await
    }
}

impl Load {
    /// Returns the number of messages acknowledged so far.
    pub(super) fn acknowledged(&self) -> u64 {
        self.shared.lock().acknowledged * self.shared.plan.messages_per_request
    }

    /// Returns whether a request that started after `time` has been acknowledged.
    pub(super) fn has_succeeded_since(&self, time: Instant) -> bool {
        self.shared
            .lock()
            .newest_start
            .is_some_and(|start| start > time)
    }

    /// Warms up for a second, then returns the messages per second during `window`.
    pub(super) async fn rate(&self, window: Duration) -> f64 {
        sleep(Duration::from_secs(1)).await;
        let (before, started) = (self.acknowledged(), Instant::now());
        sleep(window).await;
        (self.acknowledged() - before) as f64 / started.elapsed().as_secs_f64()
    }

    /// Starts no further request, and waits for those in flight.
    pub(super) async fn stop(self) -> anyhow::Result<LoadOutcome> {
        self.shared.lock().is_stopping = true;
        self.finish().await
    }

    /// Waits until all planned requests are acknowledged.
    pub(super) async fn finish(mut self) -> anyhow::Result<LoadOutcome> {
        while !self.is_complete() {
            if let Ok(Some(sender)) = timeout(RETRY_DELAY, self.senders.join_next()).await {
                sender??;
            }
        }
        let (plan, state) = (&self.shared.plan, self.shared.lock());
        Ok(LoadOutcome {
            series: plan.series.clone(),
            messages: state.started * plan.messages_per_request,
            failures: state.failures.clone(),
            longest_gap: state.longest_gap,
        })
    }

    fn is_complete(&self) -> bool {
        let state = self.shared.lock();
        self.shared.has_ended(&state) && state.acknowledged == state.started
    }
}

impl SharedLoad {
    fn lock(&self) -> MutexGuard<'_, LoadState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has_ended(&self, state: &LoadState) -> bool {
        state.is_stopping || state.started == self.plan.requests
    }

    /// Waits until the next request is due and returns its number.
    async fn next_request(&self) -> Option<u64> {
        if !self.plan.interval.is_zero() {
            let slot = {
                let mut state = self.lock();
                state.reserved += 1;
                state.reserved
            };
            sleep_until((self.started + self.plan.interval * slot).into()).await;
        }
        let mut state = self.lock();
        if self.has_ended(&state) {
            return None;
        }
        state.started += 1;
        Some(state.started - 1)
    }
}

async fn run_sender(shared: Arc<SharedLoad>) -> anyhow::Result<()> {
    let mut connection = None;
    while let Some(number) = shared.next_request().await {
        let started = Instant::now();
        let failures = shared.plan.send(&mut connection, number).await?;
        let mut state = shared.lock();
        let now = Instant::now();
        state.acknowledged += 1;
        state.failures.merge(failures);
        state.newest_start = state.newest_start.max(Some(started));
        if let Some(previous) = state.last_acknowledged_at.replace(now) {
            state.longest_gap = state.longest_gap.max(now - previous);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_has_consecutive_messages_of_the_exact_size() {
        let plan = LoadPlan {
            messages_per_request: 2,
            ..LoadPlan::new(0, "w")
        };
        let body = plan.body(5);
        let lines: Vec<_> = body.split(|byte| *byte == b'\n').collect();
        assert_eq!(lines.len(), 2);
        for (line, number) in lines.into_iter().zip(10..) {
            assert_eq!(line.len(), RECORD_BYTES);
            let message: serde_json::Value = serde_json::from_slice(line).unwrap();
            assert_eq!(message["id"], format!("{}-{number}", plan.series));
        }
    }
}
