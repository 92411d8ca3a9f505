//! The append-only audit log, which records who did what.

use bytes::Bytes;
use bytestring::ByteString;
use serde::{Deserialize, Serialize};

/// An audit log entry before the store has assigned its sequence number and timestamp.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntryDraft {
    /// The user who performed the action; empty for the node itself.
    pub user: ByteString,
    /// The action, such as `workflow.start`.
    pub action: ByteString,
    /// The kind of the affected entity.
    pub entity_kind: ByteString,
    /// The ID of the affected entity.
    pub entity_id: ByteString,
    /// Details, with secrets redacted (I10). Opaque to the store.
    pub document: Bytes,
}

/// An audit log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// The sequence number, starting at 0 and without gaps.
    pub sequence: u64,
    /// The store time, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The entry's contents.
    pub draft: AuditEntryDraft,
}

/// A filter for audit log entries. Results are returned newest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditQuery {
    /// Matches only entries with a lower sequence number.
    pub before: u64,
    /// Matches only entries at or after this time, in milliseconds since the Unix epoch.
    pub from_ms: u64,
    /// Matches only entries before this time, in milliseconds since the Unix epoch.
    pub until_ms: u64,
    /// Matches only entries by this user.
    pub user: Option<ByteString>,
    /// Matches only entries with this action.
    pub action: Option<ByteString>,
    /// Matches only entries for this kind of entity.
    pub entity_kind: Option<ByteString>,
    /// Matches only entries for this entity.
    pub entity_id: Option<ByteString>,
    /// Maximum number of entries to return.
    pub limit: usize,
}

impl Default for AuditQuery {
    fn default() -> Self {
        Self {
            before: u64::MAX,
            from_ms: 0,
            until_ms: u64::MAX,
            user: None,
            action: None,
            entity_kind: None,
            entity_id: None,
            limit: 100,
        }
    }
}

impl AuditQuery {
    /// Returns whether an entry matches the filter.
    pub fn matches(&self, entry: &AuditEntry) -> bool {
        let matches_filter = |filter: &Option<ByteString>, value: &ByteString| {
            filter.as_ref().is_none_or(|filter| filter == value)
        };
        entry.sequence < self.before
            && (self.from_ms..self.until_ms).contains(&entry.at_ms)
            && matches_filter(&self.user, &entry.draft.user)
            && matches_filter(&self.action, &entry.draft.action)
            && matches_filter(&self.entity_kind, &entry.draft.entity_kind)
            && matches_filter(&self.entity_id, &entry.draft.entity_id)
    }
}
