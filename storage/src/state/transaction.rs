//! Transactions are validated in full, then applied atomically.

use std::collections::HashSet;

use crate::{
    AuditEntry, LeaseEpochGuard, ObjectChange, ObjectKey, ObjectPrecondition, OperationOutcome,
    OperationRejection, Revision, StoreEvent, StoreObject, StoreTransaction, audit_reserve,
    limits::{CHANGES_MAX, DOCUMENT_BYTES_MAX, NAME_BYTES_MAX, STATE_BYTES_MAX},
    operation::entry_weight,
};

use super::{
    invalid,
    rows::{StoreRows, StoredObjectMetadata, object_size},
};

pub(super) fn commit<R: StoreRows>(
    rows: &mut R,
    transaction: &StoreTransaction,
    events: &mut Vec<StoreEvent>,
) -> Result<OperationOutcome, OperationRejection> {
    validate(transaction)?;
    // I5: a fenced owner cannot change anything.
    for guard in &transaction.guards {
        check_guard(rows, guard)?;
    }
    for change in &transaction.changes {
        check_precondition(rows, change)?;
    }
    check_capacity(rows, transaction)?;

    let mut counters = rows.counters();
    let revision = Revision(counters.revision.0 + 1);
    counters.revision = revision;
    rows.set_counters(counters);
    for change in &transaction.changes {
        if let Some(event) = apply_change(rows, change) {
            events.push(event);
        }
    }
    let mut counters = rows.counters();
    for draft in &transaction.entries {
        rows.push_entry(AuditEntry {
            sequence: counters.next_entry,
            at_ms: counters.now_ms,
            draft: draft.clone(),
        });
        counters.bytes += entry_weight(draft) as u64;
        counters.next_entry += 1;
    }
    rows.set_counters(counters);
    Ok(OperationOutcome::Committed { revision })
}

fn check_guard<R: StoreRows>(rows: &R, guard: &LeaseEpochGuard) -> Result<(), OperationRejection> {
    let epoch = rows.lease(&guard.lease).map(|lease| lease.epoch);
    // A lease that was never granted matches no epoch, not even 0.
    if epoch == Some(guard.epoch) {
        Ok(())
    } else {
        let lease = guard.lease.clone();
        let epoch = epoch.unwrap_or(0);
        Err(OperationRejection::Stale { lease, epoch })
    }
}

fn check_precondition<R: StoreRows>(
    rows: &R,
    change: &ObjectChange,
) -> Result<(), OperationRejection> {
    let (key, precondition) = change.subject();
    let found = rows.object(key).map(|object| object.version);
    let matches = match precondition {
        ObjectPrecondition::Any => true,
        ObjectPrecondition::Absent => found.is_none(),
        ObjectPrecondition::Present => found.is_some(),
        ObjectPrecondition::Version(version) => found == Some(version),
    };
    if matches {
        Ok(())
    } else {
        let key = key.clone();
        Err(OperationRejection::Conflict { key, found })
    }
}

fn check_capacity<R: StoreRows>(
    rows: &R,
    transaction: &StoreTransaction,
) -> Result<(), OperationRejection> {
    let full = |what: &'static str| OperationRejection::Full {
        what: bytestring::ByteString::from_static(what),
    };
    let entries = transaction.entries.len() as u64;
    if entries > 0 && rows.entry_count() + entries > audit_reserve::entries_max(transaction) {
        return Err(full("the audit log"));
    }
    let stored_size = |key: &ObjectKey| rows.object(key).map_or(0, |object| object.bytes);
    let mut added = 0;
    let mut freed = 0;
    for change in &transaction.changes {
        match change {
            ObjectChange::Put { key, document, .. } => {
                added += object_size(key.id.len(), document.len());
                freed += stored_size(key);
            }
            ObjectChange::Delete { key, .. } => freed += stored_size(key),
            ObjectChange::Check { .. } => {}
        }
    }
    added += transaction
        .entries
        .iter()
        .map(|entry| entry_weight(entry) as u64)
        .sum::<u64>();
    // I8: a transaction that frees space is always accepted.
    if added > freed && rows.counters().bytes + added - freed > STATE_BYTES_MAX {
        return Err(full("the store"));
    }
    Ok(())
}

/// Applies a validated change and returns its event.
fn apply_change<R: StoreRows>(rows: &mut R, change: &ObjectChange) -> Option<StoreEvent> {
    let mut counters = rows.counters();
    let key = match change {
        ObjectChange::Put { key, document, .. } => {
            let existing = rows.object(key);
            let object = StoreObject {
                key: key.clone(),
                version: counters.revision,
                created_ms: existing.map_or(counters.now_ms, |object| object.created_ms),
                changed_ms: counters.now_ms,
                document: document.clone(),
            };
            counters.bytes -= existing.map_or(0, |object| object.bytes);
            counters.bytes += StoredObjectMetadata::from_object(&object).bytes;
            rows.put_object(object);
            key
        }
        ObjectChange::Delete { key, .. } => {
            counters.bytes -= rows.object(key)?.bytes;
            rows.remove_object(key);
            key
        }
        ObjectChange::Check { .. } => return None,
    };
    rows.set_counters(counters);
    Some(StoreEvent::Object {
        revision: counters.revision,
        key: key.clone(),
    })
}

/// Rejects a transaction that is invalid regardless of the store's state.
fn validate(transaction: &StoreTransaction) -> Result<(), OperationRejection> {
    let item_count = transaction.item_count();
    if item_count > CHANGES_MAX {
        return Err(invalid(format!(
            "the transaction has {item_count} parts; the limit is {CHANGES_MAX}"
        )));
    }
    let mut keys = HashSet::new();
    for change in &transaction.changes {
        let key = change.subject().0;
        if key.id.is_empty() || key.id.len() > NAME_BYTES_MAX {
            return Err(invalid(format!(
                "{} IDs must be 1 to {NAME_BYTES_MAX} bytes long",
                key.kind
            )));
        }
        if !keys.insert(key) {
            return Err(invalid(format!(
                "`{key}` appears more than once in the transaction"
            )));
        }
        if let ObjectChange::Put { document, .. } = change
            && document.len() > DOCUMENT_BYTES_MAX
        {
            let length = document.len();
            return Err(invalid(format!(
                "the document of `{key}` is {length} bytes; the limit is {DOCUMENT_BYTES_MAX}"
            )));
        }
    }
    for entry in &transaction.entries {
        let names = [
            &entry.user,
            &entry.action,
            &entry.entity_kind,
            &entry.entity_id,
        ];
        if names.iter().any(|name| name.len() > NAME_BYTES_MAX)
            || entry.document.len() > DOCUMENT_BYTES_MAX
        {
            return Err(invalid("an audit log entry is too large"));
        }
    }
    Ok(())
}
