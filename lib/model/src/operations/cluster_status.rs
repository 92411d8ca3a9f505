//! The status of a cluster as a whole: its metadata store, buffer groups and network links.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    BufferGroupState, BufferGroupStatus, ClusterOverview, NodeStatus, ReplicaConflict,
    SecretMismatch, UnreplicatedData,
};

/// The cluster as seen by one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Cluster")]
#[non_exhaustive]
pub struct ClusterStatus {
    /// The members. `survives` is the minimum over the metadata store and all buffer groups.
    #[serde(flatten)]
    pub overview: ClusterOverview,
    /// All members and workers, each with its state. Omitted by earlier releases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeStatus>,
    /// A description of the cluster's fault tolerance.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outlook: Option<String>,
    /// A suggestion for improving fault tolerance.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
    /// Whether too few voters are reachable to make changes. Omitted by earlier releases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quorum_lost: Option<bool>,
    /// Why the cluster tolerates fewer failures than the number of reachable voters suggests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limited_by: Option<String>,
    /// The pairs of running nodes that cannot reach each other directly.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut_links: Vec<[String; 2]>,
    /// The nodes whose cluster secret differs from that of the reporting node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secret_mismatches: Vec<SecretMismatch>,
    /// The workflows that acknowledge messages from only one disk, or have `unreplicated_data`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreplicated_workflows: Vec<String>,
    /// What would be lost with a single disk. For a node that is down, this is its last report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreplicated_data: Vec<UnreplicatedData>,
    /// For each node whose system clock is skewed, how many milliseconds it is ahead of the median.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clock_skew_ms: BTreeMap<String, i64>,
    /// For each node whose disk is slow, how many milliseconds a sync takes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub slow_sync_ms: BTreeMap<String, u64>,
    /// The memory budget of the reporting node, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_budget_bytes: Option<u64>,
    /// How much of it is in use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_used_bytes: Option<u64>,
    /// The conflicts that an administrator must resolve.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<ReplicaConflict>,
}

impl ClusterStatus {
    /// Combines the state of the metadata store with that of the buffer groups and the network.
    pub fn new(
        overview: ClusterOverview,
        groups: &[BufferGroupStatus],
        cut_links: Vec<[String; 2]>,
    ) -> Self {
        let mut status = Self {
            nodes: overview.members.iter().map(NodeStatus::from).collect(),
            unreplicated_data: Vec::new(),
            outlook: Some(overview.fault_tolerance()),
            advice: overview.advice(),
            quorum_lost: Some(overview.is_quorum_lost()),
            limited_by: None,
            memory_budget_bytes: None,
            memory_used_bytes: None,
            secret_mismatches: Vec::new(),
            unreplicated_workflows: Vec::new(),
            slow_sync_ms: BTreeMap::new(),
            clock_skew_ms: BTreeMap::new(),
            conflicts: Vec::new(),
            overview,
            cut_links,
        };

        let voters: Vec<String> = status
            .overview
            .members
            .iter()
            .filter(|member| member.voter)
            .map(|member| member.name.clone())
            .collect();
        status.limit_by_cut_links(status.overview.survives, voters);

        for group in groups {
            status.limit_by_group(group);
        }
        status
    }

    /// Lowers the number of tolerated failures, unless it is already as low. `reason` is a clause
    /// in lower case.
    pub fn limit(&mut self, failures: u32, reason: String) {
        if failures >= self.overview.survives {
            return;
        }
        self.overview.survives = failures;
        self.outlook = Some(match failures {
            0 => format!("No remaining fault tolerance: {reason}."),
            1 => format!("Tolerates 1 more failure: {reason}."),
            _ => format!("Tolerates {failures} more failures: {reason}."),
        });
        self.limited_by = Some(reason);
    }

    /// Records the nodes that have a different cluster secret. They are running and reachable, so
    /// this replaces the advice to recover the cluster or to check the network.
    pub fn set_secret_mismatches(&mut self, mismatches: Vec<SecretMismatch>) {
        if let Some(description) = SecretMismatch::describe(&mismatches) {
            self.advice = Some(format!("Nodes cannot connect: {description}."));
        }

        for node in mismatches.iter().flat_map(|mismatch| &mismatch.node) {
            self.cut_links.retain(|link| !link.contains(node));
        }
        self.secret_mismatches = mismatches;
    }

    fn limit_by_group(&mut self, group: &BufferGroupStatus) {
        // A group has three replicas at most, so it can spare none unless all are in sync.
        if group.state != BufferGroupState::Healthy {
            self.limit(0, group.to_string());
            return;
        }

        let voters: Vec<String> = group
            .replicas
            .iter()
            .filter(|replica| replica.voter)
            .map(|replica| replica.node.clone())
            .collect();
        let failures = (voters.len().saturating_sub(1) / 2) as u32;
        let replicas = match voters.len() {
            1 => "1 replica".to_owned(),
            count => format!("{count} replicas"),
        };
        self.limit(
            failures,
            format!("buffer group {} has {replicas}", group.group),
        );
        self.limit_by_cut_links(failures, voters);
    }

    /// Counts one end of each cut link among a Raft group's voters as failed, because the node that
    /// relays between them may be the next to fail.
    fn limit_by_cut_links(&mut self, mut failures: u32, mut voters: Vec<String>) {
        for [one, other] in self.cut_links.clone() {
            if voters.contains(&one) && voters.contains(&other) {
                voters.retain(|voter| *voter != one);
                failures = failures.saturating_sub(1);
                self.limit(
                    failures,
                    format!("the link between `{one}` and `{other}` is down"),
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the status of a cluster whose voters are all up, with groups on its first nodes.
    fn status(voters: u32, groups: &[(&str, u32)], cut: Option<[&str; 2]>) -> ClusterStatus {
        let nodes = |count: u32| -> Value {
            (1..=count)
                .map(|number| {
                    let name = format!("n{number}");
                    json!({
                        "name": name, "node": name, "id": "", "address": "", "role": "",
                        "voter": true, "leader": false, "lag": 0,
                    })
                })
                .collect()
        };
        let overview = json!({
            "node": "n1", "writable": true, "survives": (voters - 1) / 2, "members": nodes(voters),
        });
        let groups: Vec<BufferGroupStatus> = groups
            .iter()
            .map(|(state, replicas)| {
                json!({"group": 4, "state": state, "quorum": true, "replicas": nodes(*replicas)})
            })
            .map(|group| serde_json::from_value(group).unwrap())
            .collect();
        let cut_links = Vec::from_iter(cut.map(|link| link.map(str::to_owned)));
        ClusterStatus::new(
            serde_json::from_value(overview).unwrap(),
            &groups,
            cut_links,
        )
    }

    #[test]
    fn fault_tolerance_is_the_minimum_over_the_store_the_groups_and_the_links() {
        let healthy = ("healthy", 3);
        let degraded = ("under_replicated", 3);
        for (status, failures, outlook) in [
            (status(3, &[healthy], None), 1, "among 3 voters"),
            (status(5, &[], None), 2, "among 5 voters"),
            (status(5, &[healthy], None), 1, "group 4 has 3 replicas"),
            (status(3, &[("healthy", 2)], None), 0, "has 2 replicas"),
            (status(3, &[healthy, degraded], None), 0, "under-replicated"),
            (status(5, &[("no_quorum", 3)], None), 0, "has no quorum"),
            (status(3, &[], Some(["n1", "n3"])), 0, "`n1` and `n3`"),
            (status(3, &[], Some(["n1", "w1"])), 1, "among 3 voters"),
            (status(5, &[healthy], Some(["n1", "n5"])), 1, "link"),
            (status(5, &[healthy], Some(["n1", "n2"])), 0, "link"),
        ] {
            assert_eq!(status.overview.survives, failures, "{status:?}");
            assert!(status.outlook.unwrap().contains(outlook), "{outlook}");
        }
    }
}
