//! The pool of spare files that are ready for the writer.

mod spares;

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex};

use crate::disk::Disk;
use crate::format::file_name::LogFileName;
use crate::lock::lock;
use crate::segment::SpareFile;

use self::spares::{SpareInventory, SparePoolSizes};

/// The pool of spare files, shared by the writer and the capacity thread.
#[derive(Debug)]
pub(crate) struct SpareFilePool {
    pub(crate) spares: Mutex<SpareInventory>,
    /// Wakes the capacity thread.
    pub(crate) wakeup: Condvar,
    /// Notified when the capacity thread has finished creating or deleting a file.
    pub(crate) file_done: Condvar,
    /// Whether the last attempt to create a file ran out of space.
    pub(crate) out_of_space: AtomicBool,
    /// Whether the writer is waiting for the capacity thread to finish a file.
    writer_is_waiting: AtomicBool,
    pub(crate) sizes: SparePoolSizes,
    pub(crate) quota_bytes: Option<u64>,
}

impl SpareFilePool {
    pub(crate) fn new(
        segment_bytes: u32,
        (reserve_bytes, reserve_max): (u32, usize),
        ready_max: usize,
        quota_bytes: Option<u64>,
    ) -> Self {
        let sizes = SparePoolSizes {
            segment_bytes,
            reserve_bytes,
            reserve_max,
            ready_max: ready_max.max(1),
        };
        Self {
            spares: Mutex::new(SpareInventory::new(sizes)),
            wakeup: Condvar::new(),
            file_done: Condvar::new(),
            out_of_space: AtomicBool::new(false),
            writer_is_waiting: AtomicBool::new(false),
            sizes,
            quota_bytes,
        }
    }

    /// Adopts a spare file left by an earlier run.
    pub(crate) fn adopt(&self, spare: SpareFile, number: u64) {
        let mut spares = lock(&self.spares);
        spares.next_file = spares.next_file.max(number + 1);
        spares.add(spare);
    }

    /// Takes a file of at least `bytes_min` bytes, from the reserve if `reserved` allows it.
    pub(crate) fn take(&self, bytes_min: u64, reserved: bool) -> Option<SpareFile> {
        lock(&self.spares).take(bytes_min, reserved)
    }

    /// Stops accounting for the checked-out file, which is now a segment or was deleted.
    pub(crate) fn finish_checkout(&self) {
        lock(&self.spares).checked_out_bytes = 0;
    }

    /// Waits until the capacity thread has finished the file that it is creating or deleting.
    /// Returns `false` if there is none.
    pub(crate) fn wait_for_file(&self) -> bool {
        let mut spares = lock(&self.spares);
        let is_busy = spares.in_progress_bytes > 0;
        self.writer_is_waiting.store(is_busy, Ordering::Release);
        while spares.in_progress_bytes > 0 {
            let ignore_poison = std::sync::PoisonError::into_inner;
            spares = self.file_done.wait(spares).unwrap_or_else(ignore_poison);
        }
        self.writer_is_waiting.store(false, Ordering::Release);
        is_busy
    }

    /// Returns whether the writer is waiting for the capacity thread, or the log is closing.
    pub(crate) fn is_waited_for(&self) -> bool {
        self.writer_is_waiting.load(Ordering::Acquire) || self.is_stopping()
    }

    /// Wakes the capacity thread.
    pub(crate) fn wake(&self) {
        lock(&self.spares).wake_requested = true;
        self.wakeup.notify_one();
    }

    /// Records that the writer starts a new file after writing `bytes` to the previous one.
    pub(crate) fn record_write_rate(&self, bytes: u32) {
        lock(&self.spares).record_write_rate(bytes);
    }

    /// Starts creating files ahead of the writer.
    pub(crate) fn enable_prefill(&self) {
        let mut spares = lock(&self.spares);
        if !spares.prefill {
            spares.prefill = true;
            spares.wake_requested = true;
            self.wakeup.notify_one();
        }
    }

    pub(crate) fn stop(&self) {
        lock(&self.spares).stop = true;
        self.wakeup.notify_one();
        self.file_done.notify_all();
    }

    /// Records that the writer ran out of space. Only successfully creating a file clears the flag.
    pub(crate) fn mark_out_of_space(&self) {
        self.out_of_space.store(true, Ordering::Release);
        self.wake();
    }

    pub(crate) fn is_out_of_space(&self) -> bool {
        self.out_of_space.load(Ordering::Acquire)
    }

    /// Returns the total size of the files, including those being created, deleted or activated.
    pub(crate) fn bytes(&self) -> u64 {
        lock(&self.spares).bytes()
    }

    /// Returns the total size of the ready files, excluding the reserve.
    pub(crate) fn ready_bytes(&self) -> u64 {
        lock(&self.spares).ready_bytes()
    }

    /// Returns whether a file of at least this size is ready, outside the reserve.
    pub(crate) fn has_ready(&self, bytes_min: u64) -> bool {
        lock(&self.spares).has_ready(bytes_min)
    }

    /// Returns the total size of the reserve files.
    pub(crate) fn reserve_bytes(&self) -> u64 {
        lock(&self.spares).reserve_bytes()
    }

    /// Returns the number of bytes missing from the reserve.
    pub(crate) fn missing_reserve_bytes(&self) -> u64 {
        lock(&self.spares).missing_reserve() as u64 * u64::from(self.sizes.reserve_bytes)
    }

    pub(crate) fn is_stopping(&self) -> bool {
        lock(&self.spares).stop
    }

    /// Takes over a dead segment's file, to be reused or deleted.
    pub(crate) fn recycle(
        &self,
        disk: &dyn Disk,
        dir: &std::path::Path,
        file: &SpareFile,
    ) -> io::Result<()> {
        let path = {
            let mut spares = lock(&self.spares);
            spares.next_file += 1;
            LogFileName::Spare(spares.next_file).path(dir)
        };
        disk.rename(&file.path, &path)?;
        if let Err(error) = disk.sync_dir(dir) {
            // After a power loss the file may revert to its old name, so it must not hold new data.
            drop(disk.remove(&path));
            return Err(error);
        }
        lock(&self.spares).add(SpareFile::recycled(path, file.capacity));
        Ok(())
    }
}
