//! Marks the targets of a workflow whose crashed owner has been removed (I17).
//!
//! Only that node knew its last commits, and what it had yet to deliver. A source of tables needs none of this,
//! because its copies are doubted from the crash on.

use hermod_model::operations::{HealingObstacle, TargetLoss, TargetLossState};

use super::{SaveUrgency, TableTracker, losses::now_ms, state::TrackerState};
use crate::buffer::ownership::NodeFate;

impl TableTracker {
    /// Returns the nodes that have yet to return, each with when its crash was noticed.
    pub(crate) fn crashed_owners(&self) -> Vec<(u64, u64)> {
        let state = self.state.lock();
        state.crashed_owners.clone().into_iter().collect()
    }

    /// Stops waiting for one of them, unless it is still missing.
    pub(crate) fn record_fate(&self, node: u64, fate: NodeFate) {
        if fate == NodeFate::Missing {
            return;
        }

        let mut state = self.state.lock();
        state.crashed_owners.remove(&node);
        state.touch(SaveUrgency::Now);
        if fate == NodeFate::Removed {
            let mut loss = TargetLoss::new(TargetLossState::Marked, now_ms());
            loss.obstacle = Some(HealingObstacle::NodeRemoved);
            for sink in state.sinks_with_commits() {
                state.mark_loss(&sink, loss);
            }
        }
    }
}

impl TrackerState {
    /// Notes that the previous run has crashed, and that this one does not have its buffer.
    pub(super) fn await_previous_owner(&mut self) {
        if let Some(node) = self
            .node
            .filter(|_| self.watches_targets() && !self.is_listed)
        {
            self.crashed_owners.insert(node, now_ms());
        }
    }

    /// Returns whether the next run must learn of a crash, because some target is watched.
    pub(super) fn watches_targets(&self) -> bool {
        self.is_listed || !self.sinks_with_commits().is_empty()
    }

    /// Returns the sinks whose offsets are compared across buffers.
    fn sinks_with_commits(&self) -> Vec<String> {
        let compared = self.losses.iter().filter(|(_, it)| it.commits.is_some());
        compared.map(|(sink, _)| sink.clone()).collect()
    }
}
