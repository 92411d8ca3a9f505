//! Appends a source's batches to the buffer, and waits while it is full (I8).

use std::time::Duration;

use hermod_sdk::{ErrorCause, Message, Position, Source, SourceBatch, TRANSACTION_BYTES_MAX};
use hermod_wal::{AppendError, AppendTicket};

use super::{PendingAppend, PendingAppends, SourceReader, SourceReaderOutcome};
use crate::{
    buffer::{FileBuffer, WorkflowBuffer, shortage::CapacityShortage},
    ingest::oversized::ExcessSize,
    observe::fault::Fault,
    primitives::{backoff::Backoff, stop::StopReason},
    storage::{log::LogError, source_position},
    tables::SaveUrgency,
};

/// When no sink compares positions, only one in this many messages keeps its position, because an
/// encoded position is larger than a short message.
const POSITION_STRIDE: usize = 64;

/// Outcome of appending a batch to the log.
enum BatchAppendOutcome {
    Ticket(AppendTicket),
    /// The batch is too large. Holds its size and the limit, in bytes.
    TooLarge(ExcessSize),
    /// Reading was stopped while waiting for capacity.
    Stopped,
}

impl SourceReader {
    /// Writes a batch to the buffer. Returns `false` if reading was stopped in the meantime.
    ///
    /// Safe positions are still acknowledged while the buffer is full, because a server may close a
    /// connection that stays silent.
    pub(super) async fn ingest(
        &mut self,
        source: &mut dyn Source,
        batch: SourceBatch,
        pending: &mut PendingAppends,
        outcome: &mut SourceReaderOutcome,
    ) -> Result<bool, StopReason> {
        self.position_tracker.begin_batch().await;
        let SourceBatch {
            mut messages,
            position,
        } = batch;
        let position = source_position::after_read(&messages, position);
        if let Some((alignment, step)) = &self.partition_observer {
            alignment.add_partitions(step, Some(&position));
        }
        // Give the last message the batch's position, unless it may belong to a transaction that
        // continues in the next read.
        if let Some(last) = messages.last_mut().filter(|_| !self.transactions) {
            last.position.get_or_insert_with(|| position.clone());
        }
        self.stamper.apply(&mut messages);
        let appending = self.tables.tracker.count_ingested(&messages);
        self.collect_notices(source);
        if !self.save_tables().await? {
            return Ok(false);
        }
        match self.buffer.clone() {
            WorkflowBuffer::Ring(ring) if messages.is_empty() => {
                self.checkpoint
                    .record_idle_position(ring.bounds().1, &position);
            }
            WorkflowBuffer::Ring(ring) => {
                let stop = self.stop.clone();
                let acks_from_checkpoint = self.acknowledges_from_checkpoint();
                let push = ring.push(messages, None);
                tokio::pin!(push);
                loop {
                    tokio::select! {
                        biased;
                        () = stop.cancelled() => return Ok(false),
                        _next = &mut push => break,
                        Ok(()) = self.safe_position.changed(), if acks_from_checkpoint => {
                            self.acknowledge_safe(source, outcome).await;
                        }
                        () = self.report_timer.tick() => self.publish_report(source),
                    }
                }
            }
            WorkflowBuffer::File(file) => {
                if !self.sink_compares_positions && !self.transactions {
                    thin_positions(&mut messages);
                }
                let appended = self.append(&file, &messages, &position, source, outcome);
                let Some((ticket, is_position_only)) = appended.await? else {
                    return Ok(false);
                };
                pending.push_back(PendingAppend {
                    ticket,
                    position: position.clone(),
                    next_sequence_if_empty: is_position_only.then(|| file.bounds().1),
                });
            }
        }
        let tracker = &self.tables.tracker;
        tracker.record_appended(appending, || self.buffer.bounds().1);
        source_position::merge(&mut self.position, &position);
        Ok(true)
    }

    /// I12: a mark is durable before the position that passes its cause. Returns `false` if reading
    /// was stopped in the meantime.
    async fn save_tables(&self) -> Result<bool, StopReason> {
        tokio::select! {
            biased;
            saved = self.tables.save(SaveUrgency::BeforeAppend) => saved.map(|()| true),
            () = self.stop.cancelled() => Ok(false),
        }
    }

    /// Appends messages followed by the position, waiting while the log is full (I8). Oversized
    /// messages become dead letters. Also returns whether the last batch holds only the position.
    async fn append(
        &mut self,
        file: &FileBuffer,
        messages: &[Message],
        position: &Position,
        source: &mut dyn Source,
        outcome: &mut SourceReaderOutcome,
    ) -> Result<Option<(AppendTicket, bool)>, StopReason> {
        let size = match self
            .append_batch(file, messages, Some(position), source, outcome)
            .await?
        {
            BatchAppendOutcome::Ticket(ticket) => return Ok(Some((ticket, messages.is_empty()))),
            BatchAppendOutcome::Stopped => return Ok(None),
            BatchAppendOutcome::TooLarge(size) => size,
        };
        if messages.is_empty() {
            let ExcessSize { bytes, max } = size;
            let reason = format!(
                "the source position is {bytes} bytes, which exceeds the log's limit of {max}"
            );
            return Err(StopReason::failed(reason));
        }
        // Append one at a time, each durable before the next, and write the position last.
        for message in messages {
            let single = std::slice::from_ref(message);
            match self
                .append_batch(file, single, None, source, outcome)
                .await?
            {
                BatchAppendOutcome::Ticket(ticket) => {
                    let written = ticket.await.map_err(LogError::from);
                    written.map_err(|error| StopReason::failed(error.to_string()))?;
                }
                BatchAppendOutcome::Stopped => return Ok(None),
                BatchAppendOutcome::TooLarge(size) => {
                    self.oversized.dead_letter(message, size).await?;
                }
            }
        }
        self.publish_report(source);
        let position_append = self.append_batch(file, &[], Some(position), source, outcome);
        match position_append.await? {
            BatchAppendOutcome::Ticket(ticket) => Ok(Some((ticket, true))),
            BatchAppendOutcome::Stopped => Ok(None),
            BatchAppendOutcome::TooLarge(_) => Err(StopReason::failed(
                "the source position is too large for the log",
            )),
        }
    }

    /// Appends messages and an optional trailing position as one batch, waiting while the log is
    /// full (I8).
    async fn append_batch(
        &mut self,
        file: &FileBuffer,
        messages: &[Message],
        position: Option<&Position>,
        source: &mut dyn Source,
        outcome: &mut SourceReaderOutcome,
    ) -> Result<BatchAppendOutcome, StopReason> {
        // I9: encoding a message that cannot fit would take its size in memory once more.
        let max = file.log().batch_bytes_max();
        if let Some(size) = messages
            .iter()
            .find_map(|it| self.oversized.excess(it, max))
        {
            return Ok(BatchAppendOutcome::TooLarge(size));
        }

        let mut backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
        let mut reported_full = false;
        loop {
            let register = position.map(|position| (&*self.position_key, position));
            let mut enqueued = file.enqueue(messages, register, false).await;
            if matches!(
                enqueued,
                Err(LogError::Full(AppendError::StreamFull { .. }))
            ) && self.sinks_await_transaction_end(file)
            {
                enqueued = file.enqueue(messages, register, true).await;
            }
            match enqueued {
                Ok((ticket, _)) => {
                    if let Some(last) = messages.last() {
                        self.is_in_transaction = self.transactions && last.position.is_none();
                    }
                    if reported_full {
                        self.status.set_reason(None);
                    }
                    return Ok(BatchAppendOutcome::Ticket(ticket));
                }
                Err(LogError::Failed(AppendError::TooLarge { bytes, max })) => {
                    return Ok(BatchAppendOutcome::TooLarge(ExcessSize { bytes, max }));
                }
                Err(LogError::Full(error)) => {
                    tracing::warn!(
                        name: "the write-ahead log is full",
                        workflow = %self.context.workflow, %error,
                        "the write-ahead log is full; pausing the source"
                    );
                    let shortage = CapacityShortage::from_append_error(&error, file.log());
                    let text = format!("the source is paused: {shortage}");
                    self.status
                        .set_reason(Some(Fault::new(ErrorCause::NoSpace, text)));
                    reported_full = true;
                    let wait = tokio::time::sleep(backoff.next_delay());
                    tokio::pin!(wait);
                    let stop = self.stop.clone();
                    let acks_from_checkpoint = self.acknowledges_from_checkpoint();
                    loop {
                        tokio::select! {
                            biased;
                            () = stop.cancelled() => return Ok(BatchAppendOutcome::Stopped),
                            () = &mut wait => break,
                            Ok(()) = self.safe_position.changed(), if acks_from_checkpoint => {
                                self.acknowledge_safe(source, outcome).await;
                            }
                            () = self.report_timer.tick() => self.publish_report(source),
                        }
                    }
                }
                Err(error @ LogError::Failed(_)) => {
                    return Err(StopReason::failed(error.to_string()));
                }
            }
        }
    }

    /// Returns whether sinks may be waiting for the rest of a transaction. The quota must admit it,
    /// or the source and sinks would deadlock.
    fn sinks_await_transaction_end(&self, file: &FileBuffer) -> bool {
        let buffered = file.log().stream_bytes(file.stream_id()).unwrap_or(0);
        self.is_in_transaction && buffered < 2 * TRANSACTION_BYTES_MAX as u64
    }
}

/// Strips unneeded positions. Keeps the last one of the batch and a few in between, so that a large
/// batch can be acknowledged incrementally.
fn thin_positions(messages: &mut [Message]) {
    let Some((_, leading)) = messages.split_last_mut() else {
        return;
    };
    if leading.len() < POSITION_STRIDE {
        return;
    }
    for (index, message) in leading.iter_mut().enumerate() {
        let is_whole = message
            .position
            .as_ref()
            .is_none_or(Position::is_unpartitioned);
        // Keep partial positions: the last one of each part is needed, and another part's position
        // cannot replace it.
        if is_whole && !(index + 1).is_multiple_of(POSITION_STRIDE) {
            message.position = None;
        }
    }
}
