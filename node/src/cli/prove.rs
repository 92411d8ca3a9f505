//! `hermod prove`: a crash test that kills a node, or the nodes of a cluster, under load and verifies that no acknowledged
//! message is lost.

use std::path::PathBuf;

use clap::Args;
use hermod_api::ErrorCode;
use hermod_chaos::{
    cluster::{self, ClusterTestOptions, FaultKind},
    prove::{self, CrashTestOptions},
};
use hermod_host::{
    console::output,
    error::{CommandError, ProcessExit},
};

const AFTER_HELP: &str = "Starts a separate node (webhook to file, acknowledgment level `durable`) and pushes messages \
 to it while repeatedly\n\
 killing it with SIGKILL at random times and restarting it. The node then drains, and the sink's \
 file is compared with\n\
 the acknowledged messages. The report is written to standard output as JSON.\n\n\
 With --cluster, starts three nodes (webhook to SQLite, cluster buffer) and injects one fault \
 per cycle. Every acknowledged\n\
 message must be stored exactly once, and no key may go back to an older value. No dead letter \
 may be lost, and a planned\n\
 restart may fail no request. A target that is restored from a backup must be healed.\n\
 The faults partition, slow-disk, full-disk and power-loss require root.\n\n\
 Exit code: 0 if no acknowledged message was lost, altered or reordered within its key; 1 \
 otherwise, or if the test was\n\
 inconclusive.\n\n\
 Examples:\n  \
 hermod prove\n  \
 hermod prove --cycles 1000\n  \
 hermod prove --cluster\n  \
 hermod prove --cluster --faults kill,wipe --cycles 10\n  \
 hermod prove --seed 42 --data-dir kept";

/// Run a crash test to verify that no acknowledged message is lost
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ProveArgs {
    /// Test a three-node cluster instead of a single node
    #[arg(long, conflicts_with_all = ["connections", "keys", "prove_port"])]
    cluster: bool,
    /// Comma-separated faults to inject into the cluster, or `all` [default:
    /// kill,pause,wipe,membership,rolling-restart,restore-target]
    #[arg(long, value_name = "FAULTS", requires = "cluster")]
    faults: Option<String>,
    /// Number of times to kill the node or inject a fault [default: 20; with --cluster, one per
    /// fault]
    #[arg(long, value_name = "N")]
    cycles: Option<u32>,
    /// Seed for the kill times and faults [default: random, shown in the report]
    #[arg(long, value_name = "SEED")]
    seed: Option<u64>,
    /// Number of concurrent connections
    #[arg(long, value_name = "N", default_value_t = 8)]
    connections: usize,
    /// Number of distinct message keys
    #[arg(long, value_name = "N", default_value_t = 16)]
    keys: usize,
    /// Empty or nonexistent directory for the run, kept afterwards [default: a temporary directory,
    /// kept if the test fails]
    #[arg(long = "data-dir", id = "prove_dir", value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Port for the node [default: any free port]
    #[arg(long = "port", id = "prove_port", value_name = "PORT")]
    port: Option<u16>,
}

pub(super) fn run(arguments: &ProveArgs) -> Result<ProcessExit, CommandError> {
    let binary = std::env::current_exe().map_err(anyhow::Error::from);
    let holds = binary.and_then(|binary| {
        if arguments.cluster {
            test_cluster(binary, arguments)
        } else {
            test_node(binary, arguments)
        }
    });
    match holds {
        Ok(true) => Ok(ProcessExit::Success),
        Ok(false) => Ok(ProcessExit::Failed),
        Err(error) => Err(CommandError::new(
            ErrorCode::NoVerdict,
            format!("{error:#}"),
        )),
    }
}

/// Prints the report, and returns whether the guarantees held.
fn test_node(binary: PathBuf, arguments: &ProveArgs) -> anyhow::Result<bool> {
    let defaults = CrashTestOptions::new(binary);
    let report = prove::run(&CrashTestOptions {
        command: command(std::env::args().skip(1)),
        cycles: arguments.cycles.unwrap_or(defaults.cycles),
        seed: arguments.seed,
        connections: arguments.connections,
        keys: arguments.keys,
        dir: arguments.dir.clone(),
        port: arguments.port,
        ..defaults
    })?;
    output::json(&report);
    Ok(report.holds())
}

/// Prints the report, and returns whether the guarantees held.
fn test_cluster(binary: PathBuf, arguments: &ProveArgs) -> anyhow::Result<bool> {
    let mut options = ClusterTestOptions::new(binary);
    if let Some(faults) = &arguments.faults {
        options.faults = FaultKind::parse_list(faults, options.buffer)?;
    }
    options.rounds = arguments.cycles.unwrap_or(options.faults.len() as u32);
    options.seed = arguments.seed;
    options.dir.clone_from(&arguments.dir);
    let report = cluster::run_test(&options)?;
    output::json(&report);
    Ok(report.holds())
}

/// Returns a command line that repeats this run, without the binary's path.
fn command(arguments: impl Iterator<Item = String>) -> String {
    std::iter::once("hermod".to_owned())
        .chain(arguments)
        .collect::<Vec<_>>()
        .join(" ")
}
