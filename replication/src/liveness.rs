//! Tracks when a replica last heard from its leader, and when its followers last confirmed it.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use crate::{
    sync::lock,
    timing::{OWNER_LEASE, boot_time},
    type_config::{GroupMetrics, GroupVote, quorum_value},
};

/// What a replica knows about the other replicas' health.
pub(crate) struct PeerLiveness {
    started_at: Duration,
    leader_heard_at: Mutex<Option<Duration>>,
    acks: Mutex<BTreeMap<u64, FollowerAck>>,
}

/// A follower's latest confirmation of this replica as its leader.
#[derive(Clone, Copy)]
pub(crate) struct FollowerAck {
    pub(crate) vote: GroupVote,
    /// When the confirmed request was sent, according to [`boot_time`].
    pub(crate) sent_at: Duration,
    pub(crate) available_bytes: u64,
}

impl PeerLiveness {
    pub(crate) fn new() -> Self {
        Self {
            started_at: boot_time(),
            leader_heard_at: Mutex::default(),
            acks: Mutex::default(),
        }
    }

    pub(crate) fn uptime(&self) -> Duration {
        boot_time().saturating_sub(self.started_at)
    }

    pub(crate) fn record_leader(&self) {
        *lock(&self.leader_heard_at) = Some(boot_time());
    }

    /// Returns the time since this replica last heard from a leader, or `None` if it never has.
    pub(crate) fn leader_silence(&self) -> Option<Duration> {
        lock(&self.leader_heard_at).map(|heard_at| boot_time().saturating_sub(heard_at))
    }

    pub(crate) fn record_ack(&self, replica: u64, ack: FollowerAck) {
        lock(&self.acks).insert(replica, ack);
    }

    /// Returns whether a follower used to confirm this replica under `vote` and no longer does.
    pub(crate) fn has_gone_silent(&self, replica: u64, vote: GroupVote) -> bool {
        let acks = lock(&self.acks);
        acks.get(&replica)
            .is_some_and(|ack| ack.vote == vote && !is_current(ack, vote))
    }

    /// Returns whether a follower has confirmed this replica within the lease.
    pub(crate) fn is_following(&self, replica: u64, vote: GroupVote) -> bool {
        let acks = lock(&self.acks);
        acks.get(&replica).is_some_and(|ack| is_current(ack, vote))
    }

    /// Returns whether this replica leads, and a quorum has confirmed that within the lease (I5).
    pub(crate) fn holds_lease(&self, metrics: &GroupMetrics) -> bool {
        let is_confirmed =
            |voter: u64| voter == metrics.id || self.is_following(voter, metrics.vote);
        metrics.state.is_leader()
            && metrics.running_state.is_ok()
            && quorum_value(metrics.membership_config.membership(), is_confirmed) == Some(true)
    }

    /// Returns the free space that this leader and a quorum of the voters all have.
    pub(crate) fn quorum_available_bytes(&self, metrics: &GroupMetrics, local_bytes: u64) -> u64 {
        let acks = lock(&self.acks);
        let available = |voter: u64| match acks.get(&voter) {
            _ if voter == metrics.id => local_bytes,
            Some(ack) if is_current(ack, metrics.vote) => ack.available_bytes,
            _ => 0,
        };
        let quorum = quorum_value(metrics.membership_config.membership(), available);
        quorum.unwrap_or(0).min(local_bytes)
    }
}

fn is_current(ack: &FollowerAck, vote: GroupVote) -> bool {
    ack.vote == vote && boot_time().saturating_sub(ack.sent_at) < OWNER_LEASE
}
