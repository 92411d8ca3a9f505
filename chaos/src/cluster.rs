//! Chaos test of three real nodes behind a load balancer. Faults are injected while messages are
//! pushed and generated and documents are updated.
//!
//! This process records the responses. The effects end up in a dedicated database and in the
//! cluster's metadata store. Once all nodes have recovered and all backlogs have drained, the two
//! are compared.

use std::{fs, path::Path};

use anyhow::Context as _;
use defaults::DefaultsLoad;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::prove::RunDir;

mod balancer;
mod client;
mod consumers;
mod cpu_limit;
mod database;
mod defaults;
mod deployment;
mod disk;
mod drain;
mod effects;
mod history;
mod key_order;
mod link_delay;
mod nemesis;
mod network;
mod node;
mod options;
mod process;
mod progress;
mod pulled;
mod pushes;
mod registers;
mod report;
mod rounds;
mod slowdown;
mod sync_delay;
mod unretried;
mod workflows;

#[doc(hidden)]
pub use crate::compat::cluster::*;
pub use consumers::QueueReport;
pub use defaults::DefaultsReport;
pub use nemesis::FaultKind;
pub use options::{ClusterTestOptions, TestServers, TestedBuffer};
pub use progress::ProgressReport;
pub use report::{ChaosReport, ClusterTestReport, DurationSummary, FaultSummary};

use deployment::ChaosCluster;
use history::RunClock;
use nemesis::{RoundPlanner, VictimSelector};
use pushes::PushLoad;
use registers::RegisterLoad;
use rounds::RoundRunner;

const NODES: usize = 3;
const SENDERS: u32 = 8;
const KEYS: u32 = 32;
const WRITERS: u64 = 4;
const REGISTERS: usize = 4;

/// Generous timeout for operations that a healthy cluster completes in milliseconds, allowing for a
/// heavily loaded machine.
const OPERATION_TIMEOUT: std::time::Duration = std::time::Duration::from_mins(1);

/// Runs the test and returns its report. Progress goes to stderr.
///
/// # Errors
/// Fails if no verdict can be reached: a node does not start or exits unexpectedly, a workflow does
/// not recover, or a backlog never drains. A violated guarantee is not an error and is recorded in
/// the report; see [`ClusterTestReport::holds`].
pub fn run_test(options: &ClusterTestOptions) -> anyhow::Result<ClusterTestReport> {
    options.validate()?;
    let dir = RunDir::create(options.dir.as_deref(), "hermod-chaos-")?;
    let run_dir = fs::canonicalize(dir.path())?;
    let seed = options.seed.unwrap_or_else(rand::random);
    match execute(options, &run_dir, seed) {
        Ok(report) => {
            if !report.holds() {
                eprintln!("the run's files are kept in `{}`", dir.keep().display());
            }
            Ok(report)
        }
        Err(error) => {
            let kept_dir = dir.keep();
            let kept_dir = kept_dir.display();
            Err(error.context(format!(
                "no verdict (seed {seed}); the run's files are kept in `{kept_dir}`"
            )))
        }
    }
}

fn execute(
    options: &ClusterTestOptions,
    dir: &Path,
    seed: u64,
) -> anyhow::Result<ClusterTestReport> {
    let mut rng = StdRng::seed_from_u64(seed);
    let clock = RunClock::start();
    let mut cluster = ChaosCluster::start(options, dir)?;
    let defaults = DefaultsLoad::start(&mut cluster)?;
    let route = cluster.balancer.route();
    let consumers = options
        .has_consumers()
        .then(|| consumers::ConsumerLoad::start(&route, clock));
    let pushes = PushLoad::start(route.clone(), clock, SENDERS, KEYS, options.pace());
    let registers = RegisterLoad::start(
        route,
        &cluster.token,
        clock,
        WRITERS,
        REGISTERS,
        rng.random(),
        options.pace(),
    );
    let mut planner = RoundPlanner::new(&options.faults, rng);
    let mut rounds = RoundRunner::new(
        &mut cluster,
        &pushes,
        &registers,
        defaults,
        clock,
        options.slowdown_duration,
    );
    rounds.wait_until_busy()?;
    let started = std::time::Instant::now();
    let mut completed = 0;
    while !options.is_finished(completed, started.elapsed()) {
        let mut round = planner.next_round();
        if options.targets_owner {
            round.victim = VictimSelector::Owner;
            round.is_brief = false;
        }

        completed += 1;
        rounds
            .run_round(completed, round)
            .with_context(|| format!("round {completed} ({})", round.fault.name()))?;
    }
    let measurements = rounds.finish();
    let register_history = registers.finish()?;
    let push_history = pushes.finish()?;
    let (mut totals, key_order) =
        drain::drain_and_verify(&mut cluster, &push_history, &register_history)?;
    totals.nemesis = match options.faults[..] {
        [only] => only.name(),
        _ => "mix",
    };
    totals.rounds = completed;
    totals.seed = seed;
    totals.duration_s = clock.now() / 1_000_000;
    let mut report = ClusterTestReport::new(options, totals, key_order, measurements);
    if let Some(consumers) = consumers {
        let queue = consumers.finish(&push_history.pushes)?;
        report.violations.extend(queue.violations());
        report.queue = Some(queue);
    }

    if !report.holds() {
        cluster.database.dump(dir)?;
    }
    Ok(report)
}
