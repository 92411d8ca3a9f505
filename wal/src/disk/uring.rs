//! The io_uring backend, which submits a group's write and sync in one system call.

use std::fmt;
use std::fs;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use io_uring::squeue::{self, Flags};
use io_uring::{IoUring, Probe, opcode, types};
use rustix::io::Errno;

use super::native::NativeFile;
use super::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, NativeDisk,
};
use crate::lock::lock;

/// Number of requests in flight at once: a write and its linked sync.
const REQUESTS: usize = 2;
/// `user_data` tags that identify completions.
const WRITE_TAG: u64 = 1;
const SYNC_TAG: u64 = 2;
/// Polling interval while requests are in flight but waiting for their completions fails.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The native file system, with groups written through io_uring. Everything else works as in
/// [`NativeDisk`].
#[derive(Clone, Debug)]
pub struct UringDisk(Arc<SharedIoUring>);

/// The ring shared by all files, which suffices because only the writer thread writes groups.
/// `None` once it has failed.
struct SharedIoUring(Mutex<Option<IoUring>>);

impl fmt::Debug for SharedIoUring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedIoUring")
    }
}

impl UringDisk {
    /// Sets up an io_uring instance.
    ///
    /// # Errors
    /// If the kernel is older than 5.6, or io_uring is disabled on the host or in the container.
    pub fn new() -> io::Result<Self> {
        let ring = IoUring::new(REQUESTS as u32)?;
        let mut probe = Probe::new();
        ring.submitter().register_probe(&mut probe)?;
        if !probe.is_supported(opcode::Write::CODE) || !probe.is_supported(opcode::Fsync::CODE) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        Ok(Self(Arc::new(SharedIoUring(Mutex::new(Some(ring))))))
    }
}

impl Disk for UringDisk {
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
        if access != FileAccessMode::Write {
            return NativeDisk.open(path, access);
        }
        let file = fs::OpenOptions::new().read(true).write(true).open(path)?;
        Ok(Arc::new(UringFile {
            file: NativeFile(file),
            ring: Arc::clone(&self.0),
        }))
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

    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        NativeDisk.space(dir)
    }

    fn entropy(&self) -> u64 {
        NativeDisk.entropy()
    }
}

/// A file whose groups are written through the ring.
#[derive(Debug)]
struct UringFile {
    file: NativeFile,
    ring: Arc<SharedIoUring>,
}

impl DiskFile for UringFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buffer, offset)
    }

    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        self.file.read_into(buffer, bytes, offset)
    }

    fn shrink(&self, bytes: u64) -> io::Result<()> {
        self.file.shrink(bytes)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_at(bytes, offset)
    }

    fn write_parts_at(&self, parts: &mut [io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.file.write_parts_at(parts, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn write_and_sync(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let completions = self.ring.write_and_sync(&self.file.0, bytes, offset);
        completions.finish(&self.file, bytes, offset)
    }

    fn bytes(&self) -> io::Result<u64> {
        self.file.bytes()
    }
}

impl SharedIoUring {
    fn write_and_sync(&self, file: &fs::File, bytes: &[u8], offset: u64) -> UringCompletions {
        let mut slot = lock(&self.0);
        let Some(ring) = slot.as_mut() else {
            return UringCompletions::default();
        };
        let fd = types::Fd(file.as_raw_fd());
        // A buffer too long for one request results in a short write, which is completed with
        // pwrite.
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        let write = opcode::Write::new(fd, bytes.as_ptr(), length)
            .offset(offset)
            .build()
            .flags(Flags::IO_LINK)
            .user_data(WRITE_TAG);
        let sync = opcode::Fsync::new(fd)
            .flags(types::FsyncFlags::DATASYNC)
            .build()
            .user_data(SYNC_TAG);
        #[expect(unsafe_code, reason = "passes a raw pointer to the kernel")]
        // SAFETY: `bytes` and `file` are borrowed until this function returns. By then the kernel
        // has completed every request it consumed, and a ring with unconsumed requests is dropped
        // so that they are never submitted.
        let (completions, failure) = unsafe { submit_linked(ring, &[write, sync]) };
        if let Some(error) = failure {
            tracing::warn!(%error, "io_uring failed; falling back to pwrite and fdatasync");
            *slot = None;
        }
        completions
    }
}

/// Submits a write and its linked sync and waits for their completions. After an error, the ring
/// may hold requests that the kernel has not consumed.
///
/// # Safety
/// The memory that the requests point to must stay valid until this returns, and the ring must be
/// dropped if there is an error.
#[expect(unsafe_code, reason = "passes a raw pointer to the kernel")]
unsafe fn submit_linked(
    ring: &mut IoUring,
    requests: &[squeue::Entry; REQUESTS],
) -> (UringCompletions, Option<io::Error>) {
    let mut completions = UringCompletions::default();
    // SAFETY: guaranteed by the caller. Nothing below panics or returns while a request is in
    // flight.
    if unsafe { ring.submission().push_multiple(requests) }.is_err() {
        return (completions, Some(io::ErrorKind::ResourceBusy.into()));
    }
    let mut linked = false;
    let failure = loop {
        let submitted = ring.submit_and_wait(REQUESTS - completions.count());
        linked |= matches!(submitted, Ok(REQUESTS));
        for completion in ring.completion() {
            match completion.user_data() {
                WRITE_TAG => completions.write = Some(completion.result()),
                _ => completions.sync = Some(completion.result()),
            }
        }
        let unsubmitted = ring.submission().len();
        match submitted {
            _ if completions.count() == REQUESTS => break None,
            Err(error) if completions.count() + unsubmitted == REQUESTS => break Some(error),
            // A request is in flight, so its buffer must stay alive.
            Err(_) => thread::sleep(POLL_INTERVAL),
            Ok(_) => {}
        }
    };
    // A sync that was submitted separately from its write did not wait for it, so only its failure
    // is meaningful.
    completions.sync = completions.sync.filter(|sync| linked || *sync < 0);
    (completions, failure)
}

/// The kernel's results: the bytes written or 0, or a negative error number. `None` means that the
/// request did not run.
#[derive(Clone, Copy, Debug, Default)]
struct UringCompletions {
    write: Option<i32>,
    sync: Option<i32>,
}

impl UringCompletions {
    fn count(self) -> usize {
        usize::from(self.write.is_some()) + usize::from(self.sync.is_some())
    }

    /// Completes any remaining work with ordinary system calls. I7: a failed write or sync is never
    /// retried.
    fn finish(self, file: &dyn DiskFile, bytes: &[u8], offset: u64) -> io::Result<()> {
        let written = completion_result(self.write)?.unwrap_or(0) as usize;
        let synced = completion_result(self.sync)?.is_some();
        if written < bytes.len() {
            // A short write cancels its linked sync.
            file.write_at(&bytes[written..], offset + written as u64)?;
        } else if synced {
            return Ok(());
        }
        file.sync_data()
    }
}

/// Returns the result of a request, or `None` if it did not run for a reason unrelated to the file.
fn completion_result(completion: Option<i32>) -> io::Result<Option<u32>> {
    let Some(completion) = completion else {
        return Ok(None);
    };
    if let Ok(result) = u32::try_from(completion) {
        return Ok(Some(result));
    }
    match Errno::from_raw_os_error(completion.saturating_neg()) {
        Errno::INTR | Errno::AGAIN | Errno::CANCELED => Ok(None),
        error => Err(error.into()),
    }
}

#[cfg(test)]
mod tests;
