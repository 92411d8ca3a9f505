//! What the senders and the operator have done.

use std::collections::BTreeMap;

use hermod_model::resources::EditRequest;
use serde_json::Value;

use super::version::Version;
use crate::kit::MemorySink;

pub(super) struct OperatorRecord {
    /// The acknowledged messages, by number.
    pub(super) messages: Vec<SentMessage>,
    /// The versions that have started, and whether each was applied to the backlog.
    pub(super) versions: Vec<(Version, bool)>,
    /// For each target, how many messages had been sent when its backlog was last skipped or discarded.
    pub(super) given_up: BTreeMap<usize, usize>,
    /// Whether the saved version relies on a removed sink to catch up.
    pub(super) may_be_refused: bool,
    /// Whether the running version must not deliver, because a fix is to be applied to its backlog.
    pub(super) is_halted: bool,
}

#[derive(Debug)]
pub(super) struct SentMessage {
    pub(super) key: usize,
    pub(super) region: usize,
    pub(super) is_bad: bool,
    /// The index of the version that has accepted it.
    pub(super) version: usize,
    pub(super) awaits_fix: bool,
    pub(super) payload: Value,
}

impl OperatorRecord {
    pub(super) fn new(first: &Version) -> Self {
        Self {
            messages: Vec::new(),
            versions: vec![(first.clone(), false)],
            given_up: BTreeMap::new(),
            may_be_refused: false,
            is_halted: false,
        }
    }

    pub(super) fn start(&mut self, previous: &Version, version: &Version, request: &EditRequest) {
        for order in request
            .sink_orders
            .iter()
            .filter(|order| order.successor.is_none())
        {
            self.give_up(previous.target_of(&order.sink));
        }
        self.versions
            .push((version.clone(), request.applies_to_backlog));
    }

    pub(super) fn give_up(&mut self, target: usize) {
        self.given_up.insert(target, self.messages.len());
    }

    pub(super) fn is_table(&self, sink: &str) -> bool {
        let mut versions = self.versions.iter();
        versions.any(|(version, _)| version.table_id() == sink)
    }

    pub(super) fn has_given_up(&self, target: usize) -> bool {
        self.given_up.contains_key(&target)
    }

    /// Returns whether nothing can have moved a sink's cursor lately.
    pub(super) fn was_always_down(&self, sink: &MemorySink, target: usize) -> bool {
        let is_down = sink
            .state
            .probe_fails
            .load(std::sync::atomic::Ordering::SeqCst);
        is_down && !self.has_given_up(target)
    }

    /// Returns the versions whose steps a message may have passed. A bad one may have been replayed.
    pub(super) fn versions_of(&self, message: &SentMessage) -> Vec<&Version> {
        let later = self.versions[message.version + 1..].iter();
        let applied = later.filter(|(_, is_applied)| *is_applied || message.is_bad);
        let is_fixed = message.awaits_fix;
        let own = (!is_fixed).then_some(&self.versions[message.version]);
        let all = own.into_iter().chain(applied);
        all.map(|(version, _)| version).collect()
    }
}
