//! Lease naming.

use super::{MetadataRegistry, RegistryError};
use crate::{Lease, ObjectKind, ReadConsistency};

/// Prefix of every workflow lease name.
const WORKFLOW_LEASE_PREFIX: &str = "workflow/";

/// Returns the name of a workflow's lease.
pub fn workflow_lease_name(workflow: &str) -> String {
    format!("{WORKFLOW_LEASE_PREFIX}{workflow}")
}

/// Returns the workflow ID in a lease name, if it is a workflow lease.
pub fn workflow_id_from_lease(lease: &str) -> Option<&str> {
    lease.strip_prefix(WORKFLOW_LEASE_PREFIX)
}

/// Returns the leases of the workflows that exist. Those of deleted ones keep their epochs forever (I5),
/// so nothing that recurs reads all leases.
pub async fn workflow_leases(registry: &MetadataRegistry) -> Result<Vec<Lease>, RegistryError> {
    let workflows = registry.all(ObjectKind::Workflow).await?;
    let ids: Vec<&str> = workflows.iter().map(|workflow| &*workflow.key.id).collect();
    leases_of(registry, &ids).await
}

/// Returns the leases of some workflows.
pub async fn leases_of(
    registry: &MetadataRegistry,
    workflows: &[&str],
) -> Result<Vec<Lease>, RegistryError> {
    let names: Vec<_> = workflows
        .iter()
        .map(|id| workflow_lease_name(id).into())
        .collect();
    Ok(registry
        .store()
        .leases_named(&names, ReadConsistency::Local)
        .await?)
}
