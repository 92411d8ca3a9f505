//! Request and response types for sources, sinks and workflows.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

use super::{ID_PATTERN, connection::NamedConnectionDraft};
use crate::{diagnostic::DocumentDiagnostic, platform::extended::ExtendedWorkflowStatus};

/// A source or sink.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct ConnectionView {
    /// Source or sink ID.
    id: String,
    /// Connector type.
    r#type: String,
    /// The named connection that supplies the address, credentials and TLS settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    connection: Option<String>,
    /// Connector configuration. Secrets appear as `{"$secret": "set"}`.
    config: Map<String, Value>,
    /// Object version, for use in `If-Match`.
    etag: String,
    /// Creation time.
    created_at: String,
    /// Last modification time.
    changed_at: String,
}

/// A source or sink to save. Fields that are not listed here are stored too.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct ConnectionDraft {
    /// Source or sink ID. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    id: Option<String>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    name: Option<String>,
    /// Connector type, as listed by `GET /api/connectors`.
    #[schemars(length(min = 1, max = 100))]
    r#type: String,
    /// The named connection that supplies the address, credentials and TLS settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    connection: Option<String>,
    /// Connector configuration. A secret that is omitted or set to `{"$secret": "set"}` keeps its
    /// stored value; `null` removes it.
    #[serde(default)]
    config: Map<String, Value>,
    /// Tags for filtering lists, as an array of strings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tags: Option<Value>,
    /// The worker that the source or sink is pinned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    worker_id: Option<String>,
}

/// The workflows that use a source, sink or schema.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Users")]
pub(crate) struct DependentWorkflows {
    /// Workflow IDs.
    pub(crate) workflows: Vec<String>,
}

/// A workflow.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct WorkflowView {
    /// After a save, what becomes of the undelivered messages that have other steps.
    backlog: Option<super::BacklogEffect>,
    /// Workflow ID.
    id: String,
    /// Whether the workflow should be running.
    active: bool,
    /// Whether the workflow is draining: it accepts no new messages and stops once everything has
    /// been delivered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    draining: Option<bool>,
    /// Workflow version, incremented on each save.
    version: u64,
    /// The lease owner, identified by node and process start. Absent if there is no lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner_id: Option<String>,
    /// The owner's name, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<String>,
    /// When the lease expires unless it is renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lease_until: Option<String>,
    /// The lease epoch, which increases monotonically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    epoch: Option<u64>,
    /// Runtime status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    status: Option<WorkflowStatusView>,
    /// Object version, for use in `If-Match`.
    etag: String,
    /// Creation time.
    created_at: String,
    /// Last modification time.
    changed_at: String,
    /// The user who last modified the workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changed_by: Option<String>,
}

/// A workflow's status, with the buffer that holds its data.
#[derive(Serialize, JsonSchema)]
pub(crate) struct WorkflowStatusView {
    #[serde(flatten)]
    pub(crate) status: ExtendedWorkflowStatus,
    /// The buffer that holds the workflow's data. Absent on a node that runs an older version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) buffer: Option<WorkflowBufferView>,
    /// The value of the list's `health` filter that selects the workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) health: Option<&'static str>,
    /// Whether the workflow's lag, in `source.lag`, exceeds its limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) behind: Option<bool>,
}

/// The buffer that holds a workflow's data. It differs from the document's `buffer` if that is
/// omitted, or until a migration has taken place.
#[derive(Serialize, JsonSchema)]
pub(crate) struct WorkflowBufferView {
    /// `file`, `cluster`, `ring`, `nats` or `kafka`.
    #[serde(rename = "type")]
    pub(crate) kind: String,
    /// The number of the buffer group, for the cluster buffer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<u32>,
    /// Whether the workflow runs in a cluster, yet keeps its acknowledged messages on only one disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) unreplicated: bool,
}

/// All workflows, with the display names of the sources and sinks that their statuses refer to.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Overview")]
pub(crate) struct OverviewResponse {
    /// The workflows.
    pub(crate) data: Vec<WorkflowOverviewEntry>,
    /// Source names by ID. Unnamed sources are omitted.
    pub(crate) sources: BTreeMap<String, String>,
    /// Sink names by ID. Unnamed sinks are omitted.
    pub(crate) sinks: BTreeMap<String, String>,
    /// Workflow names by ID. Unnamed workflows are omitted.
    pub(crate) workflows: BTreeMap<String, String>,
}

/// A workflow's entry in the overview.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "WorkflowBrief")]
pub(crate) struct WorkflowOverviewEntry {
    /// Workflow ID.
    pub(crate) id: String,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    /// Whether the workflow should be running.
    pub(crate) active: bool,
    /// Runtime status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) status: Option<ExtendedWorkflowStatus>,
}

/// A workflow to save. Fields that are not listed here are stored too.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct WorkflowDraft {
    /// The edition, 1 or 2, which selects the defaults. If omitted, a new workflow has edition 1, and
    /// an existing one keeps its edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    edition: Option<Value>,
    /// Workflow ID. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    id: Option<String>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    name: Option<String>,
    /// Whether to start a new workflow immediately. For an existing workflow, use the start and
    /// stop operations.
    #[serde(default)]
    active: bool,
    /// The steps of the workflow graph.
    #[schemars(length(max = 1000))]
    nodes: Vec<Map<String, Value>>,
    /// The edges of the workflow graph.
    #[serde(default)]
    #[schemars(length(max = 5000))]
    edges: Vec<Map<String, Value>>,
    /// Tags for filtering lists, as an array of strings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tags: Option<Value>,
    /// Annotations on the graph, as an array of objects with `id`, `text` and `position`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    notes: Option<Value>,
    /// The worker that the workflow is pinned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    worker_id: Option<String>,
    /// The sink that receives dead letters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    dead_letter_sink_id: Option<String>,
}

/// A bundle: a workflow together with the sources and sinks that it uses.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(
    dead_code,
    reason = "used only for its schema; stored documents keep unknown fields"
)]
pub(crate) struct BundleDraft {
    /// The edition, 1 or 2, which selects the defaults. If omitted, a new workflow has edition 1, and
    /// an existing one keeps its edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    edition: Option<Value>,
    /// The workflow.
    workflow: WorkflowDraft,
    /// Named connections to save with the workflow. Saved ones need not be listed.
    #[serde(default)]
    #[schemars(length(max = 20))]
    connections: Vec<NamedConnectionDraft>,
    /// The workflow's sources, each with its ID.
    #[serde(default)]
    #[schemars(length(max = 80))]
    sources: Vec<ConnectionDraft>,
    /// The workflow's sinks, each with its ID.
    #[serde(default)]
    #[schemars(length(max = 80))]
    sinks: Vec<ConnectionDraft>,
    /// The schemas that the workflow uses, each with its `name`, and its `version` if the workflow
    /// pins one.
    #[serde(default)]
    #[schemars(length(max = 80))]
    schemas: Vec<Map<String, Value>>,
}

/// An exported bundle, without secrets.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct BundleView {
    /// The edition, if the workflow states one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    edition: Option<Value>,
    /// The workflow.
    workflow: Map<String, Value>,
    /// The workflow's sources.
    sources: Vec<Map<String, Value>>,
    /// The workflow's sinks.
    sinks: Vec<Map<String, Value>>,
    /// The named connections that the sources and sinks use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    connections: Vec<Map<String, Value>>,
    /// The schemas that the workflow uses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    schemas: Vec<Map<String, Value>>,
}

/// The result of validating a document.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Findings")]
pub(crate) struct ValidationResponse {
    /// Whether the document is valid.
    pub(crate) valid: bool,
    /// Errors and warnings.
    pub(crate) problems: Vec<DocumentDiagnostic>,
    /// What moving to the latest edition would change. Present for a saved workflow of an earlier
    /// edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) edition_changes: Option<Vec<String>>,
}

impl ValidationResponse {
    pub(crate) fn new(problems: Vec<DocumentDiagnostic>) -> Self {
        Self {
            valid: problems.iter().all(|problem| problem.warning),
            problems,
            edition_changes: None,
        }
    }
}
