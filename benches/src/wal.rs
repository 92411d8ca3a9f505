//! Compares the WAL with the raw device and with peer libraries, using 1 KiB records.
//!
//! | workload | description | unit |
//! |---|---|---|
//! | `w1` | one thread appends a record and waits until it is durable | µs, median |
//! | `w2-64`, `w2-256` | that many threads do the same concurrently | records/s |
//! | `w2p-256` | one thread keeps 256 records in flight and is woken once per group | records/s |
//! | `streams-1000` | 1,000 async producers, each with its own stream | records/s |
//! | `w5-64` | batches of 64, each awaited, while another thread reads and trims them | records/s |
//! | `untrimmed` | batches of 64, each awaited, with no trimming, so all files are new | records/s |
//! | `beside` | 512-byte entries, each awaited, in a second log while the first is saturated | µs, p99 |
//! | `w3-64` | 64 records per call, written through, with one sync at the end | MB/s |
//! | `w4` | read and verify all records, with a warm page cache | MB/s |
//! | `open` | open a log with a 2 GiB backlog, with a cold page cache | ms |
//! | `memory` | serve 20 lagging readers from a 20 GiB backlog | MB, peak |
//! | `group-4k`, `-64k`, `-1m` | one thread writes groups of that size, each awaited | µs, median |
//!
//! Unless noted otherwise, all workloads write to recycled files, which is the steady state of a
//! log that is being consumed.

mod cold;
mod contention;
mod hermod;
pub(crate) mod memory;
mod peers;
mod reference;
mod streams;
mod workloads;

use std::{mem, time::Duration};

use tempfile::TempDir;

use crate::{
    case::BenchCase,
    options::BenchOptions,
    raw::PreallocatedFile,
    records::records,
    report::{BenchReport, print_line},
};

use hermod::BenchLog;
use peers::{PeerCatalog, PeerProcess};

/// Name of the reference subject.
const RAW: &str = "raw-prealloc";

/// Subject name for a fixed upper limit, used where there is no reference to measure.
const LIMIT: &str = "limit";

/// Hermod is measured twice. The difference between the two runs shows the noise.
const HERMOD: &str = "hermod";
const HERMOD_AGAIN: &str = "hermod-again";

/// The workloads that include peers even in a quick run.
const QUICK_PEER_WORKLOADS: [&str; 2] = ["w1", "w2-64"];

type WalWorkloadFn = fn(&mut WalBench, &mut BenchCase, &BenchReport) -> anyhow::Result<()>;

/// Name, unit, reference and function of each workload, in execution order.
const WORKLOADS: [(&str, &str, &str, WalWorkloadFn); 15] = [
    ("w1", "us p50", RAW, WalBench::single_record),
    ("w2-64", "records/s", RAW, |bench, case, report| {
        bench.blocking(case, report, 64)
    }),
    ("w2-256", "records/s", RAW, |bench, case, report| {
        bench.blocking(case, report, 256)
    }),
    ("w2p-256", "records/s", RAW, WalBench::pipelined),
    ("w5-64", "records/s", RAW, WalBench::with_consumer),
    ("group-4k", "us p50", RAW, |bench, case, report| {
        bench.grouped(case, report, 4 << 10)
    }),
    ("group-64k", "us p50", RAW, |bench, case, report| {
        bench.grouped(case, report, 64 << 10)
    }),
    ("group-1m", "us p50", RAW, |bench, case, report| {
        bench.grouped(case, report, 1 << 20)
    }),
    ("untrimmed", "records/s", RAW, WalBench::untrimmed),
    ("streams-1000", "records/s", "one-stream", WalBench::streams),
    ("beside", "us p99", "idle", WalBench::contention),
    ("w3-64", "MB/s", RAW, WalBench::bulk),
    ("w4", "MB/s", RAW, WalBench::scan),
    ("open", "ms", HERMOD, WalBench::cold_open),
    ("memory", "MB", LIMIT, WalBench::serving_memory),
];

/// Runs all workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let peers = PeerCatalog::find()?;
    if peers.is_none() {
        print_line("running without peers; `make bench-wal` builds them")?;
    }
    let mut bench = WalBench {
        options: options.clone(),
        // There are many workloads, so a quick run uses a shorter window than other benchmarks do.
        window: options.pick(Duration::from_millis(200), options.window()),
        records: records().leak(),
        peers,
        steady: None,
    };
    for (name, unit, reference, workload) in WORKLOADS {
        if options.is_selected(name) {
            let mut case = BenchCase::new(name, unit, reference);
            workload(&mut bench, &mut case, report)?;
            report.add(&case)?;
            let (min, max) = case.ratio_range(HERMOD_AGAIN, HERMOD);
            print_line(&format!(
                "{name:<12} noise: `{HERMOD_AGAIN}` measured {min:.2} to {max:.2} times `{HERMOD}`"
            ))?;
        }
    }
    Ok(())
}

struct WalBench {
    options: BenchOptions,
    /// Duration of a time-based measurement.
    window: Duration,
    records: &'static [Vec<u8>],
    peers: Option<PeerCatalog>,
    steady: Option<SteadyState>,
}

/// The reference file and the log in their steady state, shared by all workloads that need no
/// special setup.
struct SteadyState {
    /// `None` while it is moved into a commit thread.
    raw: Option<PreallocatedFile>,
    hermod: BenchLog,
    _dir: TempDir,
}

/// A named measurement that runs once per repetition.
type WalSubject<'a> = (&'static str, &'a mut dyn FnMut() -> anyhow::Result<f64>);

impl WalBench {
    /// Measures all subjects and peers in turn, then Hermod a second time. `amount` is in seconds,
    /// or in MiB for size-based workloads.
    fn interleave(
        &self,
        case: &mut BenchCase,
        report: &BenchReport,
        amount: f64,
        subjects: &mut [WalSubject<'_>],
    ) -> anyhow::Result<()> {
        let mut peers = self.start_peers(case.workload(), amount, report)?;
        settle();
        for _ in 0..self.options.runs {
            for (name, measure) in &mut *subjects {
                case.sample(name, measure()?);
            }
            for mut peer in mem::take(&mut peers) {
                match peer.measure() {
                    Ok(value) => {
                        case.sample(peer.name, value);
                        peers.push(peer);
                    }
                    // The other results are still useful without this peer.
                    Err(error) => {
                        print_line(&format!("`{}` failed: {error:#}", peer.name))?;
                        case.remove_subject(peer.name);
                    }
                }
                // Flush the peer's dirty pages so that they do not slow down the next subject.
                rustix::fs::sync();
            }
            for (name, measure) in &mut *subjects {
                if *name == HERMOD {
                    case.sample(HERMOD_AGAIN, measure()?);
                }
            }
        }
        Ok(())
    }

    /// Starts the peers that support `workload`, one at a time.
    fn start_peers(
        &self,
        workload: &str,
        amount: f64,
        report: &BenchReport,
    ) -> anyhow::Result<Vec<PeerProcess>> {
        let include_peers = !self.options.quick || QUICK_PEER_WORKLOADS.contains(&workload);
        let mut started = Vec::new();
        for peers in self.peers.iter().filter(|_| include_peers) {
            for name in peers.supporting(workload) {
                match peers.start(name, workload, amount, report) {
                    Ok(peer) => started.push(peer),
                    Err(error) => print_line(&format!("skipping `{name}`: {error:#}"))?,
                }
            }
        }
        Ok(started)
    }
}

/// Waits for the disk to finish pending work from setup and file deletion.
fn settle() {
    rustix::fs::sync();
    std::thread::sleep(Duration::from_millis(500));
}
