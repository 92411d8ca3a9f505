//! Buffer groups on slow disks and processors, with 20 ms between their nodes (I14).

use hermod_replication::internal::abdicate;

use crate::sim::{Cluster, ClusterOptions, LinkQuality, Shutdown, Slowness, millis, secs};

/// Starts two groups, which share each node's Raft log and so wait for each other's syncs.
fn distant_cluster() -> Cluster {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        groups: 2,
        ..ClusterOptions::default()
    });
    cluster
        .network
        .set_quality(LinkQuality::with_delay(millis(20)));
    cluster.write_interval = Some(millis(500));
    cluster
}

#[test]
fn i14_groups_that_are_slow_everywhere_keep_their_leaders_and_can_elect_others() {
    for slowness in Slowness::BEARABLE
        .into_iter()
        .chain([Slowness::syncs(1000)])
    {
        eprintln!("{slowness:?}");
        let mut cluster = distant_cluster();
        for node in cluster.all() {
            cluster.slow_down(node, slowness);
        }
        let longest_pause = secs(2) + 10 * slowness.sync_time;
        cluster.assert_keeps_running(secs(20), longest_pause);

        cluster.stop(0, Shutdown::Kill);
        cluster.run_for(millis(10));
        let failover = cluster.wait_for_writes(1);
        assert!(failover <= secs(3) + 3 * longest_pause, "{failover:?}");

        cluster.heal();
        cluster.assert_keeps_running(secs(3), secs(2));
        cluster.assert_converges();
    }
}

#[test]
fn i14_one_node_with_a_tenth_of_a_core_ends_no_session() {
    let mut cluster = distant_cluster();
    for node in [0, 1] {
        cluster.slow_down(node, Slowness::TENTH_OF_A_CORE);
        cluster.assert_keeps_running(secs(5), secs(2));
        cluster.heal();
    }
}

#[test]
fn i14_a_quick_and_a_slow_survivor_elect_a_leader() {
    for slow in [1, 2] {
        let mut cluster = distant_cluster();
        cluster.slow_down(slow, Slowness::syncs(1000));
        cluster.stop(0, Shutdown::Kill);
        cluster.run_for(millis(10));

        let failover = cluster.wait_for_writes(1);
        assert!(failover <= secs(30), "{failover:?}");
    }
}

#[test]
fn i14_groups_recover_from_syncs_of_five_seconds() {
    let mut cluster = distant_cluster();
    for node in cluster.all() {
        cluster.slow_down(node, Slowness::syncs(5000));
    }
    cluster.run_for(secs(40));

    cluster.heal();
    let recovery = cluster.wait_for_writes(2);
    assert!(recovery <= secs(8), "{recovery:?}");
    cluster.assert_converges();
}

#[test]
fn i14_a_slow_leader_abdicates_whether_busy_or_quiet() {
    for write_interval in [Some(millis(100)), None] {
        let mut cluster = distant_cluster();
        cluster.write_interval = write_interval;
        cluster.slow_down(0, Slowness::syncs(1000));
        cluster.run_for(secs(2));

        let group = cluster.group(0, 0).unwrap();
        cluster.spawn(0, async move { abdicate(&group).await });
        let time = cluster.run_until("another node leads", |cluster| cluster.leader() > Some(0));
        assert!(time <= secs(5), "{time:?}");

        cluster.write_interval = Some(millis(500));
        cluster.run_for(secs(10));
        assert_eq!(cluster.models[0].sessions, 2);
    }
}

#[test]
fn i14_a_busy_host_does_not_delay_a_failover() {
    let mut cluster = distant_cluster();
    for _ in 0..10 {
        for (is_paused, time) in [(true, millis(90)), (false, millis(500))] {
            for node in cluster.all() {
                cluster.set_paused(node, is_paused);
            }
            cluster.run_for(time);
        }
    }

    cluster.stop(0, Shutdown::Kill);
    let failover = cluster.run_until("another node leads", |cluster| cluster.leader().is_some());
    assert!(failover <= secs(2), "{failover:?}");
}

/// Starts a cluster whose followers have extended their leader's lease.
fn starved_cluster() -> Cluster {
    let mut cluster = distant_cluster();
    for node in cluster.all() {
        cluster.slow_down(node, Slowness::TENTH_OF_A_CORE);
    }
    cluster.run_for(secs(3));
    cluster
}

#[test]
fn i14_starved_nodes_wait_for_each_other_until_they_have_recovered() {
    let mut cluster = starved_cluster();
    cluster
        .network
        .set_quality(LinkQuality::with_delay(millis(600)));
    cluster.assert_keeps_running(secs(20), secs(10));

    cluster.network.set_quality(LinkQuality::default());
    cluster.heal();
    cluster.assert_keeps_running(secs(10), secs(5));
    cluster.stop(0, Shutdown::Kill);
    let failover = cluster.run_until("another node leads", |cluster| cluster.leader().is_some());
    assert!(failover <= secs(2), "{failover:?}");
}

#[test]
fn i5_an_extended_lease_is_honored_by_followers_that_restart() {
    for how in [Shutdown::Kill, Shutdown::PowerLoss] {
        let mut cluster = starved_cluster();
        cluster.isolate(0);
        cluster.restart(1, how);
        cluster.restart(2, how);

        cluster.run_for(millis(2500));
        assert_eq!(cluster.leader(), Some(0));
        cluster.run_until("another node leads", |cluster| cluster.leader() > Some(0));
    }
}
