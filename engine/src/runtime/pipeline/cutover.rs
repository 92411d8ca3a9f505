//! Waits until the sinks have everything that the sources have committed, so that an application can
//! switch to a copy.
//!
//! I12: each condition is checked after the one that could invalidate it. A change may start a
//! snapshot, a row of that snapshot may become a dead letter, and its replay may mark the table.

use std::{sync::Arc, time::Duration};

use hermod_model::operations::{DivergenceCause, TableStatus};
use hermod_sdk::{
    ConnectorError, ErrorKind, FindingSeverity, Position, SourceContext, SourceFactory, TablePhase,
    Text,
    scan::{SourceWatermark, TableSource},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use super::{Workflow, WorkflowOutcome};
use crate::{
    observe::status::WorkflowRunState,
    plan::WorkflowPlan,
    primitives::backoff::Backoff,
    tables::basis::{CopyDefinition, pull_sources},
};

/// Interval between checks of the workflow, and between requests to a source.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const SOURCE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum interval between watermarks. Each may write a few bytes to the source's log (I11).
const WATERMARK_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// How long a source may take to notice a new table before the wait suggests that it cannot.
const DISCOVERY_TIME: Duration = Duration::from_secs(30);

/// Maximum number of problems that are reported (I9).
const PROBLEMS_MAX: usize = 100;

/// Why the sinks are not known to have everything.
#[derive(Debug, thiserror::Error)]
pub enum CutoverError {
    /// The run has ended. Another may catch up.
    #[error("the workflow has stopped")]
    Interrupted,
    /// A source has no position that stands for the present.
    #[error("source `{0}` cannot tell what it has yet to read; only CDC and push sources can")]
    Unsupported(Text),
    /// The copies are incomplete until a user acts.
    #[error("{}", .0.join("; "))]
    Incomplete(Vec<String>),
    /// A request to a source or a target failed.
    #[error("{}", .0.report())]
    Connector(#[from] ConnectorError),
}

/// Returns once every sink has what the sources had committed at the call, no table is marked, and
/// the targets' sequences are advanced. Returns their number. `activity` says what it waits for.
///
/// # Errors
/// See [`CutoverError`].
pub async fn wait_for_cutover(
    workflow: &Workflow,
    activity: &watch::Sender<String>,
) -> Result<u64, CutoverError> {
    let wait = CutoverWait {
        workflow,
        activity,
        started_at: Instant::now(),
    };
    let outcome = tokio::select! {
        biased;
        outcome = workflow.ended() => outcome,
        result = wait.run() => return result,
    };
    if !matches!(outcome, WorkflowOutcome::Completed) {
        return Err(CutoverError::Interrupted);
    }
    let dead_letters = workflow.status().dead_letters.unwrap_or(0);
    finish_copy(workflow.plan(), &workflow.tables(), dead_letters).await
}

/// Does the same for a workflow that has completed, given its last status.
///
/// # Errors
/// [`CutoverError::Interrupted`] unless it has copied tables once and for all.
pub async fn finish_copy(
    plan: &WorkflowPlan,
    tables: &[TableStatus],
    dead_letters: u64,
) -> Result<u64, CutoverError> {
    check_tables(tables, dead_letters)?;
    // A workflow also completes when it has been drained.
    if !is_one_off(plan)
        || tables
            .iter()
            .any(|table| table.phase.is_some_and(|phase| phase != TablePhase::Copied))
    {
        return Err(CutoverError::Interrupted);
    }

    // A source refuses a watermark if it cannot read all that a cutover needs.
    for (id, factory) in pull_sources(plan) {
        if let Some(source) = factory.table_source(&source_context(plan, &id)) {
            source.cutover_watermark().await?;
        }
    }
    Ok(advance_sequences(plan).await?)
}

/// Returns once every sink has what the sources had committed at the call. Unlike
/// [`wait_for_cutover`], it neither judges the tables nor advances sequences.
///
/// # Errors
/// Fails if a source cannot tell its present position, or has yet to capture a table.
pub async fn wait_for_sources(workflow: &Workflow) -> Result<(), CutoverError> {
    let activity = watch::Sender::new(String::new());
    let wait = CutoverWait {
        workflow,
        activity: &activity,
        started_at: Instant::now(),
    };
    for (id, source) in streaming_sources(workflow.plan())? {
        wait.catch_up(&id, &*source).await?;
    }
    Ok(())
}

/// Returns whether two plans copy the same tables to the same targets in the same way.
pub fn copies_alike(plan: &WorkflowPlan, other: &WorkflowPlan) -> bool {
    CopyDefinition::of(plan).routes == CopyDefinition::of(other).routes
}

/// Advances the sequences in each target to those of its sources, and returns their number.
///
/// # Errors
/// Fails if a source's sequences cannot be read, or a target's cannot be set.
pub async fn advance_sequences(plan: &WorkflowPlan) -> Result<u64, ConnectorError> {
    let routes = CopyDefinition::of(plan).routes;
    let mut count = 0;
    for (id, factory) in pull_sources(plan) {
        let targets: Vec<_> = plan
            .written()
            .filter(|sink| {
                routes
                    .iter()
                    .any(|route| route.source == id && route.sink == sink.id)
            })
            .filter_map(|sink| Some((&sink.id, sink.factory.table_target()?)))
            .collect();
        let source = factory.table_source(&source_context(plan, &id));
        let Some(source) = source.filter(|_| !targets.is_empty()) else {
            continue;
        };

        let sequences = source.sequences().await?;
        for (sink, target) in targets {
            count += target.advance_sequences(&plan.id, sink, &sequences).await?;
        }
    }
    Ok(count)
}

struct CutoverWait<'a> {
    workflow: &'a Workflow,
    activity: &'a watch::Sender<String>,
    started_at: Instant,
}

impl CutoverWait<'_> {
    async fn run(&self) -> Result<u64, CutoverError> {
        let plan = self.workflow.plan();
        if is_one_off(plan) {
            // Its completion ends the wait.
            self.until("the copy to complete", || false).await;
        }
        let sources = streaming_sources(plan)?;
        self.until("the workflow to start", || {
            self.workflow.state() == WorkflowRunState::Running
                && !self.workflow.progress().is_blocked()
        })
        .await;

        for (id, source) in &sources {
            while let Err(error) = self.catch_up(id, &**source).await {
                if !matches!(&error, CutoverError::Connector(cause) if cause.kind() == ErrorKind::Unavailable)
                {
                    return Err(error);
                }
                self.activity
                    .send_replace(format!("source `{id}`: {error}"));
                sleep(SOURCE_POLL_INTERVAL).await;
            }
        }

        let tracker = &self.workflow.table_store().tracker;
        let listings = tracker.listings();
        // The next listing may already be under way, and thus older than the delivered changes.
        self.until("the source to report its tables", || {
            tracker.is_empty() || sources.is_empty() || tracker.listings() > listings + 1
        })
        .await;
        while !self.settle().await? {
            sleep(POLL_INTERVAL).await;
        }

        self.activity
            .send_replace("the sequences to be advanced".to_owned());
        Ok(advance_sequences(plan).await?)
    }

    /// Waits until every sink has passed a source's present position.
    async fn catch_up(&self, id: &Text, source: &dyn TableSource) -> Result<(), CutoverError> {
        self.require_known_tables(source).await?;
        let first = take_watermark(id, source).await?;
        let mut latest: Option<PositionTest> = None;

        // A source can miss a watermark that was taken before it opened. Any later one will do.
        let mut backoff = Backoff::new(SOURCE_POLL_INTERVAL, WATERMARK_INTERVAL_MAX);
        loop {
            let is_reached = |position: &Position| {
                first(position) || latest.as_ref().is_some_and(|latest| latest(position))
            };
            if timeout(backoff.next_delay(), self.until_delivered(id, is_reached))
                .await
                .is_ok()
            {
                return Ok(());
            }
            latest = Some(take_watermark(id, source).await?);
        }
    }

    async fn until_delivered(&self, id: &Text, is_reached: impl Fn(&Position) -> bool) {
        let plan = self.workflow.plan();
        let is_merged = pull_sources(plan).len() + plan.pushed().len() > 1;
        for sink in &plan.sinks {
            self.until(&format!("sink `{}` to catch up", sink.id), || {
                self.workflow
                    .delivered_position(&sink.id)
                    .and_then(|position| {
                        if is_merged {
                            position.for_member(id)
                        } else {
                            Some(position)
                        }
                    })
                    .is_some_and(|position| is_reached(&position))
            })
            .await;
        }
    }

    /// Fails for now if a selected table is in no copy, and the running source has yet to notice it.
    async fn require_known_tables(&self, source: &dyn TableSource) -> Result<(), ConnectorError> {
        let tracker = &self.workflow.table_store().tracker;
        for table in source.tables().await? {
            let name = format!("{}.{}", table.schema, table.name);
            let fault = table
                .findings
                .iter()
                .find(|finding| finding.weight == FindingSeverity::Fault);
            if let Some(fault) = fault.filter(|_| tracker.source_phase(&name).is_none()) {
                // A healthy table also has a fault until the source has added it to its publication.
                let mut message = format!("table `{name}` is not captured yet");
                if self.started_at.elapsed() >= DISCOVERY_TIME {
                    message += &format!(": {}", fault.text);
                }
                return Err(ConnectorError::new(ErrorKind::Unavailable, message));
            }
        }
        Ok(())
    }

    /// Waits for the snapshots and for all that is in the buffer, then judges the tables. Returns
    /// false if their status is about to change.
    async fn settle(&self) -> Result<bool, CutoverError> {
        let workflow = self.workflow;
        self.until("the snapshots", || {
            !workflow.tables().iter().any(is_snapshotting)
        })
        .await;

        // Only a sink that has opened can tell whether its target still has what it committed.
        self.until("the sinks to respond", || {
            workflow
                .status()
                .sinks
                .iter()
                .all(|sink| sink.trouble.is_none())
        })
        .await;

        // A dead letter that is replayed after this leaves the queue, and is not waited for.
        let queue = workflow.dead_letters();
        let queue_state = || {
            queue
                .as_ref()
                .map_or((0, 0), |queue| (queue.count(), queue.bounds().1))
        };
        let earlier_queue = queue_state();
        // A stateful step counts as a sink, and appends its output to the buffer.
        for _ in &workflow.plan().sinks {
            self.until("stateful steps to emit what they hold", || {
                workflow.held_messages().iter().all(|held| *held == 0)
            })
            .await;
            let end = workflow.next_seq();
            self.until("the buffer to be delivered", || {
                workflow.progress().low().next >= end
            })
            .await;
        }

        let has_discards = queue
            .as_ref()
            .is_some_and(|queue| !queue.discarded_changes().is_empty());
        let tables = workflow.tables();
        let later_queue = queue_state();
        let (open, _) = later_queue;
        if open == 0
            && (later_queue != earlier_queue || has_discards || tables.iter().any(is_unsettled))
        {
            return Ok(false);
        }
        check_tables(&tables, open).map(|()| true)
    }

    async fn until(&self, subject: &str, is_done: impl Fn() -> bool) {
        while !is_done() {
            self.activity
                .send_replace(match describe_delay(self.workflow) {
                    Some(delay) => format!("{subject}: {delay}"),
                    None => subject.to_owned(),
                });
            sleep(POLL_INTERVAL).await;
        }
    }
}

type PositionTest = Box<dyn Fn(&Position) -> bool + Send + Sync>;

async fn take_watermark(id: &Text, source: &dyn TableSource) -> Result<PositionTest, CutoverError> {
    let SourceWatermark::Position(is_reached) = source.cutover_watermark().await? else {
        return Err(CutoverError::Unsupported(id.clone()));
    };
    Ok(is_reached)
}

fn source_context(plan: &WorkflowPlan, source: &Text) -> SourceContext {
    SourceContext {
        workflow: plan.id.clone(),
        source: source.clone(),
        generation: 0,
    }
}

fn copies_once(source: &dyn SourceFactory) -> bool {
    source
        .settings()
        .get("snapshot")
        .is_some_and(|mode| mode == "only")
}

fn is_one_off(plan: &WorkflowPlan) -> bool {
    plan.pushed().is_empty()
        && pull_sources(plan)
            .iter()
            .all(|(_, source)| copies_once(&**source))
}

/// A source that follows the changes of a database, with its ID.
type StreamingSource = (Text, Arc<dyn TableSource>);

fn streaming_sources(plan: &WorkflowPlan) -> Result<Vec<StreamingSource>, CutoverError> {
    pull_sources(plan)
        .into_iter()
        .map(
            |(id, factory)| match factory.table_source(&source_context(plan, &id)) {
                Some(source) if !copies_once(&*factory) => Ok((id, source)),
                _ => Err(CutoverError::Unsupported(id)),
            },
        )
        .collect()
}

fn is_snapshotting(table: &TableStatus) -> bool {
    matches!(
        table.phase,
        Some(TablePhase::Pending | TablePhase::Snapshotting)
    )
}

/// Returns whether a table's status will change by itself, given that no dead letter is open.
fn is_unsettled(table: &TableStatus) -> bool {
    is_snapshotting(table)
        || table.dead_letters > 0
        || table
            .divergences
            .iter()
            .any(|divergence| divergence.repairing)
}

/// Says what most likely keeps a workflow from catching up.
fn describe_delay(workflow: &Workflow) -> Option<String> {
    let status = workflow.status();
    for (sink, flow) in status.sinks.iter().zip(workflow.flows()) {
        if flow.is_paused {
            return Some(format!("sink `{}` is paused", sink.id));
        }
        if let Some(error) = &sink.trouble {
            return Some(format!("sink `{}` is failing: {}", sink.id, error.reason));
        }
    }
    status.reason.or_else(|| {
        let tables = workflow.tables();
        let left = tables.iter().filter(|table| is_snapshotting(table)).count();
        (left > 0).then(|| {
            format!(
                "{} of {} tables are copied",
                tables.len() - left,
                tables.len()
            )
        })
    })
}

fn check_tables(tables: &[TableStatus], dead_letters: u64) -> Result<(), CutoverError> {
    let mut problems = Vec::new();
    match dead_letters {
        0 => {}
        1 => problems.push("1 dead letter is open".to_owned()),
        count => problems.push(format!("{count} dead letters are open")),
    }
    for table in tables {
        let name = &table.name;
        if let Some(reason) = &table.not_captured {
            problems.push(format!("table `{name}` is not captured: {reason}"));
        }
        if let Some(reason) = &table.paused {
            problems.push(format!("table `{name}` is paused: {reason}"));
        }
        for divergence in &table.divergences {
            let state = match divergence.cause {
                DivergenceCause::Unverified => "is unverified",
                _ => "has diverged",
            };
            problems.push(format!("table `{name}` {state}: {}", divergence.reason));
        }
    }

    if problems.is_empty() {
        return Ok(());
    }
    problems.truncate(PROBLEMS_MAX);
    Err(CutoverError::Incomplete(problems))
}
