//! A non-persistent, in-memory store.

use std::{
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use async_trait::async_trait;

use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectRange, OperationOutcome,
    ReadConsistency, Store, StoreChangeFeed, StoreError, StoreErrorKind, StoreHealth, StoreObject,
    StoreOperation, StoreRole, StoreWatch, limits::SUBMISSION_BYTES_MAX,
};

/// An in-memory store, for tests and for processes that need no persistence.
#[derive(Debug, Default)]
pub struct MemoryStore {
    state: Mutex<MetadataState>,
    feed: StoreChangeFeed,
    closed: AtomicBool,
}

impl MemoryStore {
    /// Creates an empty store.
    pub fn new() -> Self {
        Self::default()
    }

    fn state(&self) -> MutexGuard<'_, MetadataState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the state, or an error if the store is closed.
    fn state_if_open(&self) -> Result<MutexGuard<'_, MetadataState>, StoreError> {
        let state = self.state();
        if self.closed.load(Ordering::Acquire) {
            return Err(StoreError::closed());
        }
        Ok(state)
    }
}

#[async_trait]
impl Store for MemoryStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        check_submission(&operations)?;
        let now_ms = wall_ms();
        let mut state = self.state_if_open()?;
        let mut responses = Vec::with_capacity(operations.len());
        for operation in &operations {
            let (response, events) = state.apply(now_ms, operation);
            responses.push(response);
            self.feed.publish(events);
        }
        Ok(responses)
    }

    async fn get(
        &self,
        key: &ObjectKey,
        _: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        Ok(self.state_if_open()?.get(key).cloned())
    }

    async fn list(
        &self,
        range: &ObjectRange,
        _: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        Ok(self.state_if_open()?.list(range))
    }

    async fn lease(&self, name: &str, _: ReadConsistency) -> Result<Option<Lease>, StoreError> {
        Ok(self.state_if_open()?.lease(name).cloned())
    }

    async fn leases(&self, _: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        Ok(self.state_if_open()?.leases().cloned().collect())
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        _: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        Ok(self.state_if_open()?.entries(query))
    }

    async fn copy(&self) -> Result<MetadataState, StoreError> {
        Ok(self.state_if_open()?.clone())
    }

    fn watch(&self) -> StoreWatch {
        self.feed.watch()
    }

    fn now_ms(&self) -> u64 {
        self.state().now_ms().max(wall_ms())
    }

    fn health(&self) -> StoreHealth {
        let state = self.state();
        let closed = self.closed.load(Ordering::Acquire);
        StoreHealth {
            writable: !closed,
            role: StoreRole::Leader,
            age: Duration::ZERO,
            revision: state.revision(),
            entries: state.entry_count(),
            reason: closed.then(|| "the store is closed".to_owned()),
        }
    }

    async fn close(&self) {
        self.closed.store(true, Ordering::Release);
    }
}

/// Rejects an oversized submission before it is processed.
pub(crate) fn check_submission(operations: &[StoreOperation]) -> Result<(), StoreError> {
    let bytes: usize = operations.iter().map(StoreOperation::weight).sum();
    if bytes > SUBMISSION_BYTES_MAX {
        let message = format!(
            "a submission of {bytes} bytes exceeds the limit of {SUBMISSION_BYTES_MAX}. Split it"
        );
        return Err(StoreError::new(StoreErrorKind::Invalid, message));
    }
    Ok(())
}

/// Returns the wall-clock time in milliseconds since the Unix epoch.
pub(crate) fn wall_ms() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    since_epoch.map_or(0, |since_epoch| since_epoch.as_millis() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ObjectKind, ObjectPrecondition, OperationRejection, StoreEvent, StoreTransaction,
        limits::DOCUMENT_BYTES_MAX,
    };

    fn key() -> ObjectKey {
        ObjectKey::new(ObjectKind::Setting, "a")
    }

    fn put(
        precondition: ObjectPrecondition,
        document: impl Into<bytes::Bytes>,
    ) -> Vec<StoreOperation> {
        vec![StoreOperation::Commit(StoreTransaction::new().put(
            key(),
            precondition,
            document,
        ))]
    }

    #[tokio::test]
    async fn write_is_readable_and_published() {
        let store = MemoryStore::new();
        let mut watch = store.watch();
        let responses = store
            .submit(put(ObjectPrecondition::Absent, "1"))
            .await
            .unwrap();
        let object = store
            .get(&key(), ReadConsistency::Latest)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(object.document, "1");
        let revision = object.version;
        assert_eq!(responses, [OperationOutcome::Committed { revision }]);
        let event = StoreEvent::Object {
            revision,
            key: key(),
        };
        assert_eq!(watch.changed().await, [event]);
        let repeated = store
            .submit(put(ObjectPrecondition::Absent, "2"))
            .await
            .unwrap();
        assert!(matches!(
            repeated[..],
            [OperationOutcome::Refused(
                OperationRejection::Conflict { .. }
            )]
        ));
    }

    #[tokio::test]
    async fn i9_oversized_submission_has_no_effect() {
        let store = MemoryStore::new();
        let large = || vec![b'x'; DOCUMENT_BYTES_MAX];
        let mut operations = put(ObjectPrecondition::Any, large());
        operations.extend(put(ObjectPrecondition::Any, large()));
        let error = store.submit(operations).await.unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Invalid);
        assert_eq!(
            store.get(&key(), ReadConsistency::Local).await.unwrap(),
            None
        );
        store
            .submit(put(ObjectPrecondition::Any, large()))
            .await
            .unwrap();
    }

    #[tokio::test]
    async fn closed_store_rejects_all_calls() {
        let store = MemoryStore::new();
        store.close().await;
        let error = store
            .submit(put(ObjectPrecondition::Any, "1"))
            .await
            .unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Stopped);
        let error = store.get(&key(), ReadConsistency::Local).await.unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Stopped);
        assert!(!store.health().writable);
    }
}
