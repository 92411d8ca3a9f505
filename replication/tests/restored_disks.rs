//! Replicas whose disks were set back, and links that are cut.

use std::time::Duration;

use hermod_replication::{
    GroupMember,
    internal::{ConflictingReplica, conflicting_replicas},
};

use crate::sim::{Cluster, ClusterOptions, Shutdown, millis, secs};

/// Long enough for two checkpoints, after which the Raft log is purged.
const PURGE_TIME: Duration = Duration::from_secs(12);

pub(crate) fn conflicts(cluster: &mut Cluster, node: usize) -> Vec<GroupMember> {
    let group = cluster.group(node, 0).unwrap();
    cluster.run_on(node, async move { conflicting_replicas(&group).await })
}

fn assert_fails_over(cluster: &mut Cluster) {
    cluster.stop(cluster.leader().unwrap(), Shutdown::Kill);
    assert!(cluster.wait_for_writes(2) <= secs(3));
    cluster.heal();
    cluster.assert_converges();
}

/// Has nodes 0 and 1 acknowledge batches, and then nodes 1 and 2 continue without them.
fn fork(cluster: &mut Cluster, before_outage: impl Fn(&mut Cluster), outage: Shutdown) {
    let copy = cluster.disk(1).sim.copy();
    cluster.stop(2, Shutdown::Kill);
    before_outage(cluster);
    cluster.stop(0, outage);
    cluster.stop(1, outage);

    cluster.models[0].forget();
    cluster.start_from(1, copy);
    cluster.start(2);
    cluster.wait_for_writes(3);
}

fn contents(cluster: &Cluster, node: usize) -> Vec<Vec<u8>> {
    let segments = cluster.segments(node, 0);
    segments
        .iter()
        .map(|path| cluster.disk(node).sim.content(path))
        .collect()
}

/// Starts node 0, and checks that it keeps its copy until that is discarded.
fn assert_kept_until_discarded(cluster: &mut Cluster) {
    cluster.start(0);
    cluster.run_for(secs(1));
    let kept = contents(cluster, 0);
    cluster.run_for(secs(4));

    let leader = cluster.leader().unwrap();
    assert_eq!(conflicts(cluster, leader), [cluster.member(0)]);
    assert_eq!(contents(cluster, 0), kept);
    let replicas = cluster.status(leader).unwrap().replicas;
    assert_eq!(replicas.iter().filter_map(|replica| replica.lag).count(), 2);

    let group = cluster.group(0, 0).unwrap();
    cluster.run_on(0, async move {
        let replica = ConflictingReplica::find(&group).await.unwrap().unwrap();
        replica.discard().await.unwrap();
    });
    cluster.assert_converges();
    assert_eq!(conflicts(cluster, leader), []);
}

#[test]
fn i1_a_replica_that_was_set_back_is_rebuilt() {
    for (node, age) in [(2, millis(300)), (2, PURGE_TIME), (0, secs(1))] {
        let mut cluster = Cluster::ready();
        let copy = cluster.disk(node).sim.copy();
        cluster.run_for(age);
        cluster.stop(node, Shutdown::Kill);

        cluster.start_from(node, copy);
        assert!(cluster.wait_for_writes(4) <= secs(3));
        cluster.assert_converges();
        assert_fails_over(&mut cluster);
    }
}

#[test]
fn i1_a_replica_that_was_set_back_elects_no_leader_that_lacks_its_entries() {
    let mut cluster = Cluster::ready();
    let copy = cluster.disk(1).sim.copy();
    cluster.stop(2, Shutdown::Kill);
    cluster.wait_for_writes(10);
    cluster.stop(1, Shutdown::Kill);
    cluster.start_from(1, copy);
    cluster.run_until("the leader notices", |cluster| cluster.leader().is_none());

    cluster.stop(0, Shutdown::Kill);
    cluster.restart(1, Shutdown::PowerLoss);
    cluster.start(2);
    cluster.run_for(secs(5));
    assert_eq!(cluster.leader(), None);
    let replicas = cluster.status(2).unwrap().replicas;
    assert!(
        replicas
            .iter()
            .any(|replica| replica.member.node == 1 && !replica.is_voter)
    );

    cluster.start(0);
    cluster.assert_converges();
}

#[test]
fn i6_a_replica_keeps_even_the_last_batch_that_its_group_replaced() {
    let mut cluster = Cluster::ready();
    fork(
        &mut cluster,
        |cluster| {
            cluster.wait_for_writes(1);
        },
        Shutdown::Kill,
    );
    assert_kept_until_discarded(&mut cluster);
}

#[test]
fn i6_a_conflict_is_found_after_either_log_was_purged() {
    for (before, after) in [(PURGE_TIME, Duration::ZERO), (secs(1), PURGE_TIME)] {
        let mut cluster = Cluster::ready();
        fork(
            &mut cluster,
            |cluster| cluster.run_for(before),
            Shutdown::PowerLoss,
        );
        cluster.run_for(after);
        cluster.restart(1, Shutdown::PowerLoss);
        cluster.restart(2, Shutdown::PowerLoss);
        cluster.wait_for_writes(2);
        assert_kept_until_discarded(&mut cluster);
    }
}

#[test]
fn i6_a_conflict_is_found_if_the_restored_replica_leads_both_histories() {
    let mut cluster = Cluster::ready();
    // Node 2 falls behind the copy, so node 1 wins the election after the outage.
    cluster.stop(2, Shutdown::Kill);
    cluster.wait_for_writes(3);
    let lead = |cluster: &mut Cluster| {
        cluster.hand_over(0, 1).unwrap();
        cluster.wait_for_writes(5);
    };
    fork(&mut cluster, lead, Shutdown::Kill);
    assert_eq!(cluster.leader(), Some(1));
    assert_kept_until_discarded(&mut cluster);
}

#[test]
fn i6_a_conflicting_replica_keeps_its_copy_after_it_was_removed() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        nodes: 4,
        ..ClusterOptions::default()
    });
    fork(
        &mut cluster,
        |cluster| cluster.run_for(secs(1)),
        Shutdown::Kill,
    );
    cluster.set_voters(&[1, 2, 3]);
    cluster.assert_converges();

    cluster.start(0);
    cluster.run_for(secs(10));
    assert_eq!(conflicts(&mut cluster, 0), [cluster.member(0)]);
    assert!(!cluster.segments(0, 0).is_empty());
}

#[test]
fn a_cut_link_to_the_leader_does_not_delay_the_failover() {
    let mut cluster = Cluster::ready();
    cluster.network.cut(0, 2);
    cluster.network.cut(2, 0);
    cluster.run_for(PURGE_TIME);
    assert_eq!(cluster.models[0].sessions, 1);
    assert_fails_over(&mut cluster);
}
