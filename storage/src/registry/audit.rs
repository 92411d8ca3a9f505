//! Audit log entries for administrative actions.

use bytes::Bytes;
use bytestring::ByteString;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{MetadataRegistry, RegistryError, audit_kind::AuditKind, encode};
use crate::{
    AuditEntry, AuditEntryDraft, AuditQuery, ObjectKey, ObjectKind, OperationOutcome,
    ReadConsistency, Revision, StoreOperation, StoreTransaction,
};

/// Name of the setting that selects the sink the audit log is exported to.
pub const AUDIT_SINK: &str = "audit_sink";

/// Name of the setting that says for how long entries are kept.
pub const AUDIT_RETENTION: &str = "audit_retention";

/// The detail that marks a save which left its object as it was.
pub const UNCHANGED: &str = "unchanged";

/// Maximum size of an entry's details, in bytes. Larger details are omitted, and the entry records
/// that.
const DETAILS_BYTES_MAX: usize = 64 << 10;

/// An administrative action to be recorded in the audit log.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AuditAction {
    /// The user who performs the action; empty for the node itself.
    pub user: ByteString,
    /// The client's address.
    pub address: String,
    /// The action, such as `workflow.start`.
    pub action: &'static str,
    /// Details of the change. The caller must redact secrets (I10).
    pub details: Map<String, Value>,
}

impl AuditAction {
    /// Creates an action performed by the node itself.
    pub fn of_node(action: &'static str) -> Self {
        Self {
            action,
            ..Self::default()
        }
    }

    /// Adds a detail.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.details.insert(name.to_owned(), value.into());
        self
    }

    /// Returns the audit log entry for saving an object, which says so if nothing has changed.
    pub(super) fn draft_of_save(&self, key: &ObjectKey, is_unchanged: bool) -> AuditEntryDraft {
        if is_unchanged {
            self.clone().with(UNCHANGED, true).draft(key)
        } else {
            self.draft(key)
        }
    }

    /// Returns the audit log entry for this action on an object.
    pub fn draft(&self, key: &ObjectKey) -> AuditEntryDraft {
        let (kind, id) = super::named_connection::object_name(key);
        self.draft_of(kind, id)
    }

    /// Returns the audit log entry for this action on an entity that is not in the store, such as a
    /// dead letter.
    pub fn draft_of(&self, entity_kind: &str, entity_id: &str) -> AuditEntryDraft {
        let mut details = self.details.clone();
        if !self.address.is_empty() {
            details.insert("address".to_owned(), self.address.clone().into());
        }
        let mut document = encode(&details);
        if document.len() > DETAILS_BYTES_MAX {
            details.retain(|name, _| name == "address" || name == UNCHANGED);
            details.insert("left_out_bytes".to_owned(), document.len().into());
            document = encode(&details);
        }
        AuditEntryDraft {
            user: self.user.clone(),
            action: ByteString::from_static(self.action),
            entity_kind: entity_kind.into(),
            entity_id: entity_id.into(),
            document: Bytes::from(document),
        }
    }
}

/// Progress of the audit log's export to a sink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditExportCursor {
    /// The sink's ID.
    pub sink: String,
    /// The first entry that has not been exported.
    pub next: u64,
}

impl AuditExportCursor {
    /// Returns the key under which the cursor is stored.
    pub fn key() -> ObjectKey {
        ObjectKey::new(ObjectKind::Setting, ".audit-copied")
    }
}

impl MetadataRegistry {
    /// Returns the audit log's export cursor, if there has been an export.
    pub async fn copied(&self) -> Result<Option<AuditExportCursor>, RegistryError> {
        self.latest_document(&AuditExportCursor::key()).await
    }

    /// Returns the first entry that has not been exported, if an export is configured.
    async fn first_unexported(&self) -> Result<Option<u64>, RegistryError> {
        let Some(setting) = self.latest(ObjectKind::Setting, AUDIT_SINK).await? else {
            return Ok(None);
        };
        let cursor = self.copied().await?;
        let cursor = cursor.filter(|cursor| setting.text("value") == Some(&cursor.sink));
        Ok(Some(cursor.map_or(0, |cursor| cursor.next)))
    }

    /// Records an action on something that is not kept in the store.
    pub async fn record(&self, entry: AuditEntryDraft) -> Result<Revision, RegistryError> {
        self.commit(StoreTransaction::new().record(entry)).await
    }

    /// Reads the audit log, newest first.
    pub async fn entries(&self, query: &AuditQuery) -> Result<Vec<AuditEntry>, RegistryError> {
        Ok(self.store.entries(query, ReadConsistency::Local).await?)
    }

    /// Removes the entries before a sequence number, and records that in a new entry. Entries that
    /// have not been exported yet are kept.
    pub async fn trim_audit_log(
        &self,
        first: u64,
        audit: &AuditAction,
    ) -> Result<u64, RegistryError> {
        let first = first.min(self.first_unexported().await?.unwrap_or(u64::MAX));
        let outcome = self.execute(StoreOperation::TrimJournal { first }).await?;
        let first = match outcome {
            OperationOutcome::Trimmed { first } => first,
            _ => first,
        };
        let entry = audit.clone().with("first", first);
        self.record(entry.draft_of("journal", "")).await?;
        Ok(first)
    }
}

/// Sets whether urgent actions may exceed the audit log's limit. Every member must know the reserve.
pub fn allow_audit_reserve(registry: &MetadataRegistry, is_allowed: bool) {
    registry.gate.allow_audit_reserve(is_allowed);
}

/// Removes the entries that are older than the retention. That adds an entry itself, so it waits until
/// one is older by a further twentieth.
pub async fn expire_audit_entries(
    registry: &MetadataRegistry,
    now_ms: u64,
    retention_ms: u64,
) -> Result<(), RegistryError> {
    let until_ms = now_ms.saturating_sub(retention_ms);
    let expired = AuditQuery {
        before: registry.first_unexported().await?.unwrap_or(u64::MAX),
        until_ms,
        limit: 1,
        ..AuditQuery::default()
    };
    let overdue = AuditQuery {
        until_ms: until_ms.saturating_sub(retention_ms / 20),
        ..expired.clone()
    };

    if !registry.entries(&overdue).await?.is_empty()
        && let Some(newest) = registry.entries(&expired).await?.pop()
    {
        let audit = AuditKind::AuditTrim
            .of_node()
            .with("retention_ms", retention_ms);
        registry.trim_audit_log(newest.sequence + 1, &audit).await?;
    }
    Ok(())
}
