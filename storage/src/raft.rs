//! The default store: a Raft group in which every member holds the full state, persisted as a log
//! and snapshots.
//!
//! ```text
//! submit ─ proposer ─ local leader:  one batched entry ─ log ─ followers ─ state machine ─ results
//!                   └ remote leader: forward once with the same request IDs ─ wait for local apply
//! ```
//!
//! - The directory contains `identity` (a random node ID and the cluster ID), `log/` (a dedicated
//!   log of entries, the vote, and the committed and purged indexes) and `snapshots/` (the latest
//!   two). Only these are durable. The state is held in memory and is rebuilt by applying the log
//!   on top of the latest valid snapshot.
//! - Each command has an ID (proposer and serial number), and the state caches the results of each
//!   proposer's last 4,096 commands. If a command's outcome is unknown, it is resubmitted under the
//!   same ID.
//! - Snapshots and purges are triggered by bytes, not by entry count.
//! - Anything that would break a guarantee stops the store: an error or panic in the core or the
//!   state machine is reported by [`RaftStore::failed`], and the node shuts down.
//!
//! The core is openraft, set up in [`consensus`](crate::consensus).

mod bootstrap;
mod clock;
pub(crate) mod codec;
mod comparison;
mod core_reply;
mod error;
mod handler;
mod identity;
mod integrity;
mod kept_copy;
mod liveness;
mod log;
mod membership;
mod network;
mod node;
mod options;
mod probe;
mod proposer;
mod reads;
mod repair;
mod rpc;
mod serials;
mod snapshot_transfer;
mod state_machine;
mod status;
mod store;
mod supervise;
mod type_config;

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::future::BoxFuture;
use tokio::sync::{Mutex, watch};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::consensus::{FollowerProgress, core_config};
use clock::StoreClock;
use comparison::HistoryComparisons;
use identity::RaftIdentityFile;
use log::RaftLogStore;
use network::{PeerLastSeen, RaftNetworkClientFactory};
use node::RaftNode;
use proposer::ProposalQueue;
use reads::ReadBarrier;
use snapshot_transfer::IncomingSnapshot;
use state_machine::MetadataStateMachine;

pub use clock::clock_skews;
pub use error::RaftError;
pub use integrity::{conflicting_members, rebuilding_members};
pub use kept_copy::{dismiss_kept_copy, kept_copies};
pub use liveness::strain;
pub use options::{RaftOptions, RaftTimings};
pub use repair::{RaftRepairError, RaftRepairReport};
pub use status::{RaftMemberStatus, RaftStatus};
pub use store::renew_leases;

/// Timeout for appending entries on a follower, including its sync. A dead connection is noticed
/// sooner.
const APPEND_TIMEOUT: Duration = Duration::from_secs(5);

/// Backoff before retrying an unreachable member.
const BACKOFF: Duration = Duration::from_millis(200);

/// A member of the Raft group. The caller must register it with its listener, as the
/// [`RpcHandler`](crate::channel::RpcHandler) for
/// [`RpcTopic::STORE`](crate::channel::RpcTopic::STORE) and as the
/// [`RpcAuthorizer`](crate::channel::RpcAuthorizer) for all other topics.
///
/// Dropping it without calling [`close`](crate::Store::close) is equivalent to a crash.
pub struct RaftStore {
    node: Arc<RaftNode>,
}

impl RaftStore {
    /// Opens a member. A single-node cluster is already the leader on return. Larger clusters form
    /// in the background, which requires their calls to be served; see [`ready`](Self::ready).
    ///
    /// # Errors
    /// Fails if the data on disk is corrupt or the settings are inconsistent.
    pub fn open(options: RaftOptions) -> BoxFuture<'static, Result<Arc<Self>, RaftError>> {
        Box::pin(async move { Self::open_with_role(options, true).await })
    }

    /// Opens a member that joins a cluster as a learner. It replicates everything but does not
    /// vote, so losing it cannot cost the others their quorum. An existing voter remains one, and
    /// founding members are always voters.
    ///
    /// # Errors
    /// See [`open`](Self::open).
    pub fn open_without_vote(
        options: RaftOptions,
    ) -> BoxFuture<'static, Result<Arc<Self>, RaftError>> {
        Box::pin(async move { Self::open_with_role(options, false).await })
    }

    async fn open_with_role(
        options: RaftOptions,
        wants_vote: bool,
    ) -> Result<Arc<Self>, RaftError> {
        validate_options(&options)?;
        let mut member = Self::start_core(options.clone(), wants_vote).await?;
        let has_peers = member.member_count().await? > 1 || member.node.log.is_rebuilding();
        if has_peers && integrity::is_replaced(&member.node).await? {
            crate::Store::close(&*member).await;
            member = Self::start_core(options.clone(), wants_vote).await?;
        }

        member.spawn_task("integrity", integrity::run);
        member.spawn_task("elections", move |node| liveness::run(node, has_peers));
        member.spawn_task("form", bootstrap::run);
        if options.founders.is_empty() && options.join.is_none() && !has_peers {
            member.ready().await?;
        }
        Ok(member)
    }

    /// Starts a member that does not campaign or join a cluster yet.
    async fn start_core(options: RaftOptions, wants_vote: bool) -> Result<Arc<Self>, RaftError> {
        let disk = tokio::task::spawn_blocking(RaftDiskState::open(options.clone()));
        let RaftDiskState {
            identity,
            log,
            machine,
        } = disk.await.map_err(RaftError::core)??;
        let record = identity.record();
        let id = record.node;
        let cluster = Arc::new(AtomicU64::new(record.cluster));
        let network = RaftNetworkClientFactory {
            channel: Arc::clone(&options.channel),
            cluster: Arc::clone(&cluster),
            from: id,
            last_seen: PeerLastSeen::default(),
            last_replicated: PeerLastSeen::default(),
            log: log.clone(),
            comparisons: HistoryComparisons::default(),
            followers: FollowerProgress::default(),
            metrics: Arc::default(),
            strain: Arc::default(),
            ping_after: options.timings.election_min,
        };
        let config = Arc::new(openraft_config());
        let raft = openraft::Raft::new(id, config, network.clone(), log.clone(), machine.clone());
        let raft = raft.await.map_err(RaftError::core)?;
        network.metrics.get_or_init(|| raft.metrics());

        let (queue, jobs) = ProposalQueue::new();
        let (barrier, read_requests) = ReadBarrier::new();
        let node = Arc::new(RaftNode {
            wants_vote,
            options,
            id,
            identity,
            cluster,
            raft,
            machine,
            log,
            last_seen: network.last_seen,
            last_replicated: network.last_replicated,
            strain: network.strain,
            comparisons: network.comparisons,
            incoming_snapshot: IncomingSnapshot::default(),
            queue,
            renewed_index: AtomicU64::new(0),
            forwarded_index: AtomicU64::new(0),
            barrier,
            transfer: watch::Sender::new(None),
            clock: StoreClock::new(),
            peer_list_mismatch: watch::Sender::new(None),
            formed: watch::Sender::new(None),
            failed: watch::Sender::new(None),
            draining: AtomicBool::new(false),
            closing: AtomicBool::new(false),
            membership_lock: Mutex::new(()),
            tasks: TaskTracker::new(),
            cancel: CancellationToken::new(),
        });
        let member = Arc::new(Self { node });
        member.spawn_task("core", supervise::monitor_core);
        member.spawn_task("tend", supervise::compact_log);
        member.spawn_task("clock", clock::run);
        member.spawn_task("proposer", move |node| proposer::run(node, jobs));
        member.spawn_task("barrier", move |node| reads::run(node, read_requests));
        Ok(member)
    }

    /// Counts the members recorded in the log. The metrics are empty until the core's first
    /// iteration.
    async fn member_count(&self) -> Result<usize, RaftError> {
        let members = self.node.raft.with_raft_state(|state| {
            let members = state.membership_state.effective();
            members.membership().nodes().count()
        });
        members.await.map_err(RaftError::core)
    }

    /// Waits until the node has joined its group and knows the leader.
    ///
    /// # Errors
    /// Fails if the node is not allowed to join, in which case it has also
    /// [`failed`](Self::failed).
    pub async fn ready(&self) -> Result<(), RaftError> {
        let mut formed = self.node.formed.subscribe();
        let formed = tokio::select! {
            formed = formed.wait_for(Option::is_some) => formed.map(|formed| formed.clone()),
            error = self.failed() => return Err(self.formation_error().unwrap_or(error)),
            () = self.node.cancel.cancelled() => return Err(RaftError::Closed),
        };
        match formed {
            Ok(Some(Ok(()))) => Ok(()),
            Ok(Some(Err(error))) => Err(duplicate_error(&error)),
            Ok(None) | Err(_) => Err(RaftError::Closed),
        }
    }

    /// Waits until the store stops on its own, and returns the reason. The node must then shut
    /// down, because the store can no longer be trusted.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn failed(&self) -> RaftError {
        let mut failed = self.node.failed.subscribe();
        let reason = failed.wait_for(Option::is_some).await;
        // Do not hold the watch's guard across an await, so that the future stays `Send`.
        match reason.map(|reason| reason.clone().unwrap_or_default()) {
            Ok(reason) => RaftError::Core { reason },
            Err(_) => std::future::pending().await,
        }
    }

    /// Returns the node's ID, a random number generated when its directory was created.
    pub fn id(&self) -> u64 {
        self.node.id
    }

    /// Returns the cluster's ID, or 0 if the node has not joined one.
    pub fn cluster(&self) -> u64 {
        self.node.cluster.load(Ordering::Acquire)
    }

    fn formation_error(&self) -> Option<RaftError> {
        match &*self.node.formed.borrow() {
            Some(Err(error)) => Some(duplicate_error(error)),
            _ => None,
        }
    }

    /// Spawns a task that stops with the member. If it panics, the member fails.
    fn spawn_task<F>(&self, name: &'static str, task: impl FnOnce(Arc<RaftNode>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let node = Arc::clone(&self.node);
        let task = self.node.tasks.spawn(task(Arc::clone(&self.node)));
        self.node.tasks.spawn(async move {
            if let Err(error) = task.await
                && error.is_panic()
            {
                node.fail(&format!("task `{name}` panicked"));
            }
        });
    }
}

impl Drop for RaftStore {
    fn drop(&mut self) {
        self.node.cancel.cancel();
        self.node.machine.close();
    }
}

/// The member's persistent state.
struct RaftDiskState {
    identity: RaftIdentityFile,
    log: RaftLogStore,
    machine: MetadataStateMachine,
}

impl RaftDiskState {
    fn open(options: RaftOptions) -> impl FnOnce() -> Result<Self, RaftError> {
        move || {
            let dir = &options.dir;
            std::fs::create_dir_all(dir).map_err(error::io_at(dir))?;
            // Opened first because it locks the directory.
            let log = kept_copy::open_log(dir)?;
            // A member with an address may have peers. A single-node cluster elects itself
            // immediately.
            if options.address.is_some() {
                log.start_as_follower();
            }
            let identity = RaftIdentityFile::open(dir)?;
            let probe = options.probe.clone();
            let machine = MetadataStateMachine::open(&dir.join("snapshots"), &log, probe)?;
            Ok(Self {
                identity,
                log,
                machine,
            })
        }
    }
}

fn validate_options(options: &RaftOptions) -> Result<(), RaftError> {
    let invalid = |reason: &str| {
        Err(RaftError::Settings {
            reason: reason.into(),
        })
    };
    if options.name.is_empty() {
        return invalid("a member needs a name");
    }
    let is_clustered = !options.founders.is_empty() || options.join.is_some();
    if is_clustered && options.address.is_none() {
        return invalid(
            "a cluster member needs an address at which the other members can reach it",
        );
    }
    let has_duplicate = |field: fn(&(String, String)) -> &String| {
        let distinct: BTreeSet<_> = options.founders.iter().map(field).collect();
        distinct.len() < options.founders.len()
    };
    if has_duplicate(|founder| &founder.0) || has_duplicate(|founder| &founder.1) {
        return invalid("a name or address appears twice in the list of peers");
    }
    if !options.founders.is_empty() && options.join.is_some() {
        return invalid(
            "a node can either bootstrap a cluster with its peers or join an existing one, but not both",
        );
    }
    let RaftTimings {
        election_min,
        election_max,
        heartbeat,
    } = options.timings;
    if election_min <= heartbeat {
        return invalid("the minimum election timeout must exceed the heartbeat interval");
    }
    if election_max < election_min || election_max >= election_min * 2 {
        return invalid(
            "the maximum election timeout must be at least the minimum and less than twice the minimum",
        );
    }
    Ok(())
}

fn openraft_config() -> openraft::Config {
    openraft::Config {
        // I9: bytes are counted from the start, so they may never add up on a node that restarts.
        max_in_snapshot_log_to_keep: 1_000_000,
        ..core_config("hermod", BACKOFF)
    }
}

/// Duplicates an error, so that each caller gets its own.
fn duplicate_error(error: &Arc<RaftError>) -> RaftError {
    match error.as_ref() {
        RaftError::ListsDiffer { name, address } => RaftError::ListsDiffer {
            name: name.clone(),
            address: address.clone(),
        },
        RaftError::NameTaken { name } => RaftError::NameTaken { name: name.clone() },
        RaftError::NotListed { name } => RaftError::NotListed { name: name.clone() },
        RaftError::AddressChanged { name, address } => RaftError::AddressChanged {
            name: name.clone(),
            address: address.clone(),
        },
        other => RaftError::Refused {
            reason: other.to_string(),
        },
    }
}
