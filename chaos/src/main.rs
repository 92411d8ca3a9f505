//! `hermod-chaos`: injects faults into a three-node cluster and prints a verdict. See
//! `hermod_chaos::cluster`.

use std::{io::Write as _, path::PathBuf, process::ExitCode, time::Duration};

use clap::Parser;
use hermod_chaos::cluster::{self, ChaosOptions, Nemesis};

/// Starts three nodes behind a load balancer, injects faults under load, and verifies their
/// guarantees
#[derive(Parser)]
#[command(
    after_help = "Requires HAProxy and PostgreSQL (Debian: haproxy, postgresql). Partitions also require root, \
 `ip` and `nft` (iproute2, nftables). The verdict is printed to standard output as one line of \
 JSON.\n\
 Exit code: 0 if all guarantees held; 1 if any was violated or no verdict was reached."
)]
struct ChaosArgs {
    /// The kind of fault to inject
    #[arg(long, value_enum, default_value = "kill")]
    nemesis: Nemesis,
    /// Number of rounds
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Seed for all random choices [default: random, shown in the report]
    #[arg(long, value_name = "SEED")]
    seed: Option<u64>,
    /// Lease TTL, in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 8, value_parser = clap::value_parser!(u64).range(8..))]
    lease_ttl: u64,
    /// Working directory, which must be empty or not exist and is kept afterward [default: a
    /// temporary directory, kept if a guarantee is violated]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Path of the node binary
    #[arg(long, value_name = "FILE")]
    program: PathBuf,
}

fn main() -> ExitCode {
    let arguments = ChaosArgs::parse();
    let options = ChaosOptions {
        program: arguments.program,
        nemesis: arguments.nemesis,
        rounds: arguments.rounds,
        seed: arguments.seed,
        lease_ttl: Duration::from_secs(arguments.lease_ttl),
        dir: arguments.dir,
    };
    let passed = cluster::run(&options).and_then(|report| {
        writeln!(std::io::stdout(), "{}", serde_json::to_string(&report)?)?;
        Ok(report.holds())
    });
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("hermod-chaos: {error:#}");
            ExitCode::FAILURE
        }
    }
}
