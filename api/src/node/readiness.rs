//! Decides whether a node should get requests.

use super::{LeaseState, LogState, Node};

/// Returns whether `/readyz` would succeed.
pub async fn is_ready<N: Node>(node: &N) -> bool {
    is_ready_with(node, node.check_leases().await)
}

/// Readiness depends on the log, the store and, if configured, the leases. A node that is starting
/// or shutting down is not ready.
pub(crate) fn is_ready_with<N: Node>(node: &N, leases: Option<LeaseState>) -> bool {
    !matches!(node.log_state(), LogState::Failed { .. })
        && node.store_state().is_none_or(|store| store.writable)
        && leases.is_none_or(|leases| leases.renewed || !leases.required)
        && !node.is_starting()
        && !node.is_delaying_shutdown()
        && !node.is_stopping()
}
