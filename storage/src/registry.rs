//! The platform's data model, implemented once on top of [`Store`]: workflows and their versions,
//! sources, sinks, workers, users, tokens, sessions, settings, jobs, drafts, schemas and the audit
//! log.
//!
//! Documents are serialized JSON objects; fields that this version does not know are preserved.
//! Each administrative change and its audit log entry are one [`StoreTransaction`], so neither
//! exists without the other.
//!
//! The registry does not validate documents, know which fields are secret, or enforce permissions.
//!
//! # Design
//!
//! All data is in the store, so every node has the same registry and a crash leaves nothing to repair.
//! Each submodule adds the operations on one kind of object, and has no state.
//!
//! A change reads its objects linearizably, and commits on the condition that their versions are
//! unchanged. Most changes start again after a conflict, a limited number of times. Every commit
//! passes the write gate, which holds this node's conditions for writing.
//!
//! Limits: [`VERSIONS_MAX`], [`SCHEMA_VERSIONS_MAX`], [`REFERENCES_MAX`], [`SESSIONS_MAX`],
//! [`TOKENS_MAX`], [`DRAFTS_MAX`], [`FAVOURITES_MAX`], [`JOBS_MAX`], [`OBJECTS_MAX`], and those of
//! the store.

mod account;
pub(crate) mod audit;
pub(crate) mod audit_kind;
pub(crate) mod backlog_orders;
pub(crate) mod connection;
mod credentials;
pub(crate) mod definer;
mod draft;
mod error;
mod favourite;
mod group;
mod hold;
mod job;
pub(crate) mod lease;
pub(crate) mod named_connection;
mod schema;
mod session;
mod setting;
pub(crate) mod snapshot;
pub(crate) mod version;
mod worker;
mod workflow;
mod write_gate;

use std::sync::Arc;

use bytestring::ByteString;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

#[doc(hidden)]
pub use crate::compat::registry::*;
pub use account::{AccessRole, AdministratorRecovery, PasswordHash, User};
pub use audit::{AUDIT_SINK, AuditAction, AuditExportCursor};
pub use credentials::{ExternalIdentity, SecondFactor, second_factor_key};
pub use draft::draft_key;
pub use error::RegistryError;
pub use favourite::{FAVOURITES_MAX, Favourites};
pub use group::{members_of, rename_member};
pub(crate) use hold::key as hold_key;
pub use hold::{hold, is_held, release};
pub use lease::{workflow_id_from_lease, workflow_lease_name};
pub use schema::{SCHEMA_VERSIONS_MAX, referenced_schema};
pub use session::{ApiTokenRecord, ScopedToken, SetupToken, UserSession};
pub use version::WorkflowVersionRecord;
pub use worker::{WORKER_TTL_MS, WorkerRecord};
pub use workflow::{
    ConnectorReferences, ConnectorWrite, DRAINING, MANAGED_FIELDS, SavedWorkflow, WorkflowWrite,
    auxiliary_sinks, lookup_sources,
};
use write_gate::WriteGate;

use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, OperationOutcome, OperationRejection,
    ReadConsistency, Revision, Store, StoreError, StoreErrorKind, StoreObject, StoreOperation,
    StoreTransaction, limits::PAGE_MAX,
};

/// Maximum number of versions retained per workflow. Saving deletes older ones.
pub const VERSIONS_MAX: u64 = 100;

/// Maximum number of sources and sinks that one workflow can reference.
pub const REFERENCES_MAX: usize = 80;

/// Maximum number of sessions per user. A login revokes the least recently used ones.
pub const SESSIONS_MAX: usize = 32;

/// Maximum number of API tokens per user.
pub const TOKENS_MAX: usize = 64;

/// Maximum number of drafts per user. Each can be as large as any document.
pub const DRAFTS_MAX: usize = 32;

/// Maximum number of jobs retained. A new job evicts the least recently written ones.
pub const JOBS_MAX: usize = 200;

/// Maximum number of objects of one kind that [`MetadataRegistry::all`] returns.
pub const OBJECTS_MAX: usize = 50_000;

/// Maximum number of attempts for a change that conflicts with concurrent writes.
const ATTEMPTS_MAX: usize = 8;

/// Typed access to a store. Clones share the same store.
#[derive(Clone)]
pub struct MetadataRegistry {
    store: Arc<dyn Store>,
    gate: WriteGate,
    plain_secrets: Option<snapshot::PlainSecretFinder>,
}

/// An object whose document is a JSON object.
#[derive(Clone, Debug, PartialEq)]
pub struct RegistryEntity {
    /// The ID, unique within the entity's kind.
    pub id: ByteString,
    /// The revision of the last write.
    pub version: Revision,
    /// Creation time, in milliseconds since the Unix epoch.
    pub created_ms: u64,
    /// Time of the last write, in milliseconds since the Unix epoch.
    pub changed_ms: u64,
    /// The parsed document.
    pub document: Map<String, Value>,
}

impl RegistryEntity {
    /// Parses an object.
    ///
    /// # Errors
    /// [`RegistryError::Damaged`] if its document is not a JSON object.
    pub fn read(object: &StoreObject) -> Result<Self, RegistryError> {
        Ok(Self {
            id: object.key.id.clone(),
            version: object.version,
            created_ms: object.created_ms,
            changed_ms: object.changed_ms,
            document: decode(object)?,
        })
    }

    /// Returns a string field of the document.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.document.get(name).and_then(Value::as_str)
    }

    /// Returns the value of a setting.
    #[doc(hidden)]
    pub fn setting(&self) -> Option<&Value> {
        self.document.get("value")
    }

    /// Returns whether a field of the document is `true`.
    pub fn is(&self, name: &str) -> bool {
        self.document.get(name) == Some(&Value::Bool(true))
    }
}

impl MetadataRegistry {
    /// Creates a registry on top of a store.
    pub fn new(store: Arc<dyn Store>) -> Self {
        Self {
            store,
            gate: WriteGate::default(),
            plain_secrets: None,
        }
    }

    /// Returns a registry over the same store that commits a transaction only if `check` accepts every object that it
    /// writes or deletes. Other transactions fail as a whole with [`RegistryError::Denied`].
    #[must_use]
    pub fn with_write_check(
        &self,
        check: impl Fn(&ObjectKey) -> Result<(), String> + Send + Sync + 'static,
    ) -> Self {
        Self {
            gate: self.gate.with_check(Arc::new(check)),
            ..self.clone()
        }
    }

    /// Returns the store.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.store
    }

    /// Returns an object from the local replica, falling back to a linearizable read if it is not
    /// found.
    pub async fn object(&self, key: &ObjectKey) -> Result<Option<StoreObject>, RegistryError> {
        if let Some(object) = self.store.get(key, ReadConsistency::Local).await? {
            return Ok(Some(object));
        }
        Ok(self.store.get(key, ReadConsistency::Latest).await?)
    }

    /// Returns an entity from the local replica, falling back to a linearizable read if it is not
    /// found.
    pub async fn find(
        &self,
        kind: ObjectKind,
        id: &str,
    ) -> Result<Option<RegistryEntity>, RegistryError> {
        let object = self.object(&ObjectKey::new(kind, id)).await?;
        object.as_ref().map(RegistryEntity::read).transpose()
    }

    /// Returns an entity.
    ///
    /// # Errors
    /// [`RegistryError::Missing`] if it does not exist.
    pub async fn get(&self, kind: ObjectKind, id: &str) -> Result<RegistryEntity, RegistryError> {
        let entity = self.find(kind, id).await?;
        entity.ok_or_else(|| RegistryError::Missing(ObjectKey::new(kind, id)))
    }

    /// Returns whether a write with this precondition would store the document that is already there.
    async fn is_stored(
        &self,
        key: &ObjectKey,
        precondition: ObjectPrecondition,
        document: &Map<String, Value>,
    ) -> Result<bool, RegistryError> {
        if precondition == ObjectPrecondition::Absent {
            return Ok(false);
        }
        // A damaged document differs, and must remain replaceable.
        let stored = self.store.get(key, ReadConsistency::Latest).await?;
        let stored = stored.and_then(|object| decode::<Map<String, Value>>(&object).ok());
        Ok(stored.as_ref() == Some(document))
    }

    /// Returns an entity with a linearizable read, for use in a read-modify-write.
    pub async fn latest(
        &self,
        kind: ObjectKind,
        id: &str,
    ) -> Result<Option<RegistryEntity>, RegistryError> {
        let object = self
            .store
            .get(&ObjectKey::new(kind, id), ReadConsistency::Latest)
            .await?;
        object.as_ref().map(RegistryEntity::read).transpose()
    }

    /// Returns an object's document with a linearizable read.
    async fn latest_document<T: DeserializeOwned>(
        &self,
        key: &ObjectKey,
    ) -> Result<Option<T>, RegistryError> {
        let object = self.store.get(key, ReadConsistency::Latest).await?;
        object.as_ref().map(decode).transpose()
    }

    /// Returns the IDs of the objects of a kind whose documents match, with a linearizable read.
    async fn matching_ids(
        &self,
        kind: ObjectKind,
        matches: impl Fn(&Map<String, Value>) -> bool + Send,
    ) -> Result<Vec<String>, RegistryError> {
        let objects = self
            .list_by_prefix(kind, "", ReadConsistency::Latest)
            .await?;
        let mut ids = Vec::new();
        for object in objects {
            if matches(&RegistryEntity::read(&object)?.document) {
                ids.push(object.key.id.to_string());
            }
        }
        Ok(ids)
    }

    /// Returns all objects of a kind from the local replica, ordered by ID.
    pub async fn all(&self, kind: ObjectKind) -> Result<Vec<StoreObject>, RegistryError> {
        self.list_by_prefix(kind, "", ReadConsistency::Local).await
    }

    /// Returns the objects of a kind whose ID starts with a prefix.
    ///
    /// # Errors
    /// [`RegistryError::TooMany`] if there are more than [`OBJECTS_MAX`] (I9).
    pub async fn list_by_prefix(
        &self,
        kind: ObjectKind,
        prefix: &str,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, RegistryError> {
        let mut range = ObjectRange {
            prefix: prefix.into(),
            ..ObjectRange::all(kind)
        };
        let mut objects = Vec::new();
        loop {
            let page = self.store.list(&range, consistency).await?;
            let is_full_page = page.len() == PAGE_MAX;
            objects.extend(page);
            if objects.len() > OBJECTS_MAX {
                return Err(RegistryError::TooMany { kind });
            }
            if !is_full_page {
                return Ok(objects);
            }
            range.after = objects
                .last()
                .map(|object: &StoreObject| object.key.id.clone());
        }
    }

    /// Commits a transaction and returns the new version of its objects.
    pub async fn commit(&self, transaction: StoreTransaction) -> Result<Revision, RegistryError> {
        let transaction = self.gate.admit(&*self.store, transaction).await?;
        match self.execute(StoreOperation::Commit(transaction)).await? {
            OperationOutcome::Committed { revision } => Ok(revision),
            _ => Err(unexpected_outcome()),
        }
    }

    /// Submits a single operation.
    pub(crate) async fn execute(
        &self,
        operation: StoreOperation,
    ) -> Result<OperationOutcome, RegistryError> {
        match self.store.submit(vec![operation]).await?.pop() {
            Some(OperationOutcome::Refused(rejection)) => Err(rejection_error(rejection)),
            Some(outcome) => Ok(outcome),
            None => Err(unexpected_outcome()),
        }
    }

    /// Updates an existing entity, retrying on concurrent changes.
    ///
    /// `change` returns whether there is anything to write. If not, the entity's current version is
    /// returned.
    pub async fn change(
        &self,
        kind: ObjectKind,
        id: &str,
        audit: &AuditAction,
        mut change: impl FnMut(&mut Map<String, Value>) -> Result<bool, RegistryError> + Send,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(kind, id);
        for _ in 0..ATTEMPTS_MAX {
            let Some(mut entity) = self.latest(kind, id).await? else {
                return Err(RegistryError::Missing(key));
            };
            if !change(&mut entity.document)? {
                return Ok(entity.version);
            }
            let transaction = StoreTransaction::new()
                .put(
                    key.clone(),
                    ObjectPrecondition::Version(entity.version),
                    encode(&entity.document),
                )
                .record(audit.draft(&key));
            match self.commit(transaction).await {
                Err(RegistryError::Conflict { .. }) => {}
                result => return result,
            }
        }
        Err(RegistryError::Contended(key))
    }
}

/// Deserializes an object's document.
pub(crate) fn decode<T: DeserializeOwned>(object: &StoreObject) -> Result<T, RegistryError> {
    let mut parser = serde_json::Deserializer::from_slice(&object.document);
    // The depth was checked when the document was accepted. One unreadable document would make
    // listing the others fail.
    parser.disable_recursion_limit();
    let value = T::deserialize(&mut parser).and_then(|value| parser.end().map(|()| value));
    value.map_err(|source| RegistryError::Damaged {
        key: object.key.clone(),
        // A `serde_json` error message may quote the document (I10).
        line: source.line(),
        column: source.column(),
    })
}

fn decode_versioned<T: DeserializeOwned>(
    object: &StoreObject,
) -> Result<(Revision, T), RegistryError> {
    Ok((object.version, decode(object)?))
}

fn with_document<T: DeserializeOwned>(
    object: StoreObject,
) -> Result<(StoreObject, T), RegistryError> {
    let document = decode(&object)?;
    Ok((object, document))
}

/// Returns the precondition that an object is still as it was read.
fn unchanged(object: Option<&StoreObject>) -> ObjectPrecondition {
    object.map_or(ObjectPrecondition::Absent, |object| {
        ObjectPrecondition::Version(object.version)
    })
}

/// Serializes a document. The registry writes only trees of strings and numbers, so this cannot
/// fail.
pub(crate) fn encode(document: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(document).unwrap_or_default()
}

fn rejection_error(rejection: OperationRejection) -> RegistryError {
    match rejection {
        OperationRejection::Conflict { key, .. } if key == hold::key() => hold::held_error().into(),
        OperationRejection::Conflict { key, found } => RegistryError::Conflict { key, found },
        OperationRejection::Full { what } => RegistryError::Full { what },
        OperationRejection::Invalid { reason } => RegistryError::Invalid { reason },
        OperationRejection::Stale { .. } | OperationRejection::Held(_) => RegistryError::Invalid {
            reason: rejection.to_string().into(),
        },
    }
}

fn unexpected_outcome() -> RegistryError {
    let message = "the store returned a result that does not match the operation";
    StoreError::new(StoreErrorKind::Unknown, message).into()
}

#[cfg(test)]
mod tests;
