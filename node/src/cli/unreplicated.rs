//! Finds the data that only one node has, so that a command can say what it leaves out or loses.
//!
//! A node of an earlier release does not know, and then nothing is found.

use std::path::Path;

use hermod_host::{
    admin::control::{self, ControlRequest},
    client::{ApiClient, parse_partial},
};
use hermod_model::operations::{ClusterStatus, UnreplicatedData};

/// Asks the node on a data directory for the data that only one of the other nodes has.
pub(super) fn elsewhere(data_dir: &Path) -> Vec<UnreplicatedData> {
    control::request_node(data_dir, &ControlRequest::UnreplicatedElsewhere)
        .ok()
        .and_then(|response| serde_json::from_value(response).ok())
        .unwrap_or_default()
}

/// Asks a server for a workflow's data that is on other nodes than its `owner`.
pub(super) fn on_former_owners(
    client: &ApiClient,
    workflow: &str,
    owner: Option<&str>,
) -> Vec<UnreplicatedData> {
    let mut entries = cluster_status(client).map_or(Vec::new(), |status| status.unreplicated_data);
    entries.retain(|data| data.workflow == workflow && Some(&*data.node) != owner);
    entries
}

/// Asks a server for the data that only a worker has.
pub(super) fn on_worker(client: &ApiClient, worker: &str) -> Vec<UnreplicatedData> {
    let Some(mut status) = cluster_status(client) else {
        return Vec::new();
    };

    let mut nodes = status.nodes.iter();
    let node = nodes.find(|node| node.worker.as_deref() == Some(worker));
    status
        .unreplicated_data
        .retain(|data| node.is_some_and(|node| node.name == data.node));
    status.unreplicated_data
}

fn cluster_status(client: &ApiClient) -> Option<ClusterStatus> {
    parse_partial(&client.get(&["cluster"]).ok()?.body).ok()
}
