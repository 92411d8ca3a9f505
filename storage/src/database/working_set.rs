//! The rows that one transaction reads and changes. A backend fetches them, operations are applied
//! in memory, and the backend writes back what changed.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytestring::ByteString;

use super::DatabaseHead;
use crate::{
    AuditEntry, Lease, ObjectKey, OperationOutcome, Revision, StoreEvent, StoreObject,
    StoreOperation,
    state::{
        self,
        rows::{StoreCounters, StoreRows, StoredObjectMetadata},
    },
};

/// Returns the objects and leases that operations read or write.
pub(crate) fn touched_rows<'a>(
    operations: impl Iterator<Item = &'a StoreOperation>,
) -> (BTreeSet<ObjectKey>, BTreeSet<ByteString>) {
    let (mut keys, mut leases) = (BTreeSet::new(), BTreeSet::new());
    for operation in operations {
        match operation {
            StoreOperation::Commit(transaction) => {
                leases.extend(transaction.guards.iter().map(|guard| guard.lease.clone()));
                keys.extend(
                    transaction
                        .changes
                        .iter()
                        .map(|change| change.subject().0.clone()),
                );
            }
            StoreOperation::Acquire { lease, .. }
            | StoreOperation::Renew { lease, .. }
            | StoreOperation::Release { lease, .. } => {
                leases.insert(lease.clone());
            }
            StoreOperation::TrimJournal { .. } => {}
        }
    }
    (keys, leases)
}

/// A row of the change feed.
#[derive(Debug)]
pub(crate) struct ChangeRow {
    pub(crate) sequence: u64,
    pub(crate) revision: Revision,
    /// The kind of object, or `None` for a lease.
    pub(crate) kind: Option<&'static str>,
    pub(crate) name: ByteString,
}

#[derive(Debug, Default)]
pub(crate) struct DatabaseWorkingSet {
    pub(crate) head: DatabaseHead,
    /// The fetched objects. `None` means that the object does not exist.
    pub(crate) objects: HashMap<ObjectKey, Option<StoredObjectMetadata>>,
    pub(crate) leases: HashMap<ByteString, Option<Lease>>,
    /// The number and size of the audit log entries that the next trim removes.
    pub(crate) pending_trim: (u64, u64),
    /// Objects to write. `None` means deleted.
    pub(crate) dirty_objects: BTreeMap<ObjectKey, Option<StoreObject>>,
    pub(crate) dirty_leases: BTreeMap<ByteString, Lease>,
    pub(crate) entries: Vec<AuditEntry>,
    pub(crate) changes: Vec<ChangeRow>,
    /// Objects that were written, in order.
    pub(crate) flushed: Vec<(ObjectKey, Option<StoreObject>)>,
    /// Whether the transaction changes anything.
    pub(crate) changed: bool,
}

impl DatabaseWorkingSet {
    pub(crate) fn new(head: DatabaseHead) -> Self {
        Self {
            head,
            ..Self::default()
        }
    }

    /// Applies an operation whose rows have been fetched, and appends its events to `changes`.
    pub(crate) fn apply(
        &mut self,
        now_ms: u64,
        operation: &StoreOperation,
        changes: &mut Vec<(u64, StoreEvent)>,
    ) -> OperationOutcome {
        let sequence = self.head.next_change;
        let (outcome, events) = state::apply(self, now_ms, operation);
        self.record_events(&events);
        changes.extend((sequence..).zip(events));
        outcome
    }

    /// Adds events to the change feed.
    fn record_events(&mut self, events: &[StoreEvent]) {
        for event in events {
            let (revision, kind, name) = match event {
                StoreEvent::Object { revision, key } => {
                    (*revision, Some(key.kind.as_str()), &key.id)
                }
                StoreEvent::Lease { name } => (self.head.counters.revision, None, name),
                StoreEvent::Lagged => continue,
            };
            self.changes.push(ChangeRow {
                sequence: self.head.next_change,
                revision,
                kind,
                name: name.clone(),
            });
            self.head.next_change += 1;
        }
    }
}

impl StoreRows for DatabaseWorkingSet {
    fn counters(&self) -> StoreCounters {
        self.head.counters
    }

    fn set_counters(&mut self, counters: StoreCounters) {
        // A transaction without changes still advances the revision. A change of time alone is not
        // worth a sync.
        self.changed |= counters.revision != self.head.counters.revision;
        self.head.counters = counters;
    }

    fn object(&self, key: &ObjectKey) -> Option<StoredObjectMetadata> {
        debug_assert!(self.objects.contains_key(key), "object was not prefetched");
        self.objects.get(key).copied().flatten()
    }

    fn put_object(&mut self, object: StoreObject) {
        let metadata = StoredObjectMetadata::from_object(&object);
        self.objects.insert(object.key.clone(), Some(metadata));
        self.dirty_objects.insert(object.key.clone(), Some(object));
    }

    fn remove_object(&mut self, key: &ObjectKey) {
        self.objects.insert(key.clone(), None);
        self.dirty_objects.insert(key.clone(), None);
        self.changed = true;
    }

    fn lease(&self, name: &ByteString) -> Option<&Lease> {
        debug_assert!(self.leases.contains_key(name), "lease was not prefetched");
        self.leases.get(name).and_then(Option::as_ref)
    }

    fn lease_count(&self) -> usize {
        self.head.leases as usize
    }

    fn put_lease(&mut self, lease: Lease) {
        let previous = self.leases.insert(lease.name.clone(), Some(lease.clone()));
        if previous.flatten().is_none() {
            self.head.leases += 1;
        }
        self.dirty_leases.insert(lease.name.clone(), lease);
    }

    fn entry_count(&self) -> u64 {
        self.head.entries
    }

    fn push_entry(&mut self, entry: AuditEntry) {
        self.head.entries += 1;
        self.entries.push(entry);
    }

    fn trim_entries(&mut self, _: u64) -> u64 {
        let (entries, bytes) = std::mem::take(&mut self.pending_trim);
        self.head.entries -= entries;
        self.changed |= entries > 0;
        bytes
    }
}
