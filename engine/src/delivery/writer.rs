//! Writes one batch until each of its messages is written or dead-lettered.

use std::time::Duration;

use hermod_sdk::{
    ConnectorError, ErrorKind, ErrorPolicy, RecordOutcome, RequestFailure, Sink, SinkWriteResult,
};
use tokio::time::Instant;

use super::{SinkDelivery, outcomes::OutcomeTally, pending_batch::PendingBatch};
use crate::{
    buffer::progress::ProgressMark,
    observe::fault::Fault,
    plan::OnOutage,
    primitives::{
        backoff::Backoff,
        request_pool::{FailureClass, TransientFailure},
        stop::StopReason,
    },
};

/// The outcome of writing a batch.
pub(super) enum BatchWriteEnd {
    /// Every message is settled, so the cursor may advance.
    Done(ProgressMark),
    /// The sink rejected the whole batch and wrote none of it.
    Rejected(PendingBatch),
    /// The first batch must be written before the second, for example to probe a sink that was
    /// unreachable.
    Split(PendingBatch, PendingBatch),
    /// The sink failed and lost the messages it had accepted but not confirmed.
    Lost,
}

/// The outcome of one write attempt.
enum AttemptOutcome {
    /// Some messages were written; reset the backoff.
    Progress,
    /// Some messages were written; wait at least this long before the rest.
    Throttled(Duration),
    /// Nothing was written, but rejected messages were dead-lettered; reset the backoff.
    DeadLettered,
    /// Nothing was written because of a rejection; wait at least this long.
    Wait(Duration),
    /// The sink is unreachable; wait at least this long.
    Unreachable(Duration),
    /// The sink is unreachable, so the messages were dead-lettered.
    GaveUp,
}

/// Retry state of a batch.
pub(super) struct BatchRetryState {
    backoff: Backoff,
    /// Number of consecutive attempts that failed with an outage.
    outages: u32,
    /// Whether a request with this batch may have reached the service. Its members are then fixed,
    /// because its idempotency key is made from them.
    may_have_arrived: bool,
    /// Whether the service may also have processed it.
    is_uncertain: bool,
    /// Why the latest attempt settled nothing.
    last_error: Option<(ErrorKind, String)>,
}

impl BatchRetryState {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            outages: 0,
            may_have_arrived: false,
            is_uncertain: false,
            last_error: None,
        }
    }
}

impl SinkDelivery {
    pub(super) async fn write_batch(
        &self,
        sink: &mut dyn Sink,
        mut batch: PendingBatch,
        attempts: &mut BatchRetryState,
        has_unconfirmed: bool,
    ) -> Result<BatchWriteEnd, StopReason> {
        let initial_len = batch.len();
        let confirms_later = self.target.factory.terms().confirms_later.is_some();
        self.reporter
            .status
            .set_oldest_in_flight(self.index, batch.oldest_ms());
        self.quarantine(&mut batch).await?;

        loop {
            if let Some((kind, error)) = attempts.last_error.take()
                && self.offer_eviction(&batch)
            {
                return self.evict(batch, kind, &error).await;
            }
            match self.tables.split_after_truncate(batch) {
                (first, Some(rest)) => return Ok(BatchWriteEnd::Split(first, rest)),
                (unsplit, None) => batch = unsplit,
            }
            self.drop_skipped(&mut batch).await?;
            self.enforce_key_order(&mut batch).await?;
            if batch.is_empty() {
                return Ok(self.end_batch(&batch));
            }

            let probe = self.flow.admit().await;
            // Check again, because the sink may have been paused for a long time.
            if self.drop_skipped(&mut batch).await? > 0 {
                continue;
            }
            if let Some((_, probe_size)) = &probe
                && !attempts.may_have_arrived
            {
                match batch.split_leading(*probe_size) {
                    (first, Some(rest)) => return Ok(BatchWriteEnd::Split(first, rest)),
                    (unsplit, None) => batch = unsplit,
                }
            }

            let messages = batch.len();
            let (result, started) = self.write_once(sink, &mut batch).await;
            let outcome = match result {
                Ok(SinkWriteResult::All) => {
                    self.reporter.record_confirmed(messages, batch.oldest_ms());
                    batch.clear();
                    AttemptOutcome::Progress
                }
                Ok(SinkWriteResult::Each(outcomes)) => {
                    self.settle(&mut batch, outcomes, attempts).await?
                }
                Err(error) => match error.kind().policy() {
                    ErrorPolicy::DeadLetter if batch.is_divisible() => {
                        self.flow.record_data_error();
                        return Ok(BatchWriteEnd::Rejected(batch));
                    }
                    ErrorPolicy::DeadLetter => {
                        self.handle_rejection(&mut batch, &error, attempts).await?
                    }
                    ErrorPolicy::Pause if self.should_give_up(attempts.outages, &batch) => {
                        return self.give_up(batch, &error, started, attempts).await;
                    }
                    ErrorPolicy::Pause | ErrorPolicy::Stop => {
                        self.await_retry(&batch, &error, started, attempts).await?;
                        // I3: the failure may also have lost accepted but unconfirmed messages of
                        // this batch.
                        if has_unconfirmed || (confirms_later && batch.len() < initial_len) {
                            return Ok(BatchWriteEnd::Lost);
                        }
                        continue;
                    }
                },
            };
            self.finish_attempt(outcome, messages, started, &batch, attempts)
                .await;
        }
    }

    pub(super) fn end_batch(&self, batch: &PendingBatch) -> BatchWriteEnd {
        self.flow.eviction.offer(None);
        self.reporter.status.set_sink_error(self.index, None);
        self.reporter.status.set_oldest_in_flight(self.index, None);
        BatchWriteEnd::Done(batch.mark())
    }

    /// Backs off after the failure of a whole batch, unless an operator wants it evicted.
    async fn await_retry(
        &self,
        batch: &PendingBatch,
        error: &ConnectorError,
        started: Instant,
        attempts: &mut BatchRetryState,
    ) -> Result<(), StopReason> {
        attempts.outages += 1;
        attempts.is_uncertain |= matches!(
            TransientFailure::from(error).class,
            FailureClass::TimedOut | FailureClass::Uncertain
        );
        attempts.may_have_arrived |= !matches!(
            error.request_failure(),
            None | Some(RequestFailure::NotSent)
        );
        attempts.last_error = Some((error.kind(), error.report()));

        if error.kind().policy() == ErrorPolicy::Pause && self.offer_eviction(batch) {
            return Ok(());
        }
        self.back_off(error, "write", started, &mut attempts.backoff)
            .await
    }

    /// Makes one write attempt within the rate limit. Returns its result and when it started.
    pub(super) async fn write_once(
        &self,
        sink: &mut dyn Sink,
        pending: &mut PendingBatch,
    ) -> (Result<SinkWriteResult, ConnectorError>, Instant) {
        if let Some(limiter) = &self.rate_limiter {
            limiter.wait(pending.len()).await;
        }
        let mut batch =
            pending.take_as_sink_batch(&self.target.context.stream, self.target.context.epoch);
        self.positions.fill_partitions(&mut batch.token);
        let started = Instant::now();
        let result = self
            .write_guarded(sink, &batch, pending.is_isolated())
            .await;
        pending.restore(batch);
        if let Ok(outcomes) = &result {
            self.reporter.record_outcomes(pending, outcomes, started);
        }
        self.reporter.count_duplicates(sink, pending.records());
        (result, started)
    }

    /// Removes the messages that a user chose to skip for this sink, and returns their count (I3:
    /// deliberate and counted).
    pub(super) async fn drop_skipped(&self, batch: &mut PendingBatch) -> Result<usize, StopReason> {
        let skip_until = self.flow.skip_until();
        let records = batch.records();
        let records = &records[..records.partition_point(|record| record.seq < skip_until)];
        if !records.is_empty() {
            self.progress
                .outcomes()
                .begin_skip(&self.id, skip_until)
                .await
                .map_err(|error| StopReason::failed(error.to_string()))?;
        }
        for record in records {
            self.progress.exclude(record.seq..record.seq + 1);
            self.progress
                .outcomes()
                .record_skipped(&self.id, record.seq);
        }
        if !records.is_empty() {
            self.tables.record_skipped(records).await?;
        }
        let skipped = batch.remove_below(skip_until);
        if skipped > 0 {
            self.reporter.skipped.inc_by(skipped as u64);
            tracing::info!(
                name: "skipped messages as requested",
                workflow = %self.workflow, sink = %self.id, messages = skipped,
                "skipped messages as requested"
            );
        }
        Ok(skipped)
    }

    /// Updates flow control with the outcome of a write, and backs off if it made no progress.
    async fn finish_attempt(
        &self,
        outcome: AttemptOutcome,
        messages: usize,
        started: Instant,
        rest: &PendingBatch,
        attempts: &mut BatchRetryState,
    ) {
        if attempts.last_error.is_some() && self.offer_eviction(rest) {
            return;
        }

        match outcome {
            AttemptOutcome::Progress => {
                self.flow.record_success(messages, started);
                attempts.backoff.reset();
            }
            AttemptOutcome::GaveUp => {
                self.flow.back_off(started, Duration::ZERO).await;
                attempts.backoff.reset();
            }
            AttemptOutcome::DeadLettered => {
                self.flow.record_data_error();
                attempts.backoff.reset();
            }
            AttemptOutcome::Throttled(min_wait) => {
                self.flow.record_throttling(started);
                if !rest.is_empty() {
                    tokio::time::sleep(min_wait.max(attempts.backoff.next_delay())).await;
                }
            }
            AttemptOutcome::Wait(min_wait) => {
                self.flow.record_data_error();
                if !rest.is_empty() {
                    tokio::time::sleep(min_wait.max(attempts.backoff.next_delay())).await;
                }
            }
            AttemptOutcome::Unreachable(min_wait) => {
                let wait = min_wait.max(attempts.backoff.next_delay());
                self.flow.back_off(started, wait).await;
            }
        }
    }

    /// I4: an outage never turns a table event into a dead letter, because later rows would overtake
    /// it.
    fn should_give_up(&self, outages: u32, batch: &PendingBatch) -> bool {
        self.plan.on_outage == OnOutage::DeadLetter
            && outages >= self.plan.retry.outage_retries()
            && batch
                .messages()
                .all(|message| message.table_event().is_none())
    }

    /// Applies per-message outcomes. Records left in the batch must be retried.
    async fn settle(
        &self,
        batch: &mut PendingBatch,
        outcomes: Vec<RecordOutcome>,
        attempts: &mut BatchRetryState,
    ) -> Result<AttemptOutcome, StopReason> {
        let oldest_ms = batch.oldest_ms();
        let give_up = self.should_give_up(attempts.outages, batch);
        let OutcomeTally {
            written,
            wait,
            blocked_reason,
            retried,
            rejected,
            dead_letters,
        } = self.tally(batch, outcomes, give_up)?;
        let made_progress = written > 0 || !dead_letters.is_empty();
        let is_outage = retried && !rejected;
        let kind = if rejected {
            ErrorKind::Rejected
        } else {
            ErrorKind::Unavailable
        };
        attempts.last_error = blocked_reason
            .clone()
            .filter(|_| !made_progress)
            .map(|reason| (kind, reason));
        attempts.may_have_arrived |= self.target.factory.terms().requests.is_some();

        if is_outage {
            self.reporter.mark_unreachable();
        }
        if give_up {
            self.reporter.record_retries_exhausted();
        }
        attempts.outages = if made_progress {
            0
        } else {
            attempts.outages + u32::from(is_outage)
        };
        if is_outage && let Some((_, reason)) = &attempts.last_error {
            self.reporter.log_refusal(reason);
        }
        if written > 0 {
            self.reporter.record_confirmed(written, oldest_ms);
        }
        let fault = blocked_reason.map(|reason| Fault::of_record(kind, reason));
        self.reporter.status.set_sink_error(self.index, fault);
        self.dead_letter(dead_letters).await?;
        Ok(if give_up && written == 0 && !rejected {
            AttemptOutcome::GaveUp
        } else if written > 0 && wait.is_zero() {
            AttemptOutcome::Progress
        } else if written > 0 {
            AttemptOutcome::Throttled(wait)
        } else if made_progress && wait.is_zero() {
            AttemptOutcome::DeadLettered
        } else if is_outage && !made_progress {
            AttemptOutcome::Unreachable(wait)
        } else {
            AttemptOutcome::Wait(wait)
        })
    }

    /// Handles the rejection of a single-message batch.
    async fn handle_rejection(
        &self,
        batch: &mut PendingBatch,
        error: &ConnectorError,
        attempts: &mut BatchRetryState,
    ) -> Result<AttemptOutcome, StopReason> {
        attempts.last_error = Some((error.kind(), error.report()));
        self.reporter
            .status
            .set_sink_error(self.index, Some(error.into()));
        self.reject_all(batch, error).await?;
        Ok(AttemptOutcome::Wait(
            error.retry_after().unwrap_or_default(),
        ))
    }

    /// Dead-letters a batch that has no retries left. If the service has refused it, one message may
    /// be the cause, so it is bisected instead until that looks like an outage.
    async fn give_up(
        &self,
        mut batch: PendingBatch,
        error: &ConnectorError,
        started: Instant,
        attempts: &BatchRetryState,
    ) -> Result<BatchWriteEnd, StopReason> {
        let is_refused =
            !attempts.is_uncertain && TransientFailure::from(error).class == FailureClass::Refused;
        if is_refused && batch.is_divisible() && !self.flow.keeps_giving_up() {
            let (first, second) = batch.bisect();
            return Ok(BatchWriteEnd::Split(first, second));
        }

        self.flow.record_giving_up();
        self.reporter.mark_unreachable();
        self.reporter.record_retries_exhausted();
        self.dead_letter_all(&mut batch, error.kind(), &error.report())
            .await?;
        self.flow.back_off(started, Duration::ZERO).await;
        Ok(self.end_batch(&batch))
    }
}
