//! Requests that move a workflow's data into and out of the cluster buffer.

use serde::{Deserialize, Serialize};

/// A step of a migration.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BufferMigrationRequest {
    /// Describes what the node's log holds for a workflow that it has owned since this epoch.
    Manifest { workflow: String, since: u64 },
    /// Returns some records of a stream, in Base64.
    Records { stream: String, from: u64 },
    /// Removes a workflow's data from the node's log, if it is unchanged.
    Remove { workflow: String, digest: [u8; 32] },
    /// Appends dead letters, in Base64, to a workflow's queue in its buffer group. Returns `false`
    /// if the node does not lead the group, or the workflow's data has not been moved there yet.
    AdoptDeadLetters {
        workflow: String,
        records: Vec<String>,
    },
    /// Removes a workflow's data from its buffer group. Returns `false` if the node does not lead
    /// the group or is still running the workflow.
    Release { workflow: String },
}
