//! Copies of a replica's files.

use std::{
    fs::{self, File},
    io,
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use super::{ReplicaFiles, checkpoint, segment_name};
use crate::{state::GroupState, sync::lock};

/// Keeps a replica's files and the Raft entries after its checkpoint, until it is dropped.
pub(crate) struct BackupPin(Arc<ReplicaFiles>);

impl BackupPin {
    pub(crate) fn new(files: Arc<ReplicaFiles>) -> Self {
        files.backups.fetch_add(1, Ordering::AcqRel);
        Self(files)
    }
}

impl Drop for BackupPin {
    fn drop(&mut self) {
        self.0.backups.fetch_sub(1, Ordering::AcqRel);
    }
}

/// A checkpoint and the file that holds it.
pub(crate) struct CheckpointFile {
    pub(crate) state: GroupState,
    /// The file's name and contents, unless no checkpoint has been written yet.
    pub(crate) file: Option<(&'static str, Vec<u8>)>,
}

impl ReplicaFiles {
    /// Returns whether a [`BackupPin`] exists. Does not block.
    pub(crate) fn is_being_backed_up(&self) -> bool {
        self.backups.load(Ordering::Acquire) > 0
    }

    /// Reads the latest checkpoint.
    pub(crate) fn read_checkpoint_file(&self) -> io::Result<CheckpointFile> {
        let _checkpoint = lock(&self.checkpoint_lock);
        let state = self.checkpoint.borrow().clone();
        let read = |_| fs::read(self.dir.join(checkpoint::FILE));
        let contents = state.applied.map(read).transpose()?;
        Ok(CheckpointFile {
            state,
            file: contents.map(|contents| (checkpoint::FILE, contents)),
        })
    }

    /// Durably copies the checkpoint and its segments to a new directory. Nothing may be writing to
    /// them.
    pub(crate) fn copy_to(&self, to: &Path) -> io::Result<()> {
        fs::create_dir(to)?;
        let CheckpointFile { state, file } = self.read_checkpoint_file()?;
        let segments = state.segments.keys().map(|segment| segment_name(*segment));
        for name in segments.chain(file.map(|(name, _)| name.to_owned())) {
            let mut copy = File::create_new(to.join(&name))?;
            io::copy(&mut File::open(self.dir.join(&name))?, &mut copy)?;
            copy.sync_all()?;
        }
        File::open(to)?.sync_all()
    }
}
