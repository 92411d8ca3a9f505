//! Decides which spare files to keep for the writer.

use std::path::{Path, PathBuf};
use std::time::Instant;

use crate::segment::SpareFile;

/// Write rate, in bytes per second, above which files are not pre-filled.
const PREFILL_WRITE_RATE_MAX: f64 = (64 << 20) as f64;
/// Files smaller than a segment divided by this are not worth keeping.
const MIN_SIZE_DIVISOR: u32 = 16;

/// The sizes and numbers of spare files to keep.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SparePoolSizes {
    pub(crate) segment_bytes: u32,
    /// Size of each reserve file. `reserve_max` is their number.
    pub(crate) reserve_bytes: u32,
    pub(crate) reserve_max: usize,
    /// Maximum number of full-size files to keep ready.
    pub(crate) ready_max: usize,
}

/// The spare files, and the state that determines whether more are needed.
#[derive(Debug)]
pub(crate) struct SpareInventory {
    sizes: SparePoolSizes,
    /// Full-size files, and smaller ones that were created urgently. The smaller ones are used
    /// until there are enough full-size files.
    ready: Vec<SpareFile>,
    /// Files that only reserved batches may use.
    reserve: Vec<SpareFile>,
    /// Files to delete, because there are enough or larger ones replaced them.
    surplus: Vec<SpareFile>,
    /// Size of the file that the writer is about to activate.
    pub(crate) checked_out_bytes: u64,
    /// Size of the file that the capacity thread is creating or deleting.
    pub(crate) in_progress_bytes: u64,
    pub(crate) next_file: u64,
    /// How many files the log has set out to create for the reserve.
    pub(crate) reserve_attempts: usize,
    pub(crate) wake_requested: bool,
    pub(crate) stop: bool,
    /// Whether to create files ahead of the writer. Stays off until it has written enough to
    /// justify that.
    pub(crate) prefill: bool,
    /// When the writer started its current file. `write_rate` is the rate at which it filled the
    /// previous one, in bytes per second.
    file_started: Instant,
    write_rate: f64,
}

fn total_bytes(files: &[SpareFile]) -> u64 {
    files.iter().map(|file| u64::from(file.capacity)).sum()
}

impl SpareInventory {
    pub(crate) fn new(sizes: SparePoolSizes) -> Self {
        Self {
            sizes,
            ready: Vec::new(),
            reserve: Vec::new(),
            surplus: Vec::new(),
            checked_out_bytes: 0,
            in_progress_bytes: 0,
            next_file: 0,
            reserve_attempts: 0,
            wake_requested: false,
            stop: false,
            prefill: false,
            file_started: Instant::now(),
            write_rate: 0.0,
        }
    }

    /// Returns the number of ready full-size files.
    fn full_size_count(&self) -> usize {
        let is_full_size = |file: &&SpareFile| file.capacity == self.sizes.segment_bytes;
        self.ready.iter().filter(is_full_size).count()
    }

    fn ready_bytes_max(&self) -> u64 {
        self.sizes.ready_max as u64 * u64::from(self.sizes.segment_bytes)
    }

    pub(crate) fn ready_bytes(&self) -> u64 {
        total_bytes(&self.ready)
    }

    pub(crate) fn has_ready(&self, bytes_min: u64) -> bool {
        (self.ready.iter()).any(|file| u64::from(file.capacity) >= bytes_min)
    }

    pub(crate) fn reserve_bytes(&self) -> u64 {
        total_bytes(&self.reserve)
    }

    /// Returns the total size of the files, including those being created, deleted or activated.
    pub(crate) fn bytes(&self) -> u64 {
        self.ready_bytes()
            + self.reserve_bytes()
            + total_bytes(&self.surplus)
            + self.checked_out_bytes
            + self.in_progress_bytes
    }

    /// Returns the number of files missing from the reserve.
    pub(crate) fn missing_reserve(&self) -> usize {
        self.sizes.reserve_max.saturating_sub(self.reserve.len())
    }

    /// Returns whether more files should be created ahead of the writer.
    ///
    /// A fast writer needs the disk's full bandwidth, and pre-filling would write everything twice.
    /// A writer that ran out of space needs any file at all.
    pub(crate) fn needs_more(&self, out_of_space: bool) -> bool {
        let needs_file = if out_of_space {
            self.ready.is_empty()
        } else {
            self.full_size_count() == 0 && self.write_rate <= PREFILL_WRITE_RATE_MAX
        };
        needs_file || self.missing_reserve() > 0
    }

    /// Records that the writer starts a new file after writing `bytes` to the previous one.
    pub(crate) fn record_write_rate(&mut self, bytes: u32) {
        self.write_rate = f64::from(bytes) / self.file_started.elapsed().as_secs_f64();
        self.file_started = Instant::now();
    }

    fn is_needed_in_reserve(&self, capacity: u32) -> bool {
        let reserve_bytes = self.sizes.reserve_bytes;
        let sizes = [reserve_bytes, reserve_bytes.max(self.sizes.segment_bytes)];
        sizes.contains(&capacity) && self.missing_reserve() > 0
    }

    /// Returns whether the pool would keep a file of this size.
    fn would_keep(&self, capacity: u32) -> bool {
        let segment_bytes = self.sizes.segment_bytes;
        if self.is_needed_in_reserve(capacity) {
            return true;
        }
        if capacity == segment_bytes {
            return self.full_size_count() < self.sizes.ready_max;
        }
        capacity >= segment_bytes / MIN_SIZE_DIVISOR
            && self.ready_bytes() + u64::from(capacity) <= self.ready_bytes_max()
    }

    /// Adds a file to the pool, or marks it as surplus if it is not needed.
    pub(crate) fn add(&mut self, spare: SpareFile) {
        let capacity = spare.capacity;
        if !self.would_keep(capacity) {
            self.surplus.push(spare);
            return;
        }
        // I8: fill the reserve first, so that it exists when the disk is full.
        if self.is_needed_in_reserve(capacity) {
            self.reserve.push(spare);
            return;
        }
        self.ready.push(spare);
        while self.ready_bytes() > self.ready_bytes_max() {
            // Files of the usual size stay, even beside larger ones. Otherwise `take_surplus` would
            // find them needed and add them again, without end.
            let evicted = (0..self.ready.len()).min_by_key(|index| {
                let capacity = self.ready[*index].capacity;
                (capacity == self.sizes.segment_bytes, capacity)
            });
            let Some(evicted) = evicted else { break };
            self.surplus.push(self.ready.swap_remove(evicted));
        }
    }

    /// Takes the largest file of at least `bytes_min` bytes, from the reserve if `reserved` allows
    /// it.
    pub(crate) fn take(&mut self, bytes_min: u64, reserved: bool) -> Option<SpareFile> {
        let taken = take_largest(&mut self.ready, bytes_min).or_else(|| {
            reserved
                .then(|| take_largest(&mut self.reserve, bytes_min))
                .flatten()
        });
        self.checked_out_bytes = taken.as_ref().map_or(0, |spare| u64::from(spare.capacity));
        taken
    }

    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        [&self.ready, &self.reserve, &self.surplus]
            .into_iter()
            .flatten()
            .map(|file| file.path.clone())
            .collect()
    }

    /// Takes a file out of the pool, if it is still there.
    pub(crate) fn start_zeroing(&mut self, path: &Path) -> Option<SpareFile> {
        let file = [&mut self.ready, &mut self.reserve, &mut self.surplus]
            .into_iter()
            .find_map(|files| files.extract_if(.., |file| file.path == path).next())?;
        self.in_progress_bytes = file.capacity.into();
        Some(file)
    }

    pub(crate) fn end_zeroing(&mut self, zeroed: Option<SpareFile>) {
        self.in_progress_bytes = 0;
        if let Some(file) = zeroed {
            self.add(file);
        }
    }

    /// Returns a file to delete. Surplus files that are needed again are kept instead.
    pub(crate) fn take_surplus(&mut self) -> Option<SpareFile> {
        while let Some(file) = self.surplus.pop() {
            if !self.would_keep(file.capacity) {
                return Some(file);
            }
            self.add(file);
        }
        None
    }
}

fn take_largest(files: &mut Vec<SpareFile>, bytes_min: u64) -> Option<SpareFile> {
    let index = (0..files.len()).max_by_key(|index| files[*index].capacity)?;
    let fits = u64::from(files[index].capacity) >= bytes_min;
    fits.then(|| files.swap_remove(index))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    const SIZES: SparePoolSizes = SparePoolSizes {
        segment_bytes: 64,
        reserve_bytes: 16,
        reserve_max: 1,
        ready_max: 2,
    };

    fn file(capacity: u32) -> SpareFile {
        SpareFile::recycled(PathBuf::new(), capacity)
    }

    #[test]
    fn small_files_are_used_until_there_are_enough_large_ones() {
        let mut spares = SpareInventory::new(SIZES);
        spares.add(file(16));
        assert_eq!((spares.reserve_bytes(), spares.ready_bytes()), (16, 0));
        assert!(!spares.would_keep(3), "too small to keep");
        for _ in 0..32 {
            spares.add(file(4));
        }
        assert!(
            !spares.would_keep(4),
            "the pool already holds two segments' worth"
        );
        assert!(spares.needs_more(false));
        spares.add(file(64));
        assert!(!spares.needs_more(false));
        assert_eq!(spares.ready_bytes(), 128);
        assert_eq!(spares.take(5, false), Some(file(64)));
        assert_eq!(spares.take(5, false), None);
        assert_eq!(spares.take(5, true), Some(file(16)));
        assert_eq!(spares.take(1, false), Some(file(4)));
        assert_eq!(spares.surplus.len(), 16);
        assert_eq!(
            spares.take_surplus(),
            None,
            "there is capacity for them again"
        );
        assert_eq!(spares.ready_bytes(), 31 * 4);
    }

    #[test]
    fn an_oversized_file_gives_way_to_one_of_the_usual_size() {
        let mut spares = SpareInventory::new(SIZES);
        for capacity in [16, 128, 64] {
            spares.add(file(capacity));
        }

        assert_eq!(spares.ready_bytes(), 64);
        assert_eq!(spares.take_surplus(), Some(file(128)));
        assert_eq!(spares.take_surplus(), None);
    }

    #[test]
    fn surplus_files_are_deleted() {
        let mut spares = SpareInventory::new(SIZES);
        for _ in 0..5 {
            spares.add(file(64));
        }
        assert_eq!((spares.reserve_bytes(), spares.ready_bytes()), (64, 128));
        assert_eq!(
            spares.bytes(),
            5 * 64,
            "a surplus file uses space until it is deleted"
        );
        assert_eq!(spares.take_surplus(), Some(file(64)));
        assert_eq!(spares.take(64, false), Some(file(64)));
        assert_eq!(
            spares.take_surplus(),
            None,
            "the remaining surplus file was reused"
        );
        assert_eq!(spares.ready_bytes(), 128);
    }
}
