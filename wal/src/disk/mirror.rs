//! A disk whose segments are replicated to remote storage. A log on it is durable once the replica
//! is, and can be restored from the replica.
//!
//! Local files only serve reads. They are never synced, and losing them loses no data. If the
//! replica can be read at any time, only some segments are kept locally.

mod cache;
mod restore;

use std::collections::HashMap;
use std::fmt::Debug;
use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use super::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, NativeDisk,
};
use crate::format::file_name::LogFileName;
use crate::lock::lock;

use cache::MirrorSegmentCache;
pub use restore::ReplicaRestorer;

/// Remote storage for segments. Calls arrive in order, both within a segment and across segments.
pub trait SegmentReplica: Send + Sync + Debug + 'static {
    /// Starts a segment as a zero-filled file of `capacity` bytes. A segment that was already
    /// started is reset.
    fn begin(&self, segment: u64, capacity: u64);
    /// Writes bytes into a segment.
    fn write(&self, segment: u64, offset: u64, bytes: &[u8]);
    /// Discards all segments before this one.
    fn forget(&self, before: u64);
    /// Blocks until all earlier calls are durable. An error means that they never will be (I7).
    fn settle(&self) -> io::Result<()>;
    /// Replays the recorded operations of a sealed segment in order, until `take` returns `false`.
    /// Returns `Unsupported` if the replica cannot be read while the log is open.
    fn load(
        &self,
        _segment: u64,
        _take: &mut dyn FnMut(SegmentReplicaOp<'_>) -> io::Result<bool>,
    ) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// A recorded operation on a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SegmentReplicaOp<'a> {
    /// See [`SegmentReplica::begin`].
    Begin(u64),
    /// See [`SegmentReplica::write`].
    Write(u64, &'a [u8]),
}

/// The local file system, with segments replicated to remote storage.
#[derive(Debug)]
pub struct MirroredDisk {
    replica: Arc<dyn SegmentReplica>,
    cache: Arc<MirrorSegmentCache>,
    /// Files that are open for writing, by path.
    writable: Mutex<HashMap<PathBuf, Arc<Mutex<MirroredFileState>>>>,
}

/// The state of a file that is open for writing.
#[derive(Debug)]
enum MirroredFileState {
    /// Not yet a segment. Its writes are buffered and sent once it is renamed to one.
    Pending(Vec<(u64, Vec<u8>)>),
    Segment(u64),
}

impl MirroredDisk {
    /// Creates a disk that replicates its segments and also keeps all of them locally.
    pub fn new(replica: Arc<dyn SegmentReplica>) -> Self {
        Self::partial(replica, u64::MAX, 0..0)
    }

    /// Creates a disk that fetches segments from the replica on demand. Local segments take at most
    /// `bytes_max`, not counting the two newest. The given range of segments is initially not
    /// present locally.
    pub fn partial(
        replica: Arc<dyn SegmentReplica>,
        bytes_max: u64,
        remote_only: Range<u64>,
    ) -> Self {
        Self {
            cache: Arc::new(MirrorSegmentCache::new(
                Arc::clone(&replica),
                bytes_max,
                remote_only,
            )),
            replica,
            writable: Mutex::default(),
        }
    }

    fn segment_number(path: &Path) -> Option<u64> {
        match LogFileName::parse(path.file_name()?.to_str()?)? {
            LogFileName::Live(number) => Some(number),
            _ => None,
        }
    }

    /// Handles the removal or renaming of a segment. Segments are always released oldest first.
    fn release(&self, path: &Path) {
        lock(&self.writable).remove(path);
        if let Some(number) = Self::segment_number(path) {
            self.cache.forget(number);
            self.replica.forget(number + 1);
        }
    }
}

impl Disk for MirroredDisk {
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        NativeDisk.list(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        NativeDisk.lock(path)
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        let local = NativeDisk.open(path, access)?;
        let segment = Self::segment_number(path).zip(path.parent());
        let segment = segment.map(|(number, dir)| (dir.to_owned(), number));
        if access != FileAccessMode::Write {
            return Ok(match segment {
                Some(location) => Arc::new(CachedSegmentFile {
                    local,
                    location,
                    cache: Arc::clone(&self.cache),
                }),
                None => Arc::new(UnreplicatedFile(local)),
            });
        }
        let state = Self::segment_number(path).map_or_else(
            || MirroredFileState::Pending(Vec::new()),
            MirroredFileState::Segment,
        );
        let state = Arc::new(Mutex::new(state));
        lock(&self.writable).insert(path.to_owned(), Arc::clone(&state));
        Ok(Arc::new(MirroredSegmentFile {
            local,
            dir: path.parent().unwrap_or(path).to_owned(),
            cache: Arc::clone(&self.cache),
            state,
            replica: Arc::clone(&self.replica),
        }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let Some((number, dir)) = Self::segment_number(to).zip(to.parent()) else {
            if let Some((number, dir)) = Self::segment_number(from).zip(from.parent()) {
                let is_quarantined = matches!(
                    to.file_name()
                        .and_then(|name| LogFileName::parse(name.to_str()?)),
                    Some(LogFileName::Damaged(_))
                );
                if is_quarantined {
                    self.cache
                        .with_resident((dir, number), u64::MAX, || Ok(()))?;
                } else if !self.cache.is_resident(dir, number)? {
                    // An evicted segment has no allocated space, so its file cannot be reused for
                    // writing.
                    return Err(io::ErrorKind::Unsupported.into());
                }
            }
            NativeDisk.rename(from, to)?;
            self.release(from);
            return Ok(());
        };
        NativeDisk.rename(from, to)?;
        self.cache.begin(dir, number)?;
        let state = lock(&self.writable).remove(from);
        let capacity = fs::metadata(to)?.len();
        self.replica.begin(number, capacity);
        if let Some(state) = state {
            let mut guard = lock(&state);
            if let MirroredFileState::Pending(writes) = &*guard {
                for (offset, bytes) in writes {
                    self.replica.write(number, *offset, bytes);
                }
            }
            *guard = MirroredFileState::Segment(number);
            drop(guard);
            lock(&self.writable).insert(to.to_owned(), state);
        }
        Ok(())
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let link = || NativeDisk.link(from, to);
        match Self::segment_number(from).zip(from.parent()) {
            Some((number, dir)) => self.cache.with_resident((dir, number), u64::MAX, link),
            None => link(),
        }
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        NativeDisk.remove(path)?;
        self.release(path);
        Ok(())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        self.replica.settle()
    }

    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        NativeDisk.space(dir)
    }

    fn entropy(&self) -> u64 {
        NativeDisk.entropy()
    }
}

/// A file that is not replicated.
#[derive(Debug)]
struct UnreplicatedFile(Arc<dyn DiskFile>);

impl DiskFile for UnreplicatedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.read_at(buffer, offset)
    }

    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        self.0.read_into(buffer, bytes, offset)
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        self.0.allocate(bytes)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn bytes(&self) -> io::Result<u64> {
        self.0.bytes()
    }
}

/// A segment that is open for reading and fetched on demand.
#[derive(Debug)]
struct CachedSegmentFile {
    local: Arc<dyn DiskFile>,
    /// Directory and segment number.
    location: (PathBuf, u64),
    cache: Arc<MirrorSegmentCache>,
}

impl CachedSegmentFile {
    fn with_resident<T>(&self, end: u64, read: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let (dir, number) = &self.location;
        self.cache.with_resident((dir, *number), end, read)
    }
}

impl DiskFile for CachedSegmentFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let end = offset + buffer.len() as u64;
        self.with_resident(end, || self.local.read_at(buffer, offset))
    }

    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        let end = offset + bytes as u64;
        self.with_resident(end, || self.local.read_into(buffer, bytes, offset))
    }

    fn write_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn bytes(&self) -> io::Result<u64> {
        self.local.bytes()
    }
}

/// A writable file that is, or is about to become, a segment.
#[derive(Debug)]
struct MirroredSegmentFile {
    local: Arc<dyn DiskFile>,
    dir: PathBuf,
    cache: Arc<MirrorSegmentCache>,
    state: Arc<Mutex<MirroredFileState>>,
    replica: Arc<dyn SegmentReplica>,
}

impl MirroredSegmentFile {
    /// Runs `read` once the data is local. This handle may be read long after the segment was
    /// written and evicted.
    fn with_resident<T>(&self, end: u64, read: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let number = match &*lock(&self.state) {
            MirroredFileState::Pending(_) => None,
            MirroredFileState::Segment(number) => Some(*number),
        };
        match number {
            Some(number) => self.cache.with_resident((&self.dir, number), end, read),
            None => read(),
        }
    }
}

impl DiskFile for MirroredSegmentFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let end = offset + buffer.len() as u64;
        self.with_resident(end, || self.local.read_at(buffer, offset))
    }

    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        let end = offset + bytes as u64;
        self.with_resident(end, || self.local.read_into(buffer, bytes, offset))
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.local.write_at(bytes, offset)?;
        match &mut *lock(&self.state) {
            MirroredFileState::Pending(writes) => writes.push((offset, bytes.to_vec())),
            MirroredFileState::Segment(number) => self.replica.write(*number, offset, bytes),
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        // I1: data is durable only once the replica has it, regardless of local state.
        self.replica.settle()
    }

    fn bytes(&self) -> io::Result<u64> {
        self.local.bytes()
    }
}

#[cfg(test)]
mod tests;
