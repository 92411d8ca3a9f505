//! Backlogs on the nodes' disks, as last reported by each node.

use std::collections::{BTreeMap, HashSet};

use hermod_api::platform::{PlatformError, PlatformErrorKind, StreamBacklog};
use hermod_storage::{AuditEntryDraft, ObjectKind, ObjectPrecondition, StoreTransaction};
use serde_json::json;

use super::{handover, remote_buffers, worker::lost_marker_key};
use crate::{
    base::{
        error::{conflict, from_registry_error},
        node_id::hex,
    },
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
    let mut backlogs: Vec<StreamBacklog> = Vec::new();
    for object in disks {
        let Ok(disk) = serde_json::from_slice::<ReportedDisk>(&object.document) else {
            continue;
        };
        for stream in disk.streams {
            if stream.is_discarded(context).await {
                continue;
            }
            let owner = context.owner_node(&stream.workflow).await;
            let is_owner = owner.is_some_and(|node| hex(node) == *object.key.id);
            let key = lost_marker_key(&stream.workflow, &stream.stream);
            backlogs.push(StreamBacklog {
                node: disk.name.clone(),
                messages: (stream.undelivered).or(Some(stream.end.saturating_sub(stream.cursor))),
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
        let owner = context.owner_node(&record.workflow).await;
        if owner.is_none_or(|node| hex(node) != record.node)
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

/// Counts the messages of active workflows that wait in stranded backlogs, by workflow and node
/// name. Leaves out those that were declared lost.
pub(crate) async fn stranded_messages(
    context: &PlatformContext,
) -> Result<BTreeMap<String, BTreeMap<String, u64>>, PlatformError> {
    let mut stranded: BTreeMap<_, BTreeMap<_, u64>> = BTreeMap::new();
    for backlog in all(context).await? {
        let messages = backlog.messages.unwrap_or(0);
        if !backlog.stranded || backlog.barred || messages == 0 {
            continue;
        }
        // A stopped workflow keeps its backlog for its next start.
        let workflow = context
            .registry()
            .find(ObjectKind::Workflow, &backlog.workflow);
        if matches!(workflow.await, Ok(Some(workflow)) if workflow.is("active")) {
            let counts = stranded.entry(backlog.workflow).or_default();
            *counts.entry(backlog.node).or_default() += messages;
        }
    }
    Ok(stranded)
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
        return Err(conflict(message));
    }
    let transaction =
        lost_marker(context, workflow, stream, &backlog.node, backlog.messages).record(entry);
    let result = context.registry().commit(transaction).await;
    result
        .map(drop)
        .map_err(|error| from_registry_error(&error))
}

/// Returns the transaction that marks the backlog of a stream on a node as lost.
pub(crate) fn lost_marker(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
    node: &str,
    messages: Option<u64>,
) -> StoreTransaction {
    let document = json!({
        "workflow": workflow, "stream": stream, "node": node,
        "messages": messages, "barred_ms": context.store().now_ms(),
    });
    let key = lost_marker_key(workflow, stream);
    StoreTransaction::new().put(key, ObjectPrecondition::Any, document.to_string())
}
