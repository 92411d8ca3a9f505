//! I8 on real loop-mounted file systems, which are filled completely while the log is being
//! written.
//!
//! Requires root, loop devices and `mkfs`. Otherwise the tests report that they were skipped.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use hermod_testkit::wait_for;
use hermod_wal::{AppendError, Log, LogOptions, LogWriteState, Seq, inspect, verify};
use rustix::fs::{FallocateFlags, fallocate};
use tempfile::TempDir;

use crate::basics::{commit_batch, read_all, report_skipped};

/// A file system backed by an image file, unmounted when the test ends.
struct LoopMount {
    mount_point: PathBuf,
    /// Removed after the file system is unmounted.
    _dir: TempDir,
}

impl LoopMount {
    /// Creates and mounts a file system. If this user or machine cannot, reports why and returns
    /// `None`.
    fn new(fs_type: &str, bytes: u64) -> Option<Self> {
        let dir = tempfile::tempdir().unwrap();
        let (image, mount_point) = (dir.path().join("image"), dir.path().join("mounted"));
        File::create(&image).unwrap().set_len(bytes).unwrap();
        fs::create_dir(&mount_point).unwrap();
        let path = std::env::var("PATH").unwrap_or_default();
        let run_tool = |name: &str, options: &[&str], paths: &[&Path]| {
            let output = Command::new(name)
                .env("PATH", format!("{path}:/usr/sbin:/sbin"))
                .args(options)
                .args(paths)
                .output();
            let reason = match output {
                Ok(output) if output.status.success() => return true,
                Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
                Err(error) => error.to_string(),
            };
            report_skipped(&format!("a full {fs_type}: `{name}` fails: {reason}"));
            false
        };
        let is_mounted = run_tool(&format!("mkfs.{fs_type}"), &["-q"], &[&image])
            && run_tool("mount", &["-o", "loop"], &[&image, &mount_point]);
        is_mounted.then_some(Self {
            mount_point,
            _dir: dir,
        })
    }
}

impl Drop for LoopMount {
    fn drop(&mut self) {
        // Unmount lazily, so that a log left open by a failed test does not block it.
        let unmounted = Command::new("umount")
            .arg("-l")
            .arg(&self.mount_point)
            .status();
        if !unmounted.is_ok_and(|status| status.success()) {
            eprintln!("cannot unmount {}", self.mount_point.display());
        }
    }
}

/// Uses up all free space, down to the last block.
fn fill(path: &Path) {
    let mut file = File::create(path).unwrap();
    let (mut end, mut step) = (0, 64 << 20);
    while step >= 4096 {
        match fallocate(&file, FallocateFlags::empty(), end, step) {
            Ok(()) => end += step,
            Err(_) => step /= 2,
        }
    }
    // Also consume the space that the file system had reserved for later.
    file.sync_all().unwrap();
    std::io::Seek::seek(&mut file, std::io::SeekFrom::End(0)).unwrap();
    while file.write_all(&[1; 4096]).is_ok() {}
}

fn record(n: u64) -> Vec<u8> {
    n.to_le_bytes().repeat(1 + (n % 3000) as usize)
}

/// Appends numbered records until `stop` is set, waiting while the disk is full. Stores the number
/// of durable records in the given counter.
fn write(log: &Log, acknowledged: &AtomicU64, stop: &AtomicBool) {
    let stream = log.stream("records").unwrap();
    while !stop.load(Ordering::Relaxed) {
        let n = acknowledged.load(Ordering::Relaxed);
        match commit_batch(log, |batch| batch.append(stream, &record(n))) {
            Ok(_) => acknowledged.store(n + 1, Ordering::Relaxed),
            Err(AppendError::Full) => {
                log.wait_for_capacity()
                    .wait_timeout(Duration::from_millis(100));
            }
            Err(error) => panic!("{error}"),
        }
    }
}

fn is_full(log: &Log) -> bool {
    matches!(log.state(), LogWriteState::Full { .. })
}

fn assert_contents(log: &Log, acknowledged: u64) {
    assert!(log.recovery().damage.is_empty(), "{:?}", log.recovery());
    let stream = log.find_stream("records").unwrap();
    assert_eq!(log.bounds(stream).unwrap().durable, Seq(acknowledged));
    let stored = read_all(log, stream, Seq::ZERO);
    assert_eq!(stored.len() as u64, acknowledged);
    for stored in stored {
        assert!(stored.payload == record(stored.seq.0), "{}", stored.seq);
    }
}

/// Stops the writer on drop, even if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs an action while records are being written.
fn while_writing(log: &Log, acknowledged: &AtomicU64, action: impl FnOnce()) {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| write(log, acknowledged, &stop));
        let _stop = StopOnDrop(&stop);
        action();
    });
}

fn assert_recovers_from_full_disk(fs_type: &str, bytes: u64) {
    let Some(disk) = LoopMount::new(fs_type, bytes) else {
        return;
    };
    let (dir, ballast) = (
        disk.mount_point.join("log"),
        disk.mount_point.join("ballast"),
    );
    let written = AtomicU64::new(0);
    let acknowledged = || written.load(Ordering::Relaxed);
    let log = Log::open(LogOptions::new(&dir)).unwrap();
    while_writing(&log, &written, || {
        // Two spare files form the reserve, and one is for the next segment.
        wait_for("there is a reserve", || inspect(&dir).unwrap().spares > 2);
        fill(&ballast);
        wait_for("the log is full", || is_full(&log));
    });
    // Reserved batches still succeed.
    commit_batch(&log, |batch| {
        batch.set("cursor", b"7");
        batch.reserved();
    })
    .unwrap();
    log.close().unwrap();
    drop(log);

    // Reopen the log on the full disk.
    let log = Log::open(LogOptions::new(&dir)).unwrap();
    assert_contents(&log, acknowledged());
    assert_eq!(log.register("cursor").unwrap(), "7");
    while_writing(&log, &written, || {
        wait_for("the log is full again", || is_full(&log));
        let before = acknowledged();
        fs::remove_file(&ballast).unwrap();
        wait_for("writes resume on their own", || {
            acknowledged() > before + 50
        });
    });
    assert_eq!(log.state(), LogWriteState::Open);
    log.close().unwrap();
    drop(log);
    assert_contents(&Log::open(LogOptions::new(&dir)).unwrap(), acknowledged());
    assert!(verify(&dir).unwrap().healthy);
}

#[test]
fn i8_full_ext4_applies_backpressure_and_loses_nothing() {
    assert_recovers_from_full_disk("ext4", 32 << 20);
}

#[test]
fn i8_full_xfs_applies_backpressure_and_loses_nothing() {
    // The smallest size that `mkfs.xfs` supports.
    assert_recovers_from_full_disk("xfs", 300 << 20);
}
