//! Marks the targets of a workflow whose crashed owner has been removed (I17).
//!
//! Only that node knew its last commits, and what it had yet to deliver. A source of tables needs none of this,
//! because its copies are doubted from the crash on.

use hermod_model::operations::{HealingObstacle, TargetLoss, TargetLossState};

use super::{
    SaveUrgency, TableTracker,
    losses::{CrashedOwner, NodeFate, now_ms},
    state::TrackerState,
};

/// I9: beyond this many missing nodes, the oldest counts as removed.
const CRASHED_OWNERS_MAX: usize = 16;

impl TableTracker {
    /// Returns the nodes that have yet to return.
    pub(crate) fn crashed_owners(&self) -> Vec<CrashedOwner> {
        self.state.lock().crashed_owners.clone()
    }

    /// Stops waiting for one of them, unless it is still missing.
    pub(crate) fn record_fate(&self, owner: &CrashedOwner, fate: NodeFate) {
        let mut state = self.state.lock();
        match fate {
            NodeFate::Missing => return,
            NodeFate::Returned => {}
            // A renamed sink is known only once it has connected.
            NodeFate::Removed if state.sinks_with_commits().is_empty() => return,
            NodeFate::Removed => state.mark_removed_owner(),
        }
        state.crashed_owners.retain(|other| other != owner);
        state.touch(SaveUrgency::Now);
    }
}

impl TrackerState {
    /// Notes that the previous run has crashed, and that this one does not have its buffer.
    pub(super) fn await_previous_owner(&mut self, was_watching: bool) {
        let previous = self.node.zip(self.former_stream.clone());
        let Some((node, stream)) = previous.filter(|_| was_watching && !self.is_listed) else {
            return;
        };

        self.crashed_owners.push(CrashedOwner {
            node,
            stream,
            noticed_ms: now_ms(),
        });
        self.touch(SaveUrgency::Now);
        if self.crashed_owners.len() > CRASHED_OWNERS_MAX {
            self.crashed_owners.remove(0);
            self.mark_removed_owner();
        }
    }

    /// Returns whether the next run must learn of a crash, because some target is watched.
    pub(super) fn watches_targets(&self) -> bool {
        self.is_listed || !self.sinks_with_commits().is_empty()
    }

    fn mark_removed_owner(&mut self) {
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
