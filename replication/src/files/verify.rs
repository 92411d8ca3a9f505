//! Checks the checksums of one segment file.
//!
//! The check is the log's own recovery, run on a read-only view that holds only this segment and
//! the headers of the next, which say where it ends. Recovery quarantines a damaged segment before
//! its first write, and that write is where the view stops it.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use hermod_wal::{
    Log, LogOptions,
    disk::{Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode},
};
use tracing::subscriber::{NoSubscriber, with_default};

use super::{ReplicaFiles, segment_name, segment_number};
use crate::{files::SessionLock, state::GroupState, sync::lock};

/// Size of a segment's two header pages. Without the table that follows them, recovery falls back
/// to the previous segment.
const HEADER_BYTES: u64 = 8 << 10;

impl ReplicaFiles {
    /// Returns whether the local copy of a segment is intact.
    pub(crate) fn is_intact(&self, segment: u64) -> io::Result<bool> {
        let current = lock(&self.current);
        let state = current.state.clone();
        // A write in progress would look like damage.
        let _writes_blocked = (!state.is_sealed(segment)).then_some(current);
        self.is_intact_copy(&state, segment, &self.segment_path(segment))
    }

    /// Returns whether the file at a path is an intact copy of a segment.
    pub(super) fn is_intact_copy(
        &self,
        state: &GroupState,
        segment: u64,
        path: &Path,
    ) -> io::Result<bool> {
        let listing = state.segments.range(segment..).take(2);
        let listing = listing.map(|(number, bytes)| DiskDirEntry {
            name: segment_name(*number),
            bytes: *bytes,
        });
        let view = Arc::new(SegmentView {
            disk: Arc::clone(&self.disk),
            listing: listing.collect(),
            segment,
            path: path.to_owned(),
            is_intact: Mutex::default(),
        });
        let open = || Log::open_on(LogOptions::new(&self.dir), view.clone());
        // Recovery would also log the parts that the view hides as damage.
        let error = with_default(NoSubscriber::new(), open).err();
        let is_intact = *lock(&view.is_intact);
        is_intact.ok_or_else(|| error.map_or_else(read_only, io::Error::other))
    }
}

#[derive(Debug)]
struct SegmentView {
    disk: Arc<dyn Disk>,
    listing: Vec<DiskDirEntry>,
    segment: u64,
    path: PathBuf,
    /// The result, once recovery has got far enough.
    is_intact: Mutex<Option<bool>>,
}

fn read_only() -> io::Error {
    io::ErrorKind::ReadOnlyFilesystem.into()
}

impl Disk for SegmentView {
    fn create_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }

    fn list(&self, _dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        Ok(self.listing.clone())
    }

    fn lock(&self, _path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        Ok(Some(Box::new(SessionLock)))
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        if access != FileAccessMode::Read {
            lock(&self.is_intact).get_or_insert(true);
            Err(read_only())
        } else if segment_number(path) == Some(self.segment) {
            self.disk.open(&self.path, access)
        } else {
            Ok(Arc::new(HeadersOnly(self.disk.open(path, access)?)))
        }
    }

    fn rename(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(read_only())
    }

    fn link(&self, from: &Path, _to: &Path) -> io::Result<()> {
        if segment_number(from) == Some(self.segment) {
            *lock(&self.is_intact) = Some(false);
        }
        Ok(())
    }

    fn remove(&self, _path: &Path) -> io::Result<()> {
        Err(read_only())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }

    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        self.disk.space(dir)
    }

    fn entropy(&self) -> u64 {
        0
    }
}

/// A segment file that appears to end after its headers.
#[derive(Debug)]
struct HeadersOnly(Arc<dyn DiskFile>);

impl DiskFile for HeadersOnly {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let bytes = (buffer.len()).min(HEADER_BYTES.saturating_sub(offset) as usize);
        self.0.read_at(&mut buffer[..bytes], offset)
    }

    fn write_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Err(read_only())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(read_only())
    }

    fn bytes(&self) -> io::Result<u64> {
        Ok(HEADER_BYTES)
    }
}
