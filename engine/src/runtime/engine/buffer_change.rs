//! Keeps a workflow from starting with another buffer while its previous one holds data (I3).

use hermod_wal::Log;

use super::Engine;
use crate::{
    buffer::{
        orphaned,
        remote::{RemoteBufferLog, record::RemoteBufferRecord},
    },
    dead_letter::DeadLetterQueue,
    plan::ExecutionPlan,
    runtime::{
        takeover::StartError,
        transition::{BacklogState, Transition},
    },
    storage::keys,
};

impl Engine {
    /// Fails if a remote buffer would take the place of a file buffer that has a backlog.
    pub(super) fn ensure_local_buffer_drained(
        &self,
        node_log: &Log,
        plan: &ExecutionPlan,
    ) -> Result<(), StartError> {
        let state = BacklogState::read(node_log, &plan.id)?;
        let transition = Transition::plan(&state, plan, &self.orders_for(&plan.id));
        transition.ensure_possible(&plan.id, &plan.id)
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
                "is in the workflow's previous remote buffer, on sink `{sink}`, which {contents}. \
                 Restore the previous `buffer` and that sink's address until the messages are \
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
