//! Marks the targets of a workflow if a former owner is removed before it has finished with its buffer (I17).
//!
//! Only that node knew its last commits, and what it had yet to deliver. It has either crashed, or handed the
//! workflow over with a backlog.

use hermod_model::operations::{HealingObstacle, TargetLoss, TargetLossState};

use super::{
    SaveUrgency, TableTracker,
    losses::{AwaitedOwner, NodeFate, now_ms},
    state::TrackerState,
};

/// I9: beyond this many missing nodes, the oldest counts as removed.
const AWAITED_OWNERS_MAX: usize = 64;

const REMOVED_REASON: &str =
    "a former node of the workflow has not delivered the changes in its buffer";

impl TableTracker {
    /// Returns the nodes that have yet to finish with a former buffer.
    pub(crate) fn awaited_owners(&self) -> Vec<AwaitedOwner> {
        self.state.lock().awaited_owners.clone()
    }

    /// Stops waiting for one of them, unless it is still missing.
    pub(crate) fn record_fate(&self, owner: &AwaitedOwner, fate: NodeFate) {
        let mut state = self.state.lock();
        match fate {
            NodeFate::Missing => return,
            NodeFate::Finished => {}
            // A renamed sink is known only once it has connected.
            NodeFate::Removed if !state.watches_targets() => return,
            NodeFate::Removed => state.mark_removed_owner(),
        }
        state.awaited_owners.retain(|other| other != owner);
        state.touch(SaveUrgency::Now);
    }
}

impl TrackerState {
    /// Awaits the node of the previous run, if that has left messages in another buffer, or may have.
    pub(super) fn await_previous_owner(&mut self, was_watching: bool) {
        let has_crashed = self.may_strand_changes;
        // The copies of tables are doubted from a crash on.
        let is_awaited = self.has_backlog || (has_crashed && !self.is_listed);
        let previous = self.node.zip(self.former_stream.clone());
        let Some((node, stream)) = previous.filter(|_| was_watching && is_awaited) else {
            return;
        };

        self.awaited_owners.push(AwaitedOwner {
            node,
            stream,
            has_crashed,
            noticed_ms: now_ms(),
        });
        self.touch(SaveUrgency::Now);
        if self.awaited_owners.len() > AWAITED_OWNERS_MAX {
            self.awaited_owners.remove(0);
            self.mark_removed_owner();
        }
    }

    /// Returns whether the next run must learn of a crash, because some target is watched.
    pub(super) fn watches_targets(&self) -> bool {
        self.is_listed || !self.sinks_with_commits().is_empty()
    }

    fn mark_removed_owner(&mut self) {
        if self.is_listed {
            return self.doubt_all(None, REMOVED_REASON);
        }

        let mut loss = TargetLoss::new(TargetLossState::Marked, now_ms());
        loss.obstacle = Some(HealingObstacle::NodeRemoved);
        for sink in self.sinks_with_commits() {
            self.mark_loss(&sink, loss);
        }
    }

    /// Returns the sinks whose offsets are compared across buffers.
    fn sinks_with_commits(&self) -> Vec<String> {
        let compared = self.losses.iter().filter(|(_, it)| it.commits.is_some());
        compared.map(|(sink, _)| sink.clone()).collect()
    }
}
