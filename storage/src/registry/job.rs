//! Background jobs and their progress.

use serde::Serialize;

use super::{JOBS_MAX, MetadataRegistry, RegistryError, encode};
use crate::{
    AuditEntryDraft, ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision,
    StoreTransaction,
};

impl MetadataRegistry {
    /// Stores a new job with its audit log entry, and evicts the oldest jobs over the limit.
    ///
    /// A running job saves its progress regularly, so the least recently written jobs have either
    /// finished or lost their node.
    pub async fn add_job(
        &self,
        id: &str,
        job: &(impl Serialize + Sync),
        entry: AuditEntryDraft,
    ) -> Result<Revision, RegistryError> {
        let mut jobs = self
            .list_by_prefix(ObjectKind::Job, "", ReadConsistency::Latest)
            .await?;
        jobs.sort_by_key(|object| std::cmp::Reverse(object.changed_ms));
        let mut transaction = StoreTransaction::new()
            .put(
                ObjectKey::new(ObjectKind::Job, id),
                ObjectPrecondition::Absent,
                encode(job),
            )
            .record(entry);
        // I9: the number of retained jobs is bounded.
        for object in jobs.into_iter().skip(JOBS_MAX - 1) {
            transaction = transaction.delete(object.key, ObjectPrecondition::Any);
        }
        self.commit(transaction).await
    }

    /// Saves a job's progress. The final update also carries an audit log entry.
    pub async fn save_job(
        &self,
        id: &str,
        job: &(impl Serialize + Sync),
        entry: Option<AuditEntryDraft>,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Job, id);
        let mut transaction =
            StoreTransaction::new().put(key, ObjectPrecondition::Present, encode(job));
        if let Some(entry) = entry {
            transaction = transaction.record(entry);
        }
        self.commit(transaction).await
    }
}
