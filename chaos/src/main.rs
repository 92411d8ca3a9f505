//! `hermod-chaos`: injects faults into a three-node cluster and prints a verdict. See
//! `hermod_chaos::cluster`.

use std::{io::Write as _, path::PathBuf, process::ExitCode, time::Duration};

use clap::Parser;
use hermod_chaos::cluster::{self, ClusterTestOptions, FaultKind, TestServers, TestedBuffer};

/// Starts three nodes behind a load balancer, injects faults under load, and verifies their
/// guarantees
#[derive(Parser)]
#[command(
    after_help = "External servers require HAProxy and PostgreSQL (Debian: haproxy, postgresql). Partitions require \
 root, iproute2 and nftables. Slow disks, full disks and power loss require root, e2fsprogs and \
 xfsprogs. Slow syncs require a C compiler, and CPU limits root. \
 Each run's verdict is printed to standard output as one line of JSON.\n\
 Exit code: 0 if all guarantees held; 1 if any was violated or no verdict was reached."
)]
struct ChaosArgs {
    /// Comma-separated faults: kill, pause, partition, wipe, slow-disk, full-disk, power-loss,
    /// membership, rolling-restart, cut-link; `mix` for the first three; `all` for these ten.
    /// Slowdowns: slow-sync, slow-sync-all, stalled-sync-all, slow-cpu, slow-cpu-all, slow-links;
    /// `slow` for these six
    #[arg(long, value_name = "FAULTS", default_value = "kill")]
    nemesis: String,
    /// The buffer of the workflows
    #[arg(long, value_enum, default_value = "cluster")]
    buffer: TestedBuffer,
    /// Hold the file buffer to the guarantees of the cluster buffer
    #[arg(long)]
    strict: bool,
    /// With the cluster buffer, also pull the pushed messages from a queue
    #[arg(long)]
    consumers: bool,
    /// The load balancer and the database
    #[arg(long, value_enum, default_value = "external")]
    servers: TestServers,
    /// Number of rounds per run
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Duration of each run, instead of a number of rounds
    #[arg(long, value_name = "N", conflicts_with = "rounds", value_parser = clap::value_parser!(u32).range(1..))]
    minutes: Option<u32>,
    /// Number of runs, each with a new cluster and the next seed. Stops at the first failure
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// Seed of the first run [default: random, shown in the report]
    #[arg(long, value_name = "SEED")]
    seed: Option<u64>,
    /// Lease TTL, in seconds. The default is the nodes' own
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(8..))]
    lease_ttl: u64,
    /// Duration of each slowdown
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(20..))]
    slow_seconds: u64,
    /// Rate of messages and metadata changes, relative to the full load
    #[arg(long, value_name = "PERCENT", default_value_t = 100)]
    load: u32,
    /// Target the workflow's owner in every round
    #[arg(long)]
    owner: bool,
    /// Working directory of a single run, which must be empty or not exist and is kept afterward
    /// [default: a temporary directory, kept if a guarantee is violated]
    #[arg(long, value_name = "DIR", conflicts_with = "runs")]
    dir: Option<PathBuf>,
    /// Path of the node binary
    #[arg(long, value_name = "FILE")]
    program: PathBuf,
}

fn main() -> ExitCode {
    match run(ChaosArgs::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("hermod-chaos: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Returns whether the guarantees held in every run.
fn run(arguments: ChaosArgs) -> anyhow::Result<bool> {
    let mut options = ClusterTestOptions::new(arguments.program);
    options.faults = FaultKind::parse_list(&arguments.nemesis, arguments.buffer)?;
    options.buffer = arguments.buffer;
    options.strict = arguments.strict;
    options.consumers = arguments.consumers;
    options.servers = arguments.servers;
    options.rounds = arguments.rounds;
    options.duration = arguments.minutes.map(u64::from).map(Duration::from_mins);
    options.lease_ttl = Duration::from_secs(arguments.lease_ttl);
    options.slowdown_duration = Duration::from_secs(arguments.slow_seconds);
    options.load_percent = arguments.load;
    options.targets_owner = arguments.owner;
    options.dir = arguments.dir;
    let first_seed = arguments.seed.unwrap_or_else(rand::random);
    for completed in 0..arguments.runs {
        let seed = first_seed.wrapping_add(completed);
        if arguments.runs > 1 {
            let remaining = arguments.runs - completed;
            eprintln!("seed {seed}; to resume from here, use FIRST={seed} RUNS={remaining}");
        }
        options.seed = Some(seed);
        let report = cluster::run_test(&options)?;
        writeln!(std::io::stdout(), "{}", serde_json::to_string(&report)?)?;
        if !report.holds() {
            return Ok(false);
        }
    }
    Ok(true)
}
