//! How an order reaches the source of a failed workflow.
//!
//! Such a workflow has no owner, so the order waits in the metadata store for the node that restarts it.

use hermod_model::operations::SourceOrder;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreTransaction,
    registry::MetadataRegistry,
};
use serde_json::json;

/// Skipping a gap drops a slot, so that order does not wait for a failure other than the one that its user saw.
/// This is twice the longest delay before a restart.
const SKIP_VALID_MS: u64 = 10 * 60 * 1000;

/// Returns the key of a workflow's order.
pub fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!(".source-order/{workflow}"))
}

pub(crate) fn give(workflow: &str, order: &SourceOrder) -> StoreTransaction {
    StoreTransaction::new().put(
        key(workflow),
        ObjectPrecondition::Any,
        json!(order).to_string(),
    )
}

/// Returns a workflow's order, and the change that removes it once a run has followed it.
pub async fn pending(
    registry: &MetadataRegistry,
    workflow: &str,
) -> Option<(SourceOrder, StoreTransaction)> {
    let store = registry.store();
    // After a failure of the store, the order stays for the next start.
    let stored = store
        .get(&key(workflow), ReadConsistency::Local)
        .await
        .ok()??;
    let order: SourceOrder = serde_json::from_slice(&stored.document).ok()?;

    let is_valid =
        order == SourceOrder::Snapshot || store.now_ms() < stored.changed_ms + SKIP_VALID_MS;
    let removal =
        StoreTransaction::new().delete(key(workflow), ObjectPrecondition::Version(stored.version));
    is_valid.then_some((order, removal))
}
