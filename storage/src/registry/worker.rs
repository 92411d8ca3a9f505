//! Workers: the processes that run workflows.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{ATTEMPTS_MAX, AuditAction, MetadataRegistry, RegistryError, encode, with_document};
use crate::{ObjectKey, ObjectKind, ObjectPrecondition, Revision, StoreObject, StoreTransaction};

/// How long a worker is considered alive after its last heartbeat, in milliseconds.
pub const WORKER_TTL_MS: u64 = 60_000;

/// A worker's registry entry. Fields unknown to this version are preserved.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WorkerRecord {
    /// The worker ID (`--worker-guid`). Defaults to the node name.
    pub id: String,
    /// Display name.
    #[serde(default)]
    pub name: String,
    /// ID of the worker's node, as 16 hexadecimal digits. Used to map lease owners to workers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Store time of the last heartbeat, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_ms: Option<u64>,
    /// Whether the worker must hand off its workflows and accept no new ones.
    #[serde(default)]
    pub draining: bool,
    /// All other fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl WorkerRecord {
    /// Returns whether the worker has sent a heartbeat within [`WORKER_TTL_MS`].
    pub fn is_alive(&self, now_ms: u64) -> bool {
        self.has_recent_heartbeat(now_ms, WORKER_TTL_MS)
    }

    /// Returns whether the worker has sent a heartbeat within `ttl_ms` and is not draining.
    pub fn accepts_workflows(&self, now_ms: u64, ttl_ms: u64) -> bool {
        self.has_recent_heartbeat(now_ms, ttl_ms) && !self.draining
    }

    fn has_recent_heartbeat(&self, now_ms: u64, ttl_ms: u64) -> bool {
        self.seen_ms
            .is_some_and(|seen_ms| now_ms < seen_ms + ttl_ms)
    }
}

impl MetadataRegistry {
    /// Returns all workers, ordered by id.
    pub async fn workers(&self) -> Result<Vec<(StoreObject, WorkerRecord)>, RegistryError> {
        let objects = self.all(ObjectKind::Worker).await?;
        objects.into_iter().map(with_document).collect()
    }

    /// Merges the fields that a worker reports into its document, creating the document if needed.
    ///
    /// Fields that are not given are preserved, notably `draining`. Without `audit`, as for a
    /// heartbeat, no audit log entry is written.
    pub async fn report_worker(
        &self,
        id: &str,
        fields: &Map<String, Value>,
        audit: Option<&AuditAction>,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Worker, id);
        for _ in 0..ATTEMPTS_MAX {
            let current = self.latest(ObjectKind::Worker, id).await?;
            let precondition = current
                .as_ref()
                .map_or(ObjectPrecondition::Absent, |entity| {
                    ObjectPrecondition::Version(entity.version)
                });
            let mut document = current.map_or_default(|entity| entity.document);
            for (name, value) in fields {
                document.insert(name.clone(), value.clone());
            }
            document.insert("id".to_owned(), id.into());
            let mut transaction =
                StoreTransaction::new().put(key.clone(), precondition, encode(&document));
            if let Some(audit) = audit {
                transaction = transaction.record(audit.draft(&key));
            }
            match self.commit(transaction).await {
                Err(RegistryError::Conflict { .. }) => {}
                result => return result,
            }
        }
        Err(RegistryError::Contended(key))
    }

    /// Starts or stops draining a worker.
    pub async fn drain_worker(
        &self,
        id: &str,
        draining: bool,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.change(ObjectKind::Worker, id, audit, |document| {
            let previous = document.insert("draining".to_owned(), draining.into());
            Ok(previous != Some(Value::Bool(draining)))
        })
        .await
    }

    /// Deletes a worker's entry. A live worker recreates it.
    pub async fn delete_worker(
        &self,
        id: &str,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Worker, id);
        let transaction = StoreTransaction::new()
            .delete(key.clone(), precondition)
            .record(audit.draft(&key));
        self.commit(transaction).await
    }
}
