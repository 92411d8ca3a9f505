//! Queues the indexes of sealed segments for writing to disk. See [`index`](crate::segment::index)
//! for their purpose.

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use crate::disk::Disk;
use crate::format::SegmentHeader;
use crate::format::file_name::LogFileName;
use crate::lock::lock;
use crate::segment::index::SegmentIndex;

/// Maximum number of indexes queued for writing (I9). Beyond it, the oldest is dropped.
const QUEUED_MAX: usize = 16;

/// Tracks which segments have an index on disk and which indexes are queued for writing.
#[derive(Debug)]
pub(crate) struct IndexFileStore {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    state: Mutex<IndexFileState>,
}

#[derive(Debug, Default)]
struct IndexFileState {
    queued: VecDeque<(SegmentHeader, u32, Arc<SegmentIndex>)>,
    saved: BTreeSet<u64>,
}

impl IndexFileStore {
    /// Creates the store from the index files that already exist.
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        saved: impl IntoIterator<Item = u64>,
    ) -> Self {
        let state = IndexFileState {
            saved: saved.into_iter().collect(),
            ..IndexFileState::default()
        };
        Self {
            disk,
            dir,
            state: Mutex::new(state),
        }
    }

    /// Reads the index of a segment that ends at `end`, if there is one.
    pub(crate) fn load(&self, header: &SegmentHeader, end: u32) -> Option<SegmentIndex> {
        if !lock(&self.state).saved.contains(&header.number) {
            return None;
        }
        SegmentIndex::load(self.disk.as_ref(), &self.dir, header, end)
    }

    /// Queues the index of a segment that ends at `end`, for the capacity thread to write.
    pub(crate) fn enqueue(&self, header: &SegmentHeader, end: u32, index: Arc<SegmentIndex>) {
        let mut state = lock(&self.state);
        if state.queued.len() >= QUEUED_MAX {
            state.queued.pop_front();
        }
        state.queued.push_back((*header, end, index));
    }

    /// Removes the index of a segment.
    pub(crate) fn remove(&self, number: u64) {
        let was_saved = {
            let mut state = lock(&self.state);
            state.queued.retain(|(header, ..)| header.number != number);
            state.saved.remove(&number)
        };
        if was_saved {
            // If this fails, the next open removes the orphaned file.
            drop(
                self.disk
                    .remove(&LogFileName::Index(number).path(&self.dir)),
            );
        }
    }

    /// Writes the queued indexes. Unless asked to include it, skips the newest, because its segment
    /// is reclaimed soon if readers keep up.
    pub(crate) fn save(&self, include_newest: bool) {
        loop {
            let (header, end, index) = {
                let mut state = lock(&self.state);
                if state.queued.len() <= usize::from(!include_newest) {
                    return;
                }
                let Some(next) = state.queued.pop_front() else {
                    return;
                };
                state.saved.insert(next.0.number);
                next
            };
            if let Err(error) = index.save(self.disk.as_ref(), &self.dir, &header, end) {
                // The index is rebuilt on demand.
                tracing::debug!(segment = header.number, %error, "cannot write an index");
                self.remove(header.number);
            }
        }
    }
}
