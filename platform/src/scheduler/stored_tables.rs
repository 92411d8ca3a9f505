//! The status of a workflow's tables in the metadata store, from which its next owner learns which
//! of them have diverged (I12).

use std::{io, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_engine::OwnerFenced;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, OperationOutcome, OperationRejection,
    ReadConsistency, StoreOperation, StoreTransaction,
};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::context::{PlatformContext, workflow_lease_name};

/// Delay between attempts to save the status.
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
struct StoredTableStatus {
    /// The status as the engine encodes it, in base64.
    status: String,
}

/// As a checkpoint, the status is deleted with its workflow, even by an older member. No source ID
/// contains a `/`.
pub(crate) fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Checkpoint, format!("{workflow}/tables/status"))
}

/// Returns the status that was last saved, if there is one.
pub(crate) async fn load(
    context: &PlatformContext,
    workflow: &str,
) -> Result<Option<Bytes>, String> {
    let key = key(workflow);
    let object = context.store().get(&key, ReadConsistency::Latest).await;
    let Some(object) = object.map_err(|error| error.to_string())? else {
        return Ok(None);
    };
    decode(&object.document)
        .map(Some)
        .map_err(|error| error.to_string())
}

/// Returns the status in a stored document.
pub(crate) fn decode(document: &[u8]) -> io::Result<Bytes> {
    let stored: StoredTableStatus = serde_json::from_slice(document)?;
    let status = BASE64.decode(stored.status).map_err(io::Error::other)?;
    Ok(status.into())
}

/// Returns the document that stores a status.
pub(crate) fn encode(status: &[u8]) -> String {
    let status = BASE64.encode(status);
    json!(StoredTableStatus { status }).to_string()
}

/// Saves the status, retrying for as long as the store does not accept it.
pub(super) async fn save(
    context: &PlatformContext,
    workflow: &str,
    epoch: u64,
    status: &[u8],
) -> Result<(), OwnerFenced> {
    let document = encode(status);
    let mut is_logged = false;
    loop {
        // I5: the store rejects a former owner's status.
        let transaction = StoreTransaction::new()
            .guard(workflow_lease_name(workflow), epoch)
            .put(key(workflow), ObjectPrecondition::Any, document.clone());
        let operations = vec![StoreOperation::Commit(transaction)];
        let outcomes = context.store().submit(operations).await;
        let reason = match outcomes.map(|mut outcomes| outcomes.pop()) {
            Ok(Some(OperationOutcome::Committed { .. })) => return Ok(()),
            Ok(Some(OperationOutcome::Refused(rejection @ OperationRejection::Stale { .. }))) => {
                let reason = rejection.to_string();
                return Err(OwnerFenced { reason });
            }
            Ok(other) => format!("{other:?}"),
            Err(error) => error.to_string(),
        };
        if !std::mem::replace(&mut is_logged, true) {
            tracing::warn!(
                workflow,
                reason,
                "cannot save the status of the tables; retrying"
            );
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
