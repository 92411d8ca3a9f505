//! The I/O of delivery per key: one attempt at a request, or dead letters in place of one.

use std::{mem, sync::Arc, time::Duration};

use hermod_sdk::{Sink, SinkRecord};
use tokio::time::Instant;

use super::{
    record::{Body, QueuedRecord, RecordTicket},
    request::{AbandonedRecords, AttemptEnd, KeyedRequest},
};
use crate::{
    buffer::progress::ProgressMark,
    delivery::{
        SinkDelivery,
        judgment::{AttemptVerdict, WriteFailure},
        pending_batch::{PendingBatch, PendingRecord},
        write::JudgedWrite,
    },
    primitives::stop::StopReason,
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
    pub(super) verdict: AttemptEnd,
    pub(super) started: Instant,
}

impl From<Vec<RecordTicket>> for TaskOutput {
    fn from(settled: Vec<RecordTicket>) -> Self {
        Self {
            settled,
            attempt: None,
        }
    }
}

/// Sends a request once, through an idle writer or a new one.
pub(super) async fn send(
    delivery: &SinkDelivery,
    writer: Option<Box<dyn Sink>>,
    mut request: KeyedRequest,
    started: Instant,
) -> Result<TaskOutput, StopReason> {
    let mut writer = match writer {
        Some(writer) => writer,
        None => delivery.open().await?.ok_or(StopReason::Cancelled)?,
    };

    let (batch, tickets) = into_batch(mem::take(&mut request.records));
    let mut batches = if tickets[0].is_isolated {
        batch.into_isolated()
    } else {
        delivery.crashes.isolate(batch)
    };
    let (verdict, error) = match batches.as_mut_slice() {
        [batch] => write(delivery, &mut *writer, batch).await?,
        _ => (AttemptEnd::Crashing, None),
    };
    request.error = error;

    let mut tickets: Vec<_> = tickets.into_iter().map(Some).collect();
    for pending in batches.iter_mut().rev().flat_map(PendingBatch::drain) {
        request.records.push(QueuedRecord {
            ticket: tickets[pending.tag as usize]
                .take()
                .expect("each record has its own tag"),
            body: Body::Loaded(Arc::new(pending.record.message)),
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
    delivery: &SinkDelivery,
    abandoned: AbandonedRecords,
) -> Result<TaskOutput, StopReason> {
    let AbandonedRecords {
        records,
        error,
        is_outage,
    } = abandoned;
    let (mut batch, settled) = into_batch(records);
    delivery.drop_skipped(&mut batch).await?;
    delivery.dead_letters.enforce_key_order(&mut batch).await?;
    delivery
        .dead_letters
        .store_all(&mut batch, error.kind, &error.fault.text)
        .await?;

    // Only now, or another key's success could start the replay before these are stored.
    if is_outage {
        delivery.reporter.record_retries_exhausted();
    }
    Ok(settled.into())
}

/// Passes the records that consumers have deleted to the sink, so that they count as any others do.
pub(super) async fn confirm(
    delivery: &SinkDelivery,
    writer: &mut dyn Sink,
    records: Vec<QueuedRecord>,
) -> Result<TaskOutput, StopReason> {
    let (mut batch, settled) = into_batch(records);
    let write = delivery
        .write_once(writer, &mut batch, false, false)
        .await?;
    if let Some(error) = write.judgment.failure {
        let reason = format!("sink `{}` cannot write: {}", delivery.id, error.fault.text);
        return Err(StopReason::failed(reason));
    }

    delivery.carry_out(&mut batch, &write.judgment).await?;
    Ok(settled.into())
}

/// I4: makes a dead letter of a record that must wait behind one.
pub(super) async fn divert(
    delivery: &SinkDelivery,
    record: &QueuedRecord,
) -> Result<Option<TaskOutput>, StopReason> {
    let (mut batch, settled) = into_batch(vec![record.clone()]);
    delivery.dead_letters.enforce_key_order(&mut batch).await?;
    Ok(batch.is_empty().then(|| settled.into()))
}

/// Passes over records that a user chose to skip.
pub(super) async fn skip(
    delivery: &SinkDelivery,
    records: Vec<QueuedRecord>,
) -> Result<TaskOutput, StopReason> {
    let (mut batch, settled) = into_batch(records);
    delivery.drop_skipped(&mut batch).await?;
    Ok(settled.into())
}

/// Returns the error too if the attempt settled nothing.
async fn write(
    delivery: &SinkDelivery,
    writer: &mut dyn Sink,
    batch: &mut PendingBatch,
) -> Result<(AttemptEnd, Option<WriteFailure>), StopReason> {
    delivery.drop_skipped(batch).await?;
    delivery
        .crashes
        .quarantine(batch, &delivery.dead_letters)
        .await?;
    delivery.dead_letters.enforce_key_order(batch).await?;
    if batch.is_empty() {
        return Ok((
            AttemptEnd::Judged(AttemptVerdict::Rejected(Duration::ZERO)),
            None,
        ));
    }

    let messages = batch.len();
    let JudgedWrite {
        judgment, started, ..
    } = delivery
        .write_once(writer, batch, messages > 1, false)
        .await?;
    delivery.carry_out(batch, &judgment).await?;
    if matches!(judgment.verdict, AttemptVerdict::Accepted(_)) {
        delivery.flow.record_success(messages, started);
    }

    let error = judgment.failure.filter(|_| batch.len() == messages);
    Ok((AttemptEnd::Judged(judgment.verdict), error))
}

/// Separates records from their tickets. A record's tag is the index of its ticket.
fn into_batch(records: Vec<QueuedRecord>) -> (PendingBatch, Vec<RecordTicket>) {
    let next = records.last().map_or(0, |last| last.ticket.id.seq + 1);
    let mut batch = PendingBatch::new(Vec::with_capacity(records.len()), ProgressMark::at(next));
    let mut tickets = Vec::with_capacity(records.len());
    for (tag, queued) in (0..).zip(records) {
        let Body::Loaded(message) = queued.body else {
            unreachable!("a task loads its messages first")
        };
        tickets.push(queued.ticket);
        batch.push(PendingRecord {
            record: SinkRecord {
                seq: queued.ticket.id.seq,
                message: Arc::unwrap_or_clone(message),
            },
            rejections: queued.rejections,
            tag,
        });
    }
    (batch, tickets)
}
