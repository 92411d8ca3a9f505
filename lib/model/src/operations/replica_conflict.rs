//! Replicas that hold committed data which the rest of the cluster has lost.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A node's copy of committed data that the cluster lost when another node's disk was set back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct ReplicaConflict {
    /// The name of the node that has the data.
    pub node: String,
    /// The buffer group's number. Absent for the metadata store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<u32>,
}

impl ReplicaConflict {
    /// Creates a conflict in a buffer group, or else in the metadata store.
    pub fn new(node: String, group: Option<u32>) -> Self {
        Self { node, group }
    }
}

/// Describes the conflict and how to resolve it.
impl fmt::Display for ReplicaConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = &self.node;
        match self.group {
            Some(group) => write!(
                f,
                "node `{node}` holds acknowledged writes that buffer group {group} has lost. Run \
                 `hermod cluster resolve {group} --deliver` (or `--discard`) there"
            ),
            None => write!(
                f,
                "node `{node}` has a copy of changes that the metadata store has lost. Check recent \
                 changes to workflows, users and tokens, then run \
                 `hermod cluster resolve metadata --discard` there"
            ),
        }
    }
}
