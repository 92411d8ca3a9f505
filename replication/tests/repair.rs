//! Repair of a damaged segment from the other replicas.

use std::path::PathBuf;

use hermod_wal::{LogReadError, LogReadLimit, ReadVisibility, Seq};

use crate::sim::{Cluster, ClusterOptions, STREAM, Shutdown, millis, secs};

/// Returns an idle cluster with a backlog of several segments, all of it checkpointed.
fn with_backlog() -> Cluster {
    with_backlog_and(ClusterOptions::default(), 60)
}

fn with_backlog_and(options: ClusterOptions, batches: u64) -> Cluster {
    let mut cluster = Cluster::ready_with(options);
    cluster.write_interval = Some(millis(20));
    cluster.wait_for_writes(batches);
    cluster.write_interval = None;
    // Only a new session reads from the disk, because this one has the records in memory.
    cluster.verifies_sessions = false;
    cluster.hand_over(0, 1).unwrap();
    cluster.run_for(secs(6));
    cluster
}

/// Flips a byte of the record that comes `nth` in a segment, counting only large ones.
fn corrupt(cluster: &Cluster, node: usize, segment: usize, nth: usize) -> PathBuf {
    let path = cluster.segments(node, 0).swap_remove(segment);
    let mut offset = 0;
    let content = cluster.disk(node).sim.content(&path);
    // A record repeats eight bytes, whose last is 0xFF.
    let is_record = |at: &usize| {
        content[*at + 7] == 0xFF && content[*at..*at + 64] == content[*at + 8..*at + 72]
    };
    for _ in 0..=nth {
        let mut candidates = (offset..content.len() - 72).step_by(8);
        offset = candidates.find(is_record).unwrap() + 8192;
    }
    cluster
        .disk(node)
        .overwrite(&path, offset - 8192 + 16, &[0x5A; 4]);
    path
}

fn assert_repaired(cluster: &mut Cluster) {
    cluster.verify(0);
    assert_eq!(cluster.session().unwrap().log.stats().damage, 0);
}

#[test]
fn i6_a_leader_repairs_a_damaged_segment_from_a_follower() {
    let mut cluster = with_backlog();
    let path = corrupt(&cluster, 0, 1, 0);
    let damaged = cluster.disk(0).sim.content(&path);
    cluster.stop(2, Shutdown::Kill);
    cluster.hand_over(1, 0).unwrap();
    assert_repaired(&mut cluster);
    let quarantined = path.to_str().unwrap().replace("segment-", "damaged-");
    assert!(cluster.disk(0).sim.content(quarantined.as_ref()) == damaged);
    cluster.restart(0, Shutdown::PowerLoss);
    cluster.write_interval = Some(millis(100));
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn i6_damage_to_the_last_batch_is_not_mistaken_for_a_torn_write() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        nodes: 4,
        ..ClusterOptions::default()
    });
    cluster.write_interval = None;
    cluster.run_for(millis(50));
    // The log marks its last batch as durable after 100 ms without a write.
    let path = cluster.segments(1, 0).pop().unwrap();
    let is_marked = |cluster: &Cluster| {
        let content = cluster.disk(1).sim.content(&path);
        let last_page = content
            .chunks(4096)
            .rfind(|page| page.iter().any(|byte| *byte != 0));
        last_page.is_some_and(|page| page.starts_with(b"HFRM") && page[64..] == [0; 4032])
    };
    cluster.run_until("the marker is replicated", is_marked);
    let content = cluster.disk(1).sim.content(&path);
    let last_batch = content.windows(8).rposition(|name| name == b"position");
    cluster.disk(1).overwrite(&path, last_batch.unwrap(), b"P");
    // Node 1 wins the election, because only it gets the membership entry.
    cluster.isolate(2);
    cluster.set_voters(&[0, 1, 2, 3]);
    cluster.isolate(3);
    cluster.run_for(millis(300));
    cluster.stop(0, Shutdown::Kill);
    cluster.network.heal();
    assert_repaired(&mut cluster);
    assert_eq!(cluster.leader(), Some(1));
}

#[test]
fn i6_a_segment_is_repaired_even_if_every_copy_is_damaged_in_another_place() {
    let mut cluster = with_backlog();
    for node in cluster.all() {
        corrupt(&cluster, node, 1, node);
    }
    cluster.hand_over(1, 0).unwrap();
    assert_repaired(&mut cluster);
}

#[test]
fn i6_one_intact_copy_outweighs_two_with_the_same_damage() {
    for intact in [1, 2] {
        let mut cluster = with_backlog();
        for node in cluster.all().filter(|node| *node != intact) {
            corrupt(&cluster, node, 1, 0);
        }
        cluster.hand_over(1, 0).unwrap();
        assert_repaired(&mut cluster);
    }
}

#[test]
fn i6_damage_that_no_replica_can_repair_is_reported_and_the_rest_keeps_working() {
    let mut cluster = with_backlog();
    for node in cluster.all() {
        corrupt(&cluster, node, 1, 0);
    }
    cluster.hand_over(1, 0).unwrap();
    let limit = LogReadLimit {
        records: 1,
        bytes: 1,
    };
    let (mut next, mut lost) = (Seq::ZERO, 0);
    while next.0 < cluster.models[0].end() {
        cluster.run_until("there is a session", |cluster| cluster.session().is_some());
        let session = cluster.session().unwrap();
        let stream = session.log.find_stream(STREAM).unwrap();
        match session
            .log
            .read(stream, next, limit, ReadVisibility::Durable)
        {
            Err(_) if session.ended.is_cancelled() => {}
            Err(LogReadError::Damaged { from, to, .. }) => {
                (next, lost) = (to, lost + to.0 - from.0);
            }
            records => next.0 += records.unwrap().len() as u64,
        }
    }
    assert!((1..=2).contains(&lost), "{lost} records were lost");
    cluster.write_interval = Some(millis(100));
    cluster.wait_for_writes(5);
}

#[test]
fn i6_a_transfer_does_not_spread_damage() {
    let mut cluster = with_backlog();
    let path = corrupt(&cluster, 1, 1, 0);
    let intact = cluster.disk(0).sim.content(&cluster.segments(0, 0)[1]);
    cluster.restart(2, Shutdown::Wipe);
    cluster.run_until("it is a voter again", Cluster::has_desired_voters);
    assert!(cluster.disk(2).sim.content(&cluster.segments(2, 0)[1]) == intact);
    assert!(cluster.disk(1).sim.content(&path) == intact);
}

/// Returns a cluster with a backlog, whose replicas verify it every ten seconds. Node 1 leads.
fn scrubbing() -> Cluster {
    let options = ClusterOptions {
        scrub_interval: Some(secs(10)),
        // Smaller ones are half padding, and compaction would read them before the scrub does.
        segment_bytes: 256 << 10,
        ..ClusterOptions::default()
    };
    with_backlog_and(options, 240)
}

#[test]
fn i6_the_scrub_repairs_followers_and_the_leader_without_ending_the_session() {
    let mut cluster = scrubbing();
    let (sessions, path) = (cluster.models[0].sessions, corrupt(&cluster, 0, 1, 0));
    let damaged = cluster.disk(0).sim.content(&path);
    // The leader's log reads its oldest segment by itself.
    corrupt(&cluster, 1, 3, 0);
    cluster.disk(2).sim.delete(&cluster.segments(2, 0)[2]);
    cluster.write_interval = Some(millis(200));
    cluster.run_for(secs(40));
    cluster.assert_converges();
    assert_eq!(cluster.models[0].sessions, sessions);
    let quarantined = path.to_str().unwrap().replace("segment-", "damaged-");
    assert!(cluster.disk(0).sim.content(quarantined.as_ref()) == damaged);
    for node in cluster.all() {
        let repairs = cluster.status(node).unwrap().repairs;
        assert_eq!(
            (repairs.repaired_segments, repairs.damaged_segments),
            (1, 0)
        );
        assert!(repairs.scrubbed_segments > 10, "{repairs:?}");
    }
}

#[test]
fn i6_the_scrub_reports_damage_until_another_replica_is_reachable() {
    let mut cluster = scrubbing();
    corrupt(&cluster, 2, 1, 0);
    cluster.isolate(2);
    cluster.run_for(secs(60));
    assert_eq!(cluster.status(2).unwrap().repairs.damaged_segments, 1);
    cluster.heal();
    cluster.run_for(secs(25));
    let repairs = cluster.status(2).unwrap().repairs;
    assert_eq!(
        (repairs.repaired_segments, repairs.damaged_segments),
        (1, 0)
    );
}
