//! Applies a sink's answer to a batch, which keeps only the records that must be retried.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind, RecordOutcome, Text};

use super::{SinkDelivery, pending_batch::PendingBatch};
use crate::{
    dead_letter::{DeadLetterEntry, NewerRowPolicy, OVERTAKEN},
    primitives::stop::StopReason,
};

/// Summary of the per-message outcomes of one write.
#[derive(Default)]
pub(super) struct OutcomeTally {
    pub(super) written: usize,
    /// Longest delay that the sink requested.
    pub(super) wait: Duration,
    /// Reason for the first message that remains in the batch.
    pub(super) blocked_reason: Option<String>,
    pub(super) retried: bool,
    pub(super) rejected: bool,
    pub(super) dead_letters: Vec<DeadLetterEntry>,
}

impl SinkDelivery {
    /// Removes the settled records from the batch, and summarizes all outcomes.
    pub(super) fn tally(
        &self,
        batch: &mut PendingBatch,
        outcomes: Vec<RecordOutcome>,
        give_up: bool,
    ) -> Result<OutcomeTally, StopReason> {
        if outcomes.len() != batch.len() {
            return Err(StopReason::failed(format!(
                "sink `{}` returned {} outcomes for {} messages",
                self.id,
                outcomes.len(),
                batch.len()
            )));
        }

        let mut tally = OutcomeTally::default();
        for (mut pending, outcome) in batch.drain().zip(outcomes) {
            match outcome {
                RecordOutcome::Written => tally.written += 1,
                RecordOutcome::Rejected { reason } if self.tables.take_refusal(&pending.record) => {
                    let mut entry = self.dead_letter_entry(pending, ErrorKind::Rejected, &reason);
                    entry.kind = Text::from_static(OVERTAKEN);
                    NewerRowPolicy::Keep.mark(&mut entry.message, &self.id);
                    tally.rejected = true;
                    tally.dead_letters.push(entry);
                }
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
        Ok(tally)
    }

    /// Counts a rejection against every record, and dead-letters those that have no retries left.
    pub(super) async fn reject_all(
        &self,
        batch: &mut PendingBatch,
        error: &ConnectorError,
    ) -> Result<(), StopReason> {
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
        self.dead_letter(dead_letters).await
    }

    pub(super) async fn dead_letter_all(
        &self,
        batch: &mut PendingBatch,
        kind: ErrorKind,
        reason: &str,
    ) -> Result<(), StopReason> {
        let entries = batch
            .drain()
            .map(|pending| self.dead_letter_entry(pending, kind, reason))
            .collect();
        self.dead_letter(entries).await
    }
}
