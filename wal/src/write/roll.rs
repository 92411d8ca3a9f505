//! Rolls to the next segment: obtains its file and handles the case where none is available.

use std::io;

use super::{LogSegmentWriter, MARKER_BYTES, SegmentRollError};
use crate::capacity::create_urgent;
use crate::disk::{FileAccessMode, is_out_of_space};
use crate::format::TABLE_OFFSET;
use crate::format::file_name::LogFileName;
use crate::segment::{ActiveSegment, NewSegmentPosition, SpareFile, activate};
use crate::shared::erasure::SealRequest;

/// Returns the size of the smallest segment with this table and this many frame bytes.
pub(super) fn file_bytes_min(table: &[u8], frame_bytes: usize) -> u64 {
    (TABLE_OFFSET + table.len() + frame_bytes + 2 * MARKER_BYTES) as u64
}

impl LogSegmentWriter {
    /// Seals the active segment before it is full.
    pub(super) fn seal_segment(&mut self, request: SealRequest) {
        match self.roll(0, false, Some(request.file)) {
            // The erasure may have stopped waiting.
            Ok(()) => request.sealed.send(self.active.header.number).unwrap_or(()),
            Err(SegmentRollError::OutOfSpace) => self.become_full(0, false),
            Err(SegmentRollError::Failed(error)) => self.poison_log(&error),
        }
    }

    /// Starts a new segment with space for at least the given number of frame bytes.
    pub(super) fn roll(
        &mut self,
        needed_bytes: usize,
        reserved: bool,
        mut offered: Option<SpareFile>,
    ) -> Result<(), SegmentRollError> {
        if !self.poisoned && self.synced_frame < self.next_frame {
            // A segment must be fully synced before its successor records where it ends.
            if let Err(error) = self.sync() {
                self.poison_segment();
                tracing::error!(segment = self.active.header.number, %error, "cannot sync the log");
            }
        }
        let table = self.shared.state().durable_table().encode();
        let mut last_error = None;
        for _ in 0..2 {
            match self.roll_once(needed_bytes, reserved, &table, offered.take()) {
                Ok(active) => {
                    self.switch_to(active);
                    return Ok(());
                }
                Err(SegmentRollError::OutOfSpace) => {
                    self.poisoned |= self.has_successor();
                    return Err(SegmentRollError::OutOfSpace);
                }
                Err(SegmentRollError::Failed(error)) => {
                    tracing::error!(%error, "cannot start a new log segment");
                    last_error = Some(error);
                }
            }
        }
        Err(SegmentRollError::Failed(
            last_error.unwrap_or_else(|| io::ErrorKind::Other.into()),
        ))
    }

    /// Returns whether the next segment's file exists even though starting it failed. It may
    /// survive a power loss, and it records where this segment ends, so anything appended here now
    /// would be truncated.
    fn has_successor(&self) -> bool {
        let next = LogFileName::Live(self.active.header.number + 1).path(&self.shared.dir);
        self.shared.disk.open(&next, FileAccessMode::Read).is_ok()
    }

    fn roll_once(
        &self,
        needed_bytes: usize,
        reserved: bool,
        table: &[u8],
        offered: Option<SpareFile>,
    ) -> Result<ActiveSegment, SegmentRollError> {
        let bytes_min = file_bytes_min(table, needed_bytes);
        let spare = match offered {
            Some(file) if u64::from(file.capacity) >= bytes_min => file,
            too_small => {
                if let Some(file) = too_small {
                    drop(self.shared.disk.remove(&file.path));
                }
                self.shared.pool.enable_prefill();
                self.shared.pool.record_write_rate(self.active.end);
                match self.acquire_larger_spare(bytes_min) {
                    Some(spare) => spare,
                    None => self.acquire_spare(bytes_min, reserved)?,
                }
            }
        };

        let position = NewSegmentPosition {
            number: self.active.header.number + 1,
            previous: self.active.header.number,
            previous_end: self.active.end,
            first_frame: self.next_frame,
        };
        let (disk, dir) = (self.shared.disk.as_ref(), &self.shared.dir);
        activate(disk, dir, &spare, position, table).map_err(|error| {
            // I7: the file failed, so it is never reused. Removing it is best effort.
            drop(disk.remove(&spare.path));
            self.shared.pool.finish_checkout();
            if is_out_of_space(&error) {
                SegmentRollError::OutOfSpace
            } else {
                SegmentRollError::Failed(error)
            }
        })
    }

    /// Obtains a file above the usual size if the disk prefers small files, and batches like the
    /// next one would leave more than an eighth of those unused.
    fn acquire_larger_spare(&self, bytes_min: u64) -> Option<SpareFile> {
        let pool = &self.shared.pool;
        let bytes = (bytes_min * 8).min(u64::from(self.shared.segment_bytes));
        if bytes <= u64::from(pool.sizes.segment_bytes) || bytes < bytes_min {
            return None;
        }

        pool.take(bytes, false)
            .or_else(|| create_urgent(&self.shared, bytes, false).ok())
    }

    /// Obtains a file for the next segment: a ready one, a newly created one, or one from the
    /// reserve.
    fn acquire_spare(&self, bytes_min: u64, reserved: bool) -> Result<SpareFile, SegmentRollError> {
        let pool = &self.shared.pool;
        loop {
            if let Some(spare) = pool.take(bytes_min, false) {
                return Ok(spare);
            }
            match create_urgent(&self.shared, bytes_min, false) {
                Ok(spare) => return Ok(spare),
                Err(error) if !is_out_of_space(&error) => {
                    return Err(SegmentRollError::Failed(error));
                }
                // The capacity thread may be using the missing space to fill a file, so wait for it
                // before declaring the log full.
                Err(_) if pool.wait_for_file() => {}
                Err(_) => break,
            }
        }
        if !reserved {
            return Err(SegmentRollError::OutOfSpace);
        }
        if let Some(spare) = pool.take(bytes_min, true) {
            return Ok(spare);
        }
        create_urgent(&self.shared, bytes_min, true).map_err(|error| {
            if is_out_of_space(&error) {
                SegmentRollError::OutOfSpace
            } else {
                SegmentRollError::Failed(error)
            }
        })
    }

    fn switch_to(&mut self, active: ActiveSegment) {
        let previous = std::mem::replace(&mut self.active, active.clone());
        let was_poisoned = std::mem::replace(&mut self.poisoned, false);
        self.record_sync();
        let index = {
            let mut state = self.shared.state();
            state.trimmed = true;
            state.begin_segment(active)
        };
        if !was_poisoned {
            self.shared.on_segment_sealed(&previous, index);
        }
        self.shared.pool.finish_checkout();
        self.shared.pool.wake();
    }
}
