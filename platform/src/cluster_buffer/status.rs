//! What this node knows about the buffer groups from its own replicas.

use std::{collections::BTreeMap, fs, path::Path};

use futures_util::future::join_all;
use hermod_api::platform::{BufferGroupState, BufferGroupStatus, BufferReplicaStatus};
use hermod_replication::{GroupStatus, RepairStats};
use hermod_storage::{ObjectKey, ObjectKind, ReadConsistency, registry::RegistryError};

use super::{ClusterBuffer, Topology, group_of, placement, records};
use crate::base::node_id::hex;

/// A replica that is at most this many entries behind counts as in sync.
const IN_SYNC_LAG_MAX: u64 = 1_000;

impl ClusterBuffer {
    /// Returns the workflows that have data in each group, sorted by ID.
    pub(crate) async fn workflows_by_group(
        &self,
    ) -> Result<BTreeMap<usize, Vec<String>>, RegistryError> {
        let placed = placement::records(&self.registry).await?;
        let mut placed: Vec<_> = placed.into_keys().collect();
        placed.sort_unstable();
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for workflow in placed {
            let key = ObjectKey::new(ObjectKind::Workflow, workflow.as_str());
            let store = self.registry.store();
            if store.get(&key, ReadConsistency::Local).await?.is_some() {
                let number = group_of(&workflow);
                groups.entry(number).or_default().push(workflow);
            }
        }
        Ok(groups)
    }

    /// Returns this node's view of every group, without its workflows. A group that this node has
    /// no working replica of has no `term`.
    pub(crate) async fn local_statuses(&self) -> Result<Vec<BufferGroupStatus>, RegistryError> {
        let numbers = records::groups(&self.registry).await?.into_keys();
        let numbers: Vec<_> = numbers.collect();
        if numbers.is_empty() {
            return Ok(Vec::new());
        }
        let topology = self.topology().await;
        let mut statuses = Vec::new();
        for number in numbers {
            statuses.push(self.local_status(number, &topology));
        }
        Ok(join_all(statuses).await)
    }

    async fn local_status(&self, number: usize, topology: &Topology) -> BufferGroupStatus {
        let mut status = BufferGroupStatus::default();
        status.group = number as u32;
        let Some(raft) = &self.raft else {
            return status;
        };
        let members = raft.status().members;
        let name_of = |node: u64| {
            let member = members.iter().find(|member| member.id == node);
            member.map_or_else(|| hex(node), |member| member.name.clone())
        };
        let (group, host_error) = {
            let state = self.state();
            (state.groups.get(&number).cloned(), state.host_error.clone())
        };
        let gathered = match group {
            Some(group) => (group.status().await).map_err(|error| Some(error.to_string())),
            None => Err(host_error),
        };
        let desired = topology.desired_replicas(number);
        match gathered {
            Ok(gathered) => {
                self.state().repairs.insert(number, gathered.repairs);
                // A replica that has been removed from the group may never learn of that.
                let mut replicas = gathered.replicas.iter();
                let is_member = replicas.any(|replica| {
                    replica.member.node == raft.id()
                        && (replica.is_leader || desired.contains(&replica.member))
                });
                if is_member {
                    describe(&mut status, &gathered, desired.len(), name_of);
                }
            }
            Err(None) => {}
            Err(error) => {
                let mut replica = BufferReplicaStatus::default();
                (replica.node, replica.error) = (name_of(raft.id()), error);
                status.replicas.push(replica);
            }
        }
        status
    }

    /// Stores the status of all groups, for callers that must not wait for other nodes.
    pub(crate) fn set_observed(&self, groups: Vec<BufferGroupStatus>) {
        self.state().observed = groups;
    }

    /// Returns the status of all groups at the latest check.
    pub(crate) fn observed(&self) -> Vec<BufferGroupStatus> {
        self.state().observed.clone()
    }

    /// Returns what each of this node's replicas had repaired at the latest check.
    pub(crate) fn repairs(&self) -> Vec<RepairStats> {
        self.state().repairs.values().copied().collect()
    }

    /// Returns the disk space that this node's replicas use.
    pub(crate) async fn disk_bytes(&self) -> u64 {
        let dir = self.dir.clone();
        let measured = tokio::task::spawn_blocking(move || directory_bytes(&dir));
        measured.await.unwrap_or_default()
    }
}

fn describe(
    status: &mut BufferGroupStatus,
    gathered: &GroupStatus,
    desired_replicas: usize,
    name_of: impl Fn(u64) -> String,
) {
    // A full replica responds between its restarts, but cannot stand in for another. If all are
    // full, the group is backpressured rather than degraded (I8).
    let has_space = gathered.replicas.iter().any(|replica| !replica.is_full);
    for gathered in &gathered.replicas {
        let mut replica = BufferReplicaStatus::default();
        replica.node = name_of(gathered.member.node);
        (replica.voter, replica.leader) = (gathered.is_voter, gathered.is_leader);
        replica.lag = gathered.lag;
        replica.error = (gathered.is_full && has_space).then(|| "out of disk space".to_owned());
        status.replicas.push(replica);
    }
    status.replicas.sort_by(|a, b| a.node.cmp(&b.node));
    let leader = status.replicas.iter().find(|replica| replica.leader);
    status.leader = leader.map(|leader| leader.node.clone());
    (status.term, status.quorum) = (Some(gathered.term), gathered.has_quorum);
    let voters = || status.replicas.iter().filter(|replica| replica.voter);
    let in_sync = voters()
        .filter(|replica| replica.error.is_none())
        .filter(|replica| replica.lag.is_some_and(|lag| lag <= IN_SYNC_LAG_MAX));
    status.state = if !status.quorum {
        BufferGroupState::NoQuorum
    } else if status.leader.is_none() {
        BufferGroupState::NoLeader
    } else if in_sync.count() < desired_replicas.max(voters().count()) {
        BufferGroupState::UnderReplicated
    } else {
        BufferGroupState::Healthy
    };
}

/// Adds up the file sizes below a directory, skipping files that are deleted meanwhile.
fn directory_bytes(dir: &Path) -> u64 {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let sizes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => directory_bytes(&entry.path()),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    });
    sizes.sum()
}
