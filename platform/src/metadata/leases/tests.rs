use std::collections::VecDeque;

use async_trait::async_trait;
use hermod_storage::{
    AuditEntry, AuditQuery, MemoryStore, MetadataState, ObjectKey, ObjectRange, ReadConsistency,
    StoreHealth, StoreObject, StoreWatch,
};
use tokio::time::{Instant, sleep};

use super::*;

const NEVER_MS: u64 = 1_000_000;

/// Applies each write at once, and answers after the next of its delays. The last one repeats.
struct SlowStore {
    inner: MemoryStore,
    delays_ms: Mutex<VecDeque<u64>>,
}

#[async_trait]
impl Store for SlowStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        let delay_ms = {
            let mut delays = self.delays_ms.lock().unwrap();
            if delays.len() > 1 {
                delays.pop_front()
            } else {
                delays.front().copied()
            }
        };
        let outcomes = self.inner.submit(operations).await;
        sleep(Duration::from_millis(delay_ms.unwrap_or(0))).await;
        outcomes
    }

    async fn get(
        &self,
        key: &ObjectKey,
        how: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        self.inner.get(key, how).await
    }

    async fn list(
        &self,
        range: &ObjectRange,
        how: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        self.inner.list(range, how).await
    }

    async fn lease(&self, name: &str, how: ReadConsistency) -> Result<Option<Lease>, StoreError> {
        self.inner.lease(name, how).await
    }

    async fn leases(&self, how: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        self.inner.leases(how).await
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        how: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.inner.entries(query, how).await
    }

    async fn copy(&self) -> Result<MetadataState, StoreError> {
        self.inner.copy().await
    }

    fn watch(&self) -> StoreWatch {
        self.inner.watch()
    }

    fn now_ms(&self) -> u64 {
        self.inner.now_ms()
    }

    fn health(&self) -> StoreHealth {
        self.inner.health()
    }

    async fn close(&self) {}
}

fn slow_store<const N: usize>(delays_ms: [u64; N]) -> Arc<SlowStore> {
    Arc::new(SlowStore {
        inner: MemoryStore::new(),
        delays_ms: Mutex::new(delays_ms.into()),
    })
}

fn paused_clock() -> Duration {
    thread_local!(static START: Instant = Instant::now());
    START.with(Instant::elapsed)
}

fn leases(store: &Arc<SlowStore>, node: u64) -> LeaseKeeper {
    let grantor = LeaseStore {
        store: store.clone(),
        raft: None,
        fitness: Arc::default(),
    };
    let owner = LeaseOwner { node, start: 1 };
    let ttl = Duration::from_secs(10);
    LeaseKeeper {
        clock: paused_clock,
        ..LeaseKeeper::new(grantor, owner, ttl, "worker", &Registry::new()).unwrap()
    }
}

/// Holds a lease for a minute, and returns after how many milliseconds it was lost, if it was.
async fn lost_after_ms<const N: usize>(delays_ms: [u64; N]) -> Option<u128> {
    let keeper = leases(&slow_store(delays_ms), 1);
    let started = Instant::now();
    let lost = keeper.acquire("l").await.unwrap().unwrap().lost;

    let mut lost_after = None;
    let note_loss = async {
        lost.cancelled().await;
        lost_after = Some(started.elapsed().as_millis());
    };
    let hold = async {
        tokio::join!(
            keeper.keep_renewing(),
            keeper.abandon_when_overdue(),
            note_loss
        )
    };
    tokio::time::timeout(Duration::from_mins(1), hold)
        .await
        .unwrap_err();

    assert_eq!(keeper.holds("l"), lost_after.is_none());
    lost_after
}

#[tokio::test(start_paused = true)]
async fn i14_late_renewals_keep_the_lease() {
    assert_eq!(lost_after_ms([0, 3500]).await, None);
    assert_eq!(lost_after_ms([0, 2000, 6000]).await, None);
}

#[tokio::test(start_paused = true)]
async fn i14_hung_renewals_leave_time_for_another() {
    assert_eq!(lost_after_ms([0, NEVER_MS, NEVER_MS, 0]).await, None);
}

#[tokio::test(start_paused = true)]
async fn i5_a_late_renewal_counts_from_when_it_was_sent() {
    let lost_after = lost_after_ms([0, 3500, NEVER_MS]).await.unwrap();
    assert!((13_700..=14_000).contains(&lost_after), "{lost_after}");
}

#[tokio::test(start_paused = true)]
async fn i5_a_late_answer_does_not_revive_an_abandoned_lease() {
    let lost_after = lost_after_ms([0, 5000]).await.unwrap();
    assert!((9000..=9200).contains(&lost_after), "{lost_after}");

    let keeper = leases(&slow_store([9500]), 1);
    keeper.acquire("l").await.unwrap_err();
    assert!(!keeper.holds("l"));
}

#[tokio::test(start_paused = true)]
async fn i14_a_lease_that_is_left_to_expire_ends_while_others_are_renewed() {
    let keeper = leases(&slow_store([]), 1);
    keeper.acquire("kept").await.unwrap();
    keeper.acquire("left").await.unwrap();
    keeper.let_expire("left");

    let hold = async { tokio::join!(keeper.keep_renewing(), keeper.abandon_when_overdue()) };
    tokio::time::timeout(keeper.ttl, hold).await.unwrap_err();
    assert!(keeper.holds("kept") && !keeper.holds("left"));
}

#[tokio::test]
async fn i5_ownership_excludes_epochs_before_another_owner() {
    let store = slow_store([]);
    let (ours, theirs) = (leases(&store, 1), leases(&store, 2));
    let first = ours.acquire("l").await.unwrap().unwrap().grant.epoch;
    let second = ours.acquire("l").await.unwrap().unwrap().grant.epoch;
    assert!(ours.covers("l", first) && ours.covers("l", second));
    assert!(!ours.covers("l", second + 1) && !theirs.covers("l", second));
    ours.release("l").await;
    assert!(!ours.covers("l", second));
    let their_epoch = theirs.acquire("l").await.unwrap().unwrap().grant.epoch;
    theirs.release("l").await;
    let last = ours.acquire("l").await.unwrap().unwrap().grant.epoch;
    assert!(ours.covers("l", last));
    assert!(!ours.covers("l", second) && !ours.covers("l", their_epoch));
}
