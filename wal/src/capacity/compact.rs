//! Log compaction: relocates the live records of the oldest segment, so that a lagging stream (dead
//! letters, an unreachable sink) does not pin every later segment.

use std::sync::Arc;

use crate::batch::Batch;
use crate::format::align8;
use crate::format::frame::OP_BYTES;
use crate::format::relocation::RecordLocation;
use crate::read::locate::{RecordLocator, SegmentAccessError, get_sealed};
use crate::read::{SegmentLookup, read_from_segment};
use crate::segment::index::IndexRun;
use crate::segment::{ActiveSegment, SealedSegment};
use crate::seq::SeqRange;
use crate::shared::SharedLogState;
use crate::shared::state::LogPhase;
use crate::ticket::AppendTicket;
use crate::{Seq, StreamId};

/// Maximum bytes relocated per step. It is small enough to delay concurrent appends by only one
/// short write.
const STEP_BYTES: usize = 256 << 10;
/// Maximum number of operation spans (runs of consecutive records of one stream) relocated per
/// step.
const STEP_SPANS: usize = 1024;

/// The outcome of one compaction step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CompactionOutcome {
    /// Records were moved, and more may remain.
    Moved,
    /// The examined stream has no live records in the segment.
    NothingToMove,
    /// Compaction cannot proceed now.
    Deferred,
}

/// Relocates some of a segment's live records. `stream_ends` holds each stream's end in that segment.
pub(crate) fn step(
    shared: &Arc<SharedLogState>,
    number: u64,
    stream_ends: &[(StreamId, Seq)],
) -> CompactionOutcome {
    let segment = match get_sealed(shared, number) {
        // Records that are unreadable now are not known to be lost, so keep the segment.
        Ok(segment) if segment.index.unreadable => return CompactionOutcome::Deferred,
        Ok(segment) => Some(segment),
        Err(SegmentAccessError::Damaged) => None,
        Err(_) => return CompactionOutcome::Deferred,
    };
    let (bytes_max, spans_max) = shared.state().move_limits();
    let mut compaction = CompactionBatch {
        number,
        segment,
        bytes_max,
        spans_max: spans_max.clamp(1, STEP_SPANS),
        has_overflowed: false,
        batch: Batch::with_capacity(STEP_BYTES),
        rewind_marks: Vec::new(),
    };
    // I8: on a full disk, only the space reserved for cursors and dead letters is left. Compaction
    // borrows it only if it is certain to be returned, that is, if the segment's live records take
    // a small part of it.
    let out_of_space = shared.pool.is_out_of_space();
    let borrows_reserve = out_of_space && compaction.fits_in_reserve(shared, stream_ends);
    // When quota groups throttle writers in favor of compaction, the rest of the active segment is
    // available for the move.
    if out_of_space && !borrows_reserve && !has_compaction_headroom(shared) {
        return CompactionOutcome::Deferred;
    }
    // The last stream is known to need the segment; the earlier ones might.
    for (index, (stream, end)) in stream_ends.iter().rev().enumerate() {
        match compaction.add_stream(shared, *stream, *end) {
            CompactionOutcome::NothingToMove if index == 0 => {
                return CompactionOutcome::NothingToMove;
            }
            CompactionOutcome::Deferred if compaction.rewind_marks.is_empty() => {
                return CompactionOutcome::Deferred;
            }
            CompactionOutcome::Deferred => break,
            CompactionOutcome::Moved | CompactionOutcome::NothingToMove if compaction.is_full() => {
                break;
            }
            CompactionOutcome::Moved | CompactionOutcome::NothingToMove => {}
        }
    }
    // A record from before a lowered quota can exceed the limit of other batches.
    if borrows_reserve || compaction.batch.bytes() > bytes_max {
        compaction.batch.reserved();
    }
    compaction.commit(shared)
}

fn has_compaction_headroom(shared: &SharedLogState) -> bool {
    let state = shared.state();
    state.default_quota.is_some() && state.phase == LogPhase::Open
}

/// A batch of records being relocated from one segment.
struct CompactionBatch {
    number: u64,
    /// `None` if the whole segment is unreadable.
    segment: Option<Arc<SealedSegment>>,
    /// The largest batch that the log accepts, unless it is reserved.
    bytes_max: usize,
    spans_max: usize,
    /// Whether a record was left for the next step, because it would have exceeded `bytes_max`.
    has_overflowed: bool,
    batch: Batch,
    rewind_marks: Vec<(StreamId, u64)>,
}

impl CompactionBatch {
    fn is_full(&self) -> bool {
        self.has_overflowed
            || self.batch.bytes() >= STEP_BYTES.min(self.bytes_max / 2)
            || self.batch.spans.len() >= self.spans_max
    }

    /// Returns whether the segment's live records take at most a quarter of the reserve. The
    /// writer may already have made that its active segment. A record that is too large for any
    /// segment gets a file of its own.
    fn fits_in_reserve(&self, shared: &SharedLogState, stream_ends: &[(StreamId, Seq)]) -> bool {
        let Some(segment) = &self.segment else {
            return false;
        };
        let is_oversized =
            |run: &IndexRun| run.first.next() == run.until && run.bytes as usize > self.bytes_max;
        let state = shared.state();
        let live = stream_ends.iter().map(|(stream, _)| {
            let contents = state
                .streams
                .get(stream)
                .map(|entry| entry.durable.contents);
            let first = contents
                .filter(|contents| !contents.is_empty())
                .map(|contents| contents.first);
            let runs = segment
                .index
                .runs(*stream)
                .iter()
                .chain(segment.index.moved_runs(*stream));
            let live = runs.filter(|run| first.is_some_and(|first| run.until > first));
            live.filter(|run| !is_oversized(run))
                .map(|run| u64::from(run.bytes))
                .sum::<u64>()
        });
        let active_bytes = state
            .active
            .as_ref()
            .map_or(0, ActiveSegment::remaining_bytes);
        live.sum::<u64>() <= shared.pool.reserve_bytes().max(active_bytes as u64) / 4
    }

    /// Adds as many of a stream's records in the segment as fit.
    fn add_stream(
        &mut self,
        shared: &SharedLogState,
        stream: StreamId,
        end: Seq,
    ) -> CompactionOutcome {
        let lookup = {
            let state = shared.state();
            let Some(entry) = state.streams.get(&stream) else {
                return CompactionOutcome::NothingToMove;
            };
            let contents = entry.durable.contents;
            let in_segment = SeqRange {
                first: contents.first,
                next: contents.next.min(end),
            };
            let parts = entry.durable.relocations.split(in_segment);
            state
                .rewind_mark(stream)
                .zip(RecordLocator::new(&state, stream, None))
                .map(|lookup| (lookup, parts))
        };
        let Some(((rewind_mark, locator), parts)) = lookup else {
            return CompactionOutcome::Deferred;
        };
        // A rewind reused the sequence numbers at and above `bound` in later segments, so this
        // segment's records with those numbers are stale.
        let Ok(bound) = locator.bound(shared, self.number) else {
            return CompactionOutcome::Deferred;
        };
        let mut outcome = CompactionOutcome::NothingToMove;
        for (mut records, location) in parts {
            let moved = match location {
                None => false,
                Some(RecordLocation::Segment(number)) if number == self.number => true,
                Some(_) => continue,
            };
            if !moved {
                records.next = records.next.min(bound);
            }
            while !records.is_empty() && !self.is_full() {
                let Some(next) = self.add_records(shared, stream, records, moved) else {
                    return CompactionOutcome::Deferred;
                };
                records.first = next;
                outcome = CompactionOutcome::Moved;
            }
        }
        if outcome == CompactionOutcome::Moved {
            self.rewind_marks.push((stream, rewind_mark));
        }
        outcome
    }

    /// Adds a prefix of `records` and returns the sequence number after it.
    fn add_records(
        &mut self,
        shared: &SharedLogState,
        stream: StreamId,
        records: SeqRange,
        moved: bool,
    ) -> Option<Seq> {
        let lookup = match &self.segment {
            Some(segment) => read_from_segment(segment, stream, records, moved, STEP_BYTES),
            None => SegmentLookup::Missing(records.next),
        };
        match lookup {
            SegmentLookup::Records(lookup) => {
                for record in &lookup {
                    let bytes = self.batch.bytes() + OP_BYTES + align8(record.payload.len());
                    if bytes > self.bytes_max && !self.batch.is_empty() {
                        self.has_overflowed = true;
                        return Some(record.seq);
                    }
                    self.batch.relocate(stream, record.seq, &record.payload);
                }
                lookup.last().map(|last| last.seq.next())
            }
            // I6: the loss is logged now and recorded in the batch, so that every reader is told
            // about it. The file is preserved under its quarantine name.
            SegmentLookup::Missing(next) => {
                let lost = SeqRange { next, ..records };
                shared.record_damage(self.number, 0);
                tracing::error!(
                    segment = self.number, %stream, from = %lost.first, to = %lost.next,
                    "records were lost to damage in the log"
                );
                self.batch.mark_lost(stream, lost, self.number);
                Some(next)
            }
            SegmentLookup::Unreadable => {
                // Force a reindex on the next attempt, so that only the damaged records are lost.
                shared.caches.evict(self.number);
                shared.indexes.remove(self.number);
                None
            }
        }
    }

    fn commit(self, shared: &Arc<SharedLogState>) -> CompactionOutcome {
        let bytes = self.batch.bytes() as u64;
        let accepted = shared.state().append_moved(self.batch, &self.rewind_marks);
        let Some(Ok(accepted)) = accepted else {
            return CompactionOutcome::Deferred;
        };
        if accepted.wake_writer {
            shared.writer_wakeup.notify_one();
        }
        match AppendTicket::new(Arc::clone(shared), accepted.lsn, None, Vec::new()).wait() {
            Ok(_) => {
                shared.state().counts.moved_bytes += bytes;
                CompactionOutcome::Moved
            }
            Err(_) => CompactionOutcome::Deferred,
        }
    }
}
