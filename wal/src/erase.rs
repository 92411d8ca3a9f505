//! Erasure (I15): removes the contents of trimmed records from a log's files.
//!
//! A pass zeroes the spare files, seals the active segment, and replaces each sealed segment that has
//! such records with a copy that has zeros instead. Live records keep their places.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use crate::Log;
use crate::capacity::{FIRST_SEGMENT_BYTES, create_unused, publish_capacity};
use crate::disk::FileAccessMode;
use crate::error::ErasureError;
use crate::format::{PAGE_BYTES, TABLE_OFFSET};
use crate::lock::lock;
use crate::segment::SpareFile;
use crate::segment::eraser::SegmentOwner;
use crate::segment::eraser::rewrite::{CHUNK_BYTES, has_data};
use crate::shared::SharedLogState;
use crate::shared::erasure::SealRequest;
use crate::shared::state::LogPhase;
use crate::write::MARKER_BYTES;

/// How often a pass that waits for the writer checks that the log is still open.
const WRITER_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Log {
    /// Overwrites all durably trimmed or removed records with zeros. Blocks, and pauses for as long as
    /// it works. Does nothing if no record was trimmed since the last call.
    ///
    /// The log's disk must be able to rename a file over a segment. Registers and quarantined files
    /// are left as they are.
    pub fn erase(&self) -> Result<(), ErasureError> {
        let shared = self.shared();
        let mut eraser = lock(&shared.erasure.eraser);
        let recycle_from = &shared.erasure.recycle_from;

        let result = if_trimmed(shared, || {
            self.check()?;
            recycle_from.store(u64::MAX, Ordering::SeqCst);
            zero_spares(shared)?;
            let newest = seal(shared)?;
            recycle_from.store(newest, Ordering::SeqCst);

            let segments: Vec<u64> = shared.state().live.keys().copied().collect();
            eraser.run(shared.disk.as_ref(), &shared.dir, &segments, self)
        });
        recycle_from.store(0, Ordering::SeqCst);
        result
    }

    /// Does only the sealing of [`erase`](Self::erase), for a log whose replicas each run a
    /// [`SegmentEraser`](crate::SegmentEraser).
    pub fn seal_for_erasure(&self) -> Result<(), ErasureError> {
        let shared = self.shared();
        let _pass = lock(&shared.erasure.eraser);
        if_trimmed(shared, || seal(shared).map(drop))
    }

    /// Closes the file of a segment that has been replaced, so that its space is freed.
    pub fn release_segment_file(&self, number: u64) {
        self.shared().readers.unpin(number);
        self.shared().caches.evict(number);
    }
}

impl SegmentOwner for Log {
    fn check(&self) -> Result<(), ErasureError> {
        let shared = self.shared();
        ensure_open(shared)?;
        // The copy of an earlier state has records that were trimmed since.
        if Arc::strong_count(&shared.erasure.snapshots) > 1 {
            return Err(ErasureError::InUse);
        }
        Ok(())
    }

    fn replace(&self, number: u64, rename: &dyn Fn() -> io::Result<()>) -> io::Result<()> {
        let _files = lock(&self.shared().erasure.files);
        if self.shared().state().live.contains_key(&number) {
            rename()?;
            self.release_segment_file(number);
        }
        Ok(())
    }
}

fn ensure_open(shared: &SharedLogState) -> Result<(), ErasureError> {
    let is_open = shared.state().phase == LogPhase::Open;
    is_open.then_some(()).ok_or(ErasureError::NotWritable)
}

fn if_trimmed(
    shared: &SharedLogState,
    pass: impl FnOnce() -> Result<(), ErasureError>,
) -> Result<(), ErasureError> {
    ensure_open(shared)?;
    if !std::mem::take(&mut shared.state().needs_erasure) {
        return Ok(());
    }
    pass().inspect_err(|_| shared.state().needs_erasure = true)
}

/// Starts a new segment, and returns its number. It is sized for the traffic that the last one saw,
/// because unused space counts as garbage and would cause compaction.
fn seal(shared: &SharedLogState) -> Result<u64, ErasureError> {
    let written = shared
        .state()
        .active
        .as_ref()
        .map_or(0, |active| active.end);
    let table_bytes = shared.state().durable_table().bytes();
    let capacity = written
        .saturating_mul(2)
        .max(FIRST_SEGMENT_BYTES)
        .min(shared.pool.sizes.segment_bytes)
        .max((TABLE_OFFSET + table_bytes + 4 * MARKER_BYTES) as u32)
        .next_multiple_of(PAGE_BYTES);

    let (sealed, reply) = mpsc::sync_channel(1);
    let file = create_unused(shared, capacity)?;
    shared.state().seal_request = Some(SealRequest { file, sealed });
    shared.writer_wakeup.notify_one();

    loop {
        match reply.recv_timeout(WRITER_POLL_INTERVAL) {
            Ok(number) => return Ok(number),
            Err(mpsc::RecvTimeoutError::Timeout) => ensure_open(shared)?,
            Err(mpsc::RecvTimeoutError::Disconnected) => return Err(ErasureError::NotWritable),
        }
    }
}

/// I8: the files are zeroed rather than deleted, because the reserve might not get its space back.
fn zero_spares(shared: &SharedLogState) -> io::Result<()> {
    let pool = &shared.pool;
    let paths = {
        let _files = lock(&shared.erasure.files);
        lock(&pool.spares).paths()
    };

    for path in paths {
        let _files = lock(&shared.erasure.files);
        let Some(spare) = lock(&pool.spares).start_zeroing(&path) else {
            continue;
        };
        let result = zero_file(shared, &spare);
        if result.is_err() {
            // I7: a file that failed is never written again.
            drop(shared.disk.remove(&path));
        }

        lock(&pool.spares).end_zeroing(result.is_ok().then_some(spare));
        pool.file_done.notify_all();
        publish_capacity(shared);
        result?;
    }
    Ok(())
}

/// Zeroes the headers last, so that a file without them is known to have nothing else.
fn zero_file(shared: &SharedLogState, spare: &SpareFile) -> io::Result<()> {
    let file = shared.disk.open(&spare.path, FileAccessMode::Write)?;
    let headers_end = spare.capacity.min(TABLE_OFFSET as u32);
    if !has_data(file.as_ref(), 0..headers_end)? {
        return Ok(());
    }

    let zeros = vec![0; CHUNK_BYTES];
    for range in [headers_end..spare.capacity, 0..headers_end] {
        for offset in range.clone().step_by(CHUNK_BYTES) {
            let length = CHUNK_BYTES.min((range.end - offset) as usize);
            file.write_at(&zeros[..length], offset.into())?;
        }
        file.sync_data()?;
    }
    Ok(())
}
