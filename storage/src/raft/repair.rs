//! Rebuilds a corrupt single-node member.
//!
//! The copy starts from the latest valid snapshot and includes every later change that can be read.
//! The original is not modified. A member of a multi-node cluster is rejected: the other members
//! have what it lacks, and it could vote without knowing the entries it has lost.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures_util::future::BoxFuture;
use hermod_wal::{LogOpenError, Seq, StreamDumpItem};
use openraft::{
    EntryPayload, RaftSnapshotBuilder,
    storage::{RaftLogStorage, RaftStateMachine},
};
use serde_json::json;

use super::{
    RaftError, RaftStore, codec,
    error::io_at,
    identity::{self, RaftIdentityFile, RaftIdentityRecord},
    log::{RaftLogStore, STREAM},
    state_machine::{self, MetadataStateMachine},
    type_config::{
        RaftLeaderId, RaftLogEntry, RaftLogId, RaftPeer, RaftProposal, RaftVote, next_index,
    },
};
use crate::{
    EncryptionError, IDENTITY, MetadataState, ObjectChange, ObjectKey, ObjectKind,
    ObjectPrecondition, Revision, StoreOperation, StoreTransaction,
};

/// The result of a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RaftRepairReport {
    /// Directory of the copy.
    pub dir: PathBuf,
    /// Number of log entries recovered after the snapshot.
    pub entries: u64,
    /// Half-open index ranges of the lost entries.
    pub lost: Vec<(u64, u64)>,
}

/// Why a member could not be repaired. The original is unchanged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RaftRepairError {
    /// The destination already exists.
    #[error("`{}` already exists", dir.display())]
    Exists {
        /// The destination.
        dir: PathBuf,
    },
    /// The node is, or may be, a member of a multi-node cluster.
    #[error("this node is a member of a cluster with {}", .others.join(", "))]
    NotAlone {
        /// Names of the other members, as far as they are known.
        others: Vec<String>,
    },
    /// The secrets cannot be encrypted.
    #[error(transparent)]
    Seal(#[from] EncryptionError),
    /// The original cannot be read, or the copy cannot be written.
    #[error(transparent)]
    Raft(#[from] RaftError),
}

impl RaftStore {
    /// Creates a repaired copy at `to` of the corrupt member at `from`, which must not be open.
    ///
    /// # Errors
    /// [`RaftRepairError::NotAlone`] if there are, or may be, other members. The node should rejoin
    /// them instead.
    ///
    /// # Durability
    /// The copy is durable on return. Until then, it is named `TO.partial`.
    pub async fn repair(from: &Path, to: &Path) -> Result<RaftRepairReport, RaftRepairError> {
        repair(from, to, OtherMembersPolicy::Reject).await
    }

    /// Like [`repair`](Self::repair), for a member whose peers are permanently lost. The copy is a
    /// single-node cluster.
    pub async fn repair_as_sole_member(
        from: &Path,
        to: &Path,
    ) -> Result<RaftRepairReport, RaftRepairError> {
        repair(from, to, OtherMembersPolicy::AssumeLost).await
    }

    /// Copies a cluster's only member to `to`, transforming its state with `edit`. The original
    /// must not be open.
    ///
    /// # Errors
    /// [`RaftRepairError::NotAlone`] if there are, or may be, other members.
    ///
    /// # Durability
    /// See [`repair`](Self::repair).
    pub async fn rewrite(
        from: &Path,
        to: &Path,
        edit: impl FnOnce(MetadataState) -> Result<MetadataState, EncryptionError>,
    ) -> Result<(), RaftRepairError> {
        create_atomically(to, async |partial| {
            let mut repair = RaftRepairSession::copy_from(from, partial)?;
            let (last, next) = repair.replay(from, OtherMembersPolicy::Reject)?.1;
            repair.machine.replace(edit(repair.machine.state())?);
            Ok(repair.finish(last, next).await?)
        })
        .await
    }

    /// Creates a single-member store at `to` with another store's contents. Other nodes can then
    /// join it. A node that used the other store keeps its ID.
    ///
    /// # Durability
    /// See [`repair`](Self::repair).
    pub async fn bootstrap(
        to: &Path,
        (name, node): (&str, Option<u64>),
        state: &MetadataState,
    ) -> Result<(), RaftRepairError> {
        create_atomically(to, async |partial| {
            let mut repair = RaftRepairSession::from_state(partial, name, node, state)?;
            let initial_log_id = RaftLogId::new(
                RaftLeaderId {
                    term: 0,
                    node_id: repair.identity.node,
                },
                0,
            );
            Ok(repair.finish(initial_log_id, 1).await?)
        })
        .await
    }

    /// Creates a new single-node cluster at `to` from the member at `from`, which must not be open.
    /// The other members are considered permanently lost and are rejected if they return. The store
    /// keeps its identity; see [`IDENTITY`].
    ///
    /// # Durability
    /// See [`repair`](Self::repair).
    pub fn recover<'a>(
        from: &'a Path,
        to: &'a Path,
    ) -> BoxFuture<'a, Result<RaftRepairReport, RaftRepairError>> {
        Box::pin(async move { repair(from, to, OtherMembersPolicy::NewCluster).await })
    }
}

/// How a repair treats other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OtherMembersPolicy {
    Reject,
    AssumeLost,
    /// The other members are lost, and are no longer part of the cluster if they return.
    NewCluster,
}

async fn repair(
    from: &Path,
    to: &Path,
    policy: OtherMembersPolicy,
) -> Result<RaftRepairReport, RaftRepairError> {
    let (entries, lost) = create_atomically(to, async |partial| {
        RaftRepairSession::copy_from(from, partial)?
            .run(from, policy)
            .await
    })
    .await?;
    let dir = to.to_owned();
    Ok(RaftRepairReport { dir, entries, lost })
}

/// Creates a directory atomically.
async fn create_atomically<T>(
    to: &Path,
    fill: impl AsyncFnOnce(&Path) -> Result<T, RaftRepairError>,
) -> Result<T, RaftRepairError> {
    let mut partial = to.as_os_str().to_owned();
    partial.push(".partial");
    let partial = PathBuf::from(partial);
    for dir in [to, &partial] {
        if dir.exists() {
            let dir = dir.to_owned();
            return Err(RaftRepairError::Exists { dir });
        }
    }
    let result = match fill(&partial).await {
        Ok(result) => result,
        Err(error) => {
            // The partial copy contains nothing that is not in the original.
            fs::remove_dir_all(&partial).map_err(io_at(&partial))?;
            return Err(error);
        }
    };
    fs::rename(&partial, to).map_err(io_at(to))?;
    let parent = to.parent().filter(|parent| !parent.as_os_str().is_empty());
    state_machine::sync_dir(parent.unwrap_or(Path::new("."))).map_err(io_at(to))?;
    Ok(result)
}

/// The number of recovered entries and the ranges of lost ones.
type RecoveredEntries = (u64, Vec<(u64, u64)>);

struct RaftRepairSession {
    dir: PathBuf,
    identity: RaftIdentityRecord,
    log: RaftLogStore,
    machine: MetadataStateMachine,
}

impl RaftRepairSession {
    /// Starts the copy with the node's identity, its snapshots and an empty log.
    fn copy_from(from: &Path, partial: &Path) -> Result<Self, RaftError> {
        let snapshots = partial.join("snapshots");
        fs::create_dir_all(&snapshots).map_err(io_at(&snapshots))?;
        copy(&from.join("identity"), &partial.join("identity"))?;
        let record = RaftIdentityFile::open(partial)?.record();
        if let Ok(files) = fs::read_dir(from.join("snapshots")) {
            for file in files {
                let file = file.map_err(io_at(from))?;
                copy(&file.path(), &snapshots.join(file.file_name()))?;
            }
        }
        let log = RaftLogStore::open(&partial.join("log"))?;
        let machine = MetadataStateMachine::open(&snapshots, &log, None)?;
        Ok(Self {
            dir: partial.to_owned(),
            identity: record,
            log,
            machine,
        })
    }

    /// Starts a new store with another store's contents.
    fn from_state(
        partial: &Path,
        name: &str,
        node: Option<u64>,
        state: &MetadataState,
    ) -> Result<Self, RaftError> {
        let snapshots = partial.join("snapshots");
        fs::create_dir_all(&snapshots).map_err(io_at(&snapshots))?;
        let identity = RaftIdentityFile::open(partial)?;
        if let Some(node) = node {
            identity.adopt_node_id(node)?;
        }
        let peer = RaftPeer {
            name: name.to_owned(),
            address: String::new(),
        };
        let founders = vec![(identity.record().node, peer)];
        identity.set_cluster(identity::cluster_id(&founders), founders)?;
        let log = RaftLogStore::open(&partial.join("log"))?;
        let machine = MetadataStateMachine::open(&snapshots, &log, None)?;
        machine.replace(state.clone());
        Ok(Self {
            dir: partial.to_owned(),
            identity: identity.record(),
            log,
            machine,
        })
    }

    /// Assigns a new cluster ID while preserving the store's identity.
    fn start_new_cluster(&self) -> Result<(), RaftError> {
        let mut state = self.machine.state();
        let document = json!({"store": format!("raft {:016x}", self.identity.cluster)}).to_string();
        // A store that was migrated here already has its identity set.
        let transaction = StoreTransaction::new().put(
            ObjectKey::new(ObjectKind::Setting, IDENTITY),
            ObjectPrecondition::Absent,
            document,
        );
        state.apply(0, &StoreOperation::Commit(transaction));
        self.machine.replace(state);
        let identity = RaftIdentityFile::open(&self.dir)?;
        identity.set_cluster(rand::random::<u64>().max(1), Vec::new())
    }

    /// Builds the copy. Returns the number of recovered entries and the ranges of lost ones.
    async fn run(
        mut self,
        from: &Path,
        policy: OtherMembersPolicy,
    ) -> Result<RecoveredEntries, RaftRepairError> {
        let (recovered, (last, next)) = self.replay(from, policy)?;
        self.finish(last, next).await?;
        Ok(recovered)
    }

    /// Replays all intact entries. Also returns the last log ID and the index after the end of the
    /// log.
    fn replay(
        &self,
        from: &Path,
        policy: OtherMembersPolicy,
    ) -> Result<(RecoveredEntries, (RaftLogId, u64)), RaftRepairError> {
        let mut last = self.machine.data().applied;
        let mut next = next_index(last.as_ref());
        let (intact, end) = read_entries(&from.join("log"), next)?;
        let (entries, mut gaps) = (intact.len() as u64, Vec::new());
        for mut entry in intact {
            let id = entry.log_id;
            if id.index > next {
                gaps.push((next, id.index));
            }
            if !gaps.is_empty() {
                self.relax_entry(&mut entry);
            }
            self.apply(&entry)?;
            (last, next) = (Some(id), id.index + 1);
        }
        if end > next {
            gaps.push((next, end));
        }
        let Some(last) = last else {
            let what = from.display().to_string();
            let reason = "no snapshot and no log entry can be read".to_owned();
            return Err(RaftError::Malformed { what, reason }.into());
        };
        self.check_others(policy, !gaps.is_empty())?;
        if policy == OtherMembersPolicy::NewCluster {
            self.start_new_cluster()?;
        }
        Ok(((entries, gaps), (last, next.max(end))))
    }

    /// Rejects a member of a multi-node cluster, and one that may have become such a member in the
    /// lost entries.
    fn check_others(
        &self,
        others: OtherMembersPolicy,
        has_gaps: bool,
    ) -> Result<(), RaftRepairError> {
        if others != OtherMembersPolicy::Reject {
            return Ok(());
        }
        let membership = self.machine.data().membership.clone();
        let nodes = membership.membership().nodes();
        let founders = self.identity.founders.iter().map(|(id, peer)| (id, peer));
        let recorded: BTreeMap<_, _> = founders.chain(nodes).collect();
        let has_address = recorded.values().any(|peer| !peer.address.is_empty());
        let mut others: Vec<_> = recorded
            .into_iter()
            .filter(|(id, _)| **id != self.identity.node)
            .map(|(_, peer)| format!("`{}`", peer.name))
            .collect();
        if others.is_empty() && has_gaps && (has_address || self.identity.founders.is_empty()) {
            others.push("possibly other nodes named in the lost entries".to_owned());
        }
        if others.is_empty() {
            Ok(())
        } else {
            Err(RaftRepairError::NotAlone { others })
        }
    }

    fn apply(&self, entry: &RaftLogEntry) -> Result<(), RaftError> {
        let applied = self.machine.apply_entry(entry);
        applied.map(drop).map_err(RaftError::core)
    }

    /// Adjusts an entry that follows a gap so that it has its original effect.
    ///
    /// Versions and epochs only increase. An expected value above the current one must come from a
    /// lost change. A lower one was rejected originally, and is rejected again.
    fn relax_entry(&self, entry: &mut RaftLogEntry) {
        let EntryPayload::Normal(RaftProposal { commands, .. }) = &mut entry.payload else {
            return;
        };
        let state = self.machine.state();
        let mut revision = state.revision();
        let commands = Arc::make_mut(commands).iter_mut();
        for operation in commands.flat_map(|command| &mut command.operations) {
            if let StoreOperation::Commit(transaction) = operation {
                revision = revision.max(relax_preconditions(&state, transaction));
            }
        }
        self.machine.raise_revision(revision);
    }

    /// Writes the recovered state as a snapshot with this node as the only member, and starts the
    /// log after it.
    async fn finish(&mut self, last: RaftLogId, next: u64) -> Result<(), RaftError> {
        let node = self.identity.node;
        let peer = self.peer();
        let term = last.leader_id.term + 1;
        let id = RaftLogId::new(
            RaftLeaderId {
                term,
                node_id: node,
            },
            next,
        );
        self.apply(&RaftLogEntry {
            log_id: id,
            payload: EntryPayload::Membership(BTreeMap::from([(node, peer)]).into()),
        })?;
        // The snapshot must exist before the log is purged, or neither would hold the state.
        let mut builder = self.machine.get_snapshot_builder().await;
        builder.build_snapshot().await.map_err(RaftError::core)?;
        let vote = self.log.save_vote(&RaftVote::new(term, node)).await;
        vote.map_err(RaftError::core)?;
        self.log.purge(id).await.map_err(RaftError::core)?;
        self.log.close();
        Ok(())
    }

    /// Returns this node's name and address.
    fn peer(&self) -> RaftPeer {
        let node = self.identity.node;
        let data = self.machine.data();
        let recorded = data.membership.membership().get_node(&node).cloned();
        let mut founders = self.identity.founders.iter();
        let founder = founders.find(|(id, _)| *id == node);
        recorded
            .or_else(|| founder.map(|(_, peer)| peer.clone()))
            .unwrap_or_default()
    }
}

/// Removes the preconditions that only a lost change could have satisfied. Returns the highest
/// version among them.
fn relax_preconditions(state: &MetadataState, transaction: &mut StoreTransaction) -> Revision {
    let mut highest = Revision(0);
    for change in &mut transaction.changes {
        let current = state.get(change.subject().0).map(|object| object.version);
        let (ObjectChange::Put { expect, .. }
        | ObjectChange::Delete { expect, .. }
        | ObjectChange::Check { expect, .. }) = change;
        match *expect {
            ObjectPrecondition::Version(version)
                if current.is_none_or(|current| current < version) =>
            {
                highest = highest.max(version);
                *expect = ObjectPrecondition::Any;
            }
            ObjectPrecondition::Present if current.is_none() => *expect = ObjectPrecondition::Any,
            _ => {}
        }
    }
    transaction.guards.retain(|guard| {
        let epoch = state.lease(&guard.lease).map(|lease| lease.epoch);
        epoch.is_some_and(|epoch| epoch >= guard.epoch)
    });
    highest
}

/// Reads the entries from an index on, and returns them with the end of the log. There are few of
/// them between two snapshots.
fn read_entries(log: &Path, from: u64) -> Result<(Vec<RaftLogEntry>, u64), RaftError> {
    let (mut records, mut end) = (Vec::new(), from);
    let dumped = hermod_wal::dump(log, STREAM, Seq(from), |dumped| {
        match dumped {
            StreamDumpItem::Lost { to, .. } => end = end.max(to.0),
            StreamDumpItem::Record(record) => {
                end = record.seq.0 + 1;
                records.push(record);
            }
        }
        ControlFlow::Continue(())
    });
    match dumped {
        // Every record that named the stream is lost.
        Ok(()) | Err(LogOpenError::UnknownStream { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    let entries = records.iter().map(|record| {
        codec::decode(&record.payload)
            .map_err(|error| RaftError::malformed(format!("entry {}", record.seq), error))
    });
    Ok((entries.collect::<Result<_, _>>()?, end))
}

fn copy(from: &Path, to: &Path) -> Result<(), RaftError> {
    fs::copy(from, to).map_err(io_at(from))?;
    let synced = File::open(to).and_then(|file| file.sync_all());
    synced.map_err(io_at(to))
}

#[cfg(test)]
mod tests;
