//! Gives the HTTP server access to other nodes, the metadata store and leases.

use std::{
    collections::BTreeSet,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{
    ForwardOutcome, ForwardedRequest, HoldQueue, LeaseState, PushSourceLocation, SsePollRequest,
    SsePollResponse, StoreState, WorkerCounts, internal::QueueService, platform::SecretMismatch,
};
use hermod_host::{admin::control::PendingRecovery, node::ClusterContext};
use hermod_sdk::{PushProtocol, PushRequest};
use hermod_storage::{
    ObjectKind, StoreRole,
    registry::{self, RegistryEntity},
};

use crate::{
    base::mutex::lock,
    cluster::{
        peers, push::PushForwarder, remote_metrics::RemoteMetrics, subscriptions::StreamProxy,
    },
    context::PlatformContext,
    scheduler::{owner_outlook::OwnerOutlook, resend::ResendPolicy},
    services::queues::QueueRouter,
};

/// How long `/readyz` waits for the store to list the leases.
const LEASE_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the Raft store may be without a leader before the node is not ready. Pushed messages
/// keep flowing during an election, and a balancer would cut the requests of every remaining node.
const ELECTION_GRACE: Duration = Duration::from_secs(3);

/// The cluster context of a node with a metadata store.
pub(crate) struct PlatformClusterContext {
    pub context: Arc<PlatformContext>,
    pub forwarder: Arc<PushForwarder>,
    pub hold_queue: HoldQueue,
    pub outlook: OwnerOutlook,
    pub resend_policy: ResendPolicy,
    pub stream_proxy: StreamProxy,
    pub queues: QueueRouter,
    pub remote_metrics: RemoteMetrics,
    pub leases_required: bool,
    pub data_dir: PathBuf,
    /// When a probe last found the store writable.
    pub last_writable: Mutex<Option<Instant>>,
}

#[async_trait]
impl ClusterContext for PlatformClusterContext {
    async fn locate(&self, protocol: PushProtocol, path: &str) -> PushSourceLocation {
        self.forwarder.locate(protocol, path).await
    }

    fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool {
        self.forwarder.is_stopped(protocol, path)
    }

    async fn is_alone(&self) -> bool {
        let context = &self.context;
        context.mode.has_worker()
            && !context.metadata.has_peers()
            && peers::all(context).await.is_empty()
    }

    fn hold_queue(&self) -> &HoldQueue {
        &self.hold_queue
    }

    async fn expects_owner(&self, protocol: PushProtocol, path: &str) -> bool {
        self.outlook
            .expects_owner(&self.context, protocol, path)
            .await
    }

    async fn can_resend(
        &self,
        protocol: PushProtocol,
        request: &PushRequest<'_>,
        body: Bytes,
    ) -> bool {
        let policy = &self.resend_policy;
        policy.allows(&self.context, protocol, request, body).await
    }

    fn is_catching_up(&self) -> bool {
        self.context.cluster_buffer.is_catching_up()
    }

    async fn forward(&self, request: ForwardedRequest) -> ForwardOutcome {
        self.forwarder.forward(request).await
    }

    async fn listen(&self, request: SsePollRequest) -> SsePollResponse {
        self.stream_proxy.listen(request).await
    }

    fn queues(&self) -> &dyn QueueService {
        &self.queues
    }

    fn store_state(&self) -> StoreState {
        let mut health = self.context.store().health();
        let metadata = &self.context.metadata;
        if metadata.raft.is_some() && metadata.has_peers() {
            let mut last = lock(&self.last_writable);
            if health.writable {
                *last = Some(Instant::now());
            }
            health.writable = last.is_some_and(|last| last.elapsed() < ELECTION_GRACE);
        }
        // Until the reset is applied, the old password still works and the new one does not.
        if health.writable && PendingRecovery::exists(&self.data_dir) {
            health.writable = false;
            health.reason = Some("an administrator's password reset is being applied".to_owned());
        }
        if let Some(mismatch) = SecretMismatch::describe(&metadata.secret_mismatches()) {
            health.reason = Some(match health.reason {
                Some(reason) => format!("{mismatch} ({reason})"),
                None => mismatch,
            });
        }

        StoreState {
            writable: health.writable,
            role: match health.role {
                StoreRole::Leader => "leader",
                StoreRole::Follower => "follower",
                StoreRole::Learner => "learner",
                StoreRole::Candidate => "candidate",
                StoreRole::Client => "client",
            },
            reason: health.reason,
        }
    }

    async fn workers(&self) -> WorkerCounts {
        let now_ms = self.context.store().now_ms();
        let workers = self.context.registry().workers().await.unwrap_or_default();
        let recent = workers
            .iter()
            .filter(|(_, worker)| worker.is_alive(now_ms))
            .count();
        WorkerCounts {
            recent,
            stale: workers.len() - recent,
        }
    }

    async fn leases(&self) -> LeaseState {
        let (owned, renewed) = if self.context.mode.has_worker() {
            self.context.leases.state()
        } else {
            let result = tokio::time::timeout(LEASE_CHECK_TIMEOUT, workflow_leases(&self.context));
            let result = result.await.ok().and_then(Result::ok);
            result.unwrap_or((0, false))
        };
        LeaseState {
            owned,
            renewed,
            required: self.leases_required,
        }
    }

    async fn with_remote_metrics(&self, local: String) -> String {
        if !self.context.mode.has_api() {
            return local;
        }
        self.remote_metrics.add_to(&self.context, local).await
    }
}

/// Returns how many workflows are leased to a worker, and whether all active, uncompleted ones are.
async fn workflow_leases(
    context: &PlatformContext,
) -> Result<(usize, bool), registry::RegistryError> {
    let (leases, now_ms) = (
        hermod_storage::internal::workflow_leases(context.registry()).await?,
        context.store().now_ms(),
    );
    let owned: BTreeSet<&str> = leases
        .iter()
        .filter(|lease| lease.live_owner(now_ms).is_some())
        .filter_map(|lease| registry::workflow_id_from_lease(&lease.name))
        .collect();
    for workflow in context.registry().all(ObjectKind::Workflow).await? {
        let id: &str = &workflow.key.id;
        if owned.contains(id) || !RegistryEntity::read(&workflow)?.is("active") {
            continue;
        }
        let status = context.registry().find(ObjectKind::Status, id).await?;
        if status.is_none_or(|status| status.text("state") != Some("completed")) {
            return Ok((owned.len(), false));
        }
    }
    Ok((owned.len(), true))
}
