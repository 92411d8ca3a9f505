//! Follows a running workflow for the user: its progress, its totals, and why it moved nothing.

use std::{
    fmt,
    path::Path,
    time::{Duration, Instant},
};

use hermod_engine::{
    AcknowledgmentLevel, EngineMetrics, TableStatus, Workflow, WorkflowOutcome, WorkflowPlan,
    WorkflowRunState,
};
use hermod_sdk::{SourceOpener, TablePhase};
use indicatif::HumanCount;
use serde::Serialize;

use crate::console::{
    logging, output,
    progress::{self, ProgressDisplay, ProgressUnit, REFRESH_INTERVAL, TaskProgress},
    shell,
};

/// How long an idle source must be free of errors to count as started. It exceeds the default
/// connection timeout, before which a source that cannot connect has no error either.
const IDLE_START: Duration = Duration::from_secs(15);

/// What a run has done with its messages. Schema changes and truncates are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct RunTotals {
    pub read: u64,
    /// Summed over all sinks.
    pub delivered: u64,
    pub filtered: u64,
    pub dead_lettered: u64,
}

impl fmt::Display for RunTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} read, {} delivered, {} filtered, {} dead-lettered",
            HumanCount(self.read),
            HumanCount(self.delivered),
            HumanCount(self.filtered),
            HumanCount(self.dead_lettered)
        )
    }
}

/// The final state of a run.
#[derive(Default)]
pub struct RunSummary {
    pub totals: RunTotals,
    pub tables: Vec<TableStatus>,
    pub is_complete: bool,
    /// Number of open dead letters, including those of earlier runs.
    pub dead_letters: u64,
    /// Why the oldest of them failed.
    pub first_failure: Option<String>,
    /// Whether any run on this data directory has read a message.
    pub has_ever_read: bool,
    pub undelivered: u64,
    elapsed: Duration,
}

impl RunSummary {
    pub fn print_totals(&self) {
        let totals = self.totals;
        if logging::writes_json() {
            let RunTotals {
                read,
                delivered,
                filtered,
                dead_lettered,
            } = totals;
            tracing::info!(read, delivered, filtered, dead_lettered, "{totals}");
        } else {
            output::error_line(format!("{totals} in {:.1} s", self.elapsed.as_secs_f64()));
        }
    }

    /// Says why a completed run delivered nothing, and where its dead letters are.
    pub(super) fn explain(&self, data_dir: &Path) {
        let directory = shell::quote(data_dir);
        let totals = self.totals;
        if self.is_complete && totals.delivered + totals.filtered + totals.dead_lettered == 0 {
            progress::note(match (totals.read, self.has_ever_read) {
                (0, false) => "nothing to do: the source is empty".to_owned(),
                (0, true) => format!(
                    "nothing to do: an earlier run has already read all that the source has; its \
                     position is in {directory}, so add `--from-start` to start over"
                ),
                _ => "nothing was delivered: a sink skips what it has already committed for this \
                      workflow `id`, and a stateful step may emit nothing"
                    .to_owned(),
            });
        }
        if self.dead_letters > 0 && !logging::writes_json() {
            let open = progress::count(self.dead_letters, "open dead letter");
            progress::note(format!(
                "{open}. Run `hermod dlq list --data-dir {directory}`"
            ));
        }
    }

    /// Describes each selected table that the source could not read.
    pub fn omissions(&self) -> impl Iterator<Item = String> {
        self.tables.iter().filter_map(|table| {
            let reason = table.not_captured.as_ref()?;
            Some(format!("`{}` was left out: {reason}", table.name))
        })
    }
}

/// Receives the tasks of a run and a summary of them. It is dropped when the run ends.
pub type RunObserver = Box<dyn FnMut(&[TaskProgress], &str) + Send + Sync>;

/// Returns an observer that shows the progress on standard error.
pub fn display_progress(plan: &WorkflowPlan) -> RunObserver {
    let shares_terminal =
        plan.source.kind == "stdin" || plan.sinks.iter().any(|sink| sink.kind == "stdout");
    let mut display = ProgressDisplay::new(shares_terminal);
    Box::new(move |tasks, summary| {
        display.update(tasks, summary);
    })
}

/// Polls a workflow and reports its progress.
pub struct RunMonitor {
    workflow: Workflow,
    metrics: EngineMetrics,
    observer: RunObserver,
    started_at: Instant,
    totals: RunTotals,
    /// When the totals last changed.
    moved_at: Instant,
    /// When the workflow was last seen probing, or with a source error.
    blocked_at: Instant,
    has_started: bool,
}

impl RunMonitor {
    pub(super) fn new(workflow: Workflow, metrics: EngineMetrics, observer: RunObserver) -> Self {
        let plan = workflow.plan();

        // Such a workflow accepts messages whether or not its sinks are reachable.
        let has_started = matches!(plan.source.opener, SourceOpener::Push { .. })
            && plan.acknowledge == AcknowledgmentLevel::Durable;

        let now = Instant::now();
        Self {
            observer,
            workflow,
            metrics,
            started_at: now,
            totals: RunTotals::default(),
            moved_at: now,
            blocked_at: now,
            has_started,
        }
    }

    /// Waits for a moment and updates the observer. Returns the outcome if the workflow has ended.
    pub async fn tick(&mut self) -> Option<WorkflowOutcome> {
        let outcome = tokio::time::timeout(REFRESH_INTERVAL, self.workflow.ended()).await;
        self.refresh();
        outcome.ok()
    }

    /// Reports progress until the workflow has ended.
    pub async fn ended(&mut self) -> WorkflowOutcome {
        loop {
            if let Some(outcome) = self.tick().await {
                return outcome;
            }
        }
    }

    /// Returns for how long no message has been read or delivered.
    pub fn idle_time(&self) -> Duration {
        self.moved_at.elapsed()
    }

    /// Returns the error that has kept the workflow from starting, if it never has.
    pub(super) fn start_failure(&mut self) -> Option<String> {
        self.refresh();
        if self.has_started {
            return None;
        }

        let status = self.workflow.status();
        let is_probing = status.state == WorkflowRunState::Probing;
        let source_error = status.source.trouble.map(|error| error.reason);
        source_error.or(status.reason.filter(|_| is_probing))
    }

    /// Drops the observer, and returns the final state.
    pub(super) fn finish(mut self) -> RunSummary {
        self.refresh();
        let status = self.workflow.status();
        let oldest = self
            .workflow
            .dead_letters()
            .and_then(|queue| queue.list(0, 1).ok()?.pop());
        RunSummary {
            totals: self.totals,
            tables: self.workflow.tables(),
            is_complete: status.state == WorkflowRunState::Completed,
            dead_letters: status.dead_letters.unwrap_or(0),
            first_failure: oldest.map(|dead_letter| dead_letter.reason),
            undelivered: status.buffered,
            has_ever_read: status.next > 0,
            elapsed: self.started_at.elapsed(),
        }
    }

    fn refresh(&mut self) {
        let status = self.workflow.status();
        let counters = self.workflow.totals(&self.metrics);
        let connectors = self.workflow.connector_sinks();
        let delivered = status
            .sinks
            .iter()
            .zip(&counters.delivered_records)
            .filter(|(sink, _)| connectors.contains(&sink.id));
        let totals = RunTotals {
            read: counters.read_records,
            delivered: delivered.map(|(_, records)| records).sum(),
            filtered: counters.filtered,
            dead_lettered: counters.dead_letters,
        };

        if totals != self.totals {
            self.totals = totals;
            self.moved_at = Instant::now();
            self.has_started = true;
        }
        if status.state == WorkflowRunState::Probing || status.source.trouble.is_some() {
            self.blocked_at = Instant::now();
        }
        self.has_started |= self.blocked_at.elapsed() >= IDLE_START;

        let summary = format!("{}: {totals}", status.state.as_str());
        let tasks = self.tasks();
        (self.observer)(&tasks, &summary);
    }

    fn tasks(&self) -> Vec<TaskProgress> {
        let tables = self.workflow.tables();
        if tables.is_empty() {
            return self.file_task().into_iter().collect();
        }

        // A run that has moved nothing does not list the tables that an earlier run finished.
        let has_moved = self.totals != RunTotals::default();
        let is_complete = self.workflow.state() == WorkflowRunState::Completed;
        tables
            .into_iter()
            .filter(|table| {
                table.not_captured.is_none() && (table.phase.is_some() || table.rows_copied > 0)
            })
            .map(|table| TaskProgress {
                is_finished: is_complete || (table.phase.is_some() && !is_being_copied(&table)),
                name: table.name,
                unit: ProgressUnit::Rows,
                done: table.rows_copied,
                estimate: table.rows_estimated,
            })
            .filter(|task| has_moved || !task.is_finished)
            .collect()
    }

    /// Returns the progress in the file that the source is reading, if it reports one.
    fn file_task(&self) -> Option<TaskProgress> {
        let report = self.workflow.source_report();
        let gauge = |name: &str| {
            let gauge = report.gauges.iter().find(|gauge| gauge.name == name)?;
            Some(gauge.value as u64)
        };
        Some(TaskProgress {
            name: report.phase.to_string(),
            unit: ProgressUnit::Bytes,
            done: gauge("file_read_bytes")?,
            estimate: gauge("file_size_bytes"),
            is_finished: false,
        })
    }
}

/// Returns whether a table's snapshot has yet to reach the sinks.
pub fn is_being_copied(table: &TableStatus) -> bool {
    table.not_captured.is_none()
        && matches!(
            table.phase,
            Some(TablePhase::Pending | TablePhase::Snapshotting)
        )
}
