//! Compacts the dead-letter queues of all workflows in the background, whether they run or not.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{Arc, Once, Weak},
    time::Duration,
};

use hermod_wal::Log;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Engine, EngineInner};
use crate::primitives::gates::GatedFormat;
use crate::{
    dead_letter::{DeadLetterError, DeadLetterQueue},
    primitives::{panics, tasks::TaskGroup},
    storage::keys,
};

/// The pause between two rounds over all queues.
const INTERVAL: Duration = Duration::from_secs(1);

/// How long one queue is compacted in a round, so that a large one does not delay the others.
const TURN: Duration = Duration::from_millis(500);

/// How long a queue is left alone after a failure.
const FAILURE_BACKOFF: Duration = Duration::from_secs(30);

/// An engine's compaction task, which ends after the engine is dropped.
pub(super) struct DeadLetterCompactor {
    started: Once,
    tasks: TaskGroup,
}

impl DeadLetterCompactor {
    pub(super) fn new() -> Self {
        Self {
            started: Once::new(),
            tasks: TaskGroup::new(),
        }
    }
}

impl Engine {
    /// Starts the task, unless it is already running.
    pub(super) fn start_dead_letter_compaction(&self) {
        let compactor = &self.inner.compactor;
        compactor.started.call_once(|| {
            compactor
                .tasks
                .spawn("dead-letter compaction", run(Arc::downgrade(&self.inner)));
        });
    }

    pub(super) fn may_compact_dead_letters(&self) -> bool {
        self.inner
            .resources
            .gates
            .is_open(GatedFormat::KeptDeadLetters)
    }

    /// Returns the shared handles, whose locks keep replays and discards out of a compaction step.
    fn queues_to_compact(&self) -> Vec<(String, DeadLetterQueue)> {
        let mut queues = Vec::new();
        if !self.may_compact_dead_letters() {
            return queues;
        }

        for id in self.inner.options.log.iter().flat_map(workflows_to_compact) {
            queues.extend(self.local_dead_letters(&id).map(|queue| (id, queue)));
        }
        for cluster_log in self.cluster_logs() {
            // A queue that is still being imported is incomplete.
            for id in workflows_to_compact(cluster_log.log()) {
                if cluster_log.holds(&id) {
                    queues.extend(cluster_log.dead_letters(&id).map(|queue| (id, queue)));
                }
            }
        }
        queues
    }
}

/// Returns the workflows of which a log stores dead letters, whether open or closed.
pub(super) fn workflows_with_dead_letters(log: &Log) -> BTreeSet<String> {
    log.streams()
        .iter()
        .filter(|stream| stream.first < stream.next)
        .filter_map(|stream| keys::dead_letter_owner(&stream.name).map(str::to_owned))
        .collect()
}

fn workflows_to_compact(log: &Log) -> BTreeSet<String> {
    let mut workflows = workflows_with_dead_letters(log);
    workflows
        .retain(|id| DeadLetterQueue::open(log, id).is_some_and(|queue| queue.needs_compaction()));
    workflows
}

async fn run(engine: Weak<EngineInner>) {
    while let Err(panic) = panics::catch_async(Box::pin(compact_in_rounds(&engine))).await {
        tracing::error!("restarting the compaction of dead letters, which {panic}");
        sleep(FAILURE_BACKOFF).await;
    }
}

async fn compact_in_rounds(engine: &Weak<EngineInner>) {
    let mut failed_at = HashMap::<String, Instant>::new();
    loop {
        sleep(INTERVAL).await;
        let Some(inner) = engine.upgrade() else {
            return;
        };
        let queues = Engine { inner }.queues_to_compact();

        failed_at.retain(|_, time| time.elapsed() < FAILURE_BACKOFF);
        for (workflow, queue) in queues {
            if !failed_at.contains_key(&workflow)
                && let Err(error) = take_turn(&queue).await
            {
                tracing::warn!(workflow, %error, "cannot free the space of closed dead letters; will retry");
                failed_at.insert(workflow, Instant::now());
            }
        }
    }
}

async fn take_turn(queue: &DeadLetterQueue) -> Result<(), DeadLetterError> {
    let deadline = Instant::now() + TURN;
    while queue.compact_step().await? && Instant::now() < deadline {
        // Steps bypass backpressure, so let the log reclaim what they have trimmed.
        if timeout_at(deadline, queue.wait_for_log_capacity())
            .await
            .is_err()
        {
            break;
        }
    }
    Ok(())
}
