//! Tests the log on real files through io_uring, which must give the same guarantees as the
//! standard backend.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::process::{Command, Output};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;

use hermod_wal::disk::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, UringDisk,
};
use hermod_wal::{
    AppendError, Log, LogIoBackend, LogOpenError, LogOptions, LogWriteState, Seq, verify,
};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::basics::{append, commit_batch, payloads, read_all};
use crate::kill;

const CHILD: &str = "HERMOD_WAL_TEST_URING_CHILD";

fn options(dir: &Path) -> LogOptions {
    LogOptions {
        segment_bytes: 64 << 10,
        reserve_bytes: 0,
        tail_bytes_max: 4 << 10,
        backend: LogIoBackend::Uring,
        ..LogOptions::new(dir)
    }
}

/// Returns the io_uring disk, or prints why the test is skipped and returns `None`.
fn uring() -> Option<UringDisk> {
    match UringDisk::new() {
        Ok(disk) => Some(disk),
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::PermissionDenied | ErrorKind::Unsupported
            ) =>
        {
            eprintln!("skipped: the kernel or the container forbids io_uring: {error}");
            None
        }
        Err(error) => panic!("no io_uring: {error}"),
    }
}

/// Builds a command that runs one of this file's tests in a separate process.
fn child(test: &str, dir: &Path) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command
        .args([
            &format!("uring::{test}"),
            "--exact",
            "--nocapture",
            "--test-threads=1",
        ])
        .env(CHILD, dir);
    command
}

#[test]
fn groups_from_many_threads_survive_reopen() {
    if uring().is_none() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let log = Log::open(options(dir.path())).unwrap();
    thread::scope(|scope| {
        for name in ["a", "b", "c", "d"] {
            let log = &log;
            scope.spawn(move || {
                let stream = log.stream(name).unwrap();
                for n in 0..200_u64 {
                    commit_batch(log, |batch| {
                        batch.append(stream, &n.to_le_bytes().repeat(1 + n as usize % 60));
                        batch.set(name, &n.to_le_bytes());
                    })
                    .unwrap();
                }
            });
        }
    });
    assert!(log.stats().segments > 1);
    log.close().unwrap();
    drop(log);
    assert!(verify(dir.path()).unwrap().damage.is_empty());
    // Each backend can read and append to a log written by the other.
    for backend in [LogIoBackend::Std, LogIoBackend::Uring, LogIoBackend::Auto] {
        let log = Log::open(LogOptions {
            backend,
            ..options(dir.path())
        })
        .unwrap();
        assert!(log.recovery().clean);
        for name in ["a", "b", "c", "d"] {
            let stream = log.find_stream(name).unwrap();
            let records = read_all(&log, stream, Seq::ZERO);
            assert!(records.len() >= 200);
            for (n, record) in records[..200].iter().enumerate() {
                assert_eq!(record.payload, (n as u64).to_le_bytes().repeat(1 + n % 60));
            }
            assert_eq!(log.register(name).unwrap()[..], 199_u64.to_le_bytes());
            append(&log, stream, &[b"more"]);
        }
    }
}

#[test]
fn i1_acknowledged_records_survive_sigkill() {
    if uring().is_some() {
        kill::run_kill_cycles(LogIoBackend::Uring, 8);
    }
}

/// An io_uring disk that writes the next groups and then reports them as failed, the worst case for
/// I7.
#[derive(Clone, Debug)]
struct FailingDisk {
    disk: UringDisk,
    failures: Arc<AtomicU32>,
}

#[derive(Debug)]
struct FailingFile {
    file: Arc<dyn DiskFile>,
    failures: Arc<AtomicU32>,
}

impl DiskFile for FailingFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buffer, offset)
    }
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_at(bytes, offset)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }
    fn write_and_sync(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_and_sync(bytes, offset)?;
        let left = |left: u32| left.checked_sub(1);
        match self
            .failures
            .try_update(Ordering::SeqCst, Ordering::SeqCst, left)
        {
            Ok(_) => Err(io::Error::other("injected")),
            Err(_) => Ok(()),
        }
    }
    fn bytes(&self) -> io::Result<u64> {
        self.file.bytes()
    }
}

impl Disk for FailingDisk {
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir(dir)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        self.disk.list(dir)
    }
    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        self.disk.lock(path)
    }
    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(FailingFile {
            file: self.disk.open(path, access)?,
            failures: Arc::clone(&self.failures),
        }))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.link(from, to)
    }
    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }
    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        self.disk.space(dir)
    }
    fn entropy(&self) -> u64 {
        self.disk.entropy()
    }
}

#[test]
fn i7_failed_group_is_not_acknowledged_and_log_continues_in_new_file() {
    let Some(disk) = uring() else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let failures = Arc::new(AtomicU32::new(0));
    let failing = FailingDisk {
        disk,
        failures: Arc::clone(&failures),
    };
    let log = Log::open_on(options(dir.path()), Arc::new(failing)).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    failures.store(1, Ordering::SeqCst);
    let failed = commit_batch(&log, |batch| batch.append(a, b"lost"));
    assert_eq!(failed.unwrap_err(), AppendError::Failed);
    assert_eq!(log.state(), LogWriteState::Open);
    append(&log, a, &[b"1"]);
    assert_eq!(log.stats().poisoned_files, 1);
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0", b"1"]);
    failures.store(u32::MAX, Ordering::SeqCst);
    while !matches!(log.state(), LogWriteState::Poisoned { .. }) {
        let error = commit_batch(&log, |batch| batch.append(a, b"lost")).unwrap_err();
        assert!(matches!(error, AppendError::Failed | AppendError::Poisoned));
    }
    drop(log);
    let log = Log::open(options(dir.path())).unwrap();
    assert!(log.recovery().damage.is_empty(), "{:?}", log.recovery());
    let a = log.find_stream("a").unwrap();
    let records = read_all(&log, a, Seq::ZERO);
    assert_eq!(payloads(&records[..2]), [b"0", b"1"]);
}

/// The child process: cannot open any more files, so creating a ring fails.
#[test]
fn child_that_gets_no_ring() {
    let Ok(dir) = std::env::var(CHILD) else {
        return;
    };
    let limit = getrlimit(Resource::Nofile);
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: Some(0),
            ..limit
        },
    )
    .unwrap();
    let opened = Log::open(options(Path::new(&dir)));
    setrlimit(Resource::Nofile, limit).unwrap();
    assert!(
        matches!(opened, Err(LogOpenError::Uring { .. })),
        "{opened:?}"
    );
    let auto = LogOptions {
        backend: LogIoBackend::Auto,
        ..options(Path::new(&dir))
    };
    Log::open(auto).unwrap();
}

#[test]
fn open_fails_when_requested_io_uring_is_unavailable() {
    let dir = tempfile::tempdir().unwrap();
    let Output { status, stdout, .. } = child("child_that_gets_no_ring", dir.path())
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&stdout);
    assert!(status.success() && stdout.contains("1 passed"), "{stdout}");
}
