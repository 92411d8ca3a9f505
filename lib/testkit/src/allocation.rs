//! Counts the memory that a test allocates.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    cell::Cell,
    hint::black_box,
};

thread_local! {
    // Per thread, so that concurrent tests do not count each other's memory.
    static LIVE_BYTES: Cell<isize> = const { Cell::new(0) };
    static PEAK_BYTES: Cell<isize> = const { Cell::new(0) };
}

/// The `#[global_allocator]` of a test binary that uses an [`AllocationMeter`].
pub struct CountingAllocator;

/// Measures the memory that the current thread allocates. A `#[tokio::test]` runs all its tasks on
/// that thread.
pub struct AllocationMeter(());

impl AllocationMeter {
    /// Starts to count from zero.
    ///
    /// # Panics
    /// If [`CountingAllocator`] is not the global allocator.
    pub fn start() -> Self {
        LIVE_BYTES.set(0);
        PEAK_BYTES.set(0);

        drop(black_box(Box::new(0_u8)));
        assert!(PEAK_BYTES.get() > 0, "the allocator does not count");
        Self(())
    }

    /// Returns the most bytes that were allocated at the same time.
    pub fn peak_bytes(self) -> usize {
        PEAK_BYTES.get() as usize
    }
}

fn count(bytes: isize) {
    let live = LIVE_BYTES.get() + bytes;
    LIVE_BYTES.set(live);
    PEAK_BYTES.set(PEAK_BYTES.get().max(live));
}

#[expect(unsafe_code, reason = "an allocator cannot be written without it")]
// SAFETY: every call goes to the system's allocator unchanged, and counting does not allocate.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size() as isize);
        // SAFETY: the caller upholds the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-(layout.size() as isize));
        // SAFETY: the caller upholds the same contract.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        count(new_size as isize - layout.size() as isize);
        // SAFETY: the caller upholds the same contract.
        unsafe { System.realloc(pointer, layout, new_size) }
    }
}
