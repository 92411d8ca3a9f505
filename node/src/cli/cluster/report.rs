//! Prints the state of a cluster, as a node or a server has described it.

use std::collections::BTreeMap;

use hermod_api::platform::{BufferGroupState, BufferGroupStatus, BufferReplicaStatus};
use hermod_host::{client::parse_partial, console::output, error::CommandError};
use hermod_model::{
    control::RaftReport,
    operations::{ClusterStatus, NodeRemoval, NodeStatus},
};
use serde_json::{Value, json};

/// The parts of a response, each of which ignores the others' fields.
pub(super) struct ClusterReport {
    status: ClusterStatus,
    raft: RaftReport,
    removal: NodeRemoval,
}

impl ClusterReport {
    pub(super) fn parse(response: &Value) -> Result<Self, CommandError> {
        Ok(Self {
            status: parse_partial(response)?,
            raft: parse_partial(response)?,
            removal: parse_partial(response)?,
        })
    }

    /// Returns whether nothing needs an operator.
    pub(super) fn is_healthy(&self) -> bool {
        self.status.quorum_lost != Some(true)
            && self.raft.buffer_groups.iter().all(|group| group.quorum)
            && self.status.secret_mismatches.is_empty()
            && self.status.conflicts.is_empty()
            && self.raft.stalled_workflows.is_empty()
    }

    pub(super) fn print(&self) {
        let Self { status, raft, .. } = self;
        let nodes = self.nodes();
        output::table(
            ["NAME", "ID", "ADDRESS", "ROLE", "LAST SEEN", "STATE"],
            nodes.iter().map(row),
        );

        let node = &status.overview.node;
        if raft.cluster.is_empty() {
            output::line(format!("as seen by node `{node}`"));
        } else {
            output::line(format!(
                "cluster {}, term {}, applied {}, as seen by node `{node}`",
                raft.cluster,
                json!(status.overview.term),
                json!(raft.applied),
            ));
        }
        for line in status.outlook.iter().chain(&status.advice) {
            output::line(line);
        }

        print_warnings(status, &raft.stalled_workflows);
        print_buffer_groups(&raft.buffer_groups);
        for data in &self.removal.lost {
            output::line(format!("lost: {data}"));
        }
    }

    /// Releases before 0.6.0 list only the members.
    fn nodes(&self) -> Vec<NodeStatus> {
        if self.status.nodes.is_empty() {
            self.raft.members.iter().map(NodeStatus::from).collect()
        } else {
            self.status.nodes.clone()
        }
    }
}

fn row(node: &NodeStatus) -> [String; 6] {
    let unknown = || "–".to_owned();
    [
        node.name.clone(),
        node.id.clone().unwrap_or_else(unknown),
        node.address.clone(),
        node.role.clone(),
        node.heard_ms_ago
            .map_or_else(unknown, |silent| format!("{silent} ms ago")),
        node.state.to_string(),
    ]
}

fn print_buffer_groups(groups: &[BufferGroupStatus]) {
    if groups.is_empty() {
        return;
    }
    let rows = groups.iter().map(|group| {
        let state = match group.state {
            BufferGroupState::Healthy => "healthy",
            BufferGroupState::UnderReplicated => "under-replicated",
            BufferGroupState::NoLeader => "no leader",
            BufferGroupState::Conflict => "conflict",
            _ => "no quorum",
        };
        let replicas: Vec<_> = group.replicas.iter().map(describe_replica).collect();
        [
            group.group.to_string(),
            state.to_owned(),
            group.leader.clone().unwrap_or_else(|| "–".to_owned()),
            replicas.join(", "),
            output::truncate(&group.workflows.join(", "), 60),
        ]
    });
    output::line("");
    let headers = ["BUFFER GROUP", "STATE", "LEADER", "REPLICAS", "WORKFLOWS"];
    output::table(headers, rows);
    for group in groups {
        for BufferReplicaStatus { node, error, .. } in &group.replicas {
            if let Some(error) = error {
                output::line(format!("buffer group {} on `{node}`: {error}", group.group));
            }
        }
    }
}

fn describe_replica(replica: &BufferReplicaStatus) -> String {
    let node = &replica.node;
    match replica.lag {
        None => format!("{node} (down)"),
        Some(lag) if replica.voter => format!("{node} (lag {lag})"),
        Some(lag) => format!("{node} (learner, lag {lag})"),
    }
}

fn print_warnings(status: &ClusterStatus, stalled: &BTreeMap<String, String>) {
    for [one, other] in &status.cut_links {
        output::line(format!(
            "warning: `{one}` and `{other}` cannot reach each other directly. Check the network between them"
        ));
    }

    if let Some(used) = status.memory_used_bytes
        && let Some(budget) = status.memory_budget_bytes
    {
        output::line(format!(
            "this node uses {} MiB of its memory budget of {} MiB",
            used >> 20,
            budget >> 20
        ));
    }

    for (node, skew_ms) in &status.clock_skew_ms {
        let skew = hermod_platform::describe_clock_skew(node, *skew_ms);
        output::line(format!("warning: {skew}"));
    }

    for (node, sync_ms) in &status.slow_sync_ms {
        let slowness = hermod_platform::describe_slow_syncs(node, *sync_ms);
        output::line(format!("warning: {slowness}"));
    }

    for (workflow, reason) in stalled {
        output::line(format!(
            "error: workflow `{workflow}` is not running: {reason}"
        ));
    }

    for conflict in &status.conflicts {
        output::line(format!("error: {conflict}"));
    }

    for data in &status.unreplicated_data {
        output::line(format!("warning: there is no other copy of {data}"));
    }

    let unreplicated = &status.unreplicated_workflows;
    if !unreplicated.is_empty() {
        output::line(format!(
            "warning: the acknowledged messages of {} are on only one disk. Replicating them takes \
             the cluster buffer (`hermod workflow migrate ID --buffer cluster`) and more than one \
             voter that runs workflows",
            hermod_platform::buffer_records::name_workflows(unreplicated)
        ));
    }
}
