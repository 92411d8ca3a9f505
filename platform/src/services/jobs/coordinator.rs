//! Coordinates one job from start to finish.

use std::{sync::Arc, time::Duration};

use hermod_api::platform::{
    DeadLetterJobOptions, JobAction, JobNodeProgress, JobSinkCount, JobState, PlatformError,
    PlatformErrorKind, extended::ExtendedDeadLetterJob,
};
use hermod_host::admin::dead_letters::SliceOutcome;
use hermod_storage::AuditEntryDraft;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{JobHandle, JobService, cursor::JobCursor, final_audit_entry};
use crate::cluster::rpc::job::JobSliceRequest;

/// Interval between progress updates in the store.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// Timeout of one progress update.
const SAVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum attempts to save the final state. After that, the store is assumed to be down for a
/// while.
const FINAL_SAVE_ATTEMPTS: u32 = 20;

/// How long a node may be unresponsive in the middle of its work, since it may be restarting.
const NODE_TIMEOUT: Duration = Duration::from_secs(20);

/// Delay between retries to an unresponsive node.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// How long to wait for a slice in progress when the job is being stopped.
const GRACE: Duration = Duration::from_secs(2);

/// Maximum number of dead letters per slice.
const SLICE_LEN_MAX: u64 = 5000;

/// Slices per second when the job is rate limited.
const SLICES_PER_SECOND: u64 = 4;

/// The reason a job ended early.
#[derive(Clone, Copy)]
enum JobStopReason {
    Cancelled,
    Interrupted,
}

/// The coordinator of a running job.
pub(super) struct JobCoordinator {
    jobs: Arc<JobService>,
    job: ExtendedDeadLetterJob,
    options: DeadLetterJobOptions,
    cancel: CancellationToken,
    slice_count: u64,
    last_saved: Instant,
    /// When the rate limit allows the next change.
    next_change_at: Instant,
    /// Whether some matching dead letters could not be reached or changed.
    gave_up: bool,
    notes: Vec<String>,
}

impl JobCoordinator {
    pub(super) fn new(
        jobs: Arc<JobService>,
        mut job: ExtendedDeadLetterJob,
        options: DeadLetterJobOptions,
        nodes: Vec<String>,
        handle: &JobHandle,
    ) -> Self {
        let progress = |node| JobNodeProgress {
            node,
            ..JobNodeProgress::default()
        };
        job.nodes = nodes
            .into_iter()
            .map(|node| progress(node).into())
            .collect();
        Self {
            jobs,
            job,
            options,
            cancel: handle.cancel.clone(),
            slice_count: 0,
            last_saved: Instant::now(),
            next_change_at: Instant::now(),
            gave_up: false,
            notes: Vec::new(),
        }
    }

    pub(super) fn id(&self) -> &str {
        &self.job.id
    }

    /// Runs the job and records its final state.
    pub(super) async fn run(mut self) {
        self.job.state = match self.run_passes().await {
            Ok(()) if self.gave_up => JobState::Failed,
            Ok(()) => JobState::Done,
            Err(JobStopReason::Cancelled) => JobState::Cancelled,
            Err(JobStopReason::Interrupted) => {
                self.notes.push("the node was stopped".to_owned());
                JobState::Interrupted
            }
        };
        self.job.ended_ms = Some(self.jobs.context.store().now_ms());
        tracing::info!(
            name: "job finished",
            job = self.job.id,
            workflow = self.job.workflow,
            action = ?self.job.action,
            state = ?self.job.state,
            changed = self.job.changed,
            "job finished"
        );
        let entry = final_audit_entry(&self.job);
        for _ in 0..FINAL_SAVE_ATTEMPTS {
            if self.save(Some(entry.clone())).await
                || self.jobs.context.tasks.cancelled().is_cancelled()
            {
                return;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        tracing::error!(
            job = self.job.id,
            "cannot save the job's final state to the store"
        );
    }

    async fn run_passes(&mut self) -> Result<(), JobStopReason> {
        let mut end_seqs = Vec::new();
        for node_index in 0..self.job.nodes.len() {
            let end = self.run_pass(node_index, None, None).await?;
            self.job.nodes[node_index].more.end = end;
            end_seqs.push(end);
        }
        // Publish the total count before changing anything.
        self.save(None).await;
        if self.job.dry_run {
            return Ok(());
        }
        let action = self.job.action;
        for (node_index, end) in end_seqs.into_iter().enumerate() {
            if let Some(end) = end.filter(|_| self.job.nodes[node_index].matched > 0) {
                self.run_pass(node_index, Some(action), Some(end)).await?;
            }
        }
        Ok(())
    }

    /// Makes one pass over a node's dead letters. Returns their end sequence number, or `None` if
    /// the node was abandoned.
    async fn run_pass(
        &mut self,
        node_index: usize,
        action: Option<JobAction>,
        until: Option<u64>,
    ) -> Result<Option<u64>, JobStopReason> {
        let mut cursor = JobCursor::new(&self.job.which, until);
        let failed_before = self.job.failed;
        self.next_change_at = Instant::now();
        while !cursor.is_done() {
            self.check_stop()?;
            let (selection, bounds) = cursor.next_slice(self.slice_limit(action));
            self.slice_count += 1;
            let slice = JobSliceRequest {
                job: self.job.id.clone(),
                number: self.slice_count,
                workflow: self.job.workflow.clone(),
                action,
                selection,
                bounds,
            };
            match self.await_slice(node_index, &slice).await? {
                Ok(outcome) => {
                    cursor.advance(&outcome);
                    self.add_outcome(node_index, action, &outcome);
                    self.save_if_due().await;
                    self.throttle(outcome.changed).await?;
                }
                Err(error) => {
                    self.give_up(node_index, action, &error);
                    return Ok(None);
                }
            }
        }
        if action.is_some() {
            // Dead letters that matched but were neither changed nor failed were closed
            // concurrently.
            let progress = &self.job.nodes[node_index];
            let failed = self.job.failed - failed_before;
            self.job.skipped += progress.matched.saturating_sub(progress.changed + failed);
        }
        Ok(Some(cursor.end()))
    }

    /// Polls a node until a slice is done. Gives up if the node is unresponsive for too long.
    async fn await_slice(
        &mut self,
        node_index: usize,
        slice: &JobSliceRequest,
    ) -> Result<Result<SliceOutcome, PlatformError>, JobStopReason> {
        let timeout = slice.action.map_or(Duration::ZERO, |_| NODE_TIMEOUT);
        let node = self.job.nodes[node_index].node.clone();
        let (mut last_response, mut stop_noticed_at) = (Instant::now(), None);
        loop {
            match self.jobs.request_slice(&node, slice, &self.options).await {
                Ok(Some(outcome)) => return Ok(Ok(outcome)),
                Ok(None) => last_response = Instant::now(),
                Err(error) if !is_transient(&error) || last_response.elapsed() >= timeout => {
                    return Ok(Err(error));
                }
                Err(error) => {
                    tracing::debug!(node, %error, "retrying job slice");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
            self.save_if_due().await;
            if let Err(reason) = self.check_stop() {
                let noticed_at = *stop_noticed_at.get_or_insert_with(Instant::now);
                if noticed_at.elapsed() >= GRACE {
                    self.notes.push(format!(
                        "the work in progress on node `{node}` when the job ended is not counted"
                    ));
                    return Err(reason);
                }
            }
        }
    }

    fn check_stop(&self) -> Result<(), JobStopReason> {
        if self.jobs.context.tasks.cancelled().is_cancelled() {
            Err(JobStopReason::Interrupted)
        } else if self.cancel.is_cancelled() {
            Err(JobStopReason::Cancelled)
        } else {
            Ok(())
        }
    }

    /// Returns the maximum size of the next slice.
    fn slice_limit(&self, action: Option<JobAction>) -> u64 {
        match (action, self.job.rate_per_second) {
            (None, _) => u64::MAX,
            (Some(_), None) => SLICE_LEN_MAX,
            (Some(_), Some(rate)) => (u64::from(rate) / SLICES_PER_SECOND).clamp(1, SLICE_LEN_MAX),
        }
    }

    fn add_outcome(
        &mut self,
        node_index: usize,
        action: Option<JobAction>,
        outcome: &SliceOutcome,
    ) {
        let job = &mut self.job;
        let progress = &mut job.nodes[node_index];
        progress.answered = true;
        if action.is_some() {
            progress.changed += outcome.changed;
            job.changed += outcome.changed;
            job.failed += outcome.failed;
            return;
        }
        progress.matched += outcome.matched;
        job.matched += outcome.matched;
        job.skipped += outcome.skipped;
        for (sink, count) in &outcome.sinks {
            match job
                .sinks
                .iter_mut()
                .find(|sink_count| sink_count.sink == *sink)
            {
                Some(sink_count) => sink_count.count += count,
                None => job.sinks.push(JobSinkCount {
                    sink: sink.clone(),
                    count: *count,
                }),
            }
        }
    }

    fn give_up(&mut self, node_index: usize, action: Option<JobAction>, error: &PlatformError) {
        let progress = &self.job.nodes[node_index];
        let remaining = progress.matched.saturating_sub(progress.changed);
        self.notes.push(match action {
            Some(_) => format!(
                "{error}; {remaining} dead letters remain on node `{}`",
                progress.node
            ),
            None => format!(
                "{error}; the dead letters on node `{}` could not be counted",
                progress.node
            ),
        });
        // A node that is down from the start is reported, but fails the job only if it was
        // requested by name.
        self.gave_up |= action.is_some() || self.job.which.node.is_some() || !is_transient(error);
    }

    /// Waits until the rate limit allows further changes.
    async fn throttle(&mut self, changed: u64) -> Result<(), JobStopReason> {
        let Some(rate) = self.job.rate_per_second else {
            return Ok(());
        };
        let interval = Duration::from_secs(1).mul_f64(changed as f64 / f64::from(rate.max(1)));
        self.next_change_at = self.next_change_at.max(Instant::now()) + interval;
        let stopped = self.jobs.context.tasks.cancelled();
        tokio::select! {
            () = tokio::time::sleep_until(self.next_change_at) => {}
            () = self.cancel.cancelled() => {}
            () = stopped.cancelled() => {}
        }
        self.check_stop()
    }

    async fn save_if_due(&mut self) {
        if self.last_saved.elapsed() >= SAVE_INTERVAL {
            self.save(None).await;
        }
    }

    /// Saves the job's progress, and returns whether the write succeeded.
    async fn save(&mut self, entry: Option<AuditEntryDraft>) -> bool {
        self.last_saved = Instant::now();
        self.job.message = (!self.notes.is_empty()).then(|| self.notes.join("; "));
        let record = self.job.record();
        let saved = self
            .jobs
            .context
            .registry()
            .save_job(&record.id, &record, entry);
        match tokio::time::timeout(SAVE_TIMEOUT, saved).await {
            Ok(Ok(_)) => true,
            Ok(Err(error)) => {
                tracing::debug!(job = record.id, %error, "cannot save job progress");
                false
            }
            Err(_) => false,
        }
    }
}

/// Returns whether an error may be transient.
fn is_transient(error: &PlatformError) -> bool {
    matches!(
        error.kind,
        PlatformErrorKind::Unavailable | PlatformErrorKind::Unknown
    )
}
