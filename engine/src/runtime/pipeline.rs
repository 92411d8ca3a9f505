//! Assembles and starts the components of a running workflow.

mod alignment;
mod auto_replay;
mod blocks;
pub(crate) mod cutover;
mod deliveries;
mod inputs;
mod outcome;
mod quota;
mod reading;
mod savepoints;
mod shutdown;
pub(crate) mod tables;
mod workflow;

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
};

use hermod_sdk::{SinkHost, SourceFactory, Text};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use super::{
    options::EngineOptions,
    takeover::{StartError, WorkflowTakeover},
};
use crate::{
    buffer::{
        WorkflowBuffer,
        checkpoint::{CheckpointSetup, Checkpointer},
        outcomes::OutcomeLedger,
        ownership::PositionReplica,
        progress::DeliveryProgress,
        table_store::TableStore,
    },
    dead_letter::{
        DeadLetterQueue,
        coordinator::ReplayCoordinator,
        crash_guard::{CrashGuard, CrashRegistration},
        sink_sync::DeadLetterSinkSync,
        tables::DeadLetterCensus,
    },
    delivery::{
        FlowControl,
        dispatcher::{EvaluatorContext, GraphVersions, TransactionalSources},
        probes::StartupProbes,
    },
    ingest::{
        alignment::SourceAlignment, idempotency::IdempotencyStore, ingress::Ingress,
        position_tracker::IngestPositionTracker, source_mailbox::SourceMailbox, source_reader,
    },
    observe::{
        metrics::EngineMetrics,
        operators::OperatorStatuses,
        run_series::RunSeries,
        status::{WorkflowRunState, WorkflowStatusReporter},
        tap::TapRegistry,
    },
    plan::{AcknowledgmentLevel, ExecutionPlan, SinkPlan, WorkflowPlan},
    primitives::{clock, compute::ComputePool, panics, stop::StopReason, tasks::TaskGroup},
    state::{self, OperatorRunner, savepoint},
    storage::{keys, log::DataLog},
};
use auto_replay::AutoReplayer;
use inputs::open_inputs;

pub use outcome::{DrainOutcome, WorkflowOutcome};
pub use workflow::Workflow;

/// State shared between a running workflow and its handles.
pub(crate) struct PipelineShared {
    pub(crate) plan: ExecutionPlan,
    /// The same plan, as [`Workflow::plan`] returns it.
    public_plan: WorkflowPlan,
    series: RunSeries,
    /// The workflow ID, or the scope of the orphaned buffer being drained.
    pub(crate) scope: Text,
    pub(crate) epoch: u64,
    pub(crate) buffer: WorkflowBuffer,
    /// Sequence numbers of the next message and the next dead letter at the start of the run.
    pub(crate) start_seqs: (u64, u64),
    /// Start of the run, in milliseconds since the Unix epoch.
    started_ms: i64,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) versions: GraphVersions,
    pub(crate) taps: Arc<TapRegistry>,
    pub(crate) dead_letters: Option<DeadLetterQueue>,
    /// Entry points for pushed messages.
    pub(crate) ingresses: Vec<Ingress>,
    pub(crate) source_mailbox: Arc<SourceMailbox>,
    pub(crate) alignment: Arc<SourceAlignment>,
    pub(crate) operator_statuses: Arc<OperatorStatuses>,
    pub(crate) tables: Arc<TableStore>,
    /// The latest count of dead letters by table.
    dead_letter_census: std::sync::Mutex<DeadLetterCensus>,
    pub(crate) replay_coordinator: Arc<ReplayCoordinator>,
    /// Flow control state of each sink.
    pub(crate) flows: Vec<Arc<FlowControl>>,
    /// Requests a drain, with its deadline.
    pub(crate) drain: watch::Sender<Option<Instant>>,
    /// Stops all components immediately.
    pub(crate) abort: CancellationToken,
    /// Canceled when the workflow has stopped.
    pub(crate) stopped: CancellationToken,
}

impl PipelineShared {
    /// Returns the idempotency keys, which all ingresses share.
    fn idempotency(&self) -> Option<&Arc<IdempotencyStore>> {
        self.ingresses.first()?.idempotency()
    }
}

/// Resources shared by all workflows of an engine.
#[derive(Clone)]
pub(crate) struct EngineResources {
    pub(crate) host: SinkHost,
    pub(crate) compute: Arc<ComputePool>,
    /// `None` if the engine has no log.
    pub(crate) crash_guard: Option<Arc<CrashGuard>>,
    /// Whether every node that may read this engine's buffers can read blocks.
    pub(crate) block_gate: Arc<AtomicBool>,
}

/// The components of a workflow, ready to run.
pub(crate) struct Pipeline {
    shared: Arc<PipelineShared>,
    checkpoint: Arc<Checkpointer>,
    options: EngineOptions,
    host: SinkHost,
    block_gate: Arc<AtomicBool>,
    log: Option<DataLog>,
    source: Option<Arc<dyn SourceFactory>>,
    position: Option<hermod_sdk::Position>,
    generation: u64,
    evaluator: EvaluatorContext,
    stop_reading: CancellationToken,
    dead_letter_sink: Option<Arc<DeadLetterSinkSync>>,
    /// Stateful operators in topological order.
    operators: Vec<OperatorRunner>,
    position_tracker: Arc<IngestPositionTracker>,
    crash_registration: Option<CrashRegistration>,
    /// Canceled when another node may take over the log, which then fails every write.
    log_revoked: CancellationToken,
}

/// Handles to the running components and their results.
struct PipelineComponents {
    tasks: TaskGroup,
    failures: mpsc::Receiver<(&'static str, StopReason)>,
    delivery_tasks: TaskGroup,
    source_reader: Option<tokio::sync::oneshot::Receiver<source_reader::SourceReaderOutcome>>,
    end: watch::Sender<Option<u64>>,
}

/// Creates the checkpointer. With a ring buffer, it also stores the source reader's position.
fn checkpointer(
    shared: &PipelineShared,
    log: Option<DataLog>,
    replica: Option<Arc<dyn PositionReplica>>,
    start_position: Option<hermod_sdk::Position>,
    has_reader: bool,
) -> Checkpointer {
    let plan = &shared.plan;
    let stores_position = matches!(shared.buffer, WorkflowBuffer::Ring(_)) && has_reader;
    Checkpointer::new(CheckpointSetup {
        log,
        plan,
        scope: shared.scope.clone(),
        epoch: shared.epoch,
        buffer: shared.buffer.clone(),
        position_key: stores_position.then(|| keys::position(&plan.id, &plan.source.id)),
        progress: &shared.progress,
        replica,
        supports_savepoints: savepoint::are_supported(plan),
        start_position,
    })
}

impl Pipeline {
    pub(crate) fn new(
        plan: ExecutionPlan,
        takeover: WorkflowTakeover,
        log: Option<DataLog>,
        dead_letters: Option<DeadLetterQueue>,
        options: EngineOptions,
        resources: EngineResources,
    ) -> Result<Self, StartError> {
        let is_draining_orphan = takeover.is_draining_orphan(&plan);
        let stopped = CancellationToken::new();
        let tables = tables::open(&plan, &takeover, log.as_ref());
        let progress = delivery_progress(&plan, &takeover);
        let (buffer, position) = (takeover.buffer, takeover.position);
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
            start_seqs: next_seqs(&buffer, dead_letters.as_ref()),
            started_ms: clock::now_ms(),
            replay_coordinator,
            flows: flows(&plan),
            versions: takeover.versions,
            taps: Arc::default(),
            scope: takeover.scope,
            epoch: takeover.epoch,
            buffer,
            progress,
            status,
            dead_letters,
            ingresses,
            source_mailbox: Arc::new(SourceMailbox::new()),
            alignment: Arc::default(),
            operator_statuses: Arc::default(),
            tables,
            dead_letter_census: std::sync::Mutex::default(),
            drain: watch::Sender::new(None),
            abort: CancellationToken::new(),
            stopped,
            public_plan: plan.public_view(),
            plan,
        };
        let (replica, has_reader) = (takeover.replica, source.is_some());
        let checkpoint = checkpointer(&shared, log.clone(), replica, position.clone(), has_reader);
        let crash_registration = resources.crash_guard.as_ref().map(CrashGuard::register);
        let (compute, registration) = (resources.compute, crash_registration.as_ref());
        let only_replays = takeover.only_replays;
        Ok(Self {
            operators: operator_runners(&shared, log.as_ref(), metrics)?,
            evaluator: evaluator(&shared, only_replays, compute, registration, metrics),
            shared: Arc::new(shared),
            source: source.filter(|_| !checkpoint.has_source_ended()),
            checkpoint: Arc::new(checkpoint),
            options,
            host: resources.host,
            block_gate: resources.block_gate,
            log,
            position_tracker: Arc::new(IngestPositionTracker::new(position.clone())),
            position,
            generation: takeover.generation,
            stop_reading: CancellationToken::new(),
            dead_letter_sink: None,
            crash_registration,
            log_revoked: CancellationToken::new(),
        })
    }

    /// Makes the workflow stop instead of fail once `revoked` is canceled.
    pub(crate) fn set_log_revoked(&mut self, revoked: CancellationToken) {
        self.log_revoked = revoked;
    }

    /// Copies every dead letter to `sink`, labeled with this node's ID.
    pub(crate) fn set_dead_letter_sink(
        &mut self,
        sink: SinkPlan,
        node_id: u64,
        discarded_epoch: u64,
    ) {
        let dead_letters = self.shared.dead_letters.clone().zip(self.log.clone());
        self.dead_letter_sink = dead_letters.map(|(dead_letters, log)| {
            Arc::new(DeadLetterSinkSync {
                workflow: self.shared.plan.id.clone(),
                epoch: self.shared.epoch,
                node: DeadLetterSinkSync::node_label(node_id, discarded_epoch),
                discarded_epoch,
                sink,
                host: self.host.clone(),
                dead_letters,
                log,
                status: self.shared.status.clone(),
                sync_lock: tokio::sync::Mutex::default(),
                is_reported: AtomicBool::default(),
                next_seq: AtomicU64::default(),
            })
        });
    }

    pub(crate) fn shared(&self) -> &Arc<PipelineShared> {
        &self.shared
    }

    /// Runs the workflow to completion. `cleanup` is awaited before the workflow is reported as
    /// stopped.
    pub(crate) async fn run(mut self, cleanup: impl Future<Output = ()> + Send) {
        let workflow = self.shared.plan.id.clone();
        let (state, reason) = match panics::supervise("the workflow", self.run_to_end()).await {
            Ok(state) => (state, None),
            Err(StopReason::Cancelled) => (WorkflowRunState::Stopped, None),
            Err(_) if self.log_revoked.is_cancelled() => {
                self.shared.abort.cancel();
                (WorkflowRunState::Stopped, None)
            }
            Err(StopReason::Full { error } | StopReason::Failed { error }) => {
                (WorkflowRunState::Failed, Some(error))
            }
        };
        self.save_tables().await;
        if let Some(error) = &reason {
            tracing::error!(%workflow, error, "workflow failed");
            let failures = &self.options.metrics.workflow_failures;
            failures.with_label_values(&[&*workflow]).inc();
            // If the supervisor itself panicked, components may still be running.
            self.shared.abort.cancel();
        } else {
            tracing::info!(%workflow, state = state.as_str(), "workflow stopped");
        }
        self.shared.status.transition(state, reason);
        if let Some(dead_letters) = &self.shared.dead_letters {
            // I4: only after the sinks have stopped.
            let run = (self.shared.scope.clone(), self.shared.epoch);
            dead_letters.key_queues().stop(&run);
        }
        if let Err(panic) = panics::catch_async(cleanup).await {
            tracing::error!(%workflow, "closing the remote buffer {panic}");
        }
        drop(self.crash_registration.take());
        self.shared.stopped.cancel();
    }

    async fn run_to_end(&self) -> Result<WorkflowRunState, StopReason> {
        let mut components = self.start_components();
        match panics::catch_async(self.supervise_components(&mut components)).await {
            Ok(result) => result,
            Err(panic) => {
                let reason = panic.stop("stopping the workflow");
                self.fail(&mut components, "workflow", reason).await
            }
        }
    }

    fn start_components(&self) -> PipelineComponents {
        if self.checkpoint.has_source_ended() {
            self.shared.tables.tracker.count_late_rows();
        }

        let source = self.aligned_source();
        let (failure_tx, failures) = mpsc::channel(16);
        let tasks = TaskGroup::new();
        let delivery_tasks = TaskGroup::new();
        let end = watch::Sender::new(None);
        let probes = StartupProbes::new(
            self.shared.plan.id.clone(),
            self.shared.status.clone(),
            self.shared.drain.subscribe(),
        );
        self.spawn_component(&tasks, "startup", &failure_tx, self.startup(probes.clone()));
        self.start_deliveries(&delivery_tasks, &failure_tx, &probes, end.subscribe());
        if let Some(dead_letter_sink) = self.dead_letter_sink.clone() {
            self.spawn_component(&tasks, "dead-letter sink", &failure_tx, async move {
                dead_letter_sink.run().await
            });
        }
        let workflow = Workflow::new(self.shared.clone());
        if let Some(replayer) = AutoReplayer::new(workflow, self.dead_letter_sink.clone()) {
            self.spawn_component(&tasks, "dead-letter replay", &failure_tx, replayer.run());
        }
        let checkpoint = self.checkpoint.clone();
        self.spawn_component(&tasks, "checkpoint", &failure_tx, async move {
            checkpoint.run().await
        });
        let checkpoint = self.checkpoint.clone();
        self.spawn_component(&tasks, "replica", &failure_tx, async move {
            checkpoint.replicate().await
        });
        if !self.is_draining_orphan() {
            let maintenance = tables::maintain(self.shared.clone());
            self.spawn_component(&tasks, "table status", &failure_tx, maintenance);
        }
        if let Some(store) = self.shared.idempotency().cloned() {
            self.spawn_component(&tasks, "idempotency", &failure_tx, store.run());
        }
        for operator in &self.operators {
            let timer = operator.clone().supervise_timer();
            self.spawn_component(&tasks, "timer", &failure_tx, timer);
        }
        if let Some(savepoint_writer) = self.savepoint_writer() {
            self.spawn_component(&tasks, "savepoints", &failure_tx, async move {
                savepoint_writer.run().await;
                Ok(())
            });
        }
        let source_reader =
            source.map(|factory| self.start_source_reader(&tasks, &failure_tx, probes, factory));
        if source_reader.is_none() {
            // There is no source reader, so no command would ever be answered.
            drop(self.shared.source_mailbox.take_receiver());
        }
        PipelineComponents {
            tasks,
            failures,
            delivery_tasks,
            source_reader,
            end,
        }
    }

    /// Opens the ingress and marks the workflow as running once enough connectors are reachable.
    fn startup(
        &self,
        probes: StartupProbes,
    ) -> impl Future<Output = Result<(), StopReason>> + Send + 'static {
        let shared = self.shared.clone();
        let has_pull_source = self.source.is_some();
        // At level `delivered`, pushing waits for every sink; at `durable`, the ingress is open
        // from the start.
        let needs_all_sinks = !shared.ingresses.is_empty()
            && shared.plan.acknowledge == AcknowledgmentLevel::Delivered;
        let required_sinks = if needs_all_sinks {
            shared.plan.sinks.len()
        } else {
            1
        };
        async move {
            shared.replay_coordinator.wait_for_startup_replay().await;
            if !probes
                .wait_until_ready(has_pull_source, required_sinks)
                .await
            {
                return Ok(());
            }
            for ingress in &shared.ingresses {
                ingress.gate().open();
            }
            shared.status.mark_running();
            tracing::info!(
                workflow = %shared.plan.id, epoch = shared.epoch,
                acknowledge = shared.plan.acknowledge.as_str(), "workflow running"
            );
            Ok(())
        }
    }

    /// Spawns a component and reports its failure or panic.
    fn spawn_component(
        &self,
        tasks: &TaskGroup,
        name: &'static str,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
        component: impl Future<Output = Result<(), StopReason>> + Send + 'static,
    ) {
        let failure_tx = failure_tx.clone();
        let abort = self.shared.abort.clone();
        let cancelled = tasks.cancelled().clone();
        let component = Box::pin(component);
        tasks.spawn(name, async move {
            let description = format!("the {name} task");
            let result = tokio::select! {
                // I13: a task that dies fails its workflow.
                result = panics::supervise(&description, component) => result,
                () = abort.cancelled() => Ok(()),
                () = cancelled.cancelled() => Ok(()),
            };
            if let Err(reason) = result {
                // One failure is enough: if the channel is full or closed, the workflow is already
                // stopping.
                drop(failure_tx.try_send((name, reason)));
            }
        });
    }

    /// Returns whether this run drains an orphaned buffer.
    fn is_draining_orphan(&self) -> bool {
        self.shared.scope != self.shared.plan.id
    }
}

fn delivery_progress(plan: &ExecutionPlan, takeover: &WorkflowTakeover) -> Arc<DeliveryProgress> {
    let outcomes = OutcomeLedger::open(plan, &takeover.scope, &takeover.buffer);
    let progress = DeliveryProgress::new(&takeover.cursors, takeover.buffer.ring());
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

fn flows(plan: &ExecutionPlan) -> Vec<Arc<FlowControl>> {
    let sinks = plan.sinks.iter();
    let flows = sinks.map(|sink| Arc::new(FlowControl::new(&sink.delivery)));
    flows.collect()
}

/// Creates a runner for each stateful operator of the current graph.
fn operator_runners(
    shared: &PipelineShared,
    log: Option<&DataLog>,
    metrics: &EngineMetrics,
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
    compute: Arc<ComputePool>,
    registration: Option<&CrashRegistration>,
    metrics: &EngineMetrics,
) -> EvaluatorContext {
    let plan = &shared.plan;
    EvaluatorContext {
        versions: shared.versions.clone(),
        only_replays,
        transactions: TransactionalSources::from_plan(plan),
        sinks: plan.sinks.iter().map(|sink| sink.id.clone()).collect(),
        dead_letters: shared.dead_letters.clone(),
        status: shared.status.clone(),
        metrics: metrics.clone(),
        workflow: plan.id.clone(),
        source: plan.source.id.clone(),
        taps: shared.taps.clone(),
        progress: shared.progress.clone(),
        compute,
        crash_watch: registration.and_then(|own| own.watch(&plan.id, &shared.buffer)),
    }
}
