//! Explains why an active workflow is not assigned to any worker, and how to fix that.

use std::{collections::HashSet, fmt, time::Duration};

use hermod_api::platform::{
    BufferGroupState, BufferGroupStatus, WorkflowState, extended::ExtendedWorkflowStatus,
};
use hermod_storage::{
    Lease, Revision, StoreObject,
    registry::{RegistryEntity, WorkerRecord},
};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::{
    base::{
        assignment::{self, PinConflict, WorkerShard},
        duration::CoarseDuration,
        node_id::hex,
        worker_record::{is_live, shard},
    },
    cluster::checkpoint::has_saved_state,
    cluster_buffer::{group_of, placement::RequestedBuffer},
    context::PlatformContext,
};

/// The reason a workflow is not running. The messages tell an on-call operator what is wrong and
/// what to do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UnassignedReason {
    #[error(
        "no worker can acquire it because the metadata store is not accepting writes: {reason}"
    )]
    StoreUnavailable { reason: String },
    #[error(
        "no workers are registered. Start a node with `--mode=worker`, or this one with `--mode=standalone`"
    )]
    NoWorker,
    #[error("no worker is alive; `{worker}` {last_heartbeat}: restart it or start another")]
    NoneAlive {
        worker: String,
        last_heartbeat: LastHeartbeat,
    },
    #[error(
        "worker `{worker}` and all other live workers are draining. Run \
         `hermod worker resume {worker}` to let it accept workflows again"
    )]
    AllDraining { worker: String },
    #[error(transparent)]
    PinConflict(PinConflict),
    #[error(
        "it is pinned to worker `{worker}`, which has never registered. Start a worker with \
         `--worker-guid {worker}`, or change `worker_id`"
    )]
    PinUnknown { worker: String },
    #[error(
        "it is pinned to worker `{worker}`, which {last_heartbeat}. Restart that worker, or change `worker_id`"
    )]
    PinnedWorkerDown {
        worker: String,
        last_heartbeat: LastHeartbeat,
    },
    #[error(
        "it is pinned to worker `{worker}`, which is draining. Run \
         `hermod worker resume {worker}` to let it accept workflows again"
    )]
    PinnedWorkerDraining { worker: String },
    #[error(
        "its operator state exists only on worker `{worker}`, which {last_heartbeat}. Restart that \
         worker, or discard the state by setting `worker_id` to another one"
    )]
    StateOwnerDown {
        worker: String,
        last_heartbeat: LastHeartbeat,
    },
    #[error("it belongs to worker index {} of {}, and no live worker has that index. Start one with \
     `--worker-id {} --total-workers {}`", .0.id, .0.total, .0.id, .0.total)]
    NoWorkerForShard(WorkerShard),
    #[error("node `{node}` lost its lease; waiting for worker `{worker}` to take over")]
    LeaseLost { node: String, worker: String },
    #[error("waiting for worker `{worker}` to start it")]
    AwaitingWorker { worker: String },
    #[error(
        "it is assigned to a node, but its source or a sink has not responded yet; retrying until it does"
    )]
    AwaitingConnectors,
    #[error(
        "{0}. Start those nodes, or see `hermod cluster status`. The workflow resumes with its \
         backlog once a majority is back"
    )]
    NoBufferQuorum(BufferGroupStatus),
    #[error("{0}")]
    BufferConflict(BufferGroupStatus),
    #[error("{reason}; also, {group}")]
    NoStoreOrBufferQuorum {
        reason: Box<Self>,
        group: BufferGroupStatus,
    },
    #[error("buffer group {group} has no leader; waiting for its replicas to elect one")]
    NoBufferLeader { group: usize },
    #[error("waiting for node `{node}`, the leader of buffer group {group}, to start it")]
    AwaitingBufferLeader { group: usize, node: String },
    #[error(
        "waiting for buffer group {group} to be created, which takes a voting member that runs a \
         worker"
    )]
    NoBufferGroup { group: usize },
}

/// Time since a worker's last heartbeat; `None` if it shut down cleanly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastHeartbeat(Option<CoarseDuration>);

impl fmt::Display for LastHeartbeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            None => f.write_str("is stopped"),
            Some(ago) => write!(f, "was last seen {ago} ago"),
        }
    }
}

/// A snapshot of the workers that could run a workflow.
pub(crate) struct WorkerPool {
    workers: Vec<WorkerRecord>,
    now_ms: u64,
    ttl: Duration,
    store_problem: Option<String>,
    buffer_groups: Vec<BufferGroupStatus>,
}

impl WorkerPool {
    pub(crate) async fn read(context: &PlatformContext) -> Self {
        let workers = context.registry().workers().await.unwrap_or_default();
        let health = context.store().health();
        Self {
            workers: workers.into_iter().map(|(_, worker)| worker).collect(),
            now_ms: context.store().now_ms(),
            ttl: context.ttl,
            store_problem: health.reason.filter(|_| !health.writable),
            buffer_groups: context.cluster_buffer.observed(),
        }
    }

    /// Returns whether the node that reported a status is still a live worker.
    fn is_node_live(&self, node: Option<&str>) -> bool {
        let live = self
            .workers
            .iter()
            .filter(|candidate| self.is_live(candidate));
        live.into_iter().any(|worker| Some(&*worker.name) == node)
    }

    fn is_live(&self, worker: &WorkerRecord) -> bool {
        is_live(worker, self.now_ms, self.ttl)
    }

    fn last_heartbeat(&self, worker: &WorkerRecord) -> LastHeartbeat {
        let ago = |seen_ms| CoarseDuration::between(seen_ms, self.now_ms);
        LastHeartbeat(worker.seen_ms.map(ago))
    }

    /// Returns whether a worker is alive but has been told to drain.
    fn is_draining(&self, worker: &WorkerRecord) -> bool {
        let LastHeartbeat(ago) = self.last_heartbeat(worker);
        worker.draining && ago.is_some_and(|CoarseDuration(ago)| ago < self.ttl)
    }

    /// Returns a reason that applies to all workflows, if there is one.
    fn global_reason(&self) -> Option<UnassignedReason> {
        if let Some(reason) = &self.store_problem {
            let reason = reason.clone();
            return Some(UnassignedReason::StoreUnavailable { reason });
        }
        if self.workers.iter().any(|worker| self.is_live(worker)) {
            return None;
        }
        let worker = |worker: &WorkerRecord| worker.id.clone();
        if let Some(draining) = self
            .workers
            .iter()
            .find(|candidate| self.is_draining(candidate))
        {
            return Some(UnassignedReason::AllDraining {
                worker: worker(draining),
            });
        }
        let most_recent = self.workers.iter().max_by_key(|worker| worker.seen_ms);
        Some(
            most_recent.map_or(UnassignedReason::NoWorker, |most_recent| {
                UnassignedReason::NoneAlive {
                    worker: worker(most_recent),
                    last_heartbeat: self.last_heartbeat(most_recent),
                }
            }),
        )
    }

    /// Returns why a workflow that runs on the leader of its buffer group is unassigned.
    fn buffer_reason(&self, workflow: &str) -> UnassignedReason {
        let group = group_of(workflow);
        let mut statuses = self.buffer_groups.iter();
        let status = statuses.find(|status| status.group as usize == group);
        match (self.global_reason(), status) {
            (Some(reason @ UnassignedReason::StoreUnavailable { .. }), Some(status))
                if status.state == BufferGroupState::NoQuorum =>
            {
                UnassignedReason::NoStoreOrBufferQuorum {
                    reason: Box::new(reason),
                    group: status.clone(),
                }
            }
            (Some(reason), _) => reason,
            (None, None) => UnassignedReason::NoBufferGroup { group },
            (None, Some(status)) if status.state == BufferGroupState::Conflict => {
                UnassignedReason::BufferConflict(status.clone())
            }
            (None, Some(status)) if !status.quorum => {
                UnassignedReason::NoBufferQuorum(status.clone())
            }
            (None, Some(status)) => match status.leader.clone() {
                Some(node) => UnassignedReason::AwaitingBufferLeader { group, node },
                None => UnassignedReason::NoBufferLeader { group },
            },
        }
    }

    /// Returns why a pinned workflow is unassigned.
    fn pinned_reason(&self, worker: String) -> UnassignedReason {
        let Some(record) = self.workers.iter().find(|candidate| candidate.id == worker) else {
            return UnassignedReason::PinUnknown { worker };
        };
        if self.is_live(record) {
            return UnassignedReason::AwaitingWorker { worker };
        }
        if self.is_draining(record) {
            return UnassignedReason::PinnedWorkerDraining { worker };
        }
        UnassignedReason::PinnedWorkerDown {
            worker,
            last_heartbeat: self.last_heartbeat(record),
        }
    }

    /// Returns why a workflow whose operator state is local to one node is unassigned.
    fn local_state_reason(&self, node: u64) -> UnassignedReason {
        let node = hex(node);
        let mut workers = self.workers.iter();
        let Some(record) = workers.find(|candidate| candidate.node.as_deref() == Some(&*node))
        else {
            let (worker, last_heartbeat) = (node, LastHeartbeat(None));
            return UnassignedReason::StateOwnerDown {
                worker,
                last_heartbeat,
            };
        };
        let worker = record.id.clone();
        if self.is_live(record) {
            return UnassignedReason::AwaitingWorker { worker };
        }
        if self.is_draining(record) {
            return UnassignedReason::PinnedWorkerDraining { worker };
        }
        let last_heartbeat = self.last_heartbeat(record);
        UnassignedReason::StateOwnerDown {
            worker,
            last_heartbeat,
        }
    }

    /// Returns why a workflow is unassigned.
    fn unassigned_reason(
        &self,
        workflow: &str,
        pin: Result<Option<String>, PinConflict>,
        lease: Option<&Lease>,
        has_local_state: bool,
    ) -> UnassignedReason {
        match pin {
            Err(conflict) => return UnassignedReason::PinConflict(conflict),
            Ok(Some(worker)) => return self.pinned_reason(worker),
            Ok(None) => {}
        }
        if let Some(last_lease) = lease.filter(|_| has_local_state) {
            return self.local_state_reason(last_lease.node);
        }
        let live: Vec<_> = self
            .workers
            .iter()
            .filter(|candidate| self.is_live(candidate))
            .collect();
        let shards = live
            .iter()
            .filter_map(|worker| Some((worker, shard(worker)?)));
        let shards: Vec<_> = shards.collect();
        let by_shard = shards.iter().find(|(_, share)| share.contains(workflow));
        let ids: Vec<_> = live.iter().map(|worker| worker.id.clone()).collect();
        let by_hash = assignment::assign(workflow, &ids, &HashSet::new(), None);
        // A statically sharded worker takes nothing outside its shard.
        let by_hash = by_hash.filter(|id| shards.iter().all(|(worker, _)| worker.id != *id));
        let next_owner = by_shard.map(|(worker, _)| &*worker.id).or(by_hash);
        let Some(worker) = next_owner.map(str::to_owned) else {
            let total = shards.first().map_or(1, |(_, share)| share.total);
            return UnassignedReason::NoWorkerForShard(WorkerShard::for_workflow(workflow, total));
        };
        let previous = lease.filter(|lease| lease.owner.is_some());
        let previous = previous.and_then(|lease| {
            let id = hex(lease.node);
            self.workers
                .iter()
                .find(|candidate| candidate.node.as_deref() == Some(&*id))
        });
        match previous {
            Some(previous) => UnassignedReason::LeaseLost {
                node: previous.name.clone(),
                worker,
            },
            None => UnassignedReason::AwaitingWorker { worker },
        }
    }
}

/// A workflow's status as reported by its owner.
pub(crate) struct StoredWorkflowStatus {
    pub status: ExtendedWorkflowStatus,
    /// The workflow revision that the status refers to.
    revision: Option<Revision>,
}

impl StoredWorkflowStatus {
    /// Parses a stored status.
    pub(crate) fn read(object: &StoreObject) -> Option<Self> {
        #[derive(Deserialize)]
        struct StatusRevision {
            revision: Option<u64>,
        }
        let mut status: ExtendedWorkflowStatus = serde_json::from_slice(&object.document).ok()?;
        status.at_ms = object.changed_ms;
        let fields: Option<StatusRevision> = match status.state {
            WorkflowState::Completed => serde_json::from_slice(&object.document).ok(),
            _ => None,
        };
        Some(Self {
            status,
            revision: fields.and_then(|fields| fields.revision).map(Revision),
        })
    }
}

impl From<ExtendedWorkflowStatus> for StoredWorkflowStatus {
    fn from(status: ExtendedWorkflowStatus) -> Self {
        Self {
            status,
            revision: None,
        }
    }
}

/// Returns a waiting status, with the reason, for an unowned workflow that should be running.
pub(crate) async fn waiting_status(
    context: &PlatformContext,
    pool: &WorkerPool,
    object: &StoreObject,
    reported: Option<&StoredWorkflowStatus>,
) -> Option<ExtendedWorkflowStatus> {
    #[derive(Deserialize)]
    struct ActiveFlag {
        #[serde(default)]
        active: bool,
    }
    let desired: ActiveFlag = serde_json::from_slice(&object.document).ok()?;
    let has_ended = |report: &StoredWorkflowStatus| match report.status.state {
        WorkflowState::Completed => report.revision == Some(object.version),
        // The node that reported the failure retries it.
        WorkflowState::Failed => pool.is_node_live(report.status.node.as_deref()),
        _ => false,
    };
    if !desired.active || reported.is_some_and(has_ended) {
        return None;
    }
    let id = &*object.key.id;
    let document = serde_json::from_slice(&object.document).unwrap_or_default();
    let reason = if uses_cluster_buffer(context, object, &document).await {
        pool.buffer_reason(id)
    } else if let Some(reason) = pool.global_reason() {
        reason
    } else {
        let has_local_state = hermod_engine::has_local_state(&document)
            && !has_saved_state(context, id, &document).await;
        let lease = context.lease(id).await;
        let pin = pin(context, object).await;
        pool.unassigned_reason(id, pin, lease.as_ref(), has_local_state)
    };
    let mut status = super::status::new(id, WorkflowState::Waiting, pool.now_ms);
    if let Some(StoredWorkflowStatus {
        status: last_status,
        ..
    }) = reported
    {
        // The last reported backlog and blocking errors still apply.
        status.buffered = last_status.buffered;
        status.next = last_status.next;
        status.dead_letters = last_status.dead_letters;
        status.source.clone_from(&last_status.source);
        status.sinks.clone_from(&last_status.sinks);
    }
    status.reason = Some(reason.to_string());
    Some(status)
}

/// Returns whether a workflow runs on the leader of a buffer group.
async fn uses_cluster_buffer(
    context: &PlatformContext,
    object: &StoreObject,
    document: &Map<String, Value>,
) -> bool {
    let is_chosen = match RequestedBuffer::of(document) {
        RequestedBuffer::Cluster => context.metadata.has_raft_store(),
        RequestedBuffer::Other => false,
        RequestedBuffer::Unspecified => context.is_placed(&object.key.id).await,
    };
    is_chosen && pin(context, object).await == Ok(None)
}

/// Returns the worker that a workflow is pinned to, directly or through its source or sinks.
async fn pin(
    context: &PlatformContext,
    object: &StoreObject,
) -> Result<Option<String>, PinConflict> {
    let workflow =
        RegistryEntity::read(object).map_or_else(|_| Map::new(), |entity| entity.document);
    let bundle = context.registry().bundle_of(&workflow).await;
    // An unreadable document pins nothing.
    assignment::bundle_pin(&bundle.unwrap_or_else(|_| json!({"workflow": workflow})))
}
