//! Decides which workflows use the cluster buffer.
//!
//! The store records each workflow that has data in it. A workflow without a `buffer` key keeps the
//! buffer that it has, and the scheduler chooses that of a new one.

use std::collections::HashMap;

use hermod_api::platform::DocumentDiagnostic;
use hermod_model::document::{BundleRef, WorkflowRef};
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
    registry::{MetadataRegistry, RegistryError},
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::base::{assignment, buffer_records::WORKFLOW_PREFIX as PREFIX};

/// What a workflow's `buffer` key asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestedBuffer {
    Unspecified,
    Cluster,
    Other,
}

impl RequestedBuffer {
    pub(crate) fn of(workflow: &Map<String, Value>) -> Self {
        let workflow = WorkflowRef::from(workflow);
        if workflow.buffer_section().is_null() {
            return Self::Unspecified;
        }
        match workflow.buffer().kind() {
            Some(kind) if kind.trim().eq_ignore_ascii_case("cluster") => Self::Cluster,
            _ => Self::Other,
        }
    }
}

fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}

/// The record of a workflow that has data in the cluster buffer.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PlacementRecord {
    /// Whether the workflow was deleted, and its group's leader has yet to remove the data.
    #[serde(rename = "deleted")]
    pub is_deleted: bool,
    /// Whether that includes a backlog and open dead letters.
    #[serde(rename = "discard")]
    pub may_discard: bool,
    /// The record's revision in the store.
    #[serde(skip)]
    revision: Option<Revision>,
}

/// Returns the workflows that have data in the cluster buffer.
pub(crate) async fn records(
    registry: &MetadataRegistry,
) -> Result<HashMap<String, PlacementRecord>, RegistryError> {
    let objects = registry.list_by_prefix(ObjectKind::Setting, PREFIX, ReadConsistency::Local);
    let records = objects.await?.into_iter().filter_map(|object| {
        let record = PlacementRecord {
            revision: Some(object.version),
            ..serde_json::from_slice(&object.document).unwrap_or_default()
        };
        Some((object.key.id.strip_prefix(PREFIX)?.to_owned(), record))
    });
    Ok(records.collect())
}

/// Returns the change that has a deleted workflow's data removed from the cluster buffer.
pub(crate) async fn prepare_deletion(
    registry: &MetadataRegistry,
    workflow: &str,
    may_discard: bool,
) -> Result<StoreTransaction, RegistryError> {
    let key = key(workflow);
    let Some(placed) = registry.store().get(&key, ReadConsistency::Latest).await? else {
        return Ok(StoreTransaction::new());
    };
    let previous: PlacementRecord = serde_json::from_slice(&placed.document).unwrap_or_default();
    let record = PlacementRecord {
        is_deleted: true,
        may_discard: may_discard || previous.may_discard,
        revision: None,
    };
    Ok(StoreTransaction::new().put(key, ObjectPrecondition::Any, json!(record).to_string()))
}

/// Ends a deletion. If the data was kept, a new workflow with the same ID gets it.
pub(crate) async fn finish_deletion(
    registry: &MetadataRegistry,
    workflow: &str,
    record: PlacementRecord,
    is_data_kept: bool,
) -> Result<(), RegistryError> {
    let unchanged = (record.revision).map_or(ObjectPrecondition::Any, ObjectPrecondition::Version);
    let transaction = if is_data_kept {
        StoreTransaction::new().put(key(workflow), unchanged, "{}")
    } else {
        StoreTransaction::new().delete(key(workflow), unchanged)
    };
    registry.commit(transaction).await.map(drop)
}

/// Returns whether a workflow has data in the cluster buffer, according to this node's replica.
pub(crate) async fn is_placed(
    registry: &MetadataRegistry,
    workflow: &str,
) -> Result<bool, RegistryError> {
    let record = registry
        .store()
        .get(&key(workflow), ReadConsistency::Local)
        .await?;
    Ok(record.is_some())
}

/// Returns whether a workflow has ever run outside the cluster buffer. Its first owner creates its
/// checkpoint, after placing it if it starts in the cluster buffer.
pub(crate) async fn has_run_unplaced(
    registry: &MetadataRegistry,
    workflow: &str,
) -> Result<bool, RegistryError> {
    let placed_ms = registry
        .store()
        .get(&key(workflow), ReadConsistency::Local)
        .await?
        .map_or(u64::MAX, |record| record.created_ms);
    let checkpoints = registry
        .list_by_prefix(
            ObjectKind::Checkpoint,
            &format!("{workflow}/"),
            ReadConsistency::Local,
        )
        .await?;
    Ok(checkpoints
        .iter()
        .any(|checkpoint| checkpoint.created_ms < placed_ms))
}

/// Records that a workflow is about to have data in the cluster buffer.
pub(crate) async fn place(
    registry: &MetadataRegistry,
    workflow: &str,
) -> Result<(), RegistryError> {
    let transaction = StoreTransaction::new().put(key(workflow), ObjectPrecondition::Any, "{}");
    registry.commit(transaction).await.map(drop)
}

/// Records that a workflow no longer has data in the cluster buffer.
pub(crate) async fn remove(
    registry: &MetadataRegistry,
    workflow: &str,
) -> Result<(), RegistryError> {
    let transaction = StoreTransaction::new().delete(key(workflow), ObjectPrecondition::Any);
    registry.commit(transaction).await.map(drop)
}

/// Returns why a workflow that asks for the cluster buffer cannot have it.
pub(crate) fn unsupported_reason(has_raft_store: bool, is_pinned: bool) -> Option<&'static str> {
    if !has_raft_store {
        Some(
            "the cluster buffer follows the membership of the built-in Raft store, and this \
             cluster keeps its metadata in a database. Use `db_type: raft`, or a buffer of type \
             `nats` or `kafka`",
        )
    } else if is_pinned {
        Some(
            "a workflow with the cluster buffer runs on the node that leads its buffer group, so \
             it cannot be pinned. Remove `worker_id`, or use a buffer of type `file`",
        )
    } else {
        None
    }
}

/// Rejects a bundle that asks for the cluster buffer and cannot have it.
pub(crate) fn check_bundle(bundle: &Value, has_raft_store: bool) -> Option<DocumentDiagnostic> {
    let workflow = BundleRef::from(bundle).workflow().members()?;
    let is_pinned = matches!(assignment::bundle_pin(bundle), Ok(Some(_)));
    let reason = unsupported_reason(has_raft_store, is_pinned)?;
    (RequestedBuffer::of(workflow) == RequestedBuffer::Cluster).then(|| DocumentDiagnostic {
        pointer: "/workflow/buffer/type".to_owned(),
        message: reason.to_owned(),
        warning: false,
    })
}
