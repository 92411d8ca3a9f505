//! Notices when a target has lost changes that it had committed (I12).

use hermod_model::operations::{HealingObstacle, TargetLoss, TargetLossState};
use hermod_sdk::CommittedOffset;

use super::{
    SaveUrgency, TableTracker,
    losses::{TargetCommits, now_ms},
    state::TrackerState,
    stored::ConfirmedOffset,
};
use crate::primitives::clock;

/// Minimum interval at which newer offsets alone cause the status to be stored.
const OFFSET_SAVE_INTERVAL_MS: i64 = 60_000;

impl TableTracker {
    /// Records that a sink's target has committed a stream up to `seq`.
    pub(crate) fn record_committed(&self, sink: &str, stream: &str, seq: u64) {
        let (mut state, now_ms) = (self.state.lock(), clock::now_ms());
        let is_listed = state.is_listed;
        let Some(offset) = state.sinks.get_mut(sink).filter(|_| is_listed) else {
            return;
        };
        let stream = stream.to_owned();
        *offset = Some(ConfirmedOffset { stream, seq });
        // A sink that does not say where its target is has no sums of its offsets.
        let has_sums = (state.losses.get(sink)).is_some_and(|losses| losses.commits.is_some());
        if state.is_only_record() && !has_sums {
            return state.touch(SaveUrgency::BeforeAcknowledgment);
        }

        state.has_newer_offsets = true;
        if now_ms - state.offsets_touched_ms >= OFFSET_SAVE_INTERVAL_MS {
            state.offsets_touched_ms = now_ms;
            drop(state);
            self.include_offsets();
        }
    }

    /// The same for the sums of all offsets, given the number after the offset of its current buffer.
    pub(crate) fn record_own_commits(&self, sink: &str, own: u64) {
        let mut state = self.state.lock();
        let losses = state.losses.get_mut(sink);
        if let Some(commits) = losses.and_then(|losses| losses.commits.as_mut())
            && std::mem::replace(&mut commits.own, own) != own
        {
            state.note_newer_commits();
        }
    }

    /// Returns whether a next owner should be told of commits, once for each time that they have changed.
    pub(crate) fn take_newer_commits(&self) -> bool {
        std::mem::take(&mut self.state.lock().has_newer_commits)
    }

    /// Compares a target's commits with the known ones. Returns whether it has lost messages of a former
    /// buffer, which is then marked (I17). `has_gone_back` says so of the current buffer's offset.
    pub(crate) fn compare_commits(
        &self,
        sink: &str,
        mut found: TargetCommits,
        has_gone_back: bool,
    ) -> bool {
        let mut state = self.state.lock();
        if state.is_listed && !state.is_only_record() {
            // Its tables are checked by `check_committed`, and doubted if a buffer is left behind.
            if let Some(losses) = state.losses.get_mut(sink) {
                losses.commits = None;
            }
            return false;
        }

        let losses = state.losses.entry(sink.to_owned()).or_default();
        let known = losses.commits.take();
        found.has_moved =
            (known.as_ref()).is_some_and(|it| it.has_moved || it.stream != found.stream);
        let is_first = known.is_none();
        let is_changed = known.as_ref() != Some(&found);
        let has_lost = known.is_some_and(|known| {
            known.target == found.target && found.lacks(&known, has_gone_back)
        });
        losses.commits = Some(found);

        if has_lost {
            state.mark_former_loss(sink);
        } else if is_first && state.may_leave_buffer {
            // The next owner must learn of a crash, even of one just after the first commit.
            state.touch(SaveUrgency::Now);
        } else if is_changed {
            state.note_newer_commits();
        }
        has_lost
    }

    /// Marks the loss of a former buffer's messages, which its owner has reported.
    pub(crate) fn mark_former_loss(&self, sink: &str) {
        self.state.lock().mark_former_loss(sink);
    }

    /// Returns whether a former owner may deliver its backlog to a sink's target at any time.
    pub(crate) fn shares_target(&self, sink: &str) -> bool {
        let state = self.state.lock();
        let commits = state.losses.get(sink).and_then(|it| it.commits.as_ref());
        state.may_strand_changes && commits.is_some_and(|commits| commits.has_moved)
    }

    /// Makes the next save include the latest offsets.
    pub(crate) fn include_offsets(&self) {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.has_newer_offsets) {
            state.touch(SaveUrgency::Eventually);
        }
    }

    /// Forgets a sink's offset, because its loss is dealt with.
    pub(crate) fn forget_committed(&self, sink: &str) {
        if let Some(offset) = self.state.lock().sinks.get_mut(sink) {
            *offset = None;
        }
    }

    /// Compares the offsets that a sink has found in its target with the one it committed earlier.
    pub(crate) fn check_committed(&self, sink: &str, found: &[CommittedOffset]) {
        let mut state = self.state.lock();
        let is_missing = |known: &mut ConfirmedOffset| {
            let covers = |offset: &CommittedOffset| {
                *offset.stream == known.stream && offset.last >= known.seq
            };
            !found.iter().any(covers)
        };
        let offset = state.sinks.get_mut(sink);
        if offset
            .and_then(|offset| offset.take_if(is_missing))
            .is_some()
        {
            state.mark_unknown_loss(sink);
            if let Some(losses) = state.losses.get_mut(sink) {
                losses.commits = None;
            }
        }
    }
}

impl TrackerState {
    fn mark_former_loss(&mut self, sink: &str) {
        let mut loss = TargetLoss::new(TargetLossState::Marked, now_ms());
        loss.obstacle = Some(HealingObstacle::NotRetained);
        self.mark_loss(sink, loss);
    }

    /// Returns whether a crash can leave no other trace of a commit. A node that strands changes reports its
    /// commits when it returns.
    fn is_only_record(&self) -> bool {
        self.may_leave_buffer && !self.may_strand_changes
    }

    /// Unless a crash can change the buffer, the save is left to the end of the run.
    fn note_newer_commits(&mut self) {
        if self.may_leave_buffer {
            self.has_newer_commits = true;
            self.touch(if self.is_only_record() {
                SaveUrgency::BeforeAcknowledgment
            } else {
                SaveUrgency::Eventually
            });
        } else {
            self.has_newer_offsets = true;
        }
    }
}
