//! Builds a new host directory from stopped replicas or backups, when the rest of their groups is
//! gone for good.
//!
//! Each group continues under a new ID, with the new replica as its only voter. So a former member
//! that returns, whose log may have diverged, is never mistaken for a follower.
//!
//! Everything here blocks on disk I/O, and only reads the original directories.

use std::{
    fs, io,
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::Arc,
};

use hermod_wal::{Log, LogOpenError, LogOptions, Seq, StreamDumpItem, disk::NativeDisk};
use openraft::storage::RaftLogStorage as _;

use super::{RAFT_LOG_DIRECTORY, group_directory, open_raft_wal};
use crate::{
    codec,
    error::ReplicationError,
    files::ReplicaFiles,
    raft_log::{GroupRaftLog, STREAM_SUFFIX},
    replica::force_sole_voter,
    type_config::{GroupEntry, GroupId, GroupLogId, GroupMember, GroupVote},
};

/// A replica in the directory of a stopped host, or in a backup.
pub struct StoredReplica {
    group: GroupId,
    host_dir: PathBuf,
    files: ReplicaFiles,
    last_log: GroupLogId,
}

impl StoredReplica {
    /// Finds the replica of a group in a host's directory. Returns `None` unless that host was a
    /// voter, because any other replica is incomplete or outdated.
    ///
    /// # Errors
    /// Fails if the replica cannot be read or is damaged (I6).
    pub fn find(host_dir: &Path, group: GroupId) -> Result<Option<Self>, ReplicationError> {
        Self::read(host_dir, group).map_err(|error| ReplicationError::Io {
            path: host_dir.to_owned(),
            error,
        })
    }

    fn read(host_dir: &Path, group: GroupId) -> io::Result<Option<Self>> {
        let entries = match fs::read_dir(host_dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            entries => entries?,
        };
        let (prefix, mut best) = (format!("group-{group}-"), None);
        for entry in entries {
            let entry = entry?;
            let name = entry.file_name();
            let replica = name.to_str().and_then(|name| name.strip_prefix(&prefix));
            let Some(replica) = replica.and_then(|id| u64::from_str_radix(id, 16).ok()) else {
                continue;
            };
            let files = ReplicaFiles::open(Arc::new(NativeDisk), entry.path())?;
            let mut state = files.state();
            for_each_entry(host_dir, group, state.applied, |entry| {
                drop(state.apply(entry));
                Ok(())
            })?;
            let voters = state.membership.membership().get_joint_config().last();
            let is_voter = voters.is_some_and(|voters| voters.contains(&replica));
            let is_better = state.applied > best.as_ref().map(|best: &Self| best.last_log);
            if let Some(last_log) = state.applied.filter(|_| is_voter && is_better) {
                best = Some(Self {
                    group,
                    host_dir: host_dir.to_owned(),
                    files,
                    last_log,
                });
            }
        }
        Ok(best)
    }

    /// Returns the replica that would win an election among these replicas of one group.
    pub fn most_recent(replicas: Vec<Self>) -> Option<Self> {
        replicas.into_iter().max_by_key(|replica| replica.last_log)
    }
}

/// Visits the entries of a group's Raft log that follow `applied`.
fn for_each_entry(
    host_dir: &Path,
    group: GroupId,
    mut applied: Option<GroupLogId>,
    mut visit: impl FnMut(GroupEntry) -> io::Result<()>,
) -> io::Result<()> {
    let mut next = applied.map_or(0, |applied| applied.index + 1);
    let first = Seq(next);
    let mut visit_item = |item: StreamDumpItem| -> io::Result<ControlFlow<()>> {
        let entry: GroupEntry = match item {
            StreamDumpItem::Record(record) if record.seq.0 == next => {
                codec::decode(&record.payload)?
            }
            StreamDumpItem::Record(_) | StreamDumpItem::Lost { .. } => {
                let reason = format!("entry {next} of the Raft log is missing or corrupt");
                return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
            }
        };
        // A deposed leader's entries, which a snapshot has superseded.
        if Some(entry.log_id) <= applied {
            return Ok(ControlFlow::Break(()));
        }
        (applied, next) = (Some(entry.log_id), next + 1);
        visit(entry).map(ControlFlow::Continue)
    };
    let mut result = Ok(());
    let (dir, stream) = (
        host_dir.join(RAFT_LOG_DIRECTORY),
        format!("{group}{STREAM_SUFFIX}"),
    );
    let dumped = hermod_wal::dump(dir, &stream, first, |item| {
        visit_item(item).unwrap_or_else(|error| {
            result = Err(error);
            ControlFlow::Break(())
        })
    });
    match dumped {
        Ok(()) | Err(LogOpenError::UnknownStream { .. }) => result,
        Err(error) => Err(io::Error::other(error)),
    }
}

/// A host directory under construction.
pub struct ReplicaHostBuilder {
    dir: PathBuf,
    wal: Log,
    member: GroupMember,
}

impl ReplicaHostBuilder {
    /// Creates the directory for the node with this ID.
    pub fn create(dir: &Path, node: u64) -> Result<Self, ReplicationError> {
        let create = || {
            fs::create_dir(dir)?;
            let segment_bytes = LogOptions::new(dir).segment_bytes;
            let (wal, replica) = open_raft_wal(Arc::new(NativeDisk), dir, segment_bytes)?;
            Ok((wal.get()?, replica))
        };
        let (wal, replica) = create().map_err(|error| ReplicationError::Io {
            path: dir.to_owned(),
            error,
        })?;
        Ok(Self {
            dir: dir.to_owned(),
            wal,
            member: GroupMember { replica, node },
        })
    }

    /// Returns the new host's identity, which is the founder of all its groups.
    pub fn member(&self) -> GroupMember {
        self.member
    }

    /// Founds a group with the contents of a replica, and returns its ID. Every entry in that
    /// replica's log is applied, because it may have been acknowledged (I1).
    pub async fn add_group(&self, source: &StoredReplica) -> Result<GroupId, ReplicationError> {
        let id = GroupId(rand::random());
        let dir = self.dir.join(group_directory(id, self.member.replica));
        let founded = self.found_group(id, dir.clone(), source).await;
        founded.map_err(|error| ReplicationError::Io { path: dir, error })?;
        Ok(id)
    }

    async fn found_group(
        &self,
        id: GroupId,
        dir: PathBuf,
        source: &StoredReplica,
    ) -> io::Result<()> {
        source.files.copy_to(&dir)?;
        let files = ReplicaFiles::open(Arc::new(NativeDisk), dir)?;
        let applied = files.state().applied;
        for_each_entry(&source.host_dir, source.group, applied, |entry| {
            files.apply(vec![entry]).map(drop)
        })?;
        let state = files.state();
        if state.applied != Some(source.last_log) {
            return Err(io::Error::other(
                "the original changed while it was being copied. Stop its node",
            ));
        }
        files.write_checkpoint(&state)?;
        let mut log = GroupRaftLog::open(self.wal.clone(), id)?;
        let vote = GroupVote::new(source.last_log.leader_id.term, self.member.replica);
        log.save_vote(&vote).await?;
        log.purge(source.last_log).await?;
        force_sole_voter(log, self.member).await
    }

    /// Closes the directory, which is then durable.
    pub fn finish(self) -> Result<(), ReplicationError> {
        let closed = self.wal.close().map_err(io::Error::other);
        let synced = closed.and_then(|()| fs::File::open(&self.dir)?.sync_all());
        synced.map_err(|error| ReplicationError::Io {
            path: self.dir,
            error,
        })
    }
}
