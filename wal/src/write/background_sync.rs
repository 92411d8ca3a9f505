//! Background syncs of the active segment, for logs that do not sync every group, so that the final
//! sync of a segment has little left to do.

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use crate::disk::DiskFile;

/// Number of bytes written since the last sync that triggers a new one.
const SYNC_THRESHOLD_BYTES: u32 = 8 << 20;

/// The background sync in progress, if any.
#[derive(Debug, Default)]
pub(crate) struct SegmentBackgroundSync {
    sync: Option<JoinHandle<io::Result<()>>>,
    /// The segment's end when the last sync started.
    start_offset: u32,
}

impl SegmentBackgroundSync {
    /// Records that the segment is written up to `end`, and starts a sync if one is due. Returns
    /// the error of an earlier sync (I7).
    pub(crate) fn on_write(&mut self, file: &Arc<dyn DiskFile>, end: u32) -> io::Result<()> {
        self.start_offset = self.start_offset.min(end);
        if end - self.start_offset < SYNC_THRESHOLD_BYTES {
            return Ok(());
        }
        if self.sync.as_ref().is_some_and(|sync| !sync.is_finished()) {
            return Ok(());
        }
        self.finish()?;
        let file = Arc::clone(file);
        let sync = thread::Builder::new()
            .name("wal-ahead".into())
            .spawn(move || file.sync_data())?;
        self.sync = Some(sync);
        self.start_offset = end;
        Ok(())
    }

    /// Waits for the sync in progress. The caller must handle its error, because the kernel reports
    /// it only once.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        match self.sync.take().map(JoinHandle::join) {
            None => Ok(()),
            Some(Ok(result)) => result,
            Some(Err(_)) => Err(io::Error::other("the background sync thread panicked")),
        }
    }
}
