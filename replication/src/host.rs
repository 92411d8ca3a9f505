//! All replicas on one node, and the directory that holds them.

mod backup;
pub(crate) mod forgotten;
mod quarantine;
mod rebuild;

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use hermod_storage::{channel::RpcChannel, internal::Strain};
use hermod_wal::{
    Batch, LogOptions,
    disk::{Disk, NativeDisk},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    erasure,
    erasure_failures::ErasureFailures,
    error::ReplicationError,
    extension::LeaseExtensions,
    group::BufferGroup,
    replica::ReplicaSetup,
    rpc::{GroupClient, NodeDirectory},
    shared_wal::SharedWal,
    status::RepairStats,
    sync::{blocking, lock},
    timing::boot_time,
    transfer::TransferPacer,
    type_config::{GroupId, GroupMember},
};

pub use backup::HeldReplica;
pub use rebuild::{ReplicaHostBuilder, StoredReplica};

/// The subdirectory that holds the Raft logs of all groups.
pub const RAFT_LOG_DIRECTORY: &str = "raft";

/// The register that holds the replica ID.
const REPLICA_ID: &str = "replica";

/// Settings of a node's replicas.
#[derive(Clone)]
#[non_exhaustive]
pub struct ReplicaHostOptions {
    /// The directory, which is created if it does not exist.
    pub dir: PathBuf,
    /// The node's ID in the cluster.
    pub node: u64,
    /// The channel to other nodes. It should not share connections with the metadata store.
    pub channel: Arc<dyn RpcChannel>,
    /// Looks up the other nodes' addresses.
    pub directory: Arc<dyn NodeDirectory>,
    /// The file system. Defaults to the real one.
    pub disk: Arc<dyn Disk>,
    /// The segment size of the groups' logs, which also limits the size of a batch. Defaults to
    /// 64 MiB.
    pub segment_bytes: u32,
    /// The clock on which leases expire. Defaults to the time since boot, including time spent
    /// suspended (I5); only a simulation needs another.
    pub clock: fn() -> Duration,
    /// How often each sealed segment is verified. Defaults to an hour.
    pub scrub_interval: Duration,
    /// Trimmed records are erased within about twice this time. Defaults to six hours.
    pub erase_interval: Duration,
    /// Shared with the erasure of the node's own log.
    #[doc(hidden)]
    pub erasure_failures: Arc<ErasureFailures>,
    /// The options of the node's own log, from which those of the groups' logs are derived.
    #[doc(hidden)]
    pub node_log: LogOptions,
    /// Shared with the metadata store.
    #[doc(hidden)]
    pub strain: Arc<Strain>,
}

impl ReplicaHostOptions {
    /// Returns the default settings.
    pub fn new(
        dir: PathBuf,
        node: u64,
        channel: Arc<dyn RpcChannel>,
        directory: Arc<dyn NodeDirectory>,
    ) -> Self {
        Self {
            segment_bytes: LogOptions::new(&dir).segment_bytes,
            node_log: LogOptions::new(&dir),
            dir,
            node,
            channel,
            directory,
            disk: Arc::new(NativeDisk),
            clock: boot_time,
            scrub_interval: Duration::from_hours(1),
            erase_interval: Duration::from_hours(6),
            erasure_failures: Arc::default(),
            strain: Arc::default(),
        }
    }

    fn client(&self, group: GroupId, replica: u64) -> GroupClient {
        GroupClient {
            group,
            local: GroupMember {
                replica,
                node: self.node,
            },
            channel: Arc::clone(&self.channel),
            directory: Arc::clone(&self.directory),
            history: Arc::default(),
            strain: Arc::clone(&self.strain),
        }
    }
}

/// The replicas on one node. Their RPCs must be routed to a
/// [`ReplicationRpcHandler`](crate::ReplicationRpcHandler).
///
/// Dropping it without calling [`close`](Self::close) stops them as a crash would.
pub struct ReplicaHost {
    options: ReplicaHostOptions,
    member: GroupMember,
    /// The Raft logs of all groups.
    wal: Arc<SharedWal>,
    groups: Mutex<BTreeMap<GroupId, BufferGroup>>,
    pacer: Arc<TransferPacer>,
    extensions: Arc<LeaseExtensions>,
    /// Whether it replaced a host whose Raft log was corrupt.
    is_rebuilt: bool,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl ReplicaHost {
    /// Opens or creates the directory. No replica runs until it is [started](Self::start_group).
    ///
    /// If the Raft log is corrupt and all groups have a quorum without this node, the replicas are
    /// quarantined, and the host starts empty under a new replica ID.
    pub fn open(options: ReplicaHostOptions) -> BoxFuture<'static, Result<Self, ReplicationError>> {
        Box::pin(async move {
            let open = || {
                let (disk, dir) = (Arc::clone(&options.disk), options.dir.clone());
                let segment_bytes = options.segment_bytes;
                blocking(move || open_raft_wal(disk, &dir, segment_bytes))
            };
            let (mut opened, mut is_rebuilt) = (open().await, false);
            if matches!(&opened, Err(error) if error.kind() == io::ErrorKind::InvalidData) {
                match quarantine::try_quarantine(&options).await {
                    Ok(true) => (opened, is_rebuilt) = (open().await, true),
                    Ok(false) => {}
                    Err(error) => opened = Err(error),
                }
            }
            let (wal, replica) = opened.map_err(|error| match error.kind() {
                io::ErrorKind::InvalidData => ReplicationError::Damaged {
                    path: options.dir.clone(),
                    reason: error.to_string(),
                },
                _ => ReplicationError::Io {
                    path: options.dir.clone(),
                    error,
                },
            })?;

            let host = Self {
                extensions: Arc::new(LeaseExtensions::new(Arc::clone(&options.strain))),
                member: GroupMember {
                    replica,
                    node: options.node,
                },
                options,
                wal: Arc::new(wal),
                groups: Mutex::default(),
                pacer: Arc::default(),
                is_rebuilt,
                tasks: TaskTracker::new(),
                stop: CancellationToken::new(),
            };
            host.grant_extensions();
            let erasure = erasure::erase_raft_log(
                Arc::clone(&host.wal),
                host.options.erase_interval,
                Arc::clone(&host.options.erasure_failures),
            );
            host.tasks
                .spawn(host.stop.clone().run_until_cancelled_owned(erasure));
            Ok(host)
        })
    }

    fn grant_extensions(&self) {
        let extensions = Arc::clone(&self.extensions);
        let wal = Arc::clone(&self.wal);
        let stop = self.stop.clone();
        self.tasks
            .spawn(async move { stop.run_until_cancelled(extensions.run(&wal)).await });
    }

    pub(crate) fn is_cluster_member(&self, node: u64) -> bool {
        self.options.directory.address(node).is_some()
    }

    /// Returns this node's identity in all groups.
    pub fn member(&self) -> GroupMember {
        self.member
    }

    /// Starts this node's replica of a group, unless it is already running. All nodes must pass the
    /// same founders, with the preferred leader first. A replica that is not one of them stays
    /// empty until the leader adds it.
    pub fn start_group(&self, id: GroupId, founders: &[GroupMember]) -> BufferGroup {
        let start = || {
            let setup = ReplicaSetup {
                client: self.options.client(id, self.member.replica),
                wal: Arc::clone(&self.wal),
                disk: Arc::clone(&self.options.disk),
                dir: (self.options.dir).join(group_directory(id, self.member.replica)),
                founders: founders.to_vec(),
                segment_bytes: self.options.segment_bytes,
                node_log: self.options.node_log.clone(),
                clock: self.options.clock,
                scrub_interval: self.options.scrub_interval,
                erase_interval: self.options.erase_interval,
                erasure_failures: Arc::clone(&self.options.erasure_failures),
                pacer: Arc::clone(&self.pacer),
                extensions: Arc::clone(&self.extensions),
                repairs: Arc::new(Mutex::new(RepairStats {
                    rebuilds: self.is_rebuilt.into(),
                    ..RepairStats::default()
                })),
            };
            BufferGroup::spawn(setup, &self.tasks, self.stop.clone())
        };
        lock(&self.groups).entry(id).or_insert_with(start).clone()
    }

    /// Returns a group that has been started.
    pub fn group(&self, id: GroupId) -> Option<BufferGroup> {
        lock(&self.groups).get(&id).cloned()
    }

    pub(crate) fn groups(&self) -> Vec<BufferGroup> {
        lock(&self.groups).values().cloned().collect()
    }

    /// Closes all sessions, stops all replicas and closes the Raft log.
    pub async fn close(&self) {
        let groups = self.groups();
        let resigned = join_all(groups.iter().map(BufferGroup::resign)).await;
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        drop(resigned);
        let wal = Arc::clone(&self.wal);
        if let Err(error) = blocking(move || wal.close()).await {
            tracing::warn!(%error, "the Raft log of the cluster buffer was not closed cleanly");
        }
    }
}

impl Drop for ReplicaHost {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Returns the name of a replica's directory. It includes the replica ID, so that files which
/// outlive the Raft log are never mistaken for a new replica's.
fn group_directory(group: GroupId, replica: u64) -> String {
    format!("group-{group}-{replica:016x}")
}

/// Opens the shared Raft log and returns it with the replica ID, which is generated on first use.
fn open_raft_wal(
    disk: Arc<dyn Disk>,
    host_dir: &Path,
    segment_bytes: u32,
) -> io::Result<(SharedWal, u64)> {
    let new_id = disk.entropy();
    let wal = SharedWal::open(disk, &host_dir.join(RAFT_LOG_DIRECTORY), segment_bytes)?;
    let log = wal.get()?;
    if let Some(stored) = log.register(REPLICA_ID) {
        let id = stored.first_chunk().copied().map(u64::from_le_bytes);
        let truncated = || io::Error::new(io::ErrorKind::InvalidData, "its ID is truncated");
        return Ok((wal, id.ok_or_else(truncated)?));
    }

    let mut batch = Batch::new();
    batch.set(REPLICA_ID, &new_id.to_le_bytes());
    let written = log.append(batch).and_then(hermod_wal::AppendTicket::wait);
    written.map_err(io::Error::other)?;
    Ok((wal, new_id))
}
