use bytes::Bytes;

use super::*;
use crate::{
    AuditEntryDraft, LeaseOwner, ObjectKind, ObjectPrecondition, StoreTransaction,
    limits::ENTRIES_MAX,
};

const A: LeaseOwner = LeaseOwner { node: 1, start: 1 };
const B: LeaseOwner = LeaseOwner { node: 2, start: 1 };

fn key(id: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Workflow, id)
}

fn acquire(state: &mut MetadataState, now_ms: u64, owner: &LeaseOwner) -> OperationOutcome {
    let operation = StoreOperation::Acquire {
        lease: "w".into(),
        owner: owner.clone(),
        ttl_ms: 10_000,
    };
    state.apply(now_ms, &operation).0
}

fn granted(response: OperationOutcome) -> crate::LeaseGrant {
    match response {
        OperationOutcome::Granted(grant) => grant,
        other => panic!("not granted: {other:?}"),
    }
}

fn commit(state: &mut MetadataState, transaction: StoreTransaction) -> OperationOutcome {
    state.apply(1, &StoreOperation::Commit(transaction)).0
}

#[test]
fn transaction_is_atomic() {
    let mut state = MetadataState::new();
    let first = StoreTransaction::new().put(key("a"), ObjectPrecondition::Absent, "1");
    let OperationOutcome::Committed { revision } = commit(&mut state, first) else {
        panic!("the transaction was rejected");
    };
    let second = StoreTransaction::new()
        .put(key("b"), ObjectPrecondition::Absent, "2")
        .put(key("a"), ObjectPrecondition::Absent, "3");
    let rejected = OperationOutcome::Refused(OperationRejection::Conflict {
        key: key("a"),
        found: Some(revision),
    });
    assert_eq!(commit(&mut state, second), rejected);
    assert_eq!(state.get(&key("b")), None);
    assert_eq!(state.get(&key("a")).unwrap().document, "1");
    let third = StoreTransaction::new()
        .delete(key("a"), ObjectPrecondition::Version(revision))
        .record(AuditEntryDraft::default());
    assert!(matches!(
        commit(&mut state, third),
        OperationOutcome::Committed { .. }
    ));
    assert_eq!(state.get(&key("a")), None);
    assert_eq!(state.entry_count(), 1);
}

#[test]
fn i5_epochs_increase_across_steal_release_and_clock_regression() {
    let mut state = MetadataState::new();
    let first = granted(acquire(&mut state, 1_000, &A));
    assert_eq!((first.epoch, first.since), (1_000, 1_000));
    assert!(matches!(
        acquire(&mut state, 10_999, &B),
        OperationOutcome::Refused(OperationRejection::Held(_))
    ));
    let second = granted(acquire(&mut state, 11_000, &B));
    assert_eq!(second.stolen_from, Some(1));
    assert!(second.epoch > first.epoch);
    assert_eq!(second.since, second.epoch);
    let release = StoreOperation::Release {
        lease: "w".into(),
        owner: B,
        epoch: second.epoch,
    };
    state.apply(5, &release);
    let third = granted(acquire(&mut state, 5, &A));
    assert!(third.epoch > second.epoch);
    assert_eq!(third.stolen_from, None);
}

#[test]
fn i5_restarted_node_keeps_ownership_under_new_epoch() {
    let mut state = MetadataState::new();
    let first = granted(acquire(&mut state, 1_000, &A));
    let restarted = LeaseOwner { node: 1, start: 2 };
    let second = granted(acquire(&mut state, 1_001, &restarted));
    assert_eq!(second.since, first.since);
    assert!(second.epoch > first.epoch);
    // The process from before the restart is fenced.
    assert!(matches!(
        acquire(&mut state, 1_002, &A),
        OperationOutcome::Refused(OperationRejection::Held(_))
    ));
    let renew = StoreOperation::Renew {
        lease: "w".into(),
        owner: A,
        epoch: first.epoch,
        ttl_ms: 10_000,
    };
    assert!(matches!(
        state.apply(1_003, &renew).0,
        OperationOutcome::Refused(OperationRejection::Stale { .. })
    ));
}

#[test]
fn i5_transaction_guarded_by_stale_epoch_changes_nothing() {
    let mut state = MetadataState::new();
    let old = granted(acquire(&mut state, 1_000, &A)).epoch;
    let new = granted(acquire(&mut state, 20_000, &B)).epoch;
    let fenced =
        StoreTransaction::new()
            .guard("w", old)
            .put(key("c"), ObjectPrecondition::Any, "old");
    assert!(matches!(
        commit(&mut state, fenced),
        OperationOutcome::Refused(OperationRejection::Stale { .. })
    ));
    assert_eq!(state.get(&key("c")), None);
    let fresh =
        StoreTransaction::new()
            .guard("w", new)
            .put(key("c"), ObjectPrecondition::Any, "new");
    assert!(matches!(
        commit(&mut state, fresh),
        OperationOutcome::Committed { .. }
    ));
}

#[test]
fn i5_guard_on_never_granted_lease_is_rejected() {
    let mut state = MetadataState::new();
    for epoch in [0, 1] {
        let unguarded =
            StoreTransaction::new()
                .guard("w", epoch)
                .put(key("c"), ObjectPrecondition::Any, "x");
        let rejected = OperationOutcome::Refused(OperationRejection::Stale {
            lease: "w".into(),
            epoch: 0,
        });
        assert_eq!(commit(&mut state, unguarded), rejected);
    }
    assert_eq!(state.get(&key("c")), None);
}

#[test]
fn lists_are_ordered_and_bounded_by_kind_prefix_and_page() {
    let mut state = MetadataState::new();
    for id in ["b", "a/1", "a/2", "a", "c"] {
        commit(
            &mut state,
            StoreTransaction::new().put(key(id), ObjectPrecondition::Any, "x"),
        );
    }
    let other = ObjectKey::new(ObjectKind::WorkflowVersion, "a");
    commit(
        &mut state,
        StoreTransaction::new().put(other, ObjectPrecondition::Any, "x"),
    );
    let ids = |prefix: &'static str, after: Option<&'static str>, limit| {
        let range = ObjectRange {
            kind: ObjectKind::Workflow,
            prefix: prefix.into(),
            after: after.map(Into::into),
            limit,
        };
        let objects = state.list(&range);
        let ids = objects.iter().map(|object| object.key.id.to_string());
        ids.collect::<Vec<_>>()
    };
    assert_eq!(ids("", None, 100), ["a", "a/1", "a/2", "b", "c"]);
    assert_eq!(ids("a/", None, 100), ["a/1", "a/2"]);
    assert_eq!(ids("a/", Some("a/1"), 100), ["a/2"]);
    assert_eq!(ids("", Some("a/2"), 1), ["b"]);
}

#[test]
fn i9_audit_reserve_is_bounded_and_logins_leave_half_of_it() {
    let mut state = MetadataState::new();
    let mut fill = |action: &'static str| {
        let entry = AuditEntryDraft {
            action: action.into(),
            ..AuditEntryDraft::default()
        };
        let transaction = crate::audit_reserve::claim(StoreTransaction::new().record(entry));
        while let OperationOutcome::Committed { .. } = commit(&mut state, transaction.clone()) {}
        state.entry_count()
    };
    assert_eq!(fill("workflow.save"), 100_000);
    assert_eq!(fill("user.login"), 105_000);
    assert_eq!(fill("workflow.stop"), 110_000);
}

#[test]
fn i9_full_audit_log_rejects_entries_until_trimmed() {
    let mut state = MetadataState::new();
    let entry = || StoreTransaction::new().record(AuditEntryDraft::default());
    for _ in 0..ENTRIES_MAX {
        commit(&mut state, entry());
    }
    assert!(matches!(
        commit(&mut state, entry()),
        OperationOutcome::Refused(OperationRejection::Full { .. })
    ));
    let trim = StoreOperation::TrimJournal { first: 10 };
    assert_eq!(
        state.apply(1, &trim).0,
        OperationOutcome::Trimmed { first: 10 }
    );
    assert!(matches!(
        commit(&mut state, entry()),
        OperationOutcome::Committed { .. }
    ));
    let newest = state.entries(&AuditQuery::default());
    assert_eq!((newest.len(), newest[0].sequence), (100, ENTRIES_MAX));
}

#[test]
fn i9_rejects_transactions_that_exceed_limits() {
    let mut state = MetadataState::new();
    let large = Bytes::from(vec![0; crate::limits::DOCUMENT_BYTES_MAX + 1]);
    let duplicate_key = StoreTransaction::new()
        .put(key("a"), ObjectPrecondition::Any, "1")
        .delete(key("a"), ObjectPrecondition::Any);
    for transaction in [
        StoreTransaction::new().put(key("a"), ObjectPrecondition::Any, large),
        StoreTransaction::new().put(key(""), ObjectPrecondition::Any, "1"),
        StoreTransaction::new().put(key(&"i".repeat(513)), ObjectPrecondition::Any, "1"),
        duplicate_key,
    ] {
        assert!(matches!(
            commit(&mut state, transaction),
            OperationOutcome::Refused(OperationRejection::Invalid { .. })
        ));
    }
    assert_eq!(state.revision(), Revision(0));
}
