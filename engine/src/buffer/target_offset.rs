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

use super::former_offsets::{FormerOffset, OffsetFinding};
use crate::{primitives::mutex::Mutex, tables::losses::TargetCommits};

#[derive(Debug)]
pub(crate) struct TargetOffset {
    watch: OffsetWatch,
    stream: Text,
    fingerprint: u64,
    former_ids: Vec<Text>,
    /// This node's ID, if it has one.
    node: Option<u64>,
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
    /// Where the sink has found its target, if it says so.
    location: Option<TargetLocation>,
    /// Earlier messages went to another target, before an edit.
    since: u64,
}

#[derive(Clone, Copy, Debug)]
struct TargetLocation {
    hash: u64,
    /// Whether all nodes have the same target. A file's path may name another on each.
    is_server: bool,
}

/// The register of a sink.
pub(super) struct StoredOffset<'a> {
    pub(super) next: u64,
    lost_from: u64,
    pub(super) fingerprint: u64,
    pub(super) since: u64,
    pub(super) stream: &'a str,
}

impl<'a> StoredOffset<'a> {
    pub(super) fn decode(register: &'a [u8]) -> Option<Self> {
        let (numbers, stream) = register.split_first_chunk::<32>()?;
        let [next, lost_from, fingerprint, since] =
            std::array::from_fn(|index| u64::from_le_bytes(numbers.as_chunks::<8>().0[index]));
        Some(Self {
            next,
            lost_from,
            fingerprint,
            since,
            stream: str::from_utf8(stream).ok()?,
        })
    }
}

impl TargetOffset {
    /// `fingerprint` identifies the sink and the target that its settings name.
    pub(crate) fn new(
        stream: Text,
        fingerprint: u64,
        former_ids: Vec<Text>,
        node: Option<u64>,
        commits: IntCounterVec,
        labels: [Text; 2],
    ) -> Self {
        Self {
            watch: OffsetWatch::default(),
            stream,
            fingerprint,
            former_ids,
            node,
            state: Mutex::new(TargetState {
                lost: None,
                confirmed_fingerprint: fingerprint,
                location: None,
                since: 0,
            }),
            commits,
            labels,
        }
    }

    /// Continues from a register, unless that is of another buffer.
    pub(crate) fn restore(&self, register: &[u8]) {
        let stored = StoredOffset::decode(register);
        let Some(stored) = stored.filter(|stored| *stored.stream == *self.stream) else {
            return;
        };

        self.watch.reset(stored.next.checked_sub(1));
        *self.state.lock() = TargetState {
            lost: (stored.lost_from < stored.next).then_some(stored.lost_from..stored.next),
            confirmed_fingerprint: stored.fingerprint,
            location: None,
            since: stored.since,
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
        let fingerprint = self.fingerprint ^ state.location.map_or(0, |location| location.hash);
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

    /// Sums up the offsets in the target, if it can be told from others.
    pub(crate) fn commits(&self, offsets: &[CommittedOffset]) -> Option<TargetCommits> {
        let fingerprint = self.state.lock().confirmed_fingerprint;
        let sum = |is_own: bool| {
            let chosen = (offsets.iter()).filter(|it| (it.stream == self.stream) == is_own);
            chosen.map(|offset| offset.last + 1).sum()
        };
        Some(TargetCommits {
            target: self.identify(fingerprint, self.node)?,
            stream: self.stream.to_string(),
            own: sum(true),
            others: sum(false),
            has_moved: false,
        })
    }

    /// Returns whether the target has lost what it had committed of a former buffer. Its offsets must have
    /// been read after the former owner has reported that.
    pub(crate) fn lacks(&self, former: &FormerOffset, offsets: &[CommittedOffset]) -> bool {
        let OffsetFinding::Committed {
            target,
            node,
            since,
            next,
        } = former.finding
        else {
            return true;
        };

        let fingerprint = self.state.lock().confirmed_fingerprint;
        let own = self.identify(fingerprint, self.node);
        let is_same = own.is_some() && own == self.identify(target, node);
        let row = offsets.iter().find(|it| *it.stream == former.stream);
        let found = row.map_or(0, |offset| offset.last + 1);
        // Another target has lost nothing, unless it has a part of these messages, as a standby does.
        found < next && (is_same || found > since)
    }

    /// Tells a target of this kind from others, given the node that has opened it.
    fn identify(&self, fingerprint: u64, node: Option<u64>) -> Option<u64> {
        let is_server = self.state.lock().location?.is_server;
        Some(fingerprint ^ if is_server { 0 } else { node? })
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
        self.state.lock().location = Some(TargetLocation {
            hash: hermod_sdk::fingerprint(location.as_bytes()),
            is_server: !location.is_empty(),
        });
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

#[cfg(test)]
mod tests {
    use prometheus::Opts;

    use super::*;

    #[test]
    fn i17_a_former_offset_counts_for_the_same_target_and_for_its_copies() {
        let server = hermod_sdk::fingerprint(b"db");
        let file = hermod_sdk::fingerprint(b"");
        let table = [
            ("db", server, 2, Some(29), false),
            ("db", server, 2, Some(28), true),
            ("db", server, 2, None, true),
            ("standby", server, 2, Some(10), true),
            ("earlier", server, 2, Some(9), false),
            ("new", server, 2, None, false),
            ("", file, 1, None, true),
            ("", file, 2, None, false),
            ("", file, 2, Some(28), true),
        ];

        for (location, target, node, last, expected) in table {
            let commits = IntCounterVec::new(Opts::new("commits", "all"), &[]).unwrap();
            let labels = ["w".into(), "out".into()];
            let offset = TargetOffset::new("new".into(), 0, Vec::new(), Some(1), commits, labels);
            offset.locate(location);
            offset.adopt_target();

            let former = FormerOffset {
                workflow: "w".to_owned(),
                sink: "out".to_owned(),
                stream: "old".to_owned(),
                finding: OffsetFinding::Committed {
                    target,
                    node: Some(node),
                    since: 10,
                    next: 30,
                },
            };
            let row = last.map(|last| CommittedOffset {
                stream: "old".into(),
                epoch: 1,
                last,
                position: None,
            });
            let lacks = offset.lacks(&former, row.as_slice());
            assert_eq!(lacks, expected, "`{location}` {node} {last:?}");
        }
    }
}
