//! Recovery from a gap, which starts over with a new slot.

use hermod_sdk::{ConnectorError, GapRemedy, Text};

use super::{replication::PgReplicationTask, slot_monitor};
use crate::source::catalog::PgCatalog;

/// Drops the slot that has a gap, so that the source can resynchronize.
pub(crate) async fn drop_slot(
    replication: &PgReplicationTask,
    remedy: GapRemedy,
    reason: &str,
) -> Result<(), ConnectorError> {
    let slot = &replication.slot;
    match remedy {
        GapRemedy::Snapshot => tracing::warn!(
            slot,
            reason,
            "restarting CDC with a new slot and a new snapshot of all tables"
        ),
        GapRemedy::Accept => tracing::warn!(
            slot,
            reason,
            "restarting CDC with a new slot, without the missing changes"
        ),
    }

    let mut catalog = PgCatalog::new(replication.endpoint.clone(), Text::new());
    slot_monitor::remove(&mut catalog, &replication.slot).await
}
