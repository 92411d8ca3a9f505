//! Disk space that a node reserves so that it can start on a full disk (I8).
//!
//! The write-ahead log and the Raft log preallocate their own files. Startup also needs a few new
//! blocks: SQLite's `-shm` and `-wal` files, and the small files that are replaced by renaming.
//! Deleting the reserve frees those blocks.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use tokio_util::sync::CancellationToken;

/// Name of the file in the data directory.
const FILE: &str = "RESERVE";

/// Size of the reserve, capped at 1/32 of the file system.
const RESERVE_BYTES: u64 = 8 << 20;

/// A disk with less free space counts as full.
const FULL_BELOW_BYTES: u64 = 1 << 20;

/// Interval between attempts to create a missing reserve.
const RETRY: Duration = Duration::from_secs(2);

/// Returns whether the file system of `path` is out of blocks or inodes.
pub fn is_disk_full(path: &Path) -> bool {
    statvfs(path).is_ok_and(|disk| {
        // File systems without a fixed size or inode table report totals of 0.
        let no_blocks = disk.f_bavail.saturating_mul(disk.f_frsize) < FULL_BELOW_BYTES;
        (disk.f_blocks > 0 && no_blocks) || (disk.f_files > 0 && disk.f_favail == 0)
    })
}

/// Frees the reserve and logs a warning if the disk is full.
pub fn release_if_disk_full(directory: &Path) {
    if !is_disk_full(directory) {
        return;
    }
    let reserve_released = fs::remove_file(directory.join(FILE)).is_ok();
    tracing::warn!(
        data_dir = %directory.display(),
        reserve_released,
        "the disk is full; sources pause once the reserved space is used up, and resume \
         automatically when space is freed"
    );
}

/// Creates the reserve as soon as there is enough free space. Returns once it exists or `stop` is
/// cancelled.
pub async fn replenish(directory: PathBuf, stop: CancellationToken) {
    loop {
        let directory = directory.clone();
        let created = tokio::task::spawn_blocking(move || create(&directory)).await;
        match created.map_err(io::Error::other).flatten() {
            Ok(()) => return,
            Err(error) if super::is_out_of_space(&error) => {}
            Err(error) => {
                return tracing::debug!(%error, "cannot reserve disk space on this file system");
            }
        }
        let pause = tokio::time::sleep(RETRY);
        if stop.run_until_cancelled(pause).await.is_none() {
            return;
        }
    }
}

fn create(directory: &Path) -> io::Result<()> {
    let (path, disk) = (directory.join(FILE), statvfs(directory)?);
    let bytes = RESERVE_BYTES.min(disk.f_blocks.saturating_mul(disk.f_frsize) / 32);
    if fs::metadata(&path).is_ok_and(|file| file.len() >= bytes) {
        return Ok(());
    }
    // The reserve itself must not fill the disk.
    if disk.f_bavail.saturating_mul(disk.f_frsize) < 2 * bytes + FULL_BELOW_BYTES {
        return Err(io::ErrorKind::StorageFull.into());
    }
    let mut options = File::options();
    options.write(true).create(true).truncate(true).mode(0o600);
    let file = options.open(&path)?;
    if let Err(error) = fallocate(&file, FallocateFlags::empty(), 0, bytes) {
        fs::remove_file(&path)?;
        return Err(error.into());
    }
    file.sync_all()
}
