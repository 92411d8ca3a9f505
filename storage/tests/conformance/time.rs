//! Store time and health.

use hermod_storage::{ObjectPrecondition, ReadConsistency, StoreTransaction};

use super::{A, LONG_MS, StoreFixture, acquire_ok, commit_ok, entry, key};

pub(super) async fn store_time_is_monotonic(fixture: &mut dyn StoreFixture) {
    let (mut last_ms, mut changed_ms) = (0, 0);
    for round in 0..40 {
        let store = fixture.store();
        let before_ms = store.now_ms();
        assert!(before_ms >= last_ms, "{before_ms} after {last_ms}");
        let put = StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, "x");
        commit_ok(&*store, put).await;
        let object = store
            .get(&key("a"), ReadConsistency::Latest)
            .await
            .unwrap()
            .unwrap();
        assert!(object.changed_ms >= changed_ms);
        changed_ms = object.changed_ms;
        let grant = acquire_ok(&*store, "l", &A, LONG_MS).await;
        assert!(grant.until_ms - LONG_MS >= changed_ms);
        // Store time is never behind an operation applied locally.
        last_ms = store.now_ms();
        assert!(last_ms >= grant.until_ms - LONG_MS);
        drop(store);
        if round % 20 == 19 {
            fixture.reopen().await;
        }
    }
}

pub(super) async fn health_reflects_writes(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let health = store.health();
    assert!(health.writable, "{health:?}");
    assert_eq!(health.reason, None);
    let put = StoreTransaction::new()
        .put(key("a"), ObjectPrecondition::Any, "x")
        .record(entry("u", "made", "a"));
    let revision = commit_ok(&*store, put).await;
    let health = store.health();
    assert_eq!((health.revision, health.entries), (revision, 1));
}
