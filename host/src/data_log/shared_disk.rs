//! The disk that a node's own log shares with its replicas of the cluster buffer.
//!
//! It tells each log how much the others store, so that their workflows draw on one budget (I13).
//! It also applies `data_quota` to the replicas, by making their file system look that small. The
//! groups then handle a used-up quota as they do a full disk (I8).

use std::{
    collections::HashSet,
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use hermod_replication::RAFT_LOG_DIRECTORY;
use hermod_wal::disk::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, NativeDisk,
};

use crate::data_dir::{CLUSTER_BUFFER_DIRECTORY, log_dir};

/// The smallest quota that leaves every group a few segments of the minimum size.
const QUOTA_MIN: u64 = 64 << 20;

/// A measurement is reused for as long as the free space would last at this rate, which no disk
/// reaches, within the limits below.
const WRITE_BYTES_PER_MS: u64 = 32 << 20;
const REUSE_MIN: Duration = Duration::from_millis(20);
const REUSE_MAX: Duration = Duration::from_secs(2);

/// The number of segment files that should fit on the disk. Six idle groups then take a tenth of it.
const REPLICA_FILES: u64 = 128;

/// The number of a log's largest segments that fit on its disk.
const LARGEST_SEGMENTS: u64 = 32;

/// A log keeps its newest segments even if they hold nothing that is needed.
const KEPT_SEGMENTS: usize = 2;

/// Files that exceed the quota may grow by this part of it, which includes the replicas' headroom.
const EXCESS_PARTS: u64 = 4;

/// The real file system, as either the node's own log or its replicas see it.
#[derive(Debug)]
pub struct SharedDisk {
    log_dir: PathBuf,
    replicas_dir: PathBuf,
    /// The limit on the replicas. The node's own log enforces its quota itself.
    quota_bytes: Option<u64>,
    /// The last measurement, and when it expires.
    usage: Mutex<(Arc<DiskUsage>, Instant)>,
}

#[derive(Debug, Default)]
struct DiskUsage {
    groups: Vec<LogUsage>,
    /// `None` unless the node's own log is on the same file system as the replicas.
    node_log: Option<LogUsage>,
    /// How large the groups' files may become. `None` without a quota, and before the first measurement.
    limit_bytes: Option<u64>,
    /// The segments that the first measurement found, and that are too large for the quota.
    earlier_files: Option<Arc<HashSet<PathBuf>>>,
}

impl DiskUsage {
    fn file_bytes(&self) -> u64 {
        self.groups.iter().map(|group| group.file_bytes).sum()
    }

    fn remaining_quota(&self) -> u64 {
        (self.limit_bytes).map_or(u64::MAX, |limit| limit.saturating_sub(self.file_bytes()))
    }

    /// I8: files that exceed the quota at the start, as after it was lowered, are freed only by further
    /// writes. So the limit starts above them, and follows them down to the quota.
    fn next_limit(&self, quota: u64, previous: Option<u64>) -> u64 {
        let is_exceeded = self.file_bytes() > quota;
        let limit = previous.unwrap_or(if is_exceeded { u64::MAX } else { quota });
        let needed = self.file_bytes() + quota / EXCESS_PARTS;
        limit.min(needed).max(quota)
    }
}

#[derive(Debug)]
struct LogUsage {
    dir: PathBuf,
    file_bytes: u64,
    /// The size of the segments. The newest is still being filled, and counts half.
    stored_bytes: u64,
    /// The segments that count less than their size.
    discounted: Vec<PathBuf>,
}

impl LogUsage {
    /// Measures a log. The files that it keeps when it is empty count at most `kept_max`, and so do
    /// the earlier ones. `None` stands for all.
    fn measure(dir: PathBuf, kept_max: u64, earlier: Option<&HashSet<PathBuf>>) -> Self {
        let mut other_bytes = 0;
        let mut segments = Vec::new();
        for file in fs::read_dir(&dir).into_iter().flatten().flatten() {
            let bytes = file.metadata().map_or(0, |metadata| metadata.len());
            let name = file.file_name();
            if name.as_encoded_bytes().starts_with(b"segment-") {
                segments.push((file.path(), bytes));
            } else {
                other_bytes += bytes.min(kept_max);
            }
        }

        segments.sort_unstable();
        let mut discounted = Vec::new();
        for (age, (path, bytes)) in segments.iter_mut().rev().enumerate() {
            let is_earlier = earlier.is_none_or(|earlier| earlier.contains(path));
            if *bytes > kept_max && (age < KEPT_SEGMENTS || is_earlier) {
                *bytes = kept_max;
                discounted.push(path.clone());
            }
        }

        let segment_bytes: u64 = segments.iter().map(|(_, bytes)| bytes).sum();
        let newest_bytes = segments.last().map_or(0, |(_, bytes)| *bytes);
        Self {
            dir,
            file_bytes: segment_bytes + other_bytes,
            stored_bytes: segment_bytes - newest_bytes.div_ceil(2),
            discounted,
        }
    }
}

impl SharedDisk {
    pub(crate) fn for_node_log(data_dir: &Path) -> Self {
        Self::for_replicas(data_dir, None)
    }

    pub fn for_replicas(data_dir: &Path, quota_bytes: Option<u64>) -> Self {
        Self {
            log_dir: log_dir(data_dir),
            replicas_dir: data_dir.join(CLUSTER_BUFFER_DIRECTORY),
            quota_bytes: quota_bytes.map(|bytes| bytes.max(QUOTA_MIN)),
            usage: Mutex::new((Arc::default(), Instant::now())),
        }
    }

    fn usage(&self) -> Arc<DiskUsage> {
        let mut cached = self.usage.lock().unwrap_or_else(PoisonError::into_inner);
        let started = Instant::now();
        if started >= cached.1 {
            let usage = self.measure(&cached.0);
            let free_bytes = self.real_free_bytes().min(usage.remaining_quota());

            // Large directories are measured less often, to spend about 2% of the time on it.
            let reuse = Duration::from_millis(free_bytes / WRITE_BYTES_PER_MS)
                .max(started.elapsed() * 50)
                .clamp(REUSE_MIN, REUSE_MAX);
            *cached = (Arc::new(usage), Instant::now() + reuse);
        }
        cached.0.clone()
    }

    fn measure(&self, previous: &DiskUsage) -> DiskUsage {
        // I9: larger files predate the quota. Only further writes retire them, so they must leave
        // room for those.
        let kept_max = self
            .quota_bytes
            .map_or(u64::MAX, |quota| quota / LARGEST_SEGMENTS);

        // The Raft log does not count: it shrinks only while the groups can write.
        let earlier = previous.earlier_files.as_deref();
        let groups: Vec<LogUsage> = fs::read_dir(&self.replicas_dir)
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| entry.file_name() != RAFT_LOG_DIRECTORY)
            .map(|entry| LogUsage::measure(entry.path(), kept_max, earlier))
            .collect();
        let earlier_files = previous.earlier_files.clone().unwrap_or_else(|| {
            let discounted = groups.iter().flat_map(|group| &group.discounted);
            Arc::new(discounted.cloned().collect())
        });

        let is_shared = device_of(&self.log_dir) == device_of(&self.replicas_dir);
        let mut usage = DiskUsage {
            groups,
            node_log: is_shared.then(|| LogUsage::measure(self.log_dir.clone(), u64::MAX, None)),
            limit_bytes: None,
            earlier_files: Some(earlier_files),
        };
        usage.limit_bytes =
            (self.quota_bytes).map(|quota| usage.next_limit(quota, previous.limit_bytes));
        usage
    }

    fn real_free_bytes(&self) -> u64 {
        NativeDisk
            .space(&self.replicas_dir)
            .map_or(0, |space| space.available_bytes)
    }
}

fn device_of(path: &Path) -> Option<u64> {
    fs::metadata(path).ok().map(|metadata| metadata.dev())
}

impl Disk for SharedDisk {
    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        let real = NativeDisk.space(dir)?;
        Ok(self.quota_bytes.map_or(real, |quota| DiskCapacity {
            total_bytes: real.total_bytes.min(quota),
            available_bytes: real.available_bytes.min(self.usage().remaining_quota()),
        }))
    }

    fn neighbor_bytes(&self, dir: &Path) -> u64 {
        let usage = self.usage();
        let other_groups = usage.groups.iter().filter(|group| group.dir != dir);
        let group_bytes: u64 = other_groups.map(|group| group.stored_bytes).sum();

        match (&usage.node_log, dir == self.log_dir) {
            (None, true) => 0,
            (None, false) | (Some(_), true) => group_bytes,
            (Some(node_log), false) => {
                // The node's log does not compete while it has ample space beyond the replicas' quota.
                let beyond_quota = self
                    .real_free_bytes()
                    .saturating_sub(usage.remaining_quota());
                group_bytes + node_log.stored_bytes.saturating_sub(beyond_quota / 2)
            }
        }
    }

    fn preferred_file_bytes(&self, dir: &Path) -> Option<u64> {
        let total_bytes = self.space(dir).ok()?.total_bytes;
        (dir != self.log_dir).then_some(total_bytes / REPLICA_FILES)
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the limit after each of some measurements, with a quota of 80.
    fn limits(measurements: &[u64]) -> Vec<u64> {
        let limits = measurements.iter().scan(None, |limit, &file_bytes| {
            let mut usage = DiskUsage::default();
            usage.groups.push(LogUsage {
                dir: PathBuf::new(),
                file_bytes,
                stored_bytes: 0,
                discounted: Vec::new(),
            });
            *limit = Some(usage.next_limit(80, *limit));
            *limit
        });
        limits.collect()
    }

    #[test]
    fn i8_only_files_from_before_the_start_raise_the_limit_and_only_until_they_are_freed() {
        assert_eq!(limits(&[80, 90, 500]), [80, 80, 80]);
        assert_eq!(limits(&[500, 520, 300, 50, 90]), [520, 520, 320, 80, 80]);
    }
}
