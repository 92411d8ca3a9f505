//! The I/O of delivery per key: one attempt at a request, or dead letters in place of one.

use std::{mem, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, ErrorPolicy, RecordOutcome, Sink, SinkWriteResult};
use tokio::time::Instant;

use super::{
    queues::{QueuedRecord, RecordTicket},
    request::{AbandonedRecords, AttemptVerdict, KeyedRequest, WriteFailure},
};
use crate::{
    delivery::{
        SinkDelivery,
        pending_batch::{BatchBoundary, PendingBatch, PendingRecord},
    },
    primitives::{
        request_pool::{FailureClass, TransientFailure},
        stop::StopReason,
    },
};

/// The result of a task.
pub(super) struct TaskOutput {
    /// I3: each of these is confirmed, skipped, or fsynced as a dead letter.
    pub(super) settled: Vec<RecordTicket>,
    pub(super) attempt: Option<FinishedAttempt>,
}

pub(super) struct FinishedAttempt {
    pub(super) writer: Box<dyn Sink>,
    pub(super) request: KeyedRequest,
    pub(super) verdict: AttemptVerdict,
    pub(super) started: Instant,
}

/// A verdict, with the error if the attempt settled nothing.
type AttemptResult = Result<(AttemptVerdict, Option<WriteFailure>), StopReason>;

impl SinkDelivery {
    /// Sends a request once, through an idle writer or a new one.
    pub(super) async fn attempt(
        &self,
        writer: Option<Box<dyn Sink>>,
        mut request: KeyedRequest,
        started: Instant,
    ) -> Result<TaskOutput, StopReason> {
        let mut writer = match writer {
            Some(writer) => writer,
            None => self.open().await?.ok_or(StopReason::Cancelled)?,
        };

        let (batch, tickets) = into_batch(mem::take(&mut request.records));
        let mut batches = if tickets[0].is_isolated {
            batch.into_isolated()
        } else {
            self.isolate(batch)
        };
        let (verdict, error) = match batches.as_mut_slice() {
            [batch] => self.send(&mut *writer, batch).await?,
            _ => (AttemptVerdict::Crashing, None),
        };
        request.error = error;

        let mut tickets: Vec<_> = tickets.into_iter().map(Some).collect();
        for pending in batches.iter_mut().rev().flat_map(PendingBatch::drain) {
            request.records.push(QueuedRecord {
                ticket: tickets[pending.tag as usize]
                    .take()
                    .expect("each record has its own tag"),
                record: pending.record,
                rejections: pending.rejections,
            });
        }
        Ok(TaskOutput {
            settled: tickets.into_iter().flatten().collect(),
            attempt: Some(FinishedAttempt {
                writer,
                request,
                verdict,
                started,
            }),
        })
    }

    pub(super) async fn abandon(
        &self,
        abandoned: AbandonedRecords,
    ) -> Result<TaskOutput, StopReason> {
        let AbandonedRecords {
            records,
            error,
            is_outage,
        } = abandoned;
        let (mut batch, settled) = into_batch(records);
        self.drop_skipped(&mut batch).await?;
        self.enforce_key_order(&mut batch).await?;
        self.dead_letter_all(&mut batch, error.kind, &error.fault.text)
            .await?;

        // Only now, or another key's success could start the replay before these are stored.
        if is_outage {
            self.reporter.record_retries_exhausted();
        }
        Ok(TaskOutput {
            settled,
            attempt: None,
        })
    }

    /// Passes the records that consumers have deleted to the sink, so that they count as any others do.
    pub(super) async fn confirm(
        &self,
        writer: &mut dyn Sink,
        records: Vec<QueuedRecord>,
    ) -> Result<TaskOutput, StopReason> {
        let (mut batch, settled) = into_batch(records);
        let (result, _) = self.write_once(writer, &mut batch).await;
        result.map_err(|error| {
            StopReason::connector(format!("sink `{}` cannot write", self.id), &error)
        })?;

        self.reporter
            .record_confirmed(batch.len(), batch.oldest_ms());
        Ok(TaskOutput {
            settled,
            attempt: None,
        })
    }

    /// I4: makes a dead letter of a record that must wait behind one.
    pub(super) async fn divert(
        &self,
        record: &QueuedRecord,
    ) -> Result<Option<TaskOutput>, StopReason> {
        let (mut batch, settled) = into_batch(vec![record.clone()]);
        self.enforce_key_order(&mut batch).await?;
        Ok(batch.is_empty().then_some(TaskOutput {
            settled,
            attempt: None,
        }))
    }

    /// Passes over records that a user chose to skip.
    pub(super) async fn skip(&self, records: Vec<QueuedRecord>) -> Result<TaskOutput, StopReason> {
        let (mut batch, settled) = into_batch(records);
        self.drop_skipped(&mut batch).await?;
        Ok(TaskOutput {
            settled,
            attempt: None,
        })
    }

    async fn send(&self, writer: &mut dyn Sink, batch: &mut PendingBatch) -> AttemptResult {
        self.drop_skipped(batch).await?;
        self.quarantine(batch).await?;
        self.enforce_key_order(batch).await?;
        if batch.is_empty() {
            return Ok((AttemptVerdict::Rejected(Duration::ZERO), None));
        }

        let messages = batch.len();
        let (result, started) = self.write_once(writer, batch).await;
        let (verdict, error) = match result {
            Ok(SinkWriteResult::All) => {
                self.reporter.record_confirmed(messages, batch.oldest_ms());
                batch.clear();
                (AttemptVerdict::Accepted(Duration::ZERO), None)
            }
            Ok(SinkWriteResult::Each(outcomes)) => self.judge_outcomes(batch, outcomes).await?,
            Err(error) => (
                self.judge_error(batch, &error).await?,
                Some(WriteFailure::from(&error)),
            ),
        };

        if matches!(verdict, AttemptVerdict::Accepted(_)) {
            self.flow.record_success(messages, started);
        }
        Ok((verdict, error.filter(|_| batch.len() == messages)))
    }

    async fn judge_outcomes(
        &self,
        batch: &mut PendingBatch,
        outcomes: Vec<RecordOutcome>,
    ) -> AttemptResult {
        let oldest_ms = batch.oldest_ms();
        let tally = self.tally(batch, outcomes, false)?;
        self.dead_letter(tally.dead_letters).await?;

        if tally.written > 0 {
            self.reporter.record_confirmed(tally.written, oldest_ms);
            return Ok((AttemptVerdict::Accepted(tally.wait), None));
        }
        let (verdict, kind) = if tally.rejected {
            (AttemptVerdict::Rejected(tally.wait), ErrorKind::Rejected)
        } else {
            let failure = TransientFailure {
                class: FailureClass::Refused,
                retry_after: tally.wait,
            };
            (AttemptVerdict::Failed(failure), ErrorKind::Unavailable)
        };
        Ok((
            verdict,
            tally
                .blocked_reason
                .map(|reason| WriteFailure::new(kind, reason)),
        ))
    }

    async fn judge_error(
        &self,
        batch: &mut PendingBatch,
        error: &ConnectorError,
    ) -> Result<AttemptVerdict, StopReason> {
        match error.kind().policy() {
            ErrorPolicy::DeadLetter if batch.len() > 1 => Ok(AttemptVerdict::RejectedWhole),
            ErrorPolicy::DeadLetter => {
                self.reject_all(batch, error).await?;
                Ok(AttemptVerdict::Rejected(
                    error.retry_after().unwrap_or_default(),
                ))
            }
            ErrorPolicy::Pause => {
                self.reporter.count_failure();
                Ok(AttemptVerdict::Failed(error.into()))
            }
            ErrorPolicy::Stop => {
                self.reporter.count_failure();
                self.reporter
                    .status
                    .set_sink_error(self.index, Some(error.into()));
                let context = format!("sink `{}` cannot write", self.id);
                Err(StopReason::connector(context, error))
            }
        }
    }
}

/// Separates records from their tickets. A record's tag is the index of its ticket.
fn into_batch(records: Vec<QueuedRecord>) -> (PendingBatch, Vec<RecordTicket>) {
    let next = records.last().map_or(0, |last| last.ticket.id.seq + 1);
    let mut batch = PendingBatch::new(
        Vec::with_capacity(records.len()),
        BatchBoundary {
            next,
            position: None,
        },
    );
    let mut tickets = Vec::with_capacity(records.len());
    for (tag, queued) in (0..).zip(records) {
        tickets.push(queued.ticket);
        batch.push(PendingRecord {
            record: queued.record,
            rejections: queued.rejections,
            tag,
        });
    }
    (batch, tickets)
}
