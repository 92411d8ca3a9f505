//! The file system operations that the log needs, behind a small trait so that a simulated disk and
//! other I/O backends can be plugged in.

mod compat;
mod mirror;
mod native;
pub(crate) mod observer;
mod overlap;
#[cfg(feature = "sim")]
mod sim;
mod uring;

use std::fmt::Debug;
use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::format::PAGE_BYTES;

#[doc(hidden)]
pub use compat::*;
pub use mirror::{MirroredDisk, ReplicaRestorer, SegmentReplica, SegmentReplicaOp};
pub use native::NativeDisk;
#[doc(hidden)]
pub use overlap::{GroupCompletion, GroupWrite, OverlappingFile};
#[cfg(feature = "sim")]
pub use sim::{SimDisk, SimDiskCounters, SimDiskFault, SimDiskSnapshot, SimFaultPlan};
pub use uring::UringDisk;

/// The mode in which a file is opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileAccessMode {
    /// Reads an existing file.
    Read,
    /// Reads and writes an existing file.
    Write,
    /// Pre-fills a new file. Writes are sent to the disk immediately but are not yet durable.
    Fill,
}

/// A directory entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DiskDirEntry {
    /// File name within the directory.
    pub name: String,
    /// File size in bytes.
    pub bytes: u64,
}

/// Capacity of a file system.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskCapacity {
    /// Size of the file system, without the blocks that are reserved for root.
    pub total_bytes: u64,
    /// Space available to this process.
    pub available_bytes: u64,
}

/// A lock on a directory, held until dropped.
pub trait DiskLockGuard: Send + Sync + Debug {}

/// A file system.
pub trait Disk: Send + Sync + Debug + 'static {
    /// Durably creates a directory and its parents. Succeeds if it already exists.
    fn create_dir(&self, dir: &Path) -> io::Result<()>;
    /// Lists the files of a directory.
    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>>;
    /// Locks a file, creating it if needed. Returns `None` if it is already locked.
    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>>;
    /// Opens a file.
    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>>;
    /// Opens a new file of the reserve that a log starts with. A disk whose spare files do not
    /// outlast the log grants it even when it is full, in place of those that the last log had.
    #[doc(hidden)]
    fn open_initial_reserve(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open(path, FileAccessMode::Fill)
    }
    /// Renames a file within its directory; durable after `sync_dir`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Creates a hard link to a file in the same directory; durable after `sync_dir`.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Deletes a file; durable after `sync_dir`.
    fn remove(&self, path: &Path) -> io::Result<()>;
    /// Makes creations, renames and deletions in a directory durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
    /// Returns the capacity of the file system that holds `dir`.
    fn space(&self, dir: &Path) -> io::Result<DiskCapacity>;
    /// Returns how much other logs store in the [space](Self::space) that the log in `dir` uses.
    /// It counts against the default limit of every [`QuotaGroup`](crate::QuotaGroup).
    fn neighbor_bytes(&self, _dir: &Path) -> u64 {
        0
    }
    /// Returns a smaller size for segment files, if many logs share little space: even an empty log
    /// keeps two segments. Large batches still get files of the full segment size.
    fn preferred_file_bytes(&self, _dir: &Path) -> Option<u64> {
        None
    }
    /// Returns a previously unused number, for a segment's salt.
    fn entropy(&self) -> u64;
}

/// An open file.
pub trait DiskFile: Send + Sync + Debug {
    /// Reads at an offset. A short read means end of file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Reads `bytes` bytes at an offset, replacing the buffer's contents. A short read means end of
    /// file.
    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        buffer.resize(bytes, 0);
        let read = self.read_at(buffer, offset)?;
        buffer.truncate(read);
        Ok(())
    }
    /// Preallocates disk space for an empty file, which then reads as zeros. This is instant, but
    /// the first write to each block is slower. Returns `Unsupported` if the file system cannot
    /// preallocate.
    fn allocate(&self, _bytes: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Truncates a file that is about to be deleted. Returns `Unsupported` if deleting it in one
    /// step works just as well.
    fn shrink(&self, _bytes: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Writes all of `bytes` at an offset.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Writes consecutive parts, none of which is empty, and may change the slices.
    #[doc(hidden)]
    fn write_parts_at(&self, parts: &mut [io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        let parts: Vec<&[u8]> = parts.iter().map(|part| &**part).collect();
        self.write_at(&parts.concat(), offset)
    }
    /// Makes written data durable, with the metadata needed to read it (fdatasync).
    fn sync_data(&self) -> io::Result<()>;
    /// Writes all of `bytes` at an offset and makes the file's data durable. An error means that
    /// either step failed (I7).
    fn write_and_sync(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(bytes, offset)?;
        self.sync_data()
    }
    /// Returns the file as one that takes a group commit while earlier ones are not durable yet.
    #[doc(hidden)]
    fn overlapping(&self) -> Option<&dyn OverlappingFile> {
        None
    }
    /// Returns the file size.
    fn bytes(&self) -> io::Result<u64>;
    /// Returns whether the file is known to have been deleted since it was opened.
    fn is_deleted(&self) -> bool {
        false
    }
}

/// Returns whether an error is a localized media error, so that other parts of the file may still
/// be readable.
fn is_media_error(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let errors = [
        Errno::IO,
        Errno::NODATA,
        Errno::BADMSG,
        Errno::ILSEQ,
        Errno::UCLEAN,
    ];
    errors
        .iter()
        .any(|errno| error.raw_os_error() == Some(errno.raw_os_error()))
}

/// Reads at an offset, skipping pages with media errors. Those pages are filled with `0xFF` and
/// reported to `on_unreadable`. Fails if nothing at all can be read.
pub(crate) fn read_skipping_bad_pages(
    file: &dyn DiskFile,
    buffer: &mut [u8],
    offset: u64,
    mut on_unreadable: impl FnMut(u64, u64),
) -> io::Result<usize> {
    let error = match file.read_at(buffer, offset) {
        Err(error) if is_media_error(&error) => error,
        read => return read,
    };
    let (mut filled, mut any_read) = (0, false);
    while filled < buffer.len() {
        let position = offset + filled as u64;
        let page_remainder = (u64::from(PAGE_BYTES) - position % u64::from(PAGE_BYTES)) as usize;
        let end = buffer.len().min(filled + page_remainder);
        match file.read_at(&mut buffer[filled..end], position) {
            Ok(read) => {
                any_read = true;
                if read < end - filled {
                    return Ok(filled + read);
                }
            }
            Err(error) if is_media_error(&error) => {
                buffer[filled..end].fill(0xFF);
                on_unreadable(position, offset + end as u64);
            }
            Err(error) => return Err(error),
        }
        filled = end;
    }
    if any_read { Ok(filled) } else { Err(error) }
}

/// Returns whether an error means that the disk is out of space, which is a state and not a failure
/// (I8).
pub(crate) fn is_out_of_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
