//! The global allocator and its options.

use std::{
    ffi::{c_int, c_long},
    thread,
    time::Duration,
};

use rustix::process::{Resource, getrlimit};

/// Messages are allocated on one thread and freed on another, which mimalloc handles well.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Source: `mi_option_purge_delay` in `mimalloc.h`.
const PURGE_DELAY_OPTION: c_int = 15;

/// How long freed memory is kept for reuse. That saves page faults from one batch to the next, but
/// in mimalloc's default of a second, a sink with large batches frees a hundred megabytes.
const PURGE_DELAY_MS: c_long = 250;

/// How often memory is returned that has been free for that long, and the stack of the thread that does it.
const PURGE_INTERVAL: Duration = Duration::from_millis(250);
const PURGE_STACK_BYTES: usize = 128 << 10;

/// Source: `mi_option_arena_purge_mult` in `mimalloc.h`. It multiplies the delay.
const PURGE_FACTOR_OPTION: c_int = 24;

/// Source: `mi_option_allow_thp` in `mimalloc.h`.
const HUGE_PAGES_OPTION: c_int = 43;

/// Allows huge pages, and splits them to return memory. By default only runs of 2 MiB are returned,
/// even on a small node that has turned huge pages off.
const SPLIT_HUGE_PAGES: c_long = 1;

/// Source: `mi_option_arena_reserve` in `mimalloc.h`.
const ARENA_RESERVE_OPTION: c_int = 23;

/// How much address space is reserved at a time if that is limited. The default of 1 GiB leaves no
/// room for threads under a limit that is only a little higher.
const LIMITED_ARENA_KIB: c_long = 128 << 10;

/// Rust's runtime allocates before `main`, which reserves the first arena.
#[expect(unsafe_code, reason = "runs a function before `main`")]
#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: extern "C" fn() = fit_resource_limits;

/// Sets the allocator's options, unless `MIMALLOC_*` variables override them. Must be called before
/// any other thread starts.
pub(crate) fn configure() {
    set_default(PURGE_DELAY_OPTION, PURGE_DELAY_MS);
    set_default(PURGE_FACTOR_OPTION, 1);
    set_default(HUGE_PAGES_OPTION, SPLIT_HUGE_PAGES);

    // Without this thread, memory is only returned later.
    let purger = thread::Builder::new().name("purge".to_owned());
    drop(purger.stack_size(PURGE_STACK_BYTES).spawn(purge_forever));
}

/// mimalloc returns freed memory only after many further allocations, which a stalled node never makes (I9).
#[expect(unsafe_code, reason = "calls a C function")]
fn purge_forever() {
    unsafe extern "C" {
        fn mi_collect(force: bool);
    }

    loop {
        thread::sleep(PURGE_INTERVAL);
        // SAFETY: this is the declaration in `mimalloc.h`, and any thread may call it.
        unsafe { mi_collect(false) };
    }
}

/// Reserves less under the limits that count reserved memory. Must not allocate.
extern "C" fn fit_resource_limits() {
    let is_limited = |resource| getrlimit(resource).current.is_some();
    if is_limited(Resource::As) || is_limited(Resource::Data) {
        set_default(ARENA_RESERVE_OPTION, LIMITED_ARENA_KIB);
    }

    #[cfg(target_env = "gnu")]
    if is_limited(Resource::As) {
        use_one_malloc_arena();
    }
}

#[expect(unsafe_code, reason = "calls a C function")]
fn set_default(option: c_int, value: c_long) {
    unsafe extern "C" {
        fn mi_option_set_default(option: c_int, value: c_long);
    }

    // SAFETY: this is the declaration in `mimalloc.h`, and no other thread reads the options yet.
    unsafe { mi_option_set_default(option, value) };
}

/// C libraries allocate with glibc, which reserves 64 MiB of address space for each thread that does.
/// Under a limit on the address space, that leaves little for messages.
#[cfg(target_env = "gnu")]
#[expect(unsafe_code, reason = "calls a C function")]
fn use_one_malloc_arena() {
    /// Source: `malloc.h`.
    const M_ARENA_MAX: c_int = -8;

    unsafe extern "C" {
        fn mallopt(parameter: c_int, value: c_int) -> c_int;
    }

    // SAFETY: this is the declaration in `malloc.h`, and no other thread allocates yet.
    unsafe { mallopt(M_ARENA_MAX, 1) };
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A new version of mimalloc must not renumber these options, or change their defaults, unnoticed.
    #[test]
    #[expect(unsafe_code, reason = "calls a C function")]
    fn option_numbers_are_those_of_mimalloc() {
        unsafe extern "C" {
            fn mi_option_get(option: c_int) -> c_long;
        }

        // SAFETY: this is the declaration in `mimalloc.h`, and no test changes an option.
        let value_of = |option| unsafe { mi_option_get(option) };
        assert_eq!(value_of(PURGE_DELAY_OPTION), 1000);
        assert_eq!(value_of(PURGE_FACTOR_OPTION), 4);
        assert_eq!(value_of(HUGE_PAGES_OPTION), 2);
        assert!([1 << 20, LIMITED_ARENA_KIB].contains(&value_of(ARENA_RESERVE_OPTION)));
    }
}
