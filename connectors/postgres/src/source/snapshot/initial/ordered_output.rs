//! Emits the rows of ranges in order, whichever session has read them first.

use std::{collections::VecDeque, mem::replace, sync::Arc};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::TableEvent;

use super::{SnapshotRowsResult, session_lost};
use crate::source::{
    codec::{encoder::table_event_message, relation::PgTableSchema},
    output::{CdcStopReason, PgCdcOutput},
    position::{PgCdcOffset, SnapshotRowOffset, lsn::Lsn},
    queue::ByteQueueReceiver,
    snapshot::{blocks, tracker::PgSnapshotTracker},
};

/// Output that waits for its turn.
pub(super) enum PendingOutput {
    Rows(ByteQueueReceiver<SnapshotRowsResult>),
    /// A table has been read. If it had no rows, an event at this offset lets sinks create it.
    TableEnd(Arc<PgTableSchema>, SnapshotRowOffset),
    /// A table has been read whose copies the snapshot replaces.
    SnapshotEnd(Arc<PgTableSchema>),
}

/// The source's output, and what is queued for it.
pub(super) struct OrderedOutput<'a> {
    pub(super) output: &'a mut PgCdcOutput,
    tracker: PgSnapshotTracker<'a>,
    pending: VecDeque<PendingOutput>,
    /// The last chunk, which is not sent yet because it may end the snapshot.
    held_back: PositionedMessages<PgCdcOffset>,
}

impl<'a> OrderedOutput<'a> {
    pub(super) fn new(output: &'a mut PgCdcOutput, tracker: PgSnapshotTracker<'a>) -> Self {
        Self {
            output,
            tracker,
            pending: VecDeque::new(),
            held_back: PositionedMessages::default(),
        }
    }

    pub(super) fn push(&mut self, pending: PendingOutput) {
        self.pending.push_back(pending);
    }

    /// Forwards the oldest pending output until at most `pending_max` items remain.
    pub(super) async fn drain_to(&mut self, pending_max: usize) -> Result<(), CdcStopReason> {
        while self.pending.len() > pending_max
            && let Some(oldest) = self.pending.pop_front()
        {
            match oldest {
                PendingOutput::Rows(chunks) => self.forward_range(chunks).await?,
                PendingOutput::TableEnd(table, offset) => self.end_table(&table, offset).await?,
                PendingOutput::SnapshotEnd(table) => self.mark_snapshot_end(&table).await?,
            }
        }
        Ok(())
    }

    /// Forwards the remaining rows, and attaches the stream's start position to the last one.
    pub(super) async fn finish(mut self, start_lsn: Lsn) -> Result<(), CdcStopReason> {
        self.drain_to(0).await?;

        let end = PgCdcOffset::Stream(
            start_lsn,
            0,
            self.output.base().history().unwrap_or_default(),
        );
        if self.held_back.is_empty() {
            self.output.send_position(end).await?;
        }
        // The offsets of a block's rows derive from its own, which is about to be replaced.
        blocks::expand(&mut self.held_back)?;
        self.output.append(self.held_back);
        self.output.mark_boundary(end);
        self.output.send(false).await?;

        let base = self.output.base().with_offset(end);
        self.output.set_base(base);
        Ok(())
    }

    async fn forward_range(
        &mut self,
        mut chunks: ByteQueueReceiver<SnapshotRowsResult>,
    ) -> Result<(), CdcStopReason> {
        loop {
            // I6: an unfinished range must not be mistaken for an empty one.
            let mut messages = chunks.recv().await.ok_or_else(session_lost)??;
            if messages.is_empty() {
                return Ok(());
            }

            let block_rows = messages.last_mut().map_or(0, |(last, _)| last.row_count());
            self.tracker
                .count(messages.len().max(block_rows), messages.last_position());
            self.forward(messages).await?;
        }
    }

    async fn end_table(
        &mut self,
        table: &PgTableSchema,
        offset: SnapshotRowOffset,
    ) -> Result<(), CdcStopReason> {
        if self.tracker.has_rows(table.id) {
            return Ok(());
        }

        let id = format!("{}/{}:schema", self.output.base().slot.since, table.id);
        let event = TableEvent::schema_change(&table.row_schema);
        let message = table_event_message(table, id.into(), event);

        let mut messages = PositionedMessages::default();
        messages.push(message, PgCdcOffset::Snapshot(offset));
        self.forward(messages).await
    }

    /// The event repeats the offset before it, so that resuming from there produces it again.
    async fn mark_snapshot_end(&mut self, table: &PgTableSchema) -> Result<(), CdcStopReason> {
        let base = self.output.base();
        let offset = self.held_back.last_position().copied();
        let id = format!("{}/{}:end", base.slot.since, table.id);
        let message = table_event_message(table, id.into(), TableEvent::SnapshotEnd);

        let mut messages = PositionedMessages::default();
        messages.push(message, offset.unwrap_or_else(|| base.offset()));
        self.forward(messages).await
    }

    /// Holds back a chunk, and sends the one before it.
    async fn forward(
        &mut self,
        messages: PositionedMessages<PgCdcOffset>,
    ) -> Result<(), CdcStopReason> {
        let previous = replace(&mut self.held_back, messages);
        Ok(self.output.forward(previous).await?)
    }
}
