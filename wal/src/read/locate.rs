//! Locates and opens the segment that holds a record.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::disk::FileAccessMode;
use crate::error::LogReadError;
use crate::format::SegmentHeaderStatus;
use crate::format::file_name::LogFileName;
use crate::segment::index::SegmentIndex;
use crate::segment::{SealedSegment, SegmentPin, read_preamble};
use crate::shared::SharedLogState;
use crate::shared::cache::StreamFloors;
use crate::shared::state::LogMemoryState;
use crate::{Seq, StreamId};

/// Why a segment could not be read.
#[derive(Debug)]
pub(crate) enum SegmentAccessError {
    /// The segment was recycled concurrently; the caller should retry.
    Recycled,
    /// The header or table is damaged.
    Damaged,
    Io(PathBuf, io::Error),
}

impl SegmentAccessError {
    pub(crate) fn io(path: PathBuf) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Io(path, error)
    }
}

/// The in-memory information for locating a stream's records before any file is opened.
#[derive(Clone, Debug)]
pub(crate) struct RecordLocator {
    pub(crate) stream: StreamId,
    /// Segment numbers, oldest first. The last is the active segment.
    pub(crate) segments: Vec<u64>,
    /// The last segment in which the stream's next sequence number moved backward.
    pub(crate) rewound_in: u64,
    /// The stream's lowest next sequence number in the active segment.
    pub(crate) lowest_next: Seq,
    /// The segment to which the requested records were relocated, if any.
    pub(crate) moved_to: Option<u64>,
}

impl RecordLocator {
    pub(crate) fn new(
        state: &LogMemoryState,
        stream: StreamId,
        moved_to: Option<u64>,
    ) -> Option<Self> {
        let entry = state.streams.get(&stream)?;
        Some(Self {
            stream,
            segments: state.live.keys().copied().collect(),
            rewound_in: entry.durable.rewound_in,
            lowest_next: entry.durable.lowest_next,
            moved_to,
        })
    }

    /// Returns the segment that holds the live copy of a record.
    ///
    /// Each segment has a floor: the lowest next sequence number that the stream had in it. The
    /// record is in the newest segment whose floor does not exceed its sequence number. Without
    /// rewinds, floors only increase, so the segments after the last rewind are binary-searched.
    pub(crate) fn find_segment(
        &self,
        shared: &SharedLogState,
        seq: Seq,
    ) -> Result<Option<u64>, SegmentAccessError> {
        let Some((active, sealed)) = self.segments.split_last() else {
            return Ok(None);
        };
        if self.lowest_next <= seq {
            return Ok(Some(*active));
        }
        let first_monotonic = sealed.partition_point(|number| *number <= self.rewound_in);
        let (mut low, mut high) = (first_monotonic, sealed.len());
        while low < high {
            let middle = low + (high - low) / 2;
            if self.floor(shared, middle)?.is_none_or(|floor| floor <= seq) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        if low > first_monotonic {
            return Ok(Some(sealed[low - 1]));
        }
        for index in (0..first_monotonic).rev() {
            if self.floor(shared, index)?.is_none_or(|floor| floor <= seq) {
                return Ok(Some(sealed[index]));
            }
        }
        Ok(None)
    }

    /// Returns the sequence number from which later segments supersede the records of segment
    /// `number`.
    pub(crate) fn bound(
        &self,
        shared: &SharedLogState,
        number: u64,
    ) -> Result<Seq, SegmentAccessError> {
        let mut bound = if self.rewound_in > number {
            self.lowest_next
        } else {
            Seq(u64::MAX)
        };
        let Some((_, sealed)) = self.segments.split_last() else {
            return Ok(bound);
        };
        let start_index = sealed.partition_point(|other| *other <= number);
        let end_index = sealed.partition_point(|other| *other <= self.rewound_in);
        for index in start_index..end_index.max(start_index) {
            let floor = match self.floor(shared, index) {
                // The table with the floor is damaged, so fall back to the segment's own contents.
                Err(SegmentAccessError::Damaged) => self.lowest_in(shared, self.segments[index]),
                floor => floor?,
            };
            bound = floor.map_or(bound, |floor| bound.min(floor));
        }
        let missing_floors = (start_index..self.segments.len())
            .filter_map(|index| self.floor_of_missing_predecessor(shared, index));
        Ok(missing_floors.fold(bound, Seq::min))
    }

    /// Returns the lowest sequence number that a sealed segment holds or truncates to.
    fn lowest_in(&self, shared: &SharedLogState, number: u64) -> Option<Seq> {
        let sealed = get_sealed(shared, number).ok()?;
        let runs = sealed.index.runs(self.stream).iter();
        let firsts = runs.map(|run| run.first);
        firsts.chain(sealed.index.truncation(self.stream)).min()
    }

    /// Returns the floor of a missing segment directly before the one at the given index. Older
    /// records from there on were truncated.
    pub(crate) fn floor_of_missing_predecessor(
        &self,
        shared: &SharedLogState,
        index: usize,
    ) -> Option<Seq> {
        let (predecessor, next) = (
            *self.segments.get(index.checked_sub(1)?)?,
            self.segments[index],
        );
        if next == predecessor + 1 {
            return None;
        }
        let (previous, floors) = read_predecessor_floors(shared, next).ok()?;
        let position = floors.binary_search_by_key(&self.stream, |(stream, _)| *stream);
        position
            .ok()
            .filter(|_| previous != predecessor)
            .map(|index| floors[index].1)
    }

    /// Returns the end of the stream's records in segment `number` and earlier, which is where the
    /// next segment's records start.
    pub(crate) fn end_in(&self, shared: &SharedLogState, number: u64) -> Option<Seq> {
        let successor = self.segments.partition_point(|other| *other <= number);
        if successor + 1 >= self.segments.len() {
            return Some(self.lowest_next);
        }
        if let Ok(floor) = self.floor(shared, successor) {
            return floor;
        }
        Some(self.first_readable(shared, successor, Seq::ZERO))
    }

    /// Returns the first readable record at or after `from`, searching from the given segment index
    /// on. A fallback for when the relevant tables are damaged.
    pub(crate) fn first_readable(
        &self,
        shared: &SharedLogState,
        successor: usize,
        from: Seq,
    ) -> Seq {
        let sealed_count = self.segments.len().saturating_sub(1);
        let mut truncated_at = self.floor_of_missing_predecessor(shared, sealed_count);
        let firsts = (successor..sealed_count).rev().filter_map(|index| {
            let entry = get_sealed(shared, self.segments[index]).ok();
            let mut runs = entry
                .iter()
                .flat_map(|segment| segment.index.runs(self.stream));
            let first = runs.find(|run| run.until > from);
            let first = first.map(|run| run.first.max(from));
            let live =
                first.filter(|first| truncated_at.is_none_or(|truncated_at| *first < truncated_at));
            let segment_truncation =
                entry.and_then(|segment| segment.index.truncation(self.stream));
            truncated_at = [
                truncated_at,
                segment_truncation,
                self.floor_of_missing_predecessor(shared, index),
            ]
            .into_iter()
            .flatten()
            .min();
            live
        });
        firsts
            .min()
            .unwrap_or(self.lowest_next)
            .min(self.lowest_next.max(from))
    }

    /// Returns the stream's lowest next sequence number in a sealed segment, or `None` if the
    /// stream did not exist yet.
    fn floor(
        &self,
        shared: &SharedLogState,
        index: usize,
    ) -> Result<Option<Seq>, SegmentAccessError> {
        let floors = floors(shared, self.segments[index], self.segments[index + 1])?;
        let position = floors.binary_search_by_key(&self.stream, |(stream, _)| *stream);
        Ok(position.ok().map(|index| floors[index].1))
    }
}

/// Returns a segment's floors, read from the next segment's table.
fn floors(
    shared: &SharedLogState,
    number: u64,
    next: u64,
) -> Result<Arc<StreamFloors>, SegmentAccessError> {
    if let Some(floors) = shared.caches.floors(number) {
        return Ok(floors);
    }
    match read_predecessor_floors(shared, next)? {
        (previous, floors) if previous == number => Ok(floors),
        // The table describes a different segment, whose file is missing.
        _ => Err(SegmentAccessError::Damaged),
    }
}

/// Returns the number and floors of the segment before `next`.
fn read_predecessor_floors(
    shared: &SharedLogState,
    next: u64,
) -> Result<(u64, Arc<StreamFloors>), SegmentAccessError> {
    let _pin = pin(shared, next)?;
    let path = LogFileName::Live(next).path(&shared.dir);
    let file = shared
        .disk
        .open(&path, FileAccessMode::Read)
        .map_err(SegmentAccessError::io(path.clone()))?;
    let preamble = read_preamble(file.as_ref()).map_err(SegmentAccessError::io(path))?;
    let (SegmentHeaderStatus::Valid(header), Some(table)) =
        (preamble.header_status, preamble.table)
    else {
        return Err(SegmentAccessError::Damaged);
    };
    let floors: StreamFloors = table
        .streams
        .iter()
        .map(|(id, entry)| (*id, entry.lowest_next))
        .collect();
    let floors = Arc::new(floors);
    shared.caches.insert_floors(header.previous, &floors);
    Ok((header.previous, floors))
}

fn pin(shared: &SharedLogState, number: u64) -> Result<Arc<SegmentPin>, SegmentAccessError> {
    shared
        .state()
        .live
        .get(&number)
        .cloned()
        .ok_or(SegmentAccessError::Recycled)
}

/// Opens a sealed segment, indexing it unless it is cached.
pub(crate) fn get_sealed(
    shared: &SharedLogState,
    number: u64,
) -> Result<Arc<SealedSegment>, SegmentAccessError> {
    match shared.caches.sealed(number) {
        Some(sealed) => Ok(sealed),
        None => open_sealed(shared, number, true),
    }
}

/// Reopens a sealed segment that does not match its index. Scans the whole file and ignores any
/// cached or saved index.
pub(crate) fn reindex_sealed(
    shared: &SharedLogState,
    number: u64,
) -> Result<Arc<SealedSegment>, SegmentAccessError> {
    shared.indexes.remove(number);
    open_sealed(shared, number, false)
}

fn open_sealed(
    shared: &SharedLogState,
    number: u64,
    saved: bool,
) -> Result<Arc<SealedSegment>, SegmentAccessError> {
    let (pin, next) = {
        let state = shared.state();
        let pin = state
            .live
            .get(&number)
            .cloned()
            .ok_or(SegmentAccessError::Recycled)?;
        let next = state.live.range(number + 1..).next().map(|(next, _)| *next);
        (pin, next)
    };
    let (known_end, table_is_intact) = match next {
        Some(next) => end_from_successor(shared, number, next)?,
        None => (None, false),
    };
    let path = LogFileName::Live(number).path(&shared.dir);
    let file = shared
        .disk
        .open(&path, FileAccessMode::Read)
        .map_err(SegmentAccessError::io(path.clone()))?;
    let preamble = read_preamble(file.as_ref()).map_err(SegmentAccessError::io(path.clone()))?;
    let SegmentHeaderStatus::Valid(header) = preamble.header_status else {
        return Err(SegmentAccessError::Damaged);
    };
    // A saved index does not record truncations. If no table does either, the segment must be
    // scanned.
    let end_of_saved = known_end.filter(|_| saved && table_is_intact);
    let saved = end_of_saved.and_then(|end| shared.indexes.load(&header, end));
    let is_saved = saved.is_some();
    let index = match saved {
        Some(index) => index,
        None => SegmentIndex::build(file.as_ref(), &header, known_end)
            .map_err(SegmentAccessError::io(path))?,
    };
    let index = Arc::new(index);
    if let Some(end) = end_of_saved
        && !is_saved
        && index.damage.is_empty()
    {
        shared.indexes.enqueue(&header, end, Arc::clone(&index));
        shared.pool.wake();
    }
    for (at, end) in &index.damage {
        // I6: reported once, when it is first found.
        if shared.record_damage(number, u64::from(*at)) {
            tracing::error!(
                segment = number,
                offset = at,
                bytes = end - at,
                "found damage in the log"
            );
        }
    }
    let sealed = Arc::new(SealedSegment {
        header,
        file,
        index,
        pin,
    });
    shared.caches.insert_sealed(&sealed);
    Ok(sealed)
}

/// Returns a segment's end offset according to the next segment's header, and whether that
/// segment's table is readable.
fn end_from_successor(
    shared: &SharedLogState,
    number: u64,
    next: u64,
) -> Result<(Option<u32>, bool), SegmentAccessError> {
    let path = LogFileName::Live(next).path(&shared.dir);
    let _pin = pin(shared, next)?;
    let file = shared
        .disk
        .open(&path, FileAccessMode::Read)
        .map_err(SegmentAccessError::io(path.clone()))?;
    let preamble = read_preamble(file.as_ref()).map_err(SegmentAccessError::io(path))?;
    let end = match preamble.header_status {
        SegmentHeaderStatus::Valid(header) if header.previous == number => {
            Some(header.previous_end)
        }
        _ => None,
    };
    Ok((end, preamble.table.is_some()))
}

impl From<SegmentAccessError> for LogReadError {
    fn from(error: SegmentAccessError) -> Self {
        match error {
            SegmentAccessError::Io(path, source) => Self::Io { path, source },
            SegmentAccessError::Recycled | SegmentAccessError::Damaged => Self::Io {
                path: PathBuf::new(),
                source: io::ErrorKind::InvalidData.into(),
            },
        }
    }
}
