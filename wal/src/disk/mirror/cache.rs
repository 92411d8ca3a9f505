//! Local cache of replicated segments. The least recently used segments are evicted, and fetched
//! again when they are read.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::thread;
use std::time::Duration;

use super::{SegmentReplica, SegmentReplicaOp};
use crate::disk::is_out_of_space;
use crate::format::file_name::LogFileName;
use crate::format::{BACKUP_HEADER_OFFSET, HEADER_BYTES, SegmentHeader, SegmentHeaderStatus};
use crate::lock::lock;

/// Resident length that marks a segment as fully local.
const FULLY_RESIDENT: u64 = u64::MAX;

/// Retry interval while the disk is full.
const DISK_FULL_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Tracks which of a log's segments are present locally.
#[derive(Debug)]
pub(super) struct MirrorSegmentCache {
    replica: Arc<dyn SegmentReplica>,
    /// Maximum total size of fully resident segments.
    bytes_max: u64,
    /// Segments that existed only in the replica when the cache was created.
    remote_only: Range<u64>,
    segments: Mutex<BTreeMap<u64, Arc<MirrorCacheEntry>>>,
    access_counter: AtomicU64,
}

/// The local file of one segment.
#[derive(Debug)]
struct MirrorCacheEntry {
    number: u64,
    file: fs::File,
    /// Length of the prefix that is present locally.
    resident: RwLock<u64>,
    last_used: AtomicU64,
}

impl MirrorCacheEntry {
    fn read_resident(&self) -> RwLockReadGuard<'_, u64> {
        self.resident.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_resident(&self) -> RwLockWriteGuard<'_, u64> {
        self.resident
            .write()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the offset at which the header and table end. This prefix describes the segment's
    /// records and is never evicted.
    fn preamble_end(&self) -> io::Result<Option<u64>> {
        let mut start = vec![0; BACKUP_HEADER_OFFSET + HEADER_BYTES];
        match self.file.read_exact_at(&mut start, 0) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
            read => read?,
        }
        Ok(match SegmentHeader::find(&start) {
            SegmentHeaderStatus::Valid(header) => Some(header.frames_offset().into()),
            _ => None,
        })
    }

    /// Frees the disk space of everything except the header and table.
    fn evict(&self) -> io::Result<u64> {
        let size = self.file.metadata()?.len();
        let preamble_end = self.preamble_end()?.unwrap_or(0);
        self.file.set_len(preamble_end)?;
        self.file.set_len(size)?;
        Ok(preamble_end)
    }
}

impl MirrorSegmentCache {
    pub(super) fn new(
        replica: Arc<dyn SegmentReplica>,
        bytes_max: u64,
        remote_only: Range<u64>,
    ) -> Self {
        Self {
            replica,
            bytes_max,
            remote_only,
            segments: Mutex::default(),
            access_counter: AtomicU64::new(1),
        }
    }

    /// Registers a new, fully resident segment.
    pub(super) fn begin(&self, dir: &Path, number: u64) -> io::Result<()> {
        let segment = self.open(dir, number)?;
        *segment.write_resident() = FULLY_RESIDENT;
        lock(&self.segments).insert(number, segment);
        self.evict_until(self.bytes_max, number);
        Ok(())
    }

    /// Unregisters a deleted segment.
    pub(super) fn forget(&self, number: u64) {
        lock(&self.segments).remove(&number);
    }

    /// Returns whether a segment is fully resident.
    pub(super) fn is_resident(&self, dir: &Path, number: u64) -> io::Result<bool> {
        Ok(*self.entry(dir, number)?.read_resident() == FULLY_RESIDENT)
    }

    /// Runs `read` once the segment is resident up to `end`, and prevents eviction while it runs.
    pub(super) fn with_resident<T>(
        &self,
        (dir, number): (&Path, u64),
        end: u64,
        read: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let segment = self.entry(dir, number)?;
        let last_used = self.access_counter.fetch_add(1, Ordering::Relaxed);
        segment.last_used.store(last_used, Ordering::Relaxed);
        loop {
            let resident = segment.read_resident();
            if *resident >= end {
                return read();
            }
            drop(resident);
            self.fetch(&segment, end)?;
        }
    }

    fn entry(&self, dir: &Path, number: u64) -> io::Result<Arc<MirrorCacheEntry>> {
        if let Some(existing) = lock(&self.segments).get(&number) {
            return Ok(Arc::clone(existing));
        }
        let segment = self.open(dir, number)?;
        let mut segments = lock(&self.segments);
        Ok(Arc::clone(segments.entry(number).or_insert(segment)))
    }

    fn open(&self, dir: &Path, number: u64) -> io::Result<Arc<MirrorCacheEntry>> {
        let mut options = fs::OpenOptions::new();
        let file = options.read(true).write(true);
        let file = file.open(LogFileName::Live(number).path(dir))?;
        let resident = if self.remote_only.contains(&number) {
            0
        } else {
            FULLY_RESIDENT
        };
        Ok(Arc::new(MirrorCacheEntry {
            number,
            file,
            resident: RwLock::new(resident),
            last_used: AtomicU64::new(0),
        }))
    }

    /// Fetches a segment up to `end`. If `end` is past the header and table, fetches the whole
    /// segment.
    fn fetch(&self, volume: &MirrorCacheEntry, end: u64) -> io::Result<()> {
        let mut has_warned = false;
        loop {
            let mut resident = volume.write_resident();
            if *resident >= end {
                return Ok(());
            }
            match self.load(volume, end) {
                Ok(loaded) => *resident = loaded,
                // I8: wait out a full disk for as long as the replica is available.
                Err(error) if is_out_of_space(&error) => {
                    *resident = volume.evict().unwrap_or(0);
                    drop(resident);
                    if !std::mem::replace(&mut has_warned, true) {
                        tracing::warn!(segment = volume.number, %error, "not enough disk space to fetch a segment from the remote buffer; retrying every second");
                    }
                    self.evict_until(0, volume.number);
                    thread::sleep(DISK_FULL_RETRY_INTERVAL);
                    continue;
                }
                Err(error) => return Err(error),
            }
            let is_resident = *resident == FULLY_RESIDENT;
            drop(resident);
            if is_resident {
                self.evict_until(self.bytes_max, volume.number);
            }
            return Ok(());
        }
    }

    /// Loads from the replica and returns the resulting resident length.
    fn load(&self, segment: &MirrorCacheEntry, end: u64) -> io::Result<u64> {
        let (mut written, mut begin_count) = (0, 0);
        let mut resident = FULLY_RESIDENT;
        let mut apply = |op: SegmentReplicaOp<'_>| {
            match op {
                SegmentReplicaOp::Begin(capacity) => {
                    if std::mem::replace(&mut begin_count, 1) > 0 {
                        segment.file.set_len(0)?;
                        written = 0;
                    }
                    segment.file.set_len(capacity)?;
                }
                SegmentReplicaOp::Write(offset, bytes) => {
                    segment.file.write_all_at(bytes, offset)?;
                    written = written.max(offset + bytes.len() as u64);
                }
            }
            if end <= written
                && let Some(preamble_end) = segment.preamble_end()?
                && (end..=written).contains(&preamble_end)
            {
                resident = preamble_end;
                return Ok(false);
            }
            Ok(true)
        };
        self.replica.load(segment.number, &mut apply)?;
        Ok(resident)
    }

    /// Evicts least recently used segments until the rest fits in `bytes_max`. Segments that were
    /// never read are evicted first, newest first, because a backlog needs them last.
    ///
    /// Keeps the requested segment and the two newest, which are not fully replicated yet.
    fn evict_until(&self, bytes_max: u64, pinned: u64) {
        let mut candidates: Vec<(u64, Arc<MirrorCacheEntry>, u64)> = {
            let segments = lock(&self.segments);
            let sealed = segments.len().saturating_sub(2);
            let sealed = segments.values().take(sealed);
            // Do not wait for a segment that is being fetched.
            let is_resident = |volume: &MirrorCacheEntry| {
                volume
                    .resident
                    .try_read()
                    .is_ok_and(|resident| *resident == FULLY_RESIDENT)
            };
            let sealed = sealed.filter(|volume| volume.number != pinned && is_resident(volume));
            let with_size = sealed.filter_map(|volume| {
                let metadata = volume.file.metadata().ok()?;
                // A quarantined segment has a second hard link, under which it must be preserved
                // (I6).
                let is_evictable = metadata.nlink() == 1;
                is_evictable.then(|| {
                    let last_used = volume.last_used.load(Ordering::Relaxed);
                    (last_used, Arc::clone(volume), metadata.len())
                })
            });
            with_size.collect()
        };
        let mut bytes: u64 = candidates.iter().map(|(_, _, bytes)| bytes).sum();
        candidates.sort_by_key(|(last_used, volume, _)| (*last_used, Reverse(volume.number)));
        for (_, volume, size) in candidates {
            if bytes <= bytes_max {
                return;
            }
            // Skip a segment that is being read.
            let Ok(mut resident) = volume.resident.try_write() else {
                continue;
            };
            match volume.evict() {
                Ok(preamble_end) => {
                    *resident = preamble_end;
                    bytes -= size;
                }
                Err(error) => {
                    *resident = 0;
                    tracing::debug!(segment = volume.number, %error, "cannot evict a segment cleanly; it will be fetched again when it is read");
                }
            }
        }
    }
}
