//! Keeps a leader's lease alive through a brief disk stall.
//!
//! openraft's heartbeats wait for every fsync on the leader and on the follower. So when they are
//! late, the leader asks for a confirmation that bypasses the Raft core. It does so only for a
//! limited time, so a leader that cannot commit is still replaced.

use std::convert::Infallible;

use futures_util::future::join_all;
use tokio::time::sleep;

use crate::{
    replica::Replica,
    rpc::Keepalive,
    timing::{HEARTBEAT_INTERVAL, PROBE_TIMEOUT},
    type_config::{GroupMember, GroupVote, members},
};

pub(crate) async fn run(replica: &Replica) -> Infallible {
    loop {
        replica.wait_until_leader().await;
        sleep(HEARTBEAT_INTERVAL).await;
        let metrics = replica.metrics();
        if metrics.state.is_leader() && !replica.are_heartbeats_paused() {
            let stalled = members(metrics.membership_config.membership()).filter(|member| {
                replica
                    .liveness
                    .needs_keepalive(member.replica, metrics.vote)
            });
            join_all(stalled.map(|member| send(replica, member, metrics.vote))).await;
        }
    }
}

async fn send(replica: &Replica, to: GroupMember, vote: GroupVote) {
    let sent_at = replica.liveness.now();
    let response = (replica.client).call(to, Keepalive(vote), PROBE_TIMEOUT);
    let confirmed_at = response.await.unwrap_or(false).then_some(sent_at);
    replica
        .liveness
        .record_keepalive(to.replica, vote, confirmed_at);
}
