//! Erases the sealed segments of a directory, whether or not a log is open on it.

pub(crate) mod rewrite;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;
use std::{io, thread};

use crate::disk::{Disk, FileAccessMode};
use crate::error::ErasureError;
use crate::format::SegmentHeaderStatus;
use crate::format::file_name::LogFileName;
use crate::format::table::SegmentTable;
use crate::segment::read_preamble;
use rewrite::{SealedFile, UnerasedRecords};

/// The copy that is being written. No spare file has this number.
const COPY: LogFileName = LogFileName::Filling(0);

/// Whatever else changes the segment files.
pub trait SegmentOwner {
    /// Fails if no further segment may be erased now.
    fn check(&self) -> Result<(), ErasureError>;

    /// Calls `rename`, unless the segment has been removed. It must not be removed meanwhile.
    fn replace(&self, number: u64, rename: &dyn Fn() -> io::Result<()>) -> io::Result<()>;
}

/// Erases sealed segments. It reads one again only after more of its records were trimmed.
#[derive(Debug, Default)]
pub struct SegmentEraser {
    unerased: BTreeMap<u64, UnerasedRecords>,
}

impl SegmentEraser {
    /// Erases the records that had been trimmed when the last of `segments` began. The segments must
    /// be durable, and in ascending order. Blocks, and pauses for as long as it works.
    ///
    /// # Durability
    /// After a crash, each segment is either as it was or erased.
    pub fn run(
        &mut self,
        disk: &dyn Disk,
        dir: &Path,
        segments: &[u64],
        owner: &dyn SegmentOwner,
    ) -> Result<(), ErasureError> {
        let Some(&newest) = segments.last() else {
            return Ok(());
        };
        let file = disk.open(&LogFileName::Live(newest).path(dir), FileAccessMode::Read)?;
        let table = read_preamble(file.as_ref())?
            .table
            .ok_or(ErasureError::Damaged(newest))?;
        drop(file);
        // It exists only after a crash.
        drop(disk.remove(&COPY.path(dir)));
        self.unerased
            .retain(|number, _| segments.binary_search(number).is_ok());

        let mut result = Ok(());
        for &[number, next] in segments.array_windows() {
            if self
                .unerased
                .get(&number)
                .is_some_and(|records| records.are_live(&table))
            {
                continue;
            }
            owner.check()?;

            let started = Instant::now();
            let erased = open(disk, dir, number, next)
                .and_then(|segment| erase(disk, dir, &segment, &table, owner));
            match erased {
                Ok(records) if records.are_live(&table) => {
                    self.unerased.insert(number, records);
                }
                Ok(_) => result = Err(ErasureError::Compressed(number)),
                // It has been reclaimed.
                Err(ErasureError::Io(error)) if error.kind() == io::ErrorKind::NotFound => {}
                // I13: one segment does not keep the others from being erased.
                Err(error) => result = Err(error),
            }
            thread::sleep(started.elapsed());
        }
        result
    }

    /// Has a segment read again, because its file was replaced by another replica's.
    pub fn forget(&mut self, number: u64) {
        self.unerased.remove(&number);
    }
}

fn open(disk: &dyn Disk, dir: &Path, number: u64, next: u64) -> Result<SealedFile, ErasureError> {
    let read_header = |number| {
        let file = disk.open(&LogFileName::Live(number).path(dir), FileAccessMode::Read)?;
        match read_preamble(file.as_ref())?.header_status {
            SegmentHeaderStatus::Valid(header) if header.number == number => Ok((file, header)),
            _ => Err(ErasureError::Damaged(number)),
        }
    };

    let (file, header) = read_header(number)?;
    let (_, successor) = read_header(next)?;
    if successor.previous != number || successor.previous_end < header.frames_offset() {
        return Err(ErasureError::Damaged(number));
    }
    Ok(SealedFile {
        file,
        header,
        end: successor.previous_end,
    })
}

fn erase(
    disk: &dyn Disk,
    dir: &Path,
    segment: &SealedFile,
    table: &SegmentTable,
    owner: &dyn SegmentOwner,
) -> Result<UnerasedRecords, ErasureError> {
    if let Some(records) = segment.records_if_erased(table)? {
        return Ok(records);
    }
    // I8: the copy must leave space for the writer's next segment.
    if disk.space(dir)?.available_bytes < 2 * u64::from(segment.header.capacity) {
        return Err(io::Error::from(io::ErrorKind::StorageFull).into());
    }

    let number = segment.header.number;
    let path = COPY.path(dir);
    let copy = disk.open(&path, FileAccessMode::Fill)?;
    let result = segment
        .write_erased(table, copy.as_ref())
        .and_then(|records| {
            owner.replace(number, &|| {
                disk.rename(&path, &LogFileName::Live(number).path(dir))?;
                disk.sync_dir(dir)
            })?;
            Ok(records)
        });

    // It is gone if it has replaced the segment.
    drop(disk.remove(&path));
    result
}
