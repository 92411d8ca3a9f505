//! Removes what the engine holds for a deleted workflow.

use hermod_wal::Log;

use super::Engine;
use crate::{
    buffer::{
        former_offsets,
        migration::{self, WorkflowManifest},
        orphaned,
        tombstone::{DataFate, WorkflowDeletion, WorkflowTombstone},
    },
    dead_letter::DeadLetterQueue,
    runtime::{pipeline::Workflow, takeover::StartError},
    storage::{
        epoch, keys,
        log::{DataLog, LogError},
    },
};

/// Stops what still runs of a deleted workflow, and removes its metrics and, if it was discarded, its
/// data in the node's log. Repeating the call is cheap.
///
/// # Errors
/// Fails if the log rejects the removal.
pub async fn apply_deletion(
    engine: &Engine,
    deletion: WorkflowDeletion<'_>,
) -> Result<(), LogError> {
    let workflow = deletion.workflow;
    let mut applied = engine.inner.applied_tombstones.lock().await;
    let previous = applied.get(workflow).copied().unwrap_or_default();
    if deletion.tombstone.fate_after(previous) == DataFate::Keep {
        return Ok(());
    }

    // A later incarnation starts only after this call, so every run is of the deleted one.
    engine.abort_runs(workflow).await;
    if let Some(log) = engine.log() {
        let _guard = engine.lock_dead_letters(workflow).await;
        discard_orphans(&log, deletion).await?;
        if remove_data(&log, workflow, deletion.fate(log.log())).await? {
            engine.forget_removed(workflow);
        }
    }

    engine.metrics().remove_series(workflow);
    applied.insert(workflow.into(), deletion.tombstone);
    Ok(())
}

/// Applies a deletion, and records that whatever the node stores under the ID from now on belongs to
/// a later incarnation.
///
/// # Errors
/// Fails if the log rejects a write.
pub async fn begin_incarnation(
    engine: &Engine,
    deletion: WorkflowDeletion<'_>,
) -> Result<(), LogError> {
    apply_deletion(engine, deletion).await?;

    let _guard = engine.inner.applied_tombstones.lock().await;
    let recorded = engine.preceding_tombstone(deletion.workflow);
    let is_new = deletion.tombstone.fate_after(recorded) != DataFate::Keep;
    let Some(log) = engine.log().filter(|_| is_new) else {
        return Ok(());
    };
    let key = keys::applied_tombstone(deletion.workflow);
    let value = serde_json::to_vec(&deletion.tombstone).unwrap_or_default();
    // I8: a deletion must work on a full disk, which it may be meant to free.
    log.write_reserved(|batch| {
        batch.set(&key, &value);
        former_offsets::forget_all(log.log(), deletion.workflow, batch);
    })
    .await
}

/// Removes a workflow's data from the node's log at an operator's request, except orphaned buffers.
///
/// # Errors
/// Returns [`StartError::Running`] or a log error.
pub async fn discard_workflow_data(engine: &Engine, workflow: &str) -> Result<(), StartError> {
    let log = engine.log().ok_or(StartError::NoLog)?;
    let _guard = engine.lock_dead_letters(workflow).await;
    engine.ensure_not_running(workflow)?;
    remove_data(&log, workflow, DataFate::Discard).await?;
    engine.forget_removed(workflow);
    Ok(())
}

impl Engine {
    /// Returns the deletions that precede the incarnation that this node works for.
    pub(super) fn preceding_tombstone(&self, workflow: &str) -> WorkflowTombstone {
        self.log()
            .and_then(|log| WorkflowTombstone::applied(log.log(), workflow))
            .unwrap_or_default()
    }

    /// Removes what an earlier incarnation has left in the remote buffer of a starting workflow.
    pub(super) async fn clear_remote_buffer(
        &self,
        log: &DataLog,
        workflow: &str,
    ) -> Result<(), LogError> {
        let fate = match epoch::latest(log.log(), workflow) {
            0 => DataFate::Keep,
            epoch => self.preceding_tombstone(workflow).fate_at(epoch),
        };
        remove_data(log, workflow, fate).await.map(drop)
    }

    /// Drops what the engine keeps outside the log for a workflow whose data is gone.
    fn forget_removed(&self, workflow: &str) {
        self.inner.dead_letter_queues.remove(workflow);
        if let Some(intents) = &self.inner.resources.intents {
            intents.remove_unused(workflow);
        }
    }

    /// Aborts a workflow and the drains of its orphaned buffers.
    async fn abort_runs(&self, workflow: &str) {
        let runs: Vec<_> = self
            .running()
            .values()
            .filter(|shared| *shared.plan.id == *workflow)
            .map(|shared| Workflow::new(shared.clone()))
            .collect();
        for run in runs {
            run.abort();
            run.ended().await;
        }
    }
}

async fn discard_orphans(log: &DataLog, deletion: WorkflowDeletion<'_>) -> Result<(), LogError> {
    for buffer in orphaned::backlogs(log.log()) {
        if deletion.discards_orphan(log.log(), &buffer) {
            log.write_reserved(|batch| {
                orphaned::remove_buffer(log.log(), &buffer.scope, batch);
            })
            .await?;
            tracing::info!(
                workflow = buffer.workflow,
                messages = buffer.messages(),
                "discarded an orphaned backlog of a deleted workflow"
            );
        }
    }
    Ok(())
}

/// Removes a workflow's data in one write if that is its fate. Returns whether it is gone.
async fn remove_data(log: &DataLog, workflow: &str, fate: DataFate) -> Result<bool, LogError> {
    if fate == DataFate::Keep {
        return Ok(false);
    }
    if WorkflowManifest::read(log.log(), workflow).is_empty() {
        return Ok(true);
    }

    let messages = orphaned::undelivered(log.log(), workflow);
    let dead_letters = open_dead_letters(log.log(), workflow);
    if fate == DataFate::LeaveToSuccessor {
        if messages + dead_letters > 0 {
            tracing::warn!(
                workflow,
                messages,
                dead_letters,
                "keeping the data of a workflow that was deleted without `discard=true`; create the \
             workflow again to deliver it, or see `hermod backlog list`"
            );
        }
        return Ok(false);
    }

    log.write_reserved(|batch| {
        migration::remove_workflow(log.log(), workflow, batch);
    })
    .await?;
    tracing::info!(
        workflow,
        messages,
        dead_letters,
        "removed the data of a deleted workflow"
    );
    Ok(true)
}

fn open_dead_letters(log: &Log, workflow: &str) -> u64 {
    DeadLetterQueue::open(log, workflow).map_or(0, |queue| queue.count())
}
