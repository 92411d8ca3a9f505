//! Prepares the removal of a member, so that nothing is lost unnoticed (I1).

use std::time::Duration;

use hermod_api::platform::{BufferGroupStatus, PlatformError};
use hermod_model::operations::UnreplicatedData;
use hermod_storage::{RaftStore, StoreError};
use tokio::time::{Instant, sleep, timeout};

use super::{
    buffer_groups, disk_reports, peers,
    rpc::{NodeRuntimeRequest, call_peer},
    unreplicated,
};
use crate::{
    base::error::{conflict, from_registry_error},
    context::PlatformContext,
    documents::compatibility::UNREPLICATED_DATA,
};

/// How long to wait for the groups to finish an earlier change of their replicas.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(4);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long to wait for the node to hand over its groups.
const VACATE_TIMEOUT: Duration = Duration::from_secs(4);

/// How long the node gets to hand over the workflows with a file buffer, and to deliver their backlogs.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(12);

/// Removes a member, and returns what is lost with it.
///
/// # Errors
/// Fails like [`prepare`], or if the store refuses the change.
pub(crate) async fn remove(
    context: &PlatformContext,
    raft: &RaftStore,
    node: &str,
    is_forced: bool,
) -> Result<Vec<UnreplicatedData>, RemovalError> {
    let lost = prepare(context, node, is_forced).await?;
    raft.remove(node).await?;
    if !lost.is_empty() {
        let lost = UnreplicatedData::describe(&lost);
        tracing::error!(
            node,
            lost,
            "removed a node that had the only copy of some data"
        );
    }
    Ok(lost)
}

/// Why a member was not removed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RemovalError {
    #[error(transparent)]
    Unsafe(#[from] PlatformError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Has a node that is about to be removed hand over its work, if it is running. Afterward it could
/// neither stop its workflows cleanly nor learn that it should. Returns what is lost with it.
///
/// # Errors
/// Fails if a group depends on the node's replica. Unless the removal `is_forced`, it also fails if
/// the node is running and keeps data that no other has.
async fn prepare(
    context: &PlatformContext,
    node: &str,
    is_forced: bool,
) -> Result<Vec<UnreplicatedData>, PlatformError> {
    if !is_forced {
        check_orphaned_backlogs(context, node).await?;
    }
    wait_for_groups(context, node).await?;
    let mut is_emptied = false;
    if !is_forced && let Some(id) = member_id(context, node) {
        is_emptied = empty_file_buffers(context, id).await?;
        if is_emptied {
            wait_for_reports(context, id).await;
        }
    }
    let vacated = timeout(VACATE_TIMEOUT, vacate(context, node)).await;
    vacated.unwrap_or_default();

    let mut lost = unreplicated::all(context).await;
    lost.retain(|data| data.node == node);
    // Its remaining workflows may have added dead letters since.
    if is_emptied && !lost.is_empty() {
        return Err(loss_refusal(&lost));
    }
    Ok(lost)
}

/// Returns the ID of a member, unless it is the only one, whose removal the store refuses.
fn member_id(context: &PlatformContext, node: &str) -> Option<u64> {
    let members = context.metadata.raft.as_ref()?.status().members;
    let member = members.iter().find(|member| member.name == node)?;
    (members.len() > 1).then_some(member.id)
}

/// Moves a running node's workflows to others, and waits until nothing is left on its disk alone.
/// Returns `false` if the node is down.
async fn empty_file_buffers(context: &PlatformContext, node: u64) -> Result<bool, PlatformError> {
    let Some(mut held) = contents_if_running(context, node).await? else {
        return Ok(false);
    };
    // A move would discard retained messages, so none is started that cannot succeed.
    if !held.iter().all(UnreplicatedData::is_only_backlog) {
        return Err(loss_refusal(&held));
    }
    let mut acknowledging = acknowledging_workflow(context, node).await;
    if acknowledging.is_none() && held.is_empty() {
        return Ok(true);
    }

    let deadline = Instant::now() + DRAIN_TIMEOUT;
    let has_vacated = request_vacancy(context, node).await.is_ok();
    while has_vacated && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        acknowledging = acknowledging_workflow(context, node).await;
        let Some(latest) = contents_if_running(context, node).await? else {
            return Ok(false);
        };
        held = latest;
        if acknowledging.is_none() && held.is_empty() {
            return Ok(true);
        }
    }

    let mut refusal = match acknowledging {
        Some(workflow) if held.is_empty() => conflict(format!(
            "the node still runs workflow `{workflow}`, which acknowledges messages from its disk. \
             Stop or move that workflow first, or accept a loss with `--force`"
        )),
        _ => loss_refusal(&held),
    };
    if has_vacated {
        refusal.message += ". The node has handed over the workflows that can move, and will take \
                            them back within a minute or two";
    }
    Err(refusal)
}

/// Gives a node time to tell the store that it has delivered its backlogs. Otherwise they would count as
/// lost with it (I17).
async fn wait_for_reports(context: &PlatformContext, node: u64) {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    while Instant::now() < deadline
        && !matches!(disk_reports::shows_backlog(context, node).await, Ok(false))
    {
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns what only a node has, or `None` if it is down. One that is merely slow is not taken for
/// that.
async fn contents_if_running(
    context: &PlatformContext,
    node: u64,
) -> Result<Option<Vec<UnreplicatedData>>, PlatformError> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    while context.metadata.links.unreachable_for(node).is_none() {
        if let Some(held) = unreplicated::ask(context, node).await {
            return Ok(Some(held));
        }
        if Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        } else if context.compatibility.all_support(UNREPLICATED_DATA) {
            return Err(conflict(
                "the node is running, but has not said what only it has. Try again, or accept a \
                 loss with `--force`",
            ));
        } else {
            return Ok(Some(unreplicated::reported(context, node).await));
        }
    }
    Ok(None)
}

fn loss_refusal(held: &[UnreplicatedData]) -> PlatformError {
    conflict(format!(
        "removing the node would lose {}. Deliver or discard that first, or accept the loss with \
         `--force`. {}",
        UnreplicatedData::describe(held),
        UnreplicatedData::REMEDY
    ))
}

/// Returns a workflow that a node runs, and that acknowledges messages once its file buffer has them.
async fn acknowledging_workflow(context: &PlatformContext, node: u64) -> Option<String> {
    for workflow in context.paths.durable_workflows() {
        let is_owner = context.owner_node(&workflow).await == Some(node);
        if is_owner && !context.is_placed(&workflow).await {
            return Some(workflow);
        }
    }
    None
}

async fn request_vacancy(context: &PlatformContext, node: u64) -> Result<(), PlatformError> {
    if let Some(peer) = peers::find(context, node).await {
        return call_peer(context, &peer, NodeRuntimeRequest::Vacate).await;
    }
    if node == context.owner.node {
        context.vacancy.begin();
    }
    Ok(())
}

async fn wait_for_groups(context: &PlatformContext, node: &str) -> Result<(), PlatformError> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    while let Some(group) = dependent_group(context, node).await? {
        if Instant::now() >= deadline {
            let message = format!(
                "removing node `{node}` now could lose messages, because buffer group {} has yet to \
                 copy them to the remaining nodes. Try again when `hermod cluster status` shows that \
                 the group is healthy",
                group.group
            );
            return Err(conflict(message));
        }
        sleep(POLL_INTERVAL).await;
    }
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
            "node `{node}` has the only copy of an orphaned backlog of workflow `{}`. Wait until \
             `hermod backlog list` there no longer shows it",
            backlog.workflow
        );
        return Err(conflict(message));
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
