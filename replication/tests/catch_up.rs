//! Catching up from the Raft log and by segment transfer, with bounded disk use.

use std::{path::PathBuf, time::Duration};

use crate::sim::{
    APPEND, Cluster, ClusterOptions, INSTALL, LinkQuality, SEGMENT_BYTES, Shutdown, millis, secs,
};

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
    let present = cluster.segments(2, 0);
    cluster.stop(2, Shutdown::Kill);
    cluster.wait_for_writes(100);
    // Compaction removes old segments in the meantime, so compare them by name.
    let is_missing = |path: &&PathBuf| {
        !present
            .iter()
            .any(|old| old.file_name() == path.file_name())
    };
    let missing = cluster.segments(0, 0).iter().filter(is_missing).count();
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

#[test]
fn a_transfer_skips_the_empty_part_of_a_segment() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        segment_bytes: 16 << 20,
        ..ClusterOptions::default()
    });
    // The first segment is small.
    cluster.write_interval = Some(millis(20));
    cluster.run_until("there is another", |cluster| {
        cluster.segments(0, 0).len() > 1
    });
    cluster.write_interval = Some(millis(500));
    cluster.run_for(secs(11));
    cluster.restart(2, Shutdown::Wipe);
    cluster.assert_converges();
    assert_eq!(cluster.network.bulk_requests(), 2);
}

#[test]
fn a_transfer_that_outlasts_several_checkpoints_is_not_repeated() {
    let options = ClusterOptions {
        segment_bytes: 256 << 10,
        ..ClusterOptions::default()
    };
    let mut cluster = with_stale_replica(options, 400);
    cluster.write_interval = Some(millis(500));
    let delay = LinkQuality::with_delay(millis(10));
    cluster.network.set_quality(delay);
    cluster.start(2);
    transfer(&mut cluster, 2);
    cluster.disk(2).set_sync_time(Duration::MAX);
    cluster.run_for(secs(17));
    cluster.heal();
    cluster.assert_converges();
    assert_eq!(cluster.network.requests(0, INSTALL), 1);
}

#[test]
fn a_replica_catches_up_although_a_paced_transfer_would_fall_behind() {
    let options = ClusterOptions {
        groups: 2,
        ..ClusterOptions::default()
    };
    let mut cluster = with_stale_replica(options, 400);
    cluster.write_interval = Some(millis(20));
    (cluster.network).set_quality(LinkQuality::with_delay(millis(30)));
    cluster.start(2);

    let segments = |cluster: &Cluster, node| cluster.segments(node, 0).len();
    cluster.run_for(secs(25));
    assert!(segments(&cluster, 2) + 2 >= segments(&cluster, 0));
    let transfers = cluster.network.requests(0, INSTALL);
    cluster.run_for(secs(5));
    assert_eq!(cluster.network.requests(0, INSTALL), transfers);
}

#[test]
fn i9_a_replica_that_catches_up_too_slowly_does_not_make_the_raft_log_grow() {
    // It is stuck in a transfer, or receives entries more slowly than they are written.
    for (is_stale, sync_time) in [(true, Duration::MAX), (false, millis(900))] {
        let batches = if is_stale { 100 } else { 0 };
        let mut cluster = with_stale_replica(ClusterOptions::default(), batches);
        cluster.write_interval = Some(millis(20));
        cluster.start(2);
        cluster.wait_for_writes(5);
        cluster.disk(2).set_sync_time(sync_time);
        for _ in 0..20 {
            cluster.wait_for_writes(50);
            let mut segments = cluster.disk(0).sim.segments();
            segments.retain(|path| path.starts_with("/buffer/raft"));
            // Each is four times as large as a group's. Without a limit, there would be over 30.
            let bytes = segments.len() as u32 * 4 * SEGMENT_BYTES;
            assert!(bytes <= 2 << 20, "{bytes} bytes");
        }
        cluster.heal();
        cluster.assert_converges();
    }
}

#[test]
fn i9_a_follower_that_cannot_apply_entries_stops_accepting_them() {
    let mut cluster = Cluster::ready();
    cluster.disk(2).set_apply_time(Duration::MAX);
    cluster.wait_for_writes(50);
    let replicas = cluster.status(0).unwrap().replicas;
    let stuck = replicas.iter().find(|replica| replica.member.node == 2);
    assert!(stuck.unwrap().lag >= Some(25), "{stuck:?}");
    cluster.heal();
    cluster.assert_converges();
    assert_eq!(cluster.models[0].sessions, 1);
}

#[test]
fn a_write_takes_one_request_per_follower_and_the_time_of_one_fsync() {
    let mut cluster = Cluster::ready();
    cluster.write_interval = Some(millis(20));
    let requests = cluster.network.requests(0, APPEND);
    cluster.wait_for_writes(100);
    // Some entries create segments.
    let requests = cluster.network.requests(0, APPEND) - requests;
    assert!(requests <= 2 * 130, "{requests} requests");
    cluster.write_interval = None;
    cluster.run_for(secs(11));
    for node in cluster.all() {
        cluster.disk(node).set_sync_time(millis(100));
    }
    // One of the two may have to start a segment.
    let latencies = [(); 2].map(|()| {
        let ticket = set_cursor(&cluster);
        cluster.run_until("it is acknowledged", |_| ticket.outcome().is_some())
    });
    assert!(
        latencies.iter().any(|time| *time < millis(200)),
        "{latencies:?}"
    );
}

fn set_cursor(cluster: &Cluster) -> hermod_wal::AppendTicket {
    let mut batch = hermod_wal::Batch::new();
    batch.set("cursor", b"1");
    cluster.session().unwrap().log.append(batch).unwrap()
}

#[test]
fn a_group_commit_does_not_wait_for_the_previous_one() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        segment_bytes: 4 << 20,
        ..ClusterOptions::default()
    });
    let network = LinkQuality::with_delay(millis(100));
    cluster.network.set_quality(network);
    cluster.wait_for_writes(3);
    cluster.write_interval = None;
    cluster.run_for(secs(1));

    let first = set_cursor(&cluster);
    cluster.run_for(millis(20));
    let second = set_cursor(&cluster);
    let latency = cluster.run_until("it is acknowledged", |_| second.outcome().is_some());

    assert!(first.outcome().unwrap().is_ok() && second.outcome().unwrap().is_ok());
    assert!(
        latency < millis(250),
        "one round trip takes 200 ms: {latency:?}"
    );
}
