//! The row access that operations need, so that their semantics are implemented once for all
//! backends.

use bytestring::ByteString;

use crate::{AuditEntry, Lease, ObjectKey, Revision, StoreObject};

/// A store's counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StoreCounters {
    /// Store time in milliseconds since the Unix epoch.
    pub(crate) now_ms: u64,
    pub(crate) revision: Revision,
    /// Sequence number of the next audit log entry.
    pub(crate) next_entry: u64,
    /// Total size of objects and audit log entries, in bytes.
    pub(crate) bytes: u64,
}

/// The metadata that operations need about an existing object. They never read its document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoredObjectMetadata {
    pub(crate) version: Revision,
    pub(crate) created_ms: u64,
    /// Size that counts toward the store's limit, in bytes.
    pub(crate) bytes: u64,
}

impl StoredObjectMetadata {
    pub(crate) fn from_object(object: &StoreObject) -> Self {
        Self {
            version: object.version,
            created_ms: object.created_ms,
            bytes: object_size(object.key.id.len(), object.document.len()),
        }
    }
}

/// The rows of a store.
pub(crate) trait StoreRows {
    fn counters(&self) -> StoreCounters;
    fn set_counters(&mut self, counters: StoreCounters);

    fn object(&self, key: &ObjectKey) -> Option<StoredObjectMetadata>;
    fn put_object(&mut self, object: StoreObject);
    fn remove_object(&mut self, key: &ObjectKey);

    fn lease(&self, name: &ByteString) -> Option<&Lease>;
    fn lease_count(&self) -> usize;
    fn put_lease(&mut self, lease: Lease);

    fn entry_count(&self) -> u64;
    fn push_entry(&mut self, entry: AuditEntry);
    /// Removes the entries with a sequence number below `first` and returns their accounted size.
    fn trim_entries(&mut self, first: u64) -> u64;
}

/// Returns the size in bytes that an object counts toward the store's limit.
pub(crate) fn object_size(id_len: usize, document_len: usize) -> u64 {
    128 + id_len as u64 + document_len as u64
}
