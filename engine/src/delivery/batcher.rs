//! Groups records into batches that respect the sink's size limits and the log order.

use std::{collections::HashSet, time::Duration};

use hermod_sdk::{
    SinkCapabilities, SinkOrdering, SinkRecord, TRANSACTION_BYTES_MAX, internal::MemoryBudget,
};
use tokio::time::Instant;

use super::{
    SinkDelivery,
    block_queue::BlockQueue,
    dispatcher::{CHUNK_LIMIT, SinkFeed, SinkWork, TransactionBoundaries},
    input::WriterInput,
    pending_batch::{boundary_between, is_within_message, split_index},
};
use crate::{
    buffer::{LostRange, progress::ProgressMark},
    plan::DeliveryPlan,
    primitives::stop::StopReason,
    storage::source_position,
};

/// How long messages wait behind an unrelated transaction that makes no progress, for example
/// because its source is down.
const STALLED_TRANSACTION_WAIT: Duration = Duration::from_secs(1);

/// I9: the largest factor by which a batch's capacity grows at once, whatever its configured limit.
const GROWTH_MAX: usize = 32;

pub(super) struct SinkBatcher {
    feed: WriterInput,
    messages_max: usize,
    bytes_max: usize,
    wait: Duration,
    // The key that must be unique within a batch, because the sink may accept a later message while
    // rejecting an earlier one.
    unique_by: Option<SinkOrdering>,
    pending: Vec<SinkRecord>,
    // Total size of the pending records.
    bytes: usize,
    // The boundary after all pending records.
    boundary: ProgressMark,
    // Whether the cursor may advance past messages that produced no record.
    can_advance: bool,
    // Transaction boundaries among the pending records, including any transaction that is still
    // open.
    transactions: TransactionBoundaries,
    // When a message that may be part of a transaction last arrived.
    last_progress: Instant,
    // A corrupt range that follows all pending records.
    lost: Option<LostRange>,
    // Blocks that follow all pending records.
    blocks: BlockQueue,
}

/// The next action for a sink writer.
pub(super) enum DeliveryAction {
    /// Write these records, keeping transactions intact. May be empty if everything was filtered
    /// out.
    Write(Vec<SinkRecord>, ProgressMark, TransactionBoundaries),
    /// Offer this block and those after it to the sink, then either confirm or expand it.
    Block(Box<SinkRecord>),
    /// Advance past messages lost to log corruption.
    Lost(LostRange),
    /// Flush earlier writes, because nothing arrived before the deadline.
    Flush,
}

impl SinkBatcher {
    pub(super) fn for_sink(delivery: &SinkDelivery, feed: WriterInput) -> Self {
        let factory = &delivery.target.factory;
        let partial = factory.spec().partial;
        Self::new(feed, &delivery.plan, partial, factory.terms())
    }

    fn new(
        feed: WriterInput,
        plan: &DeliveryPlan,
        partial: bool,
        capabilities: SinkCapabilities,
    ) -> Self {
        let unique_by = (partial && plan.ordered && capabilities.order != SinkOrdering::Nothing)
            .then_some(capabilities.order);
        Self {
            feed,
            messages_max: plan.batch.messages.max(1),
            bytes_max: plan.batch.bytes,
            wait: Duration::from_millis(plan.batch.wait_ms),
            unique_by,
            pending: Vec::new(),
            bytes: 0,
            boundary: ProgressMark::default(),
            can_advance: false,
            transactions: TransactionBoundaries::default(),
            last_progress: Instant::now(),
            lost: None,
            blocks: BlockQueue::default(),
        }
    }

    /// Sets the maximum number of messages per batch.
    pub(super) fn resize(&mut self, messages_max: usize) {
        self.messages_max = messages_max.max(1);
    }

    /// Returns the sink's own feed. It may be read only directly after a [restart](Self::restart).
    pub(super) fn feed(&mut self) -> Option<&mut SinkFeed> {
        match &mut self.feed {
            WriterInput::Whole(feed) => Some(feed),
            WriterInput::ReadAhead(_) => None,
        }
    }

    /// Rewinds to `cursor`, so that everything from there on is delivered again.
    pub(super) fn restart(&mut self, cursor: u64) {
        self.pending.clear();
        self.bytes = 0;
        self.boundary = ProgressMark::default();
        self.can_advance = false;
        self.transactions = TransactionBoundaries::default();
        self.lost = None;
        self.blocks = BlockQueue::default();
        self.feed.restart(cursor);
    }

    /// Returns the next action in log order, or `None` at the end. Returns a flush if there is
    /// nothing to write by `flush_at`.
    pub(super) async fn next(
        &mut self,
        flush_at: Option<Instant>,
    ) -> Result<Option<DeliveryAction>, StopReason> {
        if let Some(work) = self.blocks.take_following() {
            self.add(work);
        }
        if self.is_idle() && self.blocks.is_empty() {
            let work = match flush_at {
                Some(deadline) => match self.feed.next_until(Some(deadline)).await? {
                    None if !self.feed.is_finished() => return Ok(Some(DeliveryAction::Flush)),
                    None => self.feed.next().await?,
                    work => work,
                },
                None => self.feed.next().await?,
            };
            let Some(work) = work else { return Ok(None) };
            self.add(work);
        }
        if self.is_idle()
            && let Some(block) = self.blocks.first()
        {
            return Ok(Some(DeliveryAction::Block(Box::new(block.clone()))));
        }

        let linger_deadline = (!self.wait.is_zero()).then(|| Instant::now() + self.wait);
        while self.lost.is_none() && self.blocks.is_empty() {
            let has_capacity = self.pending.len() < self.messages_max
                && self.bytes < MemoryBudget::share(self.bytes_max);
            let work =
                if self.is_mid_transaction() && self.transactions.blocks_standalone_messages() {
                    self.feed
                        .next_until(Some(self.last_progress + STALLED_TRANSACTION_WAIT))
                        .await?
                } else if self.is_mid_transaction() {
                    // The rest will arrive: a source keeps reading until its transaction ends.
                    self.feed.next().await?
                } else if has_capacity {
                    self.feed.next_until(linger_deadline).await?
                } else {
                    None
                };
            match work {
                Some(work) => self.add(work),
                None => break,
            }
        }
        // I4: a lost range keeps its place in the order.
        if self.pending.is_empty()
            && !self.can_advance
            && let Some(lost) = self.lost.take()
        {
            return Ok(Some(DeliveryAction::Lost(lost)));
        }
        let (records, boundary) = self.take_batch();
        let transactions = self.transactions.before(boundary.next);
        self.transactions.remove_before(boundary.next);
        Ok(Some(DeliveryAction::Write(records, boundary, transactions)))
    }

    /// Returns whether nothing is pending, other than blocks.
    fn is_idle(&self) -> bool {
        self.pending.is_empty() && !self.can_advance && self.lost.is_none()
    }

    /// Returns the boundary before the block on offer.
    pub(super) fn boundary(&self) -> &ProgressMark {
        &self.boundary
    }

    /// Removes the block that starts at `seq`, if it arrives before `deadline` and can be written
    /// together with the block on offer.
    ///
    /// Not cancel-safe, unless [`reread_from`](Self::reread_from) follows.
    pub(super) async fn take_block(
        &mut self,
        seq: u64,
        deadline: Instant,
    ) -> Result<Option<SinkRecord>, StopReason> {
        if self.blocks.is_open_ended()
            && let Some(work) = self.feed.next_until(Some(deadline)).await?
        {
            self.add(work);
        }
        Ok(self.blocks.take_second(seq))
    }

    /// Drops what follows the block on offer, and reads the buffer again from `seq`.
    pub(super) fn reread_from(&mut self, seq: u64) {
        self.blocks.keep_first();
        self.feed.restart(seq);
    }

    /// Moves past the block on offer and those that were written with it.
    pub(super) fn confirm_blocks(&mut self, boundary: ProgressMark) {
        self.boundary = boundary;
        self.blocks.remove_first();
    }

    /// Converts the block on offer to pending records.
    pub(super) fn expand_block(&mut self) -> Result<(), StopReason> {
        if let Some(work) = self.blocks.expand_first()? {
            self.add_records(work);
        }
        Ok(())
    }

    /// Returns whether all pending records belong to a transaction that is still incomplete.
    fn is_mid_transaction(&self) -> bool {
        let first = self.pending.first().map(|record| record.seq);
        let open_start = self
            .transactions
            .open_start()
            .filter(|_| self.unique_by.is_none());
        self.bytes < TRANSACTION_BYTES_MAX
            && first
                .zip(open_start)
                .is_some_and(|(first, open_start)| open_start <= first)
    }

    fn add(&mut self, work: SinkWork) {
        if let Some(work) = self.blocks.push(work) {
            self.add_records(work);
        } else if let Some(first) = self.blocks.first() {
            // A snapshot row ends any open transaction.
            self.transactions
                .append(TransactionBoundaries::ended(first.seq));
        }
    }

    fn add_records(&mut self, mut work: SinkWork) {
        if work.boundaries.has_transactions() {
            self.last_progress = Instant::now();
        }
        self.transactions.append(work.boundaries);
        if work.lost.is_some() {
            self.lost = work.lost;
            return;
        }
        for record in &mut work.records {
            record.message.payload.freeze();
        }
        self.bytes += size(&work.records);
        if self.pending.is_empty() {
            self.pending = work.records;
        } else {
            self.reserve(work.records.len());
            self.pending.extend(work.records);
        }
        self.boundary.next = work.next;
        if let Some(position) = &work.position {
            source_position::merge(&mut self.boundary.position, position);
        }
        self.can_advance = true;
    }

    /// Makes room for more records. A large batch grows to its limit in one step, because doubling
    /// would leave freed copies behind that take as much memory as the batch itself.
    fn reserve(&mut self, additional: usize) {
        let needed = self.pending.len() + additional;
        let is_large = (CHUNK_LIMIT.messages..self.messages_max).contains(&needed);
        if is_large && needed > self.pending.capacity() {
            // The last chunk may exceed the limit.
            let capacity = self.messages_max.min(GROWTH_MAX * needed) + CHUNK_LIMIT.messages;
            self.pending.reserve_exact(capacity - self.pending.len());
        }
    }

    fn take_batch(&mut self) -> (Vec<SinkRecord>, ProgressMark) {
        let fits = self.pending.len() <= self.messages_max && self.bytes <= self.bytes_max;
        let split_at = if self.unique_by.is_none() && !self.transactions.is_empty() {
            self.transaction_split_index(fits && self.transactions.open_start().is_none())
        } else if fits && self.unique_by.is_none() {
            self.pending.len()
        } else {
            self.batch_split_index()
        };
        if split_at >= self.pending.len() {
            self.can_advance = false;
            self.bytes = 0;
            return (std::mem::take(&mut self.pending), self.boundary.clone());
        }
        let rest = self.pending.split_off(split_at);
        let records = std::mem::replace(&mut self.pending, rest);
        self.bytes -= size(&records);
        let boundary = boundary_between(&records, &self.pending);
        (records, boundary)
    }

    /// Returns a split index that avoids splitting any transaction that fits in a batch of its own.
    fn transaction_split_index(&self, fits: bool) -> usize {
        if fits {
            return self.pending.len();
        }
        let (mut bytes, mut complete_len) = (0, 0);
        for (index, record) in self.pending.iter().enumerate() {
            bytes += record.message.size();
            let is_full = index >= self.messages_max || bytes > self.bytes_max;
            if is_full && complete_len > 0 {
                return complete_len;
            }
            if bytes > TRANSACTION_BYTES_MAX && index > 0 {
                return split_index(&self.pending, index);
            }
            // The graph may turn one message into several records.
            let ends_transaction = match self.pending.get(index + 1) {
                Some(next) => next.seq != record.seq && !self.transactions.spans(next.seq),
                None => self.transactions.open_start().is_none(),
            };
            if ends_transaction {
                complete_len = index + 1;
            }
        }
        if complete_len > 0 {
            complete_len
        } else {
            self.pending.len()
        }
    }

    fn batch_split_index(&self) -> usize {
        let mut bytes = 0;
        let mut keys = HashSet::new();
        let mut has_keyless = false;
        let key = |record: &SinkRecord| match self.unique_by {
            // I4: a table event is ordered relative to all rows.
            _ if record.message.table_event().is_some() => None,
            Some(SinkOrdering::Id) => Some(record.message.id.as_bytes().clone()),
            _ => record.message.key.clone(),
        };
        for (index, record) in self.pending.iter().enumerate() {
            bytes += record.message.size();
            let is_full = index >= self.messages_max || (bytes > self.bytes_max && index > 0);
            let key = key(record);
            let conflicts = self.unique_by.is_some()
                && index > 0
                && match &key {
                    // I4: without a key, order is preserved across the whole stream.
                    None => true,
                    Some(key) => has_keyless || keys.contains(key),
                };
            if is_full || conflicts {
                let split_at = split_index(&self.pending, index);
                // Records derived from one message are written together, unless two of them must
                // not share a batch.
                let is_same_message = !conflicts && is_within_message(&self.pending, split_at);
                return if is_same_message {
                    self.pending.len()
                } else {
                    split_at
                };
            }
            match key {
                Some(key) if self.unique_by.is_some() => drop(keys.insert(key)),
                _ => has_keyless = true,
            }
        }
        self.pending.len()
    }
}

fn size(records: &[SinkRecord]) -> usize {
    records.iter().map(|record| record.message.size()).sum()
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;

    use super::*;

    fn batcher(seqs: &[u64], messages_max: usize, one_per_key: bool) -> SinkBatcher {
        let record = |seq: &u64| SinkRecord {
            seq: *seq,
            message: Message::new(seq.to_string(), "x").with_key("one"),
        };
        let work = SinkWork {
            records: seqs.iter().map(record).collect(),
            next: 10,
            ..SinkWork::default()
        };
        let (sender, queue) = tokio::sync::mpsc::channel(1);
        sender.try_send(work).unwrap();
        let mut batcher = SinkBatcher::new(
            WriterInput::ReadAhead(queue),
            &DeliveryPlan::default(),
            one_per_key,
            SinkCapabilities::new(),
        );
        batcher.resize(messages_max);
        batcher
    }

    async fn batches(mut batcher: SinkBatcher) -> Vec<(usize, u64)> {
        let mut written = Vec::new();
        while let Some(DeliveryAction::Write(records, boundary, _)) =
            batcher.next(None).await.unwrap()
        {
            written.push((records.len(), boundary.next));
        }
        written
    }

    #[tokio::test]
    async fn i3_cursor_passes_message_with_its_last_derived_record() {
        // Written together, regardless of the batch size.
        let together = batches(batcher(&[3, 3, 3, 4], 2, false)).await;
        assert_eq!(together, [(3, 4), (1, 10)]);
        assert_eq!(batches(batcher(&[3, 3, 3], 1, false)).await, [(3, 10)]);
        // Split when two records with the same key must not share a batch.
        let split = batches(batcher(&[2, 3, 3], 100, true)).await;
        assert_eq!(split, [(1, 3), (1, 3), (1, 10)]);
    }
}
