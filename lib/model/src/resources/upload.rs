//! Files that were uploaded to a node.

use schemars::JsonSchema;
use serde::Serialize;

/// The files that were uploaded to a node.
#[derive(Serialize, JsonSchema)]
pub struct UploadList {
    /// The files, newest first.
    pub data: Vec<UploadedFile>,
    /// The `worker_id` that a source needs in order to read this node's files. Absent if the node
    /// has no worker.
    pub worker_id: Option<String>,
    /// Maximum size of a file.
    pub file_bytes_max: u64,
    /// Why an upload would be refused.
    pub refusal: Option<String>,
}

/// A file that was uploaded to a node.
#[derive(Serialize, JsonSchema)]
pub struct UploadedFile {
    /// The upload's ID.
    pub id: String,
    /// The file's name, with `_` for each character that is unsafe in a path.
    pub name: String,
    /// The `local_path` with which a `file` source reads it.
    pub path: String,
    /// Its size.
    pub bytes: u64,
    /// When it was uploaded, in milliseconds since the Unix epoch.
    pub uploaded_ms: u64,
}
