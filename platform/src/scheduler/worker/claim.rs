//! Ensures that only one node uses each worker ID. Two nodes would each treat the other's workflows
//! as their own.

use std::time::Duration;

use hermod_api::ErrorCode;
use hermod_host::error::CommandError;
use hermod_storage::{ObjectKind, ReadConsistency, StoreError, StoreErrorKind, registry};
use serde_json::Value;
use tokio::task::JoinSet;

use crate::{
    base::{
        duration::CoarseDuration,
        error::store_failure,
        worker_record::{LAST_SEEN, UP_SINCE, worker_lease},
    },
    context::PlatformContext,
    metadata::leases::AcquiredLease,
};

/// Interval between checks of whether the current holder of the ID is alive.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Hint for a node whose worker ID is already in use.
const HINT: &str = "start this node with a unique `--worker-guid`, or stop the other one; a crashed node's claim \
 expires after `--lease-ttl`";

/// This process's claim on its worker ID.
pub(crate) struct WorkerIdClaim {
    lease: AcquiredLease,
    /// Whether another node has taken the ID, which has already been logged.
    is_lost: bool,
    /// The attempt to get the lease back, if one is under way.
    reacquisition: JoinSet<Result<Option<AcquiredLease>, StoreError>>,
}

/// The node that uses a worker ID, according to the store.
#[derive(Clone)]
struct WorkerIdHolder {
    name: String,
    since_ms: Option<u64>,
    /// The last heartbeat and the lease expiry. They advance as long as the node is alive.
    liveness: [u64; 2],
}

impl WorkerIdHolder {
    fn has_advanced_since(&self, first: &Self) -> bool {
        let mut liveness = first.liveness.iter().zip(self.liveness);
        liveness.any(|(before, now)| now > *before)
    }
}

/// Ignores errors from an unreachable store, so that the caller retries.
fn ignore_unavailable(error: StoreError) -> Result<(), CommandError> {
    match error.kind() {
        StoreErrorKind::Unavailable | StoreErrorKind::Unknown => Ok(()),
        _ => Err(store_failure(error)),
    }
}

impl WorkerIdClaim {
    /// Claims this node's worker ID. A restarted node gets it immediately. If another node used it
    /// recently, waits to see whether that node is alive.
    ///
    /// # Errors
    /// Fails if another live node uses the ID.
    pub(crate) async fn acquire(context: &PlatformContext) -> Result<Self, CommandError> {
        let mut first_observed: Option<WorkerIdHolder> = None;
        loop {
            match find_holder(context).await {
                Ok(None) => match context.leases.acquire(&worker_lease(&context.guid)).await {
                    Ok(Some(lease)) => {
                        return Ok(Self {
                            lease,
                            is_lost: false,
                            reacquisition: JoinSet::new(),
                        });
                    }
                    // Another node won the race; the next iteration sees it.
                    Ok(None) => {}
                    Err(error) => ignore_unavailable(error)?,
                },
                Ok(Some(holder)) => {
                    let first_observed = first_observed.get_or_insert_with(|| {
                        let (worker, node) = (&context.guid, &holder.name);
                        tracing::info!(
                            worker,
                            node,
                            "another node recently used this worker ID; waiting to see whether \
                             it is still alive"
                        );
                        holder.clone()
                    });
                    if holder.has_advanced_since(first_observed) {
                        return Err(id_in_use_error(context, &holder));
                    }
                }
                Err(registry::RegistryError::Store(error)) => ignore_unavailable(error)?,
                Err(error) => return Err(store_failure(error)),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns whether this process may still use the ID, and reacquires it in the background if its
    /// lease ran out.
    ///
    /// The ID counts as ours until the store says otherwise, because the workflows' own leases keep
    /// two nodes apart. After an outage, those are then requested in the same write (I14).
    pub(super) fn is_held(&mut self, context: &PlatformContext) -> bool {
        match self.reacquisition.try_join_next() {
            Some(Ok(Ok(Some(lease)))) => {
                self.lease = lease;
                self.is_lost = false;
            }
            Some(Ok(Ok(None))) if !self.is_lost => {
                self.is_lost = true;
                tracing::error!(
                    worker = context.guid,
                    "another node is using this worker ID, so this node runs no workflows until \
                     it stops; {HINT}"
                );
            }
            _ => {}
        }

        if self.lease.lost.is_cancelled() && self.reacquisition.is_empty() {
            let leases = context.leases.clone();
            let name = worker_lease(&context.guid);
            self.reacquisition
                .spawn(async move { leases.acquire(&name).await });
        }
        !self.is_lost
    }

    /// Releases the ID, so that another node can claim it immediately.
    pub(super) async fn release(&mut self, context: &PlatformContext) {
        self.reacquisition.shutdown().await;
        context.leases.release(&worker_lease(&context.guid)).await;
    }
}

/// Returns another node that may be alive and using this worker ID.
async fn find_holder(
    context: &PlatformContext,
) -> Result<Option<WorkerIdHolder>, registry::RegistryError> {
    let now_ms = context.store().now_ms();
    let name = worker_lease(&context.guid);
    let lease = context
        .store()
        .lease(&name, ReadConsistency::Latest)
        .await?;
    let owner = lease.as_ref().and_then(|lease| lease.live_owner(now_ms));
    let owner = owner.filter(|owner| owner.node != context.owner.node);
    let until_ms = lease.as_ref().filter(|_| owner.is_some());
    let until_ms = until_ms.map_or(0, |lease| lease.until_ms);
    // Older versions take no lease on the ID, and only send heartbeats.
    let worker = context
        .registry()
        .latest(ObjectKind::Worker, &context.guid)
        .await?;
    let number = |name: &str| worker.as_ref()?.document.get(name).and_then(Value::as_u64);
    let other = worker.as_ref().and_then(|worker| worker.text("node"));
    let is_other = other.is_some_and(|node| node != context.node_hex());
    let seen_ms =
        number(LAST_SEEN).filter(|seen| is_other && now_ms < seen + context.ttl.as_millis() as u64);
    if owner.is_none() && seen_ms.is_none() {
        return Ok(None);
    }
    let name = worker.as_ref().and_then(|worker| worker.text("name"));
    Ok(Some(WorkerIdHolder {
        name: name.filter(|_| is_other).unwrap_or("?").to_owned(),
        since_ms: number(UP_SINCE).filter(|_| is_other),
        liveness: [seen_ms.unwrap_or(0), until_ms],
    }))
}

fn id_in_use_error(context: &PlatformContext, holder: &WorkerIdHolder) -> CommandError {
    let uptime = holder
        .since_ms
        .map(|since_ms| CoarseDuration::between(since_ms, context.store().now_ms()));
    let uptime = uptime.map_or_else(String::new, |duration| format!(" for {duration}"));
    let message = format!(
        "worker ID `{}` is in use: node `{}` is alive and has been using it{uptime}",
        context.guid, holder.name
    );
    CommandError::new(ErrorCode::Configuration, message).with_hint(HINT)
}
