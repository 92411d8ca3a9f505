//! Errors for gaps in the change stream, with recovery instructions.

use hermod_sdk::ConnectorError;

use super::{codec, error};
use crate::quote::literal;

/// Recovery instructions for missing changes. They must work while the workflow is stopped.
const GAP_REMEDY: &str = "set the source's `snapshot` to `when_needed` and start the workflow; a new snapshot of all \
 tables then replaces the data captured so far";

/// Creates the fatal error for missing changes.
pub(crate) fn gap(message: impl Into<String>) -> ConnectorError {
    ConnectorError::gap(message).with_remedy(GAP_REMEDY)
}

/// Creates the fatal error for changes that another client may have consumed.
pub(crate) fn shared_slot_gap(message: String) -> ConnectorError {
    ConnectorError::gap(message).with_remedy(format!(
        "each workflow needs its own slot: if another workflow or client uses this one, change or \
         remove `slot_name`; then {GAP_REMEDY}"
    ))
}

/// Extends the remedy of a gap that is detected only while streaming. The source resynchronizes
/// only when it cannot start, so the slot must be dropped or the same gap would recur.
pub(crate) fn with_drop_slot_hint(error: ConnectorError, slot: &str) -> ConnectorError {
    // A gap with its own remedy keeps it: a shared slot must not be dropped.
    if !error.is_gap() || error.remedy().is_some_and(|remedy| remedy != GAP_REMEDY) {
        return error;
    }
    let drop = format!("SELECT pg_drop_replication_slot({})", literal(slot));
    error.with_remedy(format!("run `{drop}` on the server, then {GAP_REMEDY}"))
}

/// Converts a parse error into a fatal error, because later messages may depend on the unreadable
/// one.
pub(crate) fn parse_error(error: codec::pgoutput::PgoutputParseError) -> ConnectorError {
    error::gap(error.to_string())
}

/// Asks for the source to be reopened, which brings the publication up to date.
pub(crate) fn tables_changed() -> ConnectorError {
    ConnectorError::reopen(
        "a table was created or replaced, or its children or replica identity changed; reconnecting to update the publication",
    )
}
