//! Writes a sink's messages in log order, one batch at a time.

use hermod_sdk::{Sink, SinkRecord};
use tokio::time::Instant;

use super::{
    SinkDelivery,
    batcher::{DeliveryAction, SinkBatcher},
    block_preloads::BlockPreloads,
    block_stream,
    committed::CommittedFilter,
    input::WriterInput,
    parked::ParkedBacklog,
    pending_batch::{self, PendingBatch},
    unconfirmed::UnconfirmedWrites,
    writer::{BatchRetryState, BatchWriteEnd},
};
use crate::{buffer::parking::ParkingLot, primitives::stop::StopReason};

impl SinkDelivery {
    /// Writes until the feed ends, then flushes and closes the sink.
    pub(super) async fn run(
        self,
        feed: WriterInput,
        mut lot: Option<ParkingLot>,
    ) -> Result<(), StopReason> {
        if let Some(lot) = &mut lot {
            Box::pin(self.update_parked(lot)).await?;
        }

        let mut parked = lot.map(ParkedBacklog::new);
        let capabilities = self.target.factory.terms();
        let partial = self.target.factory.spec().partial;
        let is_connector = matches!(feed, WriterInput::Whole(_));
        let mut batcher = SinkBatcher::new(feed, &self.plan, partial, capabilities);
        let mut unconfirmed = UnconfirmedWrites::new(capabilities.confirms_later, self.backoff());
        loop {
            let Some(mut sink) = self.open().await? else {
                return Ok(());
            };
            self.reporter.status.set_sink_error(self.index, None);
            if is_connector {
                self.reconcile_offset(&mut *sink).await?;
            }
            if Box::pin(self.write_parked(&mut *sink, parked.as_mut(), &mut unconfirmed)).await?
                && self
                    .write_all(&mut *sink, &mut batcher, &mut unconfirmed)
                    .await?
                && self.finish(&mut *sink, &mut unconfirmed).await?
            {
                return Ok(());
            }
            // Redeliver whatever the sink accepted but never confirmed.
            drop(unconfirmed.take_mark());
            drop(sink.close().await);
            let cursors = self.progress.cursors();
            batcher.restart(cursors.get(self.index).copied().unwrap_or_default());
        }
    }

    /// Like [`Self::write_all`], for what the sink parked while it was written per key.
    async fn write_parked(
        &self,
        sink: &mut dyn Sink,
        parked: Option<&mut ParkedBacklog>,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        let Some(parked) = parked else {
            return Ok(true);
        };
        let factory = &self.target.factory;
        let writer = Self {
            is_behind_cursor: true,
            ..self.clone()
        };

        while let Some(input) = parked.next(self).await? {
            let mut batcher =
                SinkBatcher::new(input, &self.plan, factory.spec().partial, factory.terms());
            let is_confirmed = writer.write_all(sink, &mut batcher, unconfirmed).await?
                && (!unconfirmed.has_pending() || writer.flush(sink, unconfirmed).await?);
            if !is_confirmed {
                return Ok(false);
            }
            parked.confirm(self);
        }
        Ok(true)
    }

    /// Writes until the feed ends. Returns false if the sink lost accepted messages and must be
    /// reopened.
    async fn write_all(
        &self,
        sink: &mut dyn Sink,
        batcher: &mut SinkBatcher,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        let mut committed = self.positions.resume(sink, &*self.target.factory);
        let mut window = block_stream::BlockWindow::default();
        let mut preloads = BlockPreloads::new();
        let mut skipped = 0;
        loop {
            batcher.resize(self.flow.batch_messages());
            let Some(action) = batcher.next(unconfirmed.deadline()).await? else {
                return Ok(true);
            };
            let (mut records, boundary, transactions) = match action {
                DeliveryAction::Write(records, boundary, transactions) => {
                    (records, boundary, transactions)
                }
                DeliveryAction::Lost(_) | DeliveryAction::Flush
                    if unconfirmed.has_pending() && !self.flush(sink, unconfirmed).await? =>
                {
                    return Ok(false);
                }
                DeliveryAction::Lost(lost) => {
                    self.skip_lost(&lost).await?;
                    continue;
                }
                DeliveryAction::Flush => continue,
                DeliveryAction::Block(first) => {
                    self.offer_blocks(
                        sink,
                        *first,
                        batcher,
                        &committed,
                        &mut window,
                        &mut preloads,
                    )
                    .await?;
                    continue;
                }
            };
            let stop_reason = self.cut_at_stop(&mut records);
            self.tables.screen(&mut records).await?;
            if let Some(stop_reason) = stop_reason {
                return self
                    .stop_after(sink, records, &mut committed, unconfirmed, stop_reason)
                    .await;
            }
            let total = records.len();
            let records = committed.skip(records);
            skipped += total - records.len();
            if skipped > 0 && !records.is_empty() {
                tracing::info!(
                    name: "skipped messages already committed to the sink",
                    workflow = %self.workflow, sink = %self.id, messages = skipped,
                    "skipped messages already committed to the sink"
                );
                skipped = 0;
            }
            if !self
                .deliver(
                    sink,
                    PendingBatch::new(records, boundary).with_transactions(transactions),
                    unconfirmed,
                )
                .await?
            {
                return Ok(false);
            }
        }
    }

    /// Writes the records before an event and then stops, so that an operator can repair the target
    /// from that point. Returns false if the sink lost accepted messages.
    async fn stop_after(
        &self,
        sink: &mut dyn Sink,
        records: Vec<SinkRecord>,
        committed: &mut CommittedFilter,
        unconfirmed: &mut UnconfirmedWrites,
        reason: StopReason,
    ) -> Result<bool, StopReason> {
        let boundary = pending_batch::boundary_after(&records);
        let is_written = records.is_empty()
            || self
                .deliver(
                    sink,
                    PendingBatch::new(committed.skip(records), boundary),
                    unconfirmed,
                )
                .await?;
        if is_written && self.finish(sink, unconfirmed).await? {
            return Err(reason);
        }
        Ok(false)
    }

    /// Flushes a sink with deferred confirmation. Returns false if the flush failed and accepted
    /// messages may be lost.
    async fn flush(
        &self,
        sink: &mut dyn Sink,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        self.await_lease().await;
        let started = Instant::now();
        let flushed = sink.flush().await;
        self.reporter.count_duplicates(sink, &[]);
        match flushed {
            Ok(()) => {
                unconfirmed.backoff.reset();
                // I3: the cursor advances only after confirmation.
                if let Some(mark) = unconfirmed.take_mark() {
                    self.advance(mark);
                }
                Ok(true)
            }
            Err(error) => {
                self.back_off(&error, "flush", started, &mut unconfirmed.backoff)
                    .await?;
                Ok(false)
            }
        }
    }

    /// Delivers a batch and advances the cursor past it. Returns false if the sink lost previously
    /// accepted messages.
    async fn deliver(
        &self,
        sink: &mut dyn Sink,
        batch: PendingBatch,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        let mut stack = self.isolate(batch);
        let mut attempts = BatchRetryState::new(self.backoff());
        let mut is_first_rejection = true;
        while let Some(batch) = stack.pop() {
            let bytes = batch.bytes();
            let end = self.write_batch(sink, batch, &mut attempts, unconfirmed.has_pending());
            match end.await? {
                // I3: every message in the batch is confirmed or fsynced as a dead letter.
                BatchWriteEnd::Done(mark) => {
                    self.positions.record(mark.position.as_ref());
                    if let Some(mark) = unconfirmed.record(mark, bytes) {
                        self.advance(mark);
                    }
                    if unconfirmed.is_due() && !self.flush(sink, unconfirmed).await? {
                        return Ok(false);
                    }
                }
                BatchWriteEnd::Lost => return Ok(false),
                BatchWriteEnd::Rejected(batch) => {
                    // One bad message causes many halves to be rejected, so only the first
                    // rejection affects the batch size.
                    if std::mem::take(&mut is_first_rejection) {
                        self.flow.record_rejection(batch.len());
                    }
                    // The whole batch was rejected: bisect it, in order, until the bad message is
                    // isolated.
                    let (first, second) = batch.bisect();
                    stack.push(second);
                    stack.push(first);
                }
                BatchWriteEnd::Split(first, rest) => {
                    stack.push(rest);
                    stack.push(first);
                    continue;
                }
            }
            attempts = BatchRetryState::new(self.backoff());
        }
        Ok(true)
    }

    /// Flushes and closes the sink. Returns false if it lost accepted messages.
    pub(super) async fn finish(
        &self,
        sink: &mut dyn Sink,
        unconfirmed: &mut UnconfirmedWrites,
    ) -> Result<bool, StopReason> {
        while !self.flush(sink, unconfirmed).await? {
            if unconfirmed.has_pending() {
                return Ok(false);
            }
        }
        if let Err(error) = sink.close().await {
            tracing::warn!(
                name: "sink did not close cleanly",
                workflow = %self.workflow, sink = %self.id, error = %error.report(),
                "sink did not close cleanly; all data had already been flushed"
            );
        }
        Ok(true)
    }
}
