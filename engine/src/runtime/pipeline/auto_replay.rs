//! Automatic replay of dead letters: at workflow start, after an outage, and once earlier dead
//! letters with the same key are resolved.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ErrorKind, ErrorPolicy};
use hermod_wal::AppendError;
use tokio::time::Instant;

use super::Workflow;
use crate::{
    dead_letter::{
        APPROVAL, DeadLetter, DeadLetterError, DeadLetterQueue, DeadLetterState, OVERTAKEN,
        QUARANTINED, QUARANTINED_REPLAY,
        coordinator::RecoveredSinks,
        replay_tally::{ReplayTally, ReplayTrigger},
        sink_sync::DeadLetterSinkSync,
    },
    plan::ExecutionPlan,
    primitives::{backoff::Backoff, stop::StopReason},
    storage::log::LogError,
};

/// Number of dead letters to read, or replay in one write, at a time.
const CHUNK: usize = 256;

/// Interval between checks for dead letters that are no longer blocked.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long ingestion waits for a startup replay that is itself waiting for previous owners.
const INGEST_DELAY_MAX: Duration = Duration::from_millis(500);

/// Backoff between probes of a sink whose retries were exhausted.
const PROBE_INTERVAL_MIN: Duration = Duration::from_secs(1);
const PROBE_INTERVAL_MAX: Duration = Duration::from_mins(1);

/// Minimum interval before the end of an outage also replays dead letters that a sink rejected.
const REJECTED_RETRY_INTERVAL: Duration = Duration::from_mins(1);

/// The workflow component that replays dead letters automatically.
pub(crate) struct AutoReplayer {
    workflow: Workflow,
    dead_letters: DeadLetterQueue,
    dead_letter_sink: Option<Arc<DeadLetterSinkSync>>,
    tally: Arc<ReplayTally>,
}

impl AutoReplayer {
    /// Returns `None` unless automatic replay is enabled for the workflow.
    pub(crate) fn new(
        workflow: Workflow,
        dead_letter_sink: Option<Arc<DeadLetterSinkSync>>,
        tally: Arc<ReplayTally>,
    ) -> Option<Self> {
        let dead_letters = workflow.dead_letters()?;
        workflow.replay_coordinator().needs_index().then_some(Self {
            workflow,
            dead_letters,
            dead_letter_sink,
            tally,
        })
    }

    fn plan(&self) -> &ExecutionPlan {
        self.workflow.execution_plan()
    }

    /// Runs until the future is dropped.
    pub(crate) async fn run(self) -> Result<(), StopReason> {
        let coordinator = self.workflow.replay_coordinator();
        if !coordinator.is_enabled() {
            // A drain that the workflow did not wait for shares its key queues, if it runs on this node.
            if !self.dead_letters.key_queues().is_started() {
                self.start_key_queues();
                self.index_keys().await?;
            }
            coordinator.mark_indexed();
            return Ok(());
        }
        self.wait_for_previous_owners().await;
        self.start_key_queues();
        let is_prioritized = self.plan().options.prioritizes_dead_letters;
        if let Some(dead_letter_sink) = self.dead_letter_sink.as_ref().filter(|_| is_prioritized) {
            dead_letter_sink.take_over().await?;
        }
        let end = self.index_keys().await?;
        coordinator.mark_indexed();
        self.replay_inherited(end, ReplayTrigger::Startup).await?;
        coordinator.mark_startup_replayed();
        let mut rejected_retried_at = Instant::now();
        let mut backoff = Backoff::new(PROBE_INTERVAL_MIN, PROBE_INTERVAL_MAX);
        let mut probe_at = Instant::now() + backoff.next_delay();
        loop {
            tokio::select! {
                () = coordinator.wait_for_recovery() => {
                    let include_rejected = is_prioritized && rejected_retried_at.elapsed() >= REJECTED_RETRY_INTERVAL;
                    if include_rejected {
                        rejected_retried_at = Instant::now();
                    }
                    self.replay_after_outage(include_rejected).await?;
                }
                () = coordinator.wait_for_adoption() => {
                    let (_, end) = self.dead_letters.bounds();
                    self.replay_inherited(end, ReplayTrigger::Handover).await?;
                }
                () = tokio::time::sleep(POLL_INTERVAL) => self.replay_unblocked().await?,
            }
            if coordinator.exhausted_sinks().is_empty() {
                backoff.reset();
                probe_at = Instant::now() + backoff.next_delay();
            } else if Instant::now() >= probe_at {
                self.probe_sinks().await;
                probe_at = Instant::now() + backoff.next_delay();
            }
        }
    }

    /// I4: until the older backlogs are delivered, their drains need the dead letters and the key
    /// queues, and a replay into this run's buffer would follow their newer messages.
    async fn wait_for_previous_owners(&self) {
        let (coordinator, progress) =
            (self.workflow.replay_coordinator(), self.workflow.progress());
        let unblocked = tokio::time::timeout(INGEST_DELAY_MAX, progress.wait_until_unblocked());
        if unblocked.await.is_err() {
            coordinator.mark_startup_replayed();
            progress.wait_until_unblocked().await;
        }
    }

    fn start_key_queues(&self) {
        let sinks = self.plan().sinks.iter();
        let orders = sinks.map(|sink| (sink.id.clone(), self.plan().ordering_key(sink)));
        let run = (self.workflow.scope().clone(), self.workflow.epoch());
        self.dead_letters.key_queues().start(run, orders);
    }

    /// Adds the open dead letters to the key queues, and returns the sequence number after them.
    async fn index_keys(&self) -> Result<u64, StopReason> {
        let (mut from, end) = self.dead_letters.bounds();
        while let Some(dead_letters) = self.next_replayable(&mut from, end)? {
            self.dead_letters.key_queues().load(&dead_letters);
            tokio::task::yield_now().await;
        }
        let (queue, scope) = (self.dead_letters.clone(), self.workflow.scope().clone());
        let indexed = tokio::task::spawn_blocking(move || queue.index_pending_replays(&scope));
        let indexed = indexed
            .await
            .map_err(|error| StopReason::failed(error.to_string()))?;
        indexed.map_err(|error| StopReason::failed(error.to_string()))?;
        Ok(end)
    }

    /// Replays the dead letters below `end` that an earlier run or owner has left.
    async fn replay_inherited(&self, end: u64, trigger: ReplayTrigger) -> Result<(), StopReason> {
        let is_prioritized = self.plan().options.prioritizes_dead_letters;
        // An outage may have ended while the workflow was not running.
        let count = self.replay_matching(end, trigger, |dead_letter| {
            is_prioritized || is_caused_by_outage(dead_letter)
        });
        let count = count.await?;
        if is_prioritized || count > 0 {
            tracing::info!(workflow = %self.plan().id, count, "replayed dead letters ahead of new messages");
        }
        Ok(())
    }

    /// Replays the dead letters of recovered sinks: those caused by the outage and, if requested,
    /// also those that the sink rejected.
    async fn replay_after_outage(&self, include_rejected: bool) -> Result<(), StopReason> {
        let RecoveredSinks {
            sinks,
            has_dead_letters,
        } = self.workflow.replay_coordinator().take_recovered();
        if !include_rejected && !has_dead_letters {
            return Ok(());
        }
        let (_, end) = self.dead_letters.bounds();
        let count = self.replay_matching(end, ReplayTrigger::SinkRecovery, |dead_letter| {
            let has_recovered = dead_letter.sinks.iter().any(|sink| sinks.contains(sink));
            has_recovered && (include_rejected || is_caused_by_outage(dead_letter))
        });
        let count = count.await?;
        if count > 0 {
            tracing::info!(name: "outage ended", workflow = %self.plan().id, count, "outage ended; replayed its dead letters");
        }
        Ok(())
    }

    /// Probes sinks whose retries were exhausted. If all new messages are blocked behind dead
    /// letters, no write would reveal that a sink has recovered.
    async fn probe_sinks(&self) {
        let coordinator = self.workflow.replay_coordinator();
        let unreachable = coordinator.exhausted_sinks();
        for sink in self
            .plan()
            .sinks
            .iter()
            .filter(|sink| unreachable.contains(&sink.id))
        {
            let result = tokio::time::timeout(PROBE_INTERVAL_MAX, sink.factory.probe()).await;
            if matches!(result, Ok(Ok(()))) {
                coordinator.record_recovered(&sink.id);
            }
        }
    }

    /// Replays dead letters that were blocked behind others with the same key.
    async fn replay_unblocked(&self) -> Result<(), StopReason> {
        if self.dead_letters.key_queues().is_idle() {
            return Ok(());
        }
        let progress = self.workflow.progress();
        let released = self.dead_letters.key_queues().release(|id, seq| {
            let index = self.plan().sinks.iter().position(|sink| *sink.id == *id);
            index.and_then(|index| progress.has_finished(index, seq)) == Some(true)
        });
        for seqs in released.chunks(CHUNK) {
            self.replay(seqs.to_vec()).await?;
        }
        Ok(())
    }

    /// Replays the matching open dead letters below `end` and returns their count. Those that fail
    /// again are appended after `end`.
    async fn replay_matching(
        &self,
        end: u64,
        trigger: ReplayTrigger,
        filter: impl Fn(&DeadLetter) -> bool,
    ) -> Result<u64, StopReason> {
        let (mut from, _) = self.dead_letters.bounds();
        let mut count = 0;
        while let Some(mut dead_letters) = self.next_replayable(&mut from, end)? {
            dead_letters.retain(&filter);
            dead_letters.sort_by_key(|dead_letter| (dead_letter.first_ms(), dead_letter.seq));
            let seqs = dead_letters
                .iter()
                .map(|dead_letter| dead_letter.seq)
                .collect();
            let replayed = self.replay(seqs).await?;
            self.tally.add(&self.plan().id, trigger, replayed);
            count += replayed;
        }
        Ok(count)
    }

    /// Returns the next replayable open dead letters in `from..end` that still have a sink, or
    /// `None` at the end.
    fn next_replayable(
        &self,
        from: &mut u64,
        end: u64,
    ) -> Result<Option<Vec<DeadLetter>>, StopReason> {
        let has_sink = |dead_letter: &DeadLetter| {
            let mut sinks = self.plan().sinks.iter();
            sinks.any(|sink| dead_letter.sinks.contains(&sink.id))
        };
        while *from < end {
            let mut dead_letters = match self.dead_letters.list(*from, CHUNK) {
                Ok(dead_letters) => dead_letters,
                Err(DeadLetterError::Damaged { seq, reason }) => {
                    tracing::error!(workflow = %self.plan().id, seq, reason, "cannot read a dead letter");
                    *from = seq.max(*from) + 1;
                    continue;
                }
                Err(error) => return Err(StopReason::failed(error.to_string())),
            };
            let Some(last) = dead_letters.last() else {
                break;
            };
            *from = last.seq + 1;
            dead_letters.retain(|dead_letter| {
                let is_open = dead_letter.seq < end && dead_letter.state == DeadLetterState::Open;
                // I13: a quarantined message would crash the process again.
                let is_manual_only = [APPROVAL, OVERTAKEN, QUARANTINED, QUARANTINED_REPLAY]
                    .contains(&&*dead_letter.kind);
                is_open && !is_manual_only && !dead_letter.is_lost() && has_sink(dead_letter)
            });
            if !dead_letters.is_empty() {
                return Ok(Some(dead_letters));
            }
        }
        Ok(None)
    }

    /// Replays dead letters, splitting them if they do not fit into one write.
    async fn replay(&self, seqs: Vec<u64>) -> Result<u64, StopReason> {
        let (mut count, mut batches) = (0, vec![seqs]);
        while let Some(mut batch) = batches.pop() {
            match self.replay_batch(&mut batch).await? {
                Some(replayed) => count += replayed,
                None if batch.len() > 1 => {
                    let second_half = batch.split_off(batch.len() / 2);
                    batches.push(second_half);
                    batches.push(batch);
                }
                None => tracing::error!(
                    workflow = %self.plan().id, letters = ?batch,
                    "a dead letter is too large to replay; edit or discard it"
                ),
            }
        }
        Ok(count)
    }

    /// Replays dead letters in one write, skipping any that users have closed in the meantime, and
    /// waits while the log is full (I8). Returns `None` if they do not fit into one write.
    async fn replay_batch(&self, seqs: &mut Vec<u64>) -> Result<Option<u64>, StopReason> {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
        while !seqs.is_empty() {
            match self.workflow.replay(seqs).await {
                Ok(count) => return Ok(Some(count)),
                Err(DeadLetterError::Log(LogError::Failed(AppendError::TooLarge { .. }))) => {
                    return Ok(None);
                }
                Err(
                    DeadLetterError::Closed { seq }
                    | DeadLetterError::Missing { seq, .. }
                    | DeadLetterError::Lost { seq }
                    | DeadLetterError::NoSink { seq, .. }
                    | DeadLetterError::Damaged { seq, .. },
                ) => seqs.retain(|other| *other != seq),
                Err(DeadLetterError::Log(LogError::Full(error))) => {
                    tracing::warn!(workflow = %self.plan().id, %error, "the log is full; waiting to replay dead letters");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                Err(DeadLetterError::NeedsRunning { .. }) => break,
                Err(error @ DeadLetterError::Log(_)) => {
                    return Err(StopReason::failed(error.to_string()));
                }
            }
        }
        Ok(Some(0))
    }
}

/// Returns whether a dead letter was caused only by an unreachable sink.
fn is_caused_by_outage(dead_letter: &DeadLetter) -> bool {
    let mut outage_kinds = ErrorKind::ALL
        .iter()
        .filter(|kind| kind.policy() == ErrorPolicy::Pause);
    outage_kinds.any(|kind| *dead_letter.kind == *kind.name())
}
