//! Removes the data of deleted workflows from the buffer groups that this node leads, and from
//! remote buffers. The node's own log is cleaned by [`tombstones`](crate::cluster::tombstones).

use std::time::Duration;

use hermod_engine::ClusterReleaseError;
use hermod_storage::{ReadConsistency, registry::RegistryError};
use tokio::time::Instant;

use super::{WorkflowWorker, state::WorkerTaskOutcome};
use crate::{
    cluster_buffer::{LedGroup, placement},
    context::{PlatformContext, workflow_lease_name},
    scheduler::discarded_buffers,
};

/// Delay before a failed removal is retried.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Interval between attempts to empty a remote buffer, whose server may be down for long.
const PURGE_INTERVAL: Duration = Duration::from_secs(30);

impl WorkflowWorker {
    /// Starts emptying the remote buffers of deleted workflows. If the ID is in use again, that is
    /// left to the start of the new workflow, whose lease must not move here.
    pub(super) async fn purge_remote_buffers(&mut self) {
        let Ok(pending) = discarded_buffers::pending(&self.context).await else {
            return;
        };
        self.purge_attempts
            .retain(|id, started| pending.contains(id) && started.elapsed() < PURGE_INTERVAL);

        for id in pending {
            if self.desired.exists(&id)
                || self.busy.contains(&id)
                || self.purge_attempts.contains_key(&id)
            {
                continue;
            }
            self.purge_attempts.insert(id.clone(), Instant::now());
            let context = self.context.clone();
            self.spawn_task(id.clone(), async move {
                let lease = workflow_lease_name(&id);
                if let Ok(Some(acquired)) = context.leases.acquire(&lease).await {
                    discarded_buffers::purge(&context, &id, acquired.grant.epoch).await;
                    context.leases.release(&lease).await;
                }
                WorkerTaskOutcome::Stopped(id)
            });
        }
    }

    /// Starts the pending removals. A workflow with the same ID cannot start here meanwhile.
    pub(super) async fn remove_deleted(&mut self) {
        let Ok(mut records) = placement::records(self.context.registry()).await else {
            return;
        };
        records.retain(|id, record| {
            record.is_deleted && !self.busy.contains(id) && !self.running.contains_key(id)
        });
        for id in records.into_keys() {
            let Some(group) = self.context.cluster_buffer.led_group(&id) else {
                continue;
            };
            let (context, limiter) = (self.context.clone(), self.limiter.clone());
            self.spawn_task(id.clone(), async move {
                let permit = limiter.lease().await;
                let removed = remove(&context, &id, &group).await;
                drop(permit);
                if let Err(error) = removed {
                    tracing::debug!(workflow = id, %error, "cannot remove the data of a deleted workflow; retrying");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                WorkerTaskOutcome::Stopped(id)
            });
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum RemovalError {
    #[error(transparent)]
    Store(#[from] RegistryError),
    #[error(transparent)]
    Log(ClusterReleaseError),
}

async fn remove(
    context: &PlatformContext,
    workflow: &str,
    group: &LedGroup,
) -> Result<(), RemovalError> {
    // I3: an earlier leader may have finished this, and then run a new workflow with the same ID.
    let latest = context.store().lease("", ReadConsistency::Latest).await;
    latest.map_err(RegistryError::from)?;
    let record = placement::records(context.registry())
        .await?
        .remove(workflow);
    let Some(record) = record.filter(|record| record.is_deleted) else {
        return Ok(());
    };
    let removed = if record.may_discard {
        group.log.discard(workflow).await
    } else {
        group.log.delete(workflow).await
    };
    match &removed {
        Ok(()) => tracing::info!(
            workflow,
            "removed a deleted workflow's data from the cluster buffer"
        ),
        Err(ClusterReleaseError::NotEmpty {
            messages,
            dead_letters,
        }) => tracing::warn!(
            workflow,
            messages,
            dead_letters,
            "keeping the data of a deleted workflow in the cluster buffer; create the workflow \
             again to deliver it, or to delete it with `discard=true`"
        ),
        Err(_) => return removed.map_err(RemovalError::Log),
    }
    let is_data_kept = removed.is_err();
    Ok(placement::finish_deletion(context.registry(), workflow, record, is_data_kept).await?)
}
