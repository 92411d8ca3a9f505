//! The in-memory tail of the log: batches that are not yet durable, and recent durable ones for
//! readers close behind the writer.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::Seq;
use crate::format::detached::FrameBytes;
use crate::format::frame::FrameOpKind;
use crate::format::span::{FrameOpSpan, FrameOpSpans};

/// Approximate memory overhead per batch.
const BATCH_OVERHEAD_BYTES: usize = 160;

/// An appended batch.
#[derive(Clone, Debug)]
pub(crate) struct TailBatch {
    pub(crate) bytes: FrameBytes,
    pub(crate) spans: FrameOpSpans,
    pub(crate) reserved: bool,
    /// Whether the batch failed, so that it is neither written nor read.
    pub(crate) failed: bool,
}

/// The records of one stream within one batch.
#[derive(Clone, Copy, Debug)]
pub(super) struct TailRun {
    pub(super) first: Seq,
    pub(super) until: Seq,
    pub(super) lsn: u64,
    start: u32,
    end: u32,
}

/// A stream's in-memory runs, in order. There may be gaps.
pub(super) type TailRuns = VecDeque<TailRun>;

/// Records to extract from a batch outside the lock.
#[derive(Clone, Debug)]
pub(crate) struct TailSlice {
    bytes: FrameBytes,
    start: u32,
    end: u32,
    first: Seq,
    pub(crate) from: Seq,
    pub(crate) until: Seq,
}

impl TailSlice {
    /// Returns the sequence numbers and payloads from `from` to `until`.
    pub(crate) fn records(&self) -> impl Iterator<Item = (Seq, Bytes)> {
        let appends = self.bytes.ops(self.start as usize, self.end as usize);
        let numbered = appends.zip(self.first.0..self.until.0);
        numbered
            .skip((self.from.0 - self.first.0) as usize)
            .map(|(op, seq)| (Seq(seq), self.bytes.payload(op)))
    }
}

/// The in-memory tail of the log.
#[derive(Debug, Default)]
pub(crate) struct LogTail {
    batches: VecDeque<TailBatch>,
    /// LSN of the first retained batch.
    base: u64,
    /// All batches below this LSN are resolved: durable or failed.
    pub(crate) resolved: u64,
    /// All batches below this LSN have been dequeued by the writer.
    pub(crate) dequeued: u64,
    pub(crate) pending_bytes: usize,
    retained_bytes: usize,
}

impl LogTail {
    /// Returns the LSN of the next batch.
    pub(crate) fn next_lsn(&self) -> u64 {
        self.base + self.batches.len() as u64
    }

    pub(crate) fn push(&mut self, batch: TailBatch) -> u64 {
        let lsn = self.next_lsn();
        self.pending_bytes += batch.bytes.len();
        self.batches.push_back(batch);
        lsn
    }

    pub(crate) fn batch(&self, lsn: u64) -> Option<&TailBatch> {
        self.batches
            .get(usize::try_from(lsn.checked_sub(self.base)?).ok()?)
    }

    /// Discards a failed batch. Its LSN stays assigned.
    pub(super) fn mark_failed(&mut self, lsn: u64) {
        let index = (lsn - self.base) as usize;
        let batch = &mut self.batches[index];
        self.pending_bytes -= batch.bytes.len();
        *batch = TailBatch {
            bytes: FrameBytes::default(),
            spans: FrameOpSpans::None,
            reserved: false,
            failed: true,
        };
    }

    /// Marks a batch as durable. Its bytes are retained only if readers may want them.
    pub(super) fn mark_durable(&mut self, lsn: u64, is_new: bool) {
        let Some(batch) = self.batches.get_mut((lsn - self.base) as usize) else {
            return;
        };
        self.pending_bytes -= batch.bytes.len();
        if !is_new {
            batch.bytes = FrameBytes::default();
        }
        self.retained_bytes += batch.bytes.len() + BATCH_OVERHEAD_BYTES;
    }

    /// Resolves all batches up to and including `last`, accounting for the overhead of the failed
    /// ones among them.
    pub(super) fn resolve_through(&mut self, last: u64) {
        while self.resolved <= last {
            if self.batch(self.resolved).is_some_and(|batch| batch.failed) {
                self.retained_bytes += BATCH_OVERHEAD_BYTES;
            }
            self.resolved += 1;
        }
    }

    /// Advances past failed batches, which are already resolved.
    pub(super) fn skip_failed(&mut self) {
        while self.batch(self.resolved).is_some_and(|batch| batch.failed) {
            self.retained_bytes += BATCH_OVERHEAD_BYTES;
            self.resolved += 1;
        }
        self.dequeued = self.dequeued.max(self.resolved);
    }

    /// Evicts the oldest durable batch if the tail exceeds `bytes_max`.
    pub(super) fn evict(&mut self, bytes_max: usize) -> Option<(u64, TailBatch)> {
        if self.retained_bytes <= bytes_max || self.base >= self.resolved {
            return None;
        }
        let batch = self.batches.pop_front()?;
        self.retained_bytes -= batch.bytes.len() + BATCH_OVERHEAD_BYTES;
        self.base += 1;
        if self.batches.is_empty() {
            self.batches.shrink_to(64);
        }
        Some((self.base - 1, batch))
    }

    /// Returns the contiguous in-memory records of a stream's `runs`, starting at `from`. Batches
    /// at or above the LSN limit are not visible.
    pub(super) fn slices(
        &self,
        runs: &TailRuns,
        from: Seq,
        (records, bytes): (usize, usize),
        lsn_limit: u64,
    ) -> Vec<TailSlice> {
        let mut slices = Vec::new();
        let mut next = from;
        let (mut records, mut remaining_bytes) = (records as u64, bytes as u64);
        for run in runs.range(runs.partition_point(|run| run.until <= from)..) {
            if run.first > next || run.lsn >= lsn_limit || records == 0 || remaining_bytes == 0 {
                break;
            }
            let Some(batch) = self.batch(run.lsn) else {
                break;
            };
            let until = run.until.min(next.plus(records));
            records -= until.0 - next.0;
            remaining_bytes = remaining_bytes.saturating_sub(u64::from(run.end - run.start));
            slices.push(TailSlice {
                bytes: batch.bytes.clone(),
                start: run.start,
                end: run.end,
                first: run.first,
                from: next,
                until,
            });
            next = until;
        }
        slices
    }
}

/// Adds the records of a span.
pub(super) fn add_run(runs: &mut TailRuns, span: &FrameOpSpan, lsn: u64) {
    debug_assert_eq!(span.kind, FrameOpKind::Append);
    runs.push_back(TailRun {
        first: span.seq,
        until: span.next(),
        lsn,
        start: span.start,
        end: span.end,
    });
}

/// Drops the records from `to` on.
pub(super) fn rewind_runs(runs: &mut TailRuns, to: Seq) {
    runs.truncate(runs.partition_point(|run| run.first < to));
    if let Some(last) = runs.back_mut() {
        last.until = last.until.min(to);
    }
}

/// Drops the records of the batches from `lsn` on.
pub(super) fn truncate_runs_from(runs: &mut TailRuns, lsn: u64) {
    while runs.back().is_some_and(|run| run.lsn >= lsn) {
        runs.pop_back();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_batches_between_durable_ones_count_toward_memory_usage() {
        let mut tail = LogTail::default();
        for _ in 0..3 {
            tail.push(TailBatch {
                bytes: FrameBytes::new(b"bytes".to_vec(), Vec::new()),
                spans: FrameOpSpans::None,
                reserved: false,
                failed: false,
            });
        }
        tail.mark_failed(1);
        tail.mark_durable(0, true);
        tail.mark_durable(2, true);
        tail.resolve_through(2);
        assert_eq!(tail.retained_bytes, 3 * BATCH_OVERHEAD_BYTES + 2 * 5);
        while tail.evict(0).is_some() {}
        assert_eq!((tail.retained_bytes, tail.base), (0, 3));
    }
}
