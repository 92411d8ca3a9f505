//! Builds a pipeline from a plan and the state that was taken over, without starting anything.

use std::{
    collections::BTreeMap,
    mem,
    sync::{Arc, atomic::AtomicBool},
};

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{
    EngineResources, Pipeline, PipelineShared, inputs::open_inputs, lag::SinkLags, tables, targets,
};
use crate::{
    buffer::{
        WorkflowBuffer,
        checkpoint::{CheckpointSetup, Checkpointer},
        intents::SinkIntents,
        outcomes::{OutcomeLedger, stored_skips},
        progress::DeliveryProgress,
    },
    dead_letter::{
        DeadLetterQueue,
        coordinator::ReplayCoordinator,
        crash_guard::{CrashGuard, CrashRegistration},
    },
    delivery::{
        FlowControl,
        dispatcher::{EvaluatorContext, GraphVersions, Rerouting, TransactionalSources},
    },
    ingest::{position_tracker::IngestPositionTracker, source_mailbox::SourceMailbox},
    observe::{
        activity::StepActivity, metrics::EngineMetrics, run_series::RunSeries,
        status::WorkflowStatusReporter,
    },
    plan::ExecutionPlan,
    primitives::{
        clock, compute::ComputePool, gates::GatedFormat, limits::EngineLimits, mutex::Mutex,
    },
    runtime::{
        options::EngineOptions,
        takeover::{StartError, WorkflowTakeover},
    },
    state::{self, OperatorRunner, savepoint},
    storage::{failure_clocks::FailureClocks, keys, log::DataLog},
};

impl Pipeline {
    #[expect(clippy::too_many_lines, reason = "mostly two lists of fields")]
    pub(crate) fn new(
        plan: ExecutionPlan,
        mut takeover: WorkflowTakeover,
        log: Option<DataLog>,
        dead_letters: Option<DeadLetterQueue>,
        options: EngineOptions,
        resources: EngineResources,
    ) -> Result<Self, StartError> {
        let is_draining_orphan = takeover.is_draining_orphan(&plan);
        let stopped = CancellationToken::new();
        let tables = tables::open(&plan, &takeover, log.as_ref());
        let progress = delivery_progress(&plan, &mut takeover, &options.metrics);
        let intents = sink_intents(&plan, &takeover, &resources);
        let buffer = takeover.buffer;
        let position = takeover.position;
        let status = WorkflowStatusReporter::new(plan.sinks.len());
        let auto_replays = plan.options.replays_automatically() && dead_letters.is_some();
        let replay_coordinator = replay_coordinator(auto_replays, is_draining_orphan);
        let inputs = (!is_draining_orphan).then(|| {
            open_inputs(
                &plan,
                &buffer,
                &progress,
                &replay_coordinator,
                &status,
                &options,
                &stopped,
            )
        });
        let (source, ingresses) = inputs.transpose()?.unwrap_or_default();
        let metrics = &options.metrics;
        let shared = PipelineShared {
            series: init_metrics(&takeover.versions, &plan, &progress, metrics),
            limits: resources.limits,
            start_seqs: next_seqs(&buffer, dead_letters.as_ref()),
            started_ms: clock::now_ms(),
            replay_coordinator,
            flows: flows(&plan, &takeover.scope, &buffer),
            versions: takeover.versions,
            taps: Arc::default(),
            activity: StepActivity::default(),
            lags: SinkLags::default(),
            scope: takeover.scope,
            epoch: takeover.epoch,
            replica: takeover.replica,
            buffer,
            progress,
            status,
            dead_letters,
            ingresses,
            source_mailbox: Arc::new(SourceMailbox::new()),
            alignment: Arc::default(),
            checkpoint: std::sync::OnceLock::new(),
            operator_statuses: Arc::default(),
            tables,
            dead_letter_census: Mutex::default(),
            drain: watch::Sender::new(None),
            abort: CancellationToken::new(),
            stopped,
            has_lingered: AtomicBool::new(false),
            public_plan: plan.public_view(),
            plan,
        };

        let has_reader = source.is_some();
        let checkpoint = checkpointer(
            &shared,
            log.clone(),
            position.clone(),
            has_reader,
            intents.clone(),
            resources.limits,
        );
        let checkpoint = shared
            .checkpoint
            .get_or_init(|| Arc::new(checkpoint))
            .clone();
        let crash_registration = resources.crash_guard.as_ref().map(CrashGuard::register);
        let compute = resources.compute.clone();
        let registration = crash_registration.as_ref();
        let only_replays = takeover.only_replays;
        Ok(Self {
            operators: operator_runners(&shared, log.as_ref(), metrics, &resources)?,
            evaluator: evaluator(
                &shared,
                only_replays,
                takeover.rerouting,
                compute,
                registration,
                metrics,
            ),
            shared: Arc::new(shared),
            source: source.filter(|_| !checkpoint.has_source_ended()),
            checkpoint,
            options,
            host: resources.host,
            intents,
            gates: resources.gates,
            parked: takeover.recovered.lots,
            attempts: Mutex::new(takeover.recovered.attempts),
            key_history: takeover.key_history,
            healing_steps: takeover.healing_steps,
            replay_tally: resources.replay_tally,
            log,
            position_tracker: Arc::new(IngestPositionTracker::new(position.clone())),
            position,
            generation: takeover.generation,
            stop_reading: CancellationToken::new(),
            dead_letter_sink: None,
            crash_registration,
            log_revoked: CancellationToken::new(),
            linger: resources.linger.get().copied(),
        })
    }
}

/// Creates the checkpointer. With a ring buffer, it also stores the source reader's position.
fn checkpointer(
    shared: &PipelineShared,
    log: Option<DataLog>,
    start_position: Option<hermod_sdk::Position>,
    has_reader: bool,
    intents: SinkIntents,
    limits: EngineLimits,
) -> Checkpointer {
    let plan = &shared.plan;
    let stores_position = matches!(shared.buffer, WorkflowBuffer::Ring(_)) && has_reader;
    Checkpointer::new(CheckpointSetup {
        log,
        plan,
        status: shared.status.clone(),
        handover: shared.versions.handover.clone(),
        scope: shared.scope.clone(),
        epoch: shared.epoch,
        settled_bytes: limits.settled_bytes,
        buffer: shared.buffer.clone(),
        position_key: stores_position.then(|| keys::position(&plan.id, &plan.source.id)),
        progress: &shared.progress,
        tables: shared.tables.clone(),
        intents,
        replica: shared.replica.clone(),
        supports_savepoints: savepoint::are_supported(plan),
        start_position,
    })
}

fn sink_intents(
    plan: &ExecutionPlan,
    takeover: &WorkflowTakeover,
    resources: &EngineResources,
) -> SinkIntents {
    let Some(directory) = &resources.intents else {
        return SinkIntents::default();
    };
    let intents = match &takeover.buffer {
        WorkflowBuffer::File(file) => directory.open(plan, file.name(), &takeover.cursors),
        // Its messages are read from the source again, as new ones.
        WorkflowBuffer::Ring(_) => SinkIntents::default(),
    };

    if !takeover.is_draining_orphan(plan) {
        directory.remove_unused(&plan.id);
    }
    intents
}

fn delivery_progress(
    plan: &ExecutionPlan,
    takeover: &mut WorkflowTakeover,
    metrics: &EngineMetrics,
) -> Arc<DeliveryProgress> {
    let outcomes = OutcomeLedger::open(plan, &takeover.scope, &takeover.buffer);
    let progress = DeliveryProgress::new(&takeover.cursors, takeover.buffer.ring())
        .with_targets(targets::open(plan, takeover, metrics));

    let WorkflowBuffer::File(file) = &takeover.buffer else {
        return Arc::new(progress.with_outcomes(outcomes));
    };
    for (index, sink) in plan.sinks.iter().enumerate() {
        progress.with_settled(index, |settled| {
            *settled = mem::take(&mut takeover.recovered.settled[index]);
        });
        if plan.lanes_of(sink).is_some() {
            let clocks = file
                .log()
                .register(&keys::failure_clocks(&takeover.scope, &sink.id));
            progress.set_failure_clocks(index, FailureClocks::decode(&clocks.unwrap_or_default()));
        }
        if sink.factory.queue().is_some() {
            let register = file
                .log()
                .register(&keys::receipts(&takeover.scope, &sink.id));
            progress.set_receipts(index, register.map(Vec::from));
        }

        let lot = &mut takeover.recovered.lots[index];
        lot.publish(&progress, index);
        // Parked and compacted messages are not read again, and may have had the last positions.
        let may_be_compacted = file.kept().moves() > 0
            || (sink.factory.queue().is_some() && takeover.cursors[index] < file.bounds().1);
        if let Some(position) = &takeover.position
            && (lot.keys() > 0 || may_be_compacted)
        {
            progress.record_position(file.bounds().1, position);
        }
    }
    Arc::new(progress.with_outcomes(outcomes))
}

/// Returns the sequence numbers of the next message and the next dead letter.
fn next_seqs(buffer: &WorkflowBuffer, dead_letters: Option<&DeadLetterQueue>) -> (u64, u64) {
    let next_dead_letter = dead_letters.map(|dead_letters| dead_letters.bounds().1);
    (buffer.bounds().1, next_dead_letter.unwrap_or_default())
}

fn init_metrics(
    versions: &GraphVersions,
    plan: &ExecutionPlan,
    progress: &DeliveryProgress,
    metrics: &EngineMetrics,
) -> RunSeries {
    let source = [&*plan.id, &*plan.source.id];
    progress.count_successes(metrics.processed.with_label_values(&source));
    if let Some(current) = versions.current() {
        metrics.init_workflow(plan, &current.graph);
    }
    RunSeries::new(metrics, plan)
}

fn replay_coordinator(auto_replays: bool, is_draining_orphan: bool) -> Arc<ReplayCoordinator> {
    Arc::new(if auto_replays && is_draining_orphan {
        ReplayCoordinator::without_replays()
    } else {
        ReplayCoordinator::new(auto_replays)
    })
}

/// Creates the flow control of each sink, which continues a skip that an earlier run has accepted.
fn flows(plan: &ExecutionPlan, scope: &str, buffer: &WorkflowBuffer) -> Vec<Arc<FlowControl>> {
    let skips = match buffer {
        WorkflowBuffer::File(file) => stored_skips(file.log(), scope, file.name()),
        WorkflowBuffer::Ring(_) => BTreeMap::new(),
    };
    plan.sinks
        .iter()
        .map(|sink| {
            let flow = FlowControl::new(&sink.delivery);
            if let Some(until) = skips.get(&sink.id) {
                flow.skip(buffer.bounds().1.min(*until));
            }
            Arc::new(flow)
        })
        .collect()
}

/// Creates a runner for each stateful operator of the current graph.
fn operator_runners(
    shared: &PipelineShared,
    log: Option<&DataLog>,
    metrics: &EngineMetrics,
    resources: &EngineResources,
) -> Result<Vec<OperatorRunner>, StartError> {
    let current = shared.versions.current();
    let steps = current.map_or_else(Vec::new, |current| current.graph.stateful_operators());
    if steps.is_empty() {
        return Ok(Vec::new());
    }
    let (WorkflowBuffer::File(buffer), Some(log), Some(dead_letters)) =
        (&shared.buffer, log, &shared.dead_letters)
    else {
        return Err(StartError::NoLog);
    };
    let operators = steps.into_iter().map(|(index, step)| {
        let operator = OperatorRunner::new(state::OperatorSetup {
            operator: step,
            state_bytes_max: resources.limits.state_bytes,
            rewrites: resources.rewrites.clone(),
            packed_key_gate: resources.gates.flag(GatedFormat::PackedKeys),
            alignment: shared.alignment.clone(),
            statuses: shared.operator_statuses.clone(),
            index,
            workflow: shared.plan.id.clone(),
            scope: shared.scope.clone(),
            log: log.clone(),
            buffer: buffer.clone(),
            dead_letters: dead_letters.clone(),
            progress: shared.progress.clone(),
            status: shared.status.clone(),
            metrics: metrics.clone(),
        });
        operator.map_err(StartError::Log)
    });
    operators.collect()
}

/// Returns the context shared by all graph evaluators.
fn evaluator(
    shared: &PipelineShared,
    only_replays: bool,
    rerouting: Arc<Rerouting>,
    compute: Arc<ComputePool>,
    registration: Option<&CrashRegistration>,
    metrics: &EngineMetrics,
) -> EvaluatorContext {
    let plan = &shared.plan;
    EvaluatorContext {
        versions: shared.versions.clone(),
        only_replays,
        is_in_turn: true,
        may_evict: true,
        rerouting,
        transactions: TransactionalSources::from_plan(plan),
        sinks: plan.sinks.iter().map(|sink| sink.id.clone()).collect(),
        dead_letters: shared.dead_letters.clone(),
        status: shared.status.clone(),
        metrics: metrics.clone(),
        workflow: plan.id.clone(),
        source: plan.source.id.clone(),
        taps: shared.taps.clone(),
        activity: shared.activity.clone(),
        flows: shared.flows.as_slice().into(),
        progress: shared.progress.clone(),
        compute,
        crash_watch: registration.and_then(|own| own.watch(&plan.id, &shared.buffer)),
        unreadable_marks: Arc::default(),
        rehearsal_metrics: Arc::default(),
    }
}
