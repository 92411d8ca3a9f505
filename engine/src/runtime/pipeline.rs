//! A running workflow: the state that its components share, and its life cycle.
//!
//! A [`Pipeline`] is built without starting anything ([`assembly`]), and then runs once. It starts its
//! tasks ([`components`]), of which any that dies fails the workflow (I13), and stops them in an order
//! that loses nothing ([`shutdown`]). Handles see only [`PipelineShared`].
//!
//! The pipeline itself stores nothing. After a crash, the next run is assembled from the buffer and
//! the last checkpoint, and delivers again whatever follows the cursors.

mod alignment;
mod assembly;
mod auto_replay;
mod blocks;
mod components;
pub(crate) mod cutover;
mod deliveries;
mod inputs;
mod lag;
mod outcome;
mod queue_limits;
mod quota;
mod reading;
mod savepoints;
mod shutdown;
pub(crate) mod tables;
pub(crate) mod targets;
mod workflow;

use std::{
    future::Future,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64},
    },
    time::Duration,
};

use hermod_sdk::{ErrorCause, SinkHost, SourceFactory, Text};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use super::options::EngineOptions;
use crate::{
    buffer::{
        WorkflowBuffer,
        attempts::StoredAttempts,
        checkpoint::Checkpointer,
        intents::{IntentDirectory, SinkIntents},
        key_history::KeyHistory,
        ownership::PositionReplica,
        parking::ParkingLot,
        progress::DeliveryProgress,
        table_store::TableStore,
    },
    dead_letter::{
        DeadLetterQueue,
        coordinator::ReplayCoordinator,
        crash_guard::{CrashGuard, CrashRegistration},
        replay_tally::ReplayTally,
        sink_sync::DeadLetterSinkSync,
        tables::DeadLetterCensus,
    },
    delivery::{
        FlowControl,
        dispatcher::{EvaluatorContext, GraphVersions},
    },
    ingest::{
        alignment::SourceAlignment, idempotency::IdempotencyStore, ingress::Ingress,
        position_tracker::IngestPositionTracker, source_mailbox::SourceMailbox, source_reader,
    },
    observe::{
        activity::StepActivity,
        fault::Fault,
        operators::OperatorStatuses,
        run_series::RunSeries,
        status::{WorkflowRunState, WorkflowStatusReporter},
        tap::TapRegistry,
    },
    plan::{ExecutionPlan, SinkPlan, WorkflowPlan},
    primitives::{
        compute::ComputePool, gates::FormatGates, limits::EngineLimits, mutex::Mutex, panics,
        stop::StopReason, tasks::TaskGroup,
    },
    state::{OperatorRunner, StateRewrites},
    storage::log::DataLog,
};

pub use outcome::{DrainOutcome, WorkflowOutcome};
pub use workflow::Workflow;

/// State shared between a running workflow and its handles.
pub(crate) struct PipelineShared {
    limits: EngineLimits,
    pub(crate) plan: ExecutionPlan,
    /// The same plan, as [`Workflow::plan`] returns it.
    public_plan: WorkflowPlan,
    series: RunSeries,
    /// The workflow ID, or the scope of the orphaned buffer being drained.
    pub(crate) scope: Text,
    pub(crate) epoch: u64,
    /// Set if the workflow runs under a lease.
    replica: Option<Arc<dyn PositionReplica>>,
    pub(crate) buffer: WorkflowBuffer,
    /// Sequence numbers of the next message and the next dead letter at the start of the run.
    pub(crate) start_seqs: (u64, u64),
    /// Start of the run, in milliseconds since the Unix epoch.
    started_ms: i64,
    pub(crate) progress: Arc<DeliveryProgress>,
    pub(crate) checkpoint: OnceLock<Arc<Checkpointer>>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) versions: GraphVersions,
    pub(crate) taps: Arc<TapRegistry>,
    activity: StepActivity,
    lags: lag::SinkLags,
    pub(crate) dead_letters: Option<DeadLetterQueue>,
    /// Entry points for pushed messages.
    pub(crate) ingresses: Vec<Ingress>,
    pub(crate) source_mailbox: Arc<SourceMailbox>,
    pub(crate) alignment: Arc<SourceAlignment>,
    pub(crate) operator_statuses: Arc<OperatorStatuses>,
    pub(crate) tables: Arc<TableStore>,
    /// The latest count of dead letters by table.
    dead_letter_census: Mutex<DeadLetterCensus>,
    pub(crate) replay_coordinator: Arc<ReplayCoordinator>,
    /// Flow control state of each sink.
    pub(crate) flows: Vec<Arc<FlowControl>>,
    /// Requests a drain, with its deadline.
    pub(crate) drain: watch::Sender<Option<Instant>>,
    /// Stops all components immediately.
    pub(crate) abort: CancellationToken,
    /// Canceled when the workflow has stopped.
    pub(crate) stopped: CancellationToken,
    /// Set once the run has failed, if its queues go on for a while.
    has_lingered: AtomicBool,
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
    /// `None` if the engine has no log.
    pub(crate) intents: Option<Arc<IntentDirectory>>,
    pub(crate) gates: FormatGates,
    /// The requests to trim what operators no longer hold (I15).
    pub(crate) rewrites: Arc<StateRewrites>,
    pub(crate) limits: EngineLimits,
    /// For how long the queues of a failed workflow go on. Unless it is set, they stop at once.
    pub(crate) linger: Arc<OnceLock<Duration>>,
    pub(crate) replay_tally: Arc<ReplayTally>,
}

/// The components of a workflow, ready to run.
pub(crate) struct Pipeline {
    shared: Arc<PipelineShared>,
    checkpoint: Arc<Checkpointer>,
    options: EngineOptions,
    host: SinkHost,
    intents: SinkIntents,
    gates: FormatGates,
    /// What earlier runs have parked, by sink. Empty with a ring buffer.
    parked: Vec<ParkingLot>,
    /// What the consumers of each queue hold, until its delivery starts.
    attempts: Mutex<Vec<StoredAttempts>>,
    key_history: KeyHistory,
    healing_steps: Vec<Option<GraphVersions>>,
    replay_tally: Arc<ReplayTally>,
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
    linger: Option<Duration>,
}

/// Handles to the running components and their results.
struct PipelineComponents {
    tasks: TaskGroup,
    failures: mpsc::Receiver<(&'static str, StopReason)>,
    delivery_tasks: TaskGroup,
    source_reader: Option<tokio::sync::oneshot::Receiver<source_reader::SourceReaderOutcome>>,
    end: watch::Sender<Option<u64>>,
}

impl Pipeline {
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
            Err(reason) => (WorkflowRunState::Failed, fault_of(&reason)),
        };
        self.save_tables().await;
        if let Some(fault) = &reason {
            tracing::error!(name: "workflow failed", %workflow, error = fault.text, cause = fault.cause.name(), "workflow failed");
            let failures = &self.options.metrics.workflow_failures;
            failures.with_label_values(&[&*workflow]).inc();
            // If the supervisor itself panicked, components may still be running.
            self.shared.abort.cancel();
        } else {
            tracing::info!(name: "workflow stopped", %workflow, state = state.as_str(), "workflow stopped");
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

    /// Returns whether this run drains an orphaned buffer.
    fn is_draining_orphan(&self) -> bool {
        self.shared.scope != self.shared.plan.id
    }
}

/// Returns `None` if the reason is no failure.
fn fault_of(reason: &StopReason) -> Option<Fault> {
    match reason {
        StopReason::Cancelled => None,
        StopReason::Full { error } => Some(Fault::new(ErrorCause::NoSpace, error.clone())),
        StopReason::Failed { error, cause } => Some(Fault::new(*cause, error.clone())),
    }
}
