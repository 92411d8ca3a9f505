//! The metadata store on slow disks and processors, with 20 ms between its members (I14).

use std::{sync::Arc, time::Duration};

use hermod_storage::{
    LeaseOwner, ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Store as _,
    StoreOperation, StoreTransaction, internal::renew_leases,
};
use tokio::time::sleep;

use crate::sim::{Slowness, StoreCluster, millis, now, secs};

/// The time between the renewal of a default lease and its abandonment.
const RENEWAL_WINDOW: Duration = secs(4);

fn key(node: usize) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("report-{node}"))
}

fn report(node: usize) -> Vec<StoreOperation> {
    let transaction = StoreTransaction::new().put(key(node), ObjectPrecondition::Any, "{}");
    vec![StoreOperation::Commit(transaction)]
}

/// Starts a cluster in which every member keeps writing, as workers do.
fn busy_cluster() -> StoreCluster {
    let cluster = StoreCluster::ready();
    for node in [0, 0, 1, 1, 2, 2] {
        let store = Arc::clone(&cluster.stores[node]);
        cluster.spawn(node, async move {
            loop {
                drop(store.submit(report(node)).await);
                sleep(millis(500)).await;
            }
        });
    }
    cluster
}

/// Returns how long a member takes to get an answer to a renewal, with retries.
fn time_to_renew(cluster: &mut StoreCluster, node: usize) -> Duration {
    let renewal = StoreOperation::Renew {
        lease: "lease".into(),
        owner: LeaseOwner { node: 1, start: 1 },
        epoch: 1,
        ttl_ms: 10_000,
    };
    let store = Arc::clone(&cluster.stores[node]);
    let started = now();
    cluster.run_on(node, async move {
        while renew_leases(&store, vec![renewal.clone()], secs(10))
            .await
            .is_err()
        {
            sleep(millis(250)).await;
        }
    });
    now().saturating_sub(started)
}

#[test]
fn i14_a_store_that_is_slow_everywhere_keeps_its_leader_and_renews_in_time() {
    for slowness in Slowness::BEARABLE {
        let mut cluster = busy_cluster();
        let term = cluster.term();
        for node in 0..3 {
            cluster.slow_down(node, slowness);
        }

        for node in [0, 1, 2].repeat(3) {
            let time = time_to_renew(&mut cluster, node);
            assert!(time < RENEWAL_WINDOW, "{slowness:?}: {time:?}");

            let store = Arc::clone(&cluster.stores[node]);
            let read = async move { store.get(&key(node), ReadConsistency::Latest).await };
            cluster.run_on(node, read).unwrap();
        }
        assert_eq!(cluster.term(), term, "{slowness:?}");
    }
}

#[test]
fn i14_a_slow_store_elects_a_leader() {
    for sync_millis in [[300, 300], [1000, 1000], [0, 1000]] {
        let mut cluster = busy_cluster();
        let [leader, first, second] = cluster.roles();
        cluster.slow_down(first, Slowness::syncs(sync_millis[0]));
        cluster.slow_down(second, Slowness::syncs(sync_millis[1]));
        cluster.run_for(secs(3));

        cluster.isolate(leader);
        let time = time_to_renew(&mut cluster, first);
        assert!(
            time < secs(3) + 20 * millis(sync_millis[1]),
            "{sync_millis:?}: {time:?}"
        );
    }
}

#[test]
fn i14_a_renewal_does_not_wait_for_its_own_slow_disk() {
    let mut cluster = busy_cluster();
    let [_, follower, _] = cluster.roles();
    cluster.slow_down(follower, Slowness::syncs(1000));

    for _ in 0..3 {
        cluster.run_for(secs(5));
        assert!(time_to_renew(&mut cluster, follower) < millis(500));
    }
}

#[test]
fn i14_a_store_leader_that_hangs_or_is_lost_is_replaced_in_time() {
    let mut cluster = busy_cluster();
    let [leader, follower, _] = cluster.roles();
    cluster.slow_down(leader, Slowness::syncs(60_000));
    let time = time_to_renew(&mut cluster, follower);
    assert!(time < RENEWAL_WINDOW, "{time:?}");

    cluster.heal();
    cluster.run_for(secs(2));
    let [leader, follower, _] = cluster.roles();
    cluster.isolate(leader);
    let time = time_to_renew(&mut cluster, follower);
    assert!(time < millis(1500), "{time:?}");
}

#[test]
fn i14_a_member_that_was_cut_off_does_not_depose_the_leader() {
    let mut cluster = busy_cluster();
    let term = cluster.term();
    let [_, follower, _] = cluster.roles();
    cluster.isolate(follower);
    cluster.run_for(secs(5));

    cluster.heal();
    time_to_renew(&mut cluster, follower);
    assert_eq!(cluster.term(), term);
}

#[test]
fn i14_the_store_recovers_from_syncs_of_five_seconds() {
    let mut cluster = busy_cluster();
    for node in 0..3 {
        cluster.slow_down(node, Slowness::syncs(5000));
    }
    cluster.run_for(secs(40));

    cluster.heal();
    let time: Duration = (0..3).map(|node| time_to_renew(&mut cluster, node)).sum();
    assert!(time < secs(6), "{time:?}");
}

#[test]
fn i14_a_slow_store_leader_hands_over_for_good() {
    // The handover starts at various points of a sync.
    let offset = hermod_testkit::sweep_seeds(1).start % 40 * 10;
    for slow_millis in [4000, 4300, 4700].map(|start| start + offset) {
        let mut cluster = busy_cluster();
        let [leader, successor, third] = cluster.roles();
        cluster.slow_down(leader, Slowness::syncs(1000));
        cluster.run_for(millis(slow_millis));

        let store = Arc::clone(&cluster.stores[leader]);
        cluster.spawn(leader, async move {
            store.transfer_leader(Some(&successor.to_string())).await
        });
        let end = now() + secs(6);
        while now() < end {
            let time = time_to_renew(&mut cluster, third);
            assert!(time < RENEWAL_WINDOW, "{time:?}");
        }

        let term = cluster.term();
        cluster.run_for(secs(8));
        assert_eq!(cluster.roles()[0], successor);
        assert_eq!(cluster.term(), term);
    }
}

#[test]
fn i14_a_slow_follower_completes_its_writes_before_it_closes() {
    let mut cluster = StoreCluster::ready();
    let [_, follower, _] = cluster.roles();
    cluster.slow_down(follower, Slowness::syncs(300));

    let store = Arc::clone(&cluster.stores[follower]);
    let (written, ()) = cluster.run_on(follower, async move {
        tokio::join!(store.submit(report(follower)), store.close())
    });
    written.unwrap();
}
