//! Reads records from the active segment and from sealed segments.

use std::sync::Arc;

use super::record::{LogReadLimit, LogStreamRecord, RecordReadRequest};
use super::view::{ReadAheadChunk, RunReadError, SegmentFileView};
use crate::error::LogReadError;
use crate::format::file_name::LogFileName;
use crate::read::locate::{RecordLocator, SegmentAccessError, get_sealed, reindex_sealed};
use crate::segment::index::{IndexRun, SegmentIndex};
use crate::segment::{ActiveSegment, SealedSegment};
use crate::seq::SeqRange;
use crate::shared::SharedLogState;
use crate::shared::readers::SegmentPin;
use crate::{Seq, StreamId};

/// A reader's cached position in the segment files.
#[derive(Debug, Default)]
pub(super) struct SegmentReadCursor {
    sealed: Option<SealedSegmentCursor>,
    chunk: ReadAheadChunk,
}

impl SegmentReadCursor {
    /// Frees what was read ahead, once all records before `bound` are read. The next ones may be long in coming.
    pub(super) fn release_at(&mut self, bound: Seq, records: &[LogStreamRecord]) {
        if records.last().is_some_and(|last| last.seq.next() >= bound) {
            self.chunk = ReadAheadChunk::default();
        }
    }
}

impl SegmentPin for SegmentReadCursor {
    fn unpin(&mut self, segment: u64) {
        self.sealed
            .take_if(|current| current.sealed.header.number == segment);
    }
}

/// The sealed segment that a reader is positioned in.
#[derive(Debug)]
struct SealedSegmentCursor {
    sealed: Arc<SealedSegment>,
    /// Records from here on are in other segments.
    bound: Seq,
    /// Rewind state when the bound was computed. The bound is valid until the stream is rewound
    /// again.
    rewind_state: (u64, Seq),
    /// Whether the records were relocated to this segment.
    moved: bool,
}

/// Why a read returned no records.
pub(super) enum SegmentReadError {
    /// The segment was recycled concurrently.
    Retry,
    Fatal(LogReadError),
}

/// A range of records that should be in a segment but is missing.
struct SegmentRecordGap {
    segment: u64,
    offset: u32,
    /// Start of the surrounding damaged region, if known.
    region: Option<u32>,
    to: Seq,
}

/// Reads from the active segment, using a copy of its runs.
pub(super) fn read_active(
    shared: &SharedLogState,
    request: RecordReadRequest,
    cursor: &mut SegmentReadCursor,
    active: &ActiveSegment,
    (runs, bound): (&[IndexRun], Seq),
) -> Result<Vec<LogStreamRecord>, SegmentReadError> {
    cursor.sealed = None;
    let view = SegmentFileView {
        number: active.header.number,
        seed: active.header.seed(),
        file: active.file.as_ref(),
        sealed: false,
    };
    let first_error = match view.read(request, runs, bound, &mut cursor.chunk) {
        Ok(records) => return Ok(records),
        Err(RunReadError::Io(error)) => return Err(io_error(shared, view.number, error)),
        Err(first_error) => first_error,
    };
    // The data does not match what was written. Rescan the segment, so that only the damaged
    // records are lost.
    let index = SegmentIndex::build(active.file.as_ref(), &active.header, Some(active.end))
        .map_err(|error| io_error(shared, view.number, error))?;
    let moved = runs.first().is_some_and(|run| run.moved);
    let runs = candidate_runs(&index, request, moved);
    let retry = view.read(request, runs, bound, &mut ReadAheadChunk::default());
    retry.map_err(|retry| {
        diagnose_gap(
            shared,
            view.number,
            (&index, moved),
            request,
            (first_error, retry),
            bound,
        )
    })
}

/// Returns the runs that would contain the requested records.
fn candidate_runs(index: &SegmentIndex, request: RecordReadRequest, moved: bool) -> &[IndexRun] {
    if moved {
        index.moved_runs(request.stream)
    } else {
        index.runs(request.stream)
    }
}

/// The result of reading records that should be in a given segment.
pub(crate) enum SegmentLookup {
    Records(Vec<LogStreamRecord>),
    /// The records are missing, up to this sequence number.
    Missing(Seq),
    /// The index does not match the file, or the read failed.
    Unreadable,
}

/// Reads a prefix of `records` from one segment.
pub(crate) fn read_from_segment(
    segment: &SealedSegment,
    stream: StreamId,
    records: SeqRange,
    moved: bool,
    bytes: usize,
) -> SegmentLookup {
    let request = RecordReadRequest {
        stream,
        from: records.first,
        limit: LogReadLimit {
            records: usize::MAX,
            bytes,
        },
        durable_only: true,
    };
    let view = SegmentFileView {
        number: segment.header.number,
        seed: segment.header.seed(),
        file: segment.file.as_ref(),
        sealed: true,
    };
    let runs = candidate_runs(&segment.index, request, moved);
    match view.read(request, runs, records.next, &mut ReadAheadChunk::default()) {
        Ok(decoded) => SegmentLookup::Records(decoded),
        Err(RunReadError::Missing) => {
            let next_run = runs.iter().find(|run| run.first > records.first);
            SegmentLookup::Missing(next_run.map_or(records.next, |run| run.first.min(records.next)))
        }
        Err(RunReadError::Corrupt(_) | RunReadError::Io(_)) => SegmentLookup::Unreadable,
    }
}

/// Reads from a sealed segment. The last argument is the end of the visible range.
pub(super) fn read_sealed(
    shared: &SharedLogState,
    request: RecordReadRequest,
    cursor: &mut SegmentReadCursor,
    locator: &RecordLocator,
    visible_end: Seq,
) -> Result<Vec<LogStreamRecord>, SegmentReadError> {
    let current = match cursor.sealed.take() {
        Some(current) if current.is_valid_for(request, locator) => current,
        _ => SealedSegmentCursor::find(shared, request, locator, visible_end)?,
    };
    let number = current.sealed.header.number;
    let view = SegmentFileView {
        number,
        seed: current.sealed.header.seed(),
        file: current.sealed.file.as_ref(),
        sealed: true,
    };
    let bound = current.bound.min(visible_end);
    let moved = current.moved;
    let runs = candidate_runs(&current.sealed.index, request, moved);
    let first_error = match view.read(request, runs, bound, &mut cursor.chunk) {
        Ok(records) => {
            cursor.sealed = Some(current);
            return Ok(records);
        }
        Err(RunReadError::Io(error)) => return Err(io_error(shared, number, error)),
        Err(first_error) => first_error,
    };
    let gap_end = if moved {
        bound
    } else {
        locator.end_in(shared, number).unwrap_or(bound).min(bound)
    };
    let index = &current.sealed.index;
    if matches!(first_error, RunReadError::Missing) {
        let errors = (RunReadError::Missing, RunReadError::Missing);
        return Err(diagnose_gap(
            shared,
            number,
            (index, moved),
            request,
            errors,
            gap_end,
        ));
    }
    // The segment was damaged after it was indexed. Reindex it, so that only the damaged records
    // are lost.
    let reindexed = reindex_sealed(shared, number)?;
    let runs = candidate_runs(&reindexed.index, request, moved);
    let retried = view.read(request, runs, bound, &mut ReadAheadChunk::default());
    retried.map_err(|retried| {
        diagnose_gap(
            shared,
            number,
            (&reindexed.index, moved),
            request,
            (first_error, retried),
            gap_end,
        )
    })
}

impl SealedSegmentCursor {
    /// Finds the segment that holds the requested record.
    fn find(
        shared: &SharedLogState,
        request: RecordReadRequest,
        locator: &RecordLocator,
        visible_end: Seq,
    ) -> Result<Self, SegmentReadError> {
        if let Some(number) = locator.moved_to {
            return Self::for_relocated(shared, request, locator, (number, visible_end));
        }
        let oldest = locator.segments.first().copied().unwrap_or(0);
        let number = match locator.find_segment(shared, request.from) {
            Ok(Some(number)) => number,
            Ok(None) if is_stale(shared, locator) => return Err(SegmentReadError::Retry),
            Ok(None) => {
                let to = locator
                    .end_in(shared, 0)
                    .unwrap_or(visible_end)
                    .min(visible_end);
                let gap = SegmentRecordGap {
                    segment: oldest,
                    offset: 0,
                    region: None,
                    to,
                };
                return Err(report_lost(shared, request, &gap));
            }
            Err(SegmentAccessError::Damaged) => {
                let segment_number = search_all(shared, locator, request);
                if segment_number.is_none() && is_stale(shared, locator) {
                    return Err(SegmentReadError::Retry);
                }
                let to = locator
                    .first_readable(shared, 0, request.from)
                    .min(visible_end);
                let gap = SegmentRecordGap {
                    segment: oldest,
                    offset: 0,
                    region: None,
                    to,
                };
                segment_number.ok_or_else(|| report_lost(shared, request, &gap))?
            }
            Err(error) => return Err(error.into()),
        };
        if locator.segments.last() == Some(&number) {
            return Err(SegmentReadError::Retry);
        }
        let bound = locator.bound(shared, number).unwrap_or(Seq(u64::MAX));
        match get_sealed(shared, number) {
            Ok(sealed) => Ok(Self {
                sealed,
                bound,
                rewind_state: (locator.rewound_in, locator.lowest_next),
                moved: false,
            }),
            Err(SegmentAccessError::Damaged) => {
                let to = locator
                    .end_in(shared, number)
                    .unwrap_or(visible_end)
                    .min(visible_end)
                    .min(bound);
                Err(report_lost(
                    shared,
                    request,
                    &SegmentRecordGap {
                        segment: number,
                        offset: 0,
                        region: None,
                        to,
                    },
                ))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Opens the segment to which the records up to `bound` were relocated.
    fn for_relocated(
        shared: &SharedLogState,
        request: RecordReadRequest,
        locator: &RecordLocator,
        (number, bound): (u64, Seq),
    ) -> Result<Self, SegmentReadError> {
        match get_sealed(shared, number) {
            Ok(sealed) => Ok(Self {
                sealed,
                bound,
                rewind_state: (locator.rewound_in, locator.lowest_next),
                moved: true,
            }),
            Err(SegmentAccessError::Recycled) if locator.segments.contains(&number) => {
                Err(SegmentReadError::Retry)
            }
            // The file is missing or unreadable.
            Err(SegmentAccessError::Recycled | SegmentAccessError::Damaged) => {
                let gap = SegmentRecordGap {
                    segment: number,
                    offset: 0,
                    region: None,
                    to: bound,
                };
                Err(report_lost(shared, request, &gap))
            }
            Err(error) => Err(error.into()),
        }
    }

    fn is_valid_for(&self, request: RecordReadRequest, locator: &RecordLocator) -> bool {
        let number = self.sealed.header.number;
        if self.moved != locator.moved_to.is_some()
            || locator.moved_to.is_some_and(|to| to != number)
        {
            return false;
        }
        let runs = candidate_runs(&self.sealed.index, request, self.moved);
        let in_range = runs.first().is_some_and(|run| run.first <= request.from)
            && runs.last().is_some_and(|run| request.from < run.until);
        let not_rewound = if locator.rewound_in == 0 {
            self.rewind_state.0 == 0
        } else {
            self.rewind_state == (locator.rewound_in, locator.lowest_next)
        };
        in_range && not_rewound && request.from < self.bound
    }
}

/// Returns whether segments were reclaimed since the locator was created, in which case a missing
/// record may have been relocated.
fn is_stale(shared: &SharedLogState, locator: &RecordLocator) -> bool {
    let state = shared.state();
    locator
        .segments
        .iter()
        .any(|number| !state.live.contains_key(number))
}

/// Returns the newest segment that contains the requested record. A fallback for when the relevant
/// table is damaged.
fn search_all(
    shared: &SharedLogState,
    locator: &RecordLocator,
    request: RecordReadRequest,
) -> Option<u64> {
    for (index, number) in locator.segments.iter().enumerate().rev().skip(1) {
        let missing_floor = locator.floor_of_missing_predecessor(shared, index + 1);
        if missing_floor.is_some_and(|floor| floor <= request.from) {
            return None;
        }
        let Ok(sealed) = get_sealed(shared, *number) else {
            continue;
        };
        let mut runs = sealed.index.runs(request.stream).iter();
        if runs.any(|run| (run.first..run.until).contains(&request.from)) {
            return Some(*number);
        }
        let truncation = sealed.index.truncation(request.stream);
        if truncation.is_some_and(|floor| floor <= request.from) {
            return None;
        }
    }
    None
}

/// I6: determines the exact lost range, which extends to the next indexed record or to the end of
/// the segment.
fn diagnose_gap(
    shared: &SharedLogState,
    number: u64,
    (index, moved): (&SegmentIndex, bool),
    request: RecordReadRequest,
    (first_error, retry_error): (RunReadError, RunReadError),
    end: Seq,
) -> SegmentReadError {
    if let RunReadError::Io(error) = retry_error {
        return io_error(shared, number, error);
    }
    if index.unreadable {
        // The read error may be transient, so the records are not skipped as lost.
        return io_error(shared, number, rustix::io::Errno::IO.into());
    }
    let from = request.from;
    let runs = candidate_runs(index, request, moved);
    let previous_end = runs
        .iter()
        .rfind(|run| run.until <= from)
        .map_or(0, |run| run.end);
    let region = index.damage.iter().find(|(_, end)| *end > previous_end);
    let offset = match (retry_error, first_error) {
        (RunReadError::Corrupt(position), _) | (_, RunReadError::Corrupt(position)) => position,
        _ => region.map_or(previous_end, |(position, _)| *position),
    };
    let in_range = runs
        .iter()
        .any(|run| (run.first..run.until).contains(&from));
    let to = if in_range {
        // The record was just indexed but is unreadable now.
        from.next()
    } else {
        runs.iter()
            .find(|run| run.first > from)
            .map_or(end, |run| run.first.min(end))
    };
    report_lost(
        shared,
        request,
        &SegmentRecordGap {
            segment: number,
            offset,
            region: region.map(|(position, _)| *position),
            to,
        },
    )
}

fn report_lost(
    shared: &SharedLogState,
    request: RecordReadRequest,
    gap: &SegmentRecordGap,
) -> SegmentReadError {
    let (stream, from) = (request.stream, request.from);
    let to = gap.to.max(from.next());
    let (segment, offset) = (gap.segment, u64::from(gap.offset));
    // I6: counted once, regardless of the number of readers. Each reader receives the lost range
    // and reports it.
    shared.record_damage(segment, u64::from(gap.region.unwrap_or(gap.offset)));
    SegmentReadError::Fatal(LogReadError::Damaged {
        stream,
        from,
        to,
        segment,
        offset,
    })
}

fn io_error(shared: &SharedLogState, number: u64, source: std::io::Error) -> SegmentReadError {
    let path = LogFileName::Live(number).path(&shared.dir);
    SegmentReadError::Fatal(LogReadError::Io { path, source })
}

impl From<SegmentAccessError> for SegmentReadError {
    fn from(error: SegmentAccessError) -> Self {
        match error {
            SegmentAccessError::Recycled => Self::Retry,
            error => Self::Fatal(error.into()),
        }
    }
}
