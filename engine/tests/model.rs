//! Model-based test that compares the real engine with a reference model.
//!
//! A seed generates a graph, messages, misbehaving sinks, and the points at which the workflow is
//! stopped or killed. The model predicts the outcome.

mod compare;
mod consumers;
mod decimal;
mod document;
mod edits;
mod expected;
mod generate;
mod graph;
mod handover;
mod join;
mod json;
mod limits;
mod operator;
mod parking;
mod per_key;
mod references;
mod run;
mod service;
mod sink;
mod source_keys;
mod stateful;
mod stateless;
mod waits;
mod windows;

use std::{
    env,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use hermod_testkit::is_long_run;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use run::{ModelScenario, ShutdownMode};

fn env_number(name: &str) -> Option<u64> {
    let text = env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name} is not a number: {text}")),
    )
}

/// Prints the generated scenario.
fn print_scenario(scenario: &ModelScenario) {
    for (index, node) in scenario.graph.nodes.iter().enumerate() {
        let edges = scenario
            .graph
            .edges
            .iter()
            .filter(|edge| edge.from == index);
        let edges =
            edges.map(|edge| format!("{}→{}", edge.branch, scenario.graph.nodes[edge.to].id));
        let edges: Vec<_> = edges.collect();
        eprintln!("{}: {:?} {:?} {edges:?}", node.id, node.kind, node.on_error);
    }
    for behavior in &scenario.behaviors {
        eprintln!("{behavior:?}");
    }
    for message in &scenario.messages {
        eprintln!(
            "{} {}: {}",
            message.id,
            message.key,
            message.text.replace('\n', " ")
        );
    }
}

/// Generates a scenario from a seed and runs it.
fn try_seed(seed: u64, verbose: bool) -> Result<(), String> {
    let rng = &mut StdRng::seed_from_u64(seed);
    let graph = generate::graph(rng);
    let mut messages = generate::messages(rng);
    generate::end_early(&graph, &mut messages, rng);
    let mut scenario = ModelScenario::new(graph, messages, rng);
    if verbose {
        print_scenario(&scenario);
    }
    let shm = std::path::Path::new("/dev/shm");
    let dir = if shm.is_dir() {
        tempfile::tempdir_in(shm)
    } else {
        tempfile::tempdir()
    };
    let dir = dir.expect("a temporary directory is created");
    let shutdowns = if rng.random_bool(0.5) {
        0
    } else {
        rng.random_range(1..4)
    };
    let mut may_repeat = false;
    for _ in 0..shutdowns {
        let shutdown =
            [ShutdownMode::Drain, ShutdownMode::Abort, ShutdownMode::Kill][rng.random_range(0..3)];
        may_repeat |= shutdown != ShutdownMode::Drain;
        if verbose {
            eprintln!("{shutdown:?}");
        }
        let fails_over = scenario.can_fail_over() && rng.random_bool(0.6);
        if verbose && fails_over {
            eprintln!("failover");
        }
        scenario.run_and_stop(dir.path(), (shutdown, fails_over), rng)?;
        if !scenario.can_fail_over() && rng.random_bool(0.3) {
            scenario.replace_graph(generate::mutate_graph(&scenario.graph, rng));
            if verbose {
                eprintln!("changed:");
                print_scenario(&scenario);
            }
        }
    }
    scenario.finish(dir.path(), may_repeat)
}

#[test]
fn i3_engine_output_matches_model_on_every_path() {
    let single_seed = env_number("HERMOD_MODEL_SEED");
    let first = single_seed
        .or(env_number("HERMOD_MODEL_FIRST"))
        .unwrap_or(0);
    let runs = env_number("HERMOD_MODEL_RUNS").unwrap_or(if is_long_run() { 200 } else { 60 });
    let end = first + single_seed.map_or(runs, |_| 1);
    let (next, failures) = (AtomicU64::new(first), Mutex::new(Vec::new()));
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= end || failures.lock().unwrap().len() >= 20 {
                        return;
                    }
                    let result = std::panic::catch_unwind(|| try_seed(seed, single_seed.is_some()));
                    let result = result.unwrap_or_else(|_| Err("the run panicked".to_owned()));
                    if let Err(difference) = result {
                        eprintln!("model: seed {seed}: {difference}");
                        failures.lock().unwrap().push((seed, difference));
                    }
                    if seed % 1000 == 999 {
                        let first = seed.saturating_sub(threads as u64);
                        eprintln!("model: to resume, use FIRST={first}");
                    }
                }
            });
        }
    });
    let mut failures = failures.into_inner().unwrap();
    failures.sort();
    let reports = failures.iter().map(|(seed, difference)| {
        format!("seed {seed}: {difference}\n  to reproduce: make model SEED={seed}\n")
    });
    assert!(failures.is_empty(), "\n{}", reports.collect::<String>());
}
