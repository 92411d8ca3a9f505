//! What a worker tells the store, together and at most once a second: that it lives, where its sources are, how its
//! workflows are, and what waits on its disk.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use hermod_api::platform::{WorkflowState, extended::WorkflowStatus};
use hermod_engine::{Replica, SourcePlan, Workflow};
use hermod_storage::{Answer, Expect, Key, Kind, Operation, Refusal, Revision, Transaction};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    super::{
        core::{Core, lease_of},
        life, status,
        vacancy::Vacancy,
    },
    positions::{Positions, StoreReplica, checkpoint_key},
};

/// Between two commands.
const EVERY: Duration = Duration::from_secs(1);

/// Between two signs of life.
const ALIVE_EVERY: Duration = Duration::from_secs(2);

/// Between two reports of a workflow in which only figures have changed.
const FIGURES_EVERY: Duration = Duration::from_secs(10);

/// After so long it is said that a source or sink has not answered, in milliseconds.
const ANSWER_WITHIN_MS: u64 = 3_000;

/// How long the store may take for a command.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Operations in one command; what is more comes with the next.
const OPERATIONS_MAX: usize = 500;

/// A stream that waits on a disk, as the store keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in super::super) struct ReportedBacklog {
    pub(in super::super) workflow: String,
    pub(in super::super) stream: String,
    pub(in super::super) epoch: u64,
    pub(in super::super) cursor: u64,
    pub(in super::super) end: u64,
    /// Whether another owner has overtaken it, as far as its node knows.
    pub(in super::super) set_aside: bool,
}

/// What a node last said of its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in super::super) struct ReportedDisk {
    /// The node's name.
    pub(in super::super) name: String,
    pub(in super::super) reported_ms: u64,
    pub(in super::super) streams: Vec<ReportedBacklog>,
}

/// What is shown of a workflow that does not run here although it should, or not any more.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Note {
    pub(super) state: WorkflowState,
    pub(super) reason: Option<String>,
    pub(super) told: Told,
    /// Under which it ran; 0 where it could not be started.
    pub(super) epoch: u64,
    /// How far it was when it ended; absent where it could not be started.
    pub(super) last: Option<Box<WorkflowStatus>>,
}

/// Which form of a workflow a status is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Told {
    /// Of the workflow's object.
    pub(super) revision: Revision,
    /// The workflow's version: 1, 2, 3, …
    pub(super) version: u64,
}

/// A workflow that runs here.
#[derive(Clone, Copy)]
struct Running {
    told: Told,
    /// Since when this version does.
    since_ms: u64,
}

/// Gathers and sends.
pub(super) struct Reporter {
    core: Arc<Core>,
    positions: Arc<Positions>,
    notes: Mutex<BTreeMap<String, Note>>,
    /// The workflows that run here.
    running: Mutex<HashMap<String, Running>>,
    /// Warnings about the documents of those workflows.
    warnings: Mutex<HashMap<String, String>>,
    /// The worker takes nothing more: others need not wait until it is missed.
    leaves: AtomicBool,
    urgent: Notify,
}

/// What was last sent.
#[derive(Default)]
struct Sent {
    alive: Option<Instant>,
    left: bool,
    statuses: HashMap<String, (Instant, WorkflowStatus)>,
    streams: Option<Vec<ReportedBacklog>>,
    /// The store has not taken the last one; that was said.
    untaken: bool,
}

impl Sent {
    /// Says once that the store takes no report, and once that it does again.
    fn taken(&mut self, outcome: Result<(), String>) {
        let failed = outcome.is_err();
        match outcome {
            Err(reason) if !self.untaken => {
                tracing::warn!(reason, "the store has not taken a report; trying again");
            }
            Ok(()) if self.untaken => tracing::info!("the store takes reports again"),
            Ok(()) | Err(_) => {}
        }
        self.untaken = failed;
    }
}

impl Reporter {
    pub(super) fn new(core: Arc<Core>) -> Self {
        Self {
            core,
            positions: Arc::default(),
            notes: Mutex::default(),
            running: Mutex::default(),
            warnings: Mutex::default(),
            leaves: AtomicBool::new(false),
            urgent: Notify::new(),
        }
    }

    /// Returns what keeps the positions of a workflow's source.
    pub(super) fn replica(
        self: &Arc<Self>,
        workflow: &str,
        source: &SourcePlan,
        remembered: Option<Bytes>,
        (generation, epoch): (u64, u64),
    ) -> Arc<dyn Replica> {
        Arc::new(StoreReplica {
            positions: self.positions.clone(),
            key: checkpoint_key(workflow, &source.id),
            generation,
            epoch,
            source: source.opener.clone(),
            remembered,
            core: self.core.clone(),
        })
    }

    /// Says that this worker takes nothing more: what it gives back is at once for others.
    pub(super) fn leave(&self) {
        self.leaves.store(true, Ordering::SeqCst);
        self.urgent.notify_one();
    }

    /// Says which form of a workflow runs here.
    pub(super) fn runs(&self, workflow: &str, told: Told) {
        lock(&self.notes).remove(workflow);
        let now_ms = self.core.store().now_ms();
        let mut running = lock(&self.running);
        let same = running
            .get(workflow)
            .filter(|before| before.told.version == told.version);
        let since_ms = same.map_or(now_ms, |before| before.since_ms);
        running.insert(workflow.to_owned(), Running { told, since_ms });
        drop(running);
        self.urgent.notify_one();
    }

    /// Sets or clears the warning that a workflow's status shows while it runs here.
    pub(super) fn set_warning(&self, workflow: &str, warning: Option<String>) {
        let mut warnings = lock(&self.warnings);
        warnings.remove(workflow);
        warnings.extend(warning.map(|warning| (workflow.to_owned(), warning)));
    }

    /// Says why a workflow does not run here.
    pub(super) fn note(&self, workflow: &str, note: Note) {
        lock(&self.running).remove(workflow);
        lock(&self.notes).insert(workflow.to_owned(), note);
        self.urgent.notify_one();
    }

    /// Tells the store how a workflow has ended here, while its lease is still held: whoever takes the lease next finds it.
    /// From then on this node says nothing of it.
    pub(super) async fn end(&self, workflow: &str, note: Note) {
        lock(&self.running).remove(workflow);
        let status = self.noted(workflow, &note);
        let operation = status_operation(&status, note.told);
        let submitted = self.core.store().submit(vec![operation]);
        match tokio::time::timeout(TIMEOUT, submitted).await {
            Ok(Ok(answers)) => answers.iter().for_each(|answer| {
                refused(answer, "how a workflow ended");
            }),
            Ok(Err(error)) => {
                tracing::warn!(workflow, %error, "the store was not told how a workflow ended");
            }
            Err(_) => {
                tracing::warn!(
                    workflow,
                    "the store was not told in time how a workflow ended"
                );
            }
        }
        self.forget(workflow);
    }

    /// Says nothing of a workflow from now on: another node does.
    pub(super) fn forget(&self, workflow: &str) {
        lock(&self.running).remove(workflow);
        lock(&self.notes).remove(workflow);
        lock(&self.warnings).remove(workflow);
    }

    /// Returns the statuses of this node's workflows, as they are now.
    pub(super) fn statuses(&self) -> Vec<WorkflowStatus> {
        let running = lock(&self.running).clone();
        let workflows = self.core.engine.workflows().into_iter();
        let shown = workflows.filter_map(|workflow| {
            let running = running.get(&**workflow.id())?;
            Some(self.shown(&workflow, *running))
        });
        let mut all: Vec<_> = shown.collect();
        let notes = lock(&self.notes).clone();
        all.extend(
            notes
                .iter()
                .map(|(workflow, note)| self.noted(workflow, note)),
        );
        all
    }

    /// Returns the workflows that cannot be run here, with the reasons.
    pub(super) fn failing(&self) -> Vec<(String, String)> {
        let notes = lock(&self.notes);
        let failing = notes
            .iter()
            .filter(|(_, note)| note.state == WorkflowState::Failed);
        failing
            .map(|(workflow, note)| (workflow.clone(), note.reason.clone().unwrap_or_default()))
            .collect()
    }

    /// Returns the status of one of this node's workflows, with what its nodes and edges have counted.
    pub(super) fn status(&self, workflow: &str) -> Option<WorkflowStatus> {
        let running = lock(&self.running).get(workflow).copied();
        if let Some(running) = running
            && let Some(workflow) = self.core.engine.workflow(workflow)
        {
            let mut status = self.shown(&workflow, running);
            status::add_counts(&mut status, workflow.counts());
            return Some(status);
        }
        let note = lock(&self.notes).get(workflow).cloned()?;
        Some(self.noted(workflow, &note))
    }

    fn shown(&self, workflow: &Workflow, running: Running) -> WorkflowStatus {
        let now_ms = self.core.store().now_ms();
        let mut status = status::of(workflow, &self.core.name, now_ms);
        status.version = Some(running.told.version);
        status.since_ms = Some(running.since_ms);
        if let Some(warning) = lock(&self.warnings).get(&status.workflow) {
            add_warning(&mut status, warning);
        }
        let is_late = now_ms.saturating_sub(running.since_ms) > ANSWER_WITHIN_MS;
        if status.state == WorkflowState::Probing && is_late {
            let reason = || Vacancy::Unanswered.to_string();
            status.reason.get_or_insert_with(reason);
        }
        status
    }

    fn noted(&self, workflow: &str, note: &Note) -> WorkflowStatus {
        let now_ms = self.core.store().now_ms();
        let mut status = match &note.last {
            Some(last) => WorkflowStatus {
                state: note.state,
                at_ms: now_ms,
                ..(**last).clone()
            },
            None => status::new(workflow, note.state, now_ms),
        };
        status.since_ms = None;
        status.reason.clone_from(&note.reason);
        status.node = Some(self.core.name.clone());
        status.epoch = Some(note.epoch).filter(|epoch| *epoch > 0);
        status.version = Some(note.told.version);
        status
    }

    /// Reports until `stop`, then once more.
    pub(super) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let mut sent = Sent::default();
        loop {
            let began = Instant::now();
            self.send(&mut sent).await;
            if stop.is_cancelled() {
                return;
            }
            // What is urgent does not wait, but for a moment in which more may come.
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep_until(began + EVERY) => {}
                () = self.urgent.notified() => tokio::time::sleep(EVERY / 10).await,
            }
        }
    }

    async fn send(&self, sent: &mut Sent) {
        let now = Instant::now();
        let mut operations = Vec::new();
        let keys = self.positions.operations(OPERATIONS_MAX, &mut operations);
        let mut alive = None;
        let leaves = self.leaves.load(Ordering::SeqCst);
        if (sent.alive.is_none_or(|last| now - last >= ALIVE_EVERY) || leaves != sent.left)
            && let Some(operation) = life::sign(&self.core, leaves).await
        {
            alive = Some(operations.len());
            operations.push(operation);
        }
        let first = operations.len();
        let statuses = self.status_operations(sent, now, &mut operations);
        let streams = self.disk_operation(sent, &mut operations);
        if operations.is_empty() {
            return;
        }
        let submitted = self.core.store().submit(operations);
        let answers = match tokio::time::timeout(TIMEOUT, submitted).await {
            Ok(Ok(answers)) => answers,
            Ok(Err(error)) => return sent.taken(Err(error.to_string())),
            Err(_) => return sent.taken(Err("no answer in time".to_owned())),
        };
        sent.taken(Ok(()));
        for ((key, checkpoint), answer) in keys.iter().zip(&answers) {
            self.positions.settle(key, checkpoint, answer);
        }
        // One that a person's change came before is said again at once.
        if let Some(answer) = alive.and_then(|at| answers.get(at))
            && !refused(answer, "that the worker lives")
        {
            sent.alive = Some(now);
            sent.left = leaves;
        }
        let mut answers = answers.iter().skip(first);
        for (status, answer) in statuses.into_iter().zip(answers.by_ref()) {
            refused(answer, "a workflow's status");
            sent.statuses.insert(status.workflow.clone(), (now, status));
        }
        if let (Some(streams), Some(answer)) = (streams, answers.next())
            && !refused(answer, "what waits on the disk")
        {
            sent.streams = Some(streams);
        }
    }

    fn status_operations(
        &self,
        sent: &mut Sent,
        now: Instant,
        operations: &mut Vec<Operation>,
    ) -> Vec<WorkflowStatus> {
        let running = lock(&self.running).clone().into_iter();
        let mut told: HashMap<String, Told> = running
            .map(|(workflow, here)| (workflow, here.told))
            .collect();
        for (workflow, note) in lock(&self.notes).iter() {
            told.insert(workflow.clone(), note.told);
        }
        let statuses = self.statuses();
        sent.statuses
            .retain(|workflow, _| told.contains_key(workflow));
        let mut written = Vec::new();
        for status in statuses {
            if operations.len() >= OPERATIONS_MAX {
                break;
            }
            let due = sent
                .statuses
                .get(&status.workflow)
                .is_none_or(|(when, last)| {
                    status::differs(last, &status)
                        || (now - *when >= FIGURES_EVERY && status::figures_differ(last, &status))
                });
            if !due {
                continue;
            }
            let Some(told) = told.get(&status.workflow) else {
                continue;
            };
            operations.push(status_operation(&status, *told));
            written.push(status);
        }
        written
    }

    fn disk_operation(
        &self,
        sent: &Sent,
        operations: &mut Vec<Operation>,
    ) -> Option<Vec<ReportedBacklog>> {
        let streams: Vec<_> = self
            .core
            .engine
            .backlogs()
            .into_iter()
            .filter(|backlog| backlog.messages() > 0 || backlog.is_set_aside())
            .take(STREAMS_MAX)
            .map(|backlog| ReportedBacklog {
                set_aside: backlog.is_set_aside(),
                workflow: backlog.workflow,
                stream: backlog.stream,
                epoch: backlog.epoch,
                cursor: backlog.cursor,
                end: backlog.end,
            })
            .collect();
        let empty_before = sent.streams.as_ref().is_some_and(Vec::is_empty);
        if sent.streams.as_ref() == Some(&streams) || (empty_before && streams.is_empty()) {
            return None;
        }
        let disk = ReportedDisk {
            name: self.core.name.clone(),
            reported_ms: self.core.store().now_ms(),
            streams: streams.clone(),
        };
        let key = Key::new(Kind::Backlog, self.core.node_hex());
        let transaction = Transaction::new().put(key, Expect::Any, json!(disk).to_string());
        operations.push(Operation::Commit(transaction));
        Some(streams)
    }
}

/// Adds a warning to the one of the source's report: `reason` would mark a healthy workflow as stalled.
fn add_warning(status: &mut WorkflowStatus, warning: &str) {
    let Some(source) = &mut status.source else {
        return;
    };
    let empty = || json!(hermod_sdk::SourceReport::default());
    let report = source.more.report.get_or_insert_with(empty);
    report["warning"] = match report["warning"].as_str() {
        Some(own) => format!("{own}. {warning}").into(),
        None => warning.into(),
    };
}

/// What keeps a workflow's status.
fn status_operation(status: &WorkflowStatus, told: Told) -> Operation {
    let mut document = json!(status);
    document["revision"] = told.revision.0.into();
    let mut transaction = Transaction::new().put(
        Key::new(Kind::Status, status.workflow.as_str()),
        Expect::Any,
        document.to_string(),
    );
    if let Some(epoch) = status.epoch {
        // I5: the word of a former owner does not count.
        transaction = transaction.guard(lease_of(&status.workflow), epoch);
    }
    Operation::Commit(transaction)
}

/// Whether the store has refused a report. That somebody was faster is in order; all else is said.
fn refused(answer: &Answer, what: &str) -> bool {
    let Answer::Refused(refusal) = answer else {
        return false;
    };
    if !matches!(refusal, Refusal::Stale { .. } | Refusal::Conflict { .. }) {
        tracing::error!(%refusal, what, "the store refuses a report");
    }
    true
}

/// Streams in one report (I9).
const STREAMS_MAX: usize = 2000;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
