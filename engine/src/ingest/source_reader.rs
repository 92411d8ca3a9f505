//! Reads a replayable source into the buffer and acknowledges safe positions to it.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{
    ConnectorError, ErrorPolicy, Message, Position, ReadLimit, ReadOutcome, Source, SourceBatch,
    SourceContext, SourceFactory, SourceReport, TRANSACTION_BYTES_MAX, Text,
};
use hermod_wal::{AppendError, AppendTicket};
use tokio::{
    sync::{mpsc, watch},
    time::{Interval, MissedTickBehavior},
};
use tokio_util::sync::CancellationToken;

use super::{
    alignment::SourceAlignment,
    block_pacer::BlockPacer,
    oversized::{ExcessSize, OversizedMessageHandler},
    position_tracker::IngestPositionTracker,
    source_mailbox::{SourceCommandRequest, SourceMailbox},
    stamp::IngestStamper,
};
use crate::{
    buffer::{
        FileBuffer, WorkflowBuffer, checkpoint::Checkpointer, shortage::CapacityShortage,
        table_store::TableStore,
    },
    observe::{metrics::EngineMetrics, status::WorkflowStatusReporter},
    plan::AcknowledgmentLevel,
    primitives::{backoff::Backoff, retry_log::RetryLog, stop::StopReason},
    storage::{
        log::{DataLog, LogError},
        source_position,
    },
    tables::SaveUrgency,
};

/// Maximum number of batches in flight to the log (I9).
const PENDING_MAX: usize = 8;

/// Maximum number of messages and bytes per read.
const READ_LIMIT: ReadLimit = ReadLimit {
    messages: 4096,
    bytes: 1 << 20,
};

/// When no sink compares positions, only one in this many messages keeps its position, because an
/// encoded position is larger than a short message.
const POSITION_STRIDE: usize = 64;

/// Interval between polls of a source's report.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Schedules polls of a source's report. A source that has never reported anything is not polled,
/// because that would interrupt its reads needlessly.
pub(crate) struct SourceReportTimer {
    interval: Interval,
    has_reported: bool,
}

impl SourceReportTimer {
    pub(crate) fn new() -> Self {
        let mut interval = tokio::time::interval(REPORT_INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            interval,
            has_reported: false,
        }
    }

    /// Waits until the next poll is due.
    async fn tick(&mut self) {
        if !self.has_reported {
            return std::future::pending().await;
        }
        self.interval.tick().await;
    }
}

/// The task that reads a source.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct SourceReader {
    pub(crate) factory: Arc<dyn SourceFactory>,
    pub(crate) context: SourceContext,
    pub(crate) level: AcknowledgmentLevel,
    /// Whether a sink commits positions in its own transactions, and therefore needs a position on
    /// every message.
    pub(crate) marks_each: bool,
    /// Whether all nodes can read blocks. `None` if this workflow cannot store any.
    pub(crate) block_gate: Option<Arc<AtomicBool>>,
    pub(crate) block_pacer: BlockPacer,
    pub(crate) buffer: WorkflowBuffer,
    pub(crate) log: Option<DataLog>,
    /// Key of the log register that stores the position along with the data (file buffer only).
    pub(crate) position_key: String,
    /// Position to resume from after reopening the source: just past the buffered messages.
    pub(crate) position: Option<Position>,
    pub(crate) checkpoint: Arc<Checkpointer>,
    pub(crate) safe_position: watch::Receiver<Option<Position>>,
    /// User commands for the source.
    pub(crate) commands: mpsc::Receiver<SourceCommandRequest>,
    /// Publishes the source's report.
    pub(crate) mailbox: Arc<SourceMailbox>,
    pub(crate) tables: Arc<TableStore>,
    /// Dead-letters messages that are too large for the log.
    pub(crate) oversized: OversizedMessageHandler,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) metrics: EngineMetrics,
    pub(crate) retry_log: RetryLog,
    pub(crate) stamper: IngestStamper,
    pub(crate) stop: CancellationToken,
    /// Whether a sink compares each message's position with its committed offset.
    pub(crate) sink_compares_positions: bool,
    /// Schedules polls of the source's report.
    pub(crate) report_timer: SourceReportTimer,
    /// Whether all messages up to the next one with a position form a transaction.
    pub(crate) transactions: bool,
    /// Whether the buffer may end in the middle of a transaction.
    pub(crate) is_in_transaction: bool,
    /// Tracks the source position that matches the buffer's contents.
    pub(crate) position_tracker: Arc<IngestPositionTracker>,
    /// Where to report partitions, and under which step, if event-time operators need them. They
    /// also need a position on every message, which names its partition.
    pub(crate) partition_observer: Option<(Arc<SourceAlignment>, Text)>,
}

/// Outcome of reading, with the source still open for its final acknowledgment.
#[derive(Default)]
pub(crate) struct SourceReaderOutcome {
    /// Whether the source reached its end.
    pub(crate) complete: bool,
    source: Option<Box<dyn Source>>,
    acknowledged: Option<Position>,
}

/// Batches awaiting durability, in log order.
type PendingAppends = VecDeque<PendingAppend>;

/// A batch that has been appended but is not yet durable.
struct PendingAppend {
    ticket: AppendTicket,
    position: Position,
    /// For a batch without messages, the sequence number that the next message will get.
    next_sequence_if_empty: Option<u64>,
}

/// Outcome of appending a batch to the log.
enum BatchAppendOutcome {
    Ticket(AppendTicket),
    /// The batch is too large. Holds its size and the limit, in bytes.
    TooLarge(ExcessSize),
    /// Reading was stopped while waiting for capacity.
    Stopped,
}

enum SourceReaderEvent {
    Stop,
    Durable(Result<(), LogError>),
    SafePositionChanged,
    Command(SourceCommandRequest),
    ReportDue,
    Read(Result<ReadOutcome, ConnectorError>),
}

impl SourceReader {
    /// Reads until the source ends or reading is stopped.
    pub(crate) async fn run(mut self) -> Result<SourceReaderOutcome, StopReason> {
        let outcome = self.read_to_end().await;
        // Remove the gauges, or their stale values would be exported forever.
        for gauge in self.mailbox.report().gauges {
            let labels = [&*self.context.workflow, &*self.context.source, &*gauge.name];
            // Another run may already have removed it.
            drop(self.metrics.source_gauges.remove_label_values(&labels));
        }
        outcome
    }

    async fn read_to_end(&mut self) -> Result<SourceReaderOutcome, StopReason> {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));
        let mut outcome = SourceReaderOutcome::default();
        loop {
            let Some(mut source) = self.open(&mut backoff).await? else {
                return Ok(outcome);
            };
            let ended = self
                .read_loop(&mut *source, &mut outcome, &mut backoff)
                .await;
            self.collect_notices(&mut *source);
            match ended? {
                Some(complete) => {
                    outcome.complete = complete;
                    outcome.source = Some(source);
                    return Ok(outcome);
                }
                // Reopen just past the buffered messages; unacknowledged messages are redelivered.
                None => drop(source.close().await),
            }
        }
    }

    async fn open(&mut self, backoff: &mut Backoff) -> Result<Option<Box<dyn Source>>, StopReason> {
        loop {
            let opening = self
                .factory
                .open(self.position.clone(), self.context.clone());
            let opened = tokio::select! {
                () = self.stop.cancelled() => return Ok(None),
                opened = opening => opened,
            };
            match opened {
                Ok(mut source) => {
                    source.mark_each(self.marks_each || self.partition_observer.is_some());
                    self.status.set_source_error(None);
                    self.status.set_reason(None);
                    return Ok(Some(source));
                }
                Err(error) => self.pause(&error, "open", backoff).await?,
            }
        }
    }

    /// Returns whether the source reached its end, or `None` if it must be reopened.
    async fn read_loop(
        &mut self,
        source: &mut dyn Source,
        outcome: &mut SourceReaderOutcome,
        backoff: &mut Backoff,
    ) -> Result<Option<bool>, StopReason> {
        let mut pending = PendingAppends::new();
        // The members of a merged source open later, so its first report is always empty.
        self.report_timer.has_reported |= !self.factory.members().is_empty();
        self.publish_report(source);
        loop {
            match self.next_event(source, &mut pending).await {
                SourceReaderEvent::Stop => {
                    self.drain_pending(source, &mut pending, outcome).await?;
                    return Ok(Some(false));
                }
                SourceReaderEvent::Durable(Ok(())) => {
                    self.on_durable(source, pending.pop_front(), outcome).await;
                }
                SourceReaderEvent::Durable(Err(error)) => {
                    self.after_failed_write(&error)?;
                    return Ok(None);
                }
                SourceReaderEvent::SafePositionChanged => {
                    self.acknowledge_safe(source, outcome).await;
                }
                SourceReaderEvent::Command(SourceCommandRequest {
                    command,
                    reply: response,
                }) => {
                    // The requester may no longer be waiting.
                    drop(response.send(source.command(command).await));
                    self.publish_report(source);
                }
                SourceReaderEvent::ReportDue => self.publish_report(source),
                SourceReaderEvent::Read(Ok(ReadOutcome::Batch(batch))) => {
                    backoff.reset();
                    self.retry_log.reset();
                    self.block_pacer.record(&batch.messages, &self.buffer);
                    let records = batch
                        .messages
                        .iter()
                        .filter(|message| message.table_event().is_none());
                    self.status
                        .count_read(records.map(Message::row_count).sum());
                    if !self.ingest(source, batch, &mut pending, outcome).await? {
                        self.drain_pending(source, &mut pending, outcome).await?;
                        return Ok(Some(false));
                    }
                }
                SourceReaderEvent::Read(Ok(ReadOutcome::End)) => {
                    self.publish_report(source);
                    self.tables.tracker.end_source();
                    self.drain_pending(source, &mut pending, outcome).await?;
                    return Ok(Some(true));
                }
                SourceReaderEvent::Read(Err(error)) => {
                    self.drain_pending(source, &mut pending, outcome).await?;
                    self.pause(&error, "read", backoff).await?;
                    return Ok(None);
                }
            }
        }
    }

    async fn next_event(
        &mut self,
        source: &mut dyn Source,
        pending: &mut PendingAppends,
    ) -> SourceReaderEvent {
        let gate = self.block_gate.as_ref();
        source.allow_blocks(gate.is_some_and(|is_open| is_open.load(Ordering::Relaxed)));

        let has_capacity = pending.len() < PENDING_MAX;
        let acks_from_checkpoint = self.acknowledges_from_checkpoint();
        let paced_read = async {
            self.block_pacer.wait().await;
            source.read(READ_LIMIT).await
        };
        tokio::select! {
            biased;
            () = self.stop.cancelled() => SourceReaderEvent::Stop,
            result = first_durable(pending), if !pending.is_empty() => SourceReaderEvent::Durable(result),
            changed = self.safe_position.changed(), if acks_from_checkpoint => match changed {
                Ok(()) => SourceReaderEvent::SafePositionChanged,
                Err(_) => SourceReaderEvent::Stop,
            },
            Some(request) = self.commands.recv() => SourceReaderEvent::Command(request),
            () = self.report_timer.tick() => SourceReaderEvent::ReportDue,
            // Reading is cancel-safe by contract.
            read = paced_read, if has_capacity => SourceReaderEvent::Read(read),
        }
    }

    fn collect_notices(&self, source: &mut dyn Source) {
        let notices = source.take_notices();
        self.tables.tracker.apply_notices(None, &notices);
    }

    /// Publishes the source's report, gauges and tables.
    fn publish_report(&mut self, source: &mut dyn Source) {
        // First, so that the report is not older than a reset.
        self.collect_notices(source);
        let mut report = source.report();
        if report.warning.is_none() {
            report.warning.clone_from(&self.oversized.latest_warning);
        }
        self.report_timer.has_reported |= report != SourceReport::default();
        let tables = std::mem::take(&mut report.tables);
        self.tables.tracker.apply_listing(&tables);
        for gauge in &report.gauges {
            let labels = [&*self.context.workflow, &*self.context.source, &*gauge.name];
            let metric = self.metrics.source_gauges.with_label_values(&labels);
            metric.set(gauge.value);
        }
        self.mailbox.set_report(report);
    }

    /// Returns whether acknowledgments are driven by the checkpoint rather than by log durability
    /// alone.
    fn acknowledges_from_checkpoint(&self) -> bool {
        self.level == AcknowledgmentLevel::Delivered || self.checkpoint.is_replicated()
    }

    /// Writes a batch to the buffer. Returns `false` if reading was stopped in the meantime.
    ///
    /// Safe positions are still acknowledged while the buffer is full, because a server may close a
    /// connection that stays silent.
    async fn ingest(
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
                let (stop, acks_from_checkpoint) =
                    (self.stop.clone(), self.acknowledges_from_checkpoint());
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
            saved = self.tables.save(SaveUrgency::Now) => saved.map(|()| true),
            () = self.stop.cancelled() => Ok(false),
        }
    }

    /// Acknowledges the checkpoint's latest safe position to the source.
    async fn acknowledge_safe(
        &mut self,
        source: &mut dyn Source,
        outcome: &mut SourceReaderOutcome,
    ) {
        let position = self.safe_position.borrow_and_update().clone();
        if let Some(position) = position {
            self.acknowledge(source, position, outcome).await;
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
                        workflow = %self.context.workflow, %error,
                        "the write-ahead log is full; pausing the source"
                    );
                    let shortage = CapacityShortage::from_append_error(&error, file.log());
                    self.status
                        .set_reason(Some(format!("the source is paused: {shortage}")));
                    reported_full = true;
                    let wait = tokio::time::sleep(backoff.next_delay());
                    tokio::pin!(wait);
                    let (stop, acks_from_checkpoint) =
                        (self.stop.clone(), self.acknowledges_from_checkpoint());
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

    /// Waits until all pending batches are durable.
    async fn drain_pending(
        &mut self,
        source: &mut dyn Source,
        pending: &mut PendingAppends,
        outcome: &mut SourceReaderOutcome,
    ) -> Result<(), StopReason> {
        while !pending.is_empty() {
            if let Err(error) = first_durable(pending).await {
                return self.after_failed_write(&error);
            }
            self.on_durable(source, pending.pop_front(), outcome).await;
        }
        self.position_tracker.reset(self.position.as_ref());
        Ok(())
    }

    /// I1: at level `durable`, a position is safe once the group commit is synced and, with a
    /// metadata store, the next owner can recover it.
    async fn on_durable(
        &self,
        source: &mut dyn Source,
        append: Option<PendingAppend>,
        outcome: &mut SourceReaderOutcome,
    ) {
        if let Some(PendingAppend {
            position,
            next_sequence_if_empty: Some(next),
            ..
        }) = &append
        {
            self.checkpoint.record_idle_position(*next, position);
        }
        let position = append.map(|append| append.position);
        if let Some(position) = &position {
            self.position_tracker.end_batch(position);
        }
        match (self.level, position) {
            (AcknowledgmentLevel::Durable, Some(position)) if self.checkpoint.is_replicated() => {
                self.checkpoint.record_position(Some(&position));
            }
            (AcknowledgmentLevel::Durable, Some(position)) => {
                self.acknowledge(source, position, outcome).await;
            }
            _ => {}
        }
    }

    /// I7: nothing in a failed group commit was acknowledged, so the source resumes from the
    /// position stored in the log.
    fn after_failed_write(&mut self, error: &LogError) -> Result<(), StopReason> {
        tracing::error!(workflow = %self.context.workflow, %error, "failed to write a batch to the log");
        let Some(log) = &self.log else {
            return Ok(());
        };
        self.position = source_position::read(log.log(), &self.position_key)
            .map_err(|error| StopReason::failed(error.to_string()))?;
        self.position_tracker.reset(self.position.as_ref());
        Ok(())
    }

    async fn acknowledge(
        &self,
        source: &mut dyn Source,
        position: Position,
        outcome: &mut SourceReaderOutcome,
    ) {
        match source.acknowledge(&position).await {
            Ok(()) => outcome.acknowledged = Some(position),
            // The next acknowledgment covers this one.
            Err(error) => tracing::warn!(
                workflow = %self.context.workflow, error = %error.report(),
                "failed to acknowledge a position to the source"
            ),
        }
    }

    async fn pause(
        &self,
        error: &ConnectorError,
        action: &'static str,
        backoff: &mut Backoff,
    ) -> Result<(), StopReason> {
        self.status.count_source_failure(error.report());
        if error.is_reopen() {
            tracing::info!(workflow = %self.context.workflow, source = %self.context.source, "{error}");
            let delay = tokio::time::sleep(backoff.next_delay());
            self.stop.run_until_cancelled(delay).await;
            return Ok(());
        }

        let labels = [&*self.context.workflow, &*self.context.source, "read"];
        self.metrics.errors.with_label_values(&labels).inc();
        let report = error.report();
        self.status
            .set_source_failure(Some(report.clone()), Some(error.kind_name()));
        if error.kind().policy() != ErrorPolicy::Pause {
            let source: &Text = &self.context.source;
            return Err(StopReason::failed(format!(
                "source `{source}` failed to {action}: {report}"
            )));
        }
        if let Some(attempts) = self.retry_log.record(&report) {
            tracing::warn!(
                workflow = %self.context.workflow, source = %self.context.source, action,
                kind = error.kind_name(), attempts, error = %report, "source error; retrying"
            );
        }
        self.status.set_reason(Some(format!("source: {report}")));
        let delay = error
            .retry_after()
            .unwrap_or_default()
            .max(backoff.next_delay());
        tokio::select! {
            () = self.stop.cancelled() => {}
            () = tokio::time::sleep(delay) => {}
        }
        Ok(())
    }
}

impl SourceReaderOutcome {
    /// Acknowledges the last safe position and closes the source. This is the last step of a drain.
    pub(crate) async fn finish(self, safe: Option<Position>, workflow: &Text) {
        let Some(mut source) = self.source else {
            return;
        };
        if let Some(position) = safe.filter(|safe| self.acknowledged.as_ref() != Some(safe))
            && let Err(error) = source.acknowledge(&position).await
        {
            tracing::warn!(
                %workflow, error = %error.report(),
                "failed to send the final acknowledgment to the source; some messages will be redelivered"
            );
        }
        if let Err(error) = source.close().await {
            tracing::warn!(%workflow, error = %error.report(), "source did not close cleanly");
        }
    }
}

async fn first_durable(pending: &mut PendingAppends) -> Result<(), LogError> {
    match pending.front_mut() {
        Some(append) => (&mut append.ticket).await.map(drop).map_err(LogError::from),
        None => Ok(()),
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
