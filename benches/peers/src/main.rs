//! Runs Hermod's WAL benchmark workloads against third-party logs and databases.
//!
//! `hermod-peers` lists the workloads that each peer supports. `hermod-peers PEER WORKLOAD DIR
//! EXTENT` prepares a peer in a new directory and prints `ready`. For each line of input, it then
//! takes one measurement and prints it as a line of JSON, in the workload's unit. The extent is in
//! seconds, or in MiB for `w3-64`, `w4` and `open`.
//!
//! Record generation, group commit and timing share their code with the measurements of Hermod and
//! the raw device.

#[path = "../../src/drive.rs"]
mod drive;
#[path = "../../src/group_commit.rs"]
mod group_commit;
mod peer;
#[path = "../../src/records.rs"]
mod records;
mod work;

use std::{
    io::{self, BufRead as _, Write as _},
    path::Path,
    process::ExitCode,
};

use anyhow::{Context as _, bail};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match run(&args) {
        // Skip destructors, because the peer's cleanup is not needed.
        Ok(()) => std::process::exit(0),
        Err(error) => {
            eprintln!("error: {}: {error:#}", args.join(" "));
            ExitCode::FAILURE
        }
    }
}

fn run(args: &[&str]) -> anyhow::Result<()> {
    let mut out = io::stdout();
    match args {
        [] => {
            for (peer, workload) in peer::offers() {
                writeln!(out, "{peer} {workload}")?;
            }
        }
        [peer, workload, dir, extent] => {
            let extent: f64 = extent.parse().context("the extent must be a number")?;
            let mut measure = work::prepare(peer, workload, Path::new(dir), extent)?;
            writeln!(out, "ready")?;
            for line in io::stdin().lock().lines() {
                line?;
                let value = measure()?;
                writeln!(
                    out,
                    r#"{{"peer": "{peer}", "workload": "{workload}", "value": {value}}}"#
                )?;
            }
        }
        _ => bail!("hermod-peers [PEER WORKLOAD DIR EXTENT]"),
    }
    Ok(())
}
