//! Tracks which workflows have completed, and which of those need a follow-up run.
//!
//! A user can replay or discard dead letters after their workflow has completed. A follow-up run
//! delivers the replays and reports a current status, without opening the source.

use std::collections::{HashMap, HashSet};

use hermod_api::platform::WorkflowState;
use hermod_engine::DeadLetterQueue;
use hermod_storage::{Revision, StoreObject};
use serde::Deserialize;

use super::report::InactiveStatus;

/// What a workflow still has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RunKind {
    /// It reads its source.
    Regular,
    /// It has completed, but its dead letters have changed since.
    FollowUp,
}

/// The parts of a status that describe the end of a run.
#[derive(Clone, Copy, Deserialize)]
struct RunEnd {
    state: WorkflowState,
    revision: u64,
    dead_letters: Option<u64>,
    /// Whether an earlier run has completed, whatever the state of this one.
    #[serde(default)]
    follow_up: bool,
}

/// A follow-up run on this node.
struct FollowUp {
    revision: Revision,
    /// The end of the replays that it was started for.
    replays_end: Option<u64>,
    is_done: bool,
}

#[derive(Default)]
pub(super) struct CompletionTracker {
    /// By workflow: the revision of its stored status, and how it completed, if it has.
    reported: HashMap<String, (Revision, Option<RunEnd>)>,
    /// Runs that completed on this node, which the store may not reflect yet.
    local: HashMap<String, RunEnd>,
    follow_ups: HashMap<String, FollowUp>,
}

impl CompletionTracker {
    /// Forgets all other workflows.
    pub(super) fn retain(&mut self, ids: &HashSet<&str>) {
        self.reported.retain(|id, _| ids.contains(id.as_str()));
        self.local.retain(|id, _| ids.contains(id.as_str()));
        self.follow_ups.retain(|id, _| ids.contains(id.as_str()));
    }

    /// Notes a status that any node has stored.
    pub(super) fn record_status(&mut self, status: &StoreObject) {
        let cached = self.reported.get(&*status.key.id);
        if cached.is_some_and(|(revision, _)| *revision == status.version) {
            return;
        }

        let end = serde_json::from_slice::<RunEnd>(&status.document)
            .inspect_err(|error| {
                tracing::error!(key = %status.key, %error, "skipping corrupt object in the metadata store");
            })
            .ok()
            .filter(|end| end.state == WorkflowState::Completed || end.follow_up);
        self.reported
            .insert(status.key.id.to_string(), (status.version, end));
    }

    pub(super) fn has_status(&self, id: &str) -> bool {
        self.reported.contains_key(id)
    }

    /// Notes how a run on this node ended.
    pub(super) fn record_end(&mut self, id: &str, status: &InactiveStatus) {
        if status.state != WorkflowState::Completed {
            return;
        }

        let end = RunEnd {
            state: status.state,
            revision: status.revision.revision.0,
            dead_letters: status
                .last_status
                .as_ref()
                .and_then(|last| last.dead_letters),
            follow_up: status.revision.kind == RunKind::FollowUp,
        };
        self.local.insert(id.to_owned(), end);
        if let Some(follow_up) = self.follow_ups.get_mut(id) {
            follow_up.is_done = true;
        }
    }

    /// Returns the run that an active workflow needs, if any. `owned_queue` returns its dead letters
    /// if this node has its current buffer.
    pub(super) fn next_run(
        &mut self,
        id: &str,
        revision: Revision,
        owned_queue: impl FnOnce() -> Option<DeadLetterQueue>,
    ) -> Option<RunKind> {
        let Some(end) = self.completed(id, revision) else {
            return Some(RunKind::Regular);
        };
        let queue = owned_queue()?;
        let previous = self
            .follow_ups
            .get(id)
            .filter(|run| run.revision == revision);
        if previous.is_some_and(|run| !run.is_done) {
            return Some(RunKind::FollowUp);
        }

        let replays_end = queue.pending_replays_end();
        let has_new_replays =
            replays_end.is_some() && replays_end != previous.and_then(|run| run.replays_end);
        let is_count_stale = end.dead_letters.is_some_and(|count| count != queue.count());
        let was_interrupted = end.state != WorkflowState::Completed;
        if !has_new_replays && !is_count_stale && !was_interrupted {
            return None;
        }

        let follow_up = FollowUp {
            revision,
            replays_end,
            is_done: false,
        };
        self.follow_ups.insert(id.to_owned(), follow_up);
        Some(RunKind::FollowUp)
    }

    fn completed(&self, id: &str, revision: Revision) -> Option<RunEnd> {
        let local = self.local.get(id).copied();
        let reported = self.reported.get(id).and_then(|(_, end)| *end);
        local
            .into_iter()
            .chain(reported)
            .find(|end| end.revision == revision.0)
    }
}
