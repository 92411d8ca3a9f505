//! Request and response types for sources, sinks and workflows.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{ID_PATTERN, StoredMetadata, connection::NamedConnectionDraft};
use crate::{diagnostic::DocumentDiagnostic, operations::extended::ExtendedWorkflowStatus};

/// A source or sink.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ConnectionView {
    /// Source or sink ID.
    pub id: String,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The worker that the source or sink is pinned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker_id: Option<String>,
    /// Connector type.
    #[serde(rename = "type")]
    pub kind: String,
    /// The named connection that supplies the address, credentials and TLS settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<String>,
    /// Connector configuration. Secrets appear as `{"$secret": "set"}`.
    pub config: Map<String, Value>,
    /// The version and the times.
    #[serde(flatten)]
    pub metadata: StoredMetadata,
}

/// A source or sink to save. Fields that are not listed here are stored too.
#[derive(JsonSchema)]
pub struct ConnectionDraft {
    /// Source or sink ID. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: Option<String>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub name: Option<String>,
    /// Connector type, as listed by `GET /api/connectors`.
    #[schemars(length(min = 1, max = 100))]
    #[serde(rename = "type")]
    pub kind: String,
    /// The named connection that supplies the address, credentials and TLS settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub connection: Option<String>,
    /// Connector configuration. A secret that is omitted or set to `{"$secret": "set"}` keeps its
    /// stored value; `null` removes it.
    #[serde(default)]
    pub config: Map<String, Value>,
    /// Tags for filtering lists, as an array of strings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<Value>,
    /// The worker that the source or sink is pinned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub worker_id: Option<String>,
}

/// The workflows that use a source, sink or schema.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Users")]
pub struct DependentWorkflows {
    /// Workflow IDs.
    pub workflows: Vec<String>,
}

/// A workflow.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "WorkflowView")]
pub struct WorkflowView<Status = WorkflowStatusView> {
    /// Workflow ID.
    pub id: String,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether the workflow should be running.
    pub active: bool,
    /// Whether the workflow is draining: it accepts no new messages and stops once everything has
    /// been delivered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub draining: Option<bool>,
    /// Workflow version, incremented on each save.
    pub version: u64,
    /// The user who last modified the workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed_by: Option<String>,
    /// The lease epoch, which increases monotonically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// The lease owner, identified by node and process start. Absent if there is no lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner_id: Option<String>,
    /// When the lease expires unless it is renewed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_until: Option<String>,
    /// The owner's name, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// Runtime status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Status>,
    /// The version and the times.
    #[serde(flatten)]
    pub metadata: StoredMetadata,
    /// After a save, what becomes of the undelivered messages that have other steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<super::BacklogEffect>,
    /// After a save, what becomes of the sinks and their backlogs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<super::EditPlan>,
}

/// A workflow's status, with the buffer that holds its data.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct WorkflowStatusView {
    /// What the owner reports.
    #[serde(flatten)]
    pub status: ExtendedWorkflowStatus,
    /// The buffer that holds the workflow's data. Absent on a node that runs an older version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub buffer: Option<WorkflowBufferView>,
    /// The value of the list's `health` filter that selects the workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<String>,
    /// Whether the workflow's lag, in `source.lag`, exceeds its limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind: Option<bool>,
}

/// The buffer that holds a workflow's data. It differs from the document's `buffer` if that is
/// omitted, or until a migration has taken place.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct WorkflowBufferView {
    /// `file`, `cluster`, `ring`, `nats` or `kafka`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The number of the buffer group, for the cluster buffer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<u32>,
    /// Whether the workflow runs in a cluster, yet keeps its acknowledged messages on only one disk.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreplicated: bool,
}

/// All workflows, with the display names of the sources and sinks that their statuses refer to.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Overview")]
pub struct OverviewResponse {
    /// The workflows.
    pub data: Vec<WorkflowOverviewEntry>,
    /// Source names by ID. Unnamed sources are omitted.
    pub sources: BTreeMap<String, String>,
    /// Sink names by ID. Unnamed sinks are omitted.
    pub sinks: BTreeMap<String, String>,
    /// Workflow names by ID. Unnamed workflows are omitted.
    pub workflows: BTreeMap<String, String>,
}

/// A workflow's entry in the overview.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "WorkflowBrief")]
pub struct WorkflowOverviewEntry {
    /// Workflow ID.
    pub id: String,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Whether the workflow should be running.
    pub active: bool,
    /// Runtime status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<ExtendedWorkflowStatus>,
}

/// A workflow to save. Fields that are not listed here are stored too.
#[derive(JsonSchema)]
pub struct WorkflowDraft {
    /// The edition, 1 or 2, which selects the defaults. If omitted, a new workflow has edition 1, and
    /// an existing one keeps its edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<Value>,
    /// Workflow ID. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: Option<String>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub name: Option<String>,
    /// Whether to start a new workflow immediately. For an existing workflow, use the start and
    /// stop operations.
    #[serde(default)]
    pub active: bool,
    /// The steps of the workflow graph.
    #[schemars(length(max = 1000))]
    pub nodes: Vec<Map<String, Value>>,
    /// The edges of the workflow graph.
    #[serde(default)]
    #[schemars(length(max = 5000))]
    pub edges: Vec<Map<String, Value>>,
    /// Tags for filtering lists, as an array of strings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<Value>,
    /// Annotations on the graph, as an array of objects with `id`, `text` and `position`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notes: Option<Value>,
    /// The worker that the workflow is pinned to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub worker_id: Option<String>,
    /// The sink that receives dead letters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100))]
    pub dead_letter_sink_id: Option<String>,
}

/// A bundle: a workflow together with the sources and sinks that it uses.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
pub struct BundleDraft {
    /// The edition, 1 or 2, which selects the defaults. If omitted, a new workflow has edition 1, and
    /// an existing one keeps its edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<Value>,
    /// The workflow.
    pub workflow: WorkflowDraft,
    /// Named connections to save with the workflow. Saved ones need not be listed.
    #[serde(default)]
    #[schemars(length(max = 20))]
    pub connections: Vec<NamedConnectionDraft>,
    /// The workflow's sources, each with its ID.
    #[serde(default)]
    #[schemars(length(max = 80))]
    pub sources: Vec<ConnectionDraft>,
    /// The workflow's sinks, each with its ID.
    #[serde(default)]
    #[schemars(length(max = 80))]
    pub sinks: Vec<ConnectionDraft>,
    /// The schemas that the workflow uses, each with its `name`, and its `version` if the workflow
    /// pins one.
    #[serde(default)]
    #[schemars(length(max = 80))]
    pub schemas: Vec<Map<String, Value>>,
}

/// An exported bundle, without secrets.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct BundleView {
    /// The edition, if the workflow states one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<Value>,
    /// The workflow.
    pub workflow: Map<String, Value>,
    /// The workflow's sources.
    pub sources: Vec<Map<String, Value>>,
    /// The workflow's sinks.
    pub sinks: Vec<Map<String, Value>>,
    /// The schemas that the workflow uses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub schemas: Vec<Map<String, Value>>,
    /// The named connections that the sources and sinks use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Vec<Map<String, Value>>")]
    pub connections: Option<Vec<Map<String, Value>>>,
}

/// The result of validating a document.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Findings")]
pub struct ValidationResponse {
    /// Whether the document is valid.
    pub valid: bool,
    /// Errors and warnings.
    pub problems: Vec<DocumentDiagnostic>,
    /// What moving to the latest edition would change. Present for a saved workflow of an earlier
    /// edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition_changes: Option<Vec<String>>,
}

impl ValidationResponse {
    /// Creates a response that is valid if all problems are warnings.
    pub fn new(problems: Vec<DocumentDiagnostic>) -> Self {
        Self {
            valid: problems.iter().all(|problem| problem.warning),
            problems,
            edition_changes: None,
        }
    }
}

/// One page of the workflow list.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "WorkflowPage")]
pub struct WorkflowPage<View> {
    /// The workflows on this page.
    pub data: Vec<View>,
    /// Total number of matching workflows across all pages.
    pub total: usize,
    /// The connector types of the sources that this page's workflows use, by source ID.
    pub source_types: BTreeMap<String, String>,
    /// The connector types of the sinks that this page's workflows use, by sink ID.
    pub sink_types: BTreeMap<String, String>,
    /// How many workflows each value of `health` would select, given the other filters. Present if
    /// `health`, `backlog_min`, `sort` or `reverse` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_counts: Option<BTreeMap<&'static str, usize>>,
}

/// The text of a workflow file.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DocumentText {
    /// YAML or JSON.
    pub text: String,
}
