//! One attempt at a batch, for both ways of writing a sink.

use hermod_sdk::{
    ConnectorError, ErrorKind, Message, RecordOutcome, RequestFailure, Sink, SinkRecord,
    SinkWriteResult, Text,
};
use tokio::time::Instant;

use super::{
    SinkDelivery,
    judgment::{AttemptVerdict, Judgment, RecordFate, RecordHistory, RetryRules, judge},
    pending_batch::PendingBatch,
};
use crate::{
    dead_letter::{NewerRowPolicy, OVERTAKEN},
    primitives::stop::StopReason,
};

pub(super) struct JudgedWrite {
    pub(super) judgment: Judgment,
    pub(super) started: Instant,
    /// Whether a request may have reached a service.
    pub(super) may_have_arrived: bool,
}

impl SinkDelivery {
    /// Writes a batch once, within the rate limit. The batch keeps all its records until the
    /// judgment is [carried out](Self::carry_out).
    pub(super) async fn write_once(
        &self,
        sink: &mut dyn Sink,
        batch: &mut PendingBatch,
        is_divisible: bool,
        gives_up: bool,
    ) -> Result<JudgedWrite, StopReason> {
        if let Some(limiter) = &self.rate_limiter {
            limiter.wait(batch.len()).await;
        }
        let started = Instant::now();
        let result = self.send(sink, batch).await;
        if let Ok(outcomes) = &result {
            self.reporter.record_outcomes(batch, outcomes, started);
        }
        self.reporter.count_duplicates(sink, batch.records());

        let rules = RetryRules {
            rejection_retries: self.plan.retry.rejection_retries(),
            is_divisible,
            gives_up,
        };
        let judgment = judge(&result, &self.history(batch, &result)?, rules);
        self.reporter.count_failures(judgment.errors);

        let may_have_arrived = match &result {
            Err(error) if judgment.verdict == AttemptVerdict::Fatal => {
                return Err(self.stop_for(error, "write"));
            }
            Err(error) => !matches!(
                error.request_failure(),
                None | Some(RequestFailure::NotSent)
            ),
            Ok(_) => self.target.factory.terms().requests.is_some(),
        };
        Ok(JudgedWrite {
            judgment,
            started,
            may_have_arrived,
        })
    }

    /// Leaves in the batch only the records that must be retried. Dead letters are on disk when it
    /// returns (I3).
    pub(super) async fn carry_out(
        &self,
        batch: &mut PendingBatch,
        judgment: &Judgment,
    ) -> Result<(), StopReason> {
        let oldest_ms = batch.oldest_ms();
        if judgment.fates.is_empty() {
            if matches!(judgment.verdict, AttemptVerdict::Accepted(_)) {
                self.reporter.record_confirmed(batch.len(), oldest_ms);
                batch.clear();
            }
            return Ok(());
        }

        let mut written = 0;
        let mut entries = Vec::new();
        for (mut pending, fate) in batch.drain().zip(&judgment.fates) {
            match fate {
                RecordFate::Written => written += 1,
                RecordFate::Kept(rejections) => {
                    pending.rejections = *rejections;
                    batch.push(pending);
                }
                RecordFate::DeadLetter {
                    kind,
                    reason,
                    rejections,
                } => {
                    pending.rejections = *rejections;
                    entries.push(self.dead_letters.entry(pending, *kind, reason));
                }
                RecordFate::Overtaken(reason) => {
                    let mut entry = self
                        .dead_letters
                        .entry(pending, ErrorKind::Rejected, reason);
                    entry.kind = Text::from_static(OVERTAKEN);
                    NewerRowPolicy::Keep.mark(&mut entry.message, &self.id);
                    entries.push(entry);
                }
            }
        }

        self.dead_letters.store(entries).await?;
        if written > 0 {
            self.reporter.record_confirmed(written, oldest_ms);
        }
        Ok(())
    }

    async fn send(
        &self,
        sink: &mut dyn Sink,
        pending: &mut PendingBatch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let context = &self.target.context;
        let mut batch = pending.take_as_sink_batch(&context.stream, context.epoch);
        self.positions.fill_partitions(&mut batch.token);

        let attempt = self
            .crashes
            .begin_write(&batch.records, pending.is_isolated())
            .await;
        self.await_lease().await;
        let write = async {
            match attempt {
                Some(attempt) => attempt.execute_async(sink.write(&batch)).await,
                None => sink.write(&batch).await,
            }
        };
        let result = self.unless_skipped(&batch.records, write).await;
        pending.restore(batch);
        result
    }

    fn history(
        &self,
        batch: &PendingBatch,
        result: &Result<SinkWriteResult, ConnectorError>,
    ) -> Result<Vec<RecordHistory>, StopReason> {
        let outcomes = match result {
            Ok(SinkWriteResult::All) => return Ok(Vec::new()),
            Ok(SinkWriteResult::Each(outcomes)) if outcomes.len() != batch.len() => {
                return Err(StopReason::failed(format!(
                    "sink `{}` returned {} outcomes for {} messages",
                    self.id,
                    outcomes.len(),
                    batch.len()
                )));
            }
            Ok(SinkWriteResult::Each(outcomes)) => outcomes.as_slice(),
            Err(_) => &[],
        };

        let history = batch
            .rejections()
            .enumerate()
            .map(|(index, rejections)| RecordHistory {
                rejections,
                is_overtaken: matches!(outcomes.get(index), Some(RecordOutcome::Rejected { .. }))
                    && self.tables.take_refusal(&batch.records()[index]),
            });
        Ok(history.collect())
    }
}

/// Returns the messages of those records that a sink has written.
pub(super) fn written_messages<'a>(
    records: &'a [SinkRecord],
    result: &'a SinkWriteResult,
) -> impl Iterator<Item = &'a Message> {
    records
        .iter()
        .enumerate()
        .filter(move |(index, _)| match result {
            SinkWriteResult::All => true,
            SinkWriteResult::Each(outcomes) => {
                outcomes.get(*index) == Some(&RecordOutcome::Written)
            }
        })
        .map(|(_, record)| &record.message)
}
