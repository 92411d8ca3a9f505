//! Elections and handovers. The simulation checks at every step that sessions do not overlap.

use std::sync::Arc;

use crate::sim::{Cluster, ClusterOptions, LinkQuality, Shutdown, millis, now, secs};

fn has_new_leader(cluster: &Cluster) -> bool {
    cluster.leader().is_some_and(|leader| leader != 0)
}

#[test]
fn i5_a_successor_takes_over_within_two_seconds_and_after_the_old_session() {
    let faults: [fn(&mut Cluster); 5] = [
        |cluster| cluster.stop(0, Shutdown::Kill),
        |cluster| cluster.set_paused(0, true),
        |cluster| cluster.isolate(0),
        // The leader can send but not receive.
        |cluster| (1..3).for_each(|node| cluster.network.cut(node, 0)),
        // The leader can receive but not send.
        |cluster| (1..3).for_each(|node| cluster.network.cut(0, node)),
    ];
    for (index, fault) in faults.into_iter().enumerate() {
        let mut cluster = Cluster::ready();
        fault(&mut cluster);
        let failover = cluster.run_until("another node leads", has_new_leader);
        assert!(failover <= secs(2), "fault {index}: {failover:?}");
        cluster.wait_for_writes(3);
        cluster.heal();
        cluster.assert_converges();
        assert_eq!(cluster.models[0].sessions, 2, "fault {index}");
    }
}

#[test]
fn i5_a_delayed_handover_request_does_not_make_sessions_overlap() {
    let mut cluster = Cluster::ready();
    // Node 2 stops hearing from the leader, so it would vote at once.
    cluster.network.cut(0, 2);
    cluster.write_interval = None;
    cluster.run_for(secs(1));
    // The request to take over is delayed until the leader has given up and resumed.
    cluster.network.delay_handovers(secs(2));
    cluster.hand_over(0, 1).unwrap_err();
    cluster.run_until("it resumes", |cluster| cluster.leader() == Some(0));
    // The leader does not learn of the election that the request starts.
    cluster.run_until("the request is about to arrive", |cluster| {
        cluster.network.is_handover_imminent()
    });
    cluster.network.cut(1, 0);
    cluster.network.cut(2, 0);
    cluster.run_until("another node leads", has_new_leader);
}

#[test]
fn i5_a_leader_without_a_quorum_ends_its_session() {
    let mut cluster = Cluster::ready();
    let session = cluster.session().unwrap();
    cluster.stop(1, Shutdown::Kill);
    cluster.stop(2, Shutdown::Kill);
    let acknowledged = cluster.models[0].acknowledged;
    let lasted = cluster.run_until("it ends", |_| session.ended.is_cancelled());
    assert!(lasted <= millis(1350), "{lasted:?}");
    assert_eq!(cluster.models[0].acknowledged, acknowledged);
    cluster.start(2);
    cluster.wait_for_writes(3);
}

#[test]
fn a_paused_or_partitioned_follower_does_not_depose_the_leader() {
    let faults: [fn(&mut Cluster); 5] = [
        |cluster| cluster.set_paused(2, true),
        |cluster| cluster.isolate(2),
        |cluster| cluster.network.cut(0, 2),
        |cluster| cluster.network.hold(2),
        |cluster| cluster.stop(2, Shutdown::PowerLoss),
    ];
    let mut cluster = Cluster::ready();
    cluster.models[0].retention = Some(50);
    let term = cluster.status(0).unwrap().term;
    for fault in faults {
        fault(&mut cluster);
        cluster.run_for(secs(3));
        cluster.heal();
        cluster.assert_converges();
        assert_eq!(cluster.status(0).unwrap().term, term);
        assert_eq!(cluster.models[0].sessions, 1);
    }
}

#[test]
fn a_leader_that_never_gets_a_response_does_not_block_elections() {
    let mut cluster = Cluster::new(ClusterOptions::default());
    let delay = LinkQuality::with_delay(millis(20));
    cluster.network.set_quality(delay);
    // Node 0 wins the first election, but no follower has confirmed it yet.
    cluster.run_until("node 0 is elected", |cluster| {
        cluster.network.has_appended()
    });
    (1..3).for_each(|node| cluster.network.reset(node, 0));
    cluster.run_until("another node leads", has_new_leader);
    cluster.heal();
    cluster.assert_converges();
}

#[test]
fn a_group_is_founded_even_if_its_first_leader_is_lost_at_any_moment() {
    for ticks in (8..24).step_by(2) {
        let mut cluster = Cluster::new(ClusterOptions::default());
        let delay = LinkQuality::with_delay(millis(20));
        cluster.network.set_quality(delay);
        cluster.run_for(millis(10 * ticks));
        cluster.isolate(0);
        cluster.stop(0, Shutdown::Wipe);
        cluster.wait_for_writes(1);
    }
}

#[test]
fn i5_handovers_in_quick_succession_need_no_timeout_and_lose_nothing() {
    let mut cluster = Cluster::ready();
    cluster.write_interval = Some(millis(20));
    cluster.run_for(secs(1));
    for (round, to) in [1, 2, 0, 2, 1, 0].into_iter().enumerate() {
        let started = now();
        cluster.hand_over(cluster.leader().unwrap(), to).unwrap();
        cluster.run_until("it leads", |cluster| cluster.leader() == Some(to));
        // A leader cannot hand over until its voters' leases have expired.
        let limit = millis(if round == 0 { 200 } else { 700 });
        assert!(now() <= started + limit, "round {round}");
        cluster.wait_for_writes(2);
    }
    assert_eq!(cluster.models[0].sessions, 7);
    cluster.assert_converges();
}

#[test]
fn a_handover_among_four_voters_reaches_the_chosen_successor() {
    let mut cluster = Cluster::ready_with(ClusterOptions {
        nodes: 4,
        ..ClusterOptions::default()
    });
    cluster.set_voters(&[0, 1, 2, 3]);
    cluster.assert_converges();
    for to in [1, 2, 3, 0] {
        cluster.hand_over(cluster.leader().unwrap(), to).unwrap();
        cluster.wait_for_writes(6);
        assert_eq!(cluster.leader(), Some(to));
    }
}

#[test]
fn a_leader_resumes_when_its_successor_is_unreachable() {
    let mut cluster = Cluster::ready();
    cluster.isolate(1);
    cluster.hand_over(0, 1).unwrap_err();
    assert!(cluster.wait_for_writes(1) <= millis(300));
    assert_eq!(cluster.leader(), Some(0));
}

#[test]
fn a_closed_host_leaves_a_clean_log_and_no_takeover_delay() {
    let mut cluster = Cluster::ready();
    let host = Arc::clone(cluster.host(0).unwrap());
    cluster.run_on(0, async move { host.close().await });
    assert!(cluster.run_until("another node leads", has_new_leader) <= secs(1));
    assert!(cluster.session().unwrap().log.recovery().clean);
}
