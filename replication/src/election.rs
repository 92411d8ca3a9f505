//! Decides when to send heartbeats and when to start an election.
//!
//! A follower campaigns only if a quorum has also lost the leader. So a follower that was paused,
//! partitioned or starved of CPU cannot depose a healthy leader. Only the timing is decided here;
//! the election itself is openraft's.

use std::{collections::BTreeSet, convert::Infallible, io, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use hermod_storage::internal::{NOBODY, skip_terms};
use tokio::time::{Instant, sleep};

use crate::{
    replica::Replica,
    timing::{APPEND_TIMEOUT, ELECTION_TIMEOUT, HEARTBEAT_INTERVAL, VOTER_LEASE},
    type_config::{GroupMembership, GroupMetrics, is_voter, members, quorum_value},
};

/// How long a follower leaves the election to a better candidate before it campaigns itself.
const DEFER_TIMEOUT: Duration = Duration::from_secs(1);

/// A new leader and then its follower each sync the leader's vote and its first entry.
const SYNCS_PER_ANNOUNCEMENT: u32 = 4;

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
    // Whether the stored term may be older than one that this replica has won.
    let mut may_reuse_term = replica.liveness.leader_silence().is_some();
    loop {
        sleep(HEARTBEAT_INTERVAL).await;
        let metrics = replica.metrics();
        may_reuse_term &= !metrics.vote.committed;

        let membership = metrics.membership_config.membership();
        if metrics.state.is_leader() {
            if !replica.are_heartbeats_paused() {
                trigger.heartbeat().await.map_err(io::Error::other)?;
            }
            continue;
        }
        let pre_vote = if is_due(replica, &metrics) && is_voter(membership, metrics.id) {
            pre_vote(replica, membership).await?
        } else {
            PreVote::Rejected
        };
        let should_campaign = match pre_vote {
            PreVote::Rejected => {
                leaderless_since = None;
                false
            }
            PreVote::Deferred if metrics.current_term == 0 && replica.is_first_founder => true,
            PreVote::Deferred => {
                leaderless_since.get_or_insert_with(Instant::now).elapsed() >= DEFER_TIMEOUT
            }
            PreVote::Granted => true,
        };
        // A leader or another candidate may have turned up during the pre-vote.
        if should_campaign && is_due(replica, &metrics) && replica.metrics().vote == metrics.vote {
            leaderless_since = None;
            if may_reuse_term && membership.voter_ids().count() > 1 {
                if !skip_terms(
                    &replica.raft,
                    replica.log.last_log_id().await?,
                    rand::random(),
                )
                .await
                {
                    continue;
                }
                may_reuse_term = false;
            }
            trigger.elect().await.map_err(io::Error::other)?;
            let mut updates = replica.raft.metrics();
            // The requests are sent only once this replica's own vote is durable.
            let saved = updates
                .wait_for(|new| new.vote > metrics.vote && new.vote.leader_id.node_id != NOBODY);
            drop(tokio::time::timeout(APPEND_TIMEOUT, saved).await);
            let decided = updates.wait_for(|new| new.vote > metrics.vote && new.vote.committed);
            // After a timeout, the next iteration tries again.
            drop(tokio::time::timeout(VOTER_LEASE, decided).await);
        }
    }
}

/// Returns whether this replica has been without a leader for long enough to seek an election.
fn is_due(replica: &Replica, metrics: &GroupMetrics) -> bool {
    let (liveness, membership) = (&replica.liveness, metrics.membership_config.membership());
    if quorum_value(membership, |voter| voter == metrics.id) == Some(true) {
        return true;
    }
    let is_leader_overdue = match liveness.leader_silence() {
        Some(silence) => silence >= ELECTION_TIMEOUT,
        // The first founder becomes the first leader, unless it seems to be down.
        None => replica.is_first_founder || liveness.uptime() >= 2 * DEFER_TIMEOUT,
    };
    // A candidate that has this replica's vote gets time to announce its victory.
    let grace = ELECTION_TIMEOUT + SYNCS_PER_ANNOUNCEMENT * replica.log.sync_times.sustained();
    is_leader_overdue && liveness.since_grant().is_none_or(|time| time >= grace)
}

async fn pre_vote(replica: &Replica, membership: &GroupMembership) -> io::Result<PreVote> {
    if !replica.may_campaign().await? {
        return Ok(PreVote::Rejected);
    }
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
            Some((voter, Ok(response))) if !response.has_leader && !response.is_conflicting => {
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
