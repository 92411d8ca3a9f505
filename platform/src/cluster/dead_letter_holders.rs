//! Finds the unreachable nodes that a list of dead letters is complete without.

use hermod_storage::{ObjectKind, registry::RegistryError};

use crate::{
    cluster_buffer::{group_of, placement},
    context::PlatformContext,
};

/// Returns the names of the unreachable nodes that hold no dead letters of a workflow, or of any,
/// because those have moved with the cluster buffer.
///
/// Call it before the nodes are asked: a failover that ends later has not contributed to the list.
pub(crate) async fn dispensable_nodes(
    context: &PlatformContext,
    workflow: Option<&str>,
) -> Result<Vec<String>, RegistryError> {
    let links = &context.metadata.links;
    let mut nodes = links.peers();
    nodes.retain(|node| links.unreachable_for(node.id).is_some());
    if nodes.is_empty() {
        return Ok(Vec::new());
    }

    let registry = context.registry();
    let groups = context.cluster_buffer.observed();
    for object in registry.all(ObjectKind::Workflow).await? {
        let id = &*object.key.id;
        if workflow.is_some_and(|workflow| workflow != id) {
            continue;
        }
        // The former owners of a file buffer keep their dead letters, even after a migration.
        if placement::has_run_unplaced(registry, id).await? {
            return Ok(Vec::new());
        }
        let Some(lease) = context.lease(id).await else {
            continue;
        };

        let leader = groups
            .iter()
            .find(|group| group.group as usize == group_of(id))
            .and_then(|group| group.leader.as_ref());
        match (lease.live_owner(context.store().now_ms()), leader) {
            (Some(owner), _) => nodes.retain(|node| node.id != owner.node),
            (None, Some(leader)) => nodes.retain(|node| node.name != *leader),
            (None, None) => return Ok(Vec::new()),
        }
    }
    Ok(nodes.into_iter().map(|node| node.name).collect())
}
