//! Emits the rows of ranges in order, whichever session has read them first.

use std::{collections::VecDeque, mem::replace, sync::Arc, time::Duration};

use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::TableEvent;
use tokio::time::Instant;

use super::{SnapshotRowsResult, session_lost};
use crate::source::{
    codec::{encoder::table_event_message, relation::PgTableSchema},
    output::{CdcStopReason, PgCdcOutput},
    position::{PgCdcOffset, SnapshotRowOffset, lsn::Lsn},
    queue::ByteQueueReceiver,
    snapshot::{blocks, tracker::PgSnapshotTracker},
};

/// The output keeps up if it blocks for less than this share of the time.
const BLOCKED_SHARE_MAX: f64 = 0.1;

/// Output that waits for its turn.
pub(super) enum PendingOutput {
    Rows(ByteQueueReceiver<SnapshotRowsResult>),
    /// A table has been read. If it had no rows, an event at this offset lets sinks create it.
    TableEnd(Arc<PgTableSchema>, SnapshotRowOffset),
}

/// The side that limits the speed of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bottleneck {
    Sessions,
    Output,
}

/// The source's output, and what is queued for it.
pub(super) struct OrderedOutput<'a> {
    pub(super) output: &'a mut PgCdcOutput,
    tracker: PgSnapshotTracker<'a>,
    pending: VecDeque<PendingOutput>,
    /// The last chunk, which is not sent yet because it may end the snapshot.
    held_back: PositionedMessages<PgCdcOffset>,
    /// The total time spent waiting for the output.
    blocked: Duration,
}

impl<'a> OrderedOutput<'a> {
    pub(super) fn new(output: &'a mut PgCdcOutput, tracker: PgSnapshotTracker<'a>) -> Self {
        Self {
            output,
            tracker,
            pending: VecDeque::new(),
            held_back: PositionedMessages::default(),
            blocked: Duration::ZERO,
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
            }
        }
        Ok(())
    }

    /// Forwards all pending output, and returns what limited the speed.
    pub(super) async fn drain(&mut self) -> Result<Bottleneck, CdcStopReason> {
        let started = Instant::now();
        let blocked_before = self.blocked;
        self.drain_to(0).await?;

        let blocked = self.blocked.saturating_sub(blocked_before);
        if blocked < started.elapsed().mul_f64(BLOCKED_SHARE_MAX) {
            Ok(Bottleneck::Sessions)
        } else {
            Ok(Bottleneck::Output)
        }
    }

    /// Forwards the remaining rows, and attaches the stream's start position to the last one.
    pub(super) async fn finish(mut self, start_lsn: Lsn) -> Result<(), CdcStopReason> {
        self.drain_to(0).await?;

        let end = PgCdcOffset::Stream(start_lsn, 0);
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

    /// Holds back a chunk, and sends the one before it.
    async fn forward(
        &mut self,
        messages: PositionedMessages<PgCdcOffset>,
    ) -> Result<(), CdcStopReason> {
        let previous = replace(&mut self.held_back, messages);
        let started = Instant::now();
        self.output.forward(previous).await?;
        self.blocked += started.elapsed();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use hermod_sdk::Message;
    use tokio::{sync::watch, task::JoinSet, time::sleep};

    use super::*;
    use crate::source::{
        position::{PostgresCdcPosition, PostgresSnapshotState},
        queue::queue,
        schema::status::TableStatuses,
    };

    /// Drains a range, given the milliseconds that the session and the output need per chunk.
    async fn bottleneck(session_ms: u64, output_ms: u64) -> Option<Bottleneck> {
        let mut tasks = JoinSet::new();
        let (rows, chunks) = queue(4, 1 << 20);
        tasks.spawn(async move {
            for _ in 0..100 {
                sleep(Duration::from_millis(session_ms)).await;
                let mut chunk = PositionedMessages::default();
                chunk.push(
                    Message::new("row", Bytes::new()),
                    PgCdcOffset::Snapshot(SnapshotRowOffset::default()),
                );
                rows.send(Ok(chunk), 0).await.ok();
            }
            rows.send(Ok(PositionedMessages::default()), 0).await.ok();
        });

        let (sender, mut batches) = queue(4, 1 << 20);
        tasks.spawn(async move {
            while batches.recv().await.is_some() {
                sleep(Duration::from_millis(output_ms)).await;
            }
        });

        let progress = watch::Sender::new(None);
        let statuses = TableStatuses::default();
        let state = PostgresSnapshotState::default();
        let tracker = PgSnapshotTracker::new(&progress, &statuses, &[], &state);
        let mut output = PgCdcOutput::new(sender, PostgresCdcPosition::default(), 1);
        let mut ordered = OrderedOutput::new(&mut output, tracker);
        ordered.push(PendingOutput::Rows(chunks));
        ordered.drain().await.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn the_slower_side_is_the_bottleneck() {
        assert_eq!(bottleneck(10, 20).await, Some(Bottleneck::Output));
        assert_eq!(bottleneck(20, 10).await, Some(Bottleneck::Sessions));
    }
}
