//! The state of the network links between this node and its peers.
//!
//! Each node probes its peers directly, and each reply says which peers the responder has reached
//! lately. That tells a node that is down from a cut link, and names a node that can relay around
//! the cut. Only durations cross the network, so the nodes' clocks may differ.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard},
    time::Duration,
};

use hermod_storage::registry::WORKER_TTL_MS;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::base::fitness::NodeFitness;

/// How long probes must fail after a peer is known to be up before its link counts as cut. A node
/// that starts is reached by some of its peers a moment before the others.
const CUT_CONFIRMATION: Duration = Duration::from_secs(1);

/// How late a dead node's last heartbeat may appear in the store, which takes an election if the
/// node was the leader.
const HEARTBEAT_DELAY_MAX: Duration = Duration::from_secs(3);

/// How long a heartbeat shows that a peer is up.
const HEARTBEAT_VALIDITY: Duration = Duration::from_millis(WORKER_TTL_MS);

/// A node that this one connects to directly.
#[derive(Clone, Debug)]
pub(crate) struct LinkedPeer {
    pub id: u64,
    pub name: String,
    pub address: String,
    /// Changes with each heartbeat that the peer writes to the metadata store.
    pub heartbeat: Option<u64>,
}

/// The reply to a probe.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LinkReport {
    /// The peers that the node can relay to, each with the age of its last probe in milliseconds.
    reached: BTreeMap<u64, u64>,
    /// The names of the peers that are up, but that the node cannot reach.
    cut: Vec<String>,
    /// Absent before 0.4.0.
    pub fitness: Option<NodeFitness>,
    /// The extra time that the node needs because it is starved of CPU.
    pub allowance_ms: u64,
}

/// The result of a probe.
pub(crate) enum ProbeOutcome {
    Report(LinkReport),
    /// The link works, but the peer is starting or runs a version without probes.
    Refused,
    Failed,
}

/// This node's links, by peer ID.
#[derive(Default)]
pub(crate) struct LinkTable(RwLock<BTreeMap<u64, PeerLink>>);

struct PeerLink {
    peer: LinkedPeer,
    state: LinkState,
}

enum LinkState {
    /// Assumed to work.
    Unverified,
    Up {
        probed_at: Instant,
        report: LinkReport,
    },
    Down(LinkOutage),
}

struct LinkOutage {
    since: Instant,
    /// When this node learned that the peer is up nevertheless.
    alive_since: Option<Instant>,
    /// When another node last offered to relay to the peer.
    relayed_at: Option<Instant>,
    /// When a heartbeat last showed that the peer is up, although no node could relay to it.
    heartbeat_at: Option<Instant>,
    is_cut: bool,
}

impl LinkOutage {
    fn new(since: Instant) -> Self {
        Self {
            since,
            alive_since: None,
            relayed_at: None,
            heartbeat_at: None,
            is_cut: false,
        }
    }

    /// Records another failed probe.
    fn prolong(&mut self, has_relay: bool, now: Instant) {
        if has_relay {
            self.relayed_at = Some(now);
        }
        self.heartbeat_at
            .take_if(|at| has_relay || now - *at > HEARTBEAT_VALIDITY);

        let is_alive = has_relay || self.heartbeat_at.is_some();
        self.alive_since = is_alive.then(|| self.alive_since.unwrap_or(now));
        self.is_cut = self
            .alive_since
            .is_some_and(|since| now - since >= CUT_CONFIRMATION);
    }

    /// Returns for how long there has been no route to the peer, if there is none now.
    fn unreachable_for(&self, now: Instant) -> Duration {
        now - self.relayed_at.unwrap_or(self.since)
    }
}

impl PeerLink {
    fn outage(&self) -> Option<&LinkOutage> {
        match &self.state {
            LinkState::Down(outage) => Some(outage),
            LinkState::Unverified | LinkState::Up { .. } => None,
        }
    }

    fn is_cut(&self) -> bool {
        self.outage().is_some_and(|outage| outage.is_cut)
    }

    /// Returns a time at or after which this peer has reached another.
    fn reached_at(&self, target: u64) -> Option<Instant> {
        let LinkState::Up { probed_at, report } = &self.state else {
            return None;
        };
        probed_at.checked_sub(Duration::from_millis(*report.reached.get(&target)?))
    }
}

impl LinkTable {
    /// Replaces the set of peers, and notes their heartbeats.
    pub(crate) fn set_peers(&self, peers: Vec<LinkedPeer>, now: Instant) {
        let mut links = self.write();
        let mut previous = std::mem::take(&mut *links);
        for peer in peers {
            let known = previous
                .remove(&peer.id)
                .filter(|link| link.peer.address == peer.address);
            let has_new_heartbeat = known
                .as_ref()
                .and_then(|link| link.peer.heartbeat.zip(peer.heartbeat))
                .is_some_and(|(old, new)| old != new);

            let mut state = known.map_or(LinkState::Unverified, |link| link.state);
            if let LinkState::Down(outage) = &mut state
                && has_new_heartbeat
                && outage.unreachable_for(now) >= HEARTBEAT_DELAY_MAX
            {
                outage.heartbeat_at = Some(now);
            }
            links.insert(peer.id, PeerLink { peer, state });
        }
    }

    pub(crate) fn peers(&self) -> Vec<LinkedPeer> {
        self.read().values().map(|link| link.peer.clone()).collect()
    }

    /// Records the outcome of a probe that was sent at `probed_at`.
    pub(crate) fn record(&self, id: u64, outcome: ProbeOutcome, probed_at: Instant, now: Instant) {
        let has_relay = self.relay_for(id).is_some();
        let mut links = self.write();
        let Some(link) = links.get_mut(&id) else {
            return;
        };
        let was_cut = link.is_cut();

        match (outcome, &mut link.state) {
            (ProbeOutcome::Report(report), state) => *state = LinkState::Up { probed_at, report },
            (ProbeOutcome::Refused, state) => *state = LinkState::Unverified,
            (ProbeOutcome::Failed, LinkState::Down(outage)) => outage.prolong(has_relay, now),
            (ProbeOutcome::Failed, state) => *state = LinkState::Down(LinkOutage::new(now)),
        }

        let LinkedPeer { name, address, .. } = &link.peer;
        if link.is_cut() && !was_cut {
            tracing::warn!(
                node = name,
                address,
                relayed = has_relay,
                "a running node is unreachable from this one; check the network between them"
            );
        } else if was_cut && link.outage().is_none() {
            tracing::info!(node = name, "a node is directly reachable again");
        }
    }

    /// Returns this node's reply to a probe.
    pub(crate) fn report(&self, now: Instant) -> LinkReport {
        let mut report = LinkReport::default();
        for (id, link) in self.read().iter() {
            if let LinkState::Up { probed_at, .. } = link.state {
                let age = now - probed_at;
                report.reached.insert(*id, age.as_millis() as u64);
            } else if link.is_cut() {
                report.cut.push(link.peer.name.clone());
            }
        }
        report
    }

    /// Returns a peer's address, if that very peer answered the last probe there.
    pub(super) fn verified_address(&self, id: u64) -> Option<String> {
        let links = self.read();
        let link = links.get(&id)?;
        matches!(link.state, LinkState::Up { .. }).then(|| link.peer.address.clone())
    }

    /// Returns a peer that has reached `target` since this node's link to it went down.
    pub(super) fn relay_for(&self, target: u64) -> Option<LinkedPeer> {
        let links = self.read();
        let down_since = links.get(&target)?.outage()?.since;
        links
            .values()
            .find(|link| link.reached_at(target) > Some(down_since))
            .map(|link| link.peer.clone())
    }

    /// Returns whether this node reaches `relay`, and `relay` reaches `target`.
    pub(super) fn can_relay(&self, relay: u64, target: u64) -> bool {
        self.read()
            .get(&relay)
            .is_some_and(|link| link.reached_at(target).is_some())
    }

    /// Returns whether the last probe of a peer failed.
    pub(crate) fn is_down(&self, id: u64) -> bool {
        self.read().get(&id).and_then(PeerLink::outage).is_some()
    }

    /// Returns for how long a peer has been unreachable, both directly and through a relay.
    pub(crate) fn unreachable_for(&self, id: u64) -> Option<Duration> {
        if self.relay_for(id).is_some() {
            return None;
        }
        Some(
            self.read()
                .get(&id)?
                .outage()?
                .unreachable_for(Instant::now()),
        )
    }

    /// Returns whether a peer keeps writing heartbeats although there is no route to it. It keeps
    /// its leases too, so no failover is to be expected.
    pub(crate) fn is_isolated(&self, id: u64) -> bool {
        let has_heartbeat = self
            .read()
            .get(&id)
            .and_then(PeerLink::outage)
            .is_some_and(|outage| outage.is_cut && outage.heartbeat_at.is_some());
        has_heartbeat && self.relay_for(id).is_none()
    }

    /// Returns the pairs of running nodes of which at least one cannot reach the other.
    pub(crate) fn cut_links(&self, own_name: &str) -> Vec<[String; 2]> {
        let mut pairs = BTreeSet::new();
        let mut add = |a: &str, b: &str| pairs.insert([a.min(b).to_owned(), a.max(b).to_owned()]);
        for link in self.read().values() {
            if let LinkState::Up { report, .. } = &link.state {
                for other in &report.cut {
                    add(&link.peer.name, other);
                }
            } else if link.is_cut() {
                add(own_name, &link.peer.name);
            }
        }
        pairs.into_iter().collect()
    }

    fn read(&self) -> RwLockReadGuard<'_, BTreeMap<u64, PeerLink>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, BTreeMap<u64, PeerLink>> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}
