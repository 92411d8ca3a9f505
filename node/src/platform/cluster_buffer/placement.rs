//! Decides which workflows use the cluster buffer.
//!
//! The store records each workflow that has data in it. A workflow without a `buffer` key keeps the
//! buffer that it has, and a new one with a push source gets the cluster buffer if that can survive
//! the loss of a node.

use std::collections::HashSet;

use hermod_api::platform::DocumentDiagnostic;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreTransaction,
    registry::{MetadataRegistry, RegistryError},
};
use serde_json::{Map, Value};

use crate::platform::base::{assignment, buffer_records::WORKFLOW_PREFIX as PREFIX};

/// What a workflow's `buffer` key asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestedBuffer {
    Unspecified,
    Cluster,
    Other,
}

impl RequestedBuffer {
    pub(crate) fn of(workflow: &Map<String, Value>) -> Self {
        let Some(buffer) = workflow.get("buffer").filter(|buffer| !buffer.is_null()) else {
            return Self::Unspecified;
        };
        match buffer.get("type").and_then(Value::as_str) {
            Some(kind) if kind.trim().eq_ignore_ascii_case("cluster") => Self::Cluster,
            _ => Self::Other,
        }
    }
}

fn key(workflow: &str) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{PREFIX}{workflow}"))
}

/// Returns the workflows that have data in the cluster buffer.
pub(crate) async fn placed_workflows(
    registry: &MetadataRegistry,
) -> Result<HashSet<String>, RegistryError> {
    let records = registry.list_by_prefix(ObjectKind::Setting, PREFIX, ReadConsistency::Local);
    let records = records.await?;
    let ids = records
        .iter()
        .filter_map(|record| record.key.id.strip_prefix(PREFIX));
    Ok(ids.map(str::to_owned).collect())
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
             cluster keeps its metadata in a database; use `db_type: raft`, or a buffer of type \
             `nats` or `kafka`",
        )
    } else if is_pinned {
        Some(
            "a workflow with the cluster buffer runs on the node that leads its buffer group, so \
             it cannot be pinned; remove `worker_id`, or use a buffer of type `file`",
        )
    } else {
        None
    }
}

/// Rejects a bundle that asks for the cluster buffer and cannot have it.
pub(crate) fn check_bundle(bundle: &Value, has_raft_store: bool) -> Option<DocumentDiagnostic> {
    let workflow = bundle.get("workflow")?.as_object()?;
    let is_pinned = matches!(assignment::bundle_pin(bundle), Ok(Some(_)));
    let reason = unsupported_reason(has_raft_store, is_pinned)?;
    (RequestedBuffer::of(workflow) == RequestedBuffer::Cluster).then(|| DocumentDiagnostic {
        pointer: "/workflow/buffer/type".to_owned(),
        message: reason.to_owned(),
        warning: false,
    })
}
