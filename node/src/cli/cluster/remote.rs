//! Shows and changes a cluster through the API of any of its nodes.

use hermod_api::{ErrorCode, platform::BufferGroupStatus};
use hermod_host::{
    client::{ApiClient, parse_partial},
    error::CommandError,
};
use hermod_model::{
    control::{RaftMemberReport, RaftReport},
    operations::{ClusterStatus, NodeRemoval, NodeState, NodeStatus, StalledWorkflow},
    resources::{UnpagedList, WithDocument},
};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::cli::cluster_buffer::warn;

/// Describes the cluster as the control socket does, without the state of one node's Raft log.
pub(super) fn status(client: &ApiClient) -> Result<Value, CommandError> {
    let response = client.get(&["cluster"])?.body;
    let status: ClusterStatus = parse_partial(&response)?;
    let buffer_groups: Vec<BufferGroupStatus> = list(client, "buffer-groups")?;
    let stalled: Vec<StalledWorkflow> = list(client, "stalled-workflows")?;

    let members = &status.overview.members;
    let report = RaftReport {
        members: members.iter().map(RaftMemberReport::from).collect(),
        advice: status.advice,
        buffer_groups,
        stalled_workflows: stalled
            .into_iter()
            .map(|stalled| (stalled.workflow, stalled.reason))
            .collect(),
        cluster: String::new(),
        applied: None,
        last_log: None,
        snapshot: None,
    };
    Ok(json!(WithDocument::new(response, report)))
}

/// Removes a member. The node that was asked may be that member, and then knows nothing afterward.
pub(super) fn remove(
    client: &ApiClient,
    name: &str,
    is_forced: bool,
) -> Result<NodeRemoval, CommandError> {
    let request = client.request(Method::POST, &["cluster", "nodes", name, "remove"]);
    match request.query("force", is_forced).send() {
        Err(failure) if failure.code == ErrorCode::NoSuchObject => {
            client.delete(&["cluster", "nodes", name])?;
            warn("the server is older than 0.6.0, and does not say what only that node had");
            Ok(NodeRemoval::default())
        }
        response => response?.parse(),
    }
}

pub(super) fn promote(client: &ApiClient, name: &str) -> Result<Value, CommandError> {
    client.post(&["cluster", "nodes", name, "promote"])?;
    status(client)
}

/// Transfers leadership to `to`, or else to the follower that answered last.
pub(super) fn transfer_leader(client: &ApiClient, to: Option<&str>) -> Result<Value, CommandError> {
    let name = match to {
        Some(name) => name.to_owned(),
        None => liveliest_follower(client)?,
    };
    client.post(&["cluster", "nodes", &name, "lead"])?;
    status(client)
}

fn liveliest_follower(client: &ApiClient) -> Result<String, CommandError> {
    let status: ClusterStatus = parse_partial(&client.get(&["cluster"])?.body)?;
    let members = status.overview.members.iter();
    members
        .map(NodeStatus::from)
        .filter(|node| node.role == "follower" && node.state == NodeState::Online)
        .min_by_key(|node| node.heard_ms_ago)
        .map(|node| node.name)
        .ok_or_else(|| CommandError::new(ErrorCode::Conflict, "no other voter is reachable"))
}

/// Returns a list about the cluster. It is empty if the server is too old to have it.
fn list<T: DeserializeOwned + schemars::JsonSchema>(
    client: &ApiClient,
    name: &str,
) -> Result<Vec<T>, CommandError> {
    match client.find(&["cluster", name])? {
        Some(response) => response.parse().map(|list: UnpagedList<T>| list.data),
        None => Ok(Vec::new()),
    }
}
