//! Decides which records are sent next, and what follows a failure. It does no I/O and reads no clock.

mod hidden;
mod retries;

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use tokio::time::Instant;

use super::{
    queues::{KeyedQueues, QueuedRecord, RequestSize},
    request::{AbandonedRecords, KeyedRequest},
};
use crate::{
    delivery::FlowControl,
    plan::{DeliveryPlan, OnOutage},
    primitives::{
        backoff::Backoff,
        limits::EngineLimits,
        request_pool::{AttemptKind, FailureClass, PoolOptions, RequestPool},
    },
    storage::{failure_clocks::FailureClocks, settled::RecordId},
};

/// The waiting keys are spread over this many batches, so that a few are in flight even without a
/// backlog. Their success is what tells one failing batch from an outage.
const SPREAD: usize = 4;

pub(super) struct SchedulerOptions {
    pub(super) plan: DeliveryPlan,
    pub(super) pool: PoolOptions,
    pub(super) limits: EngineLimits,
    /// Whether a request carries one message, instead of a batch.
    pub(super) sends_each: bool,
    /// How long a message may fail while others succeed.
    pub(super) dead_letter_after: Option<Duration>,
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
    pub(super) queues: KeyedQueues,
    pub(super) pool: RequestPool,
    /// The requests that are backing off, by when they are due. Their keys stay busy.
    retries: BTreeMap<(Instant, RecordId), KeyedRequest>,
    /// Records for the caller to dead-letter, and then to settle.
    pub(super) abandoned: Vec<AbandonedRecords>,
    /// How many requests ran out of retries one after the other, and when the last did.
    exhausted: Option<(u32, Instant)>,
    /// The requests in flight that are known to fail while others succeed.
    suspects_in_flight: usize,
    /// How many keys were taken out of refused batches since the last success.
    trial_keys: u32,
    /// The class of the latest failure, if nothing has succeeded since.
    pub(super) last_failure: Option<FailureClass>,
    /// For how long each message has failed by itself, in this and earlier runs.
    pub(super) clocks: FailureClocks,
    /// Whether a message that would show if the service works may never come.
    pub(super) is_starved: bool,
    /// The number of successes when a message last gave way to a barrier.
    yielded_after: Option<u64>,
    /// How many new requests have probed an outage.
    probes: u32,
}

impl KeyScheduler {
    pub(super) fn new(options: SchedulerOptions, flow: Arc<FlowControl>, now: Instant) -> Self {
        Self {
            queues: KeyedQueues::new(&options.plan.batch, &options.limits),
            pool: RequestPool::new(options.pool, now),
            options,
            flow,
            retries: BTreeMap::new(),
            abandoned: Vec::new(),
            exhausted: None,
            suspects_in_flight: 0,
            trial_keys: 0,
            last_failure: None,
            clocks: FailureClocks::new(),
            is_starved: false,
            yielded_after: None,
            probes: 0,
        }
    }

    /// Returns what to do now. A batch waits for more records only if the caller expects some.
    pub(super) fn next(&mut self, expects_more: bool, now: Instant) -> SchedulerStep {
        let retry_at = self.next_retry_at();
        let first_at = self.next_first_at(expects_more);
        let is_first_due = first_at.is_some_and(|due| due <= now);

        // I13: messages that hang must leave slots for the others.
        let must_yield = is_first_due && self.suspects_in_flight * 2 >= self.pool.limit();
        let (kind, request) = if retry_at.is_some_and(|due| due <= now)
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

        let passed_over = if self.pool.is_down() {
            self.next_probe()
        } else {
            0.0
        };
        let records = self.queues.take(size, passed_over);
        self.request_for(records, now)
    }

    /// Returns where among the ready keys to probe, from 0 to 1. A run of bad messages looks like an
    /// outage, so probes take turns between both ends and points that are spread over the middle.
    fn next_probe(&mut self) -> f64 {
        self.probes = self.probes.wrapping_add(1);
        match self.probes % 3 {
            1 => 1.0,
            2 => 0.0,
            _ => f64::from((self.probes / 3).reverse_bits()) / f64::from(u32::MAX),
        }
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
