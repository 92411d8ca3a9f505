//! Segment files: how they are started and read.

pub(crate) mod eraser;
pub(crate) mod index;
pub(crate) mod scan;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, FileAccessMode, read_skipping_bad_pages};
use crate::format::file_name::LogFileName;
use crate::format::table::SegmentTable;
use crate::format::{
    BACKUP_HEADER_OFFSET, HEADER_BYTES, PAGE_BYTES, SegmentHeader, SegmentHeaderStatus,
    TABLE_OFFSET, VERSION,
};
use crate::segment::index::SegmentIndex;

/// In preallocated but unwritten space, zeros are written ahead up to the next multiple of this
/// size.
const ZERO_AHEAD_BYTES: u32 = 256 << 10;

/// A zeroed or recycled file that is ready to become a segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SpareFile {
    pub(crate) path: PathBuf,
    pub(crate) capacity: u32,
    /// See [`ActiveSegment::used`].
    pub(crate) used: u32,
}

impl SpareFile {
    /// Describes a recycled file, which has been written in full before.
    pub(crate) fn recycled(path: PathBuf, capacity: u32) -> Self {
        Self {
            path,
            capacity,
            used: capacity,
        }
    }
}

/// Held by every reader of a segment to prevent its file from being recycled or deleted.
#[derive(Debug)]
pub(crate) struct SegmentPin {
    /// Size of the file.
    pub(crate) bytes: u64,
}

/// The segment that is being written.
#[derive(Clone, Debug)]
pub(crate) struct ActiveSegment {
    pub(crate) header: SegmentHeader,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) pin: Arc<SegmentPin>,
    /// Offset of the next frame.
    pub(crate) end: u32,
    /// Length of the prefix that has ever been written, if only with zeros. The rest is only
    /// preallocated, and the first sync of a write there is slower because it must also persist the
    /// file system's extent metadata.
    pub(crate) used: u32,
}

impl ActiveSegment {
    /// Returns the offset at which the next group starts.
    pub(crate) fn next_page(&self) -> u32 {
        self.end
            .next_multiple_of(PAGE_BYTES)
            .min(self.header.capacity)
    }

    /// Returns the offset to which a group of `bytes` that ends at `end` is zero-padded.
    ///
    /// Padding extends to the end of the page, because a fully written page need not be read first.
    /// In preallocated space it extends well beyond that, so that not every group pays for a slower
    /// sync.
    pub(crate) fn padded_end(&mut self, end: u32, bytes: usize) -> u32 {
        let capacity = self.header.capacity;
        let alignment = if end > self.used && bytes <= ZERO_AHEAD_BYTES as usize / 2 {
            ZERO_AHEAD_BYTES
        } else {
            PAGE_BYTES
        };
        let padded = end.next_multiple_of(alignment).min(capacity);
        self.used = self.used.max(padded);
        padded
    }

    /// Returns the space left for frames.
    pub(crate) fn remaining_bytes(&self) -> usize {
        (self.header.capacity - self.end) as usize
    }
}

/// A sealed segment, opened for reading.
#[derive(Debug)]
pub(crate) struct SealedSegment {
    pub(crate) header: SegmentHeader,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) index: Arc<SegmentIndex>,
    /// Keeps the file from being recycled.
    #[expect(dead_code, reason = "held only for its reference count")]
    pub(crate) pin: Arc<SegmentPin>,
}

/// A segment's header and table, to the extent that they are readable.
#[derive(Debug)]
pub(crate) struct SegmentPreamble {
    pub(crate) header_status: SegmentHeaderStatus,
    pub(crate) table: Option<SegmentTable>,
    /// Offset and length of the damage, if one of the two header copies is damaged.
    pub(crate) header_mismatch: Option<(u64, u64)>,
}

/// Reads a segment's header and table.
pub(crate) fn read_preamble(file: &dyn DiskFile) -> io::Result<SegmentPreamble> {
    let mut file_start = vec![0; BACKUP_HEADER_OFFSET + HEADER_BYTES];
    let read = read_skipping_bad_pages(file, &mut file_start, 0, |_, _| {})?;
    file_start.truncate(read);
    let header_status = SegmentHeader::find(&file_start);
    let SegmentHeaderStatus::Valid(header) = header_status else {
        return Ok(SegmentPreamble {
            header_status,
            table: None,
            header_mismatch: None,
        });
    };
    let header_mismatch = header.mismatched_range(&file_start);
    let mut bytes = vec![0; header.table_bytes as usize];
    // Treat a completely unreadable table as damaged.
    let read =
        read_skipping_bad_pages(file, &mut bytes, TABLE_OFFSET as u64, |_, _| {}).unwrap_or(0);
    let is_intact = read == bytes.len() && header.seed().checksum(&bytes) == header.table_checksum;
    let table = if is_intact {
        SegmentTable::decode(header.version, &bytes)
    } else {
        None
    };
    Ok(SegmentPreamble {
        header_status,
        table,
        header_mismatch,
    })
}

/// The position of a new segment in the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewSegmentPosition {
    pub(crate) number: u64,
    pub(crate) previous: u64,
    pub(crate) previous_end: u32,
    pub(crate) first_frame: u64,
}

/// Turns a zero-filled or recycled file into the next segment. The header and table are made
/// durable before the file is renamed.
pub(crate) fn activate(
    disk: &dyn Disk,
    dir: &Path,
    spare: &SpareFile,
    position: NewSegmentPosition,
    table: &[u8],
) -> io::Result<ActiveSegment> {
    let capacity = spare.capacity;
    let file = disk.open(&spare.path, FileAccessMode::Write)?;
    let mut header = SegmentHeader {
        version: VERSION,
        number: position.number,
        salt: disk.entropy(),
        capacity,
        table_bytes: table.len() as u32,
        table_checksum: 0,
        previous_end: position.previous_end,
        previous: position.previous,
        first_frame: position.first_frame,
    };
    header.table_checksum = header.seed().checksum(table);
    let encoded = header.encode();
    // Write the whole page that will hold the first frame, so that no page has to be read back in.
    let mut preamble = vec![
        0;
        header
            .frames_offset()
            .next_multiple_of(PAGE_BYTES)
            .min(capacity) as usize
    ];
    preamble[..HEADER_BYTES].copy_from_slice(&encoded);
    preamble[BACKUP_HEADER_OFFSET..BACKUP_HEADER_OFFSET + HEADER_BYTES].copy_from_slice(&encoded);
    preamble[TABLE_OFFSET..TABLE_OFFSET + table.len()].copy_from_slice(table);
    file.write_at(&preamble, 0)?;
    file.sync_data()?;
    let path = LogFileName::Live(header.number).path(dir);
    disk.rename(&spare.path, &path)?;
    disk.sync_dir(dir)?;
    let pin = Arc::new(SegmentPin {
        bytes: u64::from(capacity),
    });
    Ok(ActiveSegment {
        header,
        file,
        pin,
        end: header.frames_offset(),
        used: spare.used.max(preamble.len() as u32),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::NativeDisk;

    fn active_segment(used: u32) -> ActiveSegment {
        let dir = tempfile::tempdir().expect("failed to create a temporary directory");
        let path = dir.path().join("spare");
        std::fs::write(&path, []).expect("failed to create the spare file");
        let spare = SpareFile {
            path,
            capacity: 1 << 20,
            used,
        };
        let position = NewSegmentPosition {
            number: 1,
            previous: 0,
            previous_end: 0,
            first_frame: 0,
        };
        activate(&NativeDisk, dir.path(), &spare, position, &[])
            .expect("failed to activate the segment")
    }

    #[test]
    fn zeros_are_written_ahead_in_preallocated_space() {
        const KIB: u32 = 1 << 10;
        let mut recycled = active_segment(1 << 20);
        assert_eq!(recycled.padded_end(17 * KIB, 1024), 20 * KIB);

        let mut preallocated = active_segment(0);
        assert_eq!(preallocated.padded_end(17 * KIB, 1024), 256 * KIB);
        assert_eq!(
            preallocated.padded_end(21 * KIB, 1024),
            24 * KIB,
            "already padded"
        );
        assert_eq!(preallocated.padded_end(257 * KIB, 1024), 512 * KIB);
        let large = 200 << 10;
        assert_eq!(
            preallocated.padded_end(601 * KIB, large),
            604 * KIB,
            "a large group is padded only to the end of its page"
        );
        assert_eq!(preallocated.padded_end(1023 * KIB, 1024), 1024 * KIB);
    }
}
