//! Applies `data_quota` to this node's replicas, by making their file system look that small. The
//! groups then handle a used-up quota as they do a full disk (I8).

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use hermod_replication::RAFT_LOG_DIRECTORY;
use hermod_wal::disk::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, NativeDisk,
};

use super::status::directory_bytes;

/// The smallest quota that leaves every group a few segments of the minimum size.
const QUOTA_MIN: u64 = 64 << 20;

/// How long a measurement is reused: at least this long, and this multiple of the time that it took.
const REUSE: (Duration, u32) = (Duration::from_millis(20), 50);

/// The real file system, with a limit on the size of the groups' files.
#[derive(Debug)]
pub(super) struct QuotaDisk {
    dir: PathBuf,
    quota_bytes: u64,
    /// The last measurement, and when it expires.
    used: Mutex<(u64, Instant)>,
}

impl QuotaDisk {
    pub(super) fn new(dir: PathBuf, quota_bytes: u64) -> Self {
        Self {
            dir,
            quota_bytes: quota_bytes.max(QUOTA_MIN),
            used: Mutex::new((0, Instant::now())),
        }
    }

    fn used_bytes(&self) -> u64 {
        let mut used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        let started = Instant::now();
        if started >= used.1 {
            // The Raft log does not count: it shrinks only while the groups can write.
            let entries = fs::read_dir(&self.dir).into_iter().flatten().flatten();
            let groups = entries.filter(|entry| entry.file_name() != RAFT_LOG_DIRECTORY);
            let bytes = groups.map(|entry| directory_bytes(&entry.path())).sum();
            let reuse = REUSE.0.max(started.elapsed() * REUSE.1);
            *used = (bytes, Instant::now() + reuse);
        }
        used.0
    }
}

impl Disk for QuotaDisk {
    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        let real = NativeDisk.space(dir)?;
        let remaining = self.quota_bytes.saturating_sub(self.used_bytes());
        Ok(DiskCapacity {
            total_bytes: real.total_bytes.min(self.quota_bytes),
            available_bytes: real.available_bytes.min(remaining),
        })
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        NativeDisk.create_dir(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        NativeDisk.list(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        NativeDisk.lock(path)
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        NativeDisk.open(path, access)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        NativeDisk.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        NativeDisk.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        NativeDisk.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        NativeDisk.sync_dir(dir)
    }

    fn entropy(&self) -> u64 {
        NativeDisk.entropy()
    }
}
