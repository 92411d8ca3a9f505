//! Remembers across runs how far a sink's target has committed, and which part of that it lacks (I17).
//!
//! The register is written with the cursors: the sequence number after the offset, the first lost one or
//! `u64::MAX`, a fingerprint of the target, and the first number that went to that target, each as a little-endian u64, and then the buffer's name.

use std::ops::Range;

use hermod_sdk::{
    CommittedOffset, Text,
    internal::{OffsetLoss, OffsetWatch, TargetObserver},
};
use prometheus::IntCounterVec;

use crate::{primitives::mutex::Mutex, tables::losses::TargetCommits};

#[derive(Debug)]
pub(crate) struct TargetOffset {
    watch: OffsetWatch,
    stream: Text,
    fingerprint: u64,
    former_ids: Vec<Text>,
    state: Mutex<TargetState>,
    commits: IntCounterVec,
    /// The workflow's and the sink's ID.
    labels: [Text; 2],
}

#[derive(Debug)]
struct TargetState {
    /// The messages that are retained and expected of the target, until it is healed or marked.
    lost: Option<Range<u64>>,
    /// That of the target which has confirmed the offset.
    confirmed_fingerprint: u64,
    /// A hash of where the sink has found its target.
    location: u64,
    /// Whether all nodes have the same target. A file's path may name another on each.
    is_server: bool,
    /// Earlier messages went to another target, before an edit.
    since: u64,
}

impl TargetOffset {
    /// `fingerprint` identifies the sink and the target that its settings name.
    pub(crate) fn new(
        stream: Text,
        fingerprint: u64,
        former_ids: Vec<Text>,
        commits: IntCounterVec,
        labels: [Text; 2],
    ) -> Self {
        Self {
            watch: OffsetWatch::default(),
            stream,
            fingerprint,
            former_ids,
            state: Mutex::new(TargetState {
                lost: None,
                confirmed_fingerprint: fingerprint,
                location: 0,
                is_server: false,
                since: 0,
            }),
            commits,
            labels,
        }
    }

    /// Continues from a register, unless that is of another buffer.
    pub(crate) fn restore(&self, register: &[u8]) {
        let Some((numbers, stream)) = register.split_first_chunk::<32>() else {
            return;
        };
        if stream != &self.stream.as_bytes()[..] {
            return;
        }

        let [next, lost_from, fingerprint, since] =
            std::array::from_fn(|index| u64::from_le_bytes(numbers.as_chunks::<8>().0[index]));
        self.watch.reset(next.checked_sub(1));
        *self.state.lock() = TargetState {
            lost: (lost_from < next).then_some(lost_from..next),
            confirmed_fingerprint: fingerprint,
            location: 0,
            is_server: false,
            since,
        };
    }

    /// Returns the register. What follows the cursor is delivered again anyway, so it is not expected of the target.
    pub(super) fn encode(&self, cursor: u64) -> Option<Vec<u8>> {
        let state = self.state.lock();
        let confirmed = self.watch.confirmed().map(|last| last + 1);
        // A target that has yet to commit anything must not forget `since`.
        let next = confirmed
            .max(state.lost.as_ref().map(|lost| lost.end))
            .or((state.since > 0).then_some(0))?
            .min(cursor);
        let lost_from = state.lost.as_ref().map_or(u64::MAX, |lost| lost.start);

        let numbers =
            [next, lost_from, state.confirmed_fingerprint, state.since].map(u64::to_le_bytes);
        Some([numbers.as_flattened(), &self.stream.as_bytes()[..]].concat())
    }

    /// Notes that the sink has been opened. A target that an edit has just named has lost nothing, unless it has a
    /// part of what its predecessor has confirmed, as a standby does.
    pub(crate) fn adopt_target(&self) {
        let mut state = self.state.lock();
        let fingerprint = self.fingerprint ^ state.location;
        let is_edited =
            std::mem::replace(&mut state.confirmed_fingerprint, fingerprint) != fingerprint;
        if let Some(loss) = self
            .watch
            .loss()
            .filter(|loss| is_edited && loss.found < Some(state.since))
        {
            state.since = loss.confirmed + 1;
            self.watch.reset(loss.found);
        }
    }

    /// Sums up the offsets in the target, if it is a SQL server.
    pub(crate) fn commits(&self, offsets: &[CommittedOffset]) -> Option<TargetCommits> {
        let state = self.state.lock();
        let sum = |is_own: bool| {
            let chosen = (offsets.iter()).filter(|it| (it.stream == self.stream) == is_own);
            chosen.map(|offset| offset.last + 1).sum()
        };
        state.is_server.then(|| TargetCommits {
            target: state.confirmed_fingerprint,
            stream: self.stream.to_string(),
            own: sum(true),
            others: sum(false),
            has_moved: false,
        })
    }

    /// Returns whether messages from this one on were all meant for the current target.
    pub(crate) fn is_own(&self, seq: u64) -> bool {
        seq >= self.state.lock().since
    }

    /// Returns the lost messages below `next`, where delivery goes on, and retains them.
    pub(crate) fn hold(&self, loss: OffsetLoss, next: u64) -> Range<u64> {
        let mut state = self.state.lock();
        let earlier_end = state.lost.as_ref().map_or(0, |lost| lost.end);
        let start = loss.found.map_or(state.since, |last| last + 1);
        let missing = start..next.min(loss.confirmed + 1).max(earlier_end);
        state.lost = Some(missing.clone());
        missing
    }

    pub(crate) fn release(&self) {
        self.state.lock().lost = None;
    }

    /// Returns the first message that must be retained.
    pub(super) fn held_from(&self) -> Option<u64> {
        self.state.lock().lost.as_ref().map(|lost| lost.start)
    }
}

impl TargetObserver for TargetOffset {
    fn watch(&self) -> &OffsetWatch {
        &self.watch
    }

    fn locate(&self, location: &str) {
        let mut state = self.state.lock();
        state.location = hermod_sdk::fingerprint(location.as_bytes());
        state.is_server = !location.is_empty();
    }

    fn former_ids(&self) -> &[Text] {
        &self.former_ids
    }

    fn count_commit(&self, path: &'static str) {
        let [workflow, sink] = &self.labels;
        self.commits
            .with_label_values(&[&**workflow, &**sink, path])
            .inc();
    }
}
