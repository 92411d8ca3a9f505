//! Decides when to send heartbeats and when to start an election.
//!
//! A follower campaigns only if a quorum has also lost the leader. So a follower that was paused,
//! partitioned or starved of CPU cannot depose a healthy leader. Only the timing is decided here;
//! the election itself is openraft's.

use std::{collections::BTreeSet, convert::Infallible, io, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::{Instant, sleep};

use crate::{
    replica::{Replica, replica_nodes},
    timing::{ELECTION_TIMEOUT, HEARTBEAT_INTERVAL, VOTER_LEASE},
    type_config::{GroupMembership, is_voter, members, quorum_value},
};

/// How long a follower leaves the election to a better candidate before it campaigns itself.
const DEFER_TIMEOUT: Duration = Duration::from_secs(1);

/// The result of asking the other voters about an election.
enum PreVote {
    /// A quorum has a leader or is unreachable.
    Rejected,
    /// A quorum has no leader, and one of its members is a better candidate.
    Deferred,
    Granted,
}

/// Runs until the Raft core stops.
pub(crate) async fn run(replica: &Replica) -> io::Result<Infallible> {
    let trigger = replica.raft.trigger();
    let mut leaderless_since = None;
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        let metrics = replica.metrics();
        if metrics.last_log_index.is_none() && is_due_to_found(replica) {
            // All founders use the same list, which is safe. It is rejected if another founder has
            // reached this replica first.
            drop(
                replica
                    .raft
                    .initialize(replica_nodes(&replica.founders))
                    .await,
            );
            continue;
        }
        let membership = metrics.membership_config.membership();
        if metrics.state.is_leader() {
            trigger.heartbeat().await.map_err(io::Error::other)?;
            continue;
        }
        let silence = replica.liveness.leader_silence();
        let is_sole_voter = quorum_value(membership, |voter| voter == metrics.id) == Some(true);
        let is_due = is_sole_voter
            || silence.map_or(
                replica.is_new || replica.liveness.uptime() >= ELECTION_TIMEOUT,
                |silence| silence >= ELECTION_TIMEOUT,
            );
        let pre_vote = if is_due && is_voter(membership, metrics.id) {
            pre_vote(replica, membership).await?
        } else {
            PreVote::Rejected
        };
        let should_campaign = match pre_vote {
            PreVote::Rejected => {
                leaderless_since = None;
                false
            }
            PreVote::Deferred => {
                leaderless_since.get_or_insert_with(Instant::now).elapsed() >= DEFER_TIMEOUT
            }
            PreVote::Granted => true,
        };
        if should_campaign && replica.metrics().vote == metrics.vote {
            leaderless_since = None;
            trigger.elect().await.map_err(io::Error::other)?;
            let mut updates = replica.raft.metrics();
            let decided = updates.wait_for(|new| new.vote > metrics.vote && new.vote.committed);
            // After a timeout, the next iteration tries again.
            drop(tokio::time::timeout(VOTER_LEASE, decided).await);
        }
    }
}

/// Returns whether this replica should found the group. The first founder does so at once, which
/// makes it the first leader; the others only if it seems to be down.
fn is_due_to_found(replica: &Replica) -> bool {
    let mut founders = replica.founders.iter();
    match founders.position(|founder| *founder == replica.client.local) {
        Some(0) => true,
        Some(_) => replica.liveness.uptime() >= 2 * DEFER_TIMEOUT,
        None => false,
    }
}

async fn pre_vote(replica: &Replica, membership: &GroupMembership) -> io::Result<PreVote> {
    let client = &replica.client;
    // The longest log is the best candidate. Mixing in the group spreads ties over the nodes.
    let rank = |last_log, replica: u64| (last_log, replica ^ client.group.0);
    let local_rank = rank(replica.log.last_log_id().await?, client.local.replica);
    let mut probes: FuturesUnordered<_> = members(membership)
        .filter(|member| *member != client.local && is_voter(membership, member.replica))
        .map(|member| async move { (member.replica, client.probe(member).await) })
        .collect();
    let mut leaderless = BTreeSet::from([client.local.replica]);
    let mut result = PreVote::Granted;
    while quorum_value(membership, |voter| leaderless.contains(&voter)) != Some(true) {
        match probes.next().await {
            None => return Ok(PreVote::Rejected),
            Some((voter, Ok(response))) if !response.has_leader => {
                leaderless.insert(voter);
                if rank(response.last_log, voter) > local_rank {
                    result = PreVote::Deferred;
                }
            }
            Some(_) => {}
        }
    }
    Ok(result)
}
