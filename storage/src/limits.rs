//! Limits that apply to every store (I9).

/// Maximum size of a document, in bytes.
pub const DOCUMENT_BYTES_MAX: usize = 1 << 20;

/// Maximum length in bytes of an object ID, a lease name, or any string field of an audit log entry
/// other than its document.
pub const NAME_BYTES_MAX: usize = 512;

/// Maximum number of changes and guards per transaction.
pub const CHANGES_MAX: usize = 256;

/// Maximum total size of the operations submitted in one call, in bytes.
pub const SUBMISSION_BYTES_MAX: usize = 2 << 20;

/// Maximum total size of all objects and audit log entries, in bytes.
pub const STATE_BYTES_MAX: u64 = 512 << 20;

/// Maximum number of leases, whether held or released.
pub const LEASES_MAX: usize = 100_000;

/// Maximum number of audit log entries. At the limit, transactions that add an entry are rejected
/// until older entries are trimmed; none expires unless a retention is set.
pub const ENTRIES_MAX: u64 = 100_000;

/// Further entries for the actions that stop, pause, unblock or revoke access.
pub const RESERVED_ENTRIES: u64 = 10_000;

/// Maximum number of objects or entries returned by one read.
pub const PAGE_MAX: usize = 10_000;

/// Number of events a [`StoreWatch`](crate::StoreWatch) may lag behind before it has to reread
/// everything.
pub const FEED_EVENTS: usize = 8_192;

/// Minimum lease TTL, in milliseconds.
pub const TTL_MS_MIN: u64 = 1_000;

/// Maximum lease TTL, in milliseconds.
pub const TTL_MS_MAX: u64 = 600_000;
