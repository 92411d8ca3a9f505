//! Nodes that cannot connect because their cluster secrets differ.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A node whose cluster secret differs from that of the reporting node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SecretMismatch {
    /// The node's name. Absent if the reporting node has not joined the cluster yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The node's cluster address.
    pub address: String,
}

impl SecretMismatch {
    /// Creates the mismatch with the node at `address`.
    pub fn new(node: Option<String>, address: String) -> Self {
        Self { node, address }
    }

    /// Names the nodes and the remedy, in lower case. Returns `None` if there is no mismatch.
    pub fn describe(mismatches: &[Self]) -> Option<String> {
        if mismatches.is_empty() {
            return None;
        }

        let nodes: Vec<&str> = mismatches
            .iter()
            .map(|mismatch| mismatch.node.as_deref().unwrap_or(&mismatch.address))
            .collect();
        Some(format!(
            "this node's cluster secret differs from that of `{}`. Correct `cluster_secret_file` \
             on the node that has the wrong one, and restart that node",
            nodes.join("` and `")
        ))
    }
}
