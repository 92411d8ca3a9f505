//! Decides which records are sent next, and what follows a failure. It does no I/O and reads no clock.

mod blame;
mod hidden;
mod probes;
mod retries;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, HashSet},
    mem,
    sync::Arc,
    time::Duration,
};

use tokio::time::Instant;

use super::{
    queues::{KeyChoice, KeyedQueues, RequestSize},
    record::{QueuedRecord, RecordTicket, Trouble},
    request::{AbandonedRecords, KeyedRequest},
};
use crate::{
    delivery::{FlowControl, ServiceEvidence},
    plan::{DeliveryPlan, OnOutage},
    primitives::{
        backoff::Backoff,
        limits::EngineLimits,
        request_pool::{AttemptKind, FailureClass, PoolOptions, RequestPool},
    },
    storage::{failure_clocks::FailureClocks, settled::RecordId},
};
use blame::KeyBlame;
use probes::KeyProbes;

/// The waiting keys are spread over this many batches, so that a few are in flight even without a
/// backlog. Their success is what tells one failing batch from an outage.
const SPREAD: usize = 4;

/// How long messages that cannot be sent may stay in memory, where that matters.
const CACHE_PATIENCE: Duration = Duration::from_secs(1);

const STUCK_AFTER: Duration = Duration::from_secs(1);

/// How long a next owner waits with all keys for a failing one that is never given up.
pub(super) const HANDOVER_PATIENCE: Duration = Duration::from_hours(1);

pub(super) struct SchedulerOptions {
    pub(super) plan: DeliveryPlan,
    pub(super) pool: PoolOptions,
    pub(super) limits: EngineLimits,
    /// Whether a request carries one message, instead of a batch.
    pub(super) sends_each: bool,
    /// How long a message may fail while others succeed.
    pub(super) dead_letter_after: Option<Duration>,
    /// Whether that time is counted once for all messages of a blamed key.
    pub(super) isolates_keys: bool,
}

/// What waits for the failing messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SinkWait {
    Nothing,
    /// A drain that is meant to deliver everything.
    Drain,
    /// All later messages, so one that would show if the service works may never come.
    Starved,
}

pub(super) enum SchedulerStep {
    /// Send this request, which uses up the given share of the rate limit.
    Send(Box<KeyedRequest>, Duration),
    /// Nothing can be sent until this time, or until something else changes.
    Wait(Option<Instant>),
}

pub(super) struct KeyScheduler {
    options: SchedulerOptions,
    flow: Arc<FlowControl>,
    queues: KeyedQueues,
    pool: RequestPool,
    /// The requests that are backing off, by when they are due. Their keys stay busy.
    retries: BTreeMap<(Instant, RecordId), KeyedRequest>,
    /// Records for the caller to dead-letter, and then to settle.
    abandoned: Vec<AbandonedRecords>,
    /// How many requests ran out of retries one after the other, and when the last did.
    exhausted: Option<(u32, Instant)>,
    /// The requests in flight that are known to fail while others succeed.
    suspects_in_flight: usize,
    /// Whether the latest request to start was known to fail.
    follows_known_failure: bool,
    /// How many keys were taken out of refused batches since the last success.
    trial_keys: u32,
    /// The class of the latest failure, if nothing has succeeded since.
    last_failure: Option<FailureClass>,
    /// For how long each message has failed by itself, in this and earlier runs.
    clocks: BTreeMap<RecordId, Duration>,
    blame: KeyBlame,
    /// When the first failure since the last success ended.
    failing_since: Option<Instant>,
    /// When the latest request that has succeeded was sent.
    last_success: Option<Instant>,
    /// The same for the workflow's owner, as far as it has counted in the drain of an orphaned backlog.
    owners_success: Option<Instant>,
    /// Whether that owner's latest requests had failed too, at the latest failure here.
    is_owner_in_doubt: bool,
    /// The number of successes when a message last gave way to a barrier.
    yielded_after: Option<u64>,
    probes: KeyProbes,
    /// Whether new requests go on as probes do, because the oldest untried keys may all be failing (I13).
    is_passing_failures: bool,
    attempts: u64,
    created: Instant,
}

impl KeyScheduler {
    pub(super) fn new(
        options: SchedulerOptions,
        flow: Arc<FlowControl>,
        clocks: FailureClocks,
        now: Instant,
    ) -> Self {
        Self {
            queues: KeyedQueues::new(&options.plan.batch, &options.limits),
            pool: RequestPool::new(options.pool, now),
            options,
            flow,
            retries: BTreeMap::new(),
            abandoned: Vec::new(),
            exhausted: None,
            suspects_in_flight: 0,
            follows_known_failure: false,
            trial_keys: 0,
            last_failure: None,
            blame: KeyBlame::resume(&clocks.keys),
            clocks: clocks.records,
            failing_since: None,
            last_success: None,
            owners_success: None,
            is_owner_in_doubt: false,
            yielded_after: None,
            probes: KeyProbes::default(),
            is_passing_failures: false,
            attempts: 0,
            created: now,
        }
    }

    pub(super) fn queues(&self) -> &KeyedQueues {
        &self.queues
    }

    pub(super) fn queues_mut(&mut self) -> &mut KeyedQueues {
        &mut self.queues
    }

    pub(super) fn pool(&self) -> &RequestPool {
        &self.pool
    }

    pub(super) fn last_failure(&self) -> Option<FailureClass> {
        self.last_failure
    }

    /// Returns for how long nothing has succeeded since a failure.
    pub(super) fn failing_for(&self, now: Instant) -> Duration {
        now - self.failing_since.unwrap_or(now)
    }

    /// Returns whether nothing has succeeded for so long that messages leave memory.
    pub(super) fn keeps_failing(&self, now: Instant) -> bool {
        self.failing_for(now) >= CACHE_PATIENCE
    }

    pub(super) fn evidence(&self) -> ServiceEvidence {
        ServiceEvidence {
            last_success: self.last_success,
            is_in_doubt: self.blame.has_unexplained(),
        }
    }

    /// Returns whether nothing has succeeded for as long as one message may fail.
    pub(super) fn is_overdue(&self, now: Instant) -> bool {
        self.failing_for(now) >= self.options.dead_letter_after.unwrap_or(HANDOVER_PATIENCE)
    }

    /// Returns whether a key is held, or has been failing for a while although there is a connection.
    pub(super) fn has_stuck_key(&self, now: Instant) -> bool {
        let is_connected = self.last_failure != Some(FailureClass::Unreachable);
        self.queues.has_held_key() || (is_connected && self.failing_keys(now).next().is_some())
    }

    /// Returns whether one of some keys is held, or has been failing for a while without an outage.
    pub(super) fn is_any_stuck(&self, keys: &HashSet<u64>, now: Instant) -> bool {
        if keys.is_empty() {
            return false;
        }

        let is_outage = self.pool.is_down() || self.last_failure == Some(FailureClass::Unreachable);
        keys.iter().any(|key| self.queues.is_held(*key))
            || (!is_outage && self.failing_keys(now).any(|key| keys.contains(&key)))
    }

    fn failing_keys(&self, now: Instant) -> impl Iterator<Item = u64> {
        (self.retries.values())
            .filter(move |request| now - request.created >= STUCK_AFTER)
            .flat_map(|request| &request.records)
            .map(|record| record.ticket.key)
    }

    /// Returns the tickets of the records that have been admitted, and are not in flight.
    pub(super) fn tickets(&self) -> impl Iterator<Item = &RecordTicket> {
        let retried = self.retries.values().flat_map(|request| &request.records);
        let abandoned = self.abandoned.iter().flat_map(|batch| &batch.records);
        (self.queues.tickets()).chain(retried.chain(abandoned).map(|record| &record.ticket))
    }

    pub(super) fn take_abandoned(&mut self) -> Vec<AbandonedRecords> {
        mem::take(&mut self.abandoned)
    }

    /// Gives a record that is read or loaded the blame of earlier runs.
    pub(super) fn recall(&self, mut record: QueuedRecord) -> QueuedRecord {
        if record.ticket.trouble == Trouble::None && self.clocks.contains_key(&record.ticket.id) {
            record.ticket.trouble = Trouble::Blamed;
        }
        record
    }

    /// Forgets a record that was taken and is now settled.
    pub(super) fn settle(
        &mut self,
        ticket: &RecordTicket,
        was_parked: bool,
        is_delivered: bool,
        now: Instant,
    ) {
        self.queues.settle(ticket, was_parked);
        self.clocks.remove(&ticket.id);
        if is_delivered {
            self.probes.record_delivered(ticket.key);
        }
        self.blame
            .record_settled(ticket.key, is_delivered, self.options.isolates_keys);
        self.note_if_idle(ticket.key, now);
    }

    /// Lets a key continue in memory, because it has nothing left on disk.
    pub(super) fn unpark(&mut self, key: u64, now: Instant) {
        self.queues.unpark(key);
        self.note_if_idle(key, now);
    }

    fn note_if_idle(&mut self, key: u64, now: Instant) {
        if (self.blame.is_blamed(key) || self.blame.was_given_up(key)) && !self.queues.has_key(key)
        {
            self.blame.record_idle(key, now);
        }
    }

    /// Returns whether other keys are blamed than at the last call.
    pub(super) fn take_blame_change(&mut self) -> bool {
        self.blame.take_change()
    }

    /// Returns what a checkpoint stores, given the oldest unsettled message.
    pub(super) fn clocks(&mut self, seq: u64) -> FailureClocks {
        self.clocks = self.clocks.split_off(&RecordId { seq, part: 0 });
        FailureClocks {
            records: self.clocks.clone(),
            keys: self.blame.clocks().collect(),
        }
    }

    /// I9: drops the messages that only keep others out of the queues, and all in an outage.
    pub(super) fn free_memory(&mut self, is_blocked: bool, now: Instant) {
        let is_outage = self.keeps_failing(now);
        if !is_blocked && !is_outage {
            return;
        }

        for record in self
            .retries
            .values_mut()
            .flat_map(|request| &mut request.records)
        {
            self.queues.unload(record);
        }
        if is_outage {
            self.queues.unload_all();
        }
        if is_blocked && let Some(since) = now.checked_sub(CACHE_PATIENCE) {
            self.queues.cool(since);
        }
    }

    /// Returns what to do now. A batch waits for more records only if the caller expects some.
    pub(super) fn next(&mut self, expects_more: bool, now: Instant) -> SchedulerStep {
        let retry_at = self.next_retry_at();
        let first_at = self.next_first_at(expects_more);
        let is_first_due = first_at.is_some_and(|due| due <= now);

        // I13: messages that hang must leave slots for the others, and those that keep failing turns.
        let must_yield = is_first_due
            && (self.suspects_in_flight * 2 >= self.pool.limit() || self.follows_known_failure);
        let (kind, mut request) = if retry_at.is_some_and(|due| due <= now)
            && !must_yield
            && let Some((_, request)) = self.retries.pop_first()
        {
            (AttemptKind::Retry, request)
        } else if is_first_due {
            (AttemptKind::First, self.new_request(now))
        } else {
            return SchedulerStep::Wait(retry_at.into_iter().chain(first_at).min());
        };

        self.suspects_in_flight += usize::from(request.history.failures_among_successes() > 0);
        self.follows_known_failure =
            kind == AttemptKind::Retry && request.history.is_known_to_fail();
        self.attempts += 1;
        request.serial = self.attempts;
        let share = self.pool.start(kind, request.records.len(), now);
        SchedulerStep::Send(Box::new(request), share)
    }

    /// Ends all backoff, and carries out an operator's request to evict a message.
    pub(super) fn retry_now(&mut self, now: Instant) {
        self.pool.retry_now(now);

        let mut requests: Vec<_> = mem::take(&mut self.retries).into_values().collect();
        requests.sort_unstable_by_key(|request| request.first().id);
        for request in requests {
            self.retry_or_evict(request, now, now);
        }
    }

    /// Takes the records below a sequence number that are not in flight, in log order.
    pub(super) fn take_below(&mut self, seq: u64) -> Vec<QueuedRecord> {
        let mut records = self.queues.take_below(seq);
        for ((due, _), mut request) in mem::take(&mut self.retries) {
            records.extend(
                request
                    .records
                    .extract_if(.., |record| record.ticket.id.seq < seq),
            );
            self.schedule(request, due);
        }
        records.sort_unstable_by_key(|record| record.ticket.id);
        records
    }

    /// Returns the most messages in one request.
    pub(super) fn request_messages(&self) -> usize {
        if self.options.sends_each {
            1
        } else {
            self.flow.batch_messages()
        }
    }

    pub(super) fn dead_letter_after(&self) -> Option<Duration> {
        self.options.dead_letter_after
    }

    /// Returns the requests that are backing off.
    pub(super) fn retries(&mut self) -> impl Iterator<Item = &mut KeyedRequest> {
        self.retries.values_mut()
    }

    /// Returns whether the latest failure had no response.
    fn is_silent(&self) -> bool {
        matches!(
            self.last_failure,
            Some(FailureClass::Unreachable | FailureClass::TimedOut)
        )
    }

    fn schedule(&mut self, request: KeyedRequest, due: Instant) {
        if !request.records.is_empty() {
            self.retries.insert((due, request.first().id), request);
        }
    }

    fn gives_up_in_outage(&self) -> bool {
        self.options.plan.on_outage == OnOutage::DeadLetter
    }

    fn next_retry_at(&self) -> Option<Instant> {
        let ((due, _), _) = self.retries.first_key_value()?;
        let start = if self.gives_up_in_outage() {
            self.pool.next_slot()
        } else {
            self.pool.next_start(AttemptKind::Retry)
        };
        Some(start?.max(*due))
    }

    fn next_first_at(&self, expects_more: bool) -> Option<Instant> {
        let is_idle = self.retries.is_empty() && self.pool.in_flight() == 0;
        let tries_all = self.gives_up_in_outage() && !self.is_silent();
        let start = if is_idle || tries_all {
            self.pool.next_slot()?
        } else {
            self.pool.next_start(AttemptKind::First)?
        };
        let oldest = self.queues.ready().next()?;

        let batch = &self.options.plan.batch;
        if batch.wait_ms == 0 || !expects_more || self.has_full_request() {
            return Some(start);
        }
        Some(start.max(oldest.ticket.arrived + Duration::from_millis(batch.wait_ms)))
    }

    fn has_full_request(&self) -> bool {
        let messages = self.request_messages();
        let mut bytes = 0;
        self.queues.ready().zip(1..).any(|(record, count)| {
            bytes += record.ticket.bytes;
            messages <= count || bytes >= self.options.plan.batch.bytes
        })
    }

    fn new_request(&mut self, now: Instant) -> KeyedRequest {
        let batch = &self.options.plan.batch;
        let spread = if batch.wait_ms == 0 {
            SPREAD.min(self.pool.limit())
        } else {
            1
        };
        let size = RequestSize {
            messages: self.request_messages(),
            bytes: batch.bytes,
            keys: self.queues.keys().div_ceil(spread),
        };

        self.is_passing_failures |= self.pool.is_down();
        let choice = if self.is_passing_failures {
            self.probes.next(&self.queues)
        } else {
            KeyChoice::After(0.0)
        };
        let records = self
            .queues
            .take(size, choice, |key| self.blame.is_blamed(key));
        self.request_for(records, now)
    }

    fn request_for(&self, records: Vec<QueuedRecord>, now: Instant) -> KeyedRequest {
        let retry = &self.options.plan.retry;
        let backoff = Backoff::new(retry.interval(), retry.interval_max());
        let mut request = KeyedRequest::new(records, backoff, self.pool.successes(), now);

        if let [record] = request.records.as_slice()
            && let Some(elapsed) = self.clocks.get(&record.ticket.id)
        {
            request.history.resume(*elapsed);
        }
        request
    }
}
