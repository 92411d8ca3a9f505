//! The native file system backend, using pwrite and fdatasync.

use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use rustix::fs::{AtFlags, FallocateFlags, FlockOperation, StatxFlags};

use super::observer::before_path_use;
use super::{Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode};

/// The native file system.
#[derive(Clone, Copy, Debug, Default)]
pub struct NativeDisk;

#[derive(Debug)]
struct NativeDirLock(fs::File);

impl DiskLockGuard for NativeDirLock {}

impl Drop for NativeDirLock {
    fn drop(&mut self) {
        // Closing the file is not enough, because a child process that is being spawned may briefly
        // hold a duplicate descriptor.
        if let Err(error) = rustix::fs::flock(&self.0, FlockOperation::Unlock) {
            tracing::warn!(%error, "cannot unlock the log's directory");
        }
    }
}

impl Disk for NativeDisk {
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        before_path_use();
        if dir.is_dir() {
            return Ok(());
        }
        let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty());
        if let Some(parent) = parent {
            self.create_dir(parent)?;
        }
        match fs::create_dir(dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        self.sync_dir(parent.unwrap_or(Path::new(".")))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            match entry.metadata() {
                Ok(metadata) if metadata.is_file() => {
                    files.push(DiskDirEntry {
                        name,
                        bytes: metadata.len(),
                    });
                }
                Ok(_) => {}
                // The file was recycled between the listing and the stat.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(files)
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        before_path_use();
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(Box::new(NativeDirLock(file)))),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        before_path_use();
        let mut options = fs::OpenOptions::new();
        options.read(true);
        match access {
            FileAccessMode::Read => {}
            FileAccessMode::Write => {
                options.write(true);
            }
            FileAccessMode::Fill => {
                options.write(true).create(true).truncate(true).mode(0o600);
                return Ok(Arc::new(PrefillFile(NativeFile(options.open(path)?))));
            }
        }
        Ok(Arc::new(NativeFile(options.open(path)?)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        before_path_use();
        fs::rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        before_path_use();
        fs::hard_link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        before_path_use();
        fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        fs::File::open(dir)?.sync_all()
    }

    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        let stat = rustix::fs::statvfs(dir)?;
        // As in `df`, reserved blocks count as neither used nor available.
        let reserved_blocks = stat.f_bfree.saturating_sub(stat.f_bavail);
        let usable_blocks = stat.f_blocks.saturating_sub(reserved_blocks);

        Ok(DiskCapacity {
            total_bytes: usable_blocks.saturating_mul(stat.f_frsize),
            available_bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
        })
    }

    fn entropy(&self) -> u64 {
        // The standard library seeds its hash keys from the system's random source, and they differ
        // on every call.
        RandomState::new().hash_one(std::process::id())
    }
}

/// A file with ordinary buffered reads and writes.
#[derive(Debug)]
pub(super) struct NativeFile(pub(super) fs::File);

impl DiskFile for NativeFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        read_fully(&self.0, buffer, offset)
    }

    /// Avoids the zero-filling that the default implementation does.
    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        buffer.clear();
        buffer.reserve_exact(bytes);
        while buffer.len() < bytes && buffer.capacity() == bytes {
            let position = offset + buffer.len() as u64;
            match rustix::io::pread(&self.0, rustix::buffer::spare_capacity(buffer), position) {
                Ok(0) => return Ok(()),
                Ok(_) | Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let filled = buffer.len();
        buffer.resize(bytes, 0);
        let read = self.read_at(&mut buffer[filled..], offset + filled as u64)?;
        buffer.truncate(filled + read);
        Ok(())
    }

    fn shrink(&self, bytes: u64) -> io::Result<()> {
        self.0.set_len(bytes)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn write_parts_at(&self, mut parts: &mut [io::IoSlice<'_>], mut offset: u64) -> io::Result<()> {
        while !parts.is_empty() {
            match rustix::io::pwritev(&self.0, parts, offset) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    io::IoSlice::advance_slices(&mut parts, written);
                    offset += written as u64;
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn bytes(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    /// Asks for nothing else, because reading the timestamps makes the next write update them.
    fn is_deleted(&self) -> bool {
        let flags = AtFlags::EMPTY_PATH | AtFlags::STATX_DONT_SYNC;
        rustix::fs::statx(&self.0, "", flags, StatxFlags::NLINK)
            .is_ok_and(|file| file.stx_mask & StatxFlags::NLINK.bits() != 0 && file.stx_nlink == 0)
    }
}

/// A file that is being pre-filled. Each chunk is written back immediately, without a flush that
/// other writers would wait for, and stays in the page cache in large folios. Later group writes to
/// large folios take two thirds of the time they take with small ones.
#[derive(Debug)]
struct PrefillFile(NativeFile);

impl DiskFile for PrefillFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.read_at(buffer, offset)
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        Ok(rustix::fs::fallocate(
            &self.0.0,
            FallocateFlags::empty(),
            0,
            bytes,
        )?)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_at(bytes, offset)?;
        write_back_range(&self.0.0, offset, bytes.len())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn bytes(&self) -> io::Result<u64> {
        self.0.bytes()
    }
}

/// Writes back a range of the file from the page cache and waits for it. The data is not durable
/// until the file is synced.
fn write_back_range(file: &fs::File, offset: u64, bytes: usize) -> io::Result<()> {
    let flags = libc::SYNC_FILE_RANGE_WAIT_BEFORE
        | libc::SYNC_FILE_RANGE_WRITE
        | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    #[expect(unsafe_code, reason = "no library wraps this system call")]
    // SAFETY: the call takes no pointers, only integers and an open file descriptor.
    let result = unsafe {
        libc::sync_file_range(
            file.as_raw_fd(),
            offset.cast_signed(),
            bytes.cast_signed() as i64,
            flags,
        )
    };
    if result == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        // Some file systems and sandboxes do not support the call. Syncing a small chunk does not
        // block other writers for long.
        Some(libc::ENOSYS | libc::EINVAL) => file.sync_data(),
        _ => Err(error),
    }
}

fn read_fully(file: &fs::File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], offset + filled as u64) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capacity_is_what_df_counts_as_used_or_available() {
        let output = std::process::Command::new("df")
            .args(["--block-size=1", "--output=used,avail", "."])
            .output()
            .unwrap();
        let expected: u64 = String::from_utf8_lossy(&output.stdout)
            .split_whitespace()
            .filter_map(|word| word.parse::<u64>().ok())
            .sum();

        let total = NativeDisk.space(Path::new(".")).unwrap().total_bytes;

        // On copy-on-write file systems, the sum moves a little as others write.
        assert!(total.abs_diff(expected) < expected / 100, "{total}");
    }
}
