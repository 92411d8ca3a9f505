//! Rebuilding of a replica that has lost a file, and removal of one that is no longer needed.

use std::path::Path;

use crate::sim::{Cluster, ClusterOptions, PROBE, Shutdown, millis, secs};

/// Returns a cluster with a backlog that is no longer in the Raft log, and with node 2 stopped.
fn with_stopped_follower() -> Cluster {
    let mut cluster = Cluster::ready();
    cluster.write_interval = Some(millis(20));
    cluster.wait_for_writes(100);
    cluster.write_interval = Some(millis(100));
    cluster.stop(2, Shutdown::Kill);
    cluster
}

fn has_file(cluster: &Cluster, node: usize, part: &str) -> bool {
    let files = cluster.disk(node).sim.files();
    (files.iter()).any(|path| path.to_str().unwrap().contains(part))
}

fn corrupt_raft_log(cluster: &Cluster, node: usize) {
    let disk = cluster.disk(node);
    let path = disk.sim.segments().pop().unwrap();
    assert!(path.starts_with("/buffer/raft"));
    let content = disk.sim.content(&path);
    let entry = content.windows(8).position(|name| name == b"position");
    disk.overwrite(&path, entry.unwrap(), b"P");
}

#[test]
fn i6_a_replica_that_lost_a_segment_or_its_checkpoint_is_rebuilt() {
    type Damage = fn(&hermod_wal::disk::SimDisk, &Path, &Path);
    let damages: [(Damage, &str); 4] = [
        (
            |disk, segment, _| disk.delete(segment),
            "damaged-checkpoint",
        ),
        (
            |disk, segment, _| disk.change(segment, |file| file.truncate(9000)),
            "damaged-0000",
        ),
        (
            |disk, _, checkpoint| disk.change(checkpoint, |file| file[8] ^= 1),
            "damaged-checkpoint",
        ),
        (|disk, _, checkpoint| disk.delete(checkpoint), "/checkpoint"),
    ];
    for (damage, kept) in damages {
        let mut cluster = with_stopped_follower();
        let (member, segment) = (cluster.member(2), cluster.segments(2, 0).swap_remove(1));
        damage(&cluster.disk(2).sim, &segment, &cluster.checkpoint(2, 0));
        cluster.start(2);
        cluster.assert_converges();
        assert_eq!((cluster.member(2), cluster.models[0].sessions), (member, 1));
        assert_eq!(cluster.status(2).unwrap().repairs.rebuilds, 1);
        assert!(has_file(&cluster, 2, kept), "{kept}");
        cluster.hand_over(0, 2).unwrap();
        cluster.verify(0);
    }
}

#[test]
fn i1_a_rebuilt_replica_keeps_the_entries_that_it_acknowledged() {
    let mut cluster = with_stopped_follower();
    cluster.start(2);
    cluster.assert_converges();
    // Only nodes 0 and 2 get these batches.
    cluster.isolate(1);
    cluster.wait_for_writes(3);
    cluster.stop(0, Shutdown::Wipe);
    cluster.stop(2, Shutdown::Kill);
    cluster.disk(2).sim.delete(&cluster.segments(2, 0)[1]);
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i6_a_damaged_replica_changes_nothing_without_a_source_and_survives_an_interrupted_rebuild() {
    let mut cluster = with_stopped_follower();
    let checkpoint = cluster.checkpoint(2, 0);
    cluster.disk(2).sim.delete(&cluster.segments(2, 0)[1]);
    cluster.isolate(2);
    cluster.start(2);
    cluster.run_for(secs(8));
    let error = cluster.status(2).unwrap_err().to_string();
    assert!(error.contains("is missing or truncated"), "{error}");
    assert!(cluster.disk(2).sim.files().contains(&checkpoint));
    cluster.heal();
    cluster.disk(2).set_sync_time(millis(50));
    cluster.run_until("it copies", |cluster| cluster.network.bulk_requests() >= 2);
    cluster.restart(2, Shutdown::PowerLoss);
    cluster.assert_converges();
}

#[test]
fn i6_a_node_with_a_corrupt_raft_log_is_rebuilt_under_a_new_id() {
    let mut cluster = Cluster::ready();
    let old = cluster.member(2);
    cluster.stop(2, Shutdown::Kill);
    corrupt_raft_log(&cluster, 2);
    cluster.start(2);
    assert_ne!(cluster.member(2), old);
    cluster.assert_converges();
    assert_eq!(cluster.status(2).unwrap().repairs.rebuilds, 1);
    for name in ["raft/damaged-", "group-"] {
        let kept = format!("/buffer/damaged-{:016x}/{name}", old.replica);
        assert!(has_file(&cluster, 2, &kept), "{kept}");
    }
}

#[test]
fn i6_a_node_with_a_corrupt_raft_log_waits_for_a_quorum_without_it() {
    let mut cluster = Cluster::ready();
    cluster.stop(1, Shutdown::Kill);
    cluster.stop(2, Shutdown::Kill);
    corrupt_raft_log(&cluster, 2);
    cluster.run_for(secs(2));
    for _ in 0..2 {
        let error = cluster.try_start(2).unwrap_err().to_string();
        assert!(error.contains("its Raft log is corrupt"), "{error}");
    }
    cluster.start(1);
    cluster.wait_for_writes(3);
    cluster.start(2);
    cluster.assert_converges();
}

#[test]
fn i9_a_removed_replica_deletes_its_files_goes_quiet_and_can_return() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        nodes: 4,
        ..ClusterOptions::default()
    });
    cluster.wait_for_writes(60);
    cluster.isolate(2);
    cluster.set_voters(&[0, 1, 3]);
    cluster.run_for(secs(15));
    assert!(
        !cluster.segments(2, 0).is_empty(),
        "no leader has confirmed it"
    );
    cluster.heal();
    cluster.run_until("it is empty", |cluster| !has_file(cluster, 2, "/group-"));
    cluster.restart(2, Shutdown::PowerLoss);
    let probes = cluster.network.requests(2, PROBE);
    cluster.run_for(secs(10));
    assert_eq!(cluster.network.requests(2, PROBE), probes);
    cluster.set_voters(&[0, 1, 2]);
    cluster.assert_converges();
    cluster.hand_over(0, 2).unwrap();
    cluster.verify(0);
}

#[test]
fn i5_removed_replicas_without_their_logs_do_not_elect_a_stale_one() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        nodes: 6,
        ..ClusterOptions::default()
    });
    cluster.isolate(2);
    cluster.set_voters(&[3, 4, 5]);
    cluster.run_until("two founders are empty", |cluster| {
        (0..2).all(|node| cluster.segments(node, 0).is_empty())
    });
    // Node 2 reaches only the two others that it believes to be voters.
    cluster.network.heal();
    (3..6).for_each(|node| cluster.network.cut(2, node));
    cluster.restart(0, Shutdown::PowerLoss);
    let sessions = cluster.models[0].sessions;
    cluster.run_for(secs(30));
    assert_eq!(cluster.models[0].sessions, sessions);
    let replicas = cluster.status(2).unwrap().replicas;
    assert!(replicas.iter().all(|replica| !replica.is_leader));
}
