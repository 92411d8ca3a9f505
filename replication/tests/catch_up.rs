//! Catching up from the Raft log and by segment transfer, with bounded disk use.

use crate::sim::{Cluster, ClusterOptions, LinkQuality, Shutdown, millis, secs};

/// Returns a cluster in which node 2 is down, and too far behind for the Raft log.
fn with_stale_replica(options: ClusterOptions, batches: u64) -> Cluster {
    let mut cluster = Cluster::ready_with(options);
    cluster.write_interval = Some(millis(20));
    cluster.stop(2, Shutdown::PowerLoss);
    cluster.wait_for_writes(batches);
    cluster.write_interval = Some(millis(100));
    cluster
}

/// Runs until this many more chunks have been transferred.
fn transfer(cluster: &mut Cluster, chunks: u64) {
    let target = cluster.network.bulk_requests() + chunks;
    cluster.run_until("chunks are transferred", |cluster| {
        cluster.network.bulk_requests() >= target
    });
}

#[test]
fn a_short_outage_is_made_up_from_the_raft_log() {
    let mut cluster = with_stale_replica(ClusterOptions::default(), 3);
    cluster.start(2);
    cluster.assert_converges();
    assert_eq!(cluster.network.bulk_requests(), 0);
}

#[test]
fn a_transfer_copies_only_the_missing_segments_and_causes_no_election() {
    let mut cluster = Cluster::ready();
    cluster.write_interval = Some(millis(20));
    cluster.wait_for_writes(200);
    let present = cluster.segments(2, 0).len();
    cluster.stop(2, Shutdown::Kill);
    cluster.wait_for_writes(100);
    let missing = cluster.segments(0, 0).len() - present;
    cluster.start(2);
    cluster.assert_converges();
    let copied = cluster.network.bulk_requests() as usize;
    assert!((1..=missing + 4).contains(&copied), "{copied} of {missing}");
    assert_eq!(cluster.models[0].sessions, 1);
    cluster.hand_over(0, 2).unwrap();
    cluster.verify(0);
}

#[test]
fn i1_an_interrupted_transfer_does_no_harm() {
    let interruptions: [fn(&mut Cluster); 4] = [
        |cluster| cluster.stop(2, Shutdown::PowerLoss),
        |cluster| cluster.stop(0, Shutdown::PowerLoss),
        |cluster| cluster.network.reset(2, 0),
        |cluster| (0..3).for_each(|node| cluster.stop(node, Shutdown::PowerLoss)),
    ];
    for interrupt in interruptions {
        let mut cluster = with_stale_replica(ClusterOptions::default(), 100);
        let delay = LinkQuality::with_delay(millis(10));
        cluster.network.set_quality(delay);
        cluster.start(2);
        cluster.disk(2).set_sync_time(millis(20));
        transfer(&mut cluster, 4);
        interrupt(&mut cluster);
        cluster.run_for(secs(1));
        cluster.heal();
        cluster.assert_converges();
    }
}

#[test]
fn i1_a_transfer_of_large_segments_survives_lost_and_duplicated_chunks() {
    let options = ClusterOptions {
        segment_bytes: 3 << 20,
        ..ClusterOptions::default()
    };
    let mut cluster = with_stale_replica(options, 600);
    cluster.network.set_quality(LinkQuality {
        max_delay: millis(20),
        duplication: 0.3,
        ..LinkQuality::default()
    });
    cluster.start(2);
    transfer(&mut cluster, 2);
    cluster.network.reset(0, 2);
    cluster.run_for(millis(200));
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i9_an_unreachable_replica_does_not_make_the_others_disks_grow() {
    let mut cluster = Cluster::ready();
    cluster.models[0].retention = Some(20);
    cluster.write_interval = Some(millis(20));
    cluster.isolate(2);
    // Without deletion, the segments would grow by six in each round, and the Raft log by more.
    let mut sizes = Vec::new();
    for _ in 0..8 {
        cluster.wait_for_writes(50);
        let segments = cluster.segments(0, 0).len();
        assert!(segments <= 8, "{segments} segments");
        sizes.push(cluster.disk(0).sim.segments().len());
    }
    assert!(sizes[7] <= sizes[2] + 5, "{sizes:?}");
    cluster.heal();
    cluster.assert_converges();
}
