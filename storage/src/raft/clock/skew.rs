//! Reads the members' wall clocks.

use std::collections::BTreeMap;

use futures_util::future::join_all;

use crate::{
    channel::RpcTopic,
    raft::{RaftStore, handler, node::RaftNode, probe::PROBE_TIMEOUT, rpc::RaftHello},
    steady_clock::SteadyClock,
};

/// Returns the members whose wall clocks are skewed, by name, with the number of milliseconds by
/// which each is ahead of the median. Members that do not respond are left out.
pub async fn clock_skews(store: &RaftStore) -> BTreeMap<String, i64> {
    let node = &store.node;
    let clocks = wall_clocks(node).await;

    let mut readings: Vec<_> = clocks.iter().map(|wall| wall.clock.now_ms()).collect();
    if readings.len().is_multiple_of(2) {
        // Store time breaks the tie.
        readings.push(node.now_ms());
    }
    readings.sort_unstable();
    let median = SteadyClock::starting_at(readings[readings.len() / 2]);

    let error_ms = clocks
        .iter()
        .map(|wall| wall.round_trip_ms)
        .max()
        .unwrap_or(0);
    clocks
        .into_iter()
        .map(|wall| {
            (
                wall.name,
                wall.clock.now_ms().cast_signed() - median.now_ms().cast_signed(),
            )
        })
        .filter(|(_, skew_ms)| skew_ms.unsigned_abs() > node.skew_ms_max() + error_ms)
        .collect()
}

/// Returns the latest time that the wall clocks of a majority of the voters have reached.
pub(super) async fn majority_clock(node: &RaftNode) -> Option<SteadyClock> {
    let voters: Vec<_> = node
        .metrics()
        .membership_config
        .membership()
        .voter_ids()
        .collect();
    let mut clocks = wall_clocks(node).await;
    clocks.retain(|wall| voters.contains(&wall.member));
    clocks.sort_by_cached_key(|wall| wall.clock.now_ms());
    clocks
        .iter()
        .rev()
        .nth(voters.len() / 2)
        .map(|wall| wall.clock)
}

struct MemberWallClock {
    member: u64,
    name: String,
    /// Behind the member's clock by at most the round trip.
    clock: SteadyClock,
    round_trip_ms: u64,
}

async fn wall_clocks(node: &RaftNode) -> Vec<MemberWallClock> {
    let own_hello = &handler::hello(node);
    let requests = node.peers().into_iter().map(|(member, peer)| async move {
        let elapsed = SteadyClock::starting_at(0);
        let hello: RaftHello = node
            .request(
                member,
                &peer.address,
                RpcTopic::Hello,
                own_hello,
                PROBE_TIMEOUT,
            )
            .await
            .ok()?;
        Some(MemberWallClock {
            member,
            name: peer.name,
            clock: SteadyClock::starting_at(hello.clock_ms),
            round_trip_ms: elapsed.now_ms(),
        })
    });

    let mut clocks: Vec<_> = join_all(requests).await.into_iter().flatten().collect();
    clocks.push(MemberWallClock {
        member: node.id,
        name: node.options.name.clone(),
        // Readings are rounded down, which must not leave store time behind the local clock.
        clock: SteadyClock::starting_at(node.wall_ms() + 2),
        round_trip_ms: 0,
    });
    clocks
}
