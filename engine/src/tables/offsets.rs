//! Notices when a target has lost changes that it had committed (I12).

use hermod_sdk::CommittedOffset;

use super::{SaveUrgency, TableTracker, stored::ConfirmedOffset};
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
        state.has_newer_offsets = true;
        if now_ms - state.offsets_touched_ms >= OFFSET_SAVE_INTERVAL_MS {
            state.offsets_touched_ms = now_ms;
            drop(state);
            self.include_offsets();
        }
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
        }
    }
}
