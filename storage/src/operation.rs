//! Write operations and their results.

use bytes::Bytes;
use bytestring::ByteString;
use serde::{Deserialize, Serialize};

use crate::{AuditEntryDraft, Lease, LeaseGrant, LeaseOwner, ObjectKey, Revision};

/// A precondition on an object's state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectPrecondition {
    /// No precondition.
    Any,
    /// The object must not exist.
    Absent,
    /// The object must exist.
    Present,
    /// The object must have this version.
    Version(Revision),
}

/// A change to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectChange {
    /// Writes an object.
    Put {
        /// The object's key.
        key: ObjectKey,
        /// The precondition.
        expect: ObjectPrecondition,
        /// The new contents.
        document: Bytes,
    },
    /// Removes an object. Has no effect if the object does not exist and the precondition allows
    /// that.
    Delete {
        /// The object's key.
        key: ObjectKey,
        /// The precondition.
        expect: ObjectPrecondition,
    },
    /// Changes nothing, but rejects the transaction unless the precondition holds.
    Check {
        /// The object's key.
        key: ObjectKey,
        /// The precondition.
        expect: ObjectPrecondition,
    },
}

impl ObjectChange {
    /// Returns the object's key and precondition.
    pub fn subject(&self) -> (&ObjectKey, ObjectPrecondition) {
        match self {
            Self::Put {
                key,
                expect: precondition,
                ..
            }
            | Self::Delete {
                key,
                expect: precondition,
            }
            | Self::Check {
                key,
                expect: precondition,
            } => (key, *precondition),
        }
    }
}

/// Makes a transaction conditional on a lease. It is rejected once the lease has a newer epoch
/// (I5).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseEpochGuard {
    /// The lease's name.
    pub lease: ByteString,
    /// The epoch under which the caller acts.
    pub epoch: u64,
}

/// A set of changes and audit log entries that are applied atomically.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreTransaction {
    /// The leases that the transaction is conditional on.
    pub guards: Vec<LeaseEpochGuard>,
    /// The changes. No object may appear twice.
    pub changes: Vec<ObjectChange>,
    /// The audit log entries to append.
    pub entries: Vec<AuditEntryDraft>,
}

impl StoreTransaction {
    /// Creates an empty transaction.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of changes, guards and entries. A store accepts at most
    /// [`CHANGES_MAX`](crate::limits::CHANGES_MAX).
    pub(crate) fn item_count(&self) -> usize {
        self.changes.len() + self.guards.len() + self.entries.len()
    }

    /// Adds a write.
    #[must_use]
    pub fn put(
        mut self,
        key: ObjectKey,
        precondition: ObjectPrecondition,
        document: impl Into<Bytes>,
    ) -> Self {
        let document = document.into();
        self.changes.push(ObjectChange::Put {
            key,
            expect: precondition,
            document,
        });
        self
    }

    /// Adds a deletion.
    #[must_use]
    pub fn delete(mut self, key: ObjectKey, precondition: ObjectPrecondition) -> Self {
        self.changes.push(ObjectChange::Delete {
            key,
            expect: precondition,
        });
        self
    }

    /// Adds a precondition.
    #[must_use]
    pub fn check(mut self, key: ObjectKey, precondition: ObjectPrecondition) -> Self {
        self.changes.push(ObjectChange::Check {
            key,
            expect: precondition,
        });
        self
    }

    /// Makes the transaction conditional on a lease.
    #[must_use]
    pub fn guard(mut self, lease: impl Into<ByteString>, epoch: u64) -> Self {
        self.guards.push(LeaseEpochGuard {
            lease: lease.into(),
            epoch,
        });
        self
    }

    /// Appends the contents of another transaction.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.guards.extend(other.guards);
        self.changes.extend(other.changes);
        self.entries.extend(other.entries);
        self
    }

    /// Adds an audit log entry.
    #[must_use]
    pub fn record(mut self, entry: AuditEntryDraft) -> Self {
        self.entries.push(entry);
        self
    }
}

/// A write to the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoreOperation {
    /// Commits a transaction.
    Commit(StoreTransaction),
    /// Acquires a lease that is free, expired, or already held by the same node.
    Acquire {
        /// The lease's name.
        lease: ByteString,
        /// The prospective owner.
        owner: LeaseOwner,
        /// The TTL, in milliseconds.
        ttl_ms: u64,
    },
    /// Extends a held lease.
    Renew {
        /// The lease's name.
        lease: ByteString,
        /// The current owner.
        owner: LeaseOwner,
        /// The epoch under which it is held.
        epoch: u64,
        /// The new TTL from now, in milliseconds.
        ttl_ms: u64,
    },
    /// Releases a lease. If the caller does not hold it, this succeeds without effect.
    Release {
        /// The lease's name.
        lease: ByteString,
        /// The current owner.
        owner: LeaseOwner,
        /// The epoch under which it is held.
        epoch: u64,
    },
    /// Removes the audit log entries before a sequence number.
    TrimJournal {
        /// The first entry to keep.
        first: u64,
    },
}

impl StoreOperation {
    /// Returns the approximate size in bytes, for enforcing limits.
    pub fn weight(&self) -> usize {
        const OVERHEAD_BYTES: usize = 64;
        match self {
            Self::Commit(transaction) => {
                let changes = transaction.changes.iter().map(|change| {
                    OVERHEAD_BYTES
                        + change.subject().0.id.len()
                        + match change {
                            ObjectChange::Put { document, .. } => document.len(),
                            ObjectChange::Delete { .. } | ObjectChange::Check { .. } => 0,
                        }
                });
                let guards = transaction
                    .guards
                    .iter()
                    .map(|guard| OVERHEAD_BYTES + guard.lease.len());
                let entries = transaction.entries.iter().map(entry_weight);
                OVERHEAD_BYTES
                    + changes.sum::<usize>()
                    + guards.sum::<usize>()
                    + entries.sum::<usize>()
            }
            Self::Acquire { lease, .. }
            | Self::Renew { lease, .. }
            | Self::Release { lease, .. } => OVERHEAD_BYTES + lease.len(),
            Self::TrimJournal { .. } => OVERHEAD_BYTES,
        }
    }
}

/// Returns the approximate size of an audit log entry in bytes.
pub(crate) fn entry_weight(entry: &AuditEntryDraft) -> usize {
    64 + entry.user.len()
        + entry.action.len()
        + entry.entity_kind.len()
        + entry.entity_id.len()
        + entry.document.len()
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationOutcome {
    /// The transaction was committed, and its objects now have this version.
    Committed {
        /// The revision of the transaction.
        revision: Revision,
    },
    /// The lease was granted.
    Granted(LeaseGrant),
    /// The lease was renewed.
    Renewed {
        /// The new expiry, in store time (milliseconds since the Unix epoch).
        until_ms: u64,
    },
    /// The lease was released, or was not held.
    Released,
    /// The audit log was trimmed.
    Trimmed {
        /// Sequence number of the first remaining entry, or of the next one if none remains.
        first: u64,
    },
    /// The operation was rejected and had no effect.
    Refused(OperationRejection),
}

/// Why an operation was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum OperationRejection {
    /// An object's precondition does not hold.
    #[error("precondition failed for `{key}`")]
    Conflict {
        /// The object's key.
        key: ObjectKey,
        /// The current version; `None` if the object does not exist.
        found: Option<Revision>,
    },
    /// The lease named by a guard or renewal has a different epoch or owner (I5).
    #[error("lease `{lease}` is now at epoch {epoch}")]
    Stale {
        /// The lease's name.
        lease: ByteString,
        /// The current epoch; 0 if the lease does not exist.
        epoch: u64,
    },
    /// Another node holds the lease.
    #[error("lease `{}` is held by another owner", .0.name)]
    Held(Lease),
    /// The operation is malformed or exceeds a limit.
    #[error("{reason}")]
    Invalid {
        /// What is wrong.
        reason: ByteString,
    },
    /// The store, its lease table or its audit log is full.
    #[error("{what} is full")]
    Full {
        /// Which of them is full.
        what: ByteString,
    },
}
