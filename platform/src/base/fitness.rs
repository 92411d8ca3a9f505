//! How fit each node is to run workflows (I14).
//!
//! Nodes tell each other directly, in their replies to link probes. The metadata store would not
//! do, because a slow node's copy of it is out of date.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::mutex::lock;

/// Syncs that take this long are reported as slow.
const SLOW_SYNC_MS: u64 = 200;

/// A node gives up its work only if its syncs take this long, and this many times as long as those
/// of the others. Moving a workflow interrupts it, so the gain must be large.
const STRAGGLER_SYNC_MS: u64 = 400;
const STRAGGLER_FACTOR: u64 = 4;

/// How long that must last, so that a single stall moves nothing.
const STRAGGLER_AFTER: Duration = Duration::from_secs(4);

/// If a peer is slow too for no longer than this, that time does not start again.
const HICCUP_TIME: Duration = Duration::from_millis(2500);

/// How long a straggler must keep up before it counts as recovered.
const RECOVERED_AFTER: Duration = Duration::from_secs(10);

/// How long a peer's report is used.
const REPORT_VALIDITY: Duration = Duration::from_secs(5);

/// What a node reports about itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeFitness {
    /// How long its syncs have taken lately, apart from single brief stalls.
    pub typical_sync_ms: u64,
    /// How long its last sync took, or the current one if that is longer.
    pub latest_sync_ms: u64,
    /// Whether its disk is so much slower than the others that it gives up its work.
    pub is_straggler: bool,
    /// Whether its worker holds its lease and gets its heartbeats into the store.
    pub runs_workflows: bool,
}

impl NodeFitness {
    /// Returns whether this node is a straggler, and the other would do much better.
    pub(crate) fn should_yield_to(self, other: Self) -> bool {
        self.is_straggler
            && !other.is_straggler
            && other.typical_sync_ms < self.latest_sync_ms / STRAGGLER_FACTOR
    }

    /// Returns how long the node's syncs take, if they are slow.
    pub(crate) fn slow_sync_ms(self) -> Option<u64> {
        (self.typical_sync_ms >= SLOW_SYNC_MS).then_some(self.typical_sync_ms)
    }
}

/// The latest reports of this node and its peers.
#[derive(Default)]
pub(crate) struct FitnessTable(Mutex<Reports>);

#[derive(Default)]
struct Reports {
    own: NodeFitness,
    peers: BTreeMap<u64, (Instant, NodeFitness)>,
}

impl FitnessTable {
    pub(crate) fn own(&self) -> NodeFitness {
        lock(&self.0).own
    }

    pub(crate) fn set_own(&self, fitness: NodeFitness) {
        lock(&self.0).own = fitness;
    }

    /// Returns the peers that have reported lately, by node ID.
    pub(crate) fn peers(&self) -> BTreeMap<u64, NodeFitness> {
        let mut reports = lock(&self.0);
        reports
            .peers
            .retain(|_, (received, _)| received.elapsed() < REPORT_VALIDITY);
        reports
            .peers
            .iter()
            .map(|(node, (_, fitness))| (*node, *fitness))
            .collect()
    }

    pub(crate) fn set_peer(&self, node: u64, fitness: NodeFitness) {
        lock(&self.0).peers.insert(node, (Instant::now(), fitness));
    }

    /// Returns whether the latest sync of any node was slow.
    pub(crate) fn is_any_disk_slow(&self) -> bool {
        self.peers()
            .into_values()
            .chain([self.own()])
            .any(|node| node.latest_sync_ms >= SLOW_SYNC_MS)
    }
}

/// Decides whether this node is a straggler.
#[derive(Default)]
pub(crate) struct StragglerDetector {
    is_straggler: bool,
    /// When the verdict changes, if the measurements keep contradicting it.
    changes_at: Option<Instant>,
    /// When they last contradicted it.
    contradicted_at: Option<Instant>,
}

impl StragglerDetector {
    /// Compares this node's latest sync with those of its peers, and returns the verdict.
    pub(crate) fn update(&mut self, own_ms: u64, peers_ms: &[u64], now: Instant) -> bool {
        let faster = peers_ms
            .iter()
            .filter(|peer_ms| **peer_ms < own_ms / STRAGGLER_FACTOR)
            .count();
        let is_behind = own_ms >= STRAGGLER_SYNC_MS && faster * 2 > peers_ms.len();
        if is_behind == self.is_straggler {
            let is_hiccup = !self.is_straggler
                && own_ms >= STRAGGLER_SYNC_MS
                && self
                    .contradicted_at
                    .is_some_and(|time| now - time <= HICCUP_TIME);
            if !is_hiccup {
                self.changes_at = None;
            }
            return self.is_straggler;
        }
        self.contradicted_at = Some(now);

        // When all disks recover together, this one shows it only once its current sync has ended.
        let patience = if is_behind {
            (Duration::from_millis(own_ms) * 2).clamp(STRAGGLER_AFTER, RECOVERED_AFTER)
        } else {
            RECOVERED_AFTER
        };
        if now >= *self.changes_at.get_or_insert(now + patience) {
            self.is_straggler = is_behind;
            self.changes_at = None;
        }
        self.is_straggler
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays phases of seconds, own sync time and the peers' sync times, and returns the verdict
    /// after each.
    fn verdicts<const N: usize>(phases: [(u64, u64, &[u64]); N]) -> [bool; N] {
        let mut detector = StragglerDetector::default();
        let mut now = Instant::now();
        phases.map(|(seconds, own_ms, peers_ms)| {
            for _ in 0..seconds {
                now += Duration::from_secs(1);
                detector.update(own_ms, peers_ms, now);
            }
            detector.is_straggler
        })
    }

    #[test]
    fn i14_a_straggler_stays_one_until_it_has_kept_up_for_a_while() {
        let quick = &[2, 3][..];
        let phases = [
            (5, 1000, quick),
            (8, 1, quick),
            (1, 1000, quick),
            (8, 1, quick),
            (3, 1, quick),
        ];
        assert_eq!(verdicts(phases), [true, true, true, true, false]);
    }

    #[test]
    fn i14_one_slow_sync_of_a_peer_does_not_hide_a_straggler() {
        let phases: [(_, _, &[u64]); _] =
            [(2, 1000, &[2, 3]), (2, 1000, &[400, 3]), (1, 1000, &[2, 3])];
        assert_eq!(verdicts(phases), [false, false, true]);
    }

    #[test]
    fn i14_a_stall_or_slowness_that_others_share_moves_nothing() {
        let phases: [(_, _, &[u64]); _] = [
            (3, 1500, &[2, 3]),
            (60, 300, &[2, 3]),
            (60, 1000, &[]),
            (60, 1000, &[900, 3]),
            (60, 5000, &[5000, 5000]),
            (7, 5000, &[2, 3]),
        ];
        assert_eq!(verdicts(phases), [false; 6]);
    }
}
