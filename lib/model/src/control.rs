//! The responses of a node's control socket that the CLI shows.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    operations::BufferGroupStatus,
    operations::{ClusterMemberInfo, NodeStatus},
};

/// What the control socket writes over the [status of the cluster](crate::operations::ClusterStatus).
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RaftReport {
    /// The members.
    pub members: Vec<RaftMemberReport>,
    /// A suggestion for improving fault tolerance.
    pub advice: Option<String>,
    /// The groups of the cluster buffer.
    pub buffer_groups: Vec<BufferGroupStatus>,
    /// Why each active workflow that is not running is not.
    pub stalled_workflows: BTreeMap<String, String>,
    /// The cluster's ID.
    pub cluster: String,
    /// The last entry that this node has applied.
    pub applied: Option<u64>,
    /// The last entry in its log.
    pub last_log: Option<u64>,
    /// The last entry in its snapshot.
    pub snapshot: Option<u64>,
}

/// A member of the metadata store's Raft group.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RaftMemberReport {
    /// Node ID.
    pub id: String,
    /// Node name.
    pub name: String,
    /// Its cluster address.
    pub address: String,
    /// Whether it votes.
    pub voter: bool,
    /// Whether it leads.
    pub leader: bool,
    /// Time since the last contact, in milliseconds.
    pub silent_ms: Option<u64>,
    /// The last entry that the leader knows it to have.
    pub matched: Option<u64>,
}

impl From<&ClusterMemberInfo> for RaftMemberReport {
    fn from(member: &ClusterMemberInfo) -> Self {
        Self {
            id: member.id.clone(),
            name: member.name.clone(),
            address: member.address.clone(),
            voter: member.voter,
            leader: member.role == "leader",
            silent_ms: member.heard_ms_ago,
            matched: None,
        }
    }
}

impl From<&RaftMemberReport> for NodeStatus {
    fn from(member: &RaftMemberReport) -> Self {
        let role = match (member.leader, member.voter) {
            (true, _) => "leader",
            (_, true) => "follower",
            _ => "learner",
        };
        Self::from(&ClusterMemberInfo {
            name: member.name.clone(),
            id: member.id.clone(),
            address: member.address.clone(),
            role: role.to_owned(),
            voter: member.voter,
            heard_ms_ago: member.silent_ms,
            version: None,
            disk: None,
        })
    }
}

/// A backlog on a node's disk.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct LocalBacklog {
    /// Workflow ID.
    pub workflow: String,
    /// Stream name.
    pub stream: String,
    /// Number of undelivered messages.
    pub messages: u64,
    /// Whether it is orphaned.
    pub set_aside: bool,
    /// Whether it was declared lost.
    pub barred: bool,
    /// `false` if its workflow is gone, and otherwise absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workflow_exists: Option<bool>,
}

/// A backlog that was released or discarded.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ChangedBacklog {
    /// Stream name.
    pub stream: String,
    /// Number of messages.
    pub messages: u64,
}

/// The response to `hermod cluster resolve`.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub struct ConflictResolution {
    /// What was rescued, unless the data was discarded.
    pub salvaged: Option<SalvageReport>,
    /// The copies that remain on disk.
    pub kept: Vec<String>,
}

/// What was found in a copy of a log.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct SalvageReport {
    /// Messages that are now in orphaned backlogs.
    pub messages: u64,
    /// Open dead letters that were rescued.
    pub dead_letters: u64,
    /// Messages that stateful steps hold. State cannot be merged, so they stay in the copy.
    pub held: u64,
}

/// The response to `hermod setup --renew`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SetupLink {
    /// The token in the link.
    pub token: String,
}

/// The response to `hermod setup`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct AdministratorSetup {
    /// The administrator's name.
    pub user: String,
    /// Whether the administrator existed.
    pub reset: bool,
}

/// The response to `hermod store rekey`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct KeyRotation {
    /// Number of secrets that were encrypted again.
    pub secrets: usize,
}
