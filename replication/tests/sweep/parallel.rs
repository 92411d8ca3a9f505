//! Spreads a sweep over all CPUs. A process runs one simulation at a time, so each batch of seeds
//! gets a process of its own.

use std::{
    collections::BTreeSet,
    env,
    num::NonZero,
    ops::Range,
    panic::catch_unwind,
    process::Command,
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use crate::sim::{kill_after, pin_to_cpu};

/// Seeds per process.
const BATCH_SEEDS: u64 = 100;

/// Set for a process that runs a batch, to the index of its CPU.
const WORKER_VARIABLE: &str = "HERMOD_SWEEP_WORKER";

/// The real time after which a seed counts as deadlocked.
const SEED_TIMEOUT: Duration = Duration::from_mins(2);

struct Progress {
    /// The seeds that no process has taken yet.
    remaining: Range<u64>,
    /// The first seed of each running batch.
    running: BTreeSet<u64>,
    finished: u64,
    failures: Vec<String>,
}

/// Runs all seeds, even after one has failed. `run` must end by printing `seed N passed`.
pub(super) fn sweep(seeds: Range<u64>, run: fn(u64)) {
    if let Ok(cpu) = env::var(WORKER_VARIABLE) {
        pin_to_cpu(cpu.parse().ok());
        for seed in seeds {
            kill_after(SEED_TIMEOUT);
            eprintln!("seed {seed} starts");
            drop(catch_unwind(|| run(seed)));
        }
    } else if seeds.end - seeds.start < BATCH_SEEDS {
        seeds.for_each(run);
    } else {
        let progress = Mutex::new(Progress {
            remaining: seeds,
            running: BTreeSet::new(),
            finished: 0,
            failures: Vec::new(),
        });
        let (shared, started) = (&progress, Instant::now());
        thread::scope(|scope| {
            for cpu in 0..thread::available_parallelism().map_or(1, NonZero::get) {
                scope.spawn(move || run_batches(cpu, shared, started));
            }
        });
        let failures = progress.into_inner().unwrap().failures;
        assert!(failures.is_empty(), "repeat with {}", failures.join(", "));
    }
}

fn run_batches(cpu: usize, shared: &Mutex<Progress>, started: Instant) {
    let mut progress = shared.lock().unwrap();
    while !progress.remaining.is_empty() {
        let first = progress.remaining.start;
        let batch = first..progress.remaining.end.min(first + BATCH_SEEDS);
        progress.remaining.start = batch.end;
        progress.running.insert(first);
        drop(progress);
        let failed = run_batch(cpu, &batch);
        progress = shared.lock().unwrap();
        progress.running.remove(&first);
        progress.finished += batch.end - first;
        (progress.failures).extend(failed.iter().map(|seed| format!("SEED={seed}")));
        let resume = progress.running.first().copied();
        let resume = resume.unwrap_or(progress.remaining.start);
        eprintln!(
            "{} seeds in {} s, {} failed; resume with FIRST={resume} RUNS={}",
            progress.finished,
            started.elapsed().as_secs(),
            progress.failures.len(),
            progress.remaining.end - resume
        );
    }
}

/// Returns the seeds that did not pass, after printing their output.
fn run_batch(cpu: usize, batch: &Range<u64>) -> Vec<u64> {
    let output = Command::new(env::current_exe().unwrap())
        .args(["sweep::", "--nocapture"])
        .env(WORKER_VARIABLE, cpu.to_string())
        .env("HERMOD_SWEEP_FIRST", batch.start.to_string())
        .env("HERMOD_SWEEP_RUNS", (batch.end - batch.start).to_string())
        // Only one thread runs at a time, and each seed reuses the memory of the last.
        .env("MALLOC_ARENA_MAX", "1")
        .env("MALLOC_TRIM_THRESHOLD_", (1 << 30).to_string())
        .env("MALLOC_MMAP_THRESHOLD_", (1 << 24).to_string())
        .output()
        .unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    let mut failed = Vec::new();
    for seed in batch.clone() {
        if log.contains(&format!("seed {seed} passed")) {
            continue;
        }
        failed.push(seed);
        match log.split_once(&format!("seed {seed} starts\n")) {
            Some((_, rest)) => {
                let end = rest.find(&format!("seed {} starts", seed + 1));
                eprintln!("{}seed {seed} FAILED", &rest[..end.unwrap_or(rest.len())]);
            }
            None => eprintln!("seed {seed} did not run: {}", output.status),
        }
    }
    failed
}
