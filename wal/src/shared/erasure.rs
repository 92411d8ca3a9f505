//! What erasure passes share with the writer and the cleaner.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, mpsc};

use crate::segment::SpareFile;
use crate::segment::eraser::SegmentEraser;

#[derive(Debug, Default)]
pub(crate) struct ErasureState {
    /// Held during a pass.
    pub(crate) eraser: Mutex<SegmentEraser>,
    /// Held while segment and spare files are removed, created or replaced in the background.
    pub(crate) files: Mutex<()>,
    /// Earlier segments are deleted, because recycling would carry their contents past the pass.
    pub(crate) recycle_from: AtomicU64,
    /// Each [`LogSnapshot`](crate::LogSnapshot) holds a reference.
    pub(crate) snapshots: Arc<()>,
}

/// Asks the writer to continue in a file that has never been used.
#[derive(Debug)]
pub(crate) struct SealRequest {
    pub(crate) file: SpareFile,
    /// Receives the number of the new segment.
    pub(crate) sealed: mpsc::SyncSender<u64>,
}
