//! Returns a stopped replica's directory to the empty state.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_wal::disk::Disk;

use super::{QUARANTINE_PREFIX, ReplicaFiles, checkpoint, commit_marker};
use crate::state::GroupState;

impl ReplicaFiles {
    /// Opens a damaged directory as if it had no checkpoint. Changes nothing.
    pub(crate) fn without_checkpoint(disk: Arc<dyn Disk>, dir: PathBuf) -> Self {
        Self::with_state(disk, dir, GroupState::default())
    }

    /// Quarantines the checkpoint and its truncated segments (I6). Returns the segments that are
    /// known to be complete.
    pub(crate) fn quarantine_checkpoint(&self) -> io::Result<Vec<u64>> {
        let (disk, dir) = (&*self.disk, &self.dir);
        let state = checkpoint::read_unchecked(disk, dir).unwrap_or_default();
        let incomplete = checkpoint::incomplete_segments(disk, dir, &state)?;
        // A segment that is being copied has its full size, so no checkpoint may refer to it.
        let kept = dir.join(format!("{QUARANTINE_PREFIX}{}", checkpoint::FILE));
        ignore_missing(disk.rename(&dir.join(checkpoint::FILE), &kept))?;
        disk.sync_dir(dir)?;
        for segment in &incomplete {
            ignore_missing(self.quarantine(*segment))?;
            self.remove_if_present(&self.segment_path(*segment))?;
        }
        let is_complete =
            |segment: &u64| state.is_sealed(*segment) && !incomplete.contains(segment);
        Ok(state.segments.keys().copied().filter(is_complete).collect())
    }

    /// Deletes the checkpoint and all segments. Quarantined files are kept.
    pub(crate) fn delete_all(&self) -> io::Result<()> {
        self.remove_if_present(&self.dir.join(commit_marker::FILE))?;
        self.remove_if_present(&self.dir.join(checkpoint::FILE))?;
        self.disk.sync_dir(&self.dir)?;
        self.delete_segments(&(0..u64::MAX))
    }

    pub(super) fn remove_if_present(&self, path: &Path) -> io::Result<()> {
        ignore_missing(self.disk.remove(path))
    }
}

/// Treats an operation on a file that does not exist as successful.
pub(crate) fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
