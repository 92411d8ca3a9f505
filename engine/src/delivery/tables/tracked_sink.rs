//! Wraps a sink, so that each write is recorded in the state of its tables (I12).

use std::sync::{Arc, atomic::Ordering};

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError, ErrorKind,
    MessageMetadata, Sink, SinkRecord, SinkWriteResult, TableEventKind, TableNotice, Text,
    internal::BlockPreload,
};
use prometheus::IntCounter;

use super::{SinkTables, newer_rows::write_again, overtaking::OvertakingGuard};
use crate::{
    delivery::write::written_messages, primitives::stop::StopReason,
    storage::resend_mark::ResendMark, tables::is_table_change,
};

/// A sink whose writes return only once the marks that they cause are durable.
struct TrackedSink {
    inner: Box<dyn Sink>,
    tables: Arc<SinkTables>,
    values_replaced: IntCounter,
}

impl SinkTables {
    /// Wraps a sink that was just opened. Marks all tables if it has lost what it had committed.
    pub(in crate::delivery) async fn track(
        self: &Arc<Self>,
        sink: Box<dyn Sink>,
        values_replaced: IntCounter,
    ) -> Result<Box<dyn Sink>, StopReason> {
        if self.commits_tables {
            self.store
                .tracker
                .check_committed(&self.sink, sink.committed());
        }
        self.save_marks().await?;
        Ok(Box::new(TrackedSink {
            inner: sink,
            tables: self.clone(),
            values_replaced,
        }))
    }

    fn record_blocks(&self, first: &Batch, tally: &TalliedBlocks<'_>) {
        let tracker = &self.store.tracker;
        if let Some(SinkRecord { message, .. }) = first.records.first()
            && let Some(mut block) = message.block().cloned()
        {
            // All blocks are of one table, so they count like a single large one.
            block.rows = tally.rows;
            tracker.count_written(&self.sink, [message.clone().with_block(block)].iter());
        }
        if self.commits_tables {
            tracker.record_committed(&self.sink, &first.token.stream, tally.last_seq);
        }
        self.overtaking.record_newest(tally.newest_ms);
    }

    /// Records the outcome of a write, and withdraws the rejections that it has made obsolete.
    async fn record_write(
        &self,
        batch: &Batch,
        result: &mut SinkWriteResult,
        notices: &[TableNotice],
    ) {
        let tracker = &self.store.tracker;
        let resent: Vec<_> = written_messages(&batch.records, result)
            .filter_map(|message| Some((message, ResendMark::of(message)?)))
            .collect();
        tracker.count_written(&self.sink, written_messages(&batch.records, result));

        self.row_versions.record_refills(self, resent).await;
        self.supersede(&batch.records, result, notices).await;
        match result {
            SinkWriteResult::Each(outcomes) => {
                OvertakingGuard::overtake_in_batch(self, &batch.records, outcomes);
            }
            SinkWriteResult::All => {
                if let Some(last) = batch.records.last().filter(|_| self.commits_tables) {
                    tracker.record_committed(&self.sink, &batch.token.stream, last.seq);
                }
            }
        }
    }
}

/// Adds up the blocks that a sink takes, without keeping them in memory.
struct TalliedBlocks<'a> {
    stream: &'a mut dyn BlockStream,
    rows: u32,
    last_seq: u64,
    newest_ms: i64,
}

impl<'a> TalliedBlocks<'a> {
    fn after(first: &Batch, stream: &'a mut dyn BlockStream) -> Self {
        let mut tally = Self {
            stream,
            rows: 0,
            last_seq: 0,
            newest_ms: 0,
        };
        tally.add(first);
        tally
    }

    fn add(&mut self, batch: &Batch) {
        self.last_seq = batch.token.last;
        for block in &batch.records {
            self.rows += block.message.row_count() as u32;
            self.newest_ms = block.message.ingest_time_ms;
        }
    }
}

#[async_trait]
impl BlockStream for TalliedBlocks<'_> {
    async fn next_batch(&mut self) -> Option<Batch> {
        let batch = self.stream.next_batch().await?;
        self.add(&batch);
        Some(batch)
    }
}

impl TrackedSink {
    async fn has_failed_rows(&mut self) -> Result<bool, ConnectorError> {
        let tables = &*self.tables;
        tables
            .overtaking
            .has_failed_rows(tables)
            .await
            .map_err(fatal)
    }

    fn apply_notices(&mut self) -> Vec<TableNotice> {
        let notices = self.inner.take_notices();
        self.values_replaced
            .inc_by(notices.iter().filter_map(|notice| notice.values).sum());
        self.tables
            .store
            .tracker
            .apply_notices(Some(&self.tables.sink), &notices);
        notices
    }
}

#[async_trait]
impl Sink for TrackedSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        if self.tables.is_healing.load(Ordering::Relaxed) {
            let result = Box::pin(write_again(&self.tables, &mut *self.inner, batch)).await;
            self.apply_notices();
            self.tables.save_marks().await.map_err(fatal)?;
            return result;
        }

        let has_tables = batch
            .records
            .iter()
            .any(|record| is_table_change(&record.message));
        let tables = &*self.tables;
        let mut marked = None;
        if has_tables {
            let late_replays = tables
                .overtaking
                .overtake(tables, &batch.records)
                .await
                .map_err(fatal)?;
            if self.tables.terms.keeps_history && !late_replays.is_empty() {
                marked = Some(mark_overtaken(batch, &late_replays));
            }
        }

        let mut result = tables
            .newer_rows
            .write_keeping_newer_rows(tables, &mut *self.inner, marked.as_ref().unwrap_or(batch))
            .await;
        let notices = self.apply_notices();
        if !has_tables && notices.is_empty() {
            return result;
        }

        // After the notices, because the reset for such a truncate repairs nothing.
        self.tables
            .record_unfollowed(&batch.records, TableEventKind::Truncate);
        if let Ok(result) = &mut result {
            self.tables.record_write(batch, result, &notices).await;
        }
        self.tables.save_marks().await.map_err(fatal)?;
        result
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        if self.has_failed_rows().await? {
            return Ok(BlockWriteResult::Declined);
        }

        let mut more = TalliedBlocks::after(batch, more);
        let result = self.inner.write_blocks(batch, &mut more).await;
        self.apply_notices();
        if matches!(result, Ok(BlockWriteResult::Written)) {
            self.tables.record_blocks(batch, &more);
        }
        self.tables.save_marks().await.map_err(fatal)?;
        result
    }

    async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        if self.has_failed_rows().await? {
            return Ok(None);
        }
        self.inner.preload_blocks(batch, more).await
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        let flushed = self.inner.flush().await;
        self.apply_notices();
        self.tables.save_marks().await.map_err(fatal)?;
        flushed
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.inner.close().await
    }

    fn take_duplicates(&mut self) -> Vec<Text> {
        self.inner.take_duplicates()
    }

    fn committed(&self) -> &[CommittedOffset] {
        self.inner.committed()
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        self.inner.rewind(last).await
    }
}

/// Tells a sink that keeps history which records do not belong to the current version of their row.
fn mark_overtaken(batch: &Batch, seqs: &[u64]) -> Batch {
    let mut marked = batch.clone();
    for record in &mut marked.records {
        if seqs.contains(&record.seq) {
            record
                .message
                .metadata
                .set(MessageMetadata::OVERTAKEN, "true");
        }
    }
    marked
}

/// Converts a failure of the bookkeeping to an error that stops the workflow.
pub(super) fn fatal(reason: StopReason) -> ConnectorError {
    ConnectorError::new(ErrorKind::Internal, "tracking its tables failed").with_source(reason)
}
