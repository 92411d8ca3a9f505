//! Conformance suite that checks every store implementation against the store contract.
//!
//! An implementation provides a [`FixtureFactory`]. [`run`] runs each case against a fresh store
//! and reports the cases that failed.

mod audit_log;
mod concurrency;
mod leases;
mod model;
mod objects;
mod time;
mod transactions;
mod watching;

use std::{pin::Pin, sync::Arc};

use async_trait::async_trait;
use bytestring::ByteString;
use hermod_storage::{
    AuditEntryDraft, LeaseGrant, LeaseOwner, ObjectKey, ObjectKind, ObjectRange, OperationOutcome,
    OperationRejection, ReadConsistency, Revision, Store, StoreOperation, StoreTransaction,
};
use tokio::task::JoinSet;

/// Creates empty stores.
#[async_trait]
pub(crate) trait FixtureFactory: Send + Sync + 'static {
    async fn create(&self) -> Box<dyn StoreFixture>;
}

/// A store dedicated to one test case.
#[async_trait]
pub(crate) trait StoreFixture: Send {
    /// Returns the currently open store.
    fn store(&self) -> Arc<dyn Store>;

    /// Closes and reopens the store. Does nothing and returns `false` if the store is not
    /// persistent.
    async fn reopen(&mut self) -> bool;
}

type CaseFuture<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;
type ConformanceCase = (
    &'static str,
    for<'a> fn(&'a mut dyn StoreFixture) -> CaseFuture<'a>,
);

macro_rules! cases {
    ($($module:ident: $($name:ident),+;)+) => {
        const CASES: &[ConformanceCase] = &[$($(
            (concat!(stringify!($module), "::", stringify!($name)), |fixture| Box::pin($module::$name(fixture))),
        )+)+];
    };
}

cases! {
    objects: get_returns_what_was_put, every_expectation_passes_or_conflicts, deleting_missing_object_does_not_conflict,
        versions_strictly_increase, lists_are_ordered_and_bounded, kinds_are_separate_namespaces, documents_may_contain_any_bytes,
        ids_may_be_any_string, reopen_preserves_all_data;
    transactions: transaction_is_atomic, each_operation_gets_its_own_response, i5_stale_guard_changes_nothing,
        i9_operations_that_exceed_limits_are_invalid, i9_oversized_submission_is_an_error, empty_submission_succeeds;
    leases: acquire_grants_exclusive_lease, i5_expired_lease_is_stolen_under_higher_epoch,
        i5_renewal_requires_matching_owner_and_epoch, expired_lease_is_renewable_until_taken_over, release_frees_lease,
        i5_restarted_node_reacquires_its_lease, i5_epochs_increase_across_reopen, lease_rows_are_never_deleted;
    audit_log: entries_are_numbered_and_newest_first, queries_apply_filters, queries_filter_by_time, trimming_removes_oldest_entries,
        rejected_transaction_leaves_no_entry;
    watching: watch_reports_changes, renewals_emit_no_events, lagging_watcher_gets_lagged_event;
    time: store_time_is_monotonic, health_reflects_writes;
    concurrency: one_of_sixteen_writers_wins_each_round, one_of_sixteen_contenders_acquires_lease, writers_read_their_own_writes,
        closed_store_returns_stopped_error;
    model: random_operations_match_reference_model;
}

/// Runs every case and panics with the names of those that failed.
pub(crate) async fn run(store: &str, factory: impl FixtureFactory) {
    let factory = Arc::new(factory);
    let mut failed = Vec::new();
    for (name, case) in CASES {
        let factory = factory.clone();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut fixture = factory.create().await;
            case(&mut *fixture).await;
            fixture.store().close().await;
        });
        if let Some(Err(error)) = tasks.join_next().await {
            eprintln!("{store}: case `{name}` failed: {error}");
            failed.push(*name);
        }
    }
    let total = CASES.len();
    assert!(
        failed.is_empty(),
        "{store}: {} of {total} cases failed: {failed:?}",
        failed.len()
    );
}

// Helpers shared by the cases.

pub(super) const A: LeaseOwner = LeaseOwner { node: 1, start: 1 };
/// An owner whose node ID needs all 64 bits.
pub(super) const B: LeaseOwner = LeaseOwner {
    node: u64::MAX - 1,
    start: 1,
};

/// A lease TTL longer than any test.
pub(super) const LONG_MS: u64 = 600_000;

pub(super) fn key(id: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Workflow, id)
}

pub(super) async fn submit_one(store: &dyn Store, operation: StoreOperation) -> OperationOutcome {
    let mut responses = store.submit(vec![operation]).await.expect("submit");
    assert_eq!(responses.len(), 1);
    responses.remove(0)
}

pub(super) async fn commit(store: &dyn Store, transaction: StoreTransaction) -> OperationOutcome {
    submit_one(store, StoreOperation::Commit(transaction)).await
}

/// Commits a transaction, panicking if it is rejected.
pub(super) async fn commit_ok(store: &dyn Store, transaction: StoreTransaction) -> Revision {
    match commit(store, transaction).await {
        OperationOutcome::Committed { revision } => revision,
        other => panic!("not committed: {other:?}"),
    }
}

pub(super) fn acquire(lease: &str, owner: &LeaseOwner, ttl_ms: u64) -> StoreOperation {
    StoreOperation::Acquire {
        lease: lease.into(),
        owner: owner.clone(),
        ttl_ms,
    }
}

pub(super) fn renew(lease: &str, owner: &LeaseOwner, epoch: u64, ttl_ms: u64) -> StoreOperation {
    StoreOperation::Renew {
        lease: lease.into(),
        owner: owner.clone(),
        epoch,
        ttl_ms,
    }
}

pub(super) fn release(lease: &str, owner: &LeaseOwner, epoch: u64) -> StoreOperation {
    StoreOperation::Release {
        lease: lease.into(),
        owner: owner.clone(),
        epoch,
    }
}

/// Acquires a lease, panicking if it is not granted.
pub(super) async fn acquire_ok(
    store: &dyn Store,
    lease: &str,
    owner: &LeaseOwner,
    ttl_ms: u64,
) -> LeaseGrant {
    match submit_one(store, acquire(lease, owner, ttl_ms)).await {
        OperationOutcome::Granted(grant) => grant,
        other => panic!("not granted: {other:?}"),
    }
}

pub(super) fn is_stale(response: &OperationOutcome) -> bool {
    matches!(
        response,
        OperationOutcome::Refused(OperationRejection::Stale { .. })
    )
}

pub(super) fn is_held(response: &OperationOutcome) -> bool {
    matches!(
        response,
        OperationOutcome::Refused(OperationRejection::Held(_))
    )
}

pub(super) fn entry(user: &str, action: &str, id: &str) -> AuditEntryDraft {
    AuditEntryDraft {
        user: user.into(),
        action: action.into(),
        entity_kind: "workflow".into(),
        entity_id: id.into(),
        document: "{}".into(),
    }
}

pub(super) async fn ids(store: &dyn Store, range: &ObjectRange) -> Vec<ByteString> {
    let objects = store
        .list(range, ReadConsistency::Latest)
        .await
        .expect("list");
    objects.into_iter().map(|object| object.key.id).collect()
}
