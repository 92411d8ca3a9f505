//! The audit log.

use hermod_storage::{
    AuditEntry, AuditQuery, ObjectPrecondition, OperationOutcome, ReadConsistency, Store,
    StoreOperation, StoreTransaction,
};

use super::{StoreFixture, commit, commit_ok, entry, key, submit_one};

async fn sequence_numbers(store: &dyn Store, query: &AuditQuery) -> Vec<u64> {
    let entries = store.entries(query, ReadConsistency::Latest).await.unwrap();
    entries.iter().map(|entry| entry.sequence).collect()
}

/// Records six entries with IDs 0 to 5, alternating between users `u` and `v`. Each user has two
/// `made` actions and one `gone`.
async fn record_six_entries(store: &dyn Store) -> Vec<AuditEntry> {
    for index in 0..3 {
        let first = entry(
            "u",
            ["made", "gone", "made"][index],
            &(2 * index).to_string(),
        );
        let second = entry(
            "v",
            ["made", "made", "gone"][index],
            &(2 * index + 1).to_string(),
        );
        // Entries in the same transaction keep their order.
        commit_ok(store, StoreTransaction::new().record(first).record(second)).await;
    }
    let query = AuditQuery::default();
    store
        .entries(&query, ReadConsistency::Latest)
        .await
        .unwrap()
}

pub(super) async fn entries_are_numbered_and_newest_first(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let before_ms = store.now_ms();
    let entries = record_six_entries(&*store).await;
    let actual: Vec<_> = entries
        .iter()
        .map(|entry| (entry.sequence, &*entry.draft.entity_id))
        .collect();
    assert_eq!(
        actual,
        [(5, "5"), (4, "4"), (3, "3"), (2, "2"), (1, "1"), (0, "0")]
    );
    assert_eq!(entries[5].draft, entry("u", "made", "0"));
    assert!(entries.is_sorted_by(|newer, older| newer.at_ms >= older.at_ms));
    assert!(entries[5].at_ms >= before_ms);
    assert_eq!(store.health().entries, 6);
}

pub(super) async fn queries_apply_filters(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let entries = record_six_entries(&*store).await;
    let last_ms = entries[0].at_ms;
    let query = |set: &dyn Fn(&mut AuditQuery)| {
        let mut query = AuditQuery::default();
        set(&mut query);
        query
    };
    let combined = AuditQuery {
        entity_kind: Some("workflow".into()),
        user: Some("v".into()),
        action: Some("made".into()),
        before: 3,
        limit: 1,
        ..AuditQuery::default()
    };
    for (query, expected) in [
        (query(&|q| q.before = 3), vec![2, 1, 0]),
        (query(&|q| q.before = 0), vec![]),
        (query(&|q| q.limit = 2), vec![5, 4]),
        (query(&|q| q.limit = 0), vec![]),
        (query(&|q| q.user = Some("v".into())), vec![5, 3, 1]),
        (query(&|q| q.action = Some("gone".into())), vec![5, 2]),
        (query(&|q| q.entity_id = Some("4".into())), vec![4]),
        (query(&|q| q.entity_kind = Some("sink".into())), vec![]),
        (combined, vec![1]),
        (query(&|q| q.from_ms = last_ms + 1), vec![]),
        (query(&|q| q.until_ms = 0), vec![]),
    ] {
        let actual = sequence_numbers(&*store, &query).await;
        assert_eq!(actual, expected, "{query:?}");
    }
}

pub(super) async fn queries_filter_by_time(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let entries = record_six_entries(&*store).await;
    let base = AuditQuery::default;
    // The start of the time range is inclusive and the end is exclusive.
    for at_ms in entries.iter().map(|entry| entry.at_ms) {
        let query = AuditQuery {
            from_ms: at_ms,
            until_ms: at_ms + 1,
            ..base()
        };
        let expected: Vec<_> = entries
            .iter()
            .filter(|entry| entry.at_ms == at_ms)
            .map(|entry| entry.sequence)
            .collect();
        assert_eq!(sequence_numbers(&*store, &query).await, expected);
    }
}

pub(super) async fn trimming_removes_oldest_entries(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let trim = |first| StoreOperation::TrimJournal { first };
    assert_eq!(
        submit_one(&*store, trim(3)).await,
        OperationOutcome::Trimmed { first: 0 }
    );
    record_six_entries(&*store).await;
    assert_eq!(
        submit_one(&*store, trim(2)).await,
        OperationOutcome::Trimmed { first: 2 }
    );
    assert_eq!(
        sequence_numbers(&*store, &AuditQuery::default()).await,
        [5, 4, 3, 2]
    );
    assert_eq!(
        submit_one(&*store, trim(1)).await,
        OperationOutcome::Trimmed { first: 2 }
    );
    assert_eq!(store.health().entries, 4);
    assert_eq!(
        submit_one(&*store, trim(u64::MAX)).await,
        OperationOutcome::Trimmed { first: 6 }
    );
    assert_eq!(
        sequence_numbers(&*store, &AuditQuery::default()).await,
        [0; 0]
    );
    // Sequence numbers keep increasing, even across a restart.
    fixture.reopen().await;
    let store = fixture.store();
    commit_ok(
        &*store,
        StoreTransaction::new().record(entry("u", "made", "x")),
    )
    .await;
    assert_eq!(sequence_numbers(&*store, &AuditQuery::default()).await, [6]);
}

pub(super) async fn rejected_transaction_leaves_no_entry(fixture: &mut dyn StoreFixture) {
    let store = fixture.store();
    let rejected = StoreTransaction::new()
        .check(key("a"), ObjectPrecondition::Present)
        .record(entry("u", "made", "a"));
    let response = commit(&*store, rejected).await;
    assert!(matches!(response, OperationOutcome::Refused(_)));
    assert_eq!(
        sequence_numbers(&*store, &AuditQuery::default()).await,
        [0; 0]
    );
    assert_eq!(store.health().entries, 0);
}
