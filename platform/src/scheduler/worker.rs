//! The worker: reconciles the workflows running on this node with the desired state.
//!
//! A workflow's lifecycle: assigned (pinned, statically sharded, or by rendezvous hashing over the
//! live workers) → acquire the lease, possibly an expired one → start the engine → renew the lease
//! → abort if the lease is lost, or drain and release it on a change or a stop.

mod backlog_status;
mod claim;
mod completion;
mod deleted;
mod desired;
mod fallback;
mod limiter;
mod live_workers;
mod moved_backlog;
mod omissions;
mod orphans;
mod positions;
mod presentation;
mod replay_audit;
mod report;
mod start;
mod state;
mod transfer;

use std::{
    collections::{HashMap, HashSet},
    future::Future,
    sync::Arc,
    time::Duration,
};

use futures_util::FutureExt;
use hermod_api::platform::WorkflowState;
use hermod_engine::{
    TaskGroup, WorkflowOutcome, WorkflowRunState,
    internal::{halt_if_superseded, linger_after_failures},
};
use hermod_host::node::{ServerBackend, WorkerMetrics};
use hermod_storage::internal::AuditKind;
use hermod_storage::{ObjectKind, StoreEvent, StoreWatch};
use prometheus::{HistogramVec, IntCounterVec, IntGaugeVec};
use tokio::{
    sync::mpsc,
    task::{Id, JoinError, JoinSet},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use crate::{
    context::{PlatformContext, workflow_lease_name},
    documents::paths::EndpointDirectory,
    scheduler::{handover, remote_buffers},
};
use backlog_status::BacklogStatus;
use desired::{DesiredStateReader, DesiredWorkflow};
use fallback::Fallbacks;
use limiter::LifecycleLimiter;
use report::{InactiveStatus, WorkerReporter};
use state::{
    FailedWorkflow, OwnedWorkflow, WorkerTaskOutcome, WorkflowExit, any_lost, final_status,
};

pub(crate) use super::handover::lost_marker_key;
pub(crate) use claim::WorkerIdClaim;

/// Interval between reconciliations when no change is signaled.
const RECONCILE_INTERVAL: Duration = Duration::from_millis(500);

/// Maximum time to deliver in-flight messages when a workflow is changed, stopped or moved to
/// another node. The rest stays in the buffer, or in a source that can be re-read.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);

/// The same for a workflow that another node can take over at once, while its senders are kept
/// waiting.
const QUICK_HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);

/// Initial and maximum backoff before restarting a failed workflow.
const RESTART_BACKOFF: (Duration, Duration) = (Duration::from_secs(5), Duration::from_mins(5));

/// Delay for coalescing several store changes.
const DEBOUNCE: Duration = Duration::from_millis(20);

/// Pause after a reconciliation, as a multiple of its duration and a cap. Without it, a worker
/// starting very many workflows would do nothing but reconcile.
const COOLDOWN: (u32, Duration) = (4, Duration::from_secs(1));

/// Lets other components query the worker.
pub(crate) type WorkerHandle = Arc<WorkerReporter>;

/// The worker of this process.
pub(crate) struct WorkflowWorker {
    context: Arc<PlatformContext>,
    backend: Arc<ServerBackend>,
    reporter: Arc<WorkerReporter>,
    backlogs: Arc<BacklogStatus>,
    desired: DesiredStateReader,
    running: HashMap<String, OwnedWorkflow>,
    failed: HashMap<String, FailedWorkflow>,
    fallbacks: Fallbacks,
    busy: HashSet<String>,
    /// When this node last tried to empty a deleted workflow's remote buffer.
    purge_attempts: HashMap<String, Instant>,
    tasks: JoinSet<WorkerTaskOutcome>,
    /// The workflow that each task in `work` operates on.
    task_workflows: HashMap<Id, String>,
    exits: (mpsc::Sender<WorkflowExit>, mpsc::Receiver<WorkflowExit>),
    orphans: orphans::OrphanDrainer,
    limiter: LifecycleLimiter,
    durations: HistogramVec,
    errors: IntCounterVec,
    failures: IntGaugeVec,
}

impl WorkflowWorker {
    pub(crate) fn new(
        context: Arc<PlatformContext>,
        backend: Arc<ServerBackend>,
        paths: Arc<EndpointDirectory>,
        metrics: &WorkerMetrics,
    ) -> Self {
        linger_after_failures(&context.engine, RESTART_BACKOFF.0);
        let backlogs = Arc::new(BacklogStatus::new(metrics.stranded()));
        let reporter = Arc::new(WorkerReporter::new(context.clone(), backlogs.clone()));
        Self {
            desired: DesiredStateReader::new(context.clone(), paths),
            orphans: orphans::OrphanDrainer::new(context.clone()),
            limiter: LifecycleLimiter::new(),
            backend,
            reporter,
            backlogs,
            running: HashMap::new(),
            failed: HashMap::new(),
            fallbacks: Fallbacks::default(),
            busy: HashSet::new(),
            purge_attempts: HashMap::new(),
            tasks: JoinSet::new(),
            task_workflows: HashMap::new(),
            // Each workflow ends once per run; the capacity allows all of them to end at once.
            exits: mpsc::channel(1024),
            durations: metrics.durations(),
            errors: metrics.errors(),
            failures: metrics.failed(),
            context,
        }
    }

    pub(crate) fn handle(&self) -> WorkerHandle {
        self.reporter.clone()
    }

    /// Runs until `stop` is cancelled, then drains all workflows and releases their leases.
    pub(crate) async fn run(
        mut self,
        mut claim: WorkerIdClaim,
        stop: CancellationToken,
        tasks: TaskGroup,
    ) {
        let stop_reporting = CancellationToken::new();
        tasks.spawn("reports", self.reporter.clone().run(stop_reporting.clone()));
        let backlogs = self.backlogs.clone();
        tasks.spawn(
            "orphaned backlogs",
            backlogs.follow(self.context.clone(), stop.clone()),
        );
        // The next owners of a stopping node's workflows need these transfers most.
        let transfers = transfer::run(self.context.clone(), stop_reporting.clone());
        tasks.spawn("transfers to next owners", transfers);
        let mut watch = self.context.store().watch();
        let mut leadership = self.context.cluster_buffer.leadership_changes();
        while !stop.is_cancelled() {
            let started = Instant::now();
            self.reconcile(&mut claim).await;
            let resume_at = Instant::now() + (started.elapsed() * COOLDOWN.0).min(COOLDOWN.1);
            let interval = self.context.metadata.strain().pace(RECONCILE_INTERVAL);
            tokio::select! {
                () = stop.cancelled() => {}
                () = changed(&mut watch) => tokio::time::sleep(DEBOUNCE).await,
                Ok(()) = leadership.changed() => {}
                () = tokio::time::sleep(interval) => {}
                Some(outcome) = self.tasks.join_next_with_id() => self.on_task_done(outcome),
                Some((id, epoch, exit)) = self.exits.1.recv() => self.on_end(id, epoch, exit),
                () = any_lost(&self.running) => {}
            }
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep_until(resume_at) => {}
            }
            self.drain_queues();
        }
        self.stop().await;
        claim.release(&self.context).await;
        stop_reporting.cancel();
    }

    /// Processes all pending task results and workflow exits.
    fn drain_queues(&mut self) {
        while let Some(outcome) = self.tasks.try_join_next_with_id() {
            self.on_task_done(outcome);
        }
        while let Ok((id, epoch, exit)) = self.exits.1.try_recv() {
            self.on_end(id, epoch, exit);
        }
    }

    /// Compares the running workflows with the desired state, and starts the necessary actions.
    async fn reconcile(&mut self, claim: &mut WorkerIdClaim) {
        let timer = self
            .durations
            .with_label_values(&[&*self.context.guid])
            .start_timer();
        self.abort_lost();
        let desired = if claim.is_held(&self.context) {
            self.desired.load().await
        } else {
            Ok(HashMap::new())
        };
        // A workflow that was lost during those reads must not be taken for one to drain.
        self.abort_lost();

        match desired {
            Ok(desired) => {
                self.halt_superseded(&desired);
                self.fallbacks
                    .retain(&self.context, &desired, &self.running);
                self.stop_undesired(&desired);
                self.retry_pending().await;
                self.drain_requested(&desired);
                self.start_desired(desired);
                self.remove_deleted().await;
                self.purge_remote_buffers().await;
                self.orphans.tick(&self.active_ids()).await;
            }
            Err(error) => {
                tracing::warn!(%error, "cannot read the desired workflows");
                self.errors.with_label_values(&[&*self.context.guid]).inc();
            }
        }
        let lingering = self
            .running
            .values()
            .filter(|it| it.workflow.has_lingered());
        let failed = self.failed.len() + lingering.count();
        self.backend.set_failures(failed);
        let failures = self.failures.with_label_values(&[&*self.context.guid]);
        failures.set(failed as i64);
        timer.observe_duration();
    }

    fn active_ids(&self) -> HashSet<String> {
        self.running.keys().chain(&self.busy).cloned().collect()
    }

    /// I5: aborts workflows that lost their lease immediately, because another node may already run
    /// them.
    fn abort_lost(&mut self) {
        let lost: Vec<_> = self
            .running
            .iter()
            .filter(|(_, running)| running.lost.is_cancelled())
            .map(|(id, _)| id.clone())
            .collect();
        for id in lost {
            let Some(running) = self.running.remove(&id) else {
                continue;
            };
            let (epoch, group) = (running.epoch, running.desired.group.as_ref());
            if group.is_some_and(|group| group.ended.is_cancelled()) {
                tracing::info!(
                    name: "stopping",
                    workflow = id,
                    epoch,
                    "stopping workflow because this node no longer leads its buffer group"
                );
            } else {
                tracing::error!(
                    name: "lease lost",
                    workflow = id,
                    epoch,
                    "lease lost; aborting workflow on this node"
                );
            }
            running.workflow.abort();
            self.backend.remove(&running.workflow);
            self.reporter.forget(&id);
            let context = self.context.clone();
            self.spawn_task(id.clone(), async move {
                running.workflow.ended().await;
                // The lease is still held if only the session of its buffer group has ended.
                context.leases.release(&workflow_lease_name(&id)).await;
                context.engine.forget(&id);
                WorkerTaskOutcome::Stopped(id)
            });
        }
    }

    /// Spawns a task for a workflow. Reconciliation skips the workflow until the task finishes.
    fn spawn_task(
        &mut self,
        id: String,
        task: impl Future<Output = WorkerTaskOutcome> + Send + 'static,
    ) {
        self.busy.insert(id.clone());
        let task = self.tasks.spawn(task);
        self.task_workflows.insert(task.id(), id);
    }

    /// This includes runs that are already stopping because of an earlier change.
    fn halt_superseded(&self, desired: &HashMap<String, DesiredWorkflow>) {
        for (id, desired) in desired {
            if let Some(update) = desired.orders.backlog_update {
                halt_if_superseded(&self.context.engine, id, update);
            }
        }
    }

    fn stop_undesired(&mut self, desired: &HashMap<String, DesiredWorkflow>) {
        let undesired: Vec<_> = self
            .running
            .iter()
            .filter(|(id, running)| {
                !self.busy.contains(*id)
                    && desired.get(*id).is_none_or(|desired| {
                        !running.desired.is_same(desired)
                            || (running.is_draining && !desired.should_drain)
                    })
            })
            .map(|(id, _)| id.clone())
            .collect();
        for id in undesired {
            if let Some(running) = self.running.remove(&id) {
                let is_fleeing = !desired.contains_key(&id)
                    && self.desired.is_active(&id)
                    && self.context.metadata.fitness.own().is_straggler;
                if is_fleeing {
                    // I14: an orderly stop takes several syncs. The next owner must not wait for
                    // them longer than it would after a crash.
                    self.context.leases.let_expire(&workflow_lease_name(&id));
                }

                let why = match desired.get(&id) {
                    Some(_) => "its definition changed, so it will restart",
                    None if is_fleeing => "this node's disk is too slow",
                    None if self.desired.exists(&id) => {
                        "it is inactive or assigned to another worker"
                    }
                    None => "it was removed",
                };
                tracing::info!(name: "workflow is stopped", workflow = id, why, "workflow is stopped on this node");
                let mut timeout = HANDOVER_TIMEOUT.min(self.context.drain_timeout);
                if let Some(next) = desired.get(&id) {
                    if !next.has_same_definition(&running.desired) {
                        self.fallbacks.replace(&id, &running);
                    }
                    if next.orders != running.desired.orders {
                        // The new version takes over the backlog, or discards it.
                        timeout = timeout.min(QUICK_HANDOVER_TIMEOUT);
                    }
                }
                self.begin_stop(id, running, timeout);
            }
        }
        // A workflow saved without functional changes keeps running under its new revision.
        for (id, running) in &mut self.running {
            if let Some(desired) = desired.get(id)
                && desired.revision != running.desired.revision
            {
                running.desired = desired.clone();
                match &mut running.pending {
                    Some(pending) => pending.version = desired.revision.version,
                    None => running.started.revision = desired.revision,
                }
                self.reporter.set_running(id, running);
            }
        }
        // Retry changed workflows immediately, and stop reporting those assigned elsewhere.
        let reporter = &self.reporter;
        self.failed.retain(|id, failed| {
            let is_same = |desired: &DesiredWorkflow| failed.desired.is_same(desired);
            let keep = desired.get(id).is_some_and(is_same);
            if !keep {
                reporter.forget(id);
            }
            keep
        });
    }

    /// Stops the versions that run in the place of a later one which may start by now.
    async fn retry_pending(&mut self) {
        let mut due = Vec::new();
        for (id, running) in self.running.iter().filter(|(_, run)| run.pending.is_some()) {
            if self
                .fallbacks
                .should_retry(&self.context, id, running)
                .await
            {
                due.push(id.clone());
            }
        }
        for id in due {
            if let Some(running) = self.running.remove(&id) {
                self.begin_stop(
                    id,
                    running,
                    HANDOVER_TIMEOUT.min(self.context.drain_timeout),
                );
            }
        }
    }

    /// Starts draining the workflows that are marked to stop once their backlog is delivered.
    fn drain_requested(&mut self, desired: &HashMap<String, DesiredWorkflow>) {
        for (id, running) in &mut self.running {
            if desired.get(id).is_some_and(|desired| desired.should_drain) {
                running.drain(&self.context);
            }
        }
    }

    fn begin_stop(&mut self, id: String, running: OwnedWorkflow, mut timeout: Duration) {
        if running.desired.group.is_some() && self.context.cluster_buffer.has_successor(&id) {
            timeout = timeout.min(QUICK_HANDOVER_TIMEOUT);
        }
        let (context, backend, reporter) = (
            self.context.clone(),
            self.backend.clone(),
            self.reporter.clone(),
        );
        let (limiter, is_active) = (self.limiter.clone(), self.desired.is_active(&id));
        self.spawn_task(id.clone(), async move {
            let drained = tokio::select! {
                drained = running.workflow.drain(timeout) => drained,
                drained = running.yield_to_successor(&context, QUICK_HANDOVER_TIMEOUT), if is_active => drained,
            };
            let has_failed = running.workflow.state() == WorkflowRunState::Failed;
            if drained.undelivered > 0 && !has_failed {
                let undelivered = drained.undelivered;
                tracing::warn!(
                    name: "timed out delivering messages",
                    workflow = id,
                    undelivered,
                    "timed out delivering messages; the remaining messages are kept"
                );
            }
            backend.remove(&running.workflow);
            let inactive = InactiveStatus {
                state: WorkflowState::Stopped,
                reason: None,
                revision: running.started.revision,
                epoch: running.epoch,
                is_interrupted: is_active,
                last_status: Some(final_status(&context, &running.workflow)),
            };
            let _permit = limiter.lease().await;
            let version = running.started.revision.version;
            handover::record_stop(&context, &running.workflow, version, &running.lost).await;
            remote_buffers::record_stop(&context, &running.workflow, &running.lost).await;
            reporter.report_end(&id, inactive).await;
            context.leases.release(&workflow_lease_name(&id)).await;
            context.engine.forget(&id);
            WorkerTaskOutcome::Stopped(id)
        });
    }

    fn start_desired(&mut self, desired: HashMap<String, DesiredWorkflow>) {
        for (id, desired) in desired {
            let is_backing_off = self
                .failed
                .get(&id)
                .is_some_and(|failed| Instant::now() < failed.retry_at);
            if is_backing_off || self.busy.contains(&id) || self.running.contains_key(&id) {
                continue;
            }
            if desired.is_held_elsewhere(&self.context.owner, self.context.store().now_ms()) {
                continue;
            }
            if let Some(reason) = desired.problem.clone() {
                self.on_start_failed(&id, desired, reason);
                continue;
            }
            let starter = start::WorkflowStarter {
                context: self.context.clone(),
                reporter: self.reporter.clone(),
                backend: self.backend.clone(),
                exits: self.exits.0.clone(),
                limiter: self.limiter.clone(),
            };
            let (former, failure) = self.fallbacks.for_start(&id);
            self.spawn_task(id.clone(), starter.run(id, desired, former, failure));
        }
    }

    fn on_task_done(&mut self, outcome: Result<(Id, WorkerTaskOutcome), JoinError>) {
        let outcome = match outcome {
            Ok((task, outcome)) => {
                self.task_workflows.remove(&task);
                outcome
            }
            Err(error) => {
                // The workflow is not skipped forever: the next reconciliation picks it up again.
                let id = self.task_workflows.remove(&error.id()).unwrap_or_default();
                tracing::error!(workflow = id, %error, "worker task failed");
                self.busy.remove(&id);
                return;
            }
        };
        match outcome {
            WorkerTaskOutcome::Started(id, mut running) => {
                self.busy.remove(&id);
                self.failed.remove(&id);
                self.fallbacks.note_start(&id, &mut running);
                self.reporter.set_running(&id, &running);
                if let Some(pending) = &running.pending {
                    tracing::error!(
                        name: "cannot start new version",
                        code = hermod_api::ErrorCode::WorkflowStart.text(),
                        workflow = id,
                        version = pending.version,
                        reason = pending.reason,
                        "cannot start the new version; the earlier one goes on"
                    );
                }

                // A short run can end before it is tracked, and its exit is then ignored.
                let early_end = running.workflow.ended().now_or_never();
                let epoch = running.epoch;
                self.running.insert(id.clone(), *running);
                if let Some(outcome) = early_end {
                    self.on_end(id, epoch, outcome);
                }
            }
            WorkerTaskOutcome::LeaseUnavailable(id) | WorkerTaskOutcome::Stopped(id) => {
                self.busy.remove(&id);
            }
            WorkerTaskOutcome::NotStarted(id, desired, reason) => {
                self.busy.remove(&id);
                self.on_start_failed(&id, *desired, reason);
            }
        }
    }

    fn on_start_failed(&mut self, id: &str, desired: DesiredWorkflow, reason: String) {
        self.errors.with_label_values(&[&*self.context.guid]).inc();
        let (code, revision) = (
            hermod_api::ErrorCode::WorkflowStart.text(),
            desired.revision,
        );
        let restart_delay = self.schedule_restart(id, desired, Duration::ZERO);
        tracing::error!(
            name: "cannot start workflow",
            code,
            workflow = id,
            reason,
            again_in_s = restart_delay.as_secs(),
            "cannot start workflow"
        );
        let inactive = InactiveStatus {
            state: WorkflowState::Failed,
            reason: Some(reason),
            revision,
            epoch: 0,
            is_interrupted: false,
            last_status: None,
        };
        self.reporter.set_inactive(id, inactive);
    }

    /// Schedules a failed workflow's restart with exponential backoff, and returns the rest of the delay.
    fn schedule_restart(
        &mut self,
        id: &str,
        desired: DesiredWorkflow,
        elapsed: Duration,
    ) -> Duration {
        let attempts = self.failed.get(id).map_or(0, |failed| failed.attempts) + 1;
        let delay = restart_delay(attempts).saturating_sub(elapsed);
        let failed = FailedWorkflow {
            desired,
            attempts,
            retry_at: Instant::now() + delay,
        };
        self.failed.insert(id.to_owned(), failed);
        delay
    }

    /// Handles a workflow that ended on its own.
    fn on_end(&mut self, id: String, epoch: u64, outcome: WorkflowOutcome) {
        // A stopped workflow is no longer tracked, and one that lost its lease is handled
        // separately.
        let is_superseded =
            |running: &OwnedWorkflow| running.epoch != epoch || running.lost.is_cancelled();
        if self.running.get(&id).is_none_or(is_superseded) {
            return;
        }
        let Some(running) = self.running.remove(&id) else {
            return;
        };
        self.backend.remove(&running.workflow);
        let (revision, was_draining) = (running.started.revision, running.is_draining);
        let (state, reason) = match outcome {
            WorkflowOutcome::Completed => (WorkflowState::Completed, None),
            WorkflowOutcome::Stopped => (WorkflowState::Stopped, None),
            WorkflowOutcome::Failed { error } => (WorkflowState::Failed, Some(error)),
        };
        let has_failed = state == WorkflowState::Failed;
        let falls_back = reason
            .as_ref()
            .is_some_and(|error| self.fallbacks.note_failure(&id, &running, error));
        if has_failed && !falls_back {
            let code = hermod_api::ErrorCode::WorkflowFailed.text();
            let elapsed = RESTART_BACKOFF.0 * u32::from(running.workflow.has_lingered());
            let restart_delay = self.schedule_restart(&id, running.desired, elapsed);
            tracing::error!(
                name: "workflow will be restarted",
                code,
                workflow = id,
                again_in_s = restart_delay.as_secs(),
                "workflow will be restarted"
            );
        } else if !has_failed {
            tracing::info!(name: "workflow completed", workflow = id, "workflow completed");
        }
        let inactive = InactiveStatus {
            state,
            reason,
            revision,
            epoch,
            is_interrupted: false,
            last_status: Some(final_status(&self.context, &running.workflow)),
        };
        self.desired.record_end(&id, &inactive);
        if has_failed && !falls_back {
            // Shown until the workflow is retried.
            self.reporter.set_inactive(&id, inactive.clone());
        }
        let (context, reporter) = (self.context.clone(), self.reporter.clone());
        self.spawn_task(id.clone(), async move {
            let version = running.started.revision.version;
            handover::record_stop(&context, &running.workflow, version, &running.lost).await;
            remote_buffers::record_stop(&context, &running.workflow, &running.lost).await;
            if !has_failed {
                reporter.report_end(&id, inactive).await;
            }
            if was_draining && !has_failed {
                let audit = AuditKind::WorkflowDrained.of_node();
                if let Err(error) = context.registry().end_drain(&id, &audit).await {
                    // The workflow is restarted, finds nothing to deliver, and reports completion
                    // again.
                    tracing::warn!(workflow = id, %error, "cannot record the completed drain in the store");
                }
            }
            context.leases.release(&workflow_lease_name(&id)).await;
            context.engine.forget(&id);
            WorkerTaskOutcome::Stopped(id)
        });
    }

    /// Drains all workflows and releases their leases.
    async fn stop(&mut self) {
        let deadline = self.context.drain_deadline();
        let timeout = deadline.saturating_duration_since(Instant::now());
        self.reporter.leave();
        let running_workflows: Vec<_> = self.running.drain().collect();
        for (id, running) in running_workflows {
            self.begin_stop(id, running, timeout);
        }
        loop {
            match tokio::time::timeout(RECONCILE_INTERVAL, self.tasks.join_next_with_id()).await {
                Ok(None) => break,
                Ok(Some(Ok((_, WorkerTaskOutcome::Started(id, running))))) => {
                    self.begin_stop(id, *running, timeout);
                }
                Ok(Some(outcome)) => self.on_task_done(outcome),
                // Next owners are waiting for the backlogs of the workflows that have stopped.
                Err(_) => self.orphans.tick(&self.active_ids()).await,
            }
        }
        self.orphans.stop(deadline).await;
    }
}

/// Returns how long to wait after a number of failed attempts in a row.
fn restart_delay(attempts: u32) -> Duration {
    let (initial, max) = RESTART_BACKOFF;
    initial.saturating_mul(1 << (attempts - 1).min(10)).min(max)
}

/// Waits for a change that affects workflow assignment. Status reports from other workers do not.
async fn changed(watch: &mut StoreWatch) {
    let affects_assignment = |event: &StoreEvent| match event {
        StoreEvent::Object { key, .. } => {
            matches!(
                key.kind,
                ObjectKind::Workflow | ObjectKind::Source | ObjectKind::Sink | ObjectKind::Worker
            ) || hermod_storage::internal::object_name(key).0 == "connection"
        }
        StoreEvent::Lease { .. } | StoreEvent::Lagged => true,
    };
    while !watch.changed().await.iter().any(affects_assignment) {}
}
