//! Reads records from the in-memory tail or from segments.

pub(crate) mod locate;
pub(crate) mod record;
mod segments;
pub(crate) mod view;

use std::sync::{Arc, Mutex};

use crate::error::LogReadError;
use crate::format::relocation::RecordLocation;
use crate::lock::lock;
use crate::read::locate::{RecordLocator, SegmentAccessError};
use crate::segment::ActiveSegment;
use crate::segment::index::IndexRun;
use crate::shared::SharedLogState;
use crate::shared::state::{LogMemoryState, LogPhase, TailSlice};
use crate::{Seq, StreamId};

use record::RecordReadRequest;
pub use record::{LogReadLimit, LogStreamRecord, ReadVisibility};
pub(crate) use segments::{SegmentLookup, read_from_segment};
use segments::{SegmentReadError, read_active, read_sealed};

/// Maximum number of runs copied at a time from the active segment's index.
const RUNS_MAX: usize = 64;

/// A sequential reader of a stream's durable records.
///
/// It keeps its current segment open and pins it against deletion until it moves on or is dropped.
/// In a log with quota groups, it does so only while the segment has live records.
#[derive(Debug)]
pub struct LogStreamReader {
    shared: Arc<SharedLogState>,
    stream: StreamId,
    position: Seq,
    cursor: Arc<Mutex<segments::SegmentReadCursor>>,
}

impl LogStreamReader {
    pub(crate) fn new(shared: Arc<SharedLogState>, stream: StreamId, from: Seq) -> Self {
        Self {
            cursor: shared.readers.create(),
            shared,
            stream,
            position: from,
        }
    }

    /// Reads from the current position. Returns at least one record if any is available, and none
    /// otherwise.
    pub fn read(&mut self, limit: LogReadLimit) -> Result<Vec<LogStreamRecord>, LogReadError> {
        let request = RecordReadRequest {
            stream: self.stream,
            from: self.position,
            limit,
            durable_only: true,
        };
        let records = read(&self.shared, request, &mut lock(&self.cursor))?;
        if let Some(last) = records.last() {
            self.position = last.seq.next();
        }
        Ok(records)
    }

    /// Returns the sequence number of the next record to read.
    pub fn position(&self) -> Seq {
        self.position
    }

    /// Moves to the given sequence number.
    pub fn seek(&mut self, seq: Seq) {
        self.position = seq;
    }

    /// Returns the stream being read.
    pub fn stream(&self) -> StreamId {
        self.stream
    }
}

/// Reads once, without keeping a cursor.
pub(crate) fn read_once(
    shared: &SharedLogState,
    stream: StreamId,
    from: Seq,
    limit: LogReadLimit,
    visibility: ReadVisibility,
) -> Result<Vec<LogStreamRecord>, LogReadError> {
    let durable_only = visibility == ReadVisibility::Durable;
    let request = RecordReadRequest {
        stream,
        from,
        limit,
        durable_only,
    };
    read(shared, request, &mut segments::SegmentReadCursor::default())
}

/// Where the requested records are stored.
enum RecordReadPlan {
    Empty,
    Tail(Vec<TailSlice>),
    /// In the active segment. Holds a copy of the runs and the sequence number at which they end.
    Active {
        active: ActiveSegment,
        runs: Vec<IndexRun>,
        bound: Seq,
    },
    Sealed {
        locator: RecordLocator,
        bound: Seq,
    },
}

fn read(
    shared: &SharedLogState,
    request: RecordReadRequest,
    cursor: &mut segments::SegmentReadCursor,
) -> Result<Vec<LogStreamRecord>, LogReadError> {
    // Retries only if a segment was recycled concurrently, which means that its records were
    // trimmed.
    for _ in 0..8 {
        let plan = plan_read(&shared.state(), request)?;
        let (result, bound) = match plan {
            RecordReadPlan::Empty => return Ok(Vec::new()),
            RecordReadPlan::Tail(slices) => {
                // The reader has caught up, so release its segment.
                *cursor = segments::SegmentReadCursor::default();
                return Ok(read_tail(&slices, request.limit));
            }
            RecordReadPlan::Active {
                active,
                runs,
                bound,
            } => (
                read_active(shared, request, cursor, &active, (&runs, bound)),
                bound,
            ),
            RecordReadPlan::Sealed { locator, bound } => {
                let records = read_sealed(shared, request, cursor, &locator, bound);
                // Records that were trimmed in the meantime may have been read as zeros.
                if is_trimmed(&shared.state(), request) {
                    continue;
                }
                (records, bound)
            }
        };
        match result {
            Ok(records) => {
                cursor.release_at(bound, &records);
                return Ok(records);
            }
            Err(SegmentReadError::Retry) => *cursor = segments::SegmentReadCursor::default(),
            Err(SegmentReadError::Fatal(error)) => return Err(error),
        }
    }
    Err(SegmentAccessError::Recycled.into())
}

fn is_trimmed(state: &LogMemoryState, request: RecordReadRequest) -> bool {
    state
        .streams
        .get(&request.stream)
        .is_none_or(|stream| request.from < stream.durable.contents.first)
}

fn plan_read(
    state: &LogMemoryState,
    request: RecordReadRequest,
) -> Result<RecordReadPlan, LogReadError> {
    let RecordReadRequest {
        stream: id,
        from,
        limit,
        durable_only,
    } = request;
    if state.phase == LogPhase::Closed {
        return Err(LogReadError::Closed);
    }
    let unknown = || LogReadError::UnknownStream { stream: id };
    let stream = state.streams.get(&id).filter(|s| s.exists || durable_only);
    let stream = stream.ok_or_else(unknown)?;
    let contents = if durable_only {
        stream.durable.contents
    } else {
        stream.appended
    };
    if from < contents.first {
        let first = contents.first;
        return Err(LogReadError::Trimmed { first });
    }
    if from >= contents.next || limit.records == 0 {
        return Ok(RecordReadPlan::Empty);
    }
    let slices = state.slices(id, from, (limit.records, limit.bytes.max(1)), durable_only);
    if !slices.is_empty() {
        return Ok(RecordReadPlan::Tail(slices));
    }
    let bound = if durable_only {
        contents.next
    } else {
        state.stable_until(stream).min(contents.next)
    };
    let relocated = stream.durable.relocations.find(from);
    let number = match relocated.map(|part| part.location) {
        Some(RecordLocation::Lost(segment)) => {
            return Err(LogReadError::Damaged {
                stream: id,
                from,
                to: relocated.map_or(from, |part| part.records.next),
                segment,
                offset: 0,
            });
        }
        Some(RecordLocation::Segment(number)) => Some(number),
        None => None,
    };
    // Stop before relocated records, so that they are read from their new location even if the
    // preceding ones turn out to be lost.
    let end = relocated.map(|part| part.records.next);
    let end = end.or_else(|| stream.durable.relocations.next_relocated(from));
    let bound = end.map_or(bound, |end| end.min(bound));
    let active = state.active.as_ref().filter(|active| match number {
        Some(number) => active.header.number == number,
        None => stream.durable.lowest_next <= from,
    });
    if let Some(active) = active {
        let runs_in_segment = if relocated.is_some() {
            state.index.moved_runs(id)
        } else {
            state.index.runs(id)
        };
        let index = runs_in_segment.partition_point(|run| run.until <= from);
        let remaining = runs_in_segment[index..].iter().take(RUNS_MAX);
        return Ok(RecordReadPlan::Active {
            active: active.clone(),
            runs: remaining.copied().collect(),
            bound,
        });
    }
    let locator = RecordLocator::new(state, id, number).ok_or_else(unknown)?;
    Ok(RecordReadPlan::Sealed { locator, bound })
}

/// Collects records from the in-memory tail, up to `limit`.
fn read_tail(slices: &[TailSlice], limit: LogReadLimit) -> Vec<LogStreamRecord> {
    let mut records = Vec::with_capacity(
        slices
            .iter()
            .map(|s| s.until.0 - s.from.0)
            .sum::<u64>()
            .min(limit.records as u64) as usize,
    );
    let mut bytes = 0;
    for (seq, payload) in slices.iter().flat_map(TailSlice::records) {
        if !records.is_empty() && bytes + payload.len() > limit.bytes {
            break;
        }
        bytes += payload.len();
        records.push(LogStreamRecord { seq, payload });
    }
    records
}
