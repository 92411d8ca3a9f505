//! Backlogs on the nodes' disks, as last reported by each node.

use std::collections::HashSet;

use hermod_api::platform::{PlatformError, PlatformErrorKind, StreamBacklog};
use hermod_storage::{AuditEntryDraft, ObjectKind, ObjectPrecondition, StoreTransaction};
use serde_json::json;

use super::{handover, remote_buffers, worker::lost_marker_key};
use crate::{
    base::{error::from_registry_error, node_id::hex},
    cluster::disk_reports::ReportedDisk,
    context::PlatformContext,
};

/// Lists the backlogs of all nodes.
pub(crate) async fn all(context: &PlatformContext) -> Result<Vec<StreamBacklog>, PlatformError> {
    let registry = context.registry();
    let disks = registry
        .all(ObjectKind::Backlog)
        .await
        .map_err(|error| from_registry_error(&error))?;
    let lost_markers = registry
        .all(ObjectKind::Barred)
        .await
        .map_err(|error| from_registry_error(&error))?;
    let lost_markers: HashSet<_> = lost_markers
        .into_iter()
        .map(|object| object.key.id)
        .collect();
    let now_ms = context.store().now_ms();
    let mut backlogs: Vec<StreamBacklog> = Vec::new();
    for object in disks {
        let Ok(disk) = serde_json::from_slice::<ReportedDisk>(&object.document) else {
            continue;
        };
        for stream in disk.streams {
            if stream.is_discarded(context).await {
                continue;
            }
            let lease = context.lease(&stream.workflow).await;
            let owner = lease.as_ref().and_then(|lease| lease.live_owner(now_ms));
            let is_owner = owner.is_some_and(|owner| hex(owner.node) == *object.key.id);
            let key = lost_marker_key(&stream.workflow, &stream.stream);
            backlogs.push(StreamBacklog {
                node: disk.name.clone(),
                messages: Some(stream.end.saturating_sub(stream.cursor)),
                reported_ms: Some(disk.reported_ms),
                stranded: stream.is_orphaned || !is_owner,
                barred: lost_markers.contains(&key.id),
                workflow: stream.workflow,
                stream: stream.stream,
            });
        }
    }
    // A node that crashed may have accepted messages after its last report.
    let awaited = handover::all_awaited(context).await;
    for record in awaited.map_err(|error| from_registry_error(&error))? {
        let lease = context.lease(&record.workflow).await;
        let owner = lease.as_ref().and_then(|lease| lease.live_owner(now_ms));
        if owner.is_none_or(|owner| hex(owner.node) != record.node)
            && backlogs
                .iter()
                .all(|backlog| backlog.stream != record.stream)
        {
            backlogs.push(StreamBacklog {
                workflow: record.workflow,
                stream: record.stream,
                node: record.node_name,
                messages: None,
                reported_ms: None,
                stranded: true,
                barred: false,
            });
        }
    }
    let remote = remote_buffers::orphaned(context).await;
    backlogs.extend(remote.map_err(|error| from_registry_error(&error))?);
    Ok(backlogs)
}

/// Declares an orphaned backlog lost, so that nothing waits for it anymore.
pub(crate) async fn declare_lost(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
    entry: AuditEntryDraft,
) -> Result<(), PlatformError> {
    let backlogs = all(context).await?;
    let backlogs = backlogs
        .iter()
        .find(|backlog| backlog.workflow == workflow && backlog.stream == stream);
    let Some(backlog) = backlogs else {
        let message = "no node has reported this stream";
        return Err(PlatformError::new(PlatformErrorKind::Missing, message));
    };
    if !backlog.stranded {
        let message = format!(
            "the stream is not lost: it is in use on node `{}`",
            backlog.node
        );
        return Err(PlatformError::new(PlatformErrorKind::Conflict, message));
    }
    let key = lost_marker_key(workflow, stream);
    let document = json!({
        "workflow": workflow, "stream": stream, "node": backlog.node,
        "messages": backlog.messages, "barred_ms": context.store().now_ms(),
    });
    let transaction = StoreTransaction::new()
        .put(key, ObjectPrecondition::Any, document.to_string())
        .record(entry);
    let result = context.registry().commit(transaction).await;
    result
        .map(drop)
        .map_err(|error| from_registry_error(&error))
}
