//! Prepares the removal of a member, so that the cluster buffer loses nothing (I1).

use std::time::Duration;

use hermod_api::platform::{BufferGroupStatus, PlatformError, PlatformErrorKind};
use tokio::time::{Instant, sleep, timeout};

use super::{
    buffer_groups, disk_reports, peers,
    rpc::{NodeRuntimeRequest, call_peer},
};
use crate::{base::error::from_registry_error, context::PlatformContext};

/// How long to wait for the groups to finish an earlier change of their replicas.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(4);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long to wait for the node to hand over its groups.
const VACATE_TIMEOUT: Duration = Duration::from_secs(4);

/// Has a node that is about to be removed hand over its groups, if it is running. Afterward it could
/// neither stop their workflows cleanly nor learn that it should.
///
/// # Errors
/// Fails if a group depends on the node's replica, or if the node is still draining a backlog.
pub(crate) async fn prepare(context: &PlatformContext, node: &str) -> Result<(), PlatformError> {
    check_orphaned_backlogs(context, node).await?;

    let deadline = Instant::now() + SETTLE_TIMEOUT;
    while let Some(group) = dependent_group(context, node).await? {
        if Instant::now() >= deadline {
            let message = format!(
                "removing node `{node}` now could lose messages, because buffer group {} has yet to \
                 copy them to the remaining nodes; try again when `hermod cluster status` shows that \
                 the group is healthy",
                group.group
            );
            return Err(PlatformError::new(PlatformErrorKind::Conflict, message));
        }
        sleep(POLL_INTERVAL).await;
    }
    let vacated = timeout(VACATE_TIMEOUT, vacate(context, node)).await;
    vacated.unwrap_or_default();
    Ok(())
}

/// A removed node delivers nothing. One that is down can still be removed, so that it can be replaced.
async fn check_orphaned_backlogs(
    context: &PlatformContext,
    node: &str,
) -> Result<(), PlatformError> {
    let backlogs = disk_reports::orphaned_backlogs(context)
        .await
        .map_err(|error| from_registry_error(&error))?;

    if let Some(backlog) = backlogs.iter().find(|backlog| backlog.node_name == node)
        && context
            .metadata
            .links
            .unreachable_for(backlog.node_id)
            .is_none()
    {
        let message = format!(
            "node `{node}` has the only copy of an orphaned backlog of workflow `{}`; wait until \
             `hermod backlog list` there no longer shows it",
            backlog.workflow
        );
        return Err(PlatformError::new(PlatformErrorKind::Conflict, message));
    }
    Ok(())
}

async fn dependent_group(
    context: &PlatformContext,
    node: &str,
) -> Result<Option<BufferGroupStatus>, PlatformError> {
    let Some(raft) = &context.metadata.raft else {
        return Ok(None);
    };
    let groups = buffer_groups::all(context).await?;
    let members = raft.status().members.into_iter();
    let members: Vec<String> = members.map(|member| member.name).collect();
    let mut groups = groups.into_iter();
    Ok(groups.find(|group| members.len() > 1 && depends_on(group, node, &members)))
}

/// Returns whether a group's remaining voters may lack messages that a node's running replica has.
fn depends_on(group: &BufferGroupStatus, node: &str, members: &[String]) -> bool {
    let voters = || group.replicas.iter().filter(|replica| replica.voter);
    let is_running = voters().any(|replica| replica.node == node && replica.lag.is_some());
    let remaining =
        voters().filter(|replica| replica.node != node && members.contains(&replica.node));
    // Every acknowledged message is on a majority, so half of the voters are sure to include one.
    is_running && 2 * remaining.count() < voters().count()
}

async fn vacate(context: &PlatformContext, node: &str) {
    if node == context.name {
        return buffer_groups::hand_over_local(context).await;
    }
    let peers = peers::all(context).await;
    if let Some(peer) = peers.iter().find(|peer| peer.name == node)
        && let Err(error) = call_peer::<()>(context, peer, NodeRuntimeRequest::HandOverGroups).await
    {
        tracing::debug!(node, %error, "removing a node without a handover");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns whether a group with these voters depends on `n1`, which is running.
    fn depends(voters: &[&str], members: &[&str]) -> bool {
        let replicas = ["n1", "n2", "n3"].map(
            |node| json!({"node": node, "voter": voters.contains(&node), "leader": false, "lag": 0}),
        );
        let group = json!({"group": 0, "state": "healthy", "quorum": true, "replicas": replicas});
        let members: Vec<_> = members.iter().map(ToString::to_string).collect();
        depends_on(&serde_json::from_value(group).unwrap(), "n1", &members)
    }

    #[test]
    fn i1_a_node_is_kept_while_the_remaining_voters_may_lack_messages() {
        assert!(!depends(&["n1", "n2", "n3"], &["n1", "n2", "n3"]));
        assert!(!depends(&["n1", "n2"], &["n1", "n2"]));
        assert!(!depends(&["n2"], &["n1", "n2"]));
        // An earlier removal has not reached the group yet.
        assert!(depends(&["n1", "n2", "n3"], &["n1", "n2"]));
        // The other replicas are still learners.
        assert!(depends(&["n1"], &["n1", "n2", "n3"]));
    }
}
