//! The trait that every metadata store implements.

use std::time::Duration;

use async_trait::async_trait;
use bytestring::ByteString;
use serde::{Deserialize, Serialize};

use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectKind, OperationOutcome,
    Revision, StoreError, StoreErrorKind, StoreObject, StoreOperation, StoreWatch,
};

/// The consistency level of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadConsistency {
    /// Reads this node's view, which includes all of its own writes but may lack another node's
    /// most recent ones.
    Local,
    /// Reads every write that was acknowledged to any node before the call. Has the same
    /// availability requirements as a write, such as a quorum.
    Latest,
}

/// A range of objects of one kind, ordered by ID.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectRange {
    /// The object kind.
    pub kind: ObjectKind,
    /// Matches only IDs with this prefix.
    pub prefix: ByteString,
    /// Matches only IDs that sort after this one.
    pub after: Option<ByteString>,
    /// Maximum number of objects, capped at [`PAGE_MAX`](crate::limits::PAGE_MAX).
    pub limit: usize,
}

impl ObjectRange {
    /// Returns the range of all objects of a kind, limited to one page.
    pub fn all(kind: ObjectKind) -> Self {
        Self {
            kind,
            prefix: ByteString::new(),
            after: None,
            limit: crate::limits::PAGE_MAX,
        }
    }
}

/// A node's role in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreRole {
    /// The node orders writes, or is the store's only user.
    Leader,
    /// The node follows a leader.
    Follower,
    /// The node follows a leader but does not vote.
    Learner,
    /// The node is campaigning for leadership, or knows of no leader.
    Candidate,
    /// The node is a client of a shared database.
    Client,
}

/// The health of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreHealth {
    /// Whether a write would currently be accepted, as far as this node knows.
    pub writable: bool,
    /// This node's role.
    pub role: StoreRole,
    /// Staleness of [`ReadConsistency::Local`] reads: the time since this node last confirmed that
    /// it was up to date.
    pub age: Duration,
    /// The latest revision known to this node.
    pub revision: Revision,
    /// Number of audit log entries.
    pub entries: u64,
    /// Why the store is not writable.
    pub reason: Option<String>,
}

/// A metadata store.
#[async_trait]
pub trait Store: Send + Sync + 'static {
    /// Submits writes. Each operation is applied or rejected independently and in order, and its
    /// result has the same index.
    ///
    /// # Durability
    /// When this returns `Ok`, the applied operations are durable by the store's definition (I1);
    /// with `raft`, on a majority of members. This node's later reads see them, including
    /// [`ReadConsistency::Local`].
    ///
    /// # Errors
    /// After `Unavailable` or `Invalid`, nothing was applied. After `Unknown`, each operation may
    /// or may not have been applied. An implementation that retries reuses the command ID and never
    /// applies an operation twice.
    ///
    /// # Cancel safety
    /// Dropping the future has the same effect as `Unknown`.
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError>;

    /// Reads an object.
    async fn get(
        &self,
        key: &ObjectKey,
        read: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError>;

    /// Reads objects, ordered by id.
    async fn list(
        &self,
        range: &ObjectRange,
        read: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError>;

    /// Reads a lease.
    async fn lease(&self, name: &str, read: ReadConsistency) -> Result<Option<Lease>, StoreError>;

    /// Reads all leases, ordered by name.
    async fn leases(&self, read: ReadConsistency) -> Result<Vec<Lease>, StoreError>;

    /// Reads the named leases. Missing ones are omitted.
    async fn leases_named(
        &self,
        names: &[ByteString],
        read: ReadConsistency,
    ) -> Result<Vec<Lease>, StoreError> {
        let mut leases = Vec::new();
        for name in names {
            leases.extend(self.lease(name, read).await?);
        }
        Ok(leases)
    }

    /// Reads audit log entries, newest first.
    async fn entries(
        &self,
        query: &AuditQuery,
        read: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError>;

    /// Returns a consistent snapshot of the whole store.
    ///
    /// # Errors
    /// `Invalid` if the store does not support snapshots.
    async fn copy(&self) -> Result<MetadataState, StoreError> {
        let message = "this store type does not support exporting its contents";
        Err(StoreError::new(StoreErrorKind::Invalid, message))
    }

    /// Subscribes to object and lease changes that occur after the call.
    fn watch(&self) -> StoreWatch;

    /// Returns this node's view of store time, in milliseconds since the Unix epoch. It is never
    /// behind a locally applied operation.
    fn now_ms(&self) -> u64;

    /// Returns the store's cached health, without any I/O.
    fn health(&self) -> StoreHealth;

    /// Completes the accepted calls, then closes the store. Later calls fail with `Stopped`.
    async fn close(&self);
}
