//! The store's contents and the semantics of each operation, as a deterministic state machine
//! shared by all nodes.

mod leases;
pub(crate) mod rows;
mod transaction;

use std::ops::Bound;

use bytestring::ByteString;
use rpds::RedBlackTreeMapSync;
use serde::{Deserialize, Serialize};

use self::rows::{StoreCounters, StoreRows, StoredObjectMetadata};
use crate::{
    AuditEntry, AuditQuery, Lease, ObjectKey, ObjectRange, OperationOutcome, OperationRejection,
    Revision, StoreEvent, StoreObject, StoreOperation, limits::PAGE_MAX, operation::entry_weight,
};

/// The complete contents of a store. Cloning is cheap and shares unchanged data, so a clone serves
/// as a snapshot.
///
/// It uses no clock and no randomness: the same operations always produce the same state and the
/// same results.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MetadataState {
    now_ms: u64,
    revision: Revision,
    objects: RedBlackTreeMapSync<ObjectKey, StoreObject>,
    leases: RedBlackTreeMapSync<ByteString, Lease>,
    #[serde(rename = "journal")]
    audit_log: RedBlackTreeMapSync<u64, AuditEntry>,
    next_entry: u64,
    /// Total size of objects and audit log entries, in bytes.
    bytes: u64,
}

impl MetadataState {
    /// Creates an empty state.
    pub fn new() -> Self {
        Self::default()
    }

    /// Applies one operation and returns its result and events.
    ///
    /// `now_ms` is the command's timestamp in milliseconds since the Unix epoch. Store time is the
    /// highest timestamp seen and never goes backward.
    pub fn apply(
        &mut self,
        now_ms: u64,
        operation: &StoreOperation,
    ) -> (OperationOutcome, Vec<StoreEvent>) {
        apply(self, now_ms, operation)
    }

    /// Returns store time in milliseconds since the Unix epoch.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Returns the revision of the last change.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Advances to at least `revision`, so that a revision that may already have been issued is
    /// never reused.
    pub(crate) fn raise_revision(&mut self, revision: Revision) {
        self.revision = self.revision.max(revision);
    }

    /// Returns the number of audit log entries.
    pub fn entry_count(&self) -> u64 {
        self.audit_log.size() as u64
    }

    /// Returns the approximate size of objects and audit log entries, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns an object.
    pub fn get(&self, key: &ObjectKey) -> Option<&StoreObject> {
        self.objects.get(key)
    }

    /// Returns objects, ordered by id.
    pub fn list(&self, range: &ObjectRange) -> Vec<StoreObject> {
        let from = match &range.after {
            Some(after) if *after >= range.prefix => {
                Bound::Excluded(ObjectKey::new(range.kind, after.clone()))
            }
            _ => Bound::Included(ObjectKey::new(range.kind, range.prefix.clone())),
        };
        self.objects
            .range((from, Bound::Unbounded))
            .map(|(_, object)| object)
            .take_while(|object| {
                object.key.kind == range.kind && object.key.id.starts_with(&*range.prefix)
            })
            .take(range.limit.min(PAGE_MAX))
            .cloned()
            .collect()
    }

    /// Returns the lease with this name.
    pub fn lease(&self, name: &str) -> Option<&Lease> {
        self.leases.get(name)
    }

    /// Returns all leases, ordered by name.
    pub fn leases(&self) -> impl Iterator<Item = &Lease> {
        self.leases.values()
    }

    /// Iterates over all objects, ordered by kind and ID.
    pub(crate) fn all_objects(&self) -> impl Iterator<Item = &StoreObject> {
        self.objects.values()
    }

    /// Iterates over the audit log, oldest first.
    pub(crate) fn all_entries(&self) -> impl Iterator<Item = &AuditEntry> {
        self.audit_log.values()
    }

    /// Returns audit log entries, newest first.
    pub fn entries(&self, query: &AuditQuery) -> Vec<AuditEntry> {
        self.audit_log
            .range(..query.before)
            .rev()
            .map(|(_, entry)| entry)
            .filter(|entry| query.matches(entry))
            .take(query.limit.min(PAGE_MAX))
            .cloned()
            .collect()
    }
}

impl StoreRows for MetadataState {
    fn counters(&self) -> StoreCounters {
        StoreCounters {
            now_ms: self.now_ms,
            revision: self.revision,
            next_entry: self.next_entry,
            bytes: self.bytes,
        }
    }

    fn set_counters(&mut self, counters: StoreCounters) {
        self.now_ms = counters.now_ms;
        self.revision = counters.revision;
        self.next_entry = counters.next_entry;
        self.bytes = counters.bytes;
    }

    fn object(&self, key: &ObjectKey) -> Option<StoredObjectMetadata> {
        self.objects.get(key).map(StoredObjectMetadata::from_object)
    }

    fn put_object(&mut self, object: StoreObject) {
        self.objects.insert_mut(object.key.clone(), object);
    }

    fn remove_object(&mut self, key: &ObjectKey) {
        self.objects.remove_mut(key);
    }

    fn lease(&self, name: &ByteString) -> Option<&Lease> {
        self.leases.get(name)
    }

    fn lease_count(&self) -> usize {
        self.leases.size()
    }

    fn put_lease(&mut self, lease: Lease) {
        self.leases.insert_mut(lease.name.clone(), lease);
    }

    fn entry_count(&self) -> u64 {
        self.audit_log.size() as u64
    }

    fn push_entry(&mut self, entry: AuditEntry) {
        self.audit_log.insert_mut(entry.sequence, entry);
    }

    fn trim_entries(&mut self, first: u64) -> u64 {
        let mut freed = 0;
        while let Some((&sequence, entry)) = self.audit_log.first()
            && sequence < first
        {
            freed += entry_weight(&entry.draft) as u64;
            self.audit_log.remove_mut(&sequence);
        }
        freed
    }
}

/// Applies one operation to a store's rows. See [`MetadataState::apply`].
pub(crate) fn apply<R: StoreRows>(
    rows: &mut R,
    now_ms: u64,
    operation: &StoreOperation,
) -> (OperationOutcome, Vec<StoreEvent>) {
    let mut counters = rows.counters();
    counters.now_ms = counters.now_ms.max(now_ms);
    rows.set_counters(counters);
    let mut events = Vec::new();
    let result = match operation {
        StoreOperation::Commit(transaction) => transaction::commit(rows, transaction, &mut events),
        StoreOperation::Acquire {
            lease,
            owner,
            ttl_ms,
        } => leases::acquire(rows, lease, owner, *ttl_ms, &mut events),
        StoreOperation::Renew {
            lease,
            owner,
            epoch,
            ttl_ms,
        } => leases::renew(rows, lease, owner, *epoch, *ttl_ms),
        StoreOperation::Release {
            lease,
            owner,
            epoch,
        } => Ok(leases::release(rows, lease, owner, *epoch, &mut events)),
        StoreOperation::TrimJournal { first } => Ok(trim_audit_log(rows, *first)),
    };
    (result.unwrap_or_else(OperationOutcome::Refused), events)
}

fn trim_audit_log<R: StoreRows>(rows: &mut R, first: u64) -> OperationOutcome {
    let mut counters = rows.counters();
    counters.bytes -= rows.trim_entries(first.min(counters.next_entry));
    rows.set_counters(counters);
    // Sequence numbers have no gaps, and the remaining entries are the newest.
    let first = counters.next_entry - rows.entry_count();
    OperationOutcome::Trimmed { first }
}

/// Returns the rejection for a malformed operation.
fn invalid(reason: impl Into<ByteString>) -> OperationRejection {
    OperationRejection::Invalid {
        reason: reason.into(),
    }
}

#[cfg(test)]
mod tests;
