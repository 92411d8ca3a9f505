//! Senders that push messages through the load balancer, retrying each until it is acknowledged.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering},
        mpsc,
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use anyhow::{anyhow, ensure};

use super::{
    balancer::Route,
    client::ChaosApiClient,
    history::{Micros, RecoveryTracker, RunClock},
    options::LoadPace,
    progress::PushAttempt,
};

/// Response timeout, after which a sender treats the outcome as unknown.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Response timeout of the first sender. Its retries race with the requests that it gave up on, and
/// they show when service resumes while the other senders still wait for a stalled node.
const IMPATIENT_TIMEOUT: Duration = Duration::from_millis(500);

/// Delay between a sender's messages. The load exists to detect loss, not to measure throughput.
const SEND_INTERVAL: Duration = Duration::from_millis(15);

/// Delay after a retryable response or a dropped connection.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Time allowed for the last messages once fault injection has stopped.
const FINISH_TIMEOUT: Duration = Duration::from_mins(1);

/// A sender's record of one message. The key and number form its ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PushRecord {
    pub(super) key: u32,
    pub(super) n: u64,
    /// Number of send attempts.
    pub(super) attempts: u32,
    pub(super) started_at: Micros,
    /// Time of the acknowledgment.
    pub(super) acknowledged_at: Option<Micros>,
}

/// The history that the senders recorded.
#[derive(Default)]
pub(super) struct PushHistory {
    pub(super) pushes: Vec<PushRecord>,
    /// Response counts by HTTP status. Status 0 means no response.
    pub(super) status_counts: BTreeMap<u16, u64>,
}

/// Handle to the running sender threads.
pub(super) struct PushLoad {
    shared: Arc<PushLoadState>,
    senders: Vec<JoinHandle<anyhow::Result<PushHistory>>>,
    attempts: mpsc::Receiver<PushAttempt>,
}

struct PushLoadState {
    balancer: Route,
    clock: RunClock,
    recovery: RecoveryTracker,
    acknowledged: AtomicU64,
    failed_requests: AtomicU64,
    /// Number of keys in use at any time.
    keys: u32,
    /// How often keys have been retired.
    key_generation: AtomicU32,
    padding_bytes: AtomicUsize,
    pace: LoadPace,
    attempts: mpsc::Sender<PushAttempt>,
    stopping: AtomicBool,
    abandoned: AtomicBool,
}

struct SenderClients {
    patient: ChaosApiClient,
    /// If present, used for all but the last message.
    impatient: Option<ChaosApiClient>,
}

impl PushLoad {
    /// Starts the senders, each with its own set of keys.
    pub(super) fn start(
        balancer: Route,
        clock: RunClock,
        senders: u32,
        keys: u32,
        pace: LoadPace,
    ) -> Self {
        let (attempt_sender, attempts) = mpsc::channel();
        let shared = Arc::new(PushLoadState {
            balancer,
            clock,
            recovery: RecoveryTracker::default(),
            acknowledged: AtomicU64::new(0),
            failed_requests: AtomicU64::new(0),
            keys,
            key_generation: AtomicU32::new(0),
            padding_bytes: AtomicUsize::new(0),
            pace,
            attempts: attempt_sender,
            stopping: AtomicBool::new(false),
            abandoned: AtomicBool::new(false),
        });
        let sender = |index: u32| {
            let keys: Vec<u32> = (index..keys).step_by(senders as usize).collect();
            let shared = shared.clone();
            std::thread::spawn(move || shared.send(&keys, index == 0))
        };
        let senders = (0..senders).map(sender).collect();
        Self {
            shared,
            senders,
            attempts,
        }
    }

    /// Returns the recovery tracker for pushes.
    pub(super) fn recovery(&self) -> &RecoveryTracker {
        &self.shared.recovery
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Acquire)
    }

    /// Returns how many requests got no 200, not counting those of the impatient sender.
    pub(super) fn failed_requests(&self) -> u64 {
        self.shared.failed_requests.load(Ordering::Acquire)
    }

    /// Returns the requests that ended since the last call, except those of the impatient sender.
    pub(super) fn take_attempts(&self) -> impl Iterator<Item = PushAttempt> {
        self.attempts.try_iter()
    }

    /// Replaces half of the keys with new ones. Otherwise later messages would repair the final
    /// value of every key that a returning node overwrites.
    pub(super) fn retire_keys(&self) {
        self.shared.key_generation.fetch_add(1, Ordering::Release);
    }

    /// Sets the number of filler bytes in each new message.
    pub(super) fn set_padding(&self, bytes: usize) {
        self.shared.padding_bytes.store(bytes, Ordering::Release);
    }

    /// Stops each sender once its last message is acknowledged and returns the combined history.
    pub(super) fn finish(mut self) -> anyhow::Result<PushHistory> {
        self.shared.stopping.store(true, Ordering::Release);
        let mut combined = PushHistory::default();
        for sender in std::mem::take(&mut self.senders) {
            let history = sender.join().map_err(|_| anyhow!("a sender panicked"))??;
            combined.pushes.extend(history.pushes);
            for (status, count) in history.status_counts {
                *combined.status_counts.entry(status).or_default() += count;
            }
        }
        Ok(combined)
    }
}

impl Drop for PushLoad {
    fn drop(&mut self) {
        self.shared.abandoned.store(true, Ordering::Release);
    }
}

impl PushLoadState {
    fn send(&self, keys: &[u32], is_impatient: bool) -> anyhow::Result<PushHistory> {
        let mut history = PushHistory::default();
        let client = |timeout| ChaosApiClient::new(self.balancer.clone(), "").with_timeout(timeout);
        let mut sender = SenderClients {
            patient: client(RESPONSE_TIMEOUT),
            impatient: is_impatient.then(|| client(IMPATIENT_TIMEOUT)),
        };
        for n in 1.. {
            for key in keys {
                if self.stopping.load(Ordering::Acquire) || self.abandoned.load(Ordering::Acquire) {
                    return Ok(history);
                }
                let key = self.current_key(*key);
                let push =
                    self.send_until_acknowledged(key, n, &mut sender, &mut history.status_counts)?;
                history.pushes.push(push);
                self.pace.pause(SEND_INTERVAL);
            }
        }
        Ok(history)
    }

    /// Returns the key that has taken the place of one of the initial keys.
    fn current_key(&self, initial: u32) -> u32 {
        if initial < self.keys / 2 {
            return initial;
        }
        initial + self.keys * self.key_generation.load(Ordering::Acquire)
    }

    fn send_until_acknowledged(
        &self,
        key: u32,
        n: u64,
        sender: &mut SenderClients,
        status_counts: &mut BTreeMap<u16, u64>,
    ) -> anyhow::Result<PushRecord> {
        let headers = format!("\r\nIdempotency-Key: {}", message_id(key, n));
        let padding = "x".repeat(self.padding_bytes.load(Ordering::Acquire));
        let body = format!(r#"{{"key":"k{key}","n":{n},"padding":"{padding}"}}"#);
        let mut push = PushRecord {
            key,
            n,
            attempts: 0,
            started_at: self.clock.now(),
            acknowledged_at: None,
        };
        let mut stopping_since = None;
        while !self.abandoned.load(Ordering::Acquire) {
            if self.stopping.load(Ordering::Acquire) {
                let stop_requested_at = *stopping_since.get_or_insert_with(Instant::now);
                ensure!(
                    stop_requested_at.elapsed() < FINISH_TIMEOUT,
                    "message `{}` was not acknowledged although the cluster is healthy",
                    message_id(key, n)
                );
            }
            push.attempts += 1;
            let started = self.clock.now();
            let client = match &mut sender.impatient {
                Some(impatient) if stopping_since.is_none() => impatient,
                _ => &mut sender.patient,
            };
            let response = client.call("POST", "/api/webhooks/chaos", &headers, &body);
            let status = response.as_ref().map_or(0, |response| response.status);
            *status_counts.entry(status).or_default() += 1;
            if sender.impatient.is_none() {
                let attempt = PushAttempt {
                    started_at: started,
                    ended_at: self.clock.now(),
                    status,
                };
                self.attempts.send(attempt).ok();
            }

            if status == 200 {
                let now = self.clock.now();
                push.acknowledged_at = Some(now);
                self.recovery.record_success(started, now);
                self.acknowledged.fetch_add(1, Ordering::Release);
                break;
            }
            if sender.impatient.is_none() {
                self.failed_requests.fetch_add(1, Ordering::Release);
            }
            self.pace.pause(RETRY_DELAY);
        }
        Ok(push)
    }
}

/// Returns the ID of a message.
pub(super) fn message_id(key: u32, n: u64) -> String {
    format!("k{key}-{n}")
}
