//! A batch in delivery: records that are written together, and the point to which the cursor may
//! then advance.

use hermod_sdk::{Batch, BatchToken, Message, SinkRecord, Text};

use super::dispatcher::TransactionBoundaries;
use crate::{buffer::progress::ProgressMark, storage::source_position};

pub(super) struct PendingBatch {
    records: Vec<SinkRecord>,
    // The `rejections` and the `tag` of each record.
    notes: Vec<(u32, u32)>,
    /// The point to which the cursor may advance once all earlier messages are settled.
    boundary: ProgressMark,
    transactions: TransactionBoundaries,
    /// Whether this was split from a batch that keeps crashing the process.
    is_isolated: bool,
}

/// A record and the number of times the sink rejected it.
pub(super) struct PendingRecord {
    pub(super) record: SinkRecord,
    pub(super) rejections: u32,
    /// Lets the batch's creator recognize the records that remain in it.
    pub(super) tag: u32,
}

impl PendingBatch {
    pub(super) fn new(records: Vec<SinkRecord>, boundary: ProgressMark) -> Self {
        let notes = vec![(0, 0); records.len()];
        Self {
            records,
            notes,
            boundary,
            transactions: TransactionBoundaries::default(),
            is_isolated: false,
        }
    }

    /// Attaches transaction boundaries, so that a probe batch does not split a transaction.
    pub(super) fn with_transactions(self, transactions: TransactionBoundaries) -> Self {
        Self {
            transactions,
            ..self
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.records.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.records
            .iter()
            .map(|record| record.message.size())
            .sum()
    }

    pub(super) fn records(&self) -> &[SinkRecord] {
        &self.records
    }

    pub(super) fn rejections(&self) -> impl Iterator<Item = u32> {
        self.notes.iter().map(|(rejections, _)| *rejections)
    }

    pub(super) fn has_transactions(&self) -> bool {
        !self.transactions.is_empty()
    }

    pub(super) fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// Splits the batch into one per sequence number, in reverse order.
    pub(super) fn into_isolated(mut self) -> Vec<Self> {
        self.is_isolated = true;
        let (mut stack, mut isolated) = (vec![self], Vec::new());
        while let Some(batch) = stack.pop() {
            if batch.is_divisible() {
                let (first, second) = batch.bisect();
                stack.extend([first, second]);
            } else {
                isolated.push(batch);
            }
        }
        isolated
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = &Message> {
        self.records.iter().map(|record| &record.message)
    }

    pub(super) fn mark(&self) -> ProgressMark {
        self.boundary.clone()
    }

    /// Moves the records into a sink batch. [`PendingBatch::restore`] restores them.
    pub(super) fn take_as_sink_batch(&mut self, stream: &Text, epoch: u64) -> Batch {
        let first = self.records.first().map_or(0, |record| record.seq);
        let token = BatchToken {
            stream: stream.clone(),
            epoch,
            first,
            // A batch that ends within one sequence number reports that number.
            last: self.boundary.next.saturating_sub(1).max(first),
            position: self.boundary.position.clone(),
        };
        Batch {
            records: std::mem::take(&mut self.records),
            token,
        }
    }

    pub(super) fn restore(&mut self, batch: Batch) {
        self.records = batch.records;
    }

    /// Returns the ingest time of the oldest record, in milliseconds since the Unix epoch.
    pub(super) fn oldest_ms(&self) -> Option<i64> {
        self.records
            .iter()
            .map(|record| record.message.ingest_time_ms)
            .min()
    }

    pub(super) fn clear(&mut self) {
        self.records.clear();
        self.notes.clear();
    }

    /// Removes the records below `seq` and returns their count.
    pub(super) fn remove_below(&mut self, seq: u64) -> usize {
        let removed = self.records.partition_point(|record| record.seq < seq);
        self.records.drain(..removed);
        self.notes.drain(..removed);
        removed
    }

    /// Removes all records. Use [`PendingBatch::push`] to add back those that must be retried.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = PendingRecord> + use<> {
        let records = std::mem::take(&mut self.records);
        let notes = std::mem::take(&mut self.notes);
        records
            .into_iter()
            .zip(notes)
            .map(|(record, (rejections, tag))| PendingRecord {
                record,
                rejections,
                tag,
            })
    }

    pub(super) fn push(&mut self, pending: PendingRecord) {
        self.records.push(pending.record);
        self.notes.push((pending.rejections, pending.tag));
    }

    /// Returns whether the batch can be bisected. Records with the same sequence number stay
    /// together.
    pub(super) fn is_divisible(&self) -> bool {
        self.records.first().map(|record| record.seq)
            != self.records.last().map(|record| record.seq)
    }

    /// Splits the batch in half.
    pub(super) fn bisect(self) -> (Self, Self) {
        let index = split_index(&self.records, self.records.len() / 2);
        self.split_at(index)
    }

    /// Splits off a leading batch of about `messages` records, if there are more than that.
    /// Transactions are never split.
    pub(super) fn split_leading(self, messages: usize) -> (Self, Option<Self>) {
        if self.records.len() <= messages || !self.is_divisible() {
            return (self, None);
        }
        let mut index = split_index(&self.records, messages);
        if !self.transactions.is_empty() {
            let is_boundary = |index: &usize| {
                !is_within_message(&self.records, *index)
                    && !self.transactions.spans(self.records[*index].seq)
            };
            match (index..self.records.len()).find(is_boundary) {
                Some(end) => index = end,
                None => return (self, None),
            }
        }
        let (first, rest) = self.split_at(index);
        (first, Some(rest))
    }

    /// Splits the batch in two. The first half's boundary follows its own last message.
    fn split_at(mut self, index: usize) -> (Self, Self) {
        let second = Self {
            records: self.records.split_off(index),
            notes: self.notes.split_off(index),
            boundary: std::mem::take(&mut self.boundary),
            transactions: self.transactions.clone(),
            is_isolated: self.is_isolated,
        };
        self.boundary = boundary_after(&self.records);
        (self, second)
    }
}

/// Returns the boundary after the last record.
pub(super) fn boundary_after(records: &[SinkRecord]) -> ProgressMark {
    ProgressMark {
        next: records.last().map_or(0, |record| record.seq + 1),
        position: source_position::after_all(
            records
                .iter()
                .filter_map(|record| record.message.position.as_ref()),
        ),
    }
}

/// Returns the boundary between the written records and the rest. If a message's records were
/// split, the boundary precedes that message, so that the cursor passes it only with its last
/// record (I3).
pub(super) fn boundary_between(records: &[SinkRecord], rest: &[SinkRecord]) -> ProgressMark {
    let (Some(last), Some(next)) = (records.last(), rest.first()) else {
        return boundary_after(records);
    };
    if last.seq != next.seq {
        return boundary_after(records);
    }
    let complete_len = records.partition_point(|record| record.seq < next.seq);
    ProgressMark {
        next: next.seq,
        ..boundary_after(&records[..complete_len])
    }
}

/// Returns whether an index falls between two records derived from the same message.
pub(super) fn is_within_message(records: &[SinkRecord], index: usize) -> bool {
    index > 0 && index < records.len() && records[index - 1].seq == records[index].seq
}

/// Adjusts a split index so that records with the same sequence number stay together. A sink that
/// deduplicates by sequence number would otherwise treat the second half as duplicates.
pub(super) fn split_index(records: &[SinkRecord], preferred: usize) -> usize {
    let mut index = preferred.max(1);
    while is_within_message(records, index) {
        index += 1;
    }
    if index >= records.len() {
        index = preferred;
        while index > 1 && is_within_message(records, index) {
            index -= 1;
        }
    }
    index
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Message;

    use super::*;

    fn records(seqs: &[u64]) -> Vec<SinkRecord> {
        let record = |seq: &u64| SinkRecord {
            seq: *seq,
            message: Message::new(seq.to_string(), ""),
        };
        seqs.iter().map(record).collect()
    }

    #[test]
    fn probe_batch_does_not_split_transactions() {
        let end = || ProgressMark::at(10);
        let lengths = |batch: PendingBatch| {
            let (first, rest) = batch.split_leading(2);
            (first.len(), rest.map(|rest| rest.len()))
        };
        let batch = || PendingBatch::new(records(&[1, 2, 3, 4, 5]), end());
        let transactions = |last: u64| {
            let mut transactions = TransactionBoundaries::default();
            (1..=last).for_each(|seq| transactions.record(seq, seq == last));
            transactions
        };
        assert_eq!(lengths(batch()), (2, Some(3)));
        assert_eq!(
            lengths(batch().with_transactions(transactions(5))),
            (5, None)
        );
        assert_eq!(
            lengths(batch().with_transactions(transactions(4))),
            (4, Some(1))
        );
        let single_message = PendingBatch::new(records(&[1, 1, 1]), end());
        assert_eq!(lengths(single_message), (3, None));
        let few = PendingBatch::new(records(&[1, 2]), end());
        assert_eq!(lengths(few), (2, None));
    }

    #[test]
    fn bisect_keeps_records_of_one_message_together() {
        let end = ProgressMark::at(10);
        let (first, second) = PendingBatch::new(records(&[1, 2, 2, 2, 3]), end.clone()).bisect();
        let seqs = |batch: &PendingBatch| {
            batch
                .records
                .iter()
                .map(|record| record.seq)
                .collect::<Vec<_>>()
        };
        assert_eq!((seqs(&first), seqs(&second)), (vec![1, 2, 2, 2], vec![3]));
        assert_eq!((first.mark().next, second.mark().next), (3, 10));
        let (first, second) = PendingBatch::new(records(&[1, 2, 2]), end.clone()).bisect();
        assert_eq!((seqs(&first), seqs(&second)), (vec![1], vec![2, 2]));
        assert!(!PendingBatch::new(records(&[2, 2]), end).is_divisible());
    }
}
