//! The sender threads and their record of acknowledged messages.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use anyhow::{anyhow, bail, ensure};

use super::{
    CrashTestOptions,
    check::KeyProgress,
    message::{RunMessageKey, RunMessages},
};
use crate::http::KeepAliveConnection;

/// Delay after a refused or dropped connection. A node is down for only tens of milliseconds at a
/// time.
const RECONNECT_DELAY: Duration = Duration::from_millis(2);

/// Delay after a retryable response. `Retry-After` is ignored because it is in whole seconds,
/// longer than most node lifetimes in this test.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Time allowed for each connection's last message once the kills have stopped.
const FINISH_TIMEOUT: Duration = Duration::from_mins(1);

/// Handle to the running senders, one thread per connection.
pub(super) struct CrashTestLoad {
    shared: Arc<CrashTestLoadState>,
    senders: Vec<JoinHandle<anyhow::Result<SenderProgress>>>,
}

/// The combined history of all senders.
#[derive(Debug)]
pub(super) struct SendHistory {
    /// Progress of each key, indexed by key.
    pub(super) keys: Vec<KeyProgress>,
    /// Number of retried requests.
    pub(super) retries: u64,
}

impl SendHistory {
    pub(super) fn sent(&self) -> u64 {
        self.keys.iter().map(|key| key.sent).sum()
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.keys.iter().map(|key| key.acknowledged).sum()
    }
}

struct CrashTestLoadState {
    node_port: u16,
    messages: RunMessages,
    acknowledged: AtomicU64,
    /// Set when senders should start no new messages and only retry their last one until it is
    /// acknowledged.
    stopping: AtomicBool,
    /// Set when the run has ended without a verdict.
    abandoned: AtomicBool,
    /// The error that stopped a sender.
    failure: OnceLock<String>,
}

struct SenderProgress {
    keys: Vec<(usize, KeyProgress)>,
    retries: u64,
}

impl CrashTestLoad {
    pub(super) fn start(options: &CrashTestOptions, node_port: u16, messages: RunMessages) -> Self {
        let shared = Arc::new(CrashTestLoadState {
            node_port,
            messages,
            acknowledged: AtomicU64::new(0),
            stopping: AtomicBool::new(false),
            abandoned: AtomicBool::new(false),
            failure: OnceLock::new(),
        });
        let sender = |index: usize| {
            let keys = (index..options.keys).step_by(options.connections);
            let progress = SenderProgress {
                keys: keys.map(|key| (key, KeyProgress::default())).collect(),
                retries: 0,
            };
            let shared = shared.clone();
            std::thread::spawn(move || {
                shared.send(progress).inspect_err(|error| {
                    shared.failure.get_or_init(|| error.to_string());
                })
            })
        };
        let senders = (0..options.connections).map(sender).collect();
        Self { shared, senders }
    }

    /// Returns the number of messages acknowledged so far.
    pub(super) fn acknowledged(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Acquire)
    }

    /// Fails if a sender has stopped, which happens only after a response that rules out a verdict.
    pub(super) fn ensure_running(&self) -> anyhow::Result<()> {
        match self.shared.failure.get() {
            None => Ok(()),
            Some(failure) => bail!("a sender failed: {failure}"),
        }
    }

    /// Stops each sender once its last message is acknowledged and returns the combined history.
    pub(super) fn finish(mut self) -> anyhow::Result<SendHistory> {
        self.shared.stopping.store(true, Ordering::Release);
        let mut history = SendHistory {
            keys: Vec::new(),
            retries: 0,
        };
        for sender in std::mem::take(&mut self.senders) {
            let progress = sender.join().map_err(|_| anyhow!("a sender panicked"))??;
            history.retries += progress.retries;
            for (key, key_progress) in progress.keys {
                history
                    .keys
                    .resize(history.keys.len().max(key + 1), KeyProgress::default());
                history.keys[key] = key_progress;
            }
        }
        Ok(history)
    }
}

impl Drop for CrashTestLoad {
    fn drop(&mut self) {
        self.shared.abandoned.store(true, Ordering::Release);
    }
}

impl CrashTestLoadState {
    /// Sends messages round-robin over the sender's keys, retrying each until it is acknowledged.
    fn send(&self, mut progress: SenderProgress) -> anyhow::Result<SenderProgress> {
        let SenderProgress { keys, retries } = &mut progress;
        let mut connection = None;
        for index in (0..keys.len()).cycle() {
            if self.stopping.load(Ordering::Acquire) || self.abandoned.load(Ordering::Acquire) {
                break;
            }
            let (key, key_progress) = &mut keys[index];
            key_progress.sent += 1;
            let attempts = self.send_until_acknowledged(
                RunMessageKey {
                    key: *key,
                    n: key_progress.sent,
                },
                &mut connection,
            )?;
            *retries += attempts - 1;
            key_progress.acknowledged = key_progress.sent;
            self.acknowledged.fetch_add(1, Ordering::Release);
        }
        Ok(progress)
    }

    /// Sends one message until it is acknowledged and returns the number of attempts.
    fn send_until_acknowledged(
        &self,
        identity: RunMessageKey,
        connection: &mut Option<KeepAliveConnection>,
    ) -> anyhow::Result<u64> {
        let (id, payload) = (self.messages.id(identity), self.messages.text(identity));
        let head = format!(
            "POST /api/webhooks/prove HTTP/1.1\r\nContent-Type: application/json\r\nIdempotency-Key: {id}"
        );
        let (mut attempts, mut stopping_since) = (0, None);
        loop {
            if self.abandoned.load(Ordering::Acquire) {
                bail!("the run was aborted");
            }
            if self.stopping.load(Ordering::Acquire) {
                let stop_requested_at = *stopping_since.get_or_insert_with(Instant::now);
                ensure!(
                    stop_requested_at.elapsed() < FINISH_TIMEOUT,
                    "message `{id}` was not acknowledged"
                );
            }
            if connection.is_none() {
                *connection = KeepAliveConnection::open(self.node_port).ok();
            }
            let Some(open_connection) = connection else {
                std::thread::sleep(RECONNECT_DELAY);
                continue;
            };
            attempts += 1;
            let Ok(response) = open_connection.request(&head, &payload) else {
                // The outcome is unknown: the node may or may not have stored the message, so
                // resend it.
                *connection = None;
                std::thread::sleep(RECONNECT_DELAY);
                continue;
            };
            if !response.is_keep_alive() {
                *connection = None;
            }
            match response.status {
                200 => return Ok(attempts),
                503 | 504 => std::thread::sleep(RETRY_DELAY),
                status => {
                    let body = String::from_utf8_lossy(&response.body);
                    bail!("the node returned {status} for a valid message: {body}");
                }
            }
        }
    }
}
