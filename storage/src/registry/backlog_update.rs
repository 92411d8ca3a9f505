//! A user's request that a version's steps also apply to the workflow's backlog.

use serde::{Deserialize, Serialize};

use super::{
    ConnectorWrite, MetadataRegistry, RegistryError, SavedWorkflow, WorkflowWrite, decode, encode,
    workflow::SaveKind,
};
use crate::{ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction};

#[derive(Serialize, Deserialize)]
struct BacklogUpdate {
    /// The store's time, so that a later request has a higher ID, even for a workflow that was created again.
    id: u64,
    version: u64,
}

/// Saves a version atomically with the request.
pub async fn save_for_backlog(
    registry: &MetadataRegistry,
    workflow: &str,
    write: WorkflowWrite,
    connectors: Vec<ConnectorWrite>,
) -> Result<SavedWorkflow, RegistryError> {
    registry
        .save(workflow, write, connectors, SaveKind::ForBacklog)
        .await
}

/// Returns the ID of the latest request, unless it came with a later version than the given one.
pub async fn backlog_update(
    registry: &MetadataRegistry,
    workflow: &str,
    version: u64,
) -> Result<Option<u64>, RegistryError> {
    if version < 2 {
        return Ok(None);
    }
    let Some(object) = registry.object(&key(workflow)).await? else {
        return Ok(None);
    };

    // I13: a corrupt request must not keep a worker from reading the other workflows.
    let update = decode::<BacklogUpdate>(&object)
        .inspect_err(|error| tracing::error!(workflow, %error, "ignoring corrupt backlog update"));
    Ok(update
        .ok()
        .filter(|update| update.version <= version)
        .map(|update| update.id))
}

pub(super) fn request(workflow: &str, version: u64, now_ms: u64) -> StoreTransaction {
    StoreTransaction::new().put(
        key(workflow),
        ObjectPrecondition::Any,
        encode(&BacklogUpdate {
            id: now_ms,
            version,
        }),
    )
}

/// As a checkpoint, the request is deleted with its workflow. No source ID contains a `/`.
fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Checkpoint, format!("{workflow}/backlog/update"))
}
