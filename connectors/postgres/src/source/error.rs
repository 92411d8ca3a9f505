//! Errors for gaps in the change stream, with recovery instructions.

use hermod_sdk::ConnectorError;

use super::{
    client::error::{PgErrorResponse, PgWireError},
    codec, error,
};

/// SQLSTATE `undefined_object`.
const UNDEFINED_OBJECT: &str = "42704";

/// Recovery instructions for missing changes. They must work while the workflow is stopped.
const GAP_REMEDY: &str = "request a new snapshot, or set the source's `snapshot` to `when_needed` and start the \
 workflow; a snapshot of all tables then replaces the data captured so far";

/// Creates the fatal error for missing changes.
pub(crate) fn gap(message: impl Into<String>) -> ConnectorError {
    ConnectorError::gap(message).with_remedy(GAP_REMEDY)
}

/// Creates the fatal error for a server that has lost changes which were captured.
pub(crate) fn rollback_gap(message: String) -> ConnectorError {
    gap(message).with_gap_details(|gap| gap.is_rollback = true)
}

/// Creates the fatal error for changes that another client may have consumed.
pub(crate) fn shared_slot_gap(message: String) -> ConnectorError {
    ConnectorError::gap(message).with_remedy(format!(
        "each workflow needs its own slot: if another workflow or client uses this one, change or \
         remove `slot_name`; then {GAP_REMEDY}"
    ))
}

/// Has a gap that is found only after the source was opened ask for the snapshot of `when_needed`.
pub(crate) fn while_streaming(error: ConnectorError, resyncs: bool) -> ConnectorError {
    // A gap with its own remedy keeps it: a shared slot must not be dropped.
    let asks_for_snapshot = resyncs && error.remedy() == Some(GAP_REMEDY);
    error.with_gap_details(|gap| gap.asks_for_snapshot = asks_for_snapshot)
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

/// Converts the error that ended the stream into an actionable one.
pub(crate) fn stream_error(response: &PgErrorResponse) -> ConnectorError {
    // The server decodes WAL with a historic catalog, in which a publication created later does not
    // exist.
    if response.code == UNDEFINED_OBJECT {
        return publication_too_new(response);
    }
    PgWireError::Server(response.clone()).into()
}

pub(crate) fn publication_too_new(response: &PgErrorResponse) -> ConnectorError {
    gap(format!(
        "the publication was created after the changes that the replication slot holds, so they \
         cannot be decoded ({response}). If another consumer uses this slot, choose another \
         `slot_name`"
    ))
    // The slot may be another consumer's, so it is never dropped unasked.
    .with_remedy(
        "request a new snapshot, which drops the slot and replaces the data captured so far",
    )
}
