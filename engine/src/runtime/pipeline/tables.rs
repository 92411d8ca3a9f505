//! Keeps the status of a workflow's tables current and stored, and serves it (I12).

use std::{
    mem,
    sync::{Arc, LazyLock},
    time::Duration,
};

use hermod_model::operations::{DivergenceCause, TableStatus, TableSummary, TableVerification};
use hermod_sdk::TablePhase;
use tokio::time::{Instant, sleep, timeout};

use super::{Pipeline, PipelineShared, Workflow};
use crate::tables::timeline::TableTimelineEntry;
use crate::{
    buffer::table_store::{TableStorage, TableStore},
    dead_letter::DeadLetterQueue,
    plan::{AcknowledgmentLevel, ExecutionPlan},
    primitives::{clock, stop::StopReason},
    runtime::takeover::WorkflowTakeover,
    storage::log::{DataLog, LogError},
    tables::{RunStart, SaveUrgency, basis::CopyDefinition},
};

/// Interval between updates.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum interval between saves that are not urgent.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// How often the store is asked what has become of an awaited owner.
const AWAITED_OWNERS_INTERVAL: Duration = Duration::from_secs(3);

/// After counting dead letters, the next count waits this many times as long as it took.
const CENSUS_PAUSE_FACTOR: u32 = 20;

/// After saving the progress of snapshots, the next such save waits this many times as long as it
/// took, and at least the minimum. A crash loses the count of the rows written in between.
const PROGRESS_PAUSE_FACTOR: u32 = 50;
const PROGRESS_PAUSE_MIN: Duration = Duration::from_millis(200);

/// How long a workflow that ends waits for the last count of dead letters, and for the last save.
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Opens the table status of a run.
pub(super) fn open(
    plan: &ExecutionPlan,
    takeover: &WorkflowTakeover,
    log: Option<&DataLog>,
) -> Arc<TableStore> {
    let storage = match (&takeover.replica, log) {
        // The status belongs to the workflow's current owner.
        _ if takeover.is_draining_orphan(plan) => TableStorage::Nowhere,
        (Some(replica), _) => TableStorage::Replica(replica.clone()),
        (None, Some(log)) => TableStorage::Log(log.clone()),
        (None, None) => TableStorage::Nowhere,
    };
    let stream = takeover.buffer.stream();
    let store = TableStore::open(&plan.id, stream, storage);
    if let Some(tables_max) = plan.options.max_tables {
        store.tracker.set_tables_max(tables_max);
    }
    let is_replicated = plan.options.buffer_location.is_replicated();
    let is_ring = takeover.buffer.ring().is_some();
    let run = RunStart {
        may_leave_buffer: is_ring || (takeover.replica.is_some() && !is_replicated),
        node: takeover.replica.as_ref().and_then(|replica| replica.node()),
        is_resumed: takeover.position.is_some(),
        may_strand_changes: plan.acknowledge == AcknowledgmentLevel::Durable && !is_replicated,
    };
    store
        .tracker
        .start(CopyDefinition::of(&plan.public_view()), run);
    Arc::new(store)
}

/// Updates and saves the status until the future is dropped.
pub(super) async fn maintain(shared: Arc<PipelineShared>) -> Result<(), StopReason> {
    let awaited_owners = Box::pin(follow_awaited_owners(&shared));
    tokio::try_join!(update(&shared), save_progress(&shared), awaited_owners).map(drop)
}

/// Ends once each node with a former buffer of the workflow has finished with it, or been removed (I17).
async fn follow_awaited_owners(shared: &PipelineShared) -> Result<(), StopReason> {
    let tracker = &shared.tables.tracker;
    let Some(replica) = shared.tables.replica() else {
        return Ok(());
    };

    while !tracker.awaited_owners().is_empty() {
        for owner in tracker.awaited_owners() {
            tracker.record_fate(&owner, replica.fate_of(&owner).await);
        }
        sleep(AWAITED_OWNERS_INTERVAL).await;
    }
    Ok(())
}

async fn save_progress(shared: &PipelineShared) -> Result<(), StopReason> {
    loop {
        shared.tables.tracker.progressed.notified().await;
        let started = Instant::now();
        advance(shared);
        shared.tables.save(SaveUrgency::Eventually).await?;
        let pause = started.elapsed() * PROGRESS_PAUSE_FACTOR;
        sleep(pause.clamp(PROGRESS_PAUSE_MIN, SAVE_INTERVAL)).await;
    }
}

async fn update(shared: &PipelineShared) -> Result<(), StopReason> {
    let tables = &shared.tables;
    let mut census_at = Instant::now();
    let mut save_at = Instant::now();
    loop {
        if let Some(queue) = &shared.dead_letters {
            let started = Instant::now();
            if started >= census_at && !tables.tracker.is_empty() {
                count_dead_letters(shared, queue).await?;
                census_at = Instant::now() + started.elapsed() * CENSUS_PAUSE_FACTOR;
            } else {
                apply_discards(tables, queue).await?;
            }
        }
        advance(shared);
        let is_due = tables.tracker.take_newer_commits() || Instant::now() >= save_at;
        if is_due && tables.tracker.has_unsaved(SaveUrgency::Eventually) {
            tables.save(SaveUrgency::Eventually).await?;
            save_at = Instant::now() + SAVE_INTERVAL;
        }
        tables.save(SaveUrgency::Now).await?;
        sleep(time_to_next_update()).await;
    }
}

/// Updates each table's number of open dead letters.
///
/// # Cancel safety
/// If the future is dropped, the next count starts over.
async fn count_dead_letters(
    shared: &PipelineShared,
    queue: &DeadLetterQueue,
) -> Result<(), StopReason> {
    let latest = || shared.dead_letter_census.lock();
    let mut census = mem::take(&mut *latest());
    census
        .update(queue, shared.tables.tracker.tables_max())
        .await;

    // Before the counts fall, so that such a table never appears to be repaired.
    apply_discards(&shared.tables, queue).await?;
    shared.tables.tracker.set_dead_letters(&census.counts);
    *latest() = census;
    Ok(())
}

/// All workflows update at the same moments, so that a thousand idle ones share one wake-up.
pub(super) fn time_to_next_update() -> Duration {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let into_interval = ORIGIN.elapsed().as_nanos() % UPDATE_INTERVAL.as_nanos();
    UPDATE_INTERVAL.saturating_sub(Duration::from_nanos(into_interval as u64))
}

fn advance(shared: &PipelineShared) {
    shared
        .tables
        .tracker
        .advance(|| (shared.progress.low().next, shared.buffer.bounds().1));
}

/// Marks the tables of discarded dead letters as diverged.
async fn apply_discards(tables: &TableStore, queue: &DeadLetterQueue) -> Result<(), StopReason> {
    if queue.discarded_changes().is_empty() {
        return Ok(());
    }
    let _guard = queue.lock_updates().await;
    for (table, sink) in queue.discarded_changes() {
        let reason = "some of its changes were dead letters and have been discarded";
        let cause = DivergenceCause::Skipped;
        tables.tracker.diverge(&table, cause, &sink, reason);
    }
    tables.save(SaveUrgency::Now).await?;
    match queue.clear_discarded_changes().await {
        // I8: the next update tries again.
        Ok(()) | Err(LogError::Full(_)) => Ok(()),
        Err(error) => Err(StopReason::failed(error.to_string())),
    }
}

impl Pipeline {
    /// Saves the status once all components have stopped, unless the workflow was aborted.
    pub(super) async fn save_tables(&self) {
        if self.shared.abort.is_cancelled() || self.log_revoked.is_cancelled() {
            return;
        }

        let workflow = &self.shared.plan.id;
        // I12: a short run ends before the periodic count has seen its dead letters.
        if let Some(queue) = &self.shared.dead_letters
            && !self.is_draining_orphan()
            && !self.shared.tables.tracker.is_empty()
        {
            let counted = count_dead_letters(&self.shared, queue);
            if !matches!(timeout(LAST_SAVE_TIMEOUT, counted).await, Ok(Ok(()))) {
                tracing::warn!(%workflow, "cannot count the dead letters of the tables");
            }
        }

        advance(&self.shared);
        let (_, end) = self.shared.buffer.bounds();
        let mut sinks = 0..self.shared.plan.sinks.len();
        let has_backlog = sinks.any(|sink| self.shared.progress.backlog(sink, end) > 0);
        self.shared.tables.tracker.stop(has_backlog);
        self.shared.tables.tracker.include_offsets();
        let saved = self.shared.tables.save(SaveUrgency::Eventually);
        if !matches!(timeout(LAST_SAVE_TIMEOUT, saved).await, Ok(Ok(()))) {
            tracing::warn!(%workflow, "cannot store the latest status of the tables");
        }
    }
}

impl Workflow {
    /// Returns the status of each table, ordered by name.
    pub fn tables(&self) -> Vec<TableStatus> {
        self.table_store()
            .tracker
            .advance(|| (self.progress().low().next, self.next_seq()));

        let now_ms = clock::now_ms();
        let oldest_ms = self
            .status()
            .sinks
            .iter()
            .zip(self.flows())
            .filter(|(sink, _)| sink.backlog > 0)
            .flat_map(|(sink, flow)| {
                [
                    sink.oldest_ms,
                    (flow.lag_ms > 0).then(|| now_ms - flow.lag_ms as i64),
                ]
            })
            .flatten()
            .min();
        self.table_store().tracker.statuses(oldest_ms)
    }

    /// Returns how many tables there are, and how many of them have diverged.
    pub fn table_summary(&self) -> TableSummary {
        self.table_store().tracker.summary()
    }

    /// Returns the schema changes, divergences and repairs since the last call.
    pub fn take_table_timeline(&self) -> Vec<TableTimelineEntry> {
        self.table_store().tracker.take_timeline()
    }

    /// Records the result of comparing a table with its copy. Differences mark the table as
    /// diverged. An equal copy clears what was marked before the comparison started.
    pub fn record_verification(&self, table: &str, verification: TableVerification) {
        let tracker = &self.table_store().tracker;
        tracker.record_verification(table, verification);
    }

    /// Clears the divergence of a table that a user has repaired by other means. Open dead letters
    /// and what the source still reports keep it diverged. Returns whether the table is known.
    pub fn mark_table_repaired(&self, table: &str) -> bool {
        self.table_store().tracker.mark_repaired(table)
    }
}

/// Returns whether the source still has rows of a table's snapshot to read, if it lists the table.
pub fn is_reading_snapshot(workflow: &Workflow, table: &str) -> Option<bool> {
    let phase = workflow.table_store().tracker.source_phase(table)?;
    Some(matches!(
        phase,
        TablePhase::Pending | TablePhase::Snapshotting
    ))
}

/// Returns whether a crash could still undo that a table was marked as diverged.
pub fn has_unsaved_marks(workflow: &Workflow) -> bool {
    workflow.table_store().tracker.has_unsaved(SaveUrgency::Now)
}
