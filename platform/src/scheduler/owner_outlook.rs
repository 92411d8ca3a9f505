//! Decides whether a push request should wait for its workflow's next owner.

use std::{collections::HashMap, sync::Mutex, time::Duration};

use hermod_sdk::PushProtocol;
use hermod_storage::{
    ObjectKey, ObjectKind,
    registry::{self, RegistryEntity, RegistryError},
};
use serde_json::Value;
use tokio::time::Instant;

use crate::{base::mutex::lock, context::PlatformContext, documents::paths::WorkflowEndpoint};

/// Time for the next owner to start a workflow after the lease has expired.
const START_TIME: Duration = Duration::from_secs(10);

/// Upper bound on the time that a request is held (I9).
const HOLD_TIMEOUT_MAX: Duration = Duration::from_mins(1);

/// How long a decision applies to all requests for its workflow.
const DECISION_TTL: Duration = Duration::from_millis(100);

/// After the store has been unavailable for this long, it is not just electing a leader, and clients
/// had better try another node.
const ELECTION_TIME_MAX: Duration = Duration::from_secs(5);

/// How long a workflow may wait for its sinks to respond and still count as starting.
const PROBING_TIME_MAX_MS: u64 = 3_000;

/// Returns how long a request is held: long enough for another node to take over an expired lease.
pub(crate) fn hold_timeout(lease_ttl: Duration) -> Duration {
    (lease_ttl + START_TIME).min(HOLD_TIMEOUT_MAX)
}

/// Tells workflows that are between owners from those that will not accept messages soon.
#[derive(Default)]
pub(crate) struct OwnerOutlook {
    /// Recent decisions, by workflow.
    decisions: Mutex<HashMap<String, (Instant, bool)>>,
    /// When the store was first and last seen to be unavailable.
    store_outage: Mutex<Option<(Instant, Instant)>>,
}

impl OwnerOutlook {
    /// Returns whether the workflow that owns a path is likely to accept messages soon.
    pub(crate) async fn expects_owner(
        &self,
        context: &PlatformContext,
        protocol: PushProtocol,
        path: &str,
    ) -> bool {
        let endpoint = WorkflowEndpoint::Path(protocol, path.to_owned());
        let Some(workflow) = context.paths.workflow(&endpoint) else {
            return false;
        };
        let is_recent = |(at, _): &(Instant, bool)| at.elapsed() < DECISION_TTL;
        let cached = lock(&self.decisions).get(&workflow).copied();
        if let Some((_, is_expected)) = cached.filter(is_recent) {
            return is_expected;
        }
        let is_expected = !self.is_store_down(context)
            && !has_isolated_owner(context, &workflow).await
            && is_starting(context, &workflow).await.unwrap_or(true);
        let mut decisions = lock(&self.decisions);
        decisions.retain(|_, decision| is_recent(decision));
        decisions.insert(workflow, (Instant::now(), is_expected));
        is_expected
    }

    fn is_store_down(&self, context: &PlatformContext) -> bool {
        let (now, is_writable) = (Instant::now(), context.store().health().writable);
        let mut outage = lock(&self.store_outage);
        // The store may have recovered while no request was being held.
        let ongoing = outage.filter(|(_, last)| now - *last < ELECTION_TIME_MAX);
        let first = ongoing.map_or(now, |(first, _)| first);
        *outage = (!is_writable).then_some((first, now));
        !is_writable && now - first > ELECTION_TIME_MAX
    }
}

/// Returns whether a workflow runs on a node that this one has no route to.
async fn has_isolated_owner(context: &PlatformContext, workflow: &str) -> bool {
    let owner = context.owner_node(workflow).await;
    owner.is_some_and(|node| context.metadata.links.is_isolated(node))
}

/// Returns whether an active workflow is on its way to running, rather than stopping for good,
/// failed or blocked.
async fn is_starting(context: &PlatformContext, id: &str) -> Result<bool, RegistryError> {
    let key = ObjectKey::new(ObjectKind::Workflow, id);
    let Some(workflow) = context.local_object(&key).await? else {
        return Ok(false);
    };
    let entity = RegistryEntity::read(&workflow)?;
    if entity.is(registry::DRAINING) || context.registry().workers().await?.is_empty() {
        return Ok(false);
    }
    let Some(status) = context.registry().find(ObjectKind::Status, id).await? else {
        return Ok(true);
    };
    let number = |name| status.document.get(name).and_then(Value::as_u64);
    // A workflow that has changed since its last status is started again at once.
    if number("revision") != Some(workflow.version.0) {
        return Ok(true);
    }
    Ok(match status.text("state") {
        Some("failed" | "completed") => false,
        // At level `durable`, it accepts messages while its sinks are unreachable.
        Some("probing") if context.paths.awaits_delivery(id) => number("since_ms")
            .is_none_or(|since_ms| context.store().now_ms() < since_ms + PROBING_TIME_MAX_MS),
        _ => true,
    })
}
