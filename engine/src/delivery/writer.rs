//! Writes one batch until each of its messages is written or dead-lettered.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind, ErrorPolicy, RecordOutcome, Sink, SinkWriteResult};
use tokio::time::Instant;

use super::{SinkDelivery, pending_batch::PendingBatch};
use crate::{
    buffer::progress::ProgressMark,
    dead_letter::DeadLetterEntry,
    plan::OnOutage,
    primitives::{backoff::Backoff, stop::StopReason},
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

/// Summary of the per-message outcomes of one write.
#[derive(Default)]
struct OutcomeTally {
    written: usize,
    /// Longest delay that the sink requested.
    wait: Duration,
    /// Reason for the first message that remains in the batch.
    blocked_reason: Option<String>,
    retried: bool,
    rejected: bool,
    dead_letters: Vec<DeadLetterEntry>,
}

/// Retry state of a batch.
pub(super) struct BatchRetryState {
    backoff: Backoff,
    /// Number of consecutive attempts that failed with an outage.
    outages: u32,
}

impl BatchRetryState {
    pub(super) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            outages: 0,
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
            .set_oldest_in_flight(self.sink_lane(), batch.oldest_ms());
        self.quarantine(&mut batch).await?;
        loop {
            match self.tables.split_after_truncate(batch) {
                (first, Some(rest)) => return Ok(BatchWriteEnd::Split(first, rest)),
                (unsplit, None) => batch = unsplit,
            }
            self.enforce_key_order(&mut batch).await?;
            self.drop_skipped(&mut batch).await?;
            if batch.is_empty() {
                break;
            }
            let probe = self.flow.admit().await;
            // Check again, because the sink may have been paused for a long time.
            if self.drop_skipped(&mut batch).await? > 0 {
                continue;
            }
            if let Some((_, probe_size)) = &probe {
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
                    self.settle(&mut batch, outcomes, &mut attempts.outages)
                        .await?
                }
                Err(error) => match error.kind().policy() {
                    ErrorPolicy::DeadLetter if batch.is_divisible() => {
                        self.flow.record_data_error();
                        return Ok(BatchWriteEnd::Rejected(batch));
                    }
                    ErrorPolicy::DeadLetter => self.handle_rejection(&mut batch, &error).await?,
                    ErrorPolicy::Pause if self.should_give_up(attempts.outages, &batch) => {
                        self.give_up(&mut batch, &error).await?;
                        AttemptOutcome::GaveUp
                    }
                    ErrorPolicy::Pause | ErrorPolicy::Stop => {
                        attempts.outages += 1;
                        self.back_off(&error, "write", started, &mut attempts.backoff)
                            .await?;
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
        self.reporter.status.set_lane_error(self.sink_lane(), None);
        self.reporter
            .status
            .set_oldest_in_flight(self.sink_lane(), None);
        Ok(BatchWriteEnd::Done(batch.mark()))
    }

    /// Makes one write attempt within the rate limit. Returns its result and when it started.
    async fn write_once(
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
    async fn drop_skipped(&self, batch: &mut PendingBatch) -> Result<usize, StopReason> {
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

    /// Removes the settled records from the batch, and summarizes all outcomes.
    fn tally(
        &self,
        batch: &mut PendingBatch,
        outcomes: Vec<RecordOutcome>,
        give_up: bool,
    ) -> OutcomeTally {
        let mut tally = OutcomeTally::default();
        for (mut pending, outcome) in batch.drain().zip(outcomes) {
            match outcome {
                RecordOutcome::Written => tally.written += 1,
                RecordOutcome::Rejected { reason } => {
                    tally.rejected = true;
                    self.reporter.count_failure();
                    pending.rejections += 1;
                    if pending.rejections > self.plan.retry.rejection_retries() {
                        tally.dead_letters.push(self.dead_letter_entry(
                            pending,
                            ErrorKind::Rejected,
                            &reason,
                        ));
                    } else {
                        tally.blocked_reason.get_or_insert(reason);
                        batch.push(pending);
                    }
                }
                RecordOutcome::Retry { reason, .. } if give_up => {
                    tally.dead_letters.push(self.dead_letter_entry(
                        pending,
                        ErrorKind::Unavailable,
                        &reason,
                    ));
                }
                RecordOutcome::Retry { reason, after } => {
                    // Messages after a rejected one were not attempted, so this is neither a
                    // failure nor an outage.
                    if !tally.rejected {
                        self.reporter.count_failure();
                    }
                    tally.retried = true;
                    tally.wait = tally.wait.max(after.unwrap_or_default());
                    tally.blocked_reason.get_or_insert(reason);
                    batch.push(pending);
                }
            }
        }
        tally
    }

    /// Applies per-message outcomes. Records left in the batch must be retried.
    async fn settle(
        &self,
        batch: &mut PendingBatch,
        outcomes: Vec<RecordOutcome>,
        outages: &mut u32,
    ) -> Result<AttemptOutcome, StopReason> {
        if outcomes.len() != batch.len() {
            let (actual, expected) = (outcomes.len(), batch.len());
            let reason = format!(
                "sink `{}` returned {actual} outcomes for {expected} messages",
                self.id
            );
            return Err(StopReason::failed(reason));
        }
        let oldest_ms = batch.oldest_ms();
        let give_up = self.should_give_up(*outages, batch);
        let OutcomeTally {
            written,
            wait,
            blocked_reason,
            retried,
            rejected,
            dead_letters,
        } = self.tally(batch, outcomes, give_up);
        let made_progress = written > 0 || !dead_letters.is_empty();
        let is_outage = retried && !rejected;
        if is_outage {
            self.reporter.mark_unreachable();
        }
        if give_up {
            self.reporter.record_retries_exhausted();
        }
        *outages = if made_progress {
            0
        } else {
            *outages + u32::from(is_outage)
        };
        if let Some(reason) = blocked_reason
            .as_ref()
            .filter(|_| is_outage && !made_progress)
            && let Some(attempts) = self.reporter.retry_log.record(reason)
        {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, attempts, error = %reason,
                "sink is not accepting messages; retrying"
            );
        }
        if written > 0 {
            self.reporter.record_confirmed(written, oldest_ms);
        }
        self.reporter
            .status
            .set_lane_error(self.sink_lane(), blocked_reason);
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
    ) -> Result<AttemptOutcome, StopReason> {
        self.reporter.count_failure();
        let mut dead_letters = Vec::new();
        for mut pending in batch.drain() {
            pending.rejections += 1;
            if pending.rejections > self.plan.retry.rejection_retries() {
                dead_letters.push(self.dead_letter_entry(pending, error.kind(), &error.report()));
            } else {
                batch.push(pending);
            }
        }
        self.reporter.status.set_lane_failure(
            self.sink_lane(),
            Some(error.report()),
            Some(error.kind_name()),
        );
        self.dead_letter(dead_letters).await?;
        Ok(AttemptOutcome::Wait(
            error.retry_after().unwrap_or_default(),
        ))
    }

    async fn give_up(
        &self,
        batch: &mut PendingBatch,
        error: &ConnectorError,
    ) -> Result<(), StopReason> {
        self.reporter.mark_unreachable();
        self.reporter.record_retries_exhausted();
        let report = error.report();
        let dead_letters = batch
            .drain()
            .map(|pending| self.dead_letter_entry(pending, error.kind(), &report));
        self.dead_letter(dead_letters.collect()).await
    }
}
