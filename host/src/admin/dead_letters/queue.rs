//! A workflow's local dead-letter queue and the operations on it.

use std::time::Duration;

use bytes::Bytes;
use hermod_api::platform::{PlatformError, PlatformErrorKind};
use hermod_engine::{
    BufferPlan, DeadLetter, DeadLetterError, DeadLetterQueue, Engine, NewerRowPolicy, Workflow,
    WorkflowRunState,
};
use hermod_wal::Log;

use super::{
    replay_outcome::{RepeatedFailures, ReplayOutcome, ReplayProgress, SETTLE_TIMEOUT},
    scanner::{CHUNK, DeadLetterScanner},
};

/// Maximum message bytes replayed in one write. The log rejects batches larger than a segment.
const CHUNK_BYTES: usize = 512 << 10;

/// Interval for polling whether replayed messages have been processed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// An action to apply to dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterChange {
    /// Replays them into their workflow.
    Replay,
    /// Discards them.
    Discard,
}

/// The dead letters of one workflow, and the workflow itself if it runs on this node.
pub struct WorkflowDeadLetters {
    pub(super) id: String,
    pub(super) dead_letters: DeadLetterQueue,
    running: Option<Workflow>,
    newer_rows: NewerRowPolicy,
}

impl WorkflowDeadLetters {
    /// Opens a workflow's dead letters. Without an engine, nothing else may be using the log.
    pub(super) fn open(log: &Log, engine: Option<&Engine>, id: &str) -> Option<Self> {
        let workflow = engine.and_then(|engine| engine.workflow(id));
        // Use the engine's shared handle, which serializes changes.
        let dead_letters = match engine {
            Some(engine) => engine.dead_letters(id)?,
            None => DeadLetterQueue::open(log, id)?,
        };
        let running = workflow.filter(|workflow| {
            workflow.is_lingering()
                || !matches!(
                    workflow.status().state,
                    WorkflowRunState::Stopped
                        | WorkflowRunState::Completed
                        | WorkflowRunState::Failed
                )
        });
        Some(Self {
            id: id.to_owned(),
            dead_letters,
            running,
            newer_rows: NewerRowPolicy::Keep,
        })
    }

    /// Marks the workflow as owned by another node; see [`DeadLetterQueue::owned_elsewhere`].
    pub(super) fn owned_elsewhere(self) -> Self {
        Self {
            dead_letters: self.dead_letters.elsewhere(),
            ..self
        }
    }

    /// Lets [`Self::change`] overwrite newer rows, if the user has asked for that.
    pub(super) fn overwriting(mut self, overwrite: bool) -> Self {
        if overwrite {
            self.newer_rows = NewerRowPolicy::Overwrite;
        }
        self
    }

    /// Returns whether a replay waits for the sinks to accept the message, because it is only
    /// buffered in memory.
    pub(super) fn waits_for_sinks(&self) -> bool {
        let running = self.running.as_ref();
        running.is_some_and(|workflow| matches!(workflow.plan().buffer, BufferPlan::Ring { .. }))
    }

    /// Waits briefly for replayed messages, and returns what became of them. `end` is the sequence
    /// number after the last dead letter before the replay.
    pub(super) async fn replay_outcome(&self, end: u64) -> Result<ReplayOutcome, PlatformError> {
        let mut outcome = ReplayOutcome {
            progress: self.wait_until_processed().await,
            ..ReplayOutcome::default()
        };

        let mut failures = RepeatedFailures::after(end);
        let mut scanner = DeadLetterScanner::new(&self.dead_letters, end);
        loop {
            let chunk = scanner.read(CHUNK)?;
            if chunk.is_empty() {
                outcome.add_failures(failures);
                return Ok(outcome);
            }
            for dead_letter in chunk {
                let original = dead_letter.replay_of.map(|original| original.seq);
                failures.add(original, &dead_letter.reason);
            }
        }
    }

    /// Waits for the messages that are buffered now, but not for later ones.
    async fn wait_until_processed(&self) -> ReplayProgress {
        let Some(workflow) = &self.running else {
            return ReplayProgress::NotRunning;
        };

        let end = workflow.status().next;
        let processed = async {
            loop {
                let status = workflow.status();
                if status.sinks.iter().all(|sink| sink.next >= end) {
                    return ReplayProgress::Processed;
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let waited = tokio::time::timeout(SETTLE_TIMEOUT, processed).await;
        waited.unwrap_or(ReplayProgress::Pending)
    }

    /// Rejects a replay that would put a dead letter behind newer messages with its key (I4).
    pub(super) fn check_change(&self, change: DeadLetterChange) -> Result<(), PlatformError> {
        let must_wait = self
            .running
            .as_ref()
            .is_some_and(Workflow::replay_must_wait);
        if change == DeadLetterChange::Replay && must_wait {
            let message = format!(
                "workflow `{}` is waiting for the backlogs of its previous owners; it replays its \
                 dead letters once those are delivered",
                self.id
            );
            return Err(PlatformError::new(PlatformErrorKind::Conflict, message));
        }
        Ok(())
    }

    /// Replays one dead letter, optionally with a replacement payload.
    pub(super) async fn replay_one(
        &self,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), DeadLetterError> {
        match (&self.running, payload) {
            (Some(workflow), Some(payload)) => workflow.replay_as(seq, payload).await,
            (Some(workflow), None) => workflow.replay(&[seq]).await,
            (None, Some(payload)) => self.dead_letters.replay_offline_as(seq, payload).await,
            (None, None) => self.dead_letters.replay_offline(&[seq]).await,
        }?;
        Ok(())
    }

    /// Applies a change in writes of bounded size, each dead letter with an optional replacement
    /// payload. Returns how many were changed.
    ///
    /// # Errors
    /// Returns the error of the failed write, and how many were changed before it.
    pub(super) async fn change(
        &self,
        dead_letters: &[(DeadLetter, Option<Bytes>)],
        change: DeadLetterChange,
    ) -> Result<u64, (u64, DeadLetterError)> {
        let mut done = 0;
        let mut rest = dead_letters;
        while !rest.is_empty() {
            let mut bytes = 0;
            let within_limit = rest.iter().take_while(|(dead_letter, payload)| {
                bytes += dead_letter.message.size() + payload.as_ref().map_or(0, Bytes::len);
                bytes <= CHUNK_BYTES
            });
            let (batch, remaining) = rest.split_at(within_limit.count().max(1));
            let entries = batch.iter();
            let entries: Vec<_> = entries
                .map(|(dead_letter, payload)| (dead_letter.seq, payload.clone()))
                .collect();
            let changed = match (change, &self.running) {
                (DeadLetterChange::Discard, _) => {
                    let seqs: Vec<_> = entries.iter().map(|(seq, _)| *seq).collect();
                    self.dead_letters.discard(&seqs).await
                }
                (DeadLetterChange::Replay, Some(workflow)) => {
                    workflow.replay_with_policy(&entries, self.newer_rows).await
                }
                (DeadLetterChange::Replay, None) => {
                    self.dead_letters
                        .replay_offline_with_policy(&entries, self.newer_rows)
                        .await
                }
            };
            done += changed.map_err(|error| (done, error))?;
            rest = remaining;
        }
        Ok(done)
    }
}
