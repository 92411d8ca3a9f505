//! The buffer groups of the cluster buffer.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::document::WorkflowRef;

/// The health of a buffer group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(extend("x-fallback" = "no_quorum"))]
pub enum BufferGroupState {
    /// All replicas are in sync.
    Healthy,
    /// The group works, but a replica is down or far behind.
    UnderReplicated,
    /// A majority of the voters responds, but has not elected a leader yet.
    NoLeader,
    /// No majority of the voters responds.
    #[default]
    NoQuorum,
    /// A replica holds acknowledged writes that the group has lost, so it accepts no messages.
    Conflict,
}

/// A replicated log of the cluster buffer. Its leader runs its workflows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct BufferGroupStatus {
    /// The group's number.
    pub group: u32,
    /// The group's health.
    pub state: BufferGroupState,
    /// Whether a majority of the voters responds.
    pub quorum: bool,
    /// The name of the node that leads the group. Absent if none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The Raft term, which increases with every election. Absent if no replica responds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The replicas, as far as they are known.
    pub replicas: Vec<BufferReplicaStatus>,
    /// The IDs of the workflows whose data the group holds.
    #[serde(default)]
    pub workflows: Vec<String>,
}

/// One node's copy of a buffer group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct BufferReplicaStatus {
    /// The node's name, or its ID if it has left the cluster.
    pub node: String,
    /// Whether it counts toward the quorum. A new replica does not until it has caught up.
    pub voter: bool,
    /// Whether it leads the group.
    pub leader: bool,
    /// How many Raft entries it is behind the most advanced replica. Absent if it does not respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<u64>,
    /// Why it is not running, if its node is up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl BufferGroupStatus {
    /// Returns whether the group accepts writes, so that its workflows can run.
    pub fn is_available(&self) -> bool {
        use BufferGroupState::{Healthy, UnderReplicated};
        matches!(self.state, Healthy | UnderReplicated)
    }
}

/// Describes the group's health, naming the replicas that do not respond.
impl fmt::Display for BufferGroupStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = match self.state {
            BufferGroupState::Healthy => "is healthy",
            BufferGroupState::UnderReplicated => "is under-replicated",
            BufferGroupState::NoLeader => "has no leader",
            BufferGroupState::NoQuorum => "has no quorum",
            BufferGroupState::Conflict => "has stopped because its replicas conflict",
        };
        write!(f, "buffer group {} {state}", self.group)?;
        let down = self.replicas.iter().filter(|replica| replica.lag.is_none());
        let down: Vec<_> = down.map(|replica| &*replica.node).collect();
        let failed = self
            .replicas
            .iter()
            .find_map(|replica| Some((&replica.node, replica.error.as_ref()?)));
        if let Some((node, error)) = failed.filter(|_| down.is_empty() && self.is_available()) {
            return write!(f, ": its replica on `{node}` cannot write ({error})");
        }
        match (&down[..], self.state) {
            (_, BufferGroupState::Conflict) => f.write_str(". See `hermod cluster status`"),
            ([], BufferGroupState::UnderReplicated) => f.write_str(": a replica is catching up"),
            ([], BufferGroupState::NoQuorum) => f.write_str(": none of its replicas responds"),
            ([], _) => Ok(()),
            ([node], _) => write!(f, ": its replica on `{node}` is down"),
            (nodes, _) => write!(f, ": its replicas on `{}` are down", nodes.join("`, `")),
        }
    }
}

/// A request to migrate a workflow to another buffer.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MigrateRequest {
    /// The type of the new buffer.
    pub buffer: MigrationTarget,
}

/// A buffer that a workflow can migrate to.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MigrationTarget {
    /// The cluster buffer. The backlog, dead letters and operator state move with the workflow.
    Cluster,
    /// The log of one node. A workflow can leave the cluster buffer only without a backlog or open
    /// dead letters.
    File,
}

impl MigrationTarget {
    /// Returns the buffer's `type` in a workflow.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::File => "file",
        }
    }

    /// Makes this the buffer of a workflow document, and keeps its disk quota.
    pub fn write_to(self, workflow: &mut Map<String, Value>) {
        let previous = WorkflowRef::from(&*workflow).buffer();
        let mut buffer = json!({"type": self.as_str()});
        // The `bytes` of a ring limit memory, and are no disk quota.
        let is_on_disk = previous
            .normalized_kind()
            .is_some_and(|kind| kind == Self::File.as_str() || kind == Self::Cluster.as_str());
        if let Some(quota) = previous.bytes().filter(|_| is_on_disk) {
            buffer["bytes"] = quota.clone();
        }
        workflow.insert("buffer".to_owned(), buffer);
    }
}
