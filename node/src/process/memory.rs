//! Returns freed memory to the operating system promptly while the process is large and busy (I9).
//!
//! The allocator keeps freed memory for a second, which saves page faults. But a sink with large
//! batches frees a hundred megabytes in that time, and the process would double in size.

use std::{
    ffi::{c_int, c_ulong},
    fs,
    sync::Once,
    thread,
    time::Duration,
};

/// Below this much private memory, the page faults cost more than the memory is worth.
const LARGE_KIB: u64 = 160 << 10;

/// Trimming ends once the size has changed by less than this for so many checks.
const STEADY_KIB: u64 = 2 << 10;
const STEADY_CHECKS: u32 = 40;

/// The pauses between two checks, without and with trimming.
const WATCHING_PAUSE: Duration = Duration::from_millis(100);
const TRIMMING_PAUSE: Duration = Duration::from_millis(25);

// SAFETY: these are the declarations in `mimalloc.h` and `sys/prctl.h`. Any thread may call
// `mi_collect` at any time.
#[expect(unsafe_code, reason = "declares C functions")]
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    fn prctl(operation: c_int, ...) -> c_int;
}

/// Starts a thread that runs until the process ends.
pub(crate) fn start_trimming() {
    let started = thread::Builder::new()
        .name("hermod-memory".to_owned())
        .spawn(trim_when_needed);
    if let Err(error) = started {
        tracing::warn!(%error, "freed memory will be returned late, because a thread did not start");
    }
}

/// Decides from the process's size when to trim.
#[derive(Default)]
struct TrimPolicy {
    /// The size after the last notable change.
    reference_kib: u64,
    checks_left: u32,
}

impl TrimPolicy {
    fn should_trim(&mut self, size_kib: u64) -> bool {
        if size_kib.abs_diff(self.reference_kib) >= STEADY_KIB {
            self.reference_kib = size_kib;
            self.checks_left = STEADY_CHECKS;
        } else {
            self.checks_left = self.checks_left.saturating_sub(1);
        }
        size_kib > LARGE_KIB && self.checks_left > 0
    }
}

fn trim_when_needed() {
    let first_time = Once::new();
    let mut policy = TrimPolicy::default();
    loop {
        if private_kib().is_some_and(|size| policy.should_trim(size)) {
            first_time.call_once(disable_huge_pages);
            mi_collect(true);
            thread::sleep(TRIMMING_PAUSE);
        } else {
            thread::sleep(WATCHING_PAUSE);
        }
    }
}

/// With transparent huge pages, any small allocation would bring 2 MiB of returned memory back.
#[expect(unsafe_code, reason = "calls a C function")]
fn disable_huge_pages() {
    const PR_SET_THP_DISABLE: c_int = 41;
    const ON: c_ulong = 1;
    const UNUSED: c_ulong = 0;

    // SAFETY: this operation takes four integers and no pointer. If it fails, nothing changes.
    unsafe { prctl(PR_SET_THP_DISABLE, ON, UNUSED, UNUSED, UNUSED) };
}

fn private_kib() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let (_, rest) = status.split_once("\nRssAnon:")?;
    rest.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i9_large_process_is_trimmed_until_its_size_is_steady() {
        let mut policy = TrimPolicy::default();
        assert!(!policy.should_trim(LARGE_KIB));

        let size = 2 * LARGE_KIB;
        let trims = (0..1_000).filter(|_| policy.should_trim(size)).count();
        assert_eq!(trims, STEADY_CHECKS as usize);

        // Slow growth adds up.
        assert!(!policy.should_trim(size + STEADY_KIB / 2));
        assert!(policy.should_trim(size + STEADY_KIB));
    }
}
