//! Runs a generated scenario in the real engine, stopping or killing the workflow a few times.

use std::{
    cell::Cell,
    path::Path,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use hermod_engine::{
    AcknowledgmentLevel, DeadLetter, DeadLetterError, DeadLetterQueue, Engine, OnSlowSink,
    SinkPlan, Workflow, WorkflowOutcome, WorkflowPlan, internal::EngineLimits,
};
use hermod_sdk::{Message, RequestUnit};
use hermod_wal::Log;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::{
    compare::ModelComparison,
    expected::{ExpectedOutput, ModelMessage},
    graph::ModelGraph,
    limits,
    sink::{FaultyTarget, SinkBehavior},
};
use crate::{
    kit::{MemorySink, MemorySource, engine, open_log, plan, pull_source, sink_plan},
    ownership::MemoryCheckpointStore,
};

/// Wall-clock limit for a run. Only a hung run reaches it.
const RUN_TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

/// Wall-clock limit for anything on the ticking clock, including a drain without a deadline.
const HANG_TIMEOUT: Duration = Duration::from_mins(5);

/// A deadline that is never reached.
const NO_DEADLINE: Duration = Duration::from_hours(10_000);

/// A workflow's definition and the state that survives its restarts.
pub(super) struct ModelScenario {
    /// The workflow's final graph.
    pub(super) graph: ModelGraph,
    /// Graph history, each with the index of the first source message it applied to.
    graphs: Vec<(usize, ModelGraph)>,
    pub(super) messages: Vec<ModelMessage>,
    pub(super) behaviors: Vec<SinkBehavior>,
    pub(super) targets: Vec<FaultyTarget>,
    plan: WorkflowPlan,
    limits: EngineLimits,
    source: MemorySource,
    /// Number of times the source has been opened.
    opened: usize,
    /// The nodes that run the workflow in turn, in scenarios with failover.
    cluster: Option<SimulatedCluster>,
    /// Dead letters left behind on nodes that no longer run the workflow.
    orphaned_dead_letters: Vec<DeadLetter>,
}

/// Simulated nodes that share a metadata store.
struct SimulatedCluster {
    store: MemoryCheckpointStore,
    /// Index of the node that runs the workflow.
    current: u64,
    epoch: Cell<u64>,
    /// First epoch of the current node's ownership.
    owner_since_epoch: u64,
}

impl SimulatedCluster {
    fn new() -> Self {
        Self {
            store: MemoryCheckpointStore::default(),
            current: 0,
            epoch: Cell::new(0),
            owner_since_epoch: 1,
        }
    }
}

/// How a run of the workflow ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ShutdownMode {
    /// Graceful shutdown, with enough time to drain.
    Drain,
    /// Immediate stop.
    Abort,
    /// The runtime is dropped, so no shutdown code runs.
    Kill,
}

impl ModelScenario {
    pub(super) fn new(graph: ModelGraph, messages: Vec<ModelMessage>, rng: &mut StdRng) -> Self {
        // In a failover scenario, some messages are held back and arrive later.
        let cluster = rng.random_bool(0.3).then(SimulatedCluster::new);
        let divisor = if cluster.is_some() { 4 } else { 1 };
        let initial_count = round_messages(&messages, 0).count() / divisor;
        let source = MemorySource::new(round_messages(&messages, 0).take(initial_count));
        source
            .state
            .batch_size
            .store(rng.random_range(1..12), Ordering::SeqCst);
        let sinks: Vec<_> = graph.sinks().map(|(_, id)| id.to_owned()).collect();
        let behaviors: Vec<SinkBehavior> = sinks.iter().map(|_| random_behavior(rng)).collect();
        let targets = behaviors
            .iter()
            .map(|behavior| FaultyTarget::new(*behavior, StdRng::seed_from_u64(rng.random())));
        let targets: Vec<FaultyTarget> = targets.collect();
        let plans = sinks.iter().zip(&targets).map(|(id, target)| {
            let mut plan = SinkPlan {
                factory: Arc::new(target.clone()),
                ..sink_plan(id, &MemorySink::new())
            };
            plan.delivery.batch.messages = rng.random_range(1..20);
            if rng.random_bool(0.3) {
                plan.delivery.on_slow_sink = OnSlowSink::Block;
            }
            plan
        });
        let mut plan = plan("w", pull_source(&source), plans.collect());
        plan.graph = graph.document();
        if cluster.is_none() && rng.random_bool(0.5) {
            plan.acknowledge = AcknowledgmentLevel::Durable;
        }
        for (sink, behavior) in sinks.iter().zip(&behaviors) {
            let mut cluster = plan.graph.nodes.iter_mut();
            if let Some(node) = cluster.find(|node| node.id == *sink && behavior.lanes > 1) {
                node.config
                    .insert("lanes".to_owned(), behavior.lanes.into());
                node.config.insert("shard_key".to_owned(), "key".into());
            }
        }
        Self {
            graph,
            graphs: Vec::new(),
            messages,
            behaviors,
            targets,
            plan,
            limits: limits::shrink(rng),
            source,
            opened: 0,
            cluster,
            orphaned_dead_letters: Vec::new(),
        }
    }

    /// Returns whether the workflow can fail over to another node.
    pub(super) fn can_fail_over(&self) -> bool {
        self.cluster.is_some()
    }

    /// Adds up to the given number of first-round messages to the source.
    fn feed_source(&self, max_messages: usize) {
        let already_added = self.source.count();
        self.source.add(
            round_messages(&self.messages, 0)
                .skip(already_added)
                .take(max_messages),
        );
    }

    /// Opens the log of the node that runs the workflow.
    fn log(&self, dir: &Path) -> Log {
        let current = self.cluster.as_ref().map_or(0, |cluster| cluster.current);
        open_log(&dir.join(current.to_string()))
    }

    /// Fails over to the next node. The previous node keeps its log.
    fn fail_over(&mut self, log: &Log) -> Result<(), String> {
        // There is no dead-letter queue if the workflow never started on this node.
        if let Some(dlq) = engine(Some(log)).dead_letters("w") {
            let dlq = list_all(&dlq).map_err(|error| error.to_string())?;
            self.orphaned_dead_letters.extend(dlq);
        }
        if let Some(cluster) = &mut self.cluster {
            cluster.current += 1;
            cluster.owner_since_epoch = cluster.epoch.get() + 1;
        }
        Ok(())
    }

    async fn start(&self, engine: &Engine) -> Result<Workflow, String> {
        let plan = self.plan.clone();
        let started = match &self.cluster {
            None => engine.start(plan).await,
            Some(cluster) => {
                let epoch = cluster.epoch.get() + 1;
                cluster.epoch.set(epoch);
                let ownership = cluster.store.ownership(epoch, cluster.owner_since_epoch);
                engine.start_owned(plan, ownership).await
            }
        };
        started.map_err(|error| format!("the workflow failed to start: {error}"))
    }

    async fn run_to_completion(&self, engine: &Engine) -> Result<(), String> {
        let workflow = self.start(engine).await?;
        match wait_for_end(&workflow).await? {
            WorkflowOutcome::Completed => Ok(()),
            other => Err(format!("the workflow ended as {other:?}")),
        }
    }

    /// Replaces the workflow's graph.
    pub(super) fn replace_graph(&mut self, graph: ModelGraph) {
        let before = std::mem::replace(&mut self.plan.graph, graph.document());
        for (node, before) in self.plan.graph.nodes.iter_mut().zip(before.nodes) {
            if node.kind == "sink" {
                node.config = before.config;
            }
        }
        self.graph = graph;
    }

    /// Records that the current graph applies from the position at which the source was opened.
    fn record_graph_version(&mut self) {
        let events = self.source.events().into_iter();
        let open_positions = events.filter_map(|event| event.strip_prefix("open ")?.parse().ok());
        let open_positions: Vec<usize> = open_positions.collect();
        let previous_opens = self.opened;
        self.opened = open_positions.len();
        if let Some(first) = open_positions.get(previous_opens) {
            self.graphs.push((*first, self.graph.clone()));
        }
    }

    /// Returns the model's prediction for all messages.
    pub(super) fn predict(&self) -> ExpectedOutput {
        let graph_for = |index: usize| {
            let mut graphs = self.graphs.iter().rev();
            let version = graphs.find(|(first, _)| *first <= index);
            version.map_or(&self.graph, |(_, graph)| graph)
        };
        let messages = self.messages.iter().enumerate();
        self.graph
            .predict(messages.map(|(index, message)| (message, graph_for(index))))
    }

    /// Runs the workflow for a while, stops it, and optionally fails over to another node.
    pub(super) fn run_and_stop(
        &mut self,
        dir: &Path,
        (shutdown, fails_over): (ShutdownMode, bool),
        rng: &mut StdRng,
    ) -> Result<(), String> {
        let log = self.log(dir);
        let extra_writes = rng.random_range(0..40);
        let targets = self.targets.clone();
        let delivered = || targets.iter().map(FaultyTarget::count).sum::<usize>();
        let target_count = delivered() + extra_writes;
        let may_hang = shutdown != ShutdownMode::Drain;
        let targets = self.targets.iter();
        targets.for_each(|target| target.set_may_hang(may_hang));
        let runtime = runtime();
        let result = runtime.block_on(with_ticking_clock(async {
            let workflow = self.start(&limits::engine(&log, self.limits)).await?;
            if self.can_fail_over() {
                // Long enough for one or more savepoints.
                tokio::time::sleep(Duration::from_millis(rng.random_range(0..4000))).await;
                self.feed_source(rng.random_range(1..20));
            }
            for _ in 0..rng.random_range(1..400) {
                if delivered() >= target_count {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            match shutdown {
                ShutdownMode::Drain => drop(workflow.drain(NO_DEADLINE).await),
                ShutdownMode::Abort => {
                    workflow.abort();
                    wait_for_end(&workflow).await?;
                }
                ShutdownMode::Kill => {}
            }
            Ok(())
        }));
        drop(runtime);
        self.targets
            .iter()
            .for_each(|target| target.set_may_hang(false));
        if fails_over {
            self.fail_over(&log)?;
        }
        log.close().map_err(|error| error.to_string())?;
        self.record_graph_version();
        result
    }

    /// Runs the workflow to completion and checks its output, then replays the dead letters and
    /// checks again.
    pub(super) fn finish(&mut self, dir: &Path, may_repeat: bool) -> Result<(), String> {
        let log = self.log(dir);
        self.feed_source(usize::MAX);
        drop(self.source.clone().finite());
        let runtime = runtime();
        let engine = limits::engine(&log, self.limits);
        runtime.block_on(with_ticking_clock(self.run_to_completion(&engine)))?;
        self.record_graph_version();
        self.source.add(round_messages(&self.messages, 1));
        if self.messages.iter().any(|message| message.round == 1) {
            runtime.block_on(with_ticking_clock(self.run_to_completion(&engine)))?;
            self.record_graph_version();
        }
        let expected = self.predict();
        let comparison = ModelComparison {
            scenario: self,
            expected: &expected,
            has_crashed: may_repeat,
        };
        runtime.block_on(with_ticking_clock(async {
            let dlq = engine.dead_letters("w").ok_or("no dead letters")?;
            let list = || list_all(&dlq).map_err(|error| error.to_string());
            let old = list()?;
            comparison.check_delivery(&[&self.orphaned_dead_letters[..], &old].concat())?;
            let before: Vec<_> = self.targets.iter().map(FaultyTarget::count).collect();
            self.targets.iter().for_each(FaultyTarget::stop_rejecting);
            engine.forget("w");
            let replayed = old
                .iter()
                .filter(|dead_letter| comparison.is_replayed(dead_letter));
            let replayed: Vec<_> = replayed.map(|dead_letter| dead_letter.seq).collect();
            let replay_result = dlq.replay_offline(&replayed).await;
            replay_result.map_err(|error| error.to_string())?;
            self.run_to_completion(&engine).await?;
            comparison.check_replay((&old, &list()?), &before)
        }))?;
        drop(runtime);
        log.close().map_err(|error| error.to_string())
    }
}

/// Returns all dead letters, listing them page by page.
fn list_all(dlq: &DeadLetterQueue) -> Result<Vec<DeadLetter>, DeadLetterError> {
    let (mut from, end) = dlq.bounds();
    let mut dead_letters = Vec::new();
    while from < end {
        dead_letters.extend(dlq.list(from, 1000)?);
        from = dead_letters
            .last()
            .map_or(end, |dead_letter| dead_letter.seq + 1);
    }
    Ok(dead_letters)
}

/// Returns the messages that the source emits before its first (`round` 0) or second (`round` 1)
/// end.
fn round_messages(messages: &[ModelMessage], round: usize) -> impl Iterator<Item = Message> {
    let messages = messages
        .iter()
        .filter(move |message| message.round == round);
    messages.map(|message| {
        Message::new(message.id.clone(), message.text.clone()).with_key(message.key.clone())
    })
}

fn random_behavior(rng: &mut StdRng) -> SinkBehavior {
    let partial = rng.random_bool(0.3);
    SinkBehavior {
        reject_one_in: if rng.random_bool(0.4) {
            rng.random_range(2..9)
        } else {
            0
        },
        rejects_whole_batch: !partial && rng.random_bool(0.3),
        partial,
        lanes: if rng.random_bool(0.4) {
            rng.random_range(2..5)
        } else {
            1
        },
        requests: [
            None,
            None,
            Some(RequestUnit::Message),
            Some(RequestUnit::Batch),
        ][rng.random_range(0..4)],
        faults: rng.random_range(0..6),
    }
}

/// Runs a future while the paused clock auto-advances by at most one tick at a time. The engine
/// waits for disk I/O, which the clock does not know about and would otherwise skip far ahead of.
pub(super) async fn with_ticking_clock<T>(future: impl Future<Output = T>) -> T {
    let started = Instant::now();
    let ticks = async {
        while started.elapsed() < HANG_TIMEOUT || hermod_testkit::is_long_run() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        output = future => output,
        () = ticks => panic!("the run hangs"),
    }
}

pub(super) fn runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder
        .enable_all()
        .start_paused(true)
        .build()
        .expect("the runtime builds")
}

async fn wait_for_end(workflow: &Workflow) -> Result<WorkflowOutcome, String> {
    let started_at = Instant::now();
    let timeout = async {
        while started_at.elapsed() < RUN_TIMEOUT {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        outcome = workflow.ended() => Ok(outcome),
        () = timeout => Err(format!("the workflow never ended: {:?}", workflow.status())),
    }
}
