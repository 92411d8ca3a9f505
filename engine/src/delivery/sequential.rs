//! Writes a sink's messages in log order, one batch at a time.

use hermod_sdk::{Sink, SinkRecord};

use super::{
    SinkDelivery,
    batcher::{DeliveryAction, SinkBatcher},
    block_writer::BlockWriter,
    committed::CommittedFilter,
    healing::TargetGuard,
    input::WriterInput,
    parked::ParkedBacklog,
    pending_batch::{self, PendingBatch},
    stop_conditions::cut_at_stop,
    unconfirmed::UnconfirmedWrites,
    writer::{BatchWriteEnd, BatchWriter},
};
use crate::{
    buffer::{parking::ParkingLot, progress::ProgressMark},
    primitives::stop::StopReason,
};

pub(super) struct SequentialWriter<'a> {
    delivery: &'a SinkDelivery,
    unconfirmed: UnconfirmedWrites<'a>,
    guard: Option<TargetGuard<'a>>,
}

impl<'a> SequentialWriter<'a> {
    pub(super) fn new(delivery: &'a SinkDelivery) -> Self {
        Self {
            delivery,
            unconfirmed: UnconfirmedWrites::new(delivery),
            guard: TargetGuard::new(delivery),
        }
    }

    /// Writes until the feed ends, then flushes and closes the sink.
    pub(super) async fn run(
        mut self,
        mut sink: Box<dyn Sink>,
        feed: WriterInput,
        lot: Option<ParkingLot>,
    ) -> Result<(), StopReason> {
        let delivery = self.delivery;
        let mut parked = lot.map(ParkedBacklog::new);
        let is_connector = matches!(feed, WriterInput::Whole(_));
        let mut batcher = SinkBatcher::for_sink(delivery, feed);
        loop {
            delivery.reporter.set_error(None);
            if is_connector {
                delivery.reconcile_offset(&mut *sink).await?;
            }
            if let Some(guard) = &mut self.guard {
                Box::pin(guard.compare_offsets(&mut *sink)).await?;
                Box::pin(guard.recover(&mut *sink, None)).await?;
            }
            if Box::pin(self.write_parked(&mut *sink, parked.as_mut())).await?
                && self.write_all(&mut *sink, &mut batcher).await?
                && self.unconfirmed.finish(&mut *sink).await?
            {
                return Ok(());
            }
            // Redeliver whatever the sink accepted but never confirmed.
            drop(self.unconfirmed.take_mark());
            drop(sink.close().await);
            drop(sink);
            let cursors = delivery.progress.cursors();
            batcher.restart(cursors.get(delivery.index).copied().unwrap_or_default());

            let reopened = match batcher.feed() {
                Some(feed) => delivery.skip_during(feed, None, delivery.open()).await?,
                None => delivery.open().await?,
            };
            let Some(reopened) = reopened else {
                return Ok(());
            };
            sink = reopened;
        }
    }

    /// Like [`Self::write_all`], for what the sink parked while it was written per key.
    async fn write_parked(
        &mut self,
        sink: &mut dyn Sink,
        parked: Option<&mut ParkedBacklog>,
    ) -> Result<bool, StopReason> {
        let delivery = self.delivery;
        let Some(parked) = parked else {
            return Ok(true);
        };
        self.unconfirmed.set_behind_cursor(true);

        while let Some(input) = parked.next(delivery).await? {
            let mut batcher = SinkBatcher::for_sink(delivery, input);
            let is_confirmed = self.write_all(sink, &mut batcher).await?
                && (!self.unconfirmed.has_pending() || self.unconfirmed.flush(sink).await?);
            if !is_confirmed {
                return Ok(false);
            }
            parked.confirm(delivery);
        }
        self.unconfirmed.set_behind_cursor(false);
        Ok(true)
    }

    /// Writes until the feed ends. Returns false if the sink lost accepted messages and must be
    /// reopened.
    async fn write_all(
        &mut self,
        sink: &mut dyn Sink,
        batcher: &mut SinkBatcher,
    ) -> Result<bool, StopReason> {
        let delivery = self.delivery;
        let mut committed = delivery.positions.resume(sink, &*delivery.target.factory);
        let mut blocks = BlockWriter::default();
        let mut skipped = 0;
        loop {
            let Some(action) = self.next_action(sink, batcher).await? else {
                return Ok(true);
            };
            let (mut records, boundary, transactions) = match action {
                DeliveryAction::Write(records, boundary, transactions) => {
                    (records, boundary, transactions)
                }
                DeliveryAction::Lost(_) | DeliveryAction::Flush
                    if self.unconfirmed.has_pending() && !self.unconfirmed.flush(sink).await? =>
                {
                    return Ok(false);
                }
                DeliveryAction::Lost(lost) => {
                    // I3, I6: the loss is durable before the cursor passes it.
                    delivery.dead_letters.record_lost(&lost).await?;
                    delivery
                        .progress
                        .advance(delivery.index, ProgressMark::at(lost.to));
                    continue;
                }
                DeliveryAction::Flush => continue,
                DeliveryAction::Block(first) => {
                    blocks
                        .offer(delivery, sink, *first, batcher, &committed)
                        .await?;
                    continue;
                }
            };
            delivery.drop_skipped_records(&mut records).await?;
            let stop_reason = cut_at_stop(delivery, &mut records);
            delivery.tables.screen(&mut records).await?;
            if let Some(stop_reason) = stop_reason {
                return self
                    .stop_after(sink, records, &mut committed, stop_reason)
                    .await;
            }
            let total = records.len();
            let records = committed.skip(records);
            skipped += total - records.len();
            if skipped > 0 && !records.is_empty() {
                tracing::info!(
                    name: "skipped messages already committed to the sink",
                    workflow = %delivery.workflow, sink = %delivery.id, messages = skipped,
                    "skipped messages already committed to the sink"
                );
                skipped = 0;
            }
            if !self
                .deliver(
                    sink,
                    PendingBatch::new(records, boundary).with_transactions(transactions),
                )
                .await?
            {
                return Ok(false);
            }
        }
    }

    async fn next_action(
        &mut self,
        sink: &mut dyn Sink,
        batcher: &mut SinkBatcher,
    ) -> Result<Option<DeliveryAction>, StopReason> {
        let mut deadline = self.unconfirmed.deadline();
        if let Some(guard) = &mut self.guard {
            deadline = deadline.or(guard.check_if_idle(sink).await?);
        }

        batcher.resize(self.delivery.flow.batch_messages());
        let action = batcher.next(deadline).await;
        if let Some(guard) = &mut self.guard {
            guard.note_time();
        }
        action
    }

    /// Writes the records before an event and then stops, so that an operator can repair the target
    /// from that point. Returns false if the sink lost accepted messages.
    async fn stop_after(
        &mut self,
        sink: &mut dyn Sink,
        records: Vec<SinkRecord>,
        committed: &mut CommittedFilter,
        reason: StopReason,
    ) -> Result<bool, StopReason> {
        let boundary = pending_batch::boundary_after(&records);
        let is_written = records.is_empty()
            || self
                .deliver(sink, PendingBatch::new(committed.skip(records), boundary))
                .await?;
        if is_written && self.unconfirmed.finish(sink).await? {
            return Err(reason);
        }
        Ok(false)
    }

    /// Delivers a batch and advances the cursor past it. Returns false if the sink lost previously
    /// accepted messages.
    async fn deliver(
        &mut self,
        sink: &mut dyn Sink,
        batch: PendingBatch,
    ) -> Result<bool, StopReason> {
        let delivery = self.delivery;
        let mut stack = delivery.crashes.isolate(batch);
        let mut writer = BatchWriter::new(delivery);
        let mut is_first_rejection = true;
        while let Some(batch) = stack.pop() {
            let bytes = batch.bytes();
            let end = writer.write(sink, batch, self.unconfirmed.has_pending());
            match end.await? {
                // I3: every message in the batch is confirmed or fsynced as a dead letter.
                BatchWriteEnd::Done(mark) => {
                    delivery.record_commits().await?;
                    delivery.positions.record(mark.position.as_ref());
                    self.unconfirmed.record(mark, bytes);
                    if self.unconfirmed.is_due() && !self.unconfirmed.flush(sink).await? {
                        return Ok(false);
                    }
                }
                BatchWriteEnd::Lost => return Ok(false),
                BatchWriteEnd::WentBack(batch) => {
                    let guard = self
                        .guard
                        .as_mut()
                        .expect("only a watched target reports a loss");
                    Box::pin(guard.recover(sink, Some(batch.records()[0].seq))).await?;
                    stack.push(batch);
                }
                BatchWriteEnd::Rejected(batch) => {
                    // One bad message causes many halves to be rejected, so only the first
                    // rejection affects the batch size.
                    if std::mem::take(&mut is_first_rejection) {
                        delivery.flow.record_rejection(batch.len());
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
            writer = BatchWriter::new(delivery);
        }
        Ok(true)
    }
}
