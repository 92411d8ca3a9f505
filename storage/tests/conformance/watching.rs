//! Watch notifications.

use hermod_storage::{
    ObjectPrecondition, StoreEvent, StoreOperation, StoreTransaction, StoreWatch,
    limits::{CHANGES_MAX, FEED_EVENTS},
};
use hermod_testkit::WAIT_TIMEOUT;

use super::{
    A, B, LONG_MS, StoreFixture, acquire, acquire_ok, commit_ok, is_held, key, release, renew,
    submit_one,
};

/// Waits for `count` events.
async fn wait_for_events(watch: &mut StoreWatch, count: usize) -> Vec<StoreEvent> {
    let mut events = Vec::new();
    while events.len() < count {
        let batch = tokio::time::timeout(WAIT_TIMEOUT, watch.changed()).await;
        events.extend(batch.expect("no event received"));
    }
    events
}

pub(super) async fn watch_reports_changes(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    commit_ok(
        &*store,
        StoreTransaction::new().put(key("early"), ObjectPrecondition::Any, "1"),
    )
    .await;
    let mut watch = store.watch();
    let first = StoreTransaction::new()
        .put(key("a"), ObjectPrecondition::Any, "1")
        .put(key("b"), ObjectPrecondition::Any, "1")
        .check(key("early"), ObjectPrecondition::Present)
        .delete(key("none"), ObjectPrecondition::Any);
    let first = commit_ok(&*store, first).await;
    let grant = acquire_ok(&*store, "l", &A, LONG_MS).await;
    let second = commit_ok(
        &*store,
        StoreTransaction::new().delete(key("a"), ObjectPrecondition::Present),
    )
    .await;
    submit_one(&*store, release("l", &A, grant.epoch)).await;
    let object = |revision, id| StoreEvent::Object {
        revision,
        key: key(id),
    };
    let lease = || StoreEvent::Lease { name: "l".into() };
    let expected = [
        object(first, "a"),
        object(first, "b"),
        lease(),
        object(second, "a"),
        lease(),
    ];
    assert_eq!(wait_for_events(&mut watch, expected.len()).await, expected);
}

pub(super) async fn renewals_emit_no_events(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let grant = acquire_ok(&*store, "l", &A, LONG_MS).await;
    let mut watch = store.watch();
    submit_one(&*store, renew("l", &A, grant.epoch, LONG_MS)).await;
    assert!(is_held(
        &submit_one(&*store, acquire("l", &B, LONG_MS)).await
    ));
    submit_one(&*store, release("l", &B, grant.epoch)).await;
    submit_one(&*store, StoreOperation::TrimJournal { first: 0 }).await;
    let revision = commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, "1"),
    )
    .await;
    let key = key("a");
    assert_eq!(
        wait_for_events(&mut watch, 1).await,
        [StoreEvent::Object { revision, key }]
    );
}

pub(super) async fn lagging_watcher_gets_lagged_event(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let mut watch = store.watch();
    for round in 0..=FEED_EVENTS / CHANGES_MAX {
        let transaction_at_limit =
            (0..CHANGES_MAX).fold(StoreTransaction::new(), |transaction, index| {
                transaction.put(
                    key(&format!("{index}")),
                    ObjectPrecondition::Any,
                    round.to_string(),
                )
            });
        commit_ok(&*store, transaction_at_limit).await;
    }
    assert_eq!(wait_for_events(&mut watch, 1).await, [StoreEvent::Lagged]);
    let revision = commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, "1"),
    )
    .await;
    let key = key("a");
    assert_eq!(
        wait_for_events(&mut watch, 1).await,
        [StoreEvent::Object { revision, key }]
    );
}
