//! Decides whether the unsettled records of a request are retried, split up or abandoned.

use std::{collections::BTreeSet, mem, time::Duration};

use tokio::time::Instant;

use super::{KeyScheduler, SinkWait};
use crate::{
    delivery::{
        eviction::Eviction,
        flow::EXHAUSTED_BEFORE_OUTAGE,
        judgment::AttemptVerdict,
        keyed::{
            record::{KEYLESS, QueuedRecord, Trouble},
            request::{AbandonedRecords, AttemptEnd, KeyedRequest},
        },
    },
    primitives::request_pool::{FailureClass, TransientFailure},
};

/// A batch that the service answers with a failure this many times in a row, while it accepts
/// others, is refused for its content.
const REFUSALS_BEFORE_SPLIT: u32 = 5;

/// Fewer refusals suffice after this time, because retries are then far apart.
const REFUSAL_PATIENCE: Duration = Duration::from_secs(5);

/// The most keys that are taken out of their batches until a request succeeds, if new ones can still come.
const TRIAL_KEYS_MAX: u32 = 3;

impl KeyScheduler {
    /// Records the end of an attempt.
    pub(in crate::delivery::keyed) fn finish(
        &mut self,
        mut request: KeyedRequest,
        end: AttemptEnd,
        wait: SinkWait,
        started: Instant,
        now: Instant,
    ) {
        self.pool.release();
        self.suspects_in_flight -= usize::from(request.history.failures_among_successes() > 0);

        let AttemptEnd::Judged(verdict) = end else {
            for record in &mut request.records {
                record.ticket.is_isolated = true;
            }
            return self.queues.put_back(request.records);
        };

        match verdict {
            AttemptVerdict::Accepted(pause) => {
                if request.failures > 0 {
                    self.pool.record_recovery(now);
                }
                self.pool.record_success(started, now);
                self.blame.record_success(request.serial);
                self.last_success = self.last_success.max(Some(started));
                self.last_failure = None;
                self.failing_since = None;
                self.pool.pause(now + pause);
                self.exhausted = None;
                self.trial_keys = 0;
                self.is_passing_failures &= (self.queues.ready().next())
                    .is_some_and(|oldest| oldest.ticket.id < request.oldest);

                let mut rest = self.request_for(request.records, now);
                rest.successes_before = request.successes_before;
                self.schedule(rest, now);
            }
            AttemptVerdict::Rejected(pause) => {
                self.pool.record_rejection(now);
                if request.error.is_some() {
                    let due = now + request.history.next_delay().max(pause);
                    self.retry_or_evict(request, due, now);
                } else {
                    self.schedule(request, now + pause);
                }
            }
            AttemptVerdict::RejectedWhole => {
                self.pool.record_rejection(now);
                // One bad message has many halves rejected, so only the first affects the size.
                if !request.is_half {
                    self.flow.record_rejection(request.records.len());
                }
                self.split(request, now);
            }
            AttemptVerdict::Failed(failure) => {
                self.handle_failure(request, failure, wait, started, now);
            }
            AttemptVerdict::Deferred(retry_after) => {
                let class = FailureClass::Refused;
                self.handle_failure(
                    request,
                    TransientFailure { class, retry_after },
                    wait,
                    started,
                    now,
                );
            }
            AttemptVerdict::Fatal => unreachable!("it has stopped the workflow"),
        }
    }

    fn handle_failure(
        &mut self,
        mut request: KeyedRequest,
        failure: TransientFailure,
        wait: SinkWait,
        started: Instant,
        now: Instant,
    ) {
        self.follow_owner(&request, failure.class, now);
        self.last_failure = Some(failure.class);
        self.failing_since.get_or_insert(now);
        self.judge_key(&mut request, failure.class, now);

        let first = request.first();
        // Messages without a key have nothing in common that could make them all fail.
        let key = if first.key == KEYLESS {
            first.id.seq
        } else {
            first.key
        };
        let among_successes = request.history.failures_among_successes();
        let due = self
            .pool
            .record_failure(key, &mut request.history, failure, started, now);
        if self.pool.is_down() {
            self.flow.record_outage();
        }

        // I14: a rate limit that lets other requests through uses up no retries.
        let is_only_slow = failure.class == FailureClass::Throttled
            && request.history.failures_among_successes() > among_successes;
        request.failures = request.failures.saturating_add(u32::from(!is_only_slow));
        request.record_failure(failure.class, now);
        self.update_clock(&request, now);

        let is_exhausted = self.gives_up_in_outage()
            && request.failures > self.options.plan.retry.outage_retries();
        // I14: only the next owner has the new keys whose failures would show an outage.
        let is_in_doubt = self.is_owner_in_doubt;
        let counted = if is_in_doubt { SinkWait::Nothing } else { wait };
        let is_key_expired = self.is_key_expired(&request, failure.class, counted, now);
        let is_expired = is_key_expired
            || (!is_in_doubt
                && self.is_expired(&request, failure.class, wait == SinkWait::Starved, now));

        if request.records[0].is_table_event() {
            // I4: later rows would overtake its dead letter.
            self.schedule(request, due);
        } else if (is_key_expired && request.records.len() > 1)
            || self.is_refused_batch(
                &request,
                is_exhausted || is_expired || is_persistently_refused(&request, now),
            )
        {
            self.split(request, now);
        } else if is_exhausted {
            self.exhaust(request, failure.class, now);
        } else if is_expired {
            if let Some(key) = self.blameable_key(&request) {
                self.blame.record_given_up(key);
            }
            self.abandon(request, false, |error| {
                format!("kept failing for `dead_letter_after`: {error}")
            });
        } else if self.must_yield(&request, now) {
            self.yield_to_barrier(request, now);
        } else {
            self.release_trial_key(&mut request, wait, now);
            self.retry_or_evict(request, due, now);
        }
    }

    /// I13: a former owner has only its failing keys left, so the next owner must show that the service works.
    fn follow_owner(&mut self, request: &KeyedRequest, class: FailureClass, now: Instant) {
        let evidence = self.flow.owners_evidence();
        // I14: the time for which the owner may have had an outage counts against no message.
        if mem::replace(&mut self.is_owner_in_doubt, evidence.is_in_doubt) {
            self.pool.record_recovery(now);
        }

        // Without an answer, the cause may be this node's own network or proxy. So all failing keys must
        // have failed here before, while others succeeded.
        let has_failed_alone =
            request.history.is_to_blame() || self.blame.was_given_up(request.first().key);
        let is_key_specific = match class {
            FailureClass::Refused => true,
            FailureClass::Unreachable => false,
            _ => has_failed_alone && self.blame.are_only_given_up_unexplained(),
        };
        if is_key_specific {
            self.adopt_owners_success(evidence.last_success, now);
        }
        if evidence.is_in_doubt {
            self.pool.suspect_outage(now);
        }
    }

    fn adopt_owners_success(&mut self, sent: Option<Instant>, now: Instant) {
        let known_until = self.failing_since.max(self.owners_success);
        let Some(sent) = sent.filter(|sent| known_until.is_some_and(|known| known < *sent)) else {
            return;
        };

        self.owners_success = Some(sent);
        self.pool.record_success_elsewhere(now);
        self.blame.record_success_elsewhere(sent);
        self.trial_keys = 0;
    }

    /// Adds a failure to the evidence against the request's key.
    fn judge_key(&mut self, request: &mut KeyedRequest, class: FailureClass, now: Instant) {
        let Some((key, limit)) = self
            .blameable_key(request)
            .zip(self.options.dead_letter_after)
        else {
            return;
        };
        self.blame.record_active(key, limit, now);
        if class != FailureClass::Refused {
            return;
        }

        // Release 0.5.0 has stored only the blame of messages.
        if request.first().trouble == Trouble::Blamed {
            self.blame.blame(key);
        }
        self.blame.record_refusal(key, request.serial, now);
        if self.blame.is_blamed(key) {
            request.history.blame_key();
        }
    }

    fn blameable_key(&self, request: &KeyedRequest) -> Option<u64> {
        let key = request.records.first()?.ticket.key;
        let is_alone = request
            .records
            .iter()
            .all(|record| record.ticket.key == key);
        (is_alone && self.options.dead_letter_after.is_some()).then_some(key)
    }

    /// Returns whether the request's key has held up the sink for too long.
    fn is_key_expired(
        &mut self,
        request: &KeyedRequest,
        class: FailureClass,
        wait: SinkWait,
        now: Instant,
    ) -> bool {
        let key = request.first().key;
        let is_blamed = self.blameable_key(request).is_some() && self.blame.is_blamed(key);
        if !is_blamed && !request.history.is_to_blame() {
            self.blame.record_unexplained(key);
        }

        let may_run = is_blamed && class == FailureClass::Refused && wait != SinkWait::Nothing;
        let elapsed = self.blame.tick(key, may_run, now);
        elapsed
            .zip(self.options.dead_letter_after)
            .is_some_and(|(elapsed, limit)| elapsed >= limit)
    }

    fn update_clock(&mut self, request: &KeyedRequest, now: Instant) {
        if request.records.len() == 1
            && request.history.is_to_blame()
            && let Some(elapsed) = self.pool.proven_blame(&request.history, now)
        {
            self.clocks.insert(request.first().id, elapsed);
        }
    }

    fn is_expired(
        &self,
        request: &KeyedRequest,
        class: FailureClass,
        is_starved: bool,
        now: Instant,
    ) -> bool {
        let history = &request.history;
        let Some((blamed_for, limit)) = history.blamed_for().zip(self.options.dead_letter_after)
        else {
            return false;
        };

        // Weaker evidence is enough if this request alone has paused reading, so that no more can come.
        let blocks_all = is_starved
            && self.queues.is_holding()
            && self.retries.is_empty()
            && self.pool.in_flight() == 0;
        // I9: if nothing can disprove a suspected outage, only the errors of a gateway still count as one.
        let elapsed = if is_starved && class != FailureClass::Uncertain {
            Some(blamed_for)
        } else {
            self.pool.proven_blame(history, now)
        };
        (history.is_to_blame() || blocks_all) && elapsed >= Some(limit)
    }

    /// I9: no other request can show that the service works while a barrier waits for this one.
    fn must_yield(&self, request: &KeyedRequest, now: Instant) -> bool {
        let is_overdue = request
            .refused_since
            .zip(self.options.dead_letter_after)
            .is_some_and(|(since, limit)| now - since >= limit);
        is_overdue
            && (request.records.len() == 1 || !request.is_uncertain)
            && self.yielded_after != Some(self.pool.successes())
            && !self.pool.is_down()
            && self.queues.is_only_obstacle(&request.first())
    }

    fn yield_to_barrier(&mut self, request: KeyedRequest, now: Instant) {
        if request.records.len() > 1 {
            self.split(request, now);
            return;
        }

        self.yielded_after = Some(self.pool.successes());
        self.abandon(request, false, |error| {
            format!("held up all other keys for `dead_letter_after`: {error}")
        });
    }

    /// If every waiting key is in a refused batch, nothing shows whether the service works. One key
    /// then leaves its batch, and is tried by itself.
    fn release_trial_key(&mut self, request: &mut KeyedRequest, wait: SinkWait, now: Instant) {
        let must_try_all = self.options.isolates_keys && wait != SinkWait::Nothing;
        let is_needed = !request.is_uncertain
            && is_persistently_refused(request, now)
            && (must_try_all || self.trial_keys < TRIAL_KEYS_MAX)
            && self.queues.ready().next().is_none();
        let first = request.first().key;
        let other = request
            .records
            .iter()
            .map(|record| record.ticket.key)
            .rfind(|key| *key != first);

        if let Some(key) = other.filter(|_| is_needed) {
            self.trial_keys += 1;
            self.queues.put_back(
                request
                    .records
                    .extract_if(.., |record| record.ticket.key == key)
                    .collect(),
            );
        }
    }

    /// Returns whether a batch fails for one of its records, and the service has stored none.
    fn is_refused_batch(&self, request: &KeyedRequest, is_overdue: bool) -> bool {
        let refusals_needed = if is_overdue { 1 } else { REFUSALS_BEFORE_SPLIT };
        // The halves get other idempotency keys. A working service that had stored the batch would
        // have confirmed one of its retries.
        let is_service_working = if request.is_uncertain {
            request.history.failures_among_successes() >= REFUSALS_BEFORE_SPLIT
        } else {
            self.pool.successes() > request.successes_before
        };
        request.records.len() > 1
            && request.refusals >= refusals_needed
            && is_service_working
            && (request.is_half || !self.pool.is_down())
    }

    /// Abandons a request that has no retries left. In an outage, a whole batch goes with it, or a
    /// backlog would take the retries of each of its messages to clear.
    fn exhaust(&mut self, mut request: KeyedRequest, class: FailureClass, now: Instant) {
        let (count, latest) = self.exhausted.get_or_insert((0, request.created));
        if request.created >= *latest {
            *count = count.saturating_add(1);
            *latest = now;
        }

        let count = *count;

        // I13: a few bad keys look like an outage, so a service that responds sees every keyed message.
        let is_slow_to_clear = self.is_silent() || request.first().key == KEYLESS;
        if class == FailureClass::Unreachable
            || (is_slow_to_clear && self.pool.is_down() && count >= EXHAUSTED_BEFORE_OUTAGE)
        {
            let is_alone = self.pool.successes() > request.successes_before && !self.pool.is_down();
            if !is_alone {
                self.queues.take_along(
                    &mut request.records,
                    self.options.plan.batch.messages,
                    request.created,
                );
            }
        }
        self.abandon(request, true, str::to_owned);
    }

    pub(super) fn retry_or_evict(&mut self, mut request: KeyedRequest, due: Instant, now: Instant) {
        let flow = self.flow.clone();
        if let Some(first) = request.records.first().filter(|_| request.error.is_some()) {
            let until = flow.eviction.given_up_until(first.ticket.key);
            if first.ticket.id.seq < until {
                return self.evict_key(request, until, now);
            }
        }

        let is_evicted = request.error.is_some()
            && request.records.first().is_some_and(|first| {
                // Other batches have sequence numbers in the same range.
                let seq = first.ticket.id.seq;
                let is_chosen =
                    first.ticket.is_chosen || flow.eviction.requested_seq() == Some(seq);
                is_chosen && !first.is_table_event() && flow.eviction.is_requested(seq)
            });
        if !is_evicted {
            self.schedule(request, due);
            return;
        }

        for record in &mut request.records {
            record.ticket.is_chosen = true;
        }
        self.pool.retry_now(now);
        if request.records.len() > 1 {
            self.split(request, now);
        } else {
            self.abandon(request, false, |error| flow.eviction.complete(error));
        }
    }

    /// Abandons a request, and with it as many of its key's next records as fit in memory.
    fn evict_key(&mut self, mut request: KeyedRequest, until: u64, now: Instant) {
        self.pool.retry_now(now);
        let key = request.first().key;
        let is_covered =
            |record: &QueuedRecord| record.ticket.key == key && record.ticket.id.seq < until;
        if !request.records.iter().all(is_covered) {
            return self.split(request, now);
        }

        let limits = self.options.limits;
        let mut bytes: usize = 0;
        self.queues
            .take_while(key, &mut request.records, |taken, record| {
                bytes += record.ticket.bytes;
                is_covered(record)
                    && taken.len() < limits.window_records
                    && bytes <= limits.window_bytes
            });
        self.abandon(request, false, Eviction::reason);
    }

    fn abandon(
        &mut self,
        request: KeyedRequest,
        is_outage: bool,
        reason: impl FnOnce(&str) -> String,
    ) {
        let mut error = request.error.expect("only a failed request is abandoned");
        error.fault.text = reason(&error.fault.text);
        self.abandoned.push(AbandonedRecords {
            records: request.records,
            error,
            is_outage,
        });
    }

    /// Halves a batch by its keys. If it has only one, the later half returns to its queue (I4).
    fn split(&mut self, mut request: KeyedRequest, now: Instant) {
        let mut records = mem::take(&mut request.records);
        let keys: BTreeSet<u64> = records.iter().map(|record| record.ticket.key).collect();

        let mut others: Vec<QueuedRecord> = Vec::new();
        match keys.iter().nth(keys.len().div_ceil(2)) {
            Some(middle) => {
                others.extend(records.extract_if(.., |record| record.ticket.key >= *middle));
            }
            None => self.queues.put_back(records.split_off(records.len() / 2)),
        }

        for records in [records, others] {
            let mut half = self.request_for(records, now);
            half.successes_before = request.successes_before;
            half.refusals = if request.refusals > 0 {
                REFUSALS_BEFORE_SPLIT
            } else {
                0
            };
            half.refused_since = request.refused_since;
            half.is_half = true;
            // If the other half succeeds, this one was the cause.
            if let Some(key) = self.blameable_key(&half).filter(|_| request.refusals > 0) {
                self.blame.suspect(key, self.attempts, now);
            }
            self.schedule(half, now);
        }
    }
}

fn is_persistently_refused(request: &KeyedRequest, now: Instant) -> bool {
    request.refusals > 1 && now - request.created >= REFUSAL_PATIENCE
}
