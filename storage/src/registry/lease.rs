//! Lease naming.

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
