//! One running instance of a replica: its Raft core, log and files.

use std::{
    collections::BTreeMap,
    io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use hermod_wal::disk::Disk;
use openraft::{CommittedLeaderId, EntryPayload, SnapshotPolicy, storage::RaftLogStorage as _};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    files::ReplicaFiles,
    liveness::PeerLiveness,
    network::GroupNetwork,
    raft_log::GroupRaftLog,
    rpc::{GroupClient, ProbeResponse},
    shared_wal::SharedWal,
    state_machine::SegmentStateMachine,
    sync::blocking,
    timing::{APPEND_TIMEOUT, VOTER_LEASE},
    type_config::{
        GroupEntry, GroupLogId, GroupMember, GroupMembership, GroupMetrics, GroupRaft, GroupVote,
        ReplicaNode, next_index,
    },
};

/// Interval between checks of whether a checkpoint is due.
const MAINTENANCE_INTERVAL: Duration = Duration::from_millis(250);

/// A checkpoint is written after one segment of data, or after this time.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5);

/// How large the Raft log may grow during a snapshot transfer, in segments (I9).
const MAX_TRANSFER_LOG_SEGMENTS: u64 = 4;

/// How far a forced reconfiguration advances the term, so that it exceeds any term that the lost
/// replicas reached on their own.
const RECOVERY_TERM_STEP: u64 = 1 << 20;

/// Everything needed to start a replica.
#[derive(Clone)]
pub(crate) struct ReplicaSetup {
    pub(crate) client: GroupClient,
    pub(crate) wal: Arc<SharedWal>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) founders: Vec<GroupMember>,
    pub(crate) segment_bytes: u32,
    pub(crate) clock: fn() -> Duration,
}

/// A running replica.
pub(crate) struct Replica {
    pub(crate) client: GroupClient,
    pub(crate) raft: GroupRaft,
    pub(crate) log: GroupRaftLog,
    pub(crate) files: Arc<ReplicaFiles>,
    pub(crate) liveness: Arc<PeerLiveness>,
    pub(crate) segment_bytes: u32,
    /// Whether it should be the group's first leader.
    pub(crate) is_first_founder: bool,
    /// Locked while this leader sends no heartbeats, so that its followers may vote for a successor.
    pub(crate) heartbeat_pause: tokio::sync::Mutex<()>,
    /// Free space on the local disk, less the headroom, as of the last maintenance.
    available_bytes: AtomicU64,
    failed: CancellationToken,
}

impl Replica {
    /// Opens the replica's files and starts its Raft core. With `as_sole_voter`, it first
    /// removes all other members without their consent.
    ///
    /// # Errors
    /// `InvalidData` if its data is damaged.
    pub(crate) async fn start(setup: &ReplicaSetup, as_sole_voter: bool) -> io::Result<Self> {
        let (disk, dir) = (Arc::clone(&setup.disk), setup.dir.clone());
        let wal = Arc::clone(&setup.wal);
        let opened = blocking(move || {
            let files = ReplicaFiles::open(disk, dir)?;
            Ok((wal.get()?, files.usable_space()?, Arc::new(files)))
        });
        let (wal, space, files) = opened.await?;
        let (client, failed) = (setup.client.clone(), CancellationToken::new());
        let checkpoints = files.checkpoints();
        let checkpointed = checkpoints.borrow().applied;
        let mut log =
            GroupRaftLog::open(wal, client.group, checkpoints, failed.clone(), setup.clock)?;
        align_with_checkpoint(&mut log, checkpointed).await?;
        if log.last_log_id().await?.is_none() && setup.founders.contains(&client.local) {
            // Every founder starts with the same entry, so any majority of them can elect a leader.
            append_membership(&log, GroupLogId::default(), &setup.founders).await?;
        }
        if as_sole_voter {
            force_sole_voter(log.clone(), client.local).await?;
        }
        let is_new = log.read_vote().await.map_err(io::Error::other)?.is_none();
        let liveness = Arc::new(PeerLiveness::new(setup.clock, is_new));
        let network = GroupNetwork {
            client: client.clone(),
            liveness: Arc::clone(&liveness),
            files: Arc::clone(&files),
        };
        let machine = SegmentStateMachine {
            files: Arc::clone(&files),
            failed: failed.clone(),
        };
        let config = Arc::new(openraft_config());
        let raft = GroupRaft::new(client.local.replica, config, network, log.clone(), machine);
        let raft = raft.await.map_err(io::Error::other)?;
        Ok(Self {
            client,
            raft,
            log,
            files,
            liveness,
            segment_bytes: setup.segment_bytes,
            is_first_founder: setup.founders.first() == Some(&setup.client.local),
            heartbeat_pause: tokio::sync::Mutex::default(),
            available_bytes: space.available_bytes.into(),
            failed,
        })
    }

    pub(crate) fn metrics(&self) -> GroupMetrics {
        self.raft.metrics().borrow().clone()
    }

    pub(crate) fn are_heartbeats_paused(&self) -> bool {
        self.heartbeat_pause.try_lock().is_err()
    }

    pub(crate) fn available_bytes(&self) -> u64 {
        self.available_bytes.load(Ordering::Relaxed)
    }

    /// Returns this replica's view of the group.
    pub(crate) async fn probe(&self) -> io::Result<ProbeResponse> {
        let is_leader = self.liveness.holds_lease(&self.metrics());

        Ok(ProbeResponse {
            has_leader: is_leader || self.liveness.is_bound_to_leader(),
            is_leader,
            last_log: self.log.last_log_id().await?,
        })
    }

    /// Waits until the Raft core stops, and returns the reason.
    pub(crate) async fn core_stopped(&self) -> io::Error {
        let mut metrics = self.raft.metrics();
        let stopped = metrics.wait_for(|metrics| metrics.running_state.is_err());
        let fatal = stopped
            .await
            .ok()
            .and_then(|metrics| metrics.running_state.clone().err());
        // A panic only closes the channel.
        fatal.map_or_else(
            || io::Error::other("the Raft core panicked"),
            io::Error::other,
        )
    }

    /// Writes checkpoints, purges the Raft log and deletes obsolete segments, until that fails.
    pub(crate) async fn maintain(&self) -> io::Result<std::convert::Infallible> {
        let (mut last_checkpoint, mut last_checkpoint_at) = (None, Instant::now());
        let mut chunks_sent = 0;
        loop {
            sleep(MAINTENANCE_INTERVAL).await;
            let (snapshot, applied) = {
                let metrics = self.metrics();
                (metrics.snapshot, metrics.last_applied)
            };
            let is_new_checkpoint = snapshot != last_checkpoint;
            if is_new_checkpoint {
                last_checkpoint_at = Instant::now();
                // A replica that is receiving a snapshot needs the entries after it, or it would need
                // another snapshot.
                let sent = self.files.chunks_sent.load(Ordering::Relaxed);
                let is_transferring = std::mem::replace(&mut chunks_sent, sent) != sent
                    && self.log.stored_bytes()
                        < MAX_TRANSFER_LOG_SEGMENTS * u64::from(self.segment_bytes);
                // The entries since the previous checkpoint are kept for followers that lag.
                if let Some(previous) = std::mem::replace(&mut last_checkpoint, snapshot)
                    && !is_transferring
                    && !self.files.is_being_backed_up()
                {
                    let purged = self.raft.trigger().purge_log(previous.index).await;
                    purged.map_err(io::Error::other)?;
                }
            }
            let max_bytes = u64::from(self.segment_bytes);
            let is_due = self.files.bytes_since_checkpoint() >= max_bytes
                || last_checkpoint_at.elapsed() >= CHECKPOINT_INTERVAL;
            if is_due && applied > snapshot {
                let triggered = self.raft.trigger().snapshot().await;
                triggered.map_err(io::Error::other)?;
            }
            let files = Arc::clone(&self.files);
            let space = blocking(move || {
                if is_new_checkpoint {
                    files.delete_obsolete()?;
                }
                files.ensure_open()?;
                files.usable_space()
            });
            let available = space.await?.available_bytes;
            self.available_bytes.store(available, Ordering::Relaxed);
        }
    }

    /// Stops the Raft core, and waits until nothing writes to the files any more.
    pub(crate) async fn stop(&self) {
        self.failed.cancel();
        // An error only repeats why the core has already stopped.
        drop(self.raft.shutdown().await);
        let files = Arc::clone(&self.files);
        drop(tokio::task::spawn_blocking(move || files.close()).await);
    }
}

pub(crate) fn replica_nodes(members: &[GroupMember]) -> BTreeMap<u64, ReplicaNode> {
    let entry = |member: &GroupMember| (member.replica, ReplicaNode { node: member.node });
    members.iter().map(entry).collect()
}

/// openraft 0.9 uses the heartbeat interval as the timeout for appending entries, and has no
/// pre-vote. So its timers are off, [`election`](crate::election) triggers heartbeats and
/// elections, and the intervals here are only timeouts.
fn openraft_config() -> openraft::Config {
    let voter_lease_ms = VOTER_LEASE.as_millis() as u64;
    openraft::Config {
        cluster_name: "hermod-buffer".into(),
        enable_tick: false,
        heartbeat_interval: APPEND_TIMEOUT.as_millis() as u64,
        election_timeout_min: voter_lease_ms,
        election_timeout_max: voter_lease_ms + 1,
        // Checkpoints and purges are triggered by `Replica::maintain`.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX / 2,
        ..openraft::Config::default()
    }
}

/// Checks that the log continues where the checkpoint ends.
async fn align_with_checkpoint(
    log: &mut GroupRaftLog,
    checkpointed: Option<GroupLogId>,
) -> io::Result<()> {
    if next_index(log.purged()?) > next_index(checkpointed) {
        let reason = "its checkpoint is missing or older than its Raft log";
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    match checkpointed {
        // The replica stopped between installing a snapshot and purging the log.
        Some(id) if log.last_log_id().await? < checkpointed => {
            log.purge(id).await.map_err(io::Error::other)
        }
        _ => Ok(()),
    }
}

/// Appends a membership of one in a new term. Every entry in the local log then commits, including
/// those that were acknowledged but not yet applied here.
pub(crate) async fn force_sole_voter(mut log: GroupRaftLog, local: GroupMember) -> io::Result<()> {
    let vote = log.read_vote().await.map_err(io::Error::other)?;
    let term = vote.map_or(0, |vote| vote.leader_id.term) + RECOVERY_TERM_STEP;
    let saved = log.save_vote(&GroupVote::new(term, local.replica)).await;
    saved.map_err(io::Error::other)?;
    let index = next_index(log.last_log_id().await?);
    let log_id = GroupLogId::new(CommittedLeaderId::new(term, local.replica), index);
    append_membership(&log, log_id, &[local]).await
}

async fn append_membership(
    log: &GroupRaftLog,
    log_id: GroupLogId,
    voters: &[GroupMember],
) -> io::Result<()> {
    let entry = GroupEntry {
        log_id,
        payload: EntryPayload::Membership(GroupMembership::from(replica_nodes(voters))),
    };
    let ticket = log.append_entries(vec![entry]).await?;
    ticket.await.map(drop).map_err(io::Error::other)
}
