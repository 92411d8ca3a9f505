//! Records the last applied entry, so that a restarted replica knows which entries it must not let a
//! leader replace (I6).
//!
//! The file is written before an entry is acknowledged, and synced a moment later. Raft does not
//! depend on it, so if it cannot be written or read, the checkpoint stands in for it.

use std::{
    io,
    path::PathBuf,
    sync::{Arc, Mutex},
};

use hermod_wal::disk::{Disk, DiskFile, FileAccessMode};

use super::read_exact;
use crate::{codec, sync::lock, type_config::GroupLogId};

pub(super) const FILE: &str = "committed";

/// The size of the log ID after padding. A CRC-32 precedes it.
const BODY_BYTES: usize = 32;

pub(crate) struct CommitMarker {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    state: Mutex<MarkerState>,
}

#[derive(Default)]
struct MarkerState {
    file: Option<Arc<dyn DiskFile>>,
    written: Option<GroupLogId>,
    is_dirty: bool,
}

impl CommitMarker {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf) -> Self {
        Self {
            disk,
            dir,
            state: Mutex::default(),
        }
    }

    /// Returns the last entry that was recorded.
    pub(crate) fn open(&self) -> Option<GroupLogId> {
        let mut marker = lock(&self.state);
        marker.file = self
            .disk
            .open(&self.dir.join(FILE), FileAccessMode::Write)
            .ok();
        marker.written = marker.file.as_deref().and_then(read);
        marker.written
    }

    pub(super) fn mark(&self, id: GroupLogId) {
        let mut marker = lock(&self.state);
        // After a restart, entries are applied again from the checkpoint.
        if Some(id) <= marker.written {
            return;
        }

        if marker.file.is_none() {
            // If creating the file fails, so does opening it.
            let path = self.dir.join(FILE);
            drop(self.disk.open(&path, FileAccessMode::Fill));
            drop(self.disk.sync_dir(&self.dir));
            marker.file = self.disk.open(&path, FileAccessMode::Write).ok();
        }
        if marker
            .file
            .as_deref()
            .is_some_and(|file| write(file, id).is_ok())
        {
            marker.written = Some(id);
            marker.is_dirty = true;
        }
    }

    pub(crate) fn sync(&self) {
        let mut marker = lock(&self.state);
        let dirty = marker.file.clone().filter(|_| marker.is_dirty);
        marker.is_dirty = false;
        drop(marker);

        if let Some(Err(error)) = dirty.map(|file| file.sync_data()) {
            tracing::debug!(%error, "cannot sync a replica's commit position");
        }
    }
}

fn write(file: &dyn DiskFile, id: GroupLogId) -> io::Result<()> {
    let mut body = codec::encode(&id)?;
    body.resize(BODY_BYTES, 0);
    let checksum = crc32fast::hash(&body).to_le_bytes();
    file.write_at(&[&checksum[..], &body].concat(), 0)
}

fn read(file: &dyn DiskFile) -> Option<GroupLogId> {
    let bytes = read_exact(file, 0, size_of::<u32>() + BODY_BYTES).ok()?;
    let (checksum, body) = bytes.split_first_chunk()?;
    codec::decode(body)
        .ok()
        .filter(|_| u32::from_le_bytes(*checksum) == crc32fast::hash(body))
}
