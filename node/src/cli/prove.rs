//! `hermod prove`: a crash test that kills a node under load and verifies that no acknowledged
//! message is lost.

use std::path::PathBuf;

use clap::Args;
use hermod_api::ErrorCode;
use hermod_chaos::prove::{self, CrashTestOptions};

use crate::{
    console::output,
    error::{CommandError, ProcessExit},
};

const AFTER_HELP: &str = "Starts a separate node (webhook to file, acknowledgment level `durable`) and pushes messages \
 to it while repeatedly\n\
 killing it with SIGKILL at random times and restarting it. The node then drains, and the sink's \
 file is compared with\n\
 the acknowledged messages. The report is written to standard output as JSON.\n\n\
 Exit code: 0 if no acknowledged message was lost, altered or reordered within its key; 1 \
 otherwise, or if the test was\n\
 inconclusive.\n\n\
 Examples:\n  \
 hermod prove\n  \
 hermod prove --cycles 1000\n  \
 hermod prove --seed 42 --data-dir kept";

/// Run a crash test to verify that no acknowledged message is lost
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ProveArgs {
    /// Number of times to kill the node
    #[arg(long, value_name = "N", default_value_t = 20)]
    cycles: u32,
    /// Seed for the kill times [default: random, shown in the report]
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
    let no_verdict =
        |error: anyhow::Error| CommandError::new(ErrorCode::NoVerdict, format!("{error:#}"));
    let binary = std::env::current_exe().map_err(|error| no_verdict(error.into()))?;
    let options = CrashTestOptions {
        command: command(std::env::args().skip(1)),
        cycles: arguments.cycles,
        seed: arguments.seed,
        connections: arguments.connections,
        keys: arguments.keys,
        dir: arguments.dir.clone(),
        port: arguments.port,
        ..CrashTestOptions::new(binary)
    };
    let report = prove::run(&options).map_err(no_verdict)?;
    output::json(&report);
    Ok(if report.holds() {
        ProcessExit::Success
    } else {
        ProcessExit::Failed
    })
}

/// Returns a command line that repeats this run, without the binary's path.
fn command(arguments: impl Iterator<Item = String>) -> String {
    std::iter::once("hermod".to_owned())
        .chain(arguments)
        .collect::<Vec<_>>()
        .join(" ")
}
