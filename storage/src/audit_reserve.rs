//! Room beyond the audit log's limit, for the actions that an incident needs (I9).
//!
//! A transaction asks for it with a check of one key. Any other is decided as in earlier releases, so
//! that old Raft entries and members that are not upgraded come to the same result.

use crate::{
    AuditEntryDraft, ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction,
    limits::{ENTRIES_MAX, RESERVED_ENTRIES},
    registry::audit::{AUDIT_RETENTION, AUDIT_SINK},
};

/// The actions that stop, pause, unblock or revoke access.
const INCIDENT_ACTIONS: [&str; 25] = [
    "alert.silence",
    "audit.trim",
    "backlog.declare_lost",
    "backlog.discard",
    "backlog.release",
    "cluster.remove",
    "message.resend_cancel",
    "sink.dead_letter",
    "sink.pause",
    "sink.resume",
    "sink.skip",
    "sink.try",
    "token.delete",
    "user.delete",
    "user.end_session",
    "user.password_reset",
    "user.recover",
    "user.second_factor_reset",
    "user.update",
    "worker.delete",
    "worker.drain",
    "workflow.drain",
    "workflow.drained",
    "workflow.stop",
    "workflow.verify_cancel",
];

/// An operator needs these first, but every user can repeat them, so they get only half of the reserve.
const SESSION_ACTIONS: [&str; 6] = [
    "token.create",
    "user.login",
    "user.logout",
    "user.logout_everywhere",
    "user.password",
    "user.sign_in",
];

/// The two keys and their limits are part of the stored format, unlike the lists of actions.
const CLAIMS: [(&str, u64); 2] = [
    (".audit-reserve", RESERVED_ENTRIES),
    (".audit-reserve-half", RESERVED_ENTRIES / 2),
];

/// Adds the claim to the reserve that all entries of a transaction have, if any.
pub(crate) fn claim(transaction: StoreTransaction) -> StoreTransaction {
    let rank = |entry: &AuditEntryDraft| {
        // These settings decide whether the log can be trimmed.
        if entry.action.starts_with("setting.")
            && [AUDIT_RETENTION, AUDIT_SINK].contains(&&*entry.entity_id)
        {
            return 0;
        }

        [&INCIDENT_ACTIONS[..], &SESSION_ACTIONS]
            .iter()
            .position(|actions| actions.contains(&&*entry.action))
            .unwrap_or(CLAIMS.len())
    };
    match transaction
        .entries
        .iter()
        .map(rank)
        .max()
        .and_then(|rank| CLAIMS.get(rank))
    {
        Some((id, _)) => transaction.check(
            ObjectKey::new(ObjectKind::Setting, *id),
            ObjectPrecondition::Any,
        ),
        None => transaction,
    }
}

/// Returns how many entries the audit log may have after a transaction.
pub(crate) fn entries_max(transaction: &StoreTransaction) -> u64 {
    let claim = transaction.changes.last().and_then(|change| {
        let (key, _) = change.subject();
        CLAIMS
            .iter()
            .find(|(id, _)| key.kind == ObjectKind::Setting && key.id == *id)
    });
    ENTRIES_MAX + claim.map_or(0, |(_, entries)| *entries)
}
