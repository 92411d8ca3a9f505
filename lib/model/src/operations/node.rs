//! The nodes of a cluster, and the data that only one of them has.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ClusterMemberInfo, ClusterOverview};

/// A member of the cluster, or a worker that connects to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Node name.
    pub name: String,
    /// Node ID, as 16 hexadecimal digits. Absent for a worker that has never started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The ID of its worker, if it runs workflows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker: Option<String>,
    /// Whether it is running.
    pub state: NodeState,
    /// A member's role, or `worker` for a node that is no member.
    pub role: String,
    /// The address at which other nodes reach it, if there is one.
    pub address: String,
    /// Time since the last contact, in milliseconds. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_ms_ago: Option<u64>,
}

/// Whether a node is running and takes workflows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum NodeState {
    /// It is running.
    Online,
    /// It is running, and takes no workflows.
    Draining,
    /// It has stopped, or the cluster does not hear from it.
    Unreachable,
    /// It is registered as a worker, and has never run.
    NotStarted,
}

impl NodeState {
    /// Returns whether the node is running.
    pub fn is_running(self) -> bool {
        matches!(self, Self::Online | Self::Draining)
    }
}

impl fmt::Display for NodeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Online => "online",
            Self::Draining => "draining",
            Self::Unreachable => "unreachable",
            Self::NotStarted => "not started",
        })
    }
}

impl NodeStatus {
    /// Describes a registered worker that is no member, and of which nothing else is known yet.
    pub fn of_worker(name: String) -> Self {
        Self {
            name,
            id: None,
            worker: None,
            state: NodeState::NotStarted,
            role: "worker".to_owned(),
            address: String::new(),
            heard_ms_ago: None,
        }
    }
}

impl From<&ClusterMemberInfo> for NodeStatus {
    /// A member is online for as long as it counts toward a quorum.
    fn from(member: &ClusterMemberInfo) -> Self {
        let is_heard = member
            .heard_ms_ago
            .is_some_and(|ago| u128::from(ago) < ClusterOverview::HEARD_MAX.as_millis());
        Self {
            name: member.name.clone(),
            id: Some(member.id.clone()),
            worker: None,
            state: if is_heard {
                NodeState::Online
            } else {
                NodeState::Unreachable
            },
            role: member.role.clone(),
            address: member.address.clone(),
            heard_ms_ago: member.heard_ms_ago,
        }
    }
}

/// What a workflow has on one node's disk and nowhere else.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct UnreplicatedData {
    /// Node name.
    pub node: String,
    /// Workflow ID.
    pub workflow: String,
    /// Undelivered messages that the source no longer has.
    pub backlog: u64,
    /// Open dead letters.
    pub dead_letters: u64,
    /// Messages that wait behind a failing message with the same key.
    pub parked: u64,
    /// Delivered messages that `keep` retains.
    pub retained: u64,
    /// Messages of a queue that consumers have received and not yet deleted.
    pub receipts: u64,
    /// Stateful operators whose state is not in the metadata store.
    pub operators: u64,
}

impl UnreplicatedData {
    /// How to get such data onto several disks.
    pub const REMEDY: &str = "`hermod workflow migrate ID --buffer cluster` moves a workflow and \
                              its data to the cluster buffer";

    /// How many entries [`describe`](Self::describe) names.
    const DESCRIBED_MAX: usize = 10;

    /// Returns whether nothing is counted.
    pub fn is_empty(&self) -> bool {
        self.counts().iter().all(|(count, ..)| *count == 0)
    }

    /// Returns whether it all goes away once the sinks have caught up.
    pub fn is_only_backlog(&self) -> bool {
        self.dead_letters + self.retained + self.operators == 0
    }

    /// Lists several entries in one phrase.
    pub fn describe(entries: &[Self]) -> String {
        let mut phrases: Vec<_> = entries
            .iter()
            .take(Self::DESCRIBED_MAX)
            .map(Self::to_string)
            .collect();
        if entries.len() > Self::DESCRIBED_MAX {
            let more = entries.len() - Self::DESCRIBED_MAX;
            phrases.push(format!("and {more} more"));
        }
        phrases.join("; ")
    }

    /// Returns each count with the singular and the plural of its unit.
    fn counts(&self) -> [(u64, &'static str, &'static str); 6] {
        [
            (self.backlog, "undelivered message", "undelivered messages"),
            (self.dead_letters, "dead letter", "dead letters"),
            (self.parked, "parked message", "parked messages"),
            (self.retained, "retained message", "retained messages"),
            (self.receipts, "queue receipt", "queue receipts"),
            (self.operators, "operator's state", "operators' state"),
        ]
    }
}

impl fmt::Display for UnreplicatedData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let phrases: Vec<_> = self
            .counts()
            .into_iter()
            .filter_map(|(count, singular, plural)| match count {
                0 => None,
                1 => Some(format!("1 {singular}")),
                _ => Some(format!("{count} {plural}")),
            })
            .collect();
        write!(
            f,
            "{} of workflow `{}` on node `{}`",
            phrases.join(", "),
            self.workflow,
            self.node
        )
    }
}

/// An active workflow that is not running.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StalledWorkflow {
    /// Workflow ID.
    pub workflow: String,
    /// Why it is not running.
    pub reason: String,
}

/// The result of removing a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeRemoval {
    /// What only the node had, as far as it has reported that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<UnreplicatedData>,
}
