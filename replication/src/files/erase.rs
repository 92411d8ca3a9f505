//! Erases the segments that a replica's checkpoint has sealed. No entry is applied to those again.

use std::io;

use hermod_wal::{ErasureError, Log, SegmentOwner};

use super::ReplicaFiles;
use crate::sync::lock;

impl ReplicaFiles {
    /// `log` is the log that is open on the files, if this replica leads.
    pub(crate) fn erase(&self, log: Option<&Log>) -> Result<(), ErasureError> {
        let mut eraser = lock(&self.eraser);
        if std::mem::take(&mut *lock(&self.is_being_read)) {
            return Err(ErasureError::InUse);
        }

        self.discard_abandoned_copy()?;
        for segment in self.modify(|current| Ok(std::mem::take(&mut current.repaired)))? {
            eraser.forget(segment);
        }
        // A backup may have kept them at the last checkpoint.
        self.delete_obsolete()?;

        let segments: Vec<u64> = self.checkpoint.borrow().segments.keys().copied().collect();
        eraser.run(
            &*self.disk,
            &self.dir,
            &segments,
            &ReplicaSegments { files: self, log },
        )
    }
}

struct ReplicaSegments<'a> {
    files: &'a ReplicaFiles,
    log: Option<&'a Log>,
}

impl SegmentOwner for ReplicaSegments<'_> {
    fn check(&self) -> Result<(), ErasureError> {
        self.files.ensure_open()?;
        // Both copy an earlier checkpoint, in which the records may be live.
        if self.files.is_being_backed_up() || !self.files.transfers.is_empty() {
            return Err(ErasureError::InUse);
        }
        Ok(())
    }

    fn replace(&self, number: u64, rename: &dyn Fn() -> io::Result<()>) -> io::Result<()> {
        // Without a new checkpoint, no segment is deleted.
        let _checkpoint = lock(&self.files.checkpoint_lock);
        self.files.ensure_open()?;
        let is_being_read = lock(&self.files.is_being_read);
        if *is_being_read {
            return Err(io::Error::other(ErasureError::InUse));
        }
        if self.files.checkpoint.borrow().is_sealed(number) {
            rename()?;
        }

        if let Some(log) = self.log {
            log.release_segment_file(number);
        }
        Ok(())
    }
}
