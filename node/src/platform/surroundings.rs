//! What is around this node, as its HTTP server sees it: other nodes, the metadata store, leases.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_api::{Forward, Forwarded, Heard, LeaseState, Listen, StoreState, Whereabouts, Workers};
use hermod_sdk::PushProtocol;
use hermod_storage::{
    Kind, Read, Role,
    registry::{self, Entity},
};

use super::{
    core::Core, listening::Listener, peers, push::Forwarder, remote_metrics::RemoteMetrics,
};
use crate::{control::PendingRecovery, node::Surroundings};

/// How long `/readyz` waits for the store to list the leases.
const LEASE_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// What is around this node.
pub(super) struct ServerSurroundings {
    pub(super) core: Arc<Core>,
    pub(super) forwarder: Forwarder,
    pub(super) listener: Listener,
    pub(super) remote_metrics: RemoteMetrics,
    pub(super) leases_required: bool,
    pub(super) data_dir: PathBuf,
}

#[async_trait]
impl Surroundings for ServerSurroundings {
    async fn whereabouts(&self, protocol: PushProtocol, path: &str) -> Whereabouts {
        self.forwarder.whereabouts(protocol, path).await
    }

    fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool {
        self.forwarder.is_stopped(protocol, path)
    }

    async fn is_alone(&self) -> bool {
        let core = &self.core;
        core.mode.has_worker() && !core.metadata.has_others() && peers::all(core).await.is_empty()
    }

    async fn forward(&self, request: Forwarded) -> Forward {
        self.forwarder.forward(request).await
    }

    async fn listen(&self, ask: Listen) -> Heard {
        self.listener.listen(ask).await
    }

    fn store_state(&self) -> StoreState {
        let mut health = self.core.store().health();
        // Until the reset is applied, the old password still works and the new one does not.
        if health.writable && PendingRecovery::exists(&self.data_dir) {
            health.writable = false;
            health.reason = Some("an administrator's password reset is being applied".to_owned());
        }
        StoreState {
            writable: health.writable,
            role: match health.role {
                Role::Leader => "leader",
                Role::Follower => "follower",
                Role::Learner => "learner",
                Role::Candidate => "candidate",
                Role::Client => "client",
            },
            reason: health.reason,
        }
    }

    async fn workers(&self) -> Workers {
        let now_ms = self.core.store().now_ms();
        let known = self.core.registry().workers().await.unwrap_or_default();
        let recent = known
            .iter()
            .filter(|(_, worker)| worker.is_alive(now_ms))
            .count();
        Workers {
            recent,
            stale: known.len() - recent,
        }
    }

    async fn leases(&self) -> LeaseState {
        let (owned, renewed) = if self.core.mode.has_worker() {
            self.core.leases.state()
        } else {
            let checked = tokio::time::timeout(LEASE_CHECK_TIMEOUT, workflow_leases(&self.core));
            let checked = checked.await.ok().and_then(Result::ok);
            checked.unwrap_or((0, false))
        };
        LeaseState {
            owned,
            renewed,
            required: self.leases_required,
        }
    }

    async fn with_remote_metrics(&self, local: String) -> String {
        if !self.core.mode.has_api() {
            return local;
        }
        self.remote_metrics.add_to(&self.core, local).await
    }
}

/// Returns how many workflows are leased to a worker, and whether every active one is, apart from those that have completed.
async fn workflow_leases(core: &Core) -> Result<(usize, bool), registry::Error> {
    let (leases, now_ms) = (
        core.store().leases(Read::Local).await?,
        core.store().now_ms(),
    );
    let owned: BTreeSet<&str> = leases
        .iter()
        .filter(|lease| lease.live_owner(now_ms).is_some())
        .filter_map(|lease| registry::workflow_of(&lease.name))
        .collect();
    for workflow in core.registry().all(Kind::Workflow).await? {
        let id: &str = &workflow.key.id;
        if owned.contains(id) || !Entity::read(&workflow)?.is("active") {
            continue;
        }
        let status = core.registry().find(Kind::Status, id).await?;
        if status.is_none_or(|status| status.text("state") != Some("completed")) {
            return Ok((owned.len(), false));
        }
    }
    Ok((owned.len(), true))
}
