//! Finds the workflows that should run and do not (I14).

use std::collections::BTreeMap;

use hermod_api::platform::WorkflowState;
use hermod_storage::{
    ObjectKind,
    registry::{RegistryEntity, workflow_id_from_lease},
};

use super::cluster_status;
use crate::context::PlatformContext;

/// How long a start or a planned move may take before it counts.
const START_TIME_MS: u64 = 3_000;

/// Returns why each active workflow is not running, by ID.
pub(crate) async fn workflows(context: &PlatformContext) -> BTreeMap<String, String> {
    // An external database that is down has no leases to show, which its own status explains.
    let Ok(leases) = hermod_storage::internal::workflow_leases(context.registry()).await else {
        return BTreeMap::new();
    };
    let leases: BTreeMap<_, _> = leases
        .iter()
        .filter_map(|lease| Some((workflow_id_from_lease(&lease.name)?, lease)))
        .collect();

    let mut statuses = cluster_status::reported(context, None).await;
    cluster_status::explain_unassigned(context, &mut statuses, None).await;

    let now_ms = context.store().now_ms();
    let caveat = if context.store().health().writable {
        ""
    } else {
        " (this node's metadata may be out of date; also ask another node)"
    };
    let mut stalled = BTreeMap::new();
    for workflow in context
        .registry()
        .all(ObjectKind::Workflow)
        .await
        .unwrap_or_default()
    {
        let id: &str = &workflow.key.id;
        let status = statuses.remove(id).map(|reported| reported.status);
        let lease = leases.get(id);
        let epoch = lease.map(|lease| lease.epoch);
        // An epoch is also the time at which its lease was granted, and a release sets the expiry.
        let changed_hands_ms = lease.map_or(0, |lease| match lease.owner {
            Some(_) => lease.epoch,
            None => lease.until_ms,
        });
        let is_overdue = now_ms >= workflow.changed_ms.max(changed_hands_ms) + START_TIME_MS;

        let is_stalled = match status.as_ref().map(|status| (status.state, status.epoch)) {
            Some((WorkflowState::Failed, _)) => true,
            Some((WorkflowState::Completed, _)) => false,
            // A report under an earlier epoch is the previous owner's.
            Some((
                WorkflowState::Running | WorkflowState::Probing | WorkflowState::Draining,
                reported,
            )) => is_overdue && reported < epoch,
            _ => is_overdue,
        };
        if is_stalled && RegistryEntity::read(&workflow).is_ok_and(|entity| entity.is("active")) {
            let reason = status
                .and_then(|status| status.reason)
                .unwrap_or_else(|| "its owner is slow to start or to stop it".to_owned());
            stalled.insert(id.to_owned(), reason + caveat);
        }
    }
    stalled
}
