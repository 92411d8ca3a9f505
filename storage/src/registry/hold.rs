//! A hold on writes during a store migration, since changes made now would exist only in the old
//! store.
//!
//! Leases, source positions and worker reports are unaffected, so workflows keep running. Only
//! writes through a registry are held.

use std::time::Duration;

use serde_json::json;

use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Store, StoreError, StoreErrorKind,
    StoreOperation, StoreTransaction,
};

/// Retry delay for held writes.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Key of the setting that exists while writes are held.
pub(crate) fn key() -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, ".held")
}

pub(super) fn held_error() -> StoreError {
    let message = "changes are on hold while the metadata store is being migrated. Run \
         `hermod store release` to allow them again";
    StoreError::unavailable(message, RETRY_AFTER)
}

/// Puts writes on hold.
///
/// # Errors
/// Returns any error from the store.
pub async fn hold(store: &dyn Store) -> Result<(), StoreError> {
    let document = json!({"since_ms": store.now_ms()}).to_string();
    let transaction = StoreTransaction::new().put(key(), ObjectPrecondition::Any, document);
    submit(store, transaction).await
}

/// Lifts the hold on writes.
///
/// # Errors
/// Returns any error from the store.
pub async fn release(store: &dyn Store) -> Result<(), StoreError> {
    submit(
        store,
        StoreTransaction::new().delete(key(), ObjectPrecondition::Any),
    )
    .await
}

/// Returns whether writes are on hold.
///
/// # Errors
/// Returns any error from the store.
pub async fn is_held(store: &dyn Store) -> Result<bool, StoreError> {
    Ok(store.get(&key(), ReadConsistency::Local).await?.is_some())
}

async fn submit(store: &dyn Store, transaction: StoreTransaction) -> Result<(), StoreError> {
    let responses = store
        .submit(vec![StoreOperation::Commit(transaction)])
        .await?;
    if matches!(responses[..], [crate::OperationOutcome::Committed { .. }]) {
        return Ok(());
    }
    let message = format!("the store rejected the change: {responses:?}");
    Err(StoreError::new(StoreErrorKind::Invalid, message))
}
