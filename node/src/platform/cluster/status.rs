//! The status of the cluster that the API, the CLI and the web UI all show.

use hermod_api::platform::{BufferGroupStatus, ClusterStatus, PlatformError};

use super::{buffer_groups, members};
use crate::platform::{
    cluster_buffer::{group_of, placement},
    context::PlatformContext,
};

/// Returns the cluster's status, and that of the buffer groups that it is based on.
pub(crate) async fn gather(
    context: &PlatformContext,
) -> Result<(ClusterStatus, Vec<BufferGroupStatus>), PlatformError> {
    let (overview, groups) = tokio::join!(members::cluster(context), buffer_groups::all(context));
    let groups = match context.metadata.raft {
        Some(_) => groups?,
        // The status must be available while an external database is not.
        None => Vec::new(),
    };

    let cut_links = context.metadata.links.cut_links(&context.name);
    let mut status = ClusterStatus::new(overview, &groups, cut_links);
    for workflow in context.paths.durable_workflows() {
        if is_unreplicated(context, &workflow, &groups).await {
            status.unreplicated_workflows.push(workflow);
        }
    }
    Ok((status, groups))
}

/// Returns whether a workflow has run in a cluster, and would lose acknowledged messages with a
/// single disk.
pub(crate) async fn is_unreplicated(
    context: &PlatformContext,
    workflow: &str,
    groups: &[BufferGroupStatus],
) -> bool {
    if !context.metadata.has_peers() || !context.paths.is_durable(workflow) {
        return false;
    }
    if !matches!(
        placement::is_placed(context.registry(), workflow).await,
        Ok(true)
    ) {
        return context.lease(workflow).await.is_some();
    }

    groups
        .iter()
        .filter(|group| group.group as usize == group_of(workflow))
        .any(|group| {
            group
                .replicas
                .iter()
                .filter(|replica| replica.voter)
                .count()
                == 1
        })
}
