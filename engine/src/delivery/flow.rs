//! Flow control for a sink: whether it is written to, and with what batch size.
//!
//! It includes the manual controls: pause, retry now, and skip the backlog.

use std::{
    sync::{
        MutexGuard, OnceLock,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{
    sync::{Notify, mpsc, oneshot, watch},
    time::Instant,
};

use super::{
    batch_size::AdaptiveBatchSize,
    breaker::{BreakerProbePermit, CircuitBreaker},
    eviction::Eviction,
    queue_calls::{QueueCall, QueueError, QueueRequest, QueueResponse},
};
use crate::{
    observe::flow::{BreakerState, QueueDepth, SinkFlow},
    plan::{DeliveryPlan, OnOutage},
    primitives::{clock, mutex::Mutex},
};

/// With `on_outage: dead_letter`, a service that responds is taken to be down only once this many
/// requests have run out of retries, one after the other. Until then, every message is tried.
pub(super) const EXHAUSTED_BEFORE_OUTAGE: u32 = 5;

/// Flow control state shared by all writers of a sink.
#[derive(Debug)]
pub(crate) struct FlowControl {
    breaker: CircuitBreaker,
    batch_size: AdaptiveBatchSize,
    /// Whether messages wait for the whole duration of an outage.
    waits_for_recovery: bool,
    paused: watch::Sender<bool>,
    /// Whether the sink can no longer be resumed.
    is_halted: AtomicBool,
    /// All messages below this sequence number are skipped.
    skip_until: AtomicU64,
    retry_requested: Notify,
    /// Counts the requests to retry, and is also notified when the sink is paused, resumed or skipped.
    changes: watch::Sender<u64>,
    pub(super) eviction: Eviction,
    /// The same for a message that is stuck at a step before the sink.
    pub(super) step_eviction: Eviction,
    /// How many batches ran out of retries since the last success.
    exhausted: AtomicU32,
    keyed: Mutex<KeyedFlow>,
    /// What the workflow's owner has seen, if this is the drain of an orphaned backlog.
    owners_evidence: Mutex<ServiceEvidence>,
    /// How many messages a queue has dropped in this run, and when it last did.
    drops: Mutex<(u64, Option<u64>)>,
    /// Set once a queue takes requests.
    pub(super) queue: OnceLock<mpsc::Sender<QueueCall>>,
}

/// What a sink that is written per key adds to its status.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyedFlow {
    pub(super) breaker: Option<BreakerState>,
    pub(super) requests_max: Option<usize>,
    pub(super) bottleneck: Option<String>,
    pub(super) queue: Option<QueueDepth>,
    pub(super) evidence: ServiceEvidence,
}

/// What the requests of a sink that is written per key show of its service.
#[derive(Clone, Copy, Debug, Default)]
pub struct ServiceEvidence {
    /// When the latest request that has succeeded was sent.
    pub last_success: Option<Instant>,
    /// Whether a key has begun to fail since, which may be an outage.
    pub is_in_doubt: bool,
}

impl FlowControl {
    pub(crate) fn new(plan: &DeliveryPlan) -> Self {
        Self {
            breaker: CircuitBreaker::new(plan.retry.interval_max()),
            batch_size: AdaptiveBatchSize::new(plan.batch.messages),
            waits_for_recovery: plan.on_outage == OnOutage::Wait,
            paused: watch::Sender::default(),
            is_halted: AtomicBool::default(),
            skip_until: AtomicU64::default(),
            retry_requested: Notify::new(),
            changes: watch::Sender::default(),
            eviction: Eviction::default(),
            step_eviction: Eviction::default(),
            exhausted: AtomicU32::default(),
            keyed: Mutex::default(),
            owners_evidence: Mutex::default(),
            drops: Mutex::default(),
            queue: OnceLock::new(),
        }
    }

    /// Returns the state shown to users.
    pub(crate) fn snapshot(&self, parked: u64) -> SinkFlow {
        let mut keyed = self.keyed().clone();
        if let Some(depth) = &mut keyed.queue {
            (depth.dropped, depth.dropped_ms) = *self.drops.lock();
        }

        SinkFlow {
            breaker: keyed.breaker.unwrap_or_else(|| self.breaker.state()),
            requests_max: keyed.requests_max,
            parked,
            blocking_seq: self
                .eviction
                .blocking_seq()
                .or_else(|| self.step_eviction.blocking_seq()),
            bottleneck: keyed.bottleneck,
            queue: keyed.queue,
            batch_messages: self.batch_size.current(),
            is_paused: self.is_paused(),
            ..SinkFlow::default()
        }
    }

    pub(crate) fn record_drop(&self, messages: u64) {
        let mut drops = self.drops.lock();
        *drops = (drops.0 + messages, Some(clock::now_ms().cast_unsigned()));
    }

    /// Passes a consumer's request to the sink's queue.
    pub(crate) async fn call_queue(
        &self,
        request: QueueRequest,
    ) -> Result<QueueResponse, QueueError> {
        let calls = self.queue.get().ok_or(QueueError::Unavailable)?;
        let (reply, response) = oneshot::channel();

        calls
            .send((request, reply))
            .await
            .map_err(|_| QueueError::Unavailable)?;
        response.await.unwrap_or(Err(QueueError::Unavailable))
    }

    /// Returns whether the sink is a queue that took requests, and no longer does.
    pub(crate) fn has_queue_ended(&self) -> bool {
        self.queue.get().is_some_and(mpsc::Sender::is_closed)
    }

    pub(super) fn keyed(&self) -> MutexGuard<'_, KeyedFlow> {
        self.keyed.lock()
    }

    pub(crate) fn evidence(&self) -> ServiceEvidence {
        self.keyed().evidence
    }

    pub(super) fn owners_evidence(&self) -> ServiceEvidence {
        *self.owners_evidence.lock()
    }

    pub(crate) fn add_owners_evidence(&self, evidence: ServiceEvidence) {
        let mut known = self.owners_evidence.lock();
        known.last_success = known.last_success.max(evidence.last_success);
        known.is_in_doubt = evidence.is_in_doubt;
    }

    /// Returns a receiver that changes with every control, and counts the requests to retry.
    pub(super) fn watch_controls(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    pub(crate) fn is_paused(&self) -> bool {
        *self.paused.borrow()
    }

    /// Asks for the blocking message to be dead-lettered. Returns whether there is one.
    pub(crate) fn evict(&self, seq: Option<u64>) -> bool {
        let is_accepted = self.eviction.request(seq);
        if is_accepted {
            self.retry_now();
        }
        is_accepted || self.step_eviction.request(seq)
    }

    /// Asks for a key's messages below `until` to be dead-lettered. Returns whether that key is failing.
    pub(crate) fn evict_key(&self, key: &str, until: u64) -> bool {
        let is_accepted = self.eviction.request_key(key, until);
        if is_accepted {
            self.retry_now();
        }
        is_accepted
    }

    /// Makes the batches that probe an unreachable sink small, unless they become dead letters.
    pub(super) fn record_outage(&self) {
        if self.waits_for_recovery {
            self.batch_size.record_outage();
        }
    }

    /// Pauses or resumes the sink.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        self.paused
            .send_modify(|paused| *paused = is_paused || self.is_halted.load(Relaxed));
        self.changes.send_modify(|_| {});
    }

    /// Pauses the sink for the rest of this run.
    pub(crate) fn halt(&self) {
        self.is_halted.store(true, Relaxed);
        self.set_paused(true);
    }

    /// Waits until the sink is not paused.
    async fn wait_until_resumed(&self) {
        let mut paused = self.paused.subscribe();
        // The sender lives as long as `self`.
        drop(paused.wait_for(|is_paused| !is_paused).await);
    }

    /// Retries an unreachable sink immediately.
    pub(crate) fn retry_now(&self) {
        self.breaker.retry_now();
        // Wakes all writers that are waiting for the sink to recover.
        self.retry_requested.notify_waiters();
        self.changes.send_modify(|retries| *retries += 1);
    }

    /// Skips all messages below `until`, immediately even if the sink is unreachable.
    pub(crate) fn skip(&self, until: u64) {
        self.skip_until.fetch_max(until, Relaxed);
        self.changes.send_modify(|_| {});
        self.retry_now();
    }

    /// Returns the sequence number below which all messages are skipped.
    pub(super) fn skip_until(&self) -> u64 {
        self.skip_until.load(Relaxed)
    }

    /// Waits until a message is skipped.
    pub(super) async fn wait_until_skipped(&self, seq: u64) {
        let mut changes = self.changes.subscribe();
        // The sender lives as long as `self`.
        drop(changes.wait_for(|_| seq < self.skip_until()).await);
    }

    /// Returns the current maximum number of messages per batch.
    pub(super) fn batch_messages(&self) -> usize {
        self.batch_size.current()
    }

    /// Waits until the sink may be written to, or until the first message to write is skipped. For a
    /// probe, returns the permit and the number of messages to probe with.
    pub(super) async fn admit(&self, first_seq: u64) -> Option<(BreakerProbePermit<'_>, usize)> {
        let admission = async {
            self.wait_until_resumed().await;
            self.breaker.admit().await
        };
        let probe = tokio::select! {
            biased;
            probe = admission => probe?,
            () = self.wait_until_skipped(first_seq) => return None,
        };

        // A sink that gives up on messages during an outage keeps its batches whole.
        let probe_size = if self.waits_for_recovery {
            self.batch_size.current()
        } else {
            usize::MAX
        };
        Some((probe, probe_size))
    }

    /// Records that the sink accepted messages in a write started at the given time.
    pub(super) fn record_success(&self, messages: usize, started: Instant) {
        self.exhausted.store(0, Relaxed);
        self.batch_size.record_latency(messages, started.elapsed());
        self.breaker.record_success(started);
    }

    /// Records that the sink accepted some messages, and asked to wait before the rest.
    pub(super) fn record_throttling(&self, started: Instant) {
        self.breaker.record_success(started);
    }

    /// Records that the sink rejected messages and accepted none.
    pub(super) fn record_data_error(&self) {
        self.breaker.record_data_error();
    }

    pub(super) fn record_giving_up(&self) {
        self.exhausted.fetch_add(1, Relaxed);
    }

    pub(super) fn keeps_giving_up(&self) -> bool {
        self.exhausted.load(Relaxed) >= EXHAUSTED_BEFORE_OUTAGE
    }

    /// Records that the sink rejected a whole batch.
    pub(super) fn record_rejection(&self, messages: usize) {
        self.batch_size.record_rejection(messages);
    }

    /// Records the failure of an operation started at the given time, then waits for `wait` or
    /// until the breaker's pause ends.
    pub(super) async fn back_off(&self, started: Instant, wait: Duration) {
        if self
            .breaker
            .record_failure(started, wait, !self.waits_for_recovery)
        {
            self.record_outage();
        }
        tokio::select! {
            () = self.breaker.wait_after_failure(wait) => {}
            () = self.retry_requested.notified() => {}
        }
    }
}
