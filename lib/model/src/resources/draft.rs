//! Unsaved drafts of workflows.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// A user's draft of a workflow.
#[derive(Serialize, JsonSchema)]
pub struct DraftView {
    /// The workflow version that the draft is based on. Absent for a new workflow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_version: Option<u64>,
    /// The draft's content. Secrets appear as `{"$secret": "set"}`.
    pub document: Map<String, Value>,
    /// When the draft was last saved, in milliseconds since the Unix epoch.
    pub changed_ms: u64,
}

/// A request to save a draft.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DraftBody {
    /// The workflow version that the draft is based on.
    #[serde(default)]
    pub base_version: Option<u64>,
    /// The draft's content, which may be incomplete or invalid. Secrets in its `sources` and
    /// `sinks` are stored encrypted. `{"$secret": "set"}` keeps the draft's secret, and
    /// `{"$secret": "saved"}` stands for that of the saved source or sink.
    pub document: Map<String, Value>,
}

/// A summary of a draft.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DraftNote")]
pub struct DraftSummary {
    /// Workflow ID.
    pub workflow: String,
    /// The draft's author.
    pub user: String,
    /// The workflow version that the draft is based on. Absent for a new workflow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_version: Option<u64>,
    /// When the draft was last saved, in milliseconds since the Unix epoch.
    pub changed_ms: u64,
}
