//! The cursors of a log's readers, which pin the segments that they are in.

use std::fmt::Debug;
use std::sync::{Arc, Mutex, Weak};

use crate::lock::lock;

/// A cursor that can let go of its segment. It looks up its records again at its next read.
pub(crate) trait SegmentPin: Debug + Send {
    fn unpin(&mut self, segment: u64);
}

#[derive(Debug, Default)]
pub(crate) struct ReaderCursors(Mutex<Vec<Weak<Mutex<dyn SegmentPin>>>>);

impl ReaderCursors {
    pub(crate) fn create<C: SegmentPin + Default + 'static>(&self) -> Arc<Mutex<C>> {
        let cursor = Arc::default();
        let registered: Weak<Mutex<C>> = Arc::downgrade(&cursor);

        let mut cursors = lock(&self.0);
        cursors.retain(|cursor| cursor.strong_count() > 0);
        cursors.push(registered);
        cursor
    }

    /// Makes the readers that are not reading right now let go of a segment.
    pub(crate) fn unpin(&self, segment: u64) {
        for cursor in lock(&self.0).iter().filter_map(Weak::upgrade) {
            if let Ok(mut cursor) = cursor.try_lock() {
                cursor.unpin(segment);
            }
        }
    }
}
