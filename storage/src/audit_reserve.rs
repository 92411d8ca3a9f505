//! Room beyond the audit log's limit, for the actions that an incident needs (I9).
//!
//! A transaction asks for it with a check of one key. Any other is decided as in earlier releases, so
//! that old Raft entries and members that are not upgraded come to the same result.

use crate::{
    AuditEntryDraft, ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction,
    limits::{ENTRIES_MAX, RESERVED_ENTRIES},
    registry::{
        audit::{AUDIT_RETENTION, AUDIT_SINK},
        audit_kind::{AuditKind, AuditUrgency},
    },
};

/// The two keys and their limits are part of the stored format, unlike the urgencies of actions.
const CLAIMS: [(AuditUrgency, &str, u64); 2] = [
    (AuditUrgency::Incident, ".audit-reserve", RESERVED_ENTRIES),
    (
        AuditUrgency::Session,
        ".audit-reserve-half",
        RESERVED_ENTRIES / 2,
    ),
];

/// Adds the claim to the reserve that all entries of a transaction have, if any.
pub(crate) fn claim(transaction: StoreTransaction) -> StoreTransaction {
    let least = transaction.entries.iter().map(urgency).max();
    match CLAIMS.iter().find(|(urgency, ..)| Some(*urgency) == least) {
        Some((_, id, _)) => transaction.check(
            ObjectKey::new(ObjectKind::Setting, *id),
            ObjectPrecondition::Any,
        ),
        None => transaction,
    }
}

fn urgency(entry: &AuditEntryDraft) -> AuditUrgency {
    match AuditKind::parse(&entry.action) {
        // These settings decide whether the log can be trimmed.
        Some(AuditKind::SettingUpdate | AuditKind::SettingDelete)
            if [AUDIT_RETENTION, AUDIT_SINK].contains(&&*entry.entity_id) =>
        {
            AuditUrgency::Incident
        }
        kind => kind.map_or(AuditUrgency::Routine, AuditKind::urgency),
    }
}

/// Returns how many entries the audit log may have after a transaction.
pub(crate) fn entries_max(transaction: &StoreTransaction) -> u64 {
    let claim = transaction.changes.last().and_then(|change| {
        let (key, _) = change.subject();
        CLAIMS
            .iter()
            .find(|(_, id, _)| key.kind == ObjectKind::Setting && key.id == *id)
    });
    ENTRIES_MAX + claim.map_or(0, |(.., entries)| *entries)
}
