//! Recovery from a gap: creates a new slot and takes a snapshot that replaces everything captured
//! so far.

use hermod_sdk::{ConnectorError, Text};

use super::{catalog::PgCatalog, quote::literal, replication::PgReplicationTask, slot_monitor};

/// Remedy for missing changes. It must be applicable while the workflow is stopped.
const GAP_REMEDY: &str = "set the source's `snapshot` to `when_needed` and start the workflow; a new snapshot of all \
 tables then replaces the data captured so far";

/// Creates the fatal error for missing changes.
pub(super) fn gap(message: impl Into<String>) -> ConnectorError {
    ConnectorError::gap(message).with_mend(GAP_REMEDY)
}

/// Extends the remedy of a gap that is detected only while streaming. The source resynchronizes
/// only when it cannot start, so the slot must be dropped or the same gap would recur.
pub(super) fn with_drop_slot_hint(error: ConnectorError, slot: &str) -> ConnectorError {
    if !error.is_gap() {
        return error;
    }
    let drop = format!("SELECT pg_drop_replication_slot({})", literal(slot));
    error.with_mend(format!("run `{drop}` on the server, then {GAP_REMEDY}"))
}

/// Drops the slot that has a gap, so that the source can resynchronize.
pub(super) async fn drop_slot(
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
