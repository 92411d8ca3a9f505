//! Keeps a workflow from starting with another buffer while its previous one holds data (I3).

use hermod_wal::Log;

use super::Engine;
use crate::{
    buffer::{
        orphaned,
        ownership::WorkflowOwnership,
        remote::{RemoteBufferLog, record::RemoteBufferRecord},
    },
    dead_letter::DeadLetterQueue,
    plan::{BufferPlan, ExecutionPlan},
    runtime::takeover::StartError,
    storage::{cursor::StoredCursor, keys},
};

impl Engine {
    /// Fails if a ring would take the place of a file buffer that has a backlog.
    pub(super) fn ensure_ring_hides_nothing(
        &self,
        plan: &ExecutionPlan,
        ownership: Option<&WorkflowOwnership>,
    ) -> Result<(), StartError> {
        let (BufferPlan::Ring { .. }, Some(log)) = (&plan.buffer, &self.inner.options.log) else {
            return Ok(());
        };
        // A fenced backlog is orphaned and drained.
        let is_fenced = ownership
            .is_some_and(|owner| orphaned::is_fenced(log, &plan.id, &owner.store, owner.since));
        let backlog = orphaned::backlog(log, &plan.id);
        let Some(backlog) = backlog.filter(|backlog| backlog.messages() > 0 && !is_fenced) else {
            return Ok(());
        };
        let reason = format!(
            "has {} undelivered messages; run the workflow with `buffer: {{ type: file }}` until \
             they are delivered",
            backlog.messages()
        );
        if has_cursor_of_epoch(log, &backlog) {
            let name = keys::buffer(&plan.id);
            return Err(StartError::Corrupt { name, reason });
        }
        // An earlier release has already run it with the ring, so it must keep starting.
        tracing::warn!(workflow = %plan.id, "the workflow's previous file buffer {reason}");
        Ok(())
    }

    /// Fails if the workflow has data in a remote buffer other than `current`. Without a metadata
    /// store, the record of that buffer is in the node's log.
    pub(super) fn ensure_remote_buffer_drained(
        &self,
        workflow: &str,
        previous: Option<&RemoteBufferRecord>,
        current: Option<&RemoteBufferLog>,
        has_store: bool,
    ) -> Result<(), StartError> {
        let options = &self.inner.options;
        let node_log = options.log.as_ref().filter(|_| !has_store);
        let local = node_log.and_then(|log| RemoteBufferRecord::read(log, workflow));
        let Some(previous) = previous.or(local.as_ref()) else {
            return Ok(());
        };
        let current = current.and_then(|buffer| orphaned::stream_of(buffer.log.log(), workflow));
        if previous.is_empty() || current.is_some_and(|(stream, _)| stream == previous.stream) {
            return Ok(());
        }
        let (sink, contents) = (&previous.sink, previous.contents());
        if options.drop_removed_sinks.iter().any(|id| **id == **sink) {
            tracing::warn!(workflow, sink, "abandoning a remote buffer that {contents}");
            return Ok(());
        }
        let abandon = if has_store {
            "declare its backlog lost".to_owned()
        } else {
            format!("start with `--drop-removed-sinks {sink}`")
        };
        Err(StartError::Corrupt {
            name: previous.stream.clone(),
            reason: format!(
                "is in the workflow's previous remote buffer, on sink `{sink}`, which {contents}; \
                 restore the previous `buffer` and that sink's address until the messages are \
                 delivered and the dead letters are replayed or discarded, or {abandon} to \
                 abandon them"
            ),
        })
    }

    /// Moves a workflow's open dead letters from the node's log to its remote buffer, which would
    /// otherwise hide them.
    pub(super) async fn move_dead_letters(
        &self,
        plan: &ExecutionPlan,
        remote_buffer: &RemoteBufferLog,
    ) -> Result<(), StartError> {
        self.inner.dead_letter_queues.remove(&plan.id);
        let local = self.local_dead_letters(&plan.id);
        let Some(local) = local.filter(|local| local.count() > 0) else {
            return Ok(());
        };
        let remote = DeadLetterQueue::create(&remote_buffer.log, &plan.id)?;
        let moved = remote.absorb(&local).await;
        moved.map_err(|error| StartError::Corrupt {
            name: keys::dead_letter_stream(&plan.id),
            reason: format!("cannot be moved to the remote buffer: {error}"),
        })
    }
}

/// Returns whether the workflow's last run used this buffer.
fn has_cursor_of_epoch(log: &Log, backlog: &orphaned::BufferBacklog) -> bool {
    let cursors = log.registers(&keys::cursors(&backlog.scope)).into_iter();
    let mut cursors = cursors.filter_map(|(_, bytes)| StoredCursor::from_bytes(&bytes));
    cursors.any(|cursor| *cursor.stream == *backlog.stream && cursor.epoch == backlog.epoch)
}
