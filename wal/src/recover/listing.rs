//! Lists the files in a log directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::disk::{Disk, DiskDirEntry};
use crate::error::LogOpenError;
use crate::format::file_name::LogFileName;

/// The files in a log directory, by role.
#[derive(Debug, Default)]
pub(crate) struct LogDirListing {
    /// Segment file sizes, by segment number.
    pub(crate) live: BTreeMap<u64, u64>,
    pub(crate) spares: Vec<(PathBuf, u64)>,
    pub(crate) unfinished: Vec<PathBuf>,
    /// Quarantined damaged segments.
    pub(crate) damaged: Vec<u64>,
    /// Segments that have a saved index.
    pub(crate) indexes: Vec<u64>,
}

impl LogDirListing {
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Result<Self, LogOpenError> {
        let mut listing = Self::default();
        for DiskDirEntry { name, bytes } in disk.list(dir).map_err(LogOpenError::io(dir))? {
            match LogFileName::parse(&name) {
                Some(LogFileName::Live(number)) => {
                    listing.live.insert(number, bytes);
                }
                Some(LogFileName::Spare(_)) => listing.spares.push((dir.join(name), bytes)),
                Some(LogFileName::Filling(_)) => listing.unfinished.push(dir.join(name)),
                Some(LogFileName::Damaged(number)) => listing.damaged.push(number),
                Some(LogFileName::Index(number)) => listing.indexes.push(number),
                None => {}
            }
        }
        Ok(listing)
    }
}
