//! Recovery from a gap: creates a new slot and takes a snapshot that replaces everything captured
//! so far.

use hermod_sdk::{ConnectorError, Text};

use super::{replication::PgReplicationTask, slot_monitor};
use crate::source::catalog::PgCatalog;

/// Drops the slot that has a gap, so that the source can resynchronize.
pub(crate) async fn drop_slot(
    replication: &PgReplicationTask,
    gap: &ConnectorError,
) -> Result<(), ConnectorError> {
    tracing::warn!(
        slot = replication.slot,
        reason = gap.to_string(),
        "restarting CDC with a new slot and a new snapshot of all tables"
    );
    let mut catalog = PgCatalog::new(replication.endpoint.clone(), Text::new());
    slot_monitor::remove(&mut catalog, &replication.slot).await
}
