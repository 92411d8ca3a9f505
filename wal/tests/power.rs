//! Simulates a power loss at every disk operation of a random workload, and during recovery from
//! earlier power losses.
//!
//! No acknowledged write is lost, every batch is atomic, and nothing that was trimmed, rewound or
//! removed reappears.
//!
//! `HERMOD_WAL_STATES=10000000` sets the number of disk states to try (default 20,000).
//! `HERMOD_WAL_SEED=n` repeats the workload of one seed, because the log's threads do not always
//! interleave the same way. `HERMOD_WAL_FIRST=n` starts at a seed other than 0, so that a long run
//! can be split into parts.

mod expected;
mod mounted;
mod trial;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use hermod_testkit::is_long_run;
use hermod_wal::disk::SimDisk;

use self::trial::{DiskAccess, PowerLossTrial};
use crate::basics::report_skipped;

/// Number of states between progress reports in a long run.
const REPORT_INTERVAL: u64 = 1_000_000;

fn env_number(variable: &str) -> Option<u64> {
    let value = std::env::var(variable).ok()?;
    let number = value.replace('_', "").parse();
    Some(number.unwrap_or_else(|_| panic!("{variable} must be a number, not `{value}`")))
}

/// Returns the directory where the disk of a failed trial is saved.
fn failure_dir(seed: u64) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("power-{seed}"))
}

/// On panic, prints how to reproduce the failure and stops the other threads.
struct PanicReporter<'a> {
    seed: u64,
    stop: &'a AtomicBool,
}

impl Drop for PanicReporter<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.stop.store(true, Ordering::Relaxed);
            eprintln!(
                "to reproduce: HERMOD_WAL_SEED={} cargo test -p hermod-wal power; the disk is in {}",
                self.seed,
                failure_dir(self.seed).display()
            );
        }
    }
}

#[test]
fn i1_power_loss_at_any_step_keeps_acknowledged_data_and_resurrects_nothing() {
    let started = Instant::now();
    let fixed_seed = env_number("HERMOD_WAL_SEED");
    let target_states =
        env_number("HERMOD_WAL_STATES").unwrap_or(if is_long_run() { 100_000 } else { 20_000 });
    let first = env_number("HERMOD_WAL_FIRST").unwrap_or(0);
    let (next, states, stop) = (
        AtomicU64::new(first),
        AtomicU64::new(0),
        AtomicBool::new(false),
    );
    let run = |seed| {
        let _guard = PanicReporter { seed, stop: &stop };
        let tried = PowerLossTrial::run(seed, &failure_dir(seed), DiskAccess::Direct);
        let before = states.fetch_add(tried, Ordering::Relaxed);
        if before / REPORT_INTERVAL != (before + tried) / REPORT_INTERVAL {
            println!(
                "{} states after {:.0?}, up to seed {seed}",
                before + tried,
                started.elapsed()
            );
        }
    };
    thread::scope(|scope| {
        // Use two threads per core, because opening or closing a log sometimes waits for the log's
        // own threads.
        for _ in 0..2 * thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while states.load(Ordering::Relaxed) < target_states
                    && !stop.load(Ordering::Relaxed)
                {
                    run(fixed_seed.unwrap_or_else(|| next.fetch_add(1, Ordering::Relaxed)));
                }
            });
        }
    });
    println!(
        "{} states of the disk after power losses in {:.0?}, seeds {first} to {}",
        states.into_inner(),
        started.elapsed(),
        next.into_inner().max(1) - 1
    );
}

/// Runs the same workload through real system calls, since those are what must make data durable.
#[test]
fn i1_power_loss_keeps_acknowledged_data_written_through_the_kernel() {
    if let Err(error) = mounted::FuseMount::new(&SimDisk::new(0)) {
        return report_skipped(&format!("file systems cannot be mounted here: {error}"));
    }
    let mut states = 0;
    for seed in 0..8 {
        let stop = AtomicBool::new(false);
        let _guard = PanicReporter { seed, stop: &stop };
        states += PowerLossTrial::run(seed, &failure_dir(seed), DiskAccess::Kernel);
    }
    println!("{states} states of a mounted disk after power losses");
    assert!(states > 1000);
}
