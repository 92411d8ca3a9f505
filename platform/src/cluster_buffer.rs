//! The cluster buffer: a fixed number of replicated logs, the *buffer groups*, that hold the data of
//! workflows. The leader of a group runs that group's workflows.
//!
//! The metadata store only records which replicas and groups exist ([`records`]). [`topology`]
//! derives where each group should be, [`controller`] makes it so, and [`leadership`] lends the
//! groups that this node leads to its worker.

pub(crate) mod backup;
pub(crate) mod conflicts;
mod controller;
mod leadership;
pub(crate) mod placement;
pub mod rebuild;
mod records;
mod restart;
mod status;
mod topology;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError, atomic::AtomicBool},
    time::Duration,
};

use futures_util::future::join_all;
use hermod_engine::Engine;
use hermod_host::{
    config::NodeConfig, data_dir::CLUSTER_BUFFER_DIRECTORY, data_log::shared_disk::SharedDisk,
};
use hermod_replication::{
    BufferGroup, NodeAddress, NodeDirectory, RepairStats, ReplicaHost, ReplicaHostOptions,
    ReplicationRpcHandler, internal::ErasureFailures,
};
use hermod_storage::{
    RaftStore,
    channel::{RpcChannel, RpcRouter},
    internal::Strain,
    registry::MetadataRegistry,
};
use hermod_wal::LogOptions;
use tokio::sync::{Notify, OnceCell, watch};

use super::{
    base::{assignment::WorkerShard, cluster_runtime::ClusterRuntime, fitness::FitnessTable},
    metadata::{NodeMetadata, links::LinkTable},
};
pub(crate) use leadership::{GroupLease, LedGroup};
pub(crate) use topology::Topology;

/// The number of buffer groups. It divides evenly among two, three or six nodes, and must never
/// change, because it determines where each workflow's data is.
const GROUP_COUNT: usize = 6;

/// Returns the number of the group that holds a workflow's data.
pub(crate) fn group_of(workflow: &str) -> usize {
    WorkerShard::for_workflow(workflow, GROUP_COUNT as u64).id as usize
}

/// This node's part in the cluster buffer.
pub(crate) struct ClusterBuffer {
    /// `None` unless the metadata store is the Raft store, whose membership the groups follow.
    raft: Option<Arc<RaftStore>>,
    registry: MetadataRegistry,
    router: Arc<RpcRouter>,
    channel: Arc<dyn RpcChannel>,
    links: Arc<LinkTable>,
    fitness: Arc<FitnessTable>,
    runtime: ClusterRuntime,
    strain: Arc<Strain>,
    erase_interval: Duration,
    node_log: LogOptions,
    pub erasure_failures: Arc<ErasureFailures>,
    engine: Engine,
    dir: PathBuf,
    /// Whether the node may host replicas, which it does only if it also runs workflows.
    has_worker: bool,
    lease_ttl: Duration,
    disk: Arc<SharedDisk>,
    is_catching_up: AtomicBool,
    /// Opened at startup in a cluster, and on first use on a single node.
    host: OnceCell<Arc<ReplicaHost>>,
    state: Mutex<ClusterBufferState>,
    /// The groups that this node leads and offers to its worker, by number.
    led: watch::Sender<BTreeMap<usize, LedGroup>>,
    /// Held while an administrator resolves a conflict.
    pub resolution_lock: tokio::sync::Mutex<()>,
    /// Wakes the controller.
    wake: Notify,
}

#[derive(Default)]
struct ClusterBufferState {
    /// The groups that exist, by number.
    groups: BTreeMap<usize, BufferGroup>,
    /// The groups that workflows need.
    required: BTreeSet<usize>,
    /// Why this node cannot host replicas.
    host_error: Option<String>,
    /// What this node's replica of each group had repaired at the latest check.
    repairs: BTreeMap<usize, RepairStats>,
    /// The status of all groups at the latest check.
    observed: Vec<hermod_api::platform::BufferGroupStatus>,
}

/// Looks up addresses in the membership of the metadata store.
struct MemberDirectory(Arc<RaftStore>);

impl NodeDirectory for MemberDirectory {
    fn nodes(&self) -> Vec<u64> {
        let members = self.0.status().members;
        members.iter().map(|member| member.id).collect()
    }

    fn address(&self, node: u64) -> Option<NodeAddress> {
        Some(NodeAddress {
            cluster: self.0.cluster(),
            address: self.0.member_address(node)?,
        })
    }
}

impl ClusterBuffer {
    pub(crate) fn new(
        metadata: &NodeMetadata,
        engine: Engine,
        node_log: &LogOptions,
        data_dir: &Path,
        has_worker: bool,
        config: &NodeConfig,
    ) -> Self {
        let has_replicas = has_worker && metadata.raft.is_some() && metadata.has_peers();
        Self {
            raft: metadata.raft.clone(),
            registry: metadata.registry.clone(),
            router: metadata.router.clone(),
            channel: metadata.replication_channel.clone(),
            links: metadata.links.clone(),
            fitness: metadata.fitness.clone(),
            runtime: metadata.runtime.clone(),
            strain: metadata.strain(),
            erase_interval: hermod_host::node::erasure::interval(config),
            node_log: node_log.clone(),
            erasure_failures: Arc::default(),
            engine,
            dir: data_dir.join(CLUSTER_BUFFER_DIRECTORY),
            has_worker,
            lease_ttl: config.lease_ttl,
            disk: Arc::new(SharedDisk::for_replicas(data_dir, config.data_quota)),
            is_catching_up: AtomicBool::new(has_replicas),
            host: OnceCell::new(),
            state: Mutex::default(),
            led: watch::Sender::default(),
            resolution_lock: tokio::sync::Mutex::default(),
            wake: Notify::new(),
        }
    }

    fn state(&self) -> MutexGuard<'_, ClusterBufferState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens this node's replica directory, unless it is already open or the node is not a voter
    /// with a worker.
    async fn open_host(&self) -> Option<&Arc<ReplicaHost>> {
        let raft = self.raft.as_ref().filter(|_| self.has_worker)?;
        let opened = self.host.get_or_try_init(|| async {
            let directory = Arc::new(MemberDirectory(raft.clone()));
            let mut options = ReplicaHostOptions::new(
                self.dir.clone(),
                raft.id(),
                self.channel.clone(),
                directory,
            );
            options.disk = self.disk.clone();
            options.erase_interval = self.erase_interval;
            options.erasure_failures = self.erasure_failures.clone();
            options.node_log = self.node_log.clone();
            options.strain = self.strain.clone();

            let host = Arc::new(self.runtime.adopt(ReplicaHost::open(options)).await?);
            let handler = ReplicationRpcHandler::new(&host, raft.clone());
            self.router
                .route(ReplicationRpcHandler::TOPICS, Arc::new(handler));
            Ok::<_, hermod_replication::ReplicationError>(host)
        });
        let opened = opened.await;
        let error = opened.as_ref().err().map(ToString::to_string);
        let previous = std::mem::replace(&mut self.state().host_error, error.clone());
        if let Some(error) = error.filter(|error| previous.as_ref() != Some(error)) {
            tracing::error!(
                error,
                "this node cannot host replicas of the cluster buffer"
            );
        }
        opened.ok()
    }

    /// Returns this node's replica of a group.
    pub(crate) fn group(&self, number: usize) -> Option<BufferGroup> {
        self.state().groups.get(&number).cloned()
    }

    /// Reads which nodes host replicas.
    pub(crate) async fn topology(&self) -> Topology {
        Topology::read(self).await.unwrap_or_default()
    }

    /// Requests that a workflow's group be founded if it does not exist yet.
    pub(crate) fn require_group(&self, workflow: &str) {
        if self.state().required.insert(group_of(workflow)) {
            self.wake.notify_one();
        }
    }

    /// Returns a workflow's group if this node leads it and is not handing it over.
    pub(crate) fn led_group(&self, workflow: &str) -> Option<LedGroup> {
        self.led.borrow().get(&group_of(workflow)).cloned()
    }

    /// Subscribes to changes of the groups that this node leads.
    pub(crate) fn leadership_changes(&self) -> watch::Receiver<BTreeMap<usize, LedGroup>> {
        self.led.subscribe()
    }

    /// Returns whether another node could take over a workflow's group right now.
    pub(crate) fn has_successor(&self, workflow: &str) -> bool {
        let group = self.state().groups.get(&group_of(workflow)).cloned();
        group.is_some_and(|group| !group.successors().is_empty())
    }

    /// Hands over every group that this node leads. Its workflows must have stopped.
    pub(crate) async fn hand_over_all(&self) {
        let groups: Vec<_> = self.state().groups.clone().into_iter().collect();
        let topology = self.topology().await;
        let handovers = groups.iter().filter_map(|(number, group)| {
            let successor = topology.best_successor(*number, &group.successors())?;
            Some(leadership::hand_over(self, *number, group, successor))
        });
        join_all(handovers).await;
    }

    /// Stops this node's replicas.
    pub(crate) async fn close(&self) {
        if let Some(host) = self.host.get() {
            host.close().await;
        }
    }
}
