//! Decides which nodes should host and lead each buffer group.

use std::{collections::BTreeMap, time::Duration};

use hermod_replication::GroupMember;
use hermod_storage::registry::RegistryError;

use super::{ClusterBuffer, records};
use crate::base::{fitness::NodeFitness, node_id::hex, worker_record};

/// The number of replicas of a group, if the cluster has enough nodes.
const REPLICATION_FACTOR: usize = 3;

/// A node that has been unreachable for this long is given no new replica.
const DOWN_AFTER: Duration = Duration::from_secs(2);

/// A node that has been unreachable for this long loses its replicas to spare nodes. Moving a
/// replica copies its backlog, which a restart should not cause.
const EVACUATE_AFTER: Duration = Duration::from_mins(1);

/// The nodes that can host replicas, at one point in time.
#[derive(Default)]
pub(crate) struct Topology {
    /// The voters that run a worker, ordered by name.
    hosts: Vec<ReplicaHostNode>,
    /// The replica ID of every member of the cluster that has one, by node ID.
    replicas: BTreeMap<u64, u64>,
    /// The IDs of all members of the cluster.
    members: Vec<u64>,
    /// The current voters of the groups in which this node votes, by group number.
    group_voters: BTreeMap<usize, Vec<GroupMember>>,
}

struct ReplicaHostNode {
    member: GroupMember,
    is_draining: bool,
    /// Whether its worker is alive and not draining.
    accepts_workflows: bool,
    /// What it has told this node directly; the default for this node itself.
    fitness: NodeFitness,
    /// Zero while this node has a route to it.
    unreachable_for: Duration,
}

impl Topology {
    pub(crate) async fn read(buffer: &ClusterBuffer) -> Result<Self, RegistryError> {
        let Some(raft) = &buffer.raft else {
            return Ok(Self::default());
        };
        let replicas = records::replicas(&buffer.registry).await?;
        let workers = buffer.registry.workers().await?;
        let now_ms = buffer.registry.store().now_ms();
        let reports = buffer.fitness.peers();
        let members = raft.status().members;
        let voters = members.iter().filter(|member| member.voter);
        let hosts = voters.filter_map(|voter| {
            let node = hex(voter.id);
            let on_node = workers.iter().map(|(_, worker)| worker);
            let on_node = on_node.filter(|worker| worker.node.as_ref() == Some(&node));
            let worker = on_node.max_by_key(|worker| worker.seen_ms);
            let fitness = reports.get(&voter.id).copied().unwrap_or_default();
            Some(ReplicaHostNode {
                fitness,
                member: GroupMember {
                    replica: *replicas.get(&voter.id)?,
                    node: voter.id,
                },
                unreachable_for: buffer.links.unreachable_for(voter.id).unwrap_or_default(),
                is_draining: worker.is_some_and(|worker| worker.draining),
                accepts_workflows: worker.is_some_and(|worker| {
                    // On a node whose copy of the store lags, every heartbeat looks overdue.
                    let is_vouched_for =
                        fitness.runs_workflows && worker.seen_ms.is_some() && !worker.draining;
                    is_vouched_for || worker_record::is_live(worker, now_ms, buffer.lease_ttl)
                }),
            })
        });

        let groups = buffer.state().groups.clone();
        let group_voters = groups
            .into_iter()
            .map(|(number, group)| (number, group.voters()))
            .filter(|(_, voters)| voters.iter().any(|voter| voter.node == raft.id()));
        Ok(Self {
            group_voters: group_voters.collect(),
            hosts: hosts.collect(),
            members: members.iter().map(|member| member.id).collect(),
            replicas,
        })
    }

    /// Returns whether any node can host replicas.
    pub(crate) fn has_hosts(&self) -> bool {
        !self.hosts.is_empty()
    }

    /// Returns the replicas of all nodes that can host one.
    pub(super) fn all_hosts(&self) -> Vec<GroupMember> {
        self.hosts.iter().map(|host| host.member).collect()
    }

    /// Returns the hosts with the lowest penalty, in a group's order of preference. Each group starts
    /// at another node.
    fn select<P: Ord>(
        &self,
        group: usize,
        penalty: impl Fn(&ReplicaHostNode) -> P,
    ) -> Vec<&ReplicaHostNode> {
        let ranked = self.hosts.iter().cycle().skip(group).take(self.hosts.len());
        let mut selected: Vec<_> = ranked.enumerate().collect();
        selected.sort_by_key(|(_, host)| penalty(host));
        selected.truncate(REPLICATION_FACTOR);
        selected.sort_by_key(|(rank, _)| *rank);
        selected.into_iter().map(|(_, host)| host).collect()
    }

    /// Returns the hosts that a group should be on. One that is down is chosen only if it has a
    /// replica and may be restarting, or if there is no other.
    fn desired_hosts(&self, group: usize) -> impl Iterator<Item = &ReplicaHostNode> {
        let voters = self.group_voters.get(&group);
        self.select(group, |host| {
            let has_replica = voters.is_none_or(|voters| voters.contains(&host.member));
            let patience = if has_replica {
                EVACUATE_AFTER
            } else {
                DOWN_AFTER
            };
            let is_down = host.unreachable_for >= patience;
            (is_down, is_down && !has_replica)
        })
        .into_iter()
    }

    /// Returns the replicas that a new group should start with, with its preferred leader first.
    pub(super) fn founders(&self, group: usize) -> Vec<GroupMember> {
        let hosts = self.select(group, |host| host.unreachable_for);
        hosts.iter().map(|host| host.member).collect()
    }

    /// Returns the replicas that a group should have, with its preferred leader first.
    pub(super) fn desired_replicas(&self, group: usize) -> Vec<GroupMember> {
        self.desired_hosts(group).map(|host| host.member).collect()
    }

    /// Returns whether a replica's worker should run a group's workflows.
    pub(super) fn may_lead(&self, group: usize, member: GroupMember) -> bool {
        self.desired_hosts(group)
            .any(|host| host.member == member && !host.is_draining)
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
        self.desired_hosts(group)
            .filter(|host| host.accepts_workflows && candidates.contains(&host.member))
            .min_by_key(|host| (host.fitness.is_straggler, host.fitness.slow_sync_ms()))
            .map(|host| host.member)
    }

    /// Returns what another node has reported about itself.
    pub(super) fn fitness(&self, member: GroupMember) -> NodeFitness {
        self.hosts
            .iter()
            .find(|host| host.member == member)
            .map_or_default(|host| host.fitness)
    }

    /// Returns whether a replica might still respond. It cannot once its node has been removed from
    /// the cluster, or has lost its replica directory.
    pub(super) fn may_return(&self, member: GroupMember) -> bool {
        self.members.contains(&member.node)
            && (self.replicas.get(&member.node)).is_none_or(|replica| *replica == member.replica)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node: u64) -> GroupMember {
        GroupMember {
            replica: node,
            node,
        }
    }

    /// Creates hosts that have been unreachable for these many seconds, with the voters of group 0.
    fn topology(outages: &[u64], voters: [u64; 3]) -> Topology {
        let hosts = outages
            .iter()
            .zip(0..)
            .map(|(seconds, node)| ReplicaHostNode {
                member: member(node),
                is_draining: false,
                accepts_workflows: true,
                fitness: NodeFitness::default(),
                unreachable_for: Duration::from_secs(*seconds),
            });
        Topology {
            hosts: hosts.collect(),
            group_voters: [(0, voters.map(member).into())].into(),
            ..Topology::default()
        }
    }

    #[test]
    fn a_group_is_founded_on_reachable_nodes() {
        let founders = topology(&[0, 1, 1, 0, 0], [0, 1, 2]).founders(1);
        assert_eq!(founders, [3, 4, 0].map(member));
    }

    #[test]
    fn i14_a_straggler_is_the_last_choice_as_a_successor() {
        let mut topology = topology(&[0, 0, 0], [0, 1, 2]);
        topology.hosts[0].fitness.is_straggler = true;
        assert_eq!(
            topology.best_successor(0, &[0, 2].map(member)),
            Some(member(2))
        );
        assert_eq!(topology.best_successor(0, &[member(0)]), Some(member(0)));
    }

    #[test]
    fn replicas_outlast_a_restart_and_never_move_to_a_node_that_is_down() {
        for (outages, voters, desired) in [
            (&[0, 30, 0, 0, 0][..], [0, 1, 2], [0, 1, 2]),
            (&[0, 90, 0, 0, 0], [0, 1, 2], [0, 2, 3]),
            (&[0, 90, 0, 5, 0], [0, 1, 2], [0, 2, 4]),
            (&[0, 5, 0, 90], [0, 2, 3], [0, 2, 3]),
            (&[0, 0, 0, 0, 0], [0, 2, 3], [0, 1, 2]),
            (&[90, 0, 0], [0, 1, 2], [0, 1, 2]),
        ] {
            let replicas = topology(outages, voters).desired_replicas(0);
            assert_eq!(replicas, desired.map(member), "{outages:?}");
        }
    }
}
