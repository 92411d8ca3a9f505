//! The disk and file operations of the simulated disk.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rand::RngExt;

use super::volume::next_salt;
use super::{SimDisk, SimDiskState};
use crate::disk::{Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode};

#[derive(Debug)]
struct SimDirLock {
    disk: SimDisk,
    path: PathBuf,
}

impl DiskLockGuard for SimDirLock {}

impl Drop for SimDirLock {
    fn drop(&mut self) {
        self.disk.state().locked.remove(&self.path);
    }
}

impl Disk for SimDisk {
    fn create_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        let state = self.state();
        let entries = state.volume.names().filter_map(|(path, file)| {
            let name = path.strip_prefix(dir).ok()?.to_str()?;
            Some(DiskDirEntry {
                name: name.to_owned(),
                bytes: file.bytes() as u64,
            })
        });
        Ok(entries.filter(|file| !file.name.contains('/')).collect())
    }

    fn lock(&self, path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        let is_free = self.state().locked.insert(path.to_owned());
        let guard = || SimDirLock {
            disk: self.clone(),
            path: path.to_owned(),
        };
        Ok(is_free.then(|| Box::new(guard()) as Box<dyn DiskLockGuard>))
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.state();
        let file = if access == FileAccessMode::Fill {
            state.step()?;
            state.faults.directory_op()?;
            state.volume.create(path)
        } else {
            state.volume.find(path)?
        };
        *state.open_handles.entry(file).or_default() += 1;
        Ok(Arc::new(SimFileHandle {
            disk: self.clone(),
            file,
        }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.step()?;
        state.faults.directory_op()?;
        state.volume.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.step()?;
        state.faults.directory_op()?;
        state.volume.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.step()?;
        state.faults.directory_op()?;
        state.volume.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut guard = self.state();
        let state = &mut *guard;
        state.step()?;
        state.faults.directory_op()?;
        state.volume.sync_dir(dir);
        let open_handles = &state.open_handles;
        state
            .volume
            .free_unlinked(|file| open_handles.contains_key(&file));
        Ok(())
    }

    fn space(&self, _dir: &Path) -> io::Result<DiskCapacity> {
        Ok(DiskCapacity {
            total_bytes: 1 << 40,
            available_bytes: 1 << 40,
        })
    }

    fn entropy(&self) -> u64 {
        let mut state = self.state();
        let salt = next_salt(state.volume.salt);
        state.volume.salt = salt;
        salt ^ (salt >> 29)
    }
}

#[derive(Debug)]
struct SimFileHandle {
    disk: SimDisk,
    file: u64,
}

impl Drop for SimFileHandle {
    fn drop(&mut self) {
        let mut state = self.disk.state();
        let handles = state.open_handles.remove(&self.file).unwrap_or_default();
        if handles > 1 {
            state.open_handles.insert(self.file, handles - 1);
        }
    }
}

impl DiskFile for SimFileHandle {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut state = self.disk.state();
        let read = state.volume.file(self.file)?.read(buffer, offset as usize);
        state.counts.read_bytes += read as u64;
        Ok(read)
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        let mut state = self.disk.state();
        state.step()?;
        state.faults.write()?;
        let size = state.volume.file(self.file)?.bytes() as u64;
        let growth = bytes.saturating_sub(size);
        if state
            .capacity
            .is_some_and(|capacity| state.volume.bytes() + growth > capacity)
        {
            return Err(io::ErrorKind::StorageFull.into());
        }
        state.volume.file_mut(self.file)?.extend(bytes as usize);
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.disk.state();
        state.step()?;
        state.counts.writes += 1;
        let mut outcome = state.faults.write();
        let mut written = bytes.len();
        if outcome.is_err() {
            written = state.rng.random_range(0..=written);
        }
        let size = state.volume.file(self.file)?.bytes() as u64;
        let growth = (offset + written as u64).saturating_sub(size);
        if let Some(capacity) = state.capacity
            && growth > 0
        {
            let shortfall = (state.volume.bytes() + growth).saturating_sub(capacity);
            if shortfall > 0 {
                // Like a real file system, write as much as fits.
                written -= shortfall.min(written as u64) as usize;
                outcome = Err(io::ErrorKind::StorageFull.into());
            }
        }
        let step = state.counts.steps;
        let content = state.volume.file_mut(self.file)?;
        content.write(&bytes[..written], offset as usize, step);
        outcome
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.disk.state();
        state.blocked_syncs += 1;
        if state.syncs_blocked {
            self.disk.0.gate.notify_all();
        }
        while state.syncs_blocked {
            state = self.disk.wait(state);
        }
        state.blocked_syncs -= 1;
        state.step()?;
        state.counts.syncs += 1;
        let outcome = state.faults.sync();
        let SimDiskState { volume, rng, .. } = &mut *state;
        let content = volume.file_mut(self.file)?;
        match outcome {
            Ok(()) => content.sync(),
            Err(_) => content.fail_sync(rng),
        }
        outcome
    }

    fn bytes(&self) -> io::Result<u64> {
        Ok(self.disk.state().volume.file(self.file)?.bytes() as u64)
    }
}
