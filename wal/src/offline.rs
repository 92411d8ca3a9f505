//! Read-only access to a log's segments without opening the log.

pub(crate) mod dump;
mod fragments;
pub(crate) mod inspect;
pub(crate) mod repair;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, FileAccessMode};
use crate::error::LogOpenError;
use crate::format::SegmentHeaderStatus;
use crate::format::file_name::LogFileName;
use crate::format::table::SegmentTable;
use crate::offline::fragments::SegmentTruncations;
use crate::recover::listing::LogDirListing;
use crate::segment::{SegmentPreamble, read_preamble};

/// Lists the files of an existing log.
pub(crate) fn list_log_files(disk: &dyn Disk, dir: &Path) -> Result<LogDirListing, LogOpenError> {
    match LogDirListing::read(disk, dir) {
        Err(LogOpenError::Io { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
            Err(LogOpenError::Missing {
                dir: dir.to_owned(),
            })
        }
        listing => listing,
    }
}

/// A segment opened without opening the log.
pub(crate) struct OfflineSegment {
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) preamble: SegmentPreamble,
}

/// Opens a segment and reads its header and table. Returns `None` if a running log has reclaimed it
/// since the directory was listed.
pub(crate) fn open_segment(
    disk: &dyn Disk,
    dir: &Path,
    number: u64,
) -> Result<Option<OfflineSegment>, LogOpenError> {
    let path = LogFileName::Live(number).path(dir);
    let file = match disk.open(&path, FileAccessMode::Read) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(LogOpenError::io(&path))?,
    };
    let preamble = read_preamble(file.as_ref()).map_err(LogOpenError::io(path))?;
    Ok(Some(OfflineSegment { file, preamble }))
}

/// Iterates over a log's segments, oldest first. Each is opened once. Its successor is opened
/// before it is read, because the successor records how it ended.
pub(crate) struct OfflineSegmentIter<'a> {
    disk: &'a dyn Disk,
    dir: &'a Path,
    numbers: VecDeque<u64>,
    /// The first segment of `numbers`, if it is already open.
    next: Option<OfflineSegment>,
}

/// A segment, and what its successor records about it.
pub(crate) struct OfflineSegmentEntry {
    pub(crate) number: u64,
    /// `None` if the segment no longer exists.
    pub(crate) opened: Option<OfflineSegment>,
    /// The end offset, according to the next segment's header.
    pub(crate) known_end: Option<u32>,
    pub(crate) truncations: SegmentTruncations,
}

impl<'a> OfflineSegmentIter<'a> {
    pub(crate) fn new(disk: &'a dyn Disk, dir: &'a Path, listing: &LogDirListing) -> Self {
        Self {
            disk,
            dir,
            numbers: listing.live.keys().copied().collect(),
            next: None,
        }
    }

    /// Advances to the next segment.
    pub(crate) fn advance(&mut self) -> Result<Option<OfflineSegmentEntry>, LogOpenError> {
        let Some(number) = self.numbers.pop_front() else {
            return Ok(None);
        };
        let opened = match self.next.take() {
            Some(opened) => Some(opened),
            None => open_segment(self.disk, self.dir, number)?,
        };
        if let Some(next) = self.numbers.front() {
            self.next = open_segment(self.disk, self.dir, *next)?;
        }
        let next_preamble = self.next.as_ref().map(|next| &next.preamble);
        let known_end = next_preamble.and_then(|next| match next.header_status {
            SegmentHeaderStatus::Valid(header) if header.previous == number => {
                Some(header.previous_end)
            }
            _ => None,
        });
        Ok(Some(OfflineSegmentEntry {
            number,
            opened,
            known_end,
            truncations: next_preamble.map_or_default(SegmentTruncations::from_successor),
        }))
    }

    /// Returns whether the most recently returned segment is the last one.
    pub(crate) fn is_last(&self) -> bool {
        self.numbers.is_empty()
    }

    /// Returns the table of the segment after the most recently returned one.
    pub(crate) fn next_table(&self) -> Option<&SegmentTable> {
        self.next.as_ref()?.preamble.table.as_ref()
    }
}
