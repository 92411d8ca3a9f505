//! Says what holds back a sink that is written per key (I14).

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc, time::Duration};

use prometheus::Counter;
use tokio::time::Instant;

use super::{
    parking::KeyParking,
    queues::QueueBlockage,
    record::{BARRIERS, KEYLESS},
    request::{AttemptEnd, KeyedRequest},
    scheduler::KeyScheduler,
};
use crate::{
    delivery::{SinkDelivery, flow::KeyedFlow, judgment::AttemptVerdict},
    observe::flow::BreakerState,
    plan::LaneKey,
    primitives::request_pool::{FailureClass, RequestPool},
    storage::settled::RecordId,
};

/// While other requests are in flight, one is reported once it has failed this often before.
const FAILURES_BEFORE_REPORT: u32 = 2;

/// A longer pause is reported at once. Shorter ones are routine under a quota per second.
const SILENT_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Order is the bottleneck once messages have waited for their turn this long.
const ORDER_WAIT: Duration = Duration::from_secs(1);

const LOG_INTERVAL: Duration = Duration::from_hours(1);

const KEY_CHARS_MAX: usize = 100;

pub(super) const EDIT_WAIT: &str =
    "new messages wait while the edited steps, with their lookups, are tried on the earlier ones";

/// A request whose error is in the sink's status until its first record is settled.
struct FailingRequest {
    /// `None` for a table event, which cannot be evicted.
    seqs: Option<RangeInclusive<u64>>,
    key: Option<String>,
    is_batch: bool,
}

pub(super) struct KeyedStatus {
    delivery: Arc<SinkDelivery>,
    failing: BTreeMap<RecordId, FailingRequest>,
    rate_limit_waits: Option<Counter>,
    /// When the rate limit or a pause last held back a record.
    paced_at: Option<Instant>,
    bottleneck_logged_at: Option<Instant>,
}

impl KeyedStatus {
    pub(super) fn new(delivery: Arc<SinkDelivery>, has_rate_limit: bool) -> Self {
        Self {
            rate_limit_waits: has_rate_limit.then(|| delivery.reporter.rate_limit_waits()),
            delivery,
            failing: BTreeMap::new(),
            paced_at: None,
            bottleneck_logged_at: None,
        }
    }

    pub(super) fn record_pacing(&mut self, now: Instant) {
        self.paced_at = Some(now);
    }

    /// Records the start of a request with its share of the rate limit.
    pub(super) fn record_start(&self, share: Duration, now: Instant) {
        if let Some((waits, since)) = self.rate_limit_waits.as_ref().zip(self.paced_at)
            && now - since <= 2 * share
        {
            waits.inc_by(share.as_secs_f64());
        }
    }

    pub(super) fn record_settled(&mut self, id: RecordId) {
        if self.failing.remove(&id).is_none() {
            return;
        }

        self.delivery.flow.eviction.withdraw_key(id);
        if self.failing.is_empty() {
            self.delivery.reporter.set_error(None);
        }
    }

    /// Reports an attempt's error, unless it may be one of a few scattered ones.
    pub(super) fn report_failure(
        &mut self,
        request: &KeyedRequest,
        end: AttemptEnd,
        pool: &RequestPool,
    ) {
        let (Some(error), Some(first), Some(last)) = (
            &request.error,
            request.records.first(),
            request.records.last(),
        ) else {
            return;
        };
        let pauses_all = match end {
            AttemptEnd::Judged(AttemptVerdict::Failed(failure)) => {
                failure.retry_after > SILENT_PAUSE_MAX
            }
            AttemptEnd::Judged(AttemptVerdict::Deferred(pause)) => pause > SILENT_PAUSE_MAX,
            _ => false,
        };
        if !pauses_all
            && request.failures + first.rejections < FAILURES_BEFORE_REPORT
            && pool.in_flight() > 1
            && !pool.is_down()
        {
            return;
        }

        let reporter = &self.delivery.reporter;
        if first.rejections == 0 {
            reporter.log_failure("write", &error.fault);
            if pool.is_down() || pool.successes() == request.successes_before {
                reporter.mark_unreachable();
            }
        }
        reporter.set_error(Some(error.fault.clone()));

        let key = first
            .message()
            .and_then(|message| self.delivery.ordering.lanes.value_of(message));
        let failing = FailingRequest {
            seqs: (!first.is_table_event()).then_some(first.ticket.id.seq..=last.ticket.id.seq),
            key: key.map(|key| {
                String::from_utf8_lossy(&key)
                    .escape_debug()
                    .take(KEY_CHARS_MAX)
                    .collect()
            }),
            is_batch: request.records.len() > 1,
        };
        if let Some(key) = failing.key.clone()
            && ![KEYLESS, BARRIERS].contains(&first.ticket.key)
        {
            (self.delivery.flow.eviction).offer_key(first.ticket.id, key, first.ticket.key);
        }
        self.failing.insert(first.ticket.id, failing);
    }

    pub(super) fn publish(
        &mut self,
        scheduler: &KeyScheduler,
        parking: &KeyParking,
        is_comparing: bool,
        now: Instant,
    ) {
        let delivery = &self.delivery;
        let pool = scheduler.pool();
        let oldest = self.failing.values().next();
        delivery
            .flow
            .eviction
            .offer(oldest.and_then(|failing| failing.seqs.clone()));

        let breaker = match (pool.is_down(), oldest) {
            (false, _) => BreakerState::Closed,
            (true, Some(_)) if pool.in_flight() == 0 => BreakerState::Open,
            (true, _) => BreakerState::HalfOpen,
        };
        let bottleneck = match oldest {
            _ if delivery.flow.is_paused() => None,
            _ if pool.is_down() && parking.keys() == 0 => None,
            _ if is_comparing => Some(EDIT_WAIT.to_owned()),
            Some(FailingRequest {
                key: Some(key),
                is_batch,
                ..
            }) => Some(self.describe_failing_key(key, *is_batch, scheduler, parking)),
            None if parking.has_earlier_keys() && scheduler.queues().has_held_key() => Some(
                "some keys wait for the older messages that a former owner still has".to_owned(),
            ),
            None if parking.keys() > 0 => Some(format!(
                "keys that are behind the others: {}; their messages are parked",
                parking.keys()
            )),
            _ => self
                .describe_order(scheduler, oldest.is_some(), now)
                .map(str::to_owned),
        };

        // A key is part of a payload, so only the advice about order is logged.
        if let Some(advice) = bottleneck.as_ref().filter(|_| oldest.is_none())
            && self
                .bottleneck_logged_at
                .is_none_or(|time| now - time >= LOG_INTERVAL)
        {
            self.bottleneck_logged_at = Some(now);
            tracing::info!(workflow = %delivery.workflow, sink = %delivery.id, "{advice}");
        }
        *delivery.flow.keyed() = KeyedFlow {
            breaker: Some(breaker),
            requests_max: Some(pool.limit()),
            queue: None,
            evidence: scheduler.evidence(),
            bottleneck,
        };
    }

    fn describe_failing_key(
        &self,
        key: &str,
        is_batch: bool,
        scheduler: &KeyScheduler,
        parking: &KeyParking,
    ) -> String {
        let queues = scheduler.queues();
        let subject = if is_batch {
            "a batch that starts with"
        } else {
            "a message with"
        };
        let is_stalled = queues.is_holding() && queues.keys() <= self.failing.len();
        let effect = if is_stalled {
            "reading is paused until it succeeds or becomes a dead letter"
        } else if queues.has_held_key() && !parking.has_earlier_keys() {
            "later messages wait for it if they have that key, or the one that an edit has given it"
        } else {
            "later messages with that key wait for it"
        };
        let cause = match (queues.blockage(), parking.refusal()) {
            (Some(QueueBlockage::Order), _) if queues.is_fenced() => {
                " (after an edit, the new keys of the waiting messages are unknown)".to_owned()
            }
            (Some(QueueBlockage::Order), _) => {
                " (a later message must wait for all earlier ones)".to_owned()
            }
            (_, Some(refusal)) => format!(" ({refusal})"),
            _ if parking.keys() > 0 => format!(
                " (parked messages: {})",
                self.delivery.progress.parked_records(self.delivery.index)
            ),
            _ => String::new(),
        };
        let is_unproven = scheduler.last_failure() != Some(FailureClass::Refused);
        let advice = if is_stalled && is_unproven && !queues.has_key(BARRIERS) {
            ". This looks like an outage. If it is none, give up the key with `hermod workflow unblock --key`"
        } else {
            ""
        };
        format!("{subject} key `{key}` is failing; {effect}{cause}{advice}")
    }

    fn describe_order(
        &self,
        scheduler: &KeyScheduler,
        is_failing: bool,
        now: Instant,
    ) -> Option<&'static str> {
        let queues = scheduler.queues();
        let waiting = queues
            .waiting(KEYLESS)?
            .get(scheduler.request_messages() - 1)?;
        let is_paced = self
            .paced_at
            .is_some_and(|time| now - time <= 2 * ORDER_WAIT);
        if !is_failing && (is_paced || now - waiting.ticket.arrived < ORDER_WAIT) {
            return None;
        }

        Some(match self.delivery.ordering.lanes {
            LaneKey::Total => {
                "all messages are sent in order, one request at a time. To send them concurrently, \
                 allow several `lanes` and set `shard_key`, or `ordered: false` since edition 2"
            }
            _ if self.delivery.target.factory.terms().requests.is_some() => {
                "messages without a key are sent in order, one request at a time. To send them \
                 concurrently, set `shard_key` to a field that they have, or `ordered: false` since edition 2"
            }
            _ => {
                "messages without a key are written in order, one batch at a time. To write them \
                 concurrently, set `shard_key` to a field that they have"
            }
        })
    }
}
