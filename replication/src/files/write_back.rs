//! Syncs segment data in small portions ahead of the checkpoint.
//!
//! A checkpoint that had to write a whole segment would occupy the disk, and hold up the Raft log's
//! syncs on all replicas at the same time.

use std::{io, sync::Arc};

use super::{CurrentFiles, ReplicaFiles};
use crate::sync::lock;

/// Large enough to use a disk's bandwidth, and about as much as a request to a follower holds.
const PORTION_BYTES: usize = 2 << 20;

impl ReplicaFiles {
    /// Waits until a portion has been applied. Does not block.
    pub(crate) async fn wait_for_portion(&self) {
        self.portion_applied.notified().await;
    }

    /// Syncs the segments that are still in use. Entries can be applied in the meantime.
    pub(crate) fn write_back(&self) -> io::Result<()> {
        // I7: the kernel reports a failed write once, so a concurrent checkpoint could miss it.
        let _checkpoint = lock(&self.checkpoint_lock);
        let files: Vec<_> = self.modify(|current| {
            Ok(current
                .dirty
                .iter()
                .filter(|(segment, _)| current.state.segments.contains_key(segment))
                .map(|(_, file)| Arc::clone(file))
                .collect())
        })?;

        files
            .iter()
            .try_for_each(|file| file.sync_data())
            .inspect_err(|error| lock(&self.current).closed = Some(error.to_string().into()))
    }

    pub(super) fn add_to_portion(&self, current: &mut CurrentFiles, bytes: usize) {
        current.portion_bytes += bytes;
        if current.portion_bytes >= PORTION_BYTES {
            current.portion_bytes = 0;
            self.portion_applied.notify_one();
        }
    }
}
