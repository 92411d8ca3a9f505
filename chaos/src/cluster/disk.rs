//! A node's own disk: an ext4 file system on a loop device, which can be stalled, filled, or cut off
//! as by a power failure. Requires root, `mkfs.ext4`, `fsfreeze` and `xfs_io`.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use rustix::{
    fs::{FallocateFlags, fallocate},
    io::Errno,
};

use super::process;

/// Size of the sparse image.
const DISK_BYTES: u64 = 2 << 30;

const BLOCK_BYTES: u64 = 4096;

/// Name of the file that takes up the free space.
const FILLER: &str = "filler";

/// A mounted disk image. It is unmounted on drop.
pub(super) struct LoopDisk {
    image: PathBuf,
    mount_point: PathBuf,
}

impl LoopDisk {
    /// Creates an image in `dir` and mounts it there.
    pub(super) fn create(dir: &Path) -> anyhow::Result<Self> {
        let disk = Self {
            image: dir.join("disk.img"),
            mount_point: dir.join("disk"),
        };
        fs::create_dir(&disk.mount_point)?;
        fs::File::create(&disk.image)?.set_len(DISK_BYTES)?;
        // Without reserved blocks, the disk is also full for root.
        run("mkfs.ext4", &["-q", "-m", "0"], &[&disk.image])
            .and_then(|()| disk.mount())
            .context(
                "cannot create a disk; disk faults require root, loop devices and e2fsprogs",
            )?;
        Ok(disk)
    }

    pub(super) fn path(&self) -> &Path {
        &self.mount_point
    }

    fn mount(&self) -> anyhow::Result<()> {
        run("mount", &["-o", "loop"], &[&self.image, &self.mount_point])
    }

    /// Returns the mount point, or fails if the image is not mounted, in which case a fault would
    /// hit the host's file system.
    fn mounted_path(&self) -> anyhow::Result<&Path> {
        let device = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev());
        ensure!(
            device(&self.mount_point)? != device(&self.mount_point.join(".."))?,
            "`{}` is not mounted",
            self.image.display()
        );
        Ok(&self.mount_point)
    }

    /// Blocks all writes for `duration`.
    pub(super) fn stall(&self, duration: Duration) -> anyhow::Result<()> {
        let path = self.mounted_path()?;
        run("fsfreeze", &["--freeze"], &[path])?;
        std::thread::sleep(duration);
        run("fsfreeze", &["--unfreeze"], &[path])
    }

    /// Takes up all space that is currently free.
    pub(super) fn fill(&self) -> anyhow::Result<()> {
        let path = self.mounted_path()?.join(FILLER);
        let filler = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(path)?;
        let mut step = DISK_BYTES;
        while step >= BLOCK_BYTES {
            let end = filler.metadata()?.len();
            match fallocate(&filler, FallocateFlags::empty(), end, step) {
                Ok(()) => {}
                Err(Errno::NOSPC) => step /= 2,
                Err(error) => return Err(error).context("cannot fill the disk"),
            }
        }
        Ok(())
    }

    /// Frees the space that [`Self::fill`] took.
    pub(super) fn free(&self) -> anyhow::Result<()> {
        // XFS frees a deleted file's blocks in the background, but a truncated file's at once.
        let path = self.mount_point.join(FILLER);
        fs::File::create(&path)?;
        fs::remove_file(path)?;
        // Otherwise a power loss soon afterward would bring the file back.
        Ok(fs::File::open(&self.mount_point)?.sync_all()?)
    }

    /// Shuts the file system down without writing its journal or the page cache, which is how
    /// xfstests simulates a power failure.
    pub(super) fn cut_power(&self) -> anyhow::Result<()> {
        run("xfs_io", &["-x", "-c", "shutdown"], &[self.mounted_path()?])
            .context("cannot simulate a power loss; it requires `xfs_io` (xfsprogs)")
    }

    /// Mounts the image again, which replays its journal. No process may be using it.
    pub(super) fn restore_power(&self) -> anyhow::Result<()> {
        run("umount", &[], &[&self.mount_point])?;
        // A mount namespace that was created meanwhile keeps the dead file system alive, and
        // mounting the same file would bring that back.
        let copy = self.image.with_extension("copy");
        run("cp", &["--sparse=always"], &[&self.image, &copy])?;
        fs::rename(copy, &self.image)?;
        self.mount()
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // Fails only if the image is not mounted.
        run("umount", &["--lazy"], &[&self.mount_point]).ok();
    }
}

fn run(program: &str, flags: &[&str], paths: &[&Path]) -> anyhow::Result<()> {
    process::run(Command::new(program).args(flags).args(paths), "").map(drop)
}

#[cfg(test)]
mod tests {
    use std::io::{ErrorKind, Write as _};

    use super::*;

    fn create_disk(dir: &Path) -> Option<LoopDisk> {
        let disk = LoopDisk::create(dir);
        disk.inspect_err(|error| eprintln!("skipped: {error:#}"))
            .ok()
    }

    #[test]
    fn power_loss_keeps_synced_data_and_discards_the_rest() {
        let dir = tempfile::tempdir().unwrap();
        let Some(disk) = create_disk(dir.path()) else {
            return;
        };
        let path = disk.path().join("file");
        let mut file = fs::File::create(&path).unwrap();
        file.write_all(b"synced").unwrap();
        file.sync_all().unwrap();
        fs::File::open(disk.path()).unwrap().sync_all().unwrap();
        std::os::unix::fs::FileExt::write_all_at(&file, b"CACHED", 0).unwrap();
        disk.cut_power().unwrap();
        drop(file);
        disk.restore_power().unwrap();
        assert_eq!(fs::read_to_string(path).unwrap(), "synced");
    }

    #[test]
    fn full_disk_rejects_writes_until_it_is_freed() {
        let dir = tempfile::tempdir().unwrap();
        let Some(disk) = create_disk(dir.path()) else {
            return;
        };
        let write = || fs::write(disk.path().join("file"), vec![1; 1 << 16]);
        disk.fill().unwrap();
        assert_eq!(write().unwrap_err().kind(), ErrorKind::StorageFull);
        disk.free().unwrap();
        write().unwrap();
    }

    #[test]
    fn a_plain_directory_does_not_count_as_mounted() {
        let dir = tempfile::tempdir().unwrap();
        let disk = LoopDisk {
            image: dir.path().join("disk.img"),
            mount_point: dir.path().join("disk"),
        };
        fs::create_dir(disk.path()).unwrap();
        let error = disk.mounted_path().unwrap_err().to_string();
        assert!(error.contains("is not mounted"), "{error}");
    }
}
