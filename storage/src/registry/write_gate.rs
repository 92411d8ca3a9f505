//! The conditions that every transaction of a registry must meet.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use super::{RegistryError, hold};
use crate::{
    ObjectChange, ObjectKey, ObjectPrecondition, ReadConsistency, Store, StoreTransaction,
    audit_reserve, limits::CHANGES_MAX,
};

/// Decides whether an object may be written or deleted; the error says why not.
type WriteCheck = dyn Fn(&ObjectKey) -> Result<(), String> + Send + Sync;

/// Clones share the state of the audit log's reserve.
#[derive(Clone, Default)]
pub(super) struct WriteGate {
    check: Option<Arc<WriteCheck>>,
    /// Whether every member knows the audit log's reserve.
    has_audit_reserve: Arc<AtomicBool>,
}

impl WriteGate {
    pub(super) fn with_check(&self, check: Arc<WriteCheck>) -> Self {
        Self {
            check: Some(check),
            ..self.clone()
        }
    }

    pub(super) fn allow_audit_reserve(&self, is_allowed: bool) {
        self.has_audit_reserve.store(is_allowed, Ordering::Relaxed);
    }

    /// Checks a transaction's objects, and makes it fail while the store is held for an export.
    pub(super) async fn admit(
        &self,
        store: &dyn Store,
        mut transaction: StoreTransaction,
    ) -> Result<StoreTransaction, RegistryError> {
        if let Some(check) = &self.check {
            for change in &transaction.changes {
                if let ObjectChange::Put { key, .. } | ObjectChange::Delete { key, .. } = change {
                    check(key).map_err(|reason| RegistryError::Denied { reason })?;
                }
            }
        }

        // A transaction of maximum size cannot take the extra precondition.
        if transaction.item_count() < CHANGES_MAX {
            transaction = transaction.check(hold::key(), ObjectPrecondition::Absent);
        } else if store
            .get(&hold::key(), ReadConsistency::Latest)
            .await?
            .is_some()
        {
            return Err(hold::held_error().into());
        }

        if self.has_audit_reserve.load(Ordering::Relaxed) && transaction.item_count() < CHANGES_MAX
        {
            transaction = audit_reserve::claim(transaction);
        }
        Ok(transaction)
    }
}
