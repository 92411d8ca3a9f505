//! A worker's reports to the store, batched at most once a second: its heartbeat, source positions,
//! workflow statuses and the backlogs on its disk.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use hermod_alerts::AlertKind;
use hermod_api::platform::{WorkflowState, extended::ExtendedWorkflowStatus};
use hermod_engine::{SourcePlan, Workflow};
use hermod_history::{HistoryEvent, HistoryEventKind};
use hermod_model::resources::PendingVersion;
use hermod_sdk::ErrorCause;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, OperationRejection, Revision,
    StoreOperation, StoreTransaction,
};
use serde_json::json;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    backlog_status::BacklogStatus,
    completion::RunKind,
    positions::{PendingCheckpoints, StoreReplica},
    state::OwnedWorkflow,
};
use crate::{
    base::mutex::lock,
    cluster::{
        checkpoint::checkpoint_key,
        disk_reports::{ReportedBacklog, ReportedDisk},
        heartbeat, unreplicated,
    },
    context::{PlatformContext, workflow_lease_name},
    documents::alert_rules,
    scheduler::{status, unassigned::UnassignedReason},
};

/// Interval between batches.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Interval between heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);

/// Interval between status reports for a workflow whose only changes are metrics.
const METRICS_INTERVAL: Duration = Duration::from_secs(10);

/// A source or sink is reported as unresponsive after this many milliseconds.
const UNRESPONSIVE_AFTER_MS: u64 = 3_000;

/// Timeout of one batch.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Maximum number of operations per batch. The rest go in the next one.
const OPERATIONS_MAX: usize = 500;

/// The status of a workflow that should run on this node but does not, or no longer does.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct InactiveStatus {
    pub(super) state: WorkflowState,
    pub(super) reason: Option<String>,
    pub(super) revision: WorkflowRevision,
    /// The epoch under which it ran; 0 if it could not be started.
    pub(super) epoch: u64,
    /// Whether it has stopped only so that its next run can start.
    pub(super) is_interrupted: bool,
    /// Its status when it ended; absent if it could not be started.
    pub(super) last_status: Option<Box<ExtendedWorkflowStatus>>,
}

/// The revision of a workflow that a status refers to, and the kind of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WorkflowRevision {
    /// The store revision of the workflow object.
    pub(super) revision: Revision,
    /// The workflow's version number, starting at 1.
    pub(super) version: u64,
    pub(super) kind: RunKind,
}

/// A workflow running on this node.
#[derive(Clone)]
struct RunningRevision {
    revision: WorkflowRevision,
    pending: Option<PendingVersion>,
    /// When this version started running.
    since_ms: u64,
}

/// Collects the worker's reports and sends them to the store.
pub(crate) struct WorkerReporter {
    context: Arc<PlatformContext>,
    positions: Arc<PendingCheckpoints>,
    backlogs: Arc<BacklogStatus>,
    inactive: Mutex<BTreeMap<String, InactiveStatus>>,
    /// The workflows running on this node.
    running: Mutex<HashMap<String, RunningRevision>>,
    /// Warnings about the documents of those workflows.
    warnings: Mutex<HashMap<String, String>>,
    /// Whether the worker is shutting down. Reported so that others need not wait for its heartbeat
    /// to expire.
    is_leaving: AtomicBool,
    /// The lag beyond which a workflow is behind.
    lag_limit: Mutex<Duration>,
    /// What the copy of each workflow leaves out.
    omissions: Mutex<HashMap<String, Vec<String>>>,
    urgent: Notify,
    /// Held from collecting the statuses until the store has answered.
    sending: tokio::sync::Mutex<()>,
}

/// The state that was last reported.
#[derive(Default)]
struct LastReport {
    heartbeat: Option<Instant>,
    was_leaving: bool,
    statuses: HashMap<String, (Instant, ExtendedWorkflowStatus)>,
    disk: Option<ReportedDisk>,
    /// Whether the last report failed, which has already been logged.
    is_failing: bool,
}

impl LastReport {
    /// Logs once when reports start failing, and once when they recover.
    fn log_outcome(&mut self, outcome: Result<(), String>) {
        let failed = outcome.is_err();
        match outcome {
            Err(reason) if !self.is_failing => {
                tracing::warn!(reason, "cannot send worker report to the store; retrying");
            }
            Ok(()) if self.is_failing => tracing::info!("worker reports to the store resumed"),
            Ok(()) | Err(_) => {}
        }
        self.is_failing = failed;
    }
}

impl WorkerReporter {
    pub(super) fn new(context: Arc<PlatformContext>, backlogs: Arc<BacklogStatus>) -> Self {
        Self {
            context,
            backlogs,
            positions: Arc::default(),
            inactive: Mutex::default(),
            running: Mutex::default(),
            warnings: Mutex::default(),
            lag_limit: Mutex::new(Duration::MAX),
            omissions: Mutex::default(),
            is_leaving: AtomicBool::new(false),
            urgent: Notify::new(),
            sending: tokio::sync::Mutex::default(),
        }
    }

    /// Returns the replica that saves the positions of a workflow's source.
    pub(super) fn replica(
        self: &Arc<Self>,
        workflow: &str,
        source: &SourcePlan,
        operator_state: Option<Bytes>,
        tables: Option<Bytes>,
        generation: u64,
        epoch: u64,
    ) -> StoreReplica {
        StoreReplica {
            positions: self.positions.clone(),
            key: checkpoint_key(workflow, &source.id),
            generation,
            epoch,
            source: source.opener.clone(),
            operator_state,
            tables,
            context: self.context.clone(),
            workflow: workflow.to_owned(),
            backlogs: self.backlogs.clone(),
            has_source_ended: false,
            group: None,
        }
    }

    /// Announces that this worker is leaving, so that others can take its released workflows
    /// immediately.
    pub(super) fn leave(&self) {
        self.is_leaving.store(true, Ordering::SeqCst);
        self.urgent.notify_one();
    }

    /// Records which revision of a workflow is running on this node.
    pub(super) fn set_running(&self, workflow: &str, run: &OwnedWorkflow) {
        let revision = run.started.revision;
        lock(&self.inactive).remove(workflow);
        let now_ms = self.context.store().now_ms();
        let mut running = lock(&self.running);
        let same_version = running
            .get(workflow)
            .filter(|previous| previous.revision.version == revision.version);
        let since_ms = same_version.map_or(now_ms, |previous| previous.since_ms);
        running.insert(
            workflow.to_owned(),
            RunningRevision {
                revision,
                pending: run.pending.clone(),
                since_ms,
            },
        );
        drop(running);
        self.urgent.notify_one();
    }

    /// Sets or clears the warning that a workflow's status shows while it runs here.
    pub(super) fn set_warning(&self, workflow: &str, warning: Option<String>) {
        let mut warnings = lock(&self.warnings);
        warnings.remove(workflow);
        warnings.extend(warning.map(|warning| (workflow.to_owned(), warning)));
    }

    pub(super) fn set_omissions(&self, workflow: &str, omissions: Vec<String>) {
        lock(&self.omissions).insert(workflow.to_owned(), omissions);
    }

    /// Records why a workflow is not running on this node.
    pub(super) fn set_inactive(&self, workflow: &str, inactive: InactiveStatus) {
        lock(&self.running).remove(workflow);
        lock(&self.inactive).insert(workflow.to_owned(), inactive);
        self.urgent.notify_one();
    }

    /// Reports how a workflow ended while its lease is still held, so that the next owner sees it.
    /// This node then stops reporting the workflow.
    pub(super) async fn report_end(&self, workflow: &str, inactive: InactiveStatus) {
        lock(&self.running).remove(workflow);
        // A periodic report in flight may still say "running", and must not be stored last.
        drop(self.sending.lock().await);
        let status = self.inactive_status(workflow, &inactive);
        let operation = status_operation(&status, inactive.revision, inactive.is_interrupted);
        let submitted = self.context.store().submit(vec![operation]);
        match tokio::time::timeout(TIMEOUT, submitted).await {
            Ok(Ok(results)) => results.iter().for_each(|result| {
                is_rejected(result, "final workflow status");
            }),
            Ok(Err(error)) => {
                tracing::warn!(workflow, %error, "cannot save the workflow's final status");
            }
            Err(_) => {
                tracing::warn!(workflow, "timed out saving the workflow's final status");
            }
        }
        self.forget(workflow);
    }

    /// Stops reporting a workflow, which another node now does.
    pub(super) fn forget(&self, workflow: &str) {
        lock(&self.running).remove(workflow);
        lock(&self.inactive).remove(workflow);
        lock(&self.warnings).remove(workflow);
        lock(&self.omissions).remove(workflow);
    }

    /// Returns the current statuses of this node's workflows.
    pub(crate) fn statuses(&self) -> Vec<ExtendedWorkflowStatus> {
        let running = lock(&self.running).clone();
        let workflows = self.context.engine.workflows().into_iter();
        let live = workflows.filter_map(|workflow| {
            let running = running.get(&**workflow.id())?;
            Some(self.running_status(&workflow, running))
        });
        let mut statuses: Vec<_> = live.collect();
        let inactive_workflows = lock(&self.inactive).clone();
        statuses.extend(
            inactive_workflows
                .iter()
                .map(|(workflow, inactive)| self.inactive_status(workflow, inactive)),
        );
        statuses
    }

    /// Returns an ongoing event for each workflow that cannot run on this node.
    pub(crate) fn failures(&self, now_ms: u64) -> Vec<HistoryEvent> {
        let failure = |workflow: &str, reason: Option<String>, cause: Option<ErrorCause>| {
            let mut event = HistoryEvent::since(now_ms, HistoryEventKind::WorkflowFailed)
                .of(workflow)
                .with_reason(reason.unwrap_or_default());
            event.cause = cause;
            event
        };

        let mut events: Vec<HistoryEvent> = lock(&self.inactive)
            .iter()
            .filter(|(_, inactive)| inactive.state == WorkflowState::Failed)
            .map(|(workflow, inactive)| {
                let status = inactive.last_status.as_ref();
                let cause = status.and_then(|status| status.reason_cause());
                failure(workflow, inactive.reason.clone(), cause)
            })
            .collect();
        for workflow in self.context.engine.workflows() {
            if workflow.is_lingering() {
                let cause = workflow.faults().workflow.map(|fault| fault.cause);
                events.push(failure(workflow.id(), workflow.status().reason, cause));
            }
        }
        events
    }

    /// Returns the status of one of this node's workflows, including step and edge counters.
    pub(crate) fn status(&self, workflow: &str) -> Option<ExtendedWorkflowStatus> {
        let running = lock(&self.running).get(workflow).cloned();
        if let Some(running) = running
            && let Some(workflow) = self.context.engine.workflow(workflow)
        {
            let mut status = self.running_status(&workflow, &running);
            status::add_counts(&mut status, workflow.counts());
            return Some(status);
        }
        let inactive = lock(&self.inactive).get(workflow).cloned()?;
        Some(self.inactive_status(workflow, &inactive))
    }

    fn running_status(
        &self,
        workflow: &Workflow,
        running: &RunningRevision,
    ) -> ExtendedWorkflowStatus {
        let now_ms = self.context.store().now_ms();
        let mut status = status::from_engine(workflow, &self.context.name, now_ms);
        status.version = Some(running.revision.version);
        status.since_ms = Some(running.since_ms);
        // I12: a client that knows nothing of tables still shows the warning.
        let source = status.source.as_ref();
        let diverged = source.and_then(|source| source.more.tables.as_ref()?.describe_divergence());
        if let Some(diverged) = diverged {
            let id = workflow.id();
            let warning = format!("{diverged}. Run `hermod workflow tables {id}` to see why");
            add_warning(&mut status, &warning);
            // A client that shows the tables itself leaves this part out.
            let source = status.source.as_mut();
            if let Some(report) = source.and_then(|source| source.more.report.as_mut()) {
                report["tables_warning"] = warning.into();
            }
        }
        if let Some(PendingVersion { version, reason }) = &running.pending {
            let current = running.revision.version;
            let warning =
                format!("Version {version} cannot start, so version {current} goes on: {reason}");
            add_warning(&mut status, &warning);
        }
        if let Some(warning) = lock(&self.warnings).get(&status.workflow) {
            add_warning(&mut status, warning);
        }
        if let Some(warning) = self.backlogs.stranded_warning(&status.workflow) {
            add_warning(&mut status, &warning);
        }
        if let Some(source) = &mut status.source {
            source.more.pending_version.clone_from(&running.pending);
            source.more.lag = workflow.lag(*lock(&self.lag_limit));
            source.more.not_copied = lock(&self.omissions)
                .get(&status.workflow)
                .cloned()
                .unwrap_or_default();
            source.more.orphaned = self.backlogs.orphaned_messages(&status.workflow);
        }
        self.backlogs.explain_wait(&mut status);
        let is_late = now_ms.saturating_sub(running.since_ms) > UNRESPONSIVE_AFTER_MS;
        if status.state == WorkflowState::Probing && is_late {
            let reason = || UnassignedReason::AwaitingConnectors.to_string();
            status.reason.get_or_insert_with(reason);
        }
        status
    }

    fn inactive_status(&self, workflow: &str, inactive: &InactiveStatus) -> ExtendedWorkflowStatus {
        let now_ms = self.context.store().now_ms();
        let mut status = match &inactive.last_status {
            Some(last_status) => ExtendedWorkflowStatus {
                state: inactive.state,
                at_ms: now_ms,
                ..(**last_status).clone()
            },
            None => status::new(workflow, inactive.state, now_ms),
        };
        status.since_ms = None;
        status.reason.clone_from(&inactive.reason);
        status.node = Some(self.context.name.clone());
        status.epoch = Some(inactive.epoch).filter(|epoch| *epoch > 0);
        status.version = Some(inactive.revision.version);
        status
    }

    /// Sends reports until `stop` is cancelled, then a final one.
    pub(super) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let audit = super::replay_audit::run(&self.context, &stop);
        tokio::join!(
            self.send_until(&stop),
            audit,
            stop.run_until_cancelled(self.follow_lag_limit())
        );
    }

    /// The limit is that of the `lag` alert, even if the alert is disabled.
    async fn follow_lag_limit(&self) {
        loop {
            if let Ok(rules) = alert_rules::load(self.context.registry()).await {
                let limit_s = rules
                    .rules
                    .iter()
                    .find(|rule| rule.kind == AlertKind::Lag)
                    .and_then(|rule| rule.limit);
                *lock(&self.lag_limit) = limit_s.map_or(Duration::MAX, Duration::from_secs);
            }
            tokio::time::sleep(HEARTBEAT_INTERVAL).await;
        }
    }

    async fn send_until(&self, stop: &CancellationToken) {
        let mut last_report = LastReport::default();
        loop {
            let started = Instant::now();
            // The last report must begin after the worker has delivered its backlogs.
            let is_last = stop.is_cancelled();
            self.send(&mut last_report).await;
            if is_last {
                return;
            }
            // Urgent changes skip the interval, after a short delay to batch them.
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep_until(started + REPORT_INTERVAL) => {}
                () = self.urgent.notified() => tokio::time::sleep(REPORT_INTERVAL / 10).await,
            }
        }
    }

    async fn send(&self, last_report: &mut LastReport) {
        let now = Instant::now();
        let mut operations = Vec::new();
        let checkpoints = self.positions.operations(OPERATIONS_MAX, &mut operations);
        let mut heartbeat_index = None;
        let is_leaving = self.is_leaving.load(Ordering::SeqCst);
        if (last_report
            .heartbeat
            .is_none_or(|sent_at| now - sent_at >= HEARTBEAT_INTERVAL)
            || is_leaving != last_report.was_leaving)
            && let Some(operation) = heartbeat::heartbeat_operation(&self.context, is_leaving).await
        {
            heartbeat_index = Some(operations.len());
            operations.push(operation);
        }
        let first_status_index = operations.len();
        let _sending = self.sending.lock().await;
        let statuses = self.status_operations(last_report, now, &mut operations);
        let disk = self.disk_operation(last_report, &mut operations).await;
        if operations.is_empty() {
            return;
        }
        let submitted = self.context.store().submit(operations);
        let results = match tokio::time::timeout(TIMEOUT, submitted).await {
            Ok(Ok(results)) => results,
            Ok(Err(error)) => return last_report.log_outcome(Err(error.to_string())),
            Err(_) => return last_report.log_outcome(Err("timed out".to_owned())),
        };
        last_report.log_outcome(Ok(()));
        for ((key, checkpoint), result) in checkpoints.iter().zip(&results) {
            self.positions.complete(key, checkpoint, result);
        }
        // A heartbeat that conflicted with a user's change is resent immediately.
        if let Some(result) = heartbeat_index.and_then(|index| results.get(index))
            && !is_rejected(result, "worker heartbeat")
        {
            last_report.heartbeat = Some(now);
            last_report.was_leaving = is_leaving;
        }
        let mut results = results.iter().skip(first_status_index);
        for (status, result) in statuses.into_iter().zip(results.by_ref()) {
            is_rejected(result, "workflow status");
            last_report
                .statuses
                .insert(status.workflow.clone(), (now, status));
        }
        if let (Some(disk), Some(result)) = (disk, results.next())
            && !is_rejected(result, "disk backlogs")
        {
            last_report.disk = Some(disk);
        }
    }

    fn status_operations(
        &self,
        last_report: &mut LastReport,
        now: Instant,
        operations: &mut Vec<StoreOperation>,
    ) -> Vec<ExtendedWorkflowStatus> {
        let running = lock(&self.running).clone().into_iter();
        let mut revision: HashMap<String, WorkflowRevision> = running
            .map(|(workflow, entry)| (workflow, entry.revision))
            .collect();
        for (workflow, inactive) in lock(&self.inactive).iter() {
            revision.insert(workflow.clone(), inactive.revision);
        }
        let statuses = self.statuses();
        last_report
            .statuses
            .retain(|workflow, _| revision.contains_key(workflow));
        let mut written = Vec::new();
        for status in statuses {
            if operations.len() >= OPERATIONS_MAX {
                break;
            }
            let is_due =
                last_report
                    .statuses
                    .get(&status.workflow)
                    .is_none_or(|(sent_at, last_status)| {
                        status::differs(last_status, &status)
                            || (now - *sent_at >= METRICS_INTERVAL
                                && status::metrics_differ(last_status, &status))
                    });
            if !is_due {
                continue;
            }
            let Some(revision) = revision.get(&status.workflow) else {
                continue;
            };
            operations.push(status_operation(&status, *revision, false));
            written.push(status);
        }
        written
    }

    async fn disk_operation(
        &self,
        last_report: &LastReport,
        operations: &mut Vec<StoreOperation>,
    ) -> Option<ReportedDisk> {
        let streams: Vec<_> = self
            .context
            .engine
            .backlogs()
            .into_iter()
            .filter(|backlog| backlog.messages() > 0 || backlog.is_orphaned())
            .take(STREAMS_MAX)
            .map(|backlog| ReportedBacklog {
                is_orphaned: backlog.is_orphaned(),
                undelivered: hermod_engine::internal::being_drained(&self.context.engine, &backlog)
                    .or_else(|| {
                        let mut reported = last_report.disk.iter().flat_map(|disk| &disk.streams);
                        let same = reported
                            .find(|it| it.stream == backlog.stream && it.end == backlog.end);
                        Some(same?.undelivered?.min(backlog.messages()))
                    }),
                workflow: backlog.workflow,
                stream: backlog.stream,
                epoch: backlog.epoch,
                cursor: backlog.cursor,
                end: backlog.end,
            })
            .collect();
        let mut unreplicated = unreplicated::local(&self.context).await;
        unreplicated.truncate(STREAMS_MAX);
        let is_unchanged = last_report
            .disk
            .as_ref()
            .is_some_and(|last| last.streams == streams && last.unreplicated == unreplicated);
        if is_unchanged {
            return None;
        }

        let disk = ReportedDisk {
            name: self.context.name.clone(),
            reported_ms: self.context.store().now_ms(),
            streams,
            unreplicated,
        };
        let key = ObjectKey::new(ObjectKind::Backlog, self.context.node_hex());
        let transaction =
            StoreTransaction::new().put(key, ObjectPrecondition::Any, json!(disk).to_string());
        operations.push(StoreOperation::Commit(transaction));
        Some(disk)
    }
}

/// Appends a warning to the source's report. Setting `reason` would mark a healthy workflow as
/// stalled.
fn add_warning(status: &mut ExtendedWorkflowStatus, warning: &str) {
    let Some(source) = &mut status.source else {
        return;
    };
    let empty = || json!(hermod_sdk::SourceReport::default());
    let report = source.more.report.get_or_insert_with(empty);
    report["warning"] = match report["warning"].as_str() {
        Some(existing) => format!("{existing}. {warning}").into(),
        None => warning.into(),
    };
}

/// Builds the operation that saves a workflow's status.
fn status_operation(
    status: &ExtendedWorkflowStatus,
    revision: WorkflowRevision,
    is_interrupted: bool,
) -> StoreOperation {
    let mut document = json!(status);
    if is_interrupted {
        document["interrupted"] = true.into();
    }
    document["revision"] = revision.revision.0.into();
    if revision.kind == RunKind::FollowUp {
        // This replaces the status that says that the source has ended.
        document["follow_up"] = true.into();
    }

    let mut transaction = StoreTransaction::new().put(
        ObjectKey::new(ObjectKind::Status, status.workflow.as_str()),
        ObjectPrecondition::Any,
        document.to_string(),
    );
    if let Some(epoch) = status.epoch {
        // I5: reports from a former owner are rejected.
        transaction = transaction.guard(workflow_lease_name(&status.workflow), epoch);
    }
    StoreOperation::Commit(transaction)
}

/// Returns whether the store rejected a report. Losing a race is expected; anything else is logged.
fn is_rejected(result: &OperationOutcome, what: &str) -> bool {
    let OperationOutcome::Refused(refusal) = result else {
        return false;
    };
    if !matches!(
        refusal,
        OperationRejection::Stale { .. } | OperationRejection::Conflict { .. }
    ) {
        tracing::error!(%refusal, what, "the store rejected a worker report");
    }
    true
}

/// Maximum number of streams per report (I9).
const STREAMS_MAX: usize = 2000;
