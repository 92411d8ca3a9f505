//! Replaces a damaged segment file with an intact copy.

use std::{io, sync::Arc};

use hermod_wal::disk::{DiskFile, FileAccessMode};

use super::{QUARANTINE_PREFIX, ReplicaFiles};
use crate::{state::GroupState, sync::lock};

const TEMP_FILE: &str = "repair.tmp";

impl ReplicaFiles {
    /// Preserves a segment's file under its quarantine name (I6).
    pub(crate) fn quarantine(&self, segment: u64) -> io::Result<()> {
        let name = format!("{QUARANTINE_PREFIX}{segment:016x}.wal");
        match (self.disk).link(&self.segment_path(segment), &self.dir.join(name)) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => self.disk.sync_dir(&self.dir),
        }
    }

    /// Creates the empty file in which a replacement is assembled.
    pub(crate) fn create_replacement(&self) -> io::Result<Arc<dyn DiskFile>> {
        // An abandoned repair may be between checking the previous file and renaming it.
        let _replacing = lock(&self.checkpoint_lock);
        self.discard_replacement();
        (self.disk).open(&self.dir.join(TEMP_FILE), FileAccessMode::Fill)
    }

    /// Deletes the replacement, if there is one.
    pub(crate) fn discard_replacement(&self) {
        drop(self.disk.remove(&self.dir.join(TEMP_FILE)));
    }

    /// Puts the synced replacement in a segment's place, unless it is damaged too. Returns whether
    /// it did. `state` is the state in which it was copied.
    pub(crate) fn replace(&self, state: &GroupState, segment: u64) -> io::Result<bool> {
        let _replacing = lock(&self.checkpoint_lock);
        let replacement = self.dir.join(TEMP_FILE);
        if !self.is_intact_copy(state, segment, &replacement)? {
            return Ok(false);
        }
        self.modify(|current| {
            // The copy lacks anything that has been applied since.
            if !state.is_sealed(segment) && current.state.applied != state.applied {
                return Ok(false);
            }
            // An index that was built from the damaged file omits records. It may not exist.
            drop(self.disk.remove(&self.index_path(segment)));
            self.disk
                .rename(&replacement, &self.segment_path(segment))?;
            self.disk.sync_dir(&self.dir)?;
            current.dirty.remove(&segment);
            current.repaired.push(segment);
            Ok(true)
        })
    }
}
