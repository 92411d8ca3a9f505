//! Notices when a sink lacks changes that the workflow has already passed: it was added later, its
//! steps were edited, or its target was replaced or rolled back (I12).

use std::collections::BTreeMap;

use hermod_sdk::{CommittedOffset, Text};

use super::{SaveUrgency, TableTracker, status::DivergenceCause, stored::ConfirmedOffset};
use crate::primitives::clock;

/// Minimum interval at which newer offsets alone cause the status to be stored.
const OFFSET_SAVE_INTERVAL_MS: i64 = 60_000;

const ADDED_REASON: &str =
    "the sink was added after the table's snapshot; request a snapshot to fill its copy";

const EDITED_REASON: &str = "the workflow's steps were edited after rows were copied; request a \
     snapshot, or run `hermod verify --repair`";

const ROLLED_BACK_REASON: &str = "the target lacks changes that it had committed, so it was \
     replaced, restored from a backup or failed over; run `hermod verify --repair`";

impl TableTracker {
    /// Records the sinks of this run. `needs_history` says whether the copies in a sink are incomplete
    /// unless it has received all earlier changes.
    pub(crate) fn set_sinks(&self, sinks: &[Text], needs_history: impl Fn(usize) -> bool) {
        let mut state = self.lock();
        let mut previous = std::mem::take(&mut state.sinks);
        let (was_known, mut has_added) = (!previous.is_empty(), false);
        for (index, sink) in sinks.iter().enumerate() {
            let offset = previous.remove(&**sink);
            if offset.is_none() && was_known && needs_history(index) {
                state.diverge_all(DivergenceCause::Skipped, Some(sink), ADDED_REASON);
            }
            has_added |= offset.is_none();
            state.sinks.insert(sink.to_string(), offset.flatten());
        }
        if state.is_listed && (has_added || !previous.is_empty()) {
            state.touch(SaveUrgency::Now);
        }
    }

    /// Records the fingerprints of the steps before each sink. If `is_resumed`, the copies have rows
    /// that earlier steps produced.
    pub(crate) fn set_steps(&self, steps: &BTreeMap<String, u64>, is_resumed: bool) {
        let mut state = self.lock();
        let previous = std::mem::replace(&mut state.steps, steps.clone());
        for (sink, fingerprint) in steps {
            if is_resumed && previous.get(sink).is_some_and(|old| old != fingerprint) {
                state.diverge_all(DivergenceCause::Step, Some(sink), EDITED_REASON);
            }
        }
        if state.is_listed && previous != *steps {
            state.touch(SaveUrgency::Now);
        }
    }

    /// Records that a sink's target has committed a stream up to `seq`.
    pub(crate) fn record_committed(&self, sink: &str, stream: &str, seq: u64) {
        let (mut state, now_ms) = (self.lock(), clock::now_ms());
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
        let mut state = self.lock();
        if std::mem::take(&mut state.has_newer_offsets) {
            state.touch(SaveUrgency::Eventually);
        }
    }

    /// Compares the offsets that a sink has found in its target with the one it committed earlier.
    pub(crate) fn check_committed(&self, sink: &str, found: &[CommittedOffset]) {
        let mut state = self.lock();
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
            state.diverge_all(DivergenceCause::Sink, Some(sink), ROLLED_BACK_REASON);
        }
    }
}
