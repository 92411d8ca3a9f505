//! Requests that move a workflow's data between nodes and buffers.

use serde::{Deserialize, Serialize};

/// A step of a migration.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BufferMigrationRequest {
    /// Describes what the node's log holds for a workflow that it has owned since this epoch.
    Manifest { workflow: String, since: u64 },
    /// Returns some records of a stream, in Base64.
    Records { stream: String, from: u64 },
    /// Describes the first record at or after `from` in a stream of a group that the node leads.
    RecordDigest {
        group: usize,
        stream: String,
        from: u64,
    },
    /// Removes a workflow's data from the node's log, if it is unchanged.
    Remove { workflow: String, digest: [u8; 32] },
    /// Appends a former owner's dead letters, in Base64, to a workflow's queue. If that is
    /// replicated, returns `false` unless the node leads its group and the data has been moved there.
    AdoptDeadLetters {
        workflow: String,
        is_replicated: bool,
        id: [u8; 16],
        records: Vec<String>,
    },
    /// Follows a former owner's last dead letters.
    FinishAdoption {
        workflow: String,
        is_replicated: bool,
    },
    /// Stores a former owner's idempotency keys, in Base64, in a running workflow.
    AdoptKeys { workflow: String, record: String },
    /// Asks a former owner to send its idempotency keys to node `to`, the owner since this epoch.
    SendKeys {
        workflow: String,
        since: u64,
        to: u64,
    },
    /// Removes a workflow's data from its buffer group. Returns `false` if the node does not lead
    /// the group or is still running the workflow.
    Release { workflow: String },
}
