//! Membership changes under load, and recovery from the loss of a quorum.

use hermod_replication::GroupMember;

use crate::sim::{Cluster, ClusterOptions, LinkQuality, Shutdown, millis, secs};

fn with_nodes(nodes: usize) -> Cluster {
    Cluster::ready_with(ClusterOptions {
        nodes,
        ..ClusterOptions::default()
    })
}

/// Asks a node whether it should recover the group, given the nodes that still exist.
fn should_recover(cluster: &mut Cluster, node: usize, existing: &[usize]) -> bool {
    let hosts: Vec<GroupMember> = existing.iter().map(|node| cluster.member(*node)).collect();
    let group = cluster.group(node, 0).unwrap();
    cluster.run_on(node, async move {
        let exists = |member| hosts.contains(&member);
        group.is_best_survivor(&hosts, exists).await
    })
}

#[test]
fn i1_a_group_shrinks_grows_and_moves_to_other_nodes_under_load() {
    let mut cluster = with_nodes(6);
    cluster.models[0].retention = Some(100);
    for voters in [&[0, 1][..], &[0], &[0, 1, 3], &[2, 4, 5], &[0, 1, 2]] {
        cluster.set_voters(voters);
        cluster.assert_converges();
        assert!(voters.contains(&cluster.leader().unwrap()));
        cluster.wait_for_writes(10);
    }
}

#[test]
fn i1_a_membership_change_survives_the_loss_of_the_leader_at_any_moment() {
    let mut cluster = with_nodes(4);
    cluster.models[0].retention = Some(20);
    let delay = LinkQuality::with_delay(millis(30));
    cluster.network.set_quality(delay);
    for round in 0..10 {
        let leader = cluster.leader().unwrap();
        let voters = cluster.desired_voters();
        let mut followers = voters.iter().map(|voter| voter.node as usize);
        let removed = followers.find(|node| *node != leader).unwrap();
        let voters: Vec<_> = cluster.all().filter(|node| *node != removed).collect();
        cluster.set_voters(&voters);
        cluster.run_for(millis(200 + 110 * round));
        cluster.stop(leader, Shutdown::PowerLoss);
        cluster.wait_for_writes(2);
        cluster.start(leader);
        cluster.run_until("the change is complete", Cluster::has_desired_voters);
        cluster.wait_for_writes(2);
    }
    cluster.assert_converges();
}

#[test]
fn a_new_replica_does_not_vote_before_it_has_caught_up() {
    let mut cluster = with_nodes(4);
    cluster.isolate(3);
    cluster.set_voters(&[0, 1, 3]);
    cluster.run_for(secs(2));
    let replicas = cluster.status(0).unwrap().replicas;
    assert_eq!(replicas.len(), 4);
    for replica in replicas {
        assert_eq!(replica.is_voter, replica.member.node != 3);
    }
    cluster.stop(1, Shutdown::Kill);
    cluster.wait_for_writes(5);
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn the_last_survivor_recovers_the_group_with_everything_that_reached_it() {
    let mut cluster = Cluster::ready();
    cluster.wait_for_writes(30);
    assert!(!should_recover(&mut cluster, 2, &[0, 1, 2]));
    cluster.restart(0, Shutdown::Wipe);
    cluster.stop(1, Shutdown::Kill);
    cluster.restart(2, Shutdown::PowerLoss);
    cluster.run_for(secs(3));
    // Node 1 is only down, and may have more.
    assert!(!should_recover(&mut cluster, 2, &[0, 1, 2]));
    cluster.restart(1, Shutdown::Wipe);
    cluster.run_for(secs(1));
    assert_eq!(cluster.models[0].sessions, 1);
    assert!(!should_recover(&mut cluster, 0, &[0, 1, 2]));
    assert!(should_recover(&mut cluster, 2, &[0, 1, 2]));
    cluster.group(2, 0).unwrap().recover_as_sole_voter();
    cluster.assert_converges();
}

#[test]
fn i5_a_removed_replica_does_not_recover_a_group_that_has_moved_on() {
    let mut cluster = with_nodes(6);
    cluster.isolate(2);
    cluster.set_voters(&[3, 4, 5]);
    cluster.assert_converges();
    cluster.stop(0, Shutdown::Wipe);
    cluster.stop(1, Shutdown::Wipe);
    // Node 2 still believes that it and the two lost nodes are the voters.
    assert!(!should_recover(&mut cluster, 2, &[2, 3, 4, 5]));
    cluster.network.heal();
    assert!(!should_recover(&mut cluster, 2, &[2, 3, 4, 5]));
}

#[test]
fn of_two_survivors_without_a_quorum_only_the_more_advanced_recovers() {
    let mut cluster = with_nodes(4);
    cluster.set_voters(&[0, 1, 2, 3]);
    cluster.assert_converges();
    cluster.isolate(3);
    cluster.wait_for_writes(5);
    cluster.stop(0, Shutdown::Wipe);
    cluster.stop(1, Shutdown::Wipe);
    cluster.network.heal();
    cluster.run_for(secs(2));
    assert!(!should_recover(&mut cluster, 3, &[2, 3]));
    assert!(should_recover(&mut cluster, 2, &[2, 3]));
    cluster.set_voters(&[2, 3]);
    cluster.group(2, 0).unwrap().recover_as_sole_voter();
    cluster.assert_converges();
}
