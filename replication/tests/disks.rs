//! Full, slow and failing disks.

use std::{io::ErrorKind, time::Duration};

use hermod_wal::{
    Batch,
    disk::{SimDiskFault, SimFaultPlan},
};

use crate::sim::{Cluster, SEGMENT_BYTES, Shutdown, millis, secs};

/// Returns plans under which every sync, every write or every directory operation fails.
fn failures() -> [SimFaultPlan; 3] {
    let mut plans = [SimFaultPlan::default(); 3];
    let fault = Some(SimDiskFault::next(u32::MAX, ErrorKind::Other));
    (plans[0].sync, plans[1].write, plans[2].name) = (fault, fault, fault);
    plans
}

#[test]
fn i7_one_failing_disk_does_not_stop_the_group_and_its_replica_recovers() {
    let mut cluster = Cluster::ready();
    cluster.models[0].retention = Some(50);
    for faults in failures() {
        for offset in [0, 1] {
            let node = (cluster.leader().unwrap() + offset) % 3;
            cluster.disk(node).sim.set_faults(faults);
            assert!(cluster.wait_for_writes(30) <= secs(7));
            // What a failed sync did not write is now gone from the cache too.
            cluster.disk(node).sim.evict();
            cluster.heal();
            cluster.assert_converges();
        }
    }
}

#[test]
fn i7_nothing_is_acknowledged_while_all_syncs_fail_and_the_group_then_recovers() {
    let mut cluster = Cluster::ready();
    cluster.run_for(millis(50));
    let acknowledged = cluster.models[0].acknowledged;
    for node in cluster.all() {
        cluster.disk(node).sim.set_faults(failures()[0]);
    }
    cluster.run_for(secs(10));
    assert_eq!(cluster.models[0].acknowledged, acknowledged);
    cluster.heal();
    cluster.assert_converges();
    for node in cluster.all() {
        cluster.stop(node, Shutdown::PowerLoss);
    }
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i13_a_slow_follower_does_not_slow_the_group() {
    let mut cluster = Cluster::ready();
    cluster.disk(2).set_sync_time(secs(2));
    assert!(cluster.wait_for_writes(50) <= millis(5100));
    assert_eq!(cluster.models[0].sessions, 1);
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i13_a_leader_whose_disk_hangs_is_replaced() {
    let mut cluster = Cluster::ready();
    cluster.disk(0).set_sync_time(Duration::MAX);
    let has_moved = |cluster: &Cluster| cluster.leader().is_some_and(|leader| leader != 0);
    let failover = cluster.run_until("another node leads", has_moved);
    assert!(failover + cluster.wait_for_writes(2) <= secs(4));
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i13_a_leader_with_a_slow_disk_steps_aside_and_is_no_successor() {
    let mut cluster = Cluster::ready();
    cluster.disk(0).set_sync_time(millis(300));
    let has_moved = |cluster: &Cluster| cluster.leader().is_some_and(|leader| leader != 0);
    assert!(cluster.run_until("another node leads", has_moved) <= secs(6));
    assert!(cluster.wait_for_writes(30) <= millis(3100));
    let group = cluster.group(cluster.leader().unwrap(), 0).unwrap();
    assert!(!group.successors().contains(&cluster.member(0)));
    cluster.heal();
    cluster.wait_for_writes(10);
    assert!(group.successors().contains(&cluster.member(0)));
}

#[test]
fn a_brief_stall_of_any_disks_causes_no_failover() {
    let mut cluster = Cluster::ready();
    for stalled in [&[0][..], &[1, 2], &[0, 1, 2]] {
        for node in stalled {
            cluster.disk(*node).set_sync_time(Duration::MAX);
        }
        cluster.run_for(secs(2));
        cluster.heal();
        cluster.wait_for_writes(25);
        assert_eq!(cluster.models[0].sessions, 1, "{stalled:?}");
    }
}

#[test]
fn i8_one_full_disk_does_not_stop_the_group_even_if_it_is_the_leaders() {
    for node in [0, 2] {
        let mut cluster = Cluster::ready();
        cluster.write_interval = Some(millis(20));
        let disk = cluster.disk(node).clone();
        disk.set_capacity(Some(disk.sim.bytes() + u64::from(SEGMENT_BYTES)));
        cluster.wait_for_writes(150);
        let leader = cluster.leader().unwrap();
        assert_ne!(leader, node);
        let successors = cluster.group(leader, 0).unwrap().successors();
        assert!(!successors.contains(&cluster.member(node)));
        for replica in cluster.status(leader).unwrap().replicas {
            let is_unusable = replica.is_full || replica.lag.is_none();
            assert_eq!(is_unusable, replica.member == cluster.member(node));
        }
        cluster.heal();
        cluster.assert_converges();
    }
}

#[test]
fn i8_a_replica_that_filled_its_disk_catches_up_once_the_backlog_has_drained() {
    let mut cluster = Cluster::ready();
    cluster.write_interval = Some(millis(20));
    cluster.wait_for_writes(100);
    let disk = cluster.disk(2).clone();
    disk.set_capacity(Some(disk.sim.bytes() + 8 * u64::from(SEGMENT_BYTES)));
    cluster.wait_for_writes(200);
    assert!(cluster.segments(2, 0).len() < cluster.segments(0, 0).len());
    // The disk stays as small as it is, and is filled with segments that the others have deleted.
    cluster.models[0].retention = Some(10);
    cluster.wait_for_writes(20);
    cluster.write_interval = Some(millis(200));
    cluster.assert_converges();
}

#[test]
fn i8_full_disks_on_all_nodes_mean_backpressure_until_space_returns() {
    let mut cluster = Cluster::ready();
    cluster.write_interval = Some(millis(20));
    cluster.wait_for_writes(100);
    for node in cluster.all() {
        // Less than the headroom is left.
        let disk = cluster.disk(node);
        disk.sim
            .change("/other".as_ref(), |file| file.resize(28 << 20, 1));
        disk.set_capacity(Some(disk.sim.bytes() + (3 << 20)));
    }
    cluster.run_until("the log is full", |cluster| {
        cluster.models[0].rejected_as_full > 0
    });
    cluster.run_for(secs(3));
    assert_eq!(cluster.models[0].sessions, 1);
    cluster.verify(0);
    // A successor can serve the backlog, so the sinks can free space.
    cluster.restart(0, Shutdown::PowerLoss);
    cluster.verify(0);

    // Their cursors do not fit in what is left of the last segment, and take the reserve.
    let segments = cluster.segments(0, 0).len();
    while cluster.segments(0, 0).len() == segments {
        let mut cursor = Batch::new();
        cursor.set("cursor", &[1; 100]);
        cursor.reserved();
        let ticket = cluster.session().unwrap().log.append(cursor).unwrap();
        cluster.run_until("the cursor is stored", |_| ticket.outcome().is_some());
        ticket.outcome().unwrap().unwrap();
    }
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i8_the_group_recovers_after_all_disks_had_no_space_at_all() {
    let mut cluster = Cluster::ready();
    for node in cluster.all() {
        cluster.disk(node).set_capacity(Some(1));
    }
    cluster.run_for(secs(15));
    cluster.heal();
    cluster.assert_converges();
}
