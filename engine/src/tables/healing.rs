//! What sinks and users do about the losses of targets (I17).

use hermod_model::operations::{TargetLoss, TargetLossDecision, TargetLossState};

use super::{
    TableTracker,
    losses::{LostMessages, TargetLossEvent},
};

impl TableTracker {
    /// Returns the loss that a sink's status shows.
    pub(crate) fn shown_loss(&self, sink: &str) -> Option<TargetLoss> {
        self.state.lock().losses.get(sink)?.shown()
    }

    pub(crate) fn latest_loss(&self, sink: &str) -> Option<LostMessages> {
        self.state.lock().losses.get(sink)?.latest.clone()
    }

    /// Records a loss that is not marked, or its new state.
    pub(crate) fn set_latest_loss(&self, sink: &str, latest: LostMessages) {
        self.state.lock().set_latest_loss(sink, latest);
    }

    /// Records that a target goes on without the messages of its latest loss.
    pub(crate) fn give_up_loss(&self, sink: &str, loss: TargetLoss) {
        let mut state = self.state.lock();
        if let Some(losses) = state.losses.get_mut(sink) {
            losses.latest = None;
        }
        state.mark_loss(sink, loss);
    }

    /// Records that a target lacks some messages for good, while others may still be healed.
    pub(crate) fn mark_loss(&self, sink: &str, loss: TargetLoss) {
        self.state.lock().mark_loss(sink, loss);
    }

    /// Applies a user's decision to the loss that the status shows. Returns whether it was one that awaited it.
    pub(crate) fn decide_loss(
        &self,
        sink: &str,
        decision: TargetLossDecision,
        since_ms: Option<u64>,
    ) -> bool {
        let mut state = self.state.lock();
        let Some(losses) = state.losses.get_mut(sink) else {
            return false;
        };
        let shown = losses
            .shown()
            .filter(|loss| since_ms.is_none_or(|ms| ms == loss.since_ms));
        let Some(mut loss) = shown else { return false };

        match (loss.state, decision, losses.latest.clone()) {
            (TargetLossState::Waiting, _, Some(mut latest)) => {
                latest.loss.state = match decision {
                    TargetLossDecision::Heal => TargetLossState::Healing,
                    TargetLossDecision::Accept => TargetLossState::Accepted,
                };
                state.set_latest_loss(sink, latest);
            }
            (TargetLossState::Marked, TargetLossDecision::Accept, _) => {
                losses.marked = None;
                loss.state = TargetLossState::Accepted;
                state.announce_loss(sink, loss);
            }
            _ => return false,
        }
        true
    }

    pub(crate) fn take_loss_events(&self) -> Vec<TargetLossEvent> {
        std::mem::take(&mut self.state.lock().loss_events)
    }
}
