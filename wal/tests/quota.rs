//! Quotas shared by several streams.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hermod_testkit::wait_for;
use hermod_wal::disk::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, NativeDisk,
};
use hermod_wal::{AppendError, Batch, Log, LogOptions, LogReadLimit, QuotaGroup, Seq, StreamId};

use crate::basics::{open, small_options_in};

const POLL: Duration = Duration::from_millis(2);

fn write(log: &Log, stream: StreamId, bytes: usize) -> Result<(), AppendError> {
    loop {
        let mut batch = Batch::new();
        batch.append(stream, &vec![7; bytes]);
        match log.append(batch) {
            Err(AppendError::Busy) => std::thread::sleep(POLL),
            appended => return appended?.wait().map(drop),
        }
    }
}

fn clear(log: &Log, stream: StreamId) {
    let mut batch = Batch::new();
    batch.trim(stream, Seq(log.bounds(stream).unwrap().next.0));
    batch.reserved();
    log.append(batch).unwrap().wait().unwrap();
}

fn is_over_quota(written: Result<(), AppendError>) -> bool {
    matches!(written, Err(AppendError::StreamFull { .. }))
}

#[test]
fn group_shares_its_limit_and_dependent_streams_cannot_block_it() {
    let dir = tempfile::tempdir().unwrap();
    let log = open(&dir);
    let [a, b, state] = ["a", "b", "state"].map(|name| log.stream(name).unwrap());
    write(&log, state, 20_000).unwrap();
    let mut group = QuotaGroup::default();
    (group.streams, group.dependent_streams) = (vec![a, b], vec![state]);
    group.limit_bytes = Some(10_000);
    log.set_quota_group(group);
    write(&log, a, 2000).unwrap();
    write(&log, b, 2000).unwrap();
    assert!(is_over_quota(write(&log, a, 2000)));
    clear(&log, b);
    write(&log, a, 2000).unwrap();
}

fn stream_with_default_quota(log: &Log, name: &str) -> StreamId {
    let stream = log.stream(name).unwrap();
    let mut group = QuotaGroup::default();
    group.streams = vec![stream];
    log.set_quota_group(group);
    stream
}

/// A disk on which the capacity thread is slow to prepare files, so that the writer outruns it.
#[derive(Debug)]
struct SlowPrefillDisk(NativeDisk);

impl Disk for SlowPrefillDisk {
    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        let is_capacity_thread = std::thread::current().name() == Some("wal-room");
        if is_capacity_thread && access == FileAccessMode::Fill {
            std::thread::sleep(Duration::from_millis(500));
        }
        self.0.open(path, access)
    }
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir(dir)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        self.0.list(dir)
    }
    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        self.0.lock(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.link(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }
    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        self.0.space(dir)
    }
    fn entropy(&self) -> u64 {
        self.0.entropy()
    }
}

#[test]
fn i13_group_at_default_quota_never_blocks_the_rest_of_the_log() {
    write_past_a_stuck_group(Arc::new(NativeDisk));
}

#[test]
fn i13_fast_writer_leaves_room_for_late_compaction() {
    write_past_a_stuck_group(Arc::new(SlowPrefillDisk(NativeDisk)));
}

fn write_past_a_stuck_group(disk: Arc<dyn Disk>) {
    let dir = tempfile::tempdir().unwrap();
    let options = LogOptions {
        quota_bytes: Some(32 << 20),
        segment_bytes: 4 << 20,
        reserve_bytes: 2 << 20,
        ..small_options_in(&dir)
    };
    let log = Log::open_on(options, disk).unwrap();
    let [stuck, healthy] = ["stuck", "healthy"].map(|name| stream_with_default_quota(&log, name));
    while !is_over_quota(write(&log, stuck, 100_000)) {}
    let used = log.quota_usage(stuck).unwrap().used_bytes;
    assert!((8 << 20..16 << 20).contains(&used), "{used}");

    // A stalled sink has read a little, and its reader stays in the oldest segment.
    let one_record = LogReadLimit {
        records: 1,
        bytes: 1,
    };
    let mut reader = log.reader(stuck, Seq(0));
    reader.read(one_record).unwrap();

    // Write twice the log's capacity while the stuck records remain.
    for _ in 0..256 {
        wait_for("room in the log", || write(&log, healthy, 250_000));
        clear(&log, healthy);
    }
    assert_eq!(reader.read(one_record).unwrap()[0].seq, Seq(1));
}

/// One of several logs in the subdirectories of `root`, which share [`SharedDisk::BYTES`].
#[derive(Debug)]
struct SharedDisk {
    root: std::path::PathBuf,
}

impl SharedDisk {
    const BYTES: u64 = 32 << 20;

    fn bytes_outside(&self, except: &Path, prefix: &str) -> u64 {
        std::fs::read_dir(&self.root)
            .unwrap()
            .map(|dir| dir.unwrap().path())
            .filter(|dir| dir != except)
            .flat_map(|dir| std::fs::read_dir(dir).unwrap().flatten())
            .filter(|file| file.file_name().to_string_lossy().starts_with(prefix))
            .filter_map(|file| Some(file.metadata().ok()?.len()))
            .sum()
    }
}

impl Disk for SharedDisk {
    fn space(&self, _dir: &Path) -> io::Result<DiskCapacity> {
        Ok(DiskCapacity {
            total_bytes: Self::BYTES,
            available_bytes: Self::BYTES.saturating_sub(self.bytes_outside(&self.root, "")),
        })
    }
    fn neighbor_bytes(&self, dir: &Path) -> u64 {
        self.bytes_outside(dir, "segment-")
    }
    fn preferred_file_bytes(&self, _dir: &Path) -> Option<u64> {
        Some(Self::BYTES / 128)
    }
    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        if access == FileAccessMode::Fill && self.space(path)?.available_bytes == 0 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        NativeDisk.open(path, access)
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

fn open_shared_logs(root: &Path, count: usize) -> Vec<Log> {
    (0..count)
        .map(|number| {
            let options = LogOptions {
                reserve_bytes: 256 << 10,
                spare_segments: 1,
                sync: hermod_wal::SyncPolicy::Os,
                ..LogOptions::new(root.join(number.to_string()))
            };
            Log::open_on(options, Arc::new(SharedDisk { root: root.into() })).unwrap()
        })
        .collect()
}

#[test]
fn i13_many_stuck_groups_block_no_log_on_their_disk() {
    const RECORD_BYTES: usize = 64 << 10;

    // With a turn of one record the groups fill together, and otherwise one after another.
    for (log_count, turn) in [(1, 1), (1, usize::MAX), (6, 1), (6, usize::MAX)] {
        let dir = tempfile::tempdir().unwrap();
        let logs = open_shared_logs(dir.path(), log_count);
        let mut filling: Vec<_> = (0..30)
            .zip(logs.iter().cycle())
            .map(|(number, log)| (log, stream_with_default_quota(log, &number.to_string())))
            .collect();
        while !filling.is_empty() {
            filling.retain(|(log, stream)| {
                (0..turn).all(|_| write(log, *stream, RECORD_BYTES).is_ok())
            });
        }

        // Write as much as the disk holds while the stuck records remain.
        let count = SharedDisk::BYTES as usize / RECORD_BYTES;
        for log in logs.iter().cycle().take(count) {
            let healthy = stream_with_default_quota(log, "healthy");
            wait_for("space in the log", || write(log, healthy, RECORD_BYTES));
            clear(log, healthy);
        }
    }
}

#[test]
fn small_files_do_not_lower_the_maximum_batch_size() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_shared_logs(dir.path(), 1).remove(0);
    let stream = log.stream("a").unwrap();

    for bytes in [800_000, 10, 800_000, 200_000, 10, 800_000] {
        write(&log, stream, bytes).unwrap();
    }
}

#[test]
fn i13_backlogs_of_others_do_not_block_a_group_with_some_old_records() {
    let dir = tempfile::tempdir().unwrap();
    let log = open_shared_logs(dir.path(), 1).remove(0);
    let healthy = stream_with_default_quota(&log, "healthy");
    let old = log.stream("old").unwrap();
    log.extend_quota_group(healthy, &[old]);
    write(&log, old, 800_000).unwrap();

    for number in 0..10 {
        let stuck = stream_with_default_quota(&log, &number.to_string());
        while write(&log, stuck, 100_000).is_ok() {}
    }

    write(&log, healthy, 1000).unwrap();
    assert!(is_over_quota(write(&log, healthy, 1000)));
}
