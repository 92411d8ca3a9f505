//! Dead-letters the messages that a sink does not receive. Each dead letter is durable before the
//! cursor passes it (I3).

mod key_order;
mod waiting;

use std::{ops::Range, sync::Arc};

use hermod_sdk::{ErrorKind, Message, Text};
use hermod_wal::Batch;

use super::{
    DeliverySetup,
    pending_batch::{PendingBatch, PendingRecord},
    reporter::SinkReporter,
    tables::SinkTables,
};
use crate::{
    buffer::{LostRange, WorkflowBuffer, progress::DeliveryProgress},
    dead_letter::{DeadLetterEntry, DeadLetterOrigin, DeadLetterQueue, store_dead_letters},
    primitives::{clock, stop::StopReason},
    storage::resend_mark::ResendMark,
};
use waiting::WaitingRecords;

/// Where a sink's dead letters go.
pub(super) struct SinkDeadLetters {
    index: usize,
    workflow: Text,
    id: Text,
    /// `None` if the engine has no log.
    queue: Option<DeadLetterQueue>,
    /// `None` with a ring buffer.
    waiting: Option<WaitingRecords>,
    progress: Arc<DeliveryProgress>,
    buffer: WorkflowBuffer,
    tables: Arc<SinkTables>,
    reporter: Arc<SinkReporter>,
}

impl SinkDeadLetters {
    pub(super) fn new(
        setup: &DeliverySetup,
        tables: Arc<SinkTables>,
        reporter: Arc<SinkReporter>,
    ) -> Self {
        let waiting = match &setup.buffer {
            WorkflowBuffer::File(file) => {
                let stream = file.name().clone();
                Some(WaitingRecords::load(
                    file.log(),
                    &setup.scope,
                    &setup.plan.id,
                    stream,
                ))
            }
            WorkflowBuffer::Ring(_) => None,
        };

        Self {
            index: setup.index,
            workflow: setup.context.workflow.clone(),
            id: setup.plan.id.clone(),
            queue: setup.dead_letters.clone(),
            waiting,
            progress: setup.progress.clone(),
            buffer: setup.buffer.clone(),
            tables,
            reporter,
        }
    }

    pub(super) fn has_queue(&self) -> bool {
        self.queue.is_some()
    }

    pub(super) async fn store_all(
        &self,
        batch: &mut PendingBatch,
        kind: ErrorKind,
        reason: &str,
    ) -> Result<(), StopReason> {
        let entries = batch
            .drain()
            .map(|pending| self.entry(pending, kind, reason));
        self.store(entries.collect()).await
    }

    /// Writes a dead letter for messages lost to log corruption.
    pub(super) async fn record_lost(&self, range: &LostRange) -> Result<(), StopReason> {
        self.progress.exclude(range.from..range.to);
        self.report_lost(range).await
    }

    /// Like [`Self::record_lost`], for a range of any stream.
    pub(super) async fn report_lost(&self, range: &LostRange) -> Result<(), StopReason> {
        let entry = self.lost_range_entry(range);
        tracing::error!(
            name: "messages were lost to write-ahead log damage",
            code = "HMD-0012", workflow = %self.workflow, sink = %self.id, stream = %range.stream,
            from = range.from, until = range.to, segment = range.segment, offset = range.offset,
            "messages were lost to write-ahead log damage; recording a dead letter and continuing after them"
        );
        self.tables.record_lost().await?;
        self.store(vec![entry]).await?;
        self.reporter
            .metrics
            .lost
            .with_label_values(&[&*self.workflow, &*self.id])
            .inc_by(range.to.saturating_sub(range.from));
        Ok(())
    }

    pub(super) fn entry(
        &self,
        mut pending: PendingRecord,
        kind: ErrorKind,
        reason: &str,
    ) -> DeadLetterEntry {
        ResendMark::take(&mut pending.record.message);
        let seq = pending.record.seq;
        self.progress.exclude(seq..seq + 1);
        DeadLetterEntry {
            replay_of: self.buffer.replay_of(seq),
            message: pending.record.message,
            origin: DeadLetterOrigin::Sink(self.id.clone()),
            sinks: vec![self.id.clone()],
            kind: Text::from_static(kind.name()),
            reason: reason.to_owned(),
            attempts: pending.rejections.max(1),
            time_ms: clock::now_ms(),
            buffer_seq: Some(seq),
        }
    }

    /// Builds the placeholder dead letter for unreadable messages.
    fn lost_range_entry(&self, range: &LostRange) -> DeadLetterEntry {
        let LostRange {
            stream,
            from,
            to,
            segment,
            offset,
        } = range;
        let last = to.saturating_sub(1);
        DeadLetterEntry {
            message: Message::new(format!("{stream}/{from}-{last}"), Vec::new()),
            origin: DeadLetterOrigin::Log(format!("segment {segment}, offset {offset}").into()),
            sinks: vec![self.id.clone()],
            kind: Text::from_static("damaged"),
            reason: format!(
                "messages {from} to {last} of `{stream}` were lost to write-ahead log damage \
                 (segment {segment}, offset {offset})"
            ),
            attempts: 1,
            time_ms: clock::now_ms(),
            replay_of: None,
            buffer_seq: None,
        }
    }

    pub(super) async fn store(&self, entries: Vec<DeadLetterEntry>) -> Result<(), StopReason> {
        self.store_with(entries, |_, _| {}).await
    }

    /// Like [`Self::store`], but adds operations to the write of each range of the entries.
    async fn store_with(
        &self,
        entries: Vec<DeadLetterEntry>,
        add_operations: impl Fn(Range<usize>, &mut Batch),
    ) -> Result<(), StopReason> {
        let Some(first) = entries.first() else {
            return Ok(());
        };
        let Some(dead_letters) = &self.queue else {
            return Err(StopReason::failed(format!(
                "sink `{}` rejected a message, and there is no log to store dead letters in: {}",
                self.id, first.reason
            )));
        };
        for entry in &entries {
            tracing::warn!(
                name: "message sent to the dead-letter queue",
                workflow = %self.workflow, sink = %self.id, message_id = %entry.message.id,
                kind = %entry.kind, reason = %entry.reason, "message sent to the dead-letter queue"
            );
        }
        self.tables.track_dead_letters(&entries);
        // I3: the cursor passes these only after they are durable.
        store_dead_letters(
            dead_letters,
            &entries,
            &self.reporter.status,
            &self.reporter.metrics,
            &self.workflow,
            Some(self.progress.outcomes()),
            add_operations,
        )
        .await?;
        self.reporter
            .status
            .count_errors(self.index, entries.len() as u64, &first.reason);
        let labels = [&*self.workflow, &*self.id];
        self.reporter
            .metrics
            .dead_letters
            .with_label_values(&labels)
            .inc_by(entries.len() as u64);
        self.tables.index_failed_rows(&entries).await
    }
}
