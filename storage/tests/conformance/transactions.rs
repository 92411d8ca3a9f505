//! Transactions: atomicity, guards and limits.

use bytes::Bytes;
use hermod_storage::{
    ObjectKind, ObjectPrecondition, ObjectRange, OperationOutcome, OperationRejection,
    ReadConsistency, StoreErrorKind, StoreOperation, StoreTransaction,
    limits::{CHANGES_MAX, DOCUMENT_BYTES_MAX, NAME_BYTES_MAX, TTL_MS_MAX, TTL_MS_MIN},
};

use super::{
    A, B, LONG_MS, StoreFixture, acquire, acquire_ok, commit, commit_ok, entry, ids, is_stale, key,
    release, submit_one,
};

pub(super) async fn transaction_is_atomic(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let first = commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Absent, "1"),
    )
    .await;
    let rejected = StoreTransaction::new()
        .put(key("b"), ObjectPrecondition::Absent, "2")
        .delete(key("a"), ObjectPrecondition::Present)
        .check(key("c"), ObjectPrecondition::Present);
    let conflict = OperationOutcome::Refused(OperationRejection::Conflict {
        key: key("c"),
        found: None,
    });
    assert_eq!(commit(&*store, rejected).await, conflict);
    assert_eq!(
        ids(&*store, &ObjectRange::all(ObjectKind::Workflow)).await,
        ["a"]
    );
    // A rejected transaction does not consume a revision.
    let accepted = StoreTransaction::new()
        .put(key("b"), ObjectPrecondition::Absent, "2")
        .delete(key("a"), ObjectPrecondition::Version(first))
        .check(key("c"), ObjectPrecondition::Absent);
    assert_eq!(commit_ok(&*store, accepted).await.0, first.0 + 1);
    assert_eq!(
        ids(&*store, &ObjectRange::all(ObjectKind::Workflow)).await,
        ["b"]
    );
}

pub(super) async fn each_operation_gets_its_own_response(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let put = |id: &str, expect| {
        StoreOperation::Commit(StoreTransaction::new().put(key(id), expect, "x"))
    };
    let operations = vec![
        put("a", ObjectPrecondition::Absent),
        put("a", ObjectPrecondition::Absent),
        acquire("l", &A, LONG_MS),
        acquire("l", &B, LONG_MS),
        put("a", ObjectPrecondition::Present),
        StoreOperation::TrimJournal { first: 7 },
    ];
    let responses = store.submit(operations).await.unwrap();
    // Each operation sees the effects of the preceding ones.
    assert!(
        matches!(
            &responses[..],
            [
                OperationOutcome::Committed { revision: first },
                OperationOutcome::Refused(OperationRejection::Conflict { found, .. }),
                OperationOutcome::Granted(_),
                OperationOutcome::Refused(OperationRejection::Held(held)),
                OperationOutcome::Committed { revision: second },
                OperationOutcome::Trimmed { first: 0 },
            ] if *found == Some(*first) && second > first && held.owner == Some(A)
        ),
        "{responses:?}"
    );
}

pub(super) async fn i5_stale_guard_changes_nothing(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let guarded = |epoch| {
        StoreTransaction::new()
            .guard("l", epoch)
            .put(key("c"), ObjectPrecondition::Any, epoch.to_string())
            .record(entry("", "moved", "c"))
    };
    // A lease that was never granted has epoch 0, so a guard on any other epoch is stale.
    let response = commit(&*store, guarded(1)).await;
    let lease = "l".into();
    assert_eq!(
        response,
        OperationOutcome::Refused(OperationRejection::Stale { lease, epoch: 0 })
    );
    let old = acquire_ok(&*store, "l", &A, LONG_MS).await.epoch;
    commit_ok(&*store, guarded(old)).await;
    submit_one(&*store, release("l", &A, old)).await;
    // After a release, the epoch stays current until the lease is granted again.
    commit_ok(&*store, guarded(old)).await;
    let new = acquire_ok(&*store, "l", &B, LONG_MS).await.epoch;
    for stale in [old, new + 1] {
        let response = commit(&*store, guarded(stale)).await;
        let lease = "l".into();
        let rejected = OperationOutcome::Refused(OperationRejection::Stale { lease, epoch: new });
        assert_eq!(response, rejected);
    }
    let object = store
        .get(&key("c"), ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(object.document, old.to_string());
    commit_ok(&*store, guarded(new)).await;
    let two_guards = StoreTransaction::new().guard("l", new).guard("other", 3);
    assert!(is_stale(&commit(&*store, two_guards).await));
    assert_eq!(store.health().entries, 3);
}

pub(super) async fn i9_operations_that_exceed_limits_are_invalid(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let large = Bytes::from(vec![0; DOCUMENT_BYTES_MAX + 1]);
    let long = "i".repeat(NAME_BYTES_MAX + 1);
    let too_many_changes = (0..=CHANGES_MAX).fold(StoreTransaction::new(), |transaction, index| {
        transaction.put(key(&index.to_string()), ObjectPrecondition::Any, "x")
    });
    let duplicate_key = StoreTransaction::new()
        .put(key("a"), ObjectPrecondition::Any, "1")
        .delete(key("a"), ObjectPrecondition::Any);
    let mut entry = entry("u", "made", "a");
    entry.user = long.clone().into();
    for operation in [
        StoreOperation::Commit(StoreTransaction::new().put(
            key("a"),
            ObjectPrecondition::Any,
            large,
        )),
        StoreOperation::Commit(StoreTransaction::new().put(key(""), ObjectPrecondition::Any, "1")),
        StoreOperation::Commit(StoreTransaction::new().put(
            key(&long),
            ObjectPrecondition::Any,
            "1",
        )),
        StoreOperation::Commit(too_many_changes),
        StoreOperation::Commit(duplicate_key),
        StoreOperation::Commit(StoreTransaction::new().record(entry)),
        acquire("", &A, LONG_MS),
        acquire(&long, &A, LONG_MS),
        acquire("l", &A, TTL_MS_MIN - 1),
        acquire("l", &A, TTL_MS_MAX + 1),
    ] {
        let response = submit_one(&*store, operation).await;
        let is_invalid = matches!(
            response,
            OperationOutcome::Refused(OperationRejection::Invalid { .. })
        );
        assert!(is_invalid, "{response:?}");
    }
    assert_eq!(
        ids(&*store, &ObjectRange::all(ObjectKind::Workflow)).await,
        [""; 0]
    );
    let largest = Bytes::from(vec![7; DOCUMENT_BYTES_MAX]);
    commit_ok(
        &*store,
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, largest.clone()),
    )
    .await;
    let object = store
        .get(&key("a"), ReadConsistency::Latest)
        .await
        .unwrap()
        .unwrap();
    assert!(object.document == largest);
}

pub(super) async fn i9_oversized_submission_is_an_error(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let largest = Bytes::from(vec![7; DOCUMENT_BYTES_MAX]);
    let put = |id| {
        StoreOperation::Commit(StoreTransaction::new().put(
            key(id),
            ObjectPrecondition::Any,
            largest.clone(),
        ))
    };
    let error = store.submit(vec![put("a"), put("b")]).await.unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Invalid);
    assert_eq!(
        ids(&*store, &ObjectRange::all(ObjectKind::Workflow)).await,
        [""; 0]
    );
}

pub(super) async fn empty_submission_succeeds(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    assert_eq!(store.submit(Vec::new()).await.unwrap(), []);
    let before = store.health().revision;
    let empty = commit_ok(&*store, StoreTransaction::new()).await;
    assert_eq!(empty.0, before.0 + 1);
}
