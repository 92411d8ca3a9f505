//! Builds the records that are committed together with the deletion of a workflow.

use hermod_api::platform::DocumentDiagnostic;
use hermod_engine::internal::WorkflowTombstone;
use hermod_storage::{
    ObjectKind, ObjectPrecondition, ReadConsistency, StoreTransaction, registry::RegistryError,
};
use serde_json::json;

use super::{handover, remote_buffers};
use crate::{
    cluster::{disk_reports::ReportedDisk, tombstones},
    cluster_buffer::placement,
    context::{PlatformContext, workflow_lease_name},
    documents::{compatibility::TOMBSTONES, running_version},
};

/// Returns the changes from which all nodes learn to remove the data of a stopped workflow.
pub(crate) async fn prepare(
    context: &PlatformContext,
    workflow: &str,
    discard: bool,
) -> Result<StoreTransaction, RegistryError> {
    let mut changes = placement::prepare_deletion(context.registry(), workflow, discard).await?;
    let lease_name = workflow_lease_name(workflow);
    let Some(lease) = context
        .store()
        .lease(&lease_name, ReadConsistency::Latest)
        .await?
    else {
        // No workflow with this ID has ever run.
        return Ok(changes);
    };

    let previous = tombstones::read(context, workflow, ReadConsistency::Latest).await?;
    let mut tombstone = WorkflowTombstone {
        epoch: lease.epoch,
        discarded_epoch: lease.epoch,
        has_older_members: !context.compatibility.all_support(TOMBSTONES),
    };
    if discard {
        // A later workflow with this ID must not wait for a node that has only discarded messages.
        for (object, _) in handover::read(context, Some(workflow)).await? {
            changes = changes.delete(object.key, ObjectPrecondition::Any);
        }
    } else {
        tombstone.discarded_epoch = previous.discarded_epoch;
        tombstone.has_older_members |= previous.has_older_members;
    }

    Ok(changes
        .and(remote_buffers::prepare_deletion(context, workflow, discard).await?)
        .delete(running_version::key(workflow), ObjectPrecondition::Any)
        .delete(
            hermod_api::platform::source_order::key(workflow),
            ObjectPrecondition::Any,
        )
        // I5: the tombstone must cover the workflow's last run.
        .guard(lease_name, lease.epoch)
        .put(
            tombstones::key(workflow),
            ObjectPrecondition::Any,
            json!(tombstone).to_string(),
        ))
}

/// Returns an error for a workflow to which a member of an older version would deliver the discarded
/// messages of its namesake.
pub(crate) async fn check_id_reuse(
    context: &PlatformContext,
    workflow: &str,
) -> Option<DocumentDiagnostic> {
    if context.compatibility.all_support(TOMBSTONES) {
        return None;
    }

    for report in context.registry().all(ObjectKind::Backlog).await.ok()? {
        let Ok(disk) = serde_json::from_slice::<ReportedDisk>(&report.document) else {
            continue;
        };
        for backlog in &disk.streams {
            if backlog.workflow == workflow
                && backlog.end > backlog.cursor
                && context.compatibility.is_below(&disk.name, TOMBSTONES)
                && backlog.is_discarded(context).await
            {
                return Some(DocumentDiagnostic {
                    pointer: "/workflow/id".to_owned(),
                    message: format!(
                        "node `{}` runs an older version and would deliver the discarded messages \
                         of a deleted workflow with this ID. Upgrade it first, or use another ID",
                        disk.name
                    ),
                    warning: false,
                });
            }
        }
    }
    None
}
