//! Benchmarks with machine-readable results.
//!
//! `hermod-benches wal|engine|nodes|ingest|files|postgres|capture|replication|script|verify|metadata|history|search|clickhouse|mongodb|brokers|distance|cluster|latency|queue|all`
//! measures Hermod against a reference, interleaving both in the same run. It prints a table and
//! writes `target/bench/NAME.json`. On a shared machine only the ratio is meaningful.
//!
//! `QUICK=1` keeps each benchmark under 45 s, which suits smoke tests but not published numbers.
//! `ONLY=WORKLOAD` runs a single workload and writes no results, for profiling.
//! `SAVE=LABEL` keeps the results, and `COMPARE=LABEL` shows how a run differs from them.
//! `BASELINE=FILE` runs each repetition with that binary too, and compares the two.
//! `hermod-benches table NAME` prints a result as a Markdown table.

mod baseline;
mod binary;
mod brokers;
mod case;
mod cdc;
mod clickhouse;
mod cluster;
mod connector;
mod deployment;
mod distance;
mod drive;
mod engine;
mod files;
mod group_commit;
mod history;
mod http_client;
mod ingest;
mod latency;
mod metadata;
mod mongodb;
mod options;
mod postgres;
mod queue;
mod raw;
mod records;
mod replication;
mod report;
mod saved;
mod script;
mod search;
mod server;
mod steady;
mod steps;
mod table;
mod tool;
mod verify;
mod wal;
mod wrk;

use std::process::ExitCode;

use anyhow::bail;
#[cfg(test)]
use hermod_workspace_hack as _;

use crate::{options::BenchOptions, report::BenchReport};

/// The same allocator as in the `hermod` binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type BenchFn = fn(&BenchOptions, &mut BenchReport) -> anyhow::Result<()>;

/// All benchmarks, in the order in which `all` runs them.
const BENCHES: [(&str, BenchFn); 20] = [
    ("wal", wal::run),
    ("engine", engine::run),
    ("nodes", steps::run),
    ("ingest", ingest::run),
    ("files", files::run),
    ("postgres", postgres::run),
    ("capture", cdc::run),
    ("replication", replication::run),
    ("script", script::run),
    ("verify", verify::run),
    ("metadata", metadata::run),
    ("history", history::run),
    ("search", search::run),
    ("clickhouse", clickhouse::run),
    ("mongodb", mongodb::run),
    ("brokers", brokers::run),
    ("distance", distance::run),
    ("cluster", cluster::run),
    ("latency", latency::run),
    ("queue", queue::run),
];

fn main() -> ExitCode {
    let names: Vec<String> = std::env::args().skip(1).collect();
    match run(&names) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(names: &[String]) -> anyhow::Result<()> {
    if let [table, name] = names
        && table == "table"
    {
        return table::print(name);
    }
    let available = || BENCHES.map(|(name, _)| name).join("|");
    let is_selected = |name: &str| {
        names
            .iter()
            .any(|requested| requested == name || requested == "all")
    };
    if let [command, dir] = names
        && command == wal::memory::COMMAND
    {
        return report::print_line(&wal::memory::serve(dir.as_ref())?.to_string());
    }
    if names.is_empty() {
        bail!("specify a benchmark: {}|all", available());
    }
    if let Some(unknown) = names
        .iter()
        .find(|name| *name != "all" && BENCHES.iter().all(|(available, _)| available != name))
    {
        bail!(
            "unknown benchmark `{unknown}`; expected {}|all",
            available()
        );
    }
    let options = BenchOptions::from_environment()?;
    for (name, bench) in BENCHES.into_iter().filter(|(name, _)| is_selected(name)) {
        let options = options.for_bench(name);
        let mut report = BenchReport::begin(name, &options)?;
        match &options.baseline {
            // Its reference is the baseline already.
            Some(file) if name != "script" => baseline::compare(name, file, &options, &mut report)?,
            _ => bench(&options, &mut report)?,
        }
        report.finish()?;
    }
    Ok(())
}
