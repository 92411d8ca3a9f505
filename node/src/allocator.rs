//! The global allocator and its options.

use std::ffi::{c_int, c_long};

/// Messages are allocated on one thread and freed on another, which mimalloc handles well.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Source: `mi_option_purge_delay` in `mimalloc.h`.
const PURGE_DELAY_OPTION: c_int = 15;

/// How long freed memory is kept for reuse. That saves page faults from one batch to the next, but
/// in mimalloc's default of a second, a sink with large batches frees a hundred megabytes.
const PURGE_DELAY_MS: c_long = 250;

/// Sets the allocator's options, unless `MIMALLOC_*` variables override them. Must be called before
/// any other thread starts.
#[expect(unsafe_code, reason = "calls a C function")]
pub(crate) fn configure() {
    unsafe extern "C" {
        fn mi_option_set_default(option: c_int, value: c_long);
    }

    // SAFETY: this is the declaration in `mimalloc.h`, and no other thread reads the options yet.
    unsafe { mi_option_set_default(PURGE_DELAY_OPTION, PURGE_DELAY_MS) };
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No other option has this default, so a new version of mimalloc cannot renumber it unnoticed.
    #[test]
    #[expect(unsafe_code, reason = "calls a C function")]
    fn option_number_is_that_of_the_purge_delay() {
        unsafe extern "C" {
            fn mi_option_get(option: c_int) -> c_long;
        }

        // SAFETY: this is the declaration in `mimalloc.h`, and no test changes an option.
        assert_eq!(unsafe { mi_option_get(PURGE_DELAY_OPTION) }, 1000);
    }
}
