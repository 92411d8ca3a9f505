//! A simulated disk that can also be slow, and that reports its free space.

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_wal::disk::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, SimDisk,
    SimFaultPlan,
};

use super::clock;

/// The disk of one node. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct NodeDisk {
    pub(crate) sim: SimDisk,
    limits: Arc<Mutex<DiskLimits>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct DiskLimits {
    sync_time: Duration,
    apply_time: Duration,
    capacity: Option<u64>,
}

impl NodeDisk {
    pub(super) fn new(sim: SimDisk) -> Self {
        Self {
            sim,
            limits: Arc::default(),
        }
    }

    /// Sets how long a file sync takes, including those in progress.
    pub(crate) fn set_sync_time(&self, time: Duration) {
        self.limits.lock().unwrap().sync_time = time;
        clock::wake_blocked();
    }

    /// Sets how long a write to a group's file takes. The Raft log is not affected.
    pub(crate) fn set_apply_time(&self, time: Duration) {
        self.limits.lock().unwrap().apply_time = time;
        clock::wake_blocked();
    }

    /// Limits the total size of all files.
    pub(crate) fn set_capacity(&self, bytes: Option<u64>) {
        self.limits.lock().unwrap().capacity = bytes;
        self.sim.set_capacity(bytes);
    }

    /// Durably changes bytes in place, so that open handles see them too.
    pub(crate) fn overwrite(&self, path: &Path, offset: usize, bytes: &[u8]) {
        let file = self.sim.open(path, FileAccessMode::Write).unwrap();
        file.write_and_sync(bytes, offset as u64).unwrap();
    }

    /// Ends all faults.
    pub(crate) fn heal(&self) {
        self.sim.set_faults(SimFaultPlan::default());
        self.set_capacity(None);
        self.set_sync_time(Duration::ZERO);
        self.set_apply_time(Duration::ZERO);
    }

    fn limits(&self) -> DiskLimits {
        *self.limits.lock().unwrap()
    }
}

impl Disk for NodeDisk {
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.sim.create_dir(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        self.sim.list(dir)
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        self.sim.lock(path)
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(NodeFile {
            file: self.sim.open(path, access)?,
            disk: self.clone(),
            is_in_group: path.to_str().unwrap().starts_with("/buffer/group-"),
        }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if from.parent() == to.parent() {
            return self.sim.rename(from, to);
        }
        // Only directories are moved elsewhere, and the simulated disk knows only files.
        for file in self.sim.list(from)? {
            let (from, to) = (from.join(&file.name), to.join(&file.name));
            let content = self.sim.content(&from);
            self.sim.change(&to, |moved| *moved = content);
            self.sim.delete(&from);
        }
        Ok(())
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.sim.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.sim.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.sim.sync_dir(dir)
    }

    fn space(&self, dir: &Path) -> io::Result<DiskCapacity> {
        let Some(total_bytes) = self.limits().capacity else {
            return self.sim.space(dir);
        };
        Ok(DiskCapacity {
            total_bytes,
            available_bytes: total_bytes.saturating_sub(self.sim.bytes()),
        })
    }

    fn entropy(&self) -> u64 {
        self.sim.entropy()
    }
}

#[derive(Debug)]
struct NodeFile {
    file: Arc<dyn DiskFile>,
    disk: NodeDisk,
    is_in_group: bool,
}

impl DiskFile for NodeFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buffer, offset)
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        self.file.allocate(bytes)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if self.is_in_group {
            let started = clock::now();
            clock::block_until(|| started.saturating_add(self.disk.limits().apply_time));
        }
        self.file.write_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        let started = clock::now();
        clock::block_until(|| started.saturating_add(self.disk.limits().sync_time));
        self.file.sync_data()
    }

    fn bytes(&self) -> io::Result<u64> {
        self.file.bytes()
    }
}
