//! The leader's clock, which determines lease expiry: how entries are timestamped, and when they
//! cannot be.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    handler, membership,
    node::{KnownLeader, RaftNode},
    rpc::RaftHello,
    type_config::RaftVote,
};
use crate::channel::RpcTopic;

/// Interval between comparisons with the other members' clocks.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(2);
const HELLO_TIMEOUT: Duration = Duration::from_millis(500);

/// The state of this node's clock while it is the leader.
#[derive(Clone, Copy, Debug)]
pub(crate) enum LeaderClockState {
    /// The clock has not been compared with the other members' since the election.
    Unknown,
    /// The clock read `clock_ms` at `verified_at`. Later times are derived from the monotonic
    /// clock, so that a clock jump cannot expire leases.
    Verified {
        vote: RaftVote,
        verified_at: Instant,
        clock_ms: u64,
    },
    /// The clock is skewed relative to the other members'.
    Skewed { vote: RaftVote },
}

/// The timestamp available for a new entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaderClockReading {
    /// The clock has not been checked yet, so lease operations wait.
    Pending,
    Ms(u64),
    /// The clock is skewed, so lease operations are rejected.
    Skewed,
}

impl LeaderClockState {
    /// Reads the clock under a vote. A check made under an earlier vote no longer counts.
    pub(crate) fn read(&self, current_vote: RaftVote) -> LeaderClockReading {
        match *self {
            Self::Verified {
                vote,
                verified_at,
                clock_ms,
            } if vote == current_vote => {
                // Both terms are rounded down, so add 1 ms to keep the sum from lagging behind the
                // clock.
                LeaderClockReading::Ms(clock_ms + verified_at.elapsed().as_millis() as u64 + 1)
            }
            Self::Skewed { vote } if vote == current_vote => LeaderClockReading::Skewed,
            Self::Verified { .. } | Self::Skewed { .. } | Self::Unknown => {
                LeaderClockReading::Pending
            }
        }
    }
}

/// Prevents a leader with a skewed clock from granting leases whose expiry the other members would
/// disagree with.
pub(crate) async fn monitor_skew(node: Arc<RaftNode>) {
    let mut ticks = interval(CLOCK_CHECK_INTERVAL.min(node.options.clock_skew_max * 5));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut metrics = node.raft.metrics();
    loop {
        let vote = metrics.borrow_and_update().vote;
        let is_unchecked = node.clock_state.borrow().read(vote) == LeaderClockReading::Pending;
        let is_leader = node.leader() == KnownLeader::Local;
        if is_leader && is_unchecked {
            check_skew(&node, vote).await;
        }
        tokio::select! {
            _ = ticks.tick() => if is_leader && !is_unchecked {
                check_skew(&node, vote).await;
            },
            changed = metrics.changed() => if changed.is_err() { return },
            () = node.cancel.cancelled() => return,
        }
    }
}

async fn check_skew(node: &Arc<RaftNode>, vote: RaftVote) {
    let skew = measure_skew(node).await;
    if skew.unsigned_abs() <= node.options.clock_skew_max.as_millis() as u64 {
        node.clock_state.send_replace(LeaderClockState::Verified {
            vote,
            verified_at: Instant::now(),
            clock_ms: node.now_ms(),
        });
        return;
    }
    let previous = node
        .clock_state
        .send_replace(LeaderClockState::Skewed { vote });
    if previous.read(vote) != LeaderClockReading::Skewed {
        tracing::error!(
            skew_ms = skew,
            "the leader's clock is skewed relative to the other members; it will grant no \
             leases and is transferring leadership"
        );
    }
    let deadline = Instant::now() + node.options.timings.election_max * 6;
    let handed = tokio::select! {
        handed = membership::transfer(node, None, deadline) => handed,
        () = node.cancel.cancelled() => return,
    };
    tracing::info!(?handed, "attempted to transfer leadership");
}

/// Returns how far the median of all live members' clocks is ahead of this node's clock, in
/// milliseconds.
async fn measure_skew(node: &RaftNode) -> i64 {
    let metrics = node.metrics();
    let members = metrics.membership_config.membership();
    let own_hello = handler::hello(node);
    let others = members.nodes().filter(|(id, _)| **id != node.id);
    let requests = others.map(|(id, peer)| async {
        let sent_ms = node.now_ms();
        let requests = node.request::<_, RaftHello>(
            *id,
            &peer.address,
            RpcTopic::Hello,
            &own_hello,
            HELLO_TIMEOUT,
        );
        let hello = requests.await.ok()?;
        let midpoint_ms = sent_ms.midpoint(node.now_ms());
        Some(hello.clock_ms as i64 - midpoint_ms as i64)
    });
    let mut skews = vec![0];
    skews.extend(
        futures_util::future::join_all(requests)
            .await
            .into_iter()
            .flatten(),
    );
    skews.sort_unstable();
    let (low, high) = (skews[(skews.len() - 1) / 2], skews[skews.len() / 2]);
    low.midpoint(high)
}
