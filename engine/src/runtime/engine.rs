//! A node's engine: one write-ahead log, one set of metrics and any number of workflows.

mod buffer_change;
mod cluster;
pub(crate) mod dead_letter_compaction;
pub(crate) mod deletion;
pub(crate) mod edits;
pub(crate) mod erasure;
pub(crate) mod repeat;
pub(crate) mod salvage;
mod transfer;
pub(crate) mod unreplicated;

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, MutexGuard},
    time::{Duration, Instant},
};

use futures_util::future::BoxFuture;
use hermod_sdk::{RemoteLogName, SinkHost, Text};

use super::{
    cluster_log::ClusterLog,
    options::EngineOptions,
    pipeline::{EngineResources, Pipeline, PipelineShared, Workflow},
    takeover::{self, StartError, WorkflowTakeover, handover::OtherOwners},
    transition::EditOrders,
};
use crate::primitives::{
    gates::{FormatGates, GatedFormat},
    mutex::Mutex,
};
use crate::{
    buffer::{
        former_offsets::{self, FormerOffset},
        intents::IntentDirectory,
        orphaned::{self, BufferBacklog, FencedBufferOutcome},
        ownership::WorkflowOwnership,
        remote::{RemoteBufferLog, record::RemoteBufferRecord},
        tombstone::WorkflowTombstone,
    },
    dead_letter::{
        DeadLetterQueue, DeadLetterRegistry, crash_guard::CrashGuard, replay_tally::AutomaticReplay,
    },
    observe::{metrics::EngineMetrics, status::WorkflowRunState},
    plan::{ExecutionPlan, SinkPlan, WorkflowPlan},
    primitives::{
        compute::ComputePool, directory::OpenDirectory, limits::EngineLimits, tasks::TaskGroup,
    },
    state,
    storage::{keys, log::DataLog},
};

/// Runs workflows.
#[derive(Clone)]
pub struct Engine {
    inner: Arc<EngineInner>,
}

struct EngineInner {
    options: EngineOptions,
    resources: EngineResources,
    tasks: TaskGroup,
    running: Mutex<HashMap<Text, Arc<PipelineShared>>>,
    dead_letter_queues: Arc<DeadLetterRegistry>,
    compactor: dead_letter_compaction::DeadLetterCompactor,
    /// The replicated logs that this node may write to.
    cluster_logs: Mutex<Vec<ClusterLog>>,
    /// When the data of a workflow was last read for a migration.
    exports: Mutex<HashMap<String, Instant>>,
    /// Held while workflow gauges are updated or removed.
    gauges: Mutex<()>,
    /// Paused sinks, by workflow. A workflow that starts later starts with them paused.
    paused: Mutex<HashMap<Text, BTreeSet<String>>>,
    /// The orders that each workflow starts or has started with, and those for the next drains of
    /// orphaned buffers.
    orders: Mutex<HashMap<Text, EditOrders>>,
    /// The deletions that this process has applied, by workflow. Held while one is applied.
    applied_tombstones: tokio::sync::Mutex<HashMap<Text, WorkflowTombstone>>,
}

/// Sets which formats the engine may write; by default, all. In a cluster, every member must be able
/// to read them.
pub fn allow_formats(engine: &Engine, is_allowed: impl Fn(GatedFormat) -> bool) {
    engine.inner.resources.gates.set(is_allowed);
    // Otherwise the first workflow starts it.
    if tokio::runtime::Handle::try_current().is_ok() {
        engine.start_dead_letter_compaction();
    }
}

/// Lets the queues of a workflow that has failed hand out their messages for a while, before the run
/// ends. It is for a caller that would wait that long before it starts the workflow again.
pub fn linger_after_failures(engine: &Engine, time: std::time::Duration) {
    engine.inner.resources.linger.get_or_init(|| time);
}

/// Creates an engine with other limits than the usual ones.
pub fn engine_with_limits(options: EngineOptions, limits: EngineLimits) -> Engine {
    Engine::with_limits(options, limits)
}

/// Returns the automatic replays of dead letters since the last call.
pub fn take_automatic_replays(engine: &Engine) -> Vec<AutomaticReplay> {
    engine.inner.resources.replay_tally.take()
}

impl Engine {
    /// Creates an engine.
    pub fn new(options: EngineOptions) -> Self {
        Self::with_limits(options, EngineLimits::default())
    }

    fn with_limits(options: EngineOptions, limits: EngineLimits) -> Self {
        let log_dir = options
            .log
            .as_ref()
            .map(|log| OpenDirectory::new(log.dir()));
        let resources = EngineResources {
            limits,
            linger: Arc::default(),
            rewrites: Arc::default(),

            host: SinkHost::default(),
            gates: FormatGates::open(),

            replay_tally: Arc::default(),
            compute: Arc::new(ComputePool::new()),
            crash_guard: log_dir.clone().map(CrashGuard::new),
            intents: log_dir.map(IntentDirectory::new),
        };
        let inner = EngineInner {
            options,
            resources,
            tasks: TaskGroup::new(),
            running: Mutex::default(),
            dead_letter_queues: Arc::default(),
            compactor: dead_letter_compaction::DeadLetterCompactor::new(),
            cluster_logs: Mutex::default(),
            exports: Mutex::default(),
            gauges: Mutex::default(),
            paused: Mutex::default(),
            orders: Mutex::default(),
            applied_tombstones: tokio::sync::Mutex::default(),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Takes over a workflow and starts it. It runs until its source ends, it fails, or it is
    /// stopped. Without a cluster, the node's log is the only replica of a cluster buffer.
    ///
    /// # Errors
    /// Returns [`StartError`] if the takeover fails. An unreachable source or sink is not an error:
    /// it is reported in the status and retried.
    pub async fn start(&self, plan: WorkflowPlan) -> Result<Workflow, StartError> {
        self.take_over(plan, None, None, None).await
    }

    /// Takes over a workflow under a lease from the metadata store. A local backlog that another
    /// owner has fenced in the meantime is orphaned.
    ///
    /// # Errors
    /// See [`Engine::start`]. Also returns [`StartError::Stale`].
    pub async fn start_owned(
        &self,
        plan: WorkflowPlan,
        ownership: WorkflowOwnership,
    ) -> Result<Workflow, StartError> {
        self.start_owned_after(plan, ownership, None).await
    }

    /// Like [`Engine::start_owned`], given the [remote buffer](Workflow::remote_buffer) that the
    /// workflow last ran with.
    ///
    /// # Errors
    /// Also returns [`StartError::Corrupt`] with the name of that buffer's stream, if it is not
    /// empty and the plan uses another one.
    pub async fn start_owned_after(
        &self,
        plan: WorkflowPlan,
        ownership: WorkflowOwnership,
        previous: Option<&RemoteBufferRecord>,
    ) -> Result<Workflow, StartError> {
        if plan.uses_cluster_buffer() {
            // I1: it must not silently run on this node's log alone.
            return Err(StartError::NoLog);
        }
        self.take_over(plan, Some(ownership), None, previous).await
    }

    /// The future is boxed, or every crate that awaits it would compile the whole pipeline again.
    fn take_over<'a>(
        &'a self,
        plan: WorkflowPlan,
        ownership: Option<WorkflowOwnership>,
        cluster_log: Option<&'a ClusterLog>,
        previous: Option<&'a RemoteBufferRecord>,
    ) -> BoxFuture<'a, Result<Workflow, StartError>> {
        Box::pin(async move {
            let mut plan = ExecutionPlan::from(plan).without_feedback();

            let dead_letter_sink = plan.dead_letter_sink();
            plan.sinks
                .extend(state::OperatorPlaceholder::sink_plans(&plan.graph));
            let buffer_sink = plan.buffer_sink();
            self.ensure_not_running(&plan.id)?;
            let has_store = ownership.is_some();
            let remote_sink = buffer_sink.as_ref().map(|(sink, _)| sink.id.clone());
            let remote_buffer = match buffer_sink {
                Some((sink, replicas)) => {
                    Some(self.open_remote_buffer(&plan, sink, replicas).await?)
                }
                None => None,
            };
            let current = remote_buffer.as_ref();
            let drained = self.ensure_remote_buffer_drained(&plan.id, previous, current, has_store);
            if let Err(error) = drained {
                if let Some(remote_buffer) = remote_buffer {
                    remote_buffer.close().await;
                }
                return Err(error);
            }
            let shared_log = remote_buffer.as_ref().map(|buffer| &buffer.log);
            let shared_log = shared_log.or(cluster_log.map(|cluster_log| &cluster_log.log));
            // The previous owner left everything in a shared log, so nothing in it is fenced.
            let ownership = ownership.map(|ownership| WorkflowOwnership {
                since: shared_log.map_or(ownership.since, |_| 0),
                ..ownership
            });
            let log = shared_log.cloned().or_else(|| self.log());
            let dead_letters = match cluster_log {
                Some(cluster_log) => cluster_log.dead_letters(&plan.id),
                None => self.local_dead_letters(&plan.id),
            };
            // Block replays, which could otherwise go into a buffer that is being retired.
            let _guard = match &dead_letters {
                Some(dead_letters) => Some(dead_letters.lock_updates().await),
                None => None,
            };
            let takeover = match &log {
                Some(log) => self.take_over_log(log, &plan, ownership.as_ref()).await?,
                None => takeover::in_memory(&plan)?,
            };
            if let Some(node_log) = self.log().filter(|_| !has_store) {
                let stream = takeover.buffer.stream();
                let record = remote_sink.map(|sink| RemoteBufferRecord::in_use(stream, &sink));
                RemoteBufferRecord::write(record, &node_log, &plan.id).await?;
            }
            takeover.versions.connect(&plan.lookup_sources);
            let dead_letter_sink = if let (Some(sink), Some(log)) = (dead_letter_sink, &log) {
                Some((sink, takeover::node_id(log).await?))
            } else {
                if let Some(dead_letters) = &dead_letters {
                    dead_letters.clear_closed().await?;
                }
                None
            };
            self.run(
                plan,
                takeover,
                log,
                cluster_log,
                remote_buffer,
                dead_letter_sink,
            )
        })
    }

    async fn take_over_log(
        &self,
        log: &DataLog,
        plan: &ExecutionPlan,
        ownership: Option<&WorkflowOwnership>,
    ) -> Result<takeover::WorkflowTakeover, StartError> {
        let orders = self.orders_for(&plan.id);
        let takeover = takeover::take_over(log, plan, ownership, &orders).await?;
        state::remove_stale_state(log, &plan.id, &plan.sinks).await?;
        Ok(takeover)
    }

    /// Opens the log of a workflow that uses a remote buffer.
    async fn open_remote_buffer(
        &self,
        plan: &ExecutionPlan,
        sink: SinkPlan,
        replicas: Option<u8>,
    ) -> Result<RemoteBufferLog, StartError> {
        let workflow = &plan.id;
        let unusable = |reason: String| StartError::Corrupt {
            name: keys::buffer(workflow),
            reason,
        };
        let node_log = self.log().ok_or(StartError::NoLog)?;
        self.ensure_local_buffer_drained(node_log.log(), plan)?;
        let dir = node_log
            .log()
            .dir()
            .with_file_name("journals")
            .join(&**workflow);
        let name = RemoteLogName::new(workflow.clone(), replicas);
        let opened = RemoteBufferLog::open(sink.factory, name, node_log.log().options(), dir).await;
        let remote_buffer = opened.map_err(|reason| {
            unusable(format!(
                "is in the remote buffer of sink `{}`, which cannot be opened: {reason}",
                sink.id
            ))
        })?;
        tracing::info!(workflow = %workflow, sink = %sink.id, "{}", remote_buffer.guarantees.words);
        self.clear_remote_buffer(&remote_buffer.log, workflow)
            .await?;
        self.move_dead_letters(plan, &remote_buffer).await?;
        remote_buffer.adopt_positions(&node_log, workflow).await?;
        Ok(remote_buffer)
    }

    /// Drains an orphaned buffer under its own lease. The workflow completes once every sink has
    /// received all messages.
    ///
    /// `plan` supplies the current sinks and their delivery settings. Its source is not used.
    ///
    /// # Errors
    /// See [`Engine::start`].
    pub fn drain_orphaned<'a>(
        &'a self,
        plan: WorkflowPlan,
        scope: &'a str,
        epoch: u64,
    ) -> BoxFuture<'a, Result<Workflow, StartError>> {
        self.drain_beside(OtherOwners::default(), plan, scope, epoch)
    }

    /// Like [`Self::drain_orphaned`], for a buffer that other owners wait for, or that waits for theirs.
    #[doc(hidden)]
    pub fn drain_beside<'a>(
        &'a self,
        others: OtherOwners,
        plan: WorkflowPlan,
        scope: &'a str,
        epoch: u64,
    ) -> BoxFuture<'a, Result<Workflow, StartError>> {
        Box::pin(async move {
            let orders = self.orders_for(scope);
            self.orders().remove(scope);
            self.ensure_not_running(scope)?;
            let log = self.log().ok_or(StartError::NoLog)?;
            let mut plan = ExecutionPlan::from(plan);
            // I4: a next owner may have gone on with the keys that are settled.
            plan.keep_writing_per_key(|sink| {
                orphaned::may_have_settled(log.log(), scope, &sink.id)
            });
            plan.sinks
                .extend(state::OperatorPlaceholder::sink_plans(&plan.graph));

            let takeover =
                takeover::take_over_orphan(&log, &plan, scope, epoch, &orders, others).await?;
            takeover.versions.connect(&plan.lookup_sources);
            self.run(plan, takeover, Some(log), None, None, None)
        })
    }

    /// Lists the buffers on this node's disk, both active and orphaned.
    pub fn backlogs(&self) -> Vec<BufferBacklog> {
        let log = &self.inner.options.log;
        log.as_ref().map_or_else(Vec::new, orphaned::backlogs)
    }

    /// Retires a workflow's buffer if another owner took over while this node was down.
    ///
    /// # Errors
    /// Returns [`StartError::Running`] or a log error.
    pub async fn retire_if_fenced(
        &self,
        workflow: &str,
        store: &str,
        since: u64,
    ) -> Result<FencedBufferOutcome, StartError> {
        let Some(log) = self.log() else {
            return Ok(FencedBufferOutcome::Nothing);
        };
        self.ensure_not_running(workflow)?;
        let _guard = self.lock_dead_letters(workflow).await;
        if !orphaned::is_fenced(log.log(), workflow, store, since) {
            return Ok(FencedBufferOutcome::Nothing);
        }
        let outcome = orphaned::classify(log.log(), workflow);
        log.write_reserved(|batch| orphaned::retire(log.log(), workflow, &outcome, batch))
            .await?;
        takeover::log_fenced_outcome(workflow, &outcome);
        Ok(outcome)
    }

    /// Deletes an orphaned buffer and its messages.
    ///
    /// # Errors
    /// Returns [`StartError::Running`] while the buffer is being drained, or a log error.
    pub async fn discard_orphaned(&self, scope: &str) -> Result<(), StartError> {
        let Some(log) = self.log() else { return Ok(()) };
        self.ensure_not_running(scope)?;
        if !scope.contains('~') {
            return Ok(());
        }
        log.write_reserved(|batch| {
            former_offsets::leave_all(log.log(), scope, batch);
            orphaned::remove_buffer(log.log(), scope, batch);
        })
        .await?;
        Ok(())
    }

    /// Deletes an orphaned buffer if it is fully drained, and returns whether it did. More messages
    /// may have been added since the drain.
    ///
    /// # Errors
    /// See [`Engine::discard_orphaned`].
    pub async fn discard_drained(&self, scope: &str) -> Result<bool, StartError> {
        let Some(log) = self.log() else {
            return Ok(true);
        };
        let workflow = scope.split('~').next().unwrap_or(scope);
        let _guard = self.lock_dead_letters(workflow).await;
        let undelivered =
            orphaned::backlog(log.log(), scope).map_or(0, |backlog| backlog.messages());
        if undelivered > 0 {
            return Ok(false);
        }
        self.discard_orphaned(scope).await?;
        Ok(true)
    }

    /// Returns what this node's former buffers knew of their targets, and the current owners may not.
    #[doc(hidden)]
    pub fn unreported_offsets(&self) -> Vec<FormerOffset> {
        let log = self.inner.options.log.as_ref();
        log.map_or_default(former_offsets::unreported)
    }

    /// Adds the offsets of a buffer that is delivered, but not yet deleted, to those.
    #[doc(hidden)]
    pub async fn leave_offsets(&self, scope: &str) -> Result<(), StartError> {
        let log = self.log().ok_or(StartError::NoLog)?;
        Ok(former_offsets::leave_now(&log, scope).await?)
    }

    /// Forgets an offset that has been reported.
    #[doc(hidden)]
    pub async fn forget_offset(&self, offset: &FormerOffset) -> Result<(), StartError> {
        let log = self.log().ok_or(StartError::NoLog)?;
        Ok(offset.forget(&log).await?)
    }

    /// Blocks replays of a workflow's dead letters until the guard is dropped.
    async fn lock_dead_letters(&self, workflow: &str) -> Option<tokio::sync::OwnedMutexGuard<()>> {
        let dead_letters = self.local_dead_letters(workflow)?;
        Some(dead_letters.lock_updates().await)
    }

    /// Returns a workflow's dead-letter queue if it exists in the log, whether or not the workflow
    /// is running.
    pub fn dead_letters(&self, workflow: &str) -> Option<DeadLetterQueue> {
        match self.cluster_log(workflow) {
            Some(cluster_log) => cluster_log.dead_letters(workflow),
            None => self.local_dead_letters(workflow),
        }
    }

    fn local_dead_letters(&self, workflow: &str) -> Option<DeadLetterQueue> {
        self.inner.dead_letter_queues.find(&self.log()?, workflow)
    }

    fn log(&self) -> Option<DataLog> {
        self.inner.options.log.clone().map(DataLog::new)
    }

    /// Fails if a workflow, or the drain of an orphaned buffer, is running.
    #[doc(hidden)]
    pub fn ensure_not_running(&self, scope: &str) -> Result<(), StartError> {
        match self.running().get(scope) {
            Some(shared) if !shared.stopped.is_cancelled() => Err(StartError::Running {
                workflow: shared.plan.id.clone(),
            }),
            _ => Ok(()),
        }
    }

    fn run(
        &self,
        plan: ExecutionPlan,
        takeover: WorkflowTakeover,
        log: Option<DataLog>,
        cluster_log: Option<&ClusterLog>,
        remote_buffer: Option<RemoteBufferLog>,
        dead_letter_sink: Option<(SinkPlan, u64)>,
    ) -> Result<Workflow, StartError> {
        let queues = cluster_log.map_or(&self.inner.dead_letter_queues, |cluster_log| {
            &cluster_log.dead_letter_queues
        });
        if let Some(remote_buffer) = &remote_buffer {
            let queue = DeadLetterQueue::create(&remote_buffer.log, &plan.id)?;
            queues.replace(&plan.id, queue);
        }
        let record_log = self.log().filter(|_| takeover.replica.is_none());
        let dead_letters = log.as_ref().map(|log| queues.get_or_create(log, &plan.id));
        let dead_letters = dead_letters.transpose()?;
        let options = self.inner.options.clone();
        if let Some(dead_letters) = dead_letters.as_ref().filter(|_| dead_letter_sink.is_some()) {
            dead_letters.track_closed()?;
        }
        let resources = self.inner.resources.clone();
        let mut pipeline = Pipeline::new(plan, takeover, log, dead_letters, options, resources)?;
        // A remote buffer has its own log, and its server enforces the limits.
        if remote_buffer.is_none() {
            pipeline.enforce_quota();
            self.start_dead_letter_compaction();
        }
        if let Some((sink, node_id)) = dead_letter_sink {
            let tombstone = self.preceding_tombstone(&pipeline.shared().plan.id);
            pipeline.set_dead_letter_sink(sink, node_id, tombstone.discarded_epoch);
        }
        if let Some(cluster_log) = cluster_log {
            pipeline.set_log_revoked(cluster_log.revoked.clone());
        }
        let shared = pipeline.shared().clone();
        self.running().insert(shared.scope.clone(), shared.clone());
        if let Some(paused) = self.paused().get(&shared.plan.id) {
            Workflow::new(shared.clone()).pause_sinks(paused);
        }
        let orders = self.orders_for(&shared.scope);
        if let Some(order) = orders.source {
            shared.source_mailbox.order.get_or_init(|| order);
        }
        if let Some(unhalted) = orders.fallback.and_then(|it| it.unhalted) {
            Workflow::new(shared.clone()).halt_sinks(&unhalted);
        }
        let (dead_letters, workflow) = (
            self.inner.dead_letter_queues.clone(),
            Workflow::new(shared.clone()),
        );
        let cleanup = async move {
            if let Some(remote_buffer) = remote_buffer {
                let (id, record) = (workflow.id(), workflow.remote_buffer());
                dead_letters.remove(id);
                remote_buffer.close().await;
                if let Some(node_log) = record_log
                    && let Err(error) = RemoteBufferRecord::write(record, &node_log, id).await
                {
                    tracing::warn!(workflow = %id, %error, "cannot record what the remote buffer holds");
                }
            }
        };
        self.inner.tasks.spawn("workflow", pipeline.run(cleanup));
        Ok(Workflow::new(shared))
    }

    /// Removes a finished workflow's handle and metrics.
    pub fn forget(&self, id: &str) {
        let _guard = self.gauges();
        let mut running = self.running();
        if running
            .get(id)
            .is_some_and(|shared| shared.stopped.is_cancelled())
            && let Some(shared) = running.remove(id)
        {
            self.metrics().remove_workflow(&shared.plan);
            self.orders().remove(id);
        }
    }

    /// Returns handles to all started workflows, including finished ones. Drains of orphaned
    /// buffers are not included.
    pub fn workflows(&self) -> Vec<Workflow> {
        let mut workflows: Vec<_> = self
            .running()
            .values()
            .filter(|shared| shared.scope == shared.plan.id)
            .map(|shared| Workflow::new(shared.clone()))
            .collect();
        workflows.sort_by(|a, b| a.id().cmp(b.id()));
        workflows
    }

    /// Returns the handle to a started workflow.
    pub fn workflow(&self, id: &str) -> Option<Workflow> {
        self.running()
            .get(id)
            .map(|shared| Workflow::new(shared.clone()))
    }

    /// Returns the services that the engine provides to its sinks and to the consumers of their
    /// output.
    pub fn host(&self) -> &SinkHost {
        &self.inner.resources.host
    }

    /// Returns the engine's metrics.
    pub fn metrics(&self) -> &EngineMetrics {
        &self.inner.options.metrics
    }

    /// Refreshes the gauges and returns all metrics in the Prometheus text format.
    pub fn metrics_text(&self) -> String {
        let metrics = self.metrics();
        let _guard = self.gauges();
        let mut active = 0;
        for workflow in self.workflows() {
            let status = workflow.status();
            let labels = [&*status.id];
            active += i64::from(matches!(
                status.state,
                WorkflowRunState::Running | WorkflowRunState::Draining
            ));
            metrics
                .buffered
                .with_label_values(&labels)
                .set(status.buffered as i64);
            let open = status.dead_letters.unwrap_or(0);
            metrics
                .dead_letters_open
                .with_label_values(&labels)
                .set(open as i64);
            metrics
                .taps
                .with_label_values(&labels)
                .set(workflow.taps() as i64);
            let lag_s = workflow
                .lag(Duration::MAX)
                .map_or(0, |lag| lag.age_ms / 1000);
            metrics.lag.with_label_values(&labels).set(lag_s as i64);
            metrics.record_tables(&status.id, &workflow.table_summary());
            if let Some(idempotency) = workflow.idempotency() {
                let window_seconds = idempotency.effective_window.as_secs();
                metrics.record_idempotency(&status.id, idempotency.keys, window_seconds);
            }
            for (sink, flow) in status.sinks.iter().zip(workflow.flows()) {
                metrics.record_sink_flow([&*status.id, &*sink.id], &flow);
            }
        }
        metrics
            .active
            .with_label_values(&[&*self.inner.options.worker])
            .set(active);
        metrics.text()
    }

    /// Pauses the given sinks of a workflow and resumes all others. Also applies if the workflow
    /// starts later.
    pub fn pause_sinks(&self, workflow: &str, paused: BTreeSet<String>) {
        // Hold the lock throughout, so that a run starting concurrently is either seen here or sees
        // this update.
        let mut paused_by_workflow = self.paused();
        if let Some(running) = self.workflow(workflow) {
            running.pause_sinks(&paused);
        }
        if paused.is_empty() {
            paused_by_workflow.remove(workflow);
        } else {
            paused_by_workflow.insert(workflow.into(), paused);
        }
    }

    fn paused(&self) -> MutexGuard<'_, HashMap<Text, BTreeSet<String>>> {
        self.inner.paused.lock()
    }

    fn orders(&self) -> MutexGuard<'_, HashMap<Text, EditOrders>> {
        self.inner.orders.lock()
    }

    fn gauges(&self) -> MutexGuard<'_, ()> {
        self.inner.gauges.lock()
    }

    fn running(&self) -> MutexGuard<'_, HashMap<Text, Arc<PipelineShared>>> {
        self.inner.running.lock()
    }
}
