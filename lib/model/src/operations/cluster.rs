//! This node, cluster membership and on-disk backlogs.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster as seen by one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Cluster")]
pub struct ClusterOverview {
    /// The reporting node.
    pub node: String,
    /// The leader's name, if one is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The current Raft term, if the store uses Raft.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// Whether a write would currently be accepted.
    pub writable: bool,
    /// Number of additional node failures that the cluster can tolerate.
    pub survives: u32,
    /// The cluster's members.
    pub members: Vec<ClusterMemberInfo>,
}

impl ClusterOverview {
    /// A voter that has been silent for this long does not count toward the quorum.
    pub const HEARD_MAX: Duration = Duration::from_millis(1_500);

    /// Returns whether a majority of the voters has responded recently.
    pub fn has_responsive_quorum(&self) -> bool {
        self.reachable_voters() > self.voters() / 2
    }

    /// Returns whether the store is a Raft group that rejects writes because too few voters are
    /// reachable.
    pub fn is_quorum_lost(&self) -> bool {
        self.term.is_some() && !self.writable && !self.has_responsive_quorum()
    }

    /// Describes the cluster's fault tolerance, or its loss of quorum.
    pub fn fault_tolerance(&self) -> String {
        if self.is_quorum_lost() {
            let cause = match self.voters() {
                0 => "this node has not joined a cluster yet".to_owned(),
                voters => format!(
                    "this node can reach {} of {voters} voters, but {} are required",
                    self.reachable_voters(),
                    voters / 2 + 1
                ),
            };
            return format!(
                "Quorum lost: {cause}. No changes can be made, and workflows will stop when \
                 their leases expire."
            );
        }
        match (self.voters(), self.survives) {
            (0, _) => "The nodes share a database, so fault tolerance depends on that database.".to_owned(),
            (1, _) => "No fault tolerance: there is only one voter, and no workflow runs while it is down.".to_owned(),
            (voters, 0) => format!(
                "No remaining fault tolerance: if another of the {voters} voters fails, all \
                 workflows stop and no changes can be made until it recovers."
            ),
            (voters, 1) => format!("Tolerates 1 more failure among {voters} voters."),
            (voters, failures) => format!("Tolerates {failures} more failures among {voters} voters."),
        }
    }

    /// Suggests how to improve fault tolerance, or keep it with fewer voters.
    pub fn advice(&self) -> Option<String> {
        if self.is_quorum_lost() && self.voters() == 0 {
            return Some(
                "Check that the nodes in `peers` or `join` are running and reachable.".to_owned(),
            );
        }
        if self.is_quorum_lost() {
            return Some(
                "Start the missing voters, or restore network connectivity to them. If they are \
                 permanently lost, stop this node and run `hermod cluster recover`."
                    .to_owned(),
            );
        }
        let voters = self.voters();
        if voters == 0 || !voters.is_multiple_of(2) {
            return None;
        }
        let learner = self.members.iter().find(|member| !member.voter);
        let suggestion = learner.map_or_else(
            || "add a node".to_owned(),
            |learner| {
                format!(
                    "promote a learner (`hermod cluster promote {}`)",
                    learner.name
                )
            },
        );
        Some(format!(
            "{voters} voters tolerate no more failures than {} would: {suggestion}, or remove a voter.",
            voters - 1
        ))
    }

    fn reachable_voters(&self) -> usize {
        let is_recent = |elapsed_ms: u64| Duration::from_millis(elapsed_ms) < Self::HEARD_MAX;
        let is_reachable = |member: &&ClusterMemberInfo| {
            member.voter && member.heard_ms_ago.is_some_and(is_recent)
        };
        self.members.iter().filter(is_reachable).count()
    }

    fn voters(&self) -> usize {
        self.members.iter().filter(|member| member.voter).count()
    }
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Member")]
pub struct ClusterMemberInfo {
    /// Node name.
    pub name: String,
    /// Node ID, as 16 hexadecimal digits.
    pub id: String,
    /// The address at which other nodes reach this member.
    pub address: String,
    /// `leader`, `follower`, `learner`, `candidate` or `client`.
    pub role: String,
    /// Whether the member is a voter.
    pub voter: bool,
    /// Time since the last contact, in milliseconds. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ms_ago: Option<u64>,
    /// The member's Hermod version. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The disk that holds the member's write-ahead log. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskSpace>,
}

/// Disk capacity, as last reported by the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DiskSpace {
    /// Size of the file system, in bytes.
    pub total_bytes: u64,
    /// Space available to Hermod, in bytes.
    pub free_bytes: u64,
}

/// The on-disk backlog of a `durable` stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Backlog")]
pub struct StreamBacklog {
    /// The workflow that the stream belongs to.
    pub workflow: String,
    /// Stream name.
    pub stream: String,
    /// The node whose disk holds the stream.
    pub node: String,
    /// Last reported number of messages. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    /// Time of that report, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_ms: Option<u64>,
    /// Whether the backlog is orphaned because its node is down or has been fenced.
    pub stranded: bool,
    /// Whether the backlog was declared lost.
    pub barred: bool,
}

/// Information about this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeInfo {
    /// The node's name in the cluster.
    pub name: String,
    /// Hermod version.
    pub version: String,
    /// `api`, `standalone` or `worker`.
    pub mode: String,
    /// Whether the node runs workflows.
    pub runs_workflows: bool,
}

/// Information about this node, and the edition for new workflows.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "NodeInfo")]
pub struct VersionResponse {
    /// This node.
    #[serde(flatten)]
    pub node: NodeInfo,
    /// The latest edition that all members of the cluster know.
    pub edition: u8,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(voters: usize, learners: usize, survives: u32) -> ClusterOverview {
        let member = |index: usize| ClusterMemberInfo {
            name: format!("n{index}"),
            id: format!("{index:016x}"),
            address: String::new(),
            role: String::new(),
            voter: index < voters,
            heard_ms_ago: None,
            version: None,
            disk: None,
        };
        ClusterOverview {
            node: "n0".to_owned(),
            leader: None,
            term: None,
            writable: true,
            survives,
            members: (0..voters + learners).map(member).collect(),
        }
    }

    #[test]
    fn distinguishes_lost_quorum_from_election() {
        let mut cluster = cluster(3, 1, 0);
        (cluster.term, cluster.writable) = (Some(2), false);
        for (member, elapsed_ms) in cluster.members.iter_mut().zip([0, 9_000, 9_000, 0]) {
            member.heard_ms_ago = Some(elapsed_ms);
        }
        let description = cluster.outlook();
        assert!(
            description.starts_with("Quorum lost: this node can reach 1 of 3 voters"),
            "{description}"
        );
        assert!(cluster.advice().unwrap().contains("hermod cluster recover"));
        cluster.members[1].heard_ms_ago = Some(0);
        assert!(!cluster.is_quorum_lost());
    }

    #[test]
    fn reports_fault_tolerance_and_advises_against_even_voter_count() {
        for (voters, survives, expected, has_advice) in [
            (0, 0, "depends on that database", false),
            (1, 0, "No fault tolerance", false),
            (2, 0, "No remaining fault tolerance", true),
            (3, 1, "Tolerates 1 more failure among 3 voters.", false),
            (4, 1, "Tolerates 1 more failure among 4 voters.", true),
            (5, 2, "Tolerates 2 more failures among 5 voters.", false),
        ] {
            let cluster = cluster(voters, 0, survives);
            assert!(
                cluster.outlook().contains(expected),
                "{}",
                cluster.outlook()
            );
            assert_eq!(cluster.advice().is_some(), has_advice, "{voters}");
        }
        let advice = cluster(2, 1, 0).advice().unwrap();
        assert!(advice.contains("hermod cluster promote n2"), "{advice}");
    }
}
