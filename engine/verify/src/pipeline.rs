//! The running workflow, and waiting for one of its sinks to catch up with the source.

use std::{cell::RefCell, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_engine::{Workflow, WorkflowRunState, internal::is_reading_snapshot};
use hermod_sdk::{
    Position, SourceCommand,
    scan::{SourceWatermark, TableSource},
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};

use crate::{interruption::Interruption, report::SharedVerification};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The pause between two reads if the workflow is not known to run. It may run elsewhere.
const STOPPED_PAUSE: Duration = Duration::from_millis(200);

/// How long a polling source must have been silent for its poll to count as complete.
const POLL_SILENCE: Duration = Duration::from_secs(1);

/// How long a source may take to notice a change that its position does not account for. PostgreSQL
/// logs no schema changes, so its catalog is polled every 2 s, and with `synchronous_commit = off`
/// a commit is visible up to 600 ms before it is in the log.
pub(crate) const NOTICE_DELAY: Duration = Duration::from_secs(4);

const FAILED_REASON: &str = "the workflow has failed, so differences cannot be told from changes that it \
     has yet to deliver; its status shows the remedy";

/// The workflow whose tables are verified.
#[async_trait]
pub trait Pipeline: Send + Sync {
    /// Returns how far a sink has delivered, and whether a table is being snapshotted.
    async fn status(&self, sink: &str, table: &str) -> PipelineStatus;

    /// Returns whether the workflow has failed, as opposed to being on its way to another node.
    async fn has_failed(&self) -> bool {
        false
    }

    /// Sends a command to the source, or says why it cannot be executed.
    async fn command(&self, command: SourceCommand) -> Result<(), String>;
}

/// Whether changes are on their way to a sink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PipelineStatus {
    /// The workflow is running.
    Running(DeliveryStatus),
    /// The workflow is not meant to run, so the copy is final.
    Stopped,
    /// The workflow is meant to run, but has failed, is restarting or cannot be reached.
    Unavailable,
}

/// The progress of one sink of a running workflow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryStatus {
    /// Sequence numbers are comparable only within one epoch.
    pub(crate) epoch: u64,
    /// Sequence number of the next message to be ingested.
    pub(crate) ingested: u64,
    /// Sequence number of the next message to be delivered.
    pub(crate) delivered: u64,
    /// The encoded source position that has been delivered.
    pub(crate) position: Option<Vec<u8>>,
    /// While the table awaits or gets a snapshot, the number of rows that all snapshots have read.
    pub(crate) snapshot_rows: Option<u64>,
    pub(crate) is_source_failing: bool,
    /// Number of the table's open dead letters.
    #[serde(default)]
    pub(crate) dead_letters: u64,
}

impl PipelineStatus {
    /// Returns the status of a workflow that this process runs.
    pub fn of(workflow: &Workflow, sink: &str, table: &str) -> Self {
        // This is read first, so that `ingested` includes the rows of a snapshot that has ended.
        let snapshot = workflow.source_report().snapshot;
        let is_copying = is_reading_snapshot(workflow, table).unwrap_or(snapshot.is_some());

        let status = workflow.status();
        let delivery = status.sinks.iter().find(|delivery| *delivery.id == *sink);
        let delivery = match (status.state, delivery) {
            (WorkflowRunState::Stopped | WorkflowRunState::Completed, _) => return Self::Stopped,
            (WorkflowRunState::Failed, _) | (_, None) => return Self::Unavailable,
            (_, Some(delivery)) => delivery,
        };

        let tables = workflow.tables();
        let copied: u64 = tables.iter().map(|table| table.rows_copied).sum();
        let copied = copied + snapshot.map_or(0, |snapshot| snapshot.rows_done);
        let position = workflow.delivered_position(sink);
        Self::Running(DeliveryStatus {
            epoch: status.epoch,
            ingested: status.next,
            delivered: delivery.next,
            position: position.map(|position| position.to_bytes()),
            snapshot_rows: is_copying.then_some(copied),
            is_source_failing: status.source.trouble.is_some()
                || status.state == WorkflowRunState::Probing,
            dead_letters: tables
                .iter()
                .find(|own| own.name == table)
                .map_or(0, |own| own.dead_letters),
        })
    }

    /// Returns the part of the status that changes as long as waiting is worthwhile.
    fn progress(&self) -> DeliveryStatus {
        match self {
            Self::Running(status) if status.snapshot_rows.is_some() => DeliveryStatus {
                snapshot_rows: status.snapshot_rows,
                ..DeliveryStatus::default()
            },
            Self::Running(status) => DeliveryStatus {
                delivered: status.delivered,
                position: status.position.clone(),
                ..DeliveryStatus::default()
            },
            Self::Stopped | Self::Unavailable => DeliveryStatus::default(),
        }
    }
}

impl DeliveryStatus {
    /// Returns a value that stays the same for as long as nothing is ingested, provided that
    /// nothing is waiting for the sink.
    fn idle_mark(&self) -> Option<(u64, u64)> {
        let is_idle = self.delivered >= self.ingested && !self.is_source_failing;
        is_idle.then_some((self.epoch, self.ingested))
    }
}

/// Waits for the changes of one source to arrive in one sink. All their tables share it.
pub(crate) struct Barrier {
    pub(crate) pipeline: Arc<dyn Pipeline>,
    pub(crate) tables: Arc<dyn TableSource>,
    pub(crate) verification: SharedVerification,
    /// The source's ID, if the workflow has several and their positions are combined.
    pub(crate) member: Option<String>,
    pub(crate) sink: String,
    pub(crate) stall_timeout: Duration,
    /// The progress at which waiting was last given up, so that the next table need not wait again.
    pub(crate) stalled_at: RefCell<Option<DeliveryStatus>>,
    /// The latest watermark, and when it was requested.
    pub(crate) watermark: Mutex<Option<(Instant, Arc<SourceWatermark>)>>,
}

impl Barrier {
    pub(crate) async fn is_stopped(&self, table: &str) -> bool {
        self.pipeline.status(&self.sink, table).await == PipelineStatus::Stopped
    }

    /// See [`DeliveryStatus::idle_mark`].
    pub(crate) async fn idle_mark(&self, table: &str) -> Option<(u64, u64)> {
        match self.pipeline.status(&self.sink, table).await {
            PipelineStatus::Running(status) => status.idle_mark(),
            PipelineStatus::Stopped | PipelineStatus::Unavailable => None,
        }
    }

    /// Returns the number of a table's open dead letters.
    pub(crate) async fn dead_letters(&self, table: &str) -> u64 {
        match self.pipeline.status(&self.sink, table).await {
            PipelineStatus::Running(status) => status.dead_letters,
            PipelineStatus::Stopped | PipelineStatus::Unavailable => 0,
        }
    }

    /// Waits until no snapshot of the table is pending.
    pub(crate) async fn wait_for_snapshot(&self, table: &str) -> Result<(), Interruption> {
        let status = self.pipeline.status(&self.sink, table).await;
        if matches!(status, PipelineStatus::Running(status) if status.snapshot_rows.is_some()) {
            self.pass(table).await?;
        }
        Ok(())
    }

    /// Waits until the sink has every change that the source had committed when this was called,
    /// and no snapshot of the table is pending.
    pub(crate) async fn pass(&self, table: &str) -> Result<(), Interruption> {
        if self.is_stopped(table).await {
            sleep(STOPPED_PAUSE).await;
            return Ok(());
        }
        let activity = format!("waiting for sink `{}` to catch up on `{table}`", self.sink);
        self.verification.set_activity(activity);
        match &*self.current_watermark().await? {
            SourceWatermark::Position(is_reached) => self.await_position(table, is_reached).await,
            SourceWatermark::Poll { interval, lag } => {
                self.await_poll(table, *interval, *lag).await
            }
        }
    }

    /// Returns a watermark that is no older than this call. Concurrent callers share one (I11).
    async fn current_watermark(&self) -> Result<Arc<SourceWatermark>, Interruption> {
        let called = Instant::now();
        let mut latest = self.watermark.lock().await;
        if let Some((requested, watermark)) = &*latest
            && *requested > called
        {
            return Ok(Arc::clone(watermark));
        }

        let requested = Instant::now();
        let watermark = Arc::new(self.tables.watermark().await?);
        *latest = Some((requested, Arc::clone(&watermark)));
        Ok(watermark)
    }

    /// A snapshot's rows share one place in the source's log, so the first of them may reach the
    /// watermark. The sink must therefore also have all that was buffered when the snapshot ended.
    async fn await_position(
        &self,
        table: &str,
        is_reached: impl Fn(&Position) -> bool,
    ) -> Result<(), Interruption> {
        let mut buffer_end = None;
        self.wait_until(table, |status| {
            // Without a position, the snapshot may not even have started.
            let position = member_position(status, self.member.as_deref());
            let Some(position) = position.filter(|_| status.snapshot_rows.is_none()) else {
                buffer_end = None;
                return false;
            };

            let end = match buffer_end {
                Some((epoch, end)) if epoch == status.epoch => end,
                _ => status.ingested,
            };
            buffer_end = Some((status.epoch, end));
            status.delivered >= end && is_reached(&position)
        })
        .await
    }

    /// A polling source has no position to compare with. It has caught up once it has had time for
    /// another poll, and then pauses.
    async fn await_poll(
        &self,
        table: &str,
        interval: Duration,
        lag: Duration,
    ) -> Result<(), Interruption> {
        sleep(interval + lag + POLL_SILENCE).await;
        let (silence, deadline) = (
            POLL_SILENCE.min(interval / 2),
            Instant::now() + self.stall_timeout,
        );
        let (mut last, mut is_silent) = ((None, Instant::now()), false);
        let has_ended = |status: &DeliveryStatus| {
            if status.snapshot_rows.is_some() {
                return false;
            }
            if status.idle_mark() != last.0 {
                last = (status.idle_mark(), Instant::now());
            }
            is_silent = last.0.is_some() && last.1.elapsed() >= silence;
            is_silent || Instant::now() > deadline
        };
        self.wait_until(table, has_ended).await?;
        if is_silent || self.is_stopped(table).await {
            return Ok(());
        }
        let reason = "the source and the sink never caught up between two polls";
        Err(Interruption::Inconclusive(reason.to_owned()))
    }

    /// Waits without limit for a sink that lags, but not for one that makes no progress.
    async fn wait_until(
        &self,
        table: &str,
        mut is_done: impl FnMut(&DeliveryStatus) -> bool,
    ) -> Result<(), Interruption> {
        let (mut progress, mut progressed) = (None, Instant::now());
        loop {
            let status = self.pipeline.status(&self.sink, table).await;
            let is_over = match &status {
                PipelineStatus::Running(status) => is_done(status),
                PipelineStatus::Stopped => true,
                PipelineStatus::Unavailable => false,
            };
            if is_over {
                self.stalled_at.replace(None);
                return Ok(());
            }
            if status == PipelineStatus::Unavailable && self.pipeline.has_failed().await {
                return Err(Interruption::Inconclusive(FAILED_REASON.to_owned()));
            }

            // A restart is no progress.
            let current = Some(status.progress());
            if current != progress && (progress.is_none() || status != PipelineStatus::Unavailable)
            {
                (progress, progressed) = (current, Instant::now());
            }
            if progress == *self.stalled_at.borrow() || progressed.elapsed() >= self.stall_timeout {
                self.stalled_at.replace(progress);
                return Err(Interruption::Inconclusive(self.describe_stall(&status)));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn describe_stall(&self, status: &PipelineStatus) -> String {
        let cause = match status {
            PipelineStatus::Running(status) if status.snapshot_rows.is_some() => {
                "the table's snapshot is not finished".to_owned()
            }
            PipelineStatus::Running(status) if status.delivered < status.ingested => {
                format!("sink `{}` is paused or blocked", self.sink)
            }
            PipelineStatus::Running(_) => "the source is behind its database".to_owned(),
            _ => "the workflow is not running properly".to_owned(),
        };
        format!(
            "{cause} and has made no progress for {} s, so differences cannot be told from changes \
             in flight. Verify again once it has caught up",
            self.stall_timeout.as_secs()
        )
    }
}

fn member_position(status: &DeliveryStatus, member: Option<&str>) -> Option<Position> {
    let position = Position::from_bytes(&status.position.clone()?.into()).ok()?;
    match member {
        Some(member) => position.for_member(member),
        None => Some(position),
    }
}
