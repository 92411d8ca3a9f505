//! Leases and epochs under skewed and stepped wall clocks.

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::{Duration, Instant},
};

use hermod_storage::{
    LeaseOwner, OperationOutcome, OperationRejection, RaftStore, Store, StoreOperation,
    internal::clock_skews,
};

use super::{
    cluster::{NAMES, TestCluster},
    wait_until,
};

const DAY_MS: i64 = 86_400_000;

/// Starts a cluster, and returns the offset of each node's wall clock.
async fn start(skew_max: Duration) -> (TestCluster, Arc<[AtomicI64; 3]>) {
    let offsets = Arc::<[AtomicI64; 3]>::default();
    let cluster = TestCluster::start_with(|options| {
        let index = NAMES.iter().position(|name| *name == options.name).unwrap();
        let offsets = Arc::clone(&offsets);
        let clock = Arc::clone(&options.clock);
        options.clock_skew_max = skew_max;
        options.clock =
            Arc::new(move || clock().saturating_add_signed(offsets[index].load(Ordering::Relaxed)));
    })
    .await;
    (cluster, offsets)
}

fn set_all(offsets: &[AtomicI64; 3], offset_ms: i64) {
    for offset in offsets {
        offset.store(offset_ms, Ordering::Relaxed);
    }
}

/// Returns the new epoch, or `None` if another node holds the lease.
async fn acquire(store: &RaftStore, lease: &str, node: u64, ttl_ms: u64) -> Option<u64> {
    let operation = StoreOperation::Acquire {
        lease: lease.into(),
        owner: LeaseOwner { node, start: 1 },
        ttl_ms,
    };
    match store.submit(vec![operation]).await.unwrap().remove(0) {
        OperationOutcome::Granted(grant) => Some(grant.epoch),
        OperationOutcome::Refused(OperationRejection::Held(_)) => None,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn i5_leases_keep_their_ttl_across_a_failover_between_skewed_clocks() {
    let (cluster, offsets) = start(Duration::from_millis(400)).await;
    let [leader, ahead, behind] = cluster.roles().await;
    offsets[ahead].store(DAY_MS, Ordering::Relaxed);
    offsets[behind].store(-DAY_MS, Ordering::Relaxed);

    let skews = clock_skews(&cluster.nodes[ahead]).await;
    assert!(
        skews.len() == 2 && skews[NAMES[ahead]] > 0 && skews[NAMES[behind]] < 0,
        "{skews:?}"
    );

    acquire(&cluster.nodes[leader], "long", 1, 600_000)
        .await
        .unwrap();
    let epoch = acquire(&cluster.nodes[leader], "short", 1, 1_000)
        .await
        .unwrap();
    cluster.isolate(leader);
    let successor = &cluster.nodes[cluster.leader_among(&[ahead, behind]).await];

    wait_until("the short lease ends", || {
        successor.now_ms() > epoch + 1_000
    })
    .await;
    assert!(acquire(successor, "short", 2, 1_000).await > Some(epoch));
    assert_eq!(acquire(successor, "long", 2, 1_000).await, None);
    assert!(cluster.nodes[ahead].now_ms() < epoch + 600_000);
}

#[tokio::test]
async fn i5_epochs_grow_with_elapsed_time_when_all_clocks_step_a_day_forward_and_back() {
    let (cluster, offsets) = start(Duration::from_millis(4)).await;
    let store = &cluster.nodes[cluster.leader().await];
    let first = acquire(store, "l", 1, 600_000).await.unwrap();

    set_all(&offsets, DAY_MS);
    wait_until("store time follows", || {
        store.now_ms() >= first + DAY_MS.unsigned_abs()
    })
    .await;
    assert_eq!(acquire(store, "l", 2, 1_000).await, None);

    let second = acquire(store, "l", 1, 600_000).await.unwrap();
    let granted_at = Instant::now();
    set_all(&offsets, 0);
    wait_until("store time keeps running", || store.now_ms() > second + 300).await;
    let elapsed_ms = granted_at.elapsed().as_millis() as u64;
    assert!(acquire(store, "l", 1, 600_000).await >= Some(second + elapsed_ms));
}

#[tokio::test]
async fn i5_restarting_all_nodes_with_stepped_clocks_ends_no_lease() {
    let (mut cluster, offsets) = start(Duration::from_millis(400)).await;
    let mut epoch = acquire(&cluster.nodes[0], "l", 1, 600_000).await.unwrap();

    for offset_ms in [DAY_MS, -DAY_MS] {
        cluster.nodes.clear();
        set_all(&offsets, offset_ms);
        cluster.open_all().await;

        let store = &cluster.nodes[cluster.leader().await];
        assert_eq!(acquire(store, "l", 2, 1_000).await, None);
        let next = acquire(store, "l", 1, 600_000).await.unwrap();
        assert!(next >= epoch + 600_000, "{next} after {epoch}");
        epoch = next;
    }
}
