//! Applies random operations to both the store and [`MetadataState`], the reference model for all
//! stores.

use hermod_storage::{
    AuditQuery, Lease, LeaseOwner, MetadataState, ObjectKind, ObjectPrecondition, ObjectRange,
    OperationOutcome, OperationRejection, ReadConsistency, Revision, Store, StoreObject,
    StoreOperation, StoreTransaction,
};
use proptest::{
    prelude::*,
    strategy::ValueTree,
    test_runner::{Config, TestRunner},
};

use super::{LONG_MS, StoreFixture, acquire, entry, key, release, renew};

const CALLS: usize = 150;
const REOPEN_EVERY: usize = 50;

/// An operation to generate. Versions and epochs are derived from the model and may be deliberately
/// wrong.
#[derive(Clone, Debug)]
enum ModelAction {
    Commit {
        changes: Vec<(u8, u8, u8)>,
        guard: Option<(u8, bool)>,
        entries: u8,
    },
    Acquire(u8, LeaseOwner),
    Renew(u8, LeaseOwner, bool),
    Release(u8, LeaseOwner, bool),
    Trim(u64),
}

fn actions() -> impl Strategy<Value = Vec<ModelAction>> {
    let owner = || (1..4_u64, 1..3_u64).prop_map(|(node, start)| LeaseOwner { node, start });
    let changes = prop::collection::vec((0..8_u8, 0..3_u8, 0..5_u8), 0..4);
    let commit = (
        changes,
        prop::option::weighted(0.3, (0..3_u8, prop::bool::weighted(0.8))),
        0..3_u8,
    );
    let action = prop_oneof![
        6 => commit.prop_map(|(changes, guard, entries)| ModelAction::Commit { changes, guard, entries }),
        2 => (0..3_u8, owner()).prop_map(|(lease, owner)| ModelAction::Acquire(lease, owner)),
        1 => (0..3_u8, owner(), any::<bool>()).prop_map(|(l, holder, valid)| ModelAction::Renew(l, holder, valid)),
        1 => (0..3_u8, owner(), any::<bool>()).prop_map(|(l, holder, valid)| ModelAction::Release(l, holder, valid)),
        1 => (0..200_u64).prop_map(ModelAction::Trim),
    ];
    prop::collection::vec(action, 1..5)
}

fn epoch(model: &MetadataState, lease: &str, valid: bool) -> u64 {
    let epoch = model.lease(lease).map_or(0, |row| row.epoch);
    if valid { epoch } else { epoch + 1 }
}

fn operation(action: &ModelAction, model: &MetadataState) -> StoreOperation {
    let name = |lease: u8| format!("l{lease}");
    match action {
        ModelAction::Commit {
            changes,
            guard,
            entries,
        } => {
            let mut transaction = StoreTransaction::new();
            for (id, change, expect) in changes {
                let key = key(&format!("{}", id % 8));
                let version = model.get(&key).map_or(Revision(0), |object| object.version);
                let expect = match expect {
                    0 => ObjectPrecondition::Absent,
                    1 => ObjectPrecondition::Present,
                    2 => ObjectPrecondition::Version(version),
                    3 if *id == 0 => ObjectPrecondition::Version(Revision(version.0 + 1)),
                    _ => ObjectPrecondition::Any,
                };
                transaction = match change {
                    0 => transaction.put(key, expect, "x".repeat(usize::from(*id))),
                    1 => transaction.delete(key, expect),
                    _ => transaction.check(key, expect),
                };
            }
            if let Some((lease, valid)) = guard {
                let lease = name(*lease);
                let epoch = epoch(model, &lease, *valid);
                transaction = transaction.guard(lease, epoch);
            }
            for index in 0..*entries {
                transaction = transaction.record(entry("u", "made", &index.to_string()));
            }
            StoreOperation::Commit(transaction)
        }
        ModelAction::Acquire(lease, owner) => acquire(&name(*lease), owner, LONG_MS),
        ModelAction::Renew(lease, owner, valid) => {
            let lease = name(*lease);
            renew(&lease, owner, epoch(model, &lease, *valid), LONG_MS)
        }
        ModelAction::Release(lease, owner, valid) => {
            let lease = name(*lease);
            release(&lease, owner, epoch(model, &lease, *valid))
        }
        ModelAction::Trim(first) => StoreOperation::TrimJournal { first: *first },
    }
}

/// Returns the store time at which a response was produced, if the response reveals it.
fn response_time(response: &OperationOutcome) -> Option<u64> {
    match response {
        OperationOutcome::Granted(grant) => Some(grant.until_ms - LONG_MS),
        OperationOutcome::Renewed { until_ms } => Some(until_ms - LONG_MS),
        _ => None,
    }
}

/// Clears the fields that depend on the clock.
fn without_timestamps(response: OperationOutcome) -> OperationOutcome {
    match response {
        OperationOutcome::Refused(OperationRejection::Held(row)) => {
            OperationOutcome::Refused(OperationRejection::Held(Lease { until_ms: 0, ..row }))
        }
        other => other,
    }
}

pub(super) async fn random_operations_match_reference_model(fixture: &mut dyn StoreFixture) {
    let mut runner = TestRunner::new(Config::default());
    let mut model = MetadataState::new();
    let first = fixture.store().health().revision;
    assert_eq!(first, Revision(0), "a fixture's store is empty");
    for call in 0..CALLS {
        let store = fixture.store();
        let actions = actions().new_tree(&mut runner).unwrap().current();
        // Versions and epochs are valid as of the start of the call. Earlier operations in the same
        // call may invalidate them, and they must then be rejected.
        let operations: Vec<_> = actions
            .iter()
            .map(|action| operation(action, &model))
            .collect();
        let before_ms = store.now_ms();
        let responses = store.submit(operations.clone()).await.unwrap();
        assert_eq!(responses.len(), operations.len());
        let now_ms = responses
            .iter()
            .find_map(response_time)
            .unwrap_or(before_ms);
        for (operation, response) in operations.iter().zip(responses) {
            let expected = model.apply(now_ms, operation).0;
            assert_eq!(
                without_timestamps(response),
                without_timestamps(expected),
                "call {call}: {operation:?} in {operations:?}"
            );
        }
        drop(store);
        if call % REOPEN_EVERY == REOPEN_EVERY - 1 {
            fixture.reopen().await;
            assert_matches_model(&*fixture.store(), &model).await;
        }
    }
    assert_matches_model(&*fixture.store(), &model).await;
}

async fn assert_matches_model(store: &dyn Store, model: &MetadataState) {
    let clear_timestamps = |objects: Vec<StoreObject>| {
        let objects = objects.into_iter().map(|object| StoreObject {
            created_ms: 0,
            changed_ms: 0,
            ..object
        });
        objects.collect::<Vec<_>>()
    };
    let range = ObjectRange::all(ObjectKind::Workflow);
    let objects = store.list(&range, ReadConsistency::Latest).await.unwrap();
    assert!(
        objects
            .iter()
            .all(|object| object.created_ms <= object.changed_ms)
    );
    assert_eq!(
        clear_timestamps(objects),
        clear_timestamps(model.list(&range))
    );
    let leases = store.leases(ReadConsistency::Latest).await.unwrap();
    let clear_expiry = |row: &Lease| Lease {
        until_ms: 0,
        ..row.clone()
    };
    assert_eq!(
        leases.iter().map(clear_expiry).collect::<Vec<_>>(),
        model.leases().map(clear_expiry).collect::<Vec<_>>()
    );
    let query = AuditQuery {
        limit: 1_000,
        ..AuditQuery::default()
    };
    let drafts = |entries: Vec<hermod_storage::AuditEntry>| {
        let drafts = entries
            .into_iter()
            .map(|entry| (entry.sequence, entry.draft));
        drafts.collect::<Vec<_>>()
    };
    let entries = store
        .entries(&query, ReadConsistency::Latest)
        .await
        .unwrap();
    assert_eq!(drafts(entries), drafts(model.entries(&query)));
    let health = store.health();
    assert_eq!(health.revision, model.revision());
    assert_eq!(health.entries, model.entry_count());
}
