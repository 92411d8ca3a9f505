//! Leases (I5).

use bytestring::ByteString;

use crate::{
    Lease, LeaseGrant, LeaseOwner, OperationOutcome, OperationRejection, StoreEvent,
    limits::{LEASES_MAX, NAME_BYTES_MAX, TTL_MS_MAX, TTL_MS_MIN},
};

use super::{invalid, rows::StoreRows};

pub(super) fn acquire<R: StoreRows>(
    rows: &mut R,
    name: &ByteString,
    owner: &LeaseOwner,
    ttl_ms: u64,
    events: &mut Vec<StoreEvent>,
) -> Result<OperationOutcome, OperationRejection> {
    check_ttl(ttl_ms)?;
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        return Err(invalid(format!(
            "a lease name must be 1 to {NAME_BYTES_MAX} bytes long"
        )));
    }
    let now_ms = rows.counters().now_ms;
    let row = rows.lease(name);
    if row.is_none() && rows.lease_count() >= LEASES_MAX {
        let what = ByteString::from_static("the lease table");
        return Err(OperationRejection::Full { what });
    }
    let mut stolen_from = None;
    if let Some(row) = row {
        if let Some(current_owner) = row.live_owner(now_ms) {
            // The process that holds the directory lock has the highest start number, so an older
            // process of the same node is gone.
            let is_same_node =
                current_owner.node == owner.node && current_owner.start <= owner.start;
            if !is_same_node {
                return Err(OperationRejection::Held(row.clone()));
            }
        } else if row.owner.is_some() && row.node != owner.node {
            stolen_from = Some(row.node);
        }
    }
    // The epoch is also at least the current time, so a recreated store does not restart below the
    // epochs that sinks have recorded.
    let epoch = row.map_or(1, |row| row.epoch + 1).max(now_ms);
    let since = row
        .filter(|row| row.node == owner.node)
        .map_or(epoch, |row| row.since);
    let until_ms = now_ms + ttl_ms;
    let row = Lease {
        name: name.clone(),
        owner: Some(owner.clone()),
        node: owner.node,
        epoch,
        until_ms,
        since,
    };
    rows.put_lease(row);
    events.push(StoreEvent::Lease { name: name.clone() });
    Ok(OperationOutcome::Granted(LeaseGrant {
        epoch,
        since,
        until_ms,
        stolen_from,
    }))
}

pub(super) fn renew<R: StoreRows>(
    rows: &mut R,
    name: &ByteString,
    owner: &LeaseOwner,
    epoch: u64,
    ttl_ms: u64,
) -> Result<OperationOutcome, OperationRejection> {
    check_ttl(ttl_ms)?;
    let now_ms = rows.counters().now_ms;
    let Some(row) = owned_lease(rows, name, owner, epoch) else {
        let epoch = rows.lease(name).map_or(0, |row| row.epoch);
        let lease = name.clone();
        return Err(OperationRejection::Stale { lease, epoch });
    };
    // An expired lease that nobody else has acquired can still be renewed: the unchanged epoch
    // proves ownership.
    let until_ms = row.until_ms.max(now_ms + ttl_ms);
    let row = Lease {
        until_ms,
        ..row.clone()
    };
    rows.put_lease(row);
    Ok(OperationOutcome::Renewed { until_ms })
}

pub(super) fn release<R: StoreRows>(
    rows: &mut R,
    name: &ByteString,
    owner: &LeaseOwner,
    epoch: u64,
    events: &mut Vec<StoreEvent>,
) -> OperationOutcome {
    let now_ms = rows.counters().now_ms;
    if let Some(row) = owned_lease(rows, name, owner, epoch) {
        let row = Lease {
            owner: None,
            until_ms: now_ms,
            ..row.clone()
        };
        rows.put_lease(row);
        events.push(StoreEvent::Lease { name: name.clone() });
    }
    OperationOutcome::Released
}

fn owned_lease<'a, R: StoreRows>(
    rows: &'a R,
    name: &ByteString,
    owner: &LeaseOwner,
    epoch: u64,
) -> Option<&'a Lease> {
    rows.lease(name)
        .filter(|row| row.owner.as_ref() == Some(owner) && row.epoch == epoch)
}

fn check_ttl(ttl_ms: u64) -> Result<(), OperationRejection> {
    if (TTL_MS_MIN..=TTL_MS_MAX).contains(&ttl_ms) {
        Ok(())
    } else {
        Err(invalid(format!(
            "a lease TTL must be {TTL_MS_MIN} to {TTL_MS_MAX} ms, got {ttl_ms}"
        )))
    }
}
