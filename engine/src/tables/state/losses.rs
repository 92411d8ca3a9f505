//! Records the losses of targets, and marks what they affect (I17).

use hermod_model::operations::{DivergenceCause, HealingObstacle, TargetLoss, TargetLossState};

use super::TrackerState;
use crate::tables::{
    SaveUrgency,
    losses::{LostMessages, TargetLossEvent, now_ms},
};

/// I9: the most events that wait to be taken.
const EVENTS_MAX: usize = 1_000;

const DIVERGED_REASON: &str = "the target lacks changes that it had committed, so it was \
     replaced, restored from a backup or failed over. Run `hermod verify --repair`";

impl TrackerState {
    pub(in crate::tables) fn set_latest_loss(&mut self, sink: &str, latest: LostMessages) {
        let loss = latest.loss;
        let slot = &mut self.losses.entry(sink.to_owned()).or_default().latest;
        if slot.as_ref() == Some(&latest) {
            return;
        }

        *slot = Some(latest);
        if loss.state == TargetLossState::Accepted {
            self.diverge_all(DivergenceCause::Sink, Some(sink), DIVERGED_REASON);
        }
        self.announce_loss(sink, loss);
    }

    /// Marks the captured tables, whose marks a repair clears, or else the sink itself.
    pub(in crate::tables) fn mark_loss(&mut self, sink: &str, mut loss: TargetLoss) {
        loss.state = TargetLossState::Marked;
        self.announce_loss(sink, loss);
        if self.has_captured_tables() {
            return self.diverge_all(DivergenceCause::Sink, Some(sink), DIVERGED_REASON);
        }

        let marked = &mut self.losses.entry(sink.to_owned()).or_default().marked;
        if marked.is_some() {
            // The two may overlap.
            loss.messages = None;
            loss.oldest_ms = None;
        }
        *marked = Some(loss);
    }

    /// Forgets the losses of removed sinks. An open one is marked for each new sink, which may be the same by another ID.
    pub(in crate::tables) fn pass_on_losses(&mut self, is_new: impl Fn(&str) -> bool) {
        let removed = self
            .losses
            .extract_if(.., |sink, _| !self.sinks.contains_key(sink));
        let open: Vec<_> = removed
            .filter_map(|(_, losses)| losses.shown())
            .filter(|loss| loss.is_open() || loss.state == TargetLossState::Healing)
            .collect();
        let successors: Vec<_> = self
            .sinks
            .keys()
            .filter(|sink| is_new(sink))
            .cloned()
            .collect();

        for mut loss in open {
            loss.obstacle.get_or_insert(HealingObstacle::NoOffset);
            for sink in &successors {
                self.mark_loss(sink, loss);
            }
        }
    }

    /// Marks a loss of which nothing else is known.
    pub(in crate::tables) fn mark_unknown_loss(&mut self, sink: &str) {
        self.mark_loss(sink, TargetLoss::new(TargetLossState::Marked, now_ms()));
    }

    pub(in crate::tables) fn has_captured_tables(&self) -> bool {
        self.current().any(|(_, entry)| entry.record.is_captured)
    }

    pub(in crate::tables) fn announce_loss(&mut self, sink: &str, loss: TargetLoss) {
        let workflow = &self.workflow;
        if loss.is_open() {
            tracing::error!(name: "a target has gone back", workflow, sink, "{loss}");
        } else {
            tracing::warn!(name: "a target has gone back", workflow, sink, "{loss}");
        }

        if self.loss_events.len() < EVENTS_MAX {
            // The history keeps one event of a kind for each time.
            let after_ms = self.loss_events.last().map_or(0, |last| last.at_ms + 1);
            self.loss_events.push(TargetLossEvent {
                at_ms: now_ms().max(after_ms),
                sink: sink.to_owned(),
                loss,
            });
        }
        self.touch(SaveUrgency::Now);
    }
}
