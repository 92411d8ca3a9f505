//! Resolves batches: each becomes durable, or fails together with the batches that depend on it.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;

use super::LogMemoryState;
use super::tail::{TailBatch, TailSlice, truncate_runs_from};
use crate::format::detached::FrameBytes;
use crate::format::frame::{FrameOp, FrameOpKind};
use crate::format::relocation::RecordLocation;
use crate::format::span::{FrameOpSpan, FrameOpSpans};
use crate::segment::index::FrameLocation;
use crate::signal::LogWakeSignal;
use crate::{Seq, StreamId};

/// Batches up to this size are copied into the group while the state is locked. For larger ones,
/// only the buffer handle is cloned.
const INLINE_COPY_BYTES_MAX: usize = 16 << 10;
/// Maximum bytes copied before the state lock is briefly released.
const COPY_BYTES_PER_LOCK: usize = 64 << 10;

/// Size limits for one group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WriteGroupLimits {
    /// Maximum group size. A single batch may exceed it.
    pub(crate) bytes_max: usize,
    pub(crate) segment_space: usize,
    /// Whether small batches may be copied into the buffer.
    pub(crate) copy_inline: bool,
}

/// A batch that the writer has dequeued for a group.
#[derive(Debug)]
pub(crate) struct DequeuedBatch {
    pub(crate) lsn: u64,
    pub(crate) spans: FrameOpSpans,
    /// Size of the batch's frame.
    pub(crate) bytes: usize,
    /// The frame, or `None` if it was copied into the group's buffer.
    pub(crate) frame: Option<FrameBytes>,
}

/// Returns whether publishing a span requires its batch's bytes.
fn needs_bytes(span: &FrameOpSpan) -> bool {
    matches!(
        span.kind,
        FrameOpKind::Set | FrameOpKind::Unset | FrameOpKind::Lose
    ) || span.is_long()
}

/// The waiters to wake for a durable group.
#[derive(Debug, Default)]
pub(crate) struct PublishedGroup {
    pub(crate) signals: Vec<LogWakeSignal>,
    /// All batches below this LSN are resolved.
    pub(crate) resolved: u64,
}

impl LogMemoryState {
    /// Dequeues the next batches for the group whose frames are in `buffer`. Takes only a limited
    /// amount per call, because small batches are copied under the lock.
    pub(crate) fn take_group(
        &mut self,
        limits: WriteGroupLimits,
        buffer: &mut Vec<u8>,
        group: &mut Vec<DequeuedBatch>,
    ) {
        self.tail.skip_failed();
        let initial_len = buffer.len();
        let mut lsn = self.tail.dequeued;
        while let Some(batch) = self.tail.batch(lsn) {
            if !batch.failed {
                let bytes = batch.bytes.len();
                let total_bytes = buffer.len() + bytes;
                let copied = buffer.len() - initial_len;
                let copy_inline = limits.copy_inline
                    && bytes <= INLINE_COPY_BYTES_MAX
                    && batch.bytes.detached().is_empty();
                let is_full = total_bytes > limits.segment_space
                    || (!buffer.is_empty() && total_bytes > limits.bytes_max);
                if is_full || copied > COPY_BYTES_PER_LOCK || (copied > 0 && !copy_inline) {
                    break;
                }
                if copy_inline {
                    buffer.extend_from_slice(&batch.bytes.head);
                }
                group.push(DequeuedBatch {
                    lsn,
                    spans: batch.spans.clone(),
                    bytes,
                    frame: (!copy_inline).then(|| batch.bytes.clone()),
                });
                if !copy_inline {
                    lsn += 1;
                    break;
                }
            }
            lsn += 1;
        }
        self.tail.dequeued = lsn;
    }

    /// Returns the next batch that is waiting to be written.
    pub(crate) fn next_pending(&self) -> Option<&TailBatch> {
        let mut lsn = self.tail.dequeued;
        loop {
            let batch = self.tail.batch(lsn)?;
            if !batch.failed {
                return Some(batch);
            }
            lsn += 1;
        }
    }

    /// Publishes a durable group, given the locations of its frames in the active segment, which
    /// now ends at `end`.
    pub(crate) fn publish(
        &mut self,
        group: &[DequeuedBatch],
        locations: &[FrameLocation],
        end: u32,
    ) -> PublishedGroup {
        let mut published = PublishedGroup::default();
        for (entry, location) in group.iter().zip(locations) {
            let batch = self.tail.batch(entry.lsn);
            let bytes = batch.filter(|_| entry.spans.iter().any(needs_bytes));
            let bytes = bytes.map_or_else(FrameBytes::default, |batch| batch.bytes.clone());
            self.index.begin_frame(location);
            for span in entry.spans.iter() {
                self.publish_span(span, &bytes, location, &mut published.signals);
            }
            // Relocated records are not new to any reader.
            let is_new = entry
                .spans
                .iter()
                .any(|span| span.kind != FrameOpKind::Move);
            self.tail.mark_durable(entry.lsn, is_new);
            self.counts.batches += 1;
            self.counts.bytes += entry.bytes as u64;
        }
        if let Some(last) = group.last() {
            self.tail.resolve_through(last.lsn);
            self.counts.groups += 1;
        }
        self.tail.skip_failed();
        if let Some(active) = &mut self.active {
            active.end = end;
        }
        if !self.capacity_waiters.is_empty() && self.has_capacity() {
            published.signals.extend(self.take_capacity_waiters());
        }
        published.resolved = self.tail.resolved;
        published
    }

    fn publish_span(
        &mut self,
        span: &FrameOpSpan,
        frame: &FrameBytes,
        location: &FrameLocation,
        signals: &mut Vec<LogWakeSignal>,
    ) {
        let bytes = &frame.head;
        let ops = frame.ops(span.start as usize, span.end as usize);
        if matches!(span.kind, FrameOpKind::Set | FrameOpKind::Unset) {
            self.publish_register(span, bytes);
            return;
        }
        let segment = self
            .active
            .as_ref()
            .map_or(0, |active| active.header.number);
        let Some(stream) = self.streams.get_mut(&span.stream) else {
            return;
        };
        let durable = &mut stream.durable;
        let old_relocation_bytes = durable.relocations.bytes();
        match span.kind {
            FrameOpKind::Append => {
                let span_bytes = u64::from(span.end - span.start);
                durable.append(span.records(), span_bytes, segment);
                self.counts.records += u64::from(span.count);
                self.index.add_span(span, ops, location);
            }
            FrameOpKind::Move => {
                durable.relocate(span.records(), RecordLocation::Segment(segment));
                self.index.add_span(span, ops, location);
            }
            FrameOpKind::Lose => {
                let op = FrameOp::decode(bytes, span.start as usize);
                if let Some((records, location)) = op.and_then(|op| op.relocation(bytes, segment)) {
                    durable.relocate(records, location);
                }
            }
            FrameOpKind::Declare => {
                stream.declared = true;
                durable.lowest_next = Seq::ZERO;
            }
            FrameOpKind::Remove => {
                signals.extend(stream.arrivals.drain(..).map(|waiter| waiter.signal));
                self.table_bytes -= old_relocation_bytes;
                self.streams.remove(&span.stream);
                self.index.rewind(span.stream, Seq::ZERO);
                self.trimmed = true;
                self.needs_erasure = true;
                return;
            }
            FrameOpKind::Trim | FrameOpKind::Rewind | FrameOpKind::Start => {
                let before = durable.contents.extent();
                durable.reposition(span.kind, span.seq, segment);
                self.needs_erasure |= durable.contents.extent() != before;
                if span.kind != FrameOpKind::Trim {
                    self.index.rewind(span.stream, span.seq);
                }
                self.trimmed = true;
            }
            FrameOpKind::Set | FrameOpKind::Unset | FrameOpKind::Close => return,
        }
        self.table_bytes =
            self.table_bytes + stream.durable.relocations.bytes() - old_relocation_bytes;
        // A trim past the end also advances `next`.
        let next = stream.durable.contents.next;
        let arrived = stream
            .arrivals
            .extract_if(.., |waiter| waiter.beyond < next);
        signals.extend(arrived.map(|waiter| waiter.signal));
    }

    /// Evicts batches that exceed the tail's limit. The caller drops them outside the lock.
    pub(crate) fn evict(&mut self) -> Vec<TailBatch> {
        let mut evicted = Vec::new();
        while let Some((lsn, batch)) = self.tail.evict(self.limits.tail) {
            let appends = batch
                .spans
                .iter()
                .filter(|span| span.kind == FrameOpKind::Append);
            for span in appends {
                let Some(stream) = self.streams.get_mut(&span.stream) else {
                    continue;
                };
                while stream.runs.front().is_some_and(|run| run.lsn <= lsn) {
                    stream.runs.pop_front();
                }
            }
            evicted.push(batch);
        }
        evicted
    }

    /// Fails the pending batches that match the predicate, and all later ones that depend on them
    /// by touching the same stream or register. The remaining batches form a log without gaps.
    /// Returns the LSNs of the failed batches.
    pub(crate) fn fail(&mut self, should_fail: impl Fn(u64, &TailBatch) -> bool) -> Vec<u64> {
        let mut failed = Vec::new();
        let mut streams: HashSet<StreamId> = HashSet::new();
        let mut registers: HashSet<Arc<str>> = HashSet::new();
        let mut names: HashSet<Arc<str>> = HashSet::new();
        for lsn in self.tail.resolved..self.tail.next_lsn() {
            let Some(batch) = self.tail.batch(lsn).filter(|batch| !batch.failed) else {
                continue;
            };
            let dependency = batch
                .spans
                .iter()
                .map(|span| SpanDependency::from_span(span, &batch.bytes.head));
            let depends_on_failed = |dependency: SpanDependency| match dependency {
                SpanDependency::Stream(id) => {
                    streams.contains(&id)
                        || self
                            .streams
                            .get(&id)
                            .is_some_and(|s| names.contains(&s.durable.name))
                }
                SpanDependency::Register(name) => registers.contains(name),
                SpanDependency::Nothing => false,
            };
            if !should_fail(lsn, batch) && !dependency.clone().any(depends_on_failed) {
                continue;
            }
            for dependency in dependency {
                match dependency {
                    SpanDependency::Stream(id) => {
                        streams.insert(id);
                        names.extend(self.streams.get(&id).map(|s| Arc::clone(&s.durable.name)));
                    }
                    SpanDependency::Register(name) => {
                        registers.insert(name.into());
                    }
                    SpanDependency::Nothing => {}
                }
            }
            failed.push(lsn);
        }
        for lsn in &failed {
            self.tail.mark_failed(*lsn);
        }
        self.counts.failed_batches += failed.len() as u64;
        for name in registers {
            self.revert_register(&name);
        }
        self.revert_streams(&streams);
        self.tail.skip_failed();
        failed
    }

    fn revert_streams(&mut self, ids: &HashSet<StreamId>) {
        let resolved = self.tail.resolved;
        for id in ids {
            let Some(stream) = self.streams.get_mut(id) else {
                continue;
            };
            stream.appended = stream.durable.contents;
            truncate_runs_from(&mut stream.runs, resolved);
            self.restore_name(*id);
        }
        for id in ids {
            // The declarations failed, but callers already hold the stream IDs, so declare them
            // again.
            if self
                .streams
                .get(id)
                .is_some_and(|stream| !stream.declared && stream.exists)
            {
                self.declare(*id);
            }
        }
    }

    /// Returns the sequence number up to which a stream's durable records match the appended state
    /// and are not about to be replaced.
    pub(crate) fn stable_until(&self, stream: &super::LogStreamState) -> Seq {
        let resolved = self.tail.resolved;
        let first_new = stream
            .runs
            .iter()
            .find(|run| run.lsn >= resolved)
            .map(|run| run.first);
        let until = stream.durable.contents.next.min(stream.appended.next);
        first_new.map_or(until, |first| until.min(first))
    }

    /// Returns the part of a stream that is in memory, starting at `from`.
    pub(crate) fn slices(
        &self,
        id: StreamId,
        from: Seq,
        limit: (usize, usize),
        durable_only: bool,
    ) -> Vec<TailSlice> {
        let lsn_limit = if durable_only {
            self.tail.resolved
        } else {
            u64::MAX
        };
        self.streams
            .get(&id)
            .map_or_default(|stream| self.tail.slices(&stream.runs, from, limit, lsn_limit))
    }
}

/// The stream or register that a span touches, which later spans on it depend on.
enum SpanDependency<'a> {
    Stream(StreamId),
    Register(&'a str),
    Nothing,
}

impl<'a> SpanDependency<'a> {
    fn from_span(span: &FrameOpSpan, bytes: &'a Bytes) -> Self {
        let payload =
            || FrameOp::decode(bytes, span.start as usize).map_or(&[][..], |op| op.payload(bytes));
        match span.kind {
            FrameOpKind::Set => match FrameOp::register(payload()) {
                Some((name, _)) => Self::Register(name),
                None => Self::Nothing,
            },
            FrameOpKind::Unset => {
                Self::Register(std::str::from_utf8(payload()).unwrap_or_default())
            }
            // Nothing depends on a relocation, because if it fails the record is still in its old
            // location.
            FrameOpKind::Close | FrameOpKind::Move => Self::Nothing,
            _ => Self::Stream(span.stream),
        }
    }
}
