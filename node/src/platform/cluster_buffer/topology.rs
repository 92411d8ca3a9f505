//! Decides which nodes should host and lead each buffer group.

use std::collections::BTreeMap;

use hermod_replication::GroupMember;
use hermod_storage::registry::RegistryError;

use super::{ClusterBuffer, records};
use crate::platform::base::{node_id::hex, worker_record};

/// The number of replicas of a group, if the cluster has enough nodes.
const REPLICATION_FACTOR: usize = 3;

/// The nodes that can host replicas, at one point in time.
#[derive(Default)]
pub(crate) struct Topology {
    /// The voters that run a worker, ordered by name.
    hosts: Vec<ReplicaHostNode>,
    /// The replica ID of every member of the cluster that has one, by node ID.
    replicas: BTreeMap<u64, u64>,
    /// The IDs of all members of the cluster.
    members: Vec<u64>,
}

struct ReplicaHostNode {
    member: GroupMember,
    is_draining: bool,
    /// Whether its worker is alive and not draining.
    accepts_workflows: bool,
}

impl Topology {
    pub(super) async fn read(buffer: &ClusterBuffer) -> Result<Self, RegistryError> {
        let Some(raft) = &buffer.raft else {
            return Ok(Self::default());
        };
        let replicas = records::replicas(&buffer.registry).await?;
        let workers = buffer.registry.workers().await?;
        let now_ms = buffer.registry.store().now_ms();
        let members = raft.status().members;
        let voters = members.iter().filter(|member| member.voter);
        let hosts = voters.filter_map(|voter| {
            let node = hex(voter.id);
            let on_node = workers.iter().map(|(_, worker)| worker);
            let on_node = on_node.filter(|worker| worker.node.as_ref() == Some(&node));
            let worker = on_node.max_by_key(|worker| worker.seen_ms);
            Some(ReplicaHostNode {
                member: GroupMember {
                    replica: *replicas.get(&voter.id)?,
                    node: voter.id,
                },
                is_draining: worker.is_some_and(|worker| worker.draining),
                accepts_workflows: worker
                    .is_some_and(|worker| worker_record::is_live(worker, now_ms, buffer.lease_ttl)),
            })
        });
        Ok(Self {
            hosts: hosts.collect(),
            members: members.iter().map(|member| member.id).collect(),
            replicas,
        })
    }

    /// Returns whether a group can survive the loss of a node.
    pub(crate) fn is_highly_available(&self) -> bool {
        self.hosts.len() >= REPLICATION_FACTOR
    }

    /// Returns the replicas of all nodes that can host one.
    pub(super) fn all_hosts(&self) -> Vec<GroupMember> {
        self.hosts.iter().map(|host| host.member).collect()
    }

    /// Returns the hosts in a group's order of preference. Each group starts at another node.
    fn ranked(&self, group: usize) -> impl Iterator<Item = &ReplicaHostNode> {
        let hosts = self.hosts.iter().cycle();
        hosts.skip(group).take(self.hosts.len())
    }

    /// Returns the replicas that a group should have, with its preferred leader first.
    pub(super) fn desired_replicas(&self, group: usize) -> Vec<GroupMember> {
        let hosts = self.ranked(group).take(REPLICATION_FACTOR);
        hosts.map(|host| host.member).collect()
    }

    /// Returns whether a replica's worker should run a group's workflows.
    pub(super) fn may_lead(&self, group: usize, member: GroupMember) -> bool {
        let mut hosts = self.ranked(group).take(REPLICATION_FACTOR);
        hosts.any(|host| host.member == member && !host.is_draining)
    }

    /// Returns whether a replica's worker is alive and not draining.
    pub(super) fn accepts_workflows(&self, member: GroupMember) -> bool {
        let mut hosts = self.hosts.iter();
        hosts.any(|host| host.member == member && host.accepts_workflows)
    }

    /// Returns the most preferred of the candidates that would run the group's workflows.
    pub(super) fn best_successor(
        &self,
        group: usize,
        candidates: &[GroupMember],
    ) -> Option<GroupMember> {
        let hosts = self.ranked(group).take(REPLICATION_FACTOR);
        let mut eligible = hosts
            .filter(|host| host.accepts_workflows)
            .map(|host| host.member);
        eligible.find(|member| candidates.contains(member))
    }

    /// Returns whether a replica might still respond. It cannot once its node has been removed from
    /// the cluster, or has lost its replica directory.
    pub(super) fn may_return(&self, member: GroupMember) -> bool {
        self.members.contains(&member.node)
            && (self.replicas.get(&member.node)).is_none_or(|replica| *replica == member.replica)
    }
}
