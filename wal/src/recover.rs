//! Crash recovery: determines the state at the end of the log, and detects torn tails and damage.

pub(crate) mod damage;
pub(crate) mod listing;
pub(crate) mod replay;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, FileAccessMode};
use crate::error::LogOpenError;
use crate::format::file_name::LogFileName;
use crate::format::table::SegmentTable;
use crate::format::{PAGE_BYTES, SegmentHeader, SegmentHeaderStatus, TABLE_OFFSET, VERSION};
use crate::recover::damage::{DamagedSegmentPart, LogDamage};
use crate::recover::listing::LogDirListing;
use crate::recover::replay::LogReplay;
use crate::segment::index::SegmentIndex;
use crate::segment::{SegmentPreamble, read_preamble};

/// Number of bytes rewritten per write during tail repair.
const REWRITE_CHUNK_BYTES: u32 = 1 << 20;

/// The result of the recovery performed when a log is opened.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LogRecoveryReport {
    /// Number of segments found.
    pub segments: usize,
    /// Whether the log had been closed cleanly.
    pub clean: bool,
    /// Size of the truncated torn tail, in bytes.
    pub torn_bytes: u64,
    /// Damage found (I6). Only the newest segment is read; [`verify`](crate::verify) reads all of
    /// them.
    pub damage: Vec<LogDamage>,
}

/// The recovered state at the end of a log.
#[derive(Debug)]
pub(crate) struct RecoveredLog {
    pub(crate) table: SegmentTable,
    pub(crate) report: LogRecoveryReport,
    /// The newest segment, if its header is readable.
    pub(crate) last: Option<RecoveredSegment>,
    pub(crate) next_frame: u64,
}

/// The recovered newest segment.
#[derive(Debug)]
pub(crate) struct RecoveredSegment {
    pub(crate) header: SegmentHeader,
    pub(crate) path: PathBuf,
    /// Offset just past the last valid frame.
    pub(crate) end: u32,
    /// End of the frames in the torn tail.
    pub(crate) dirty_end: u32,
    /// Offset from which frames are not known to be synced.
    pub(crate) unsynced: u32,
    pub(crate) index: SegmentIndex,
    /// Offset and length of the damage, if one of the two header copies is damaged.
    pub(crate) header_mismatch: Option<(u64, u64)>,
}

/// A segment opened for replay.
struct ReplaySegment {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    preamble: SegmentPreamble,
}

fn open(disk: &dyn Disk, dir: &Path, number: u64) -> Result<ReplaySegment, LogOpenError> {
    let path = LogFileName::Live(number).path(dir);
    let file = disk
        .open(&path, FileAccessMode::Read)
        .map_err(LogOpenError::io(&path))?;
    let preamble = read_preamble(file.as_ref()).map_err(LogOpenError::io(&path))?;
    if let SegmentHeaderStatus::NewerVersion(found) = preamble.header_status {
        return Err(LogOpenError::NewerFormat {
            dir: dir.to_owned(),
            found,
            supported: VERSION as u16,
        });
    }
    Ok(ReplaySegment {
        file,
        path,
        preamble,
    })
}

/// Recovers the end of the log. Reads only the newest segment, and earlier ones only as far back as
/// needed to find an intact table.
pub(crate) fn recover(
    disk: &dyn Disk,
    dir: &Path,
    listing: &LogDirListing,
) -> Result<RecoveredLog, LogOpenError> {
    let mut replay = LogReplay::new();
    let mut report = LogRecoveryReport {
        segments: listing.live.len(),
        ..LogRecoveryReport::default()
    };
    let (chain, has_table) = segments_to_replay(disk, dir, listing, &mut replay)?;
    report.clean = chain.is_empty();
    let mut last = None;
    for index in (0..chain.len()).rev() {
        let (number, opened) = &chain[index];
        replay.table.begin_segment();
        let SegmentHeaderStatus::Valid(header) = opened.preamble.header_status else {
            replay.record_damage(
                *number,
                (0, listing.live[number]),
                DamagedSegmentPart::Header,
                Vec::new(),
            );
            last = None;
            continue;
        };
        let is_oldest = index + 1 == chain.len();
        if is_oldest {
            replay.next_frame = header.first_frame;
        }
        if !(is_oldest && has_table) {
            let extent = (TABLE_OFFSET as u64, u64::from(header.table_bytes));
            replay.record_damage(*number, extent, DamagedSegmentPart::Table, Vec::new());
        }
        // The second-newest segment is always retained in case the newest table is damaged.
        if index == 0 && header.previous != 0 && !listing.live.contains_key(&header.previous) {
            replay.record_damage(
                header.previous,
                (0, 0),
                DamagedSegmentPart::File,
                Vec::new(),
            );
        }
        let known_end = known_end(&chain, index);
        let replayed = replay
            .replay_segment(opened.file.as_ref(), &header, known_end, index == 0)
            .map_err(LogOpenError::io(&opened.path))?;
        if index == 0 {
            replay.check_size(&header, listing.live[number], &replayed);
            report.clean = replayed.closed;
            report.torn_bytes = replayed.torn_bytes;
            last = Some(RecoveredSegment {
                header,
                path: opened.path.clone(),
                end: replayed.end,
                dirty_end: replayed.dirty_end,
                unsynced: replayed.unsynced,
                index: replayed.index,
                header_mismatch: opened.preamble.header_mismatch,
            });
        }
    }
    report.damage = replay.damage;
    Ok(RecoveredLog {
        table: replay.table,
        report,
        last,
        next_frame: replay.next_frame,
    })
}

/// Returns where a segment ends, according to the header of the next one.
fn known_end(chain: &[(u64, ReplaySegment)], index: usize) -> Option<u32> {
    match chain[index.checked_sub(1)?].1.preamble.header_status {
        SegmentHeaderStatus::Valid(next) if next.previous == chain[index].0 => {
            Some(next.previous_end)
        }
        _ => None,
    }
}

/// Returns the segments to replay, newest first, back to the first one with an intact table, which
/// initializes `replay`. Also returns whether such a table was found.
fn segments_to_replay(
    disk: &dyn Disk,
    dir: &Path,
    listing: &LogDirListing,
    replay: &mut LogReplay,
) -> Result<(Vec<(u64, ReplaySegment)>, bool), LogOpenError> {
    let mut chain = Vec::new();
    for number in listing.live.keys().rev() {
        let mut opened = open(disk, dir, *number)?;
        let table = opened.preamble.table.take();
        chain.push((*number, opened));
        if let Some(table) = table {
            replay.table = table;
            return Ok((chain, true));
        }
    }
    Ok((chain, false))
}

impl RecoveredSegment {
    /// Prepares the segment for appending: truncates a torn tail and syncs any data that may be
    /// unsynced.
    ///
    /// It is idempotent and therefore safe to repeat after a crash: it only erases frames that are
    /// discarded anyway and rewrites existing bytes.
    pub(crate) fn repair_tail(&self, disk: &dyn Disk) -> std::io::Result<Arc<dyn DiskFile>> {
        let file = disk.open(&self.path, FileAccessMode::Write)?;
        // A failed sync may have left unwritten pages marked clean. Rewrite them so that this sync
        // covers them.
        let mut bytes = vec![0; (self.end - self.unsynced).min(REWRITE_CHUNK_BYTES) as usize];
        let mut offset = self.unsynced;
        while offset < self.end {
            let chunk_len = (self.end - offset).min(REWRITE_CHUNK_BYTES);
            let read = file.read_at(&mut bytes[..chunk_len as usize], u64::from(offset))?;
            if read == 0 {
                break;
            }
            file.write_at(&bytes[..read], u64::from(offset))?;
            offset += read as u32;
        }
        let zeros = vec![0; 64 << 10];
        let mut offset = self.end;
        let dirty_end = self.dirty_end.max(
            self.end
                .next_multiple_of(PAGE_BYTES)
                .min(self.header.capacity),
        );
        while offset < dirty_end {
            let chunk_len = (dirty_end - offset).min(zeros.len() as u32);
            file.write_at(&zeros[..chunk_len as usize], u64::from(offset))?;
            offset += chunk_len;
        }
        file.sync_data()?;
        Ok(file)
    }
}
