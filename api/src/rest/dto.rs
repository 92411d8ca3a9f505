//! Request and response types of the API.

mod connection;
mod document;
mod user;
mod version;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{
    LogLine,
    diagnostic::DocumentDiagnostic,
    platform::{ConnectorDescriptor, StreamBacklog},
};

pub(crate) use connection::{ConnectionUsage, NamedConnectionDraft, NamedConnectionView};
pub(crate) use document::{
    BundleDraft, BundleView, ConnectionDraft, ConnectionView, DependentWorkflows, OverviewResponse,
    ValidationResponse, WorkflowBufferView, WorkflowDraft, WorkflowOverviewEntry,
    WorkflowStatusView, WorkflowView,
};
pub(crate) use user::{
    CreatedTokenResponse, CurrentUserView, InitialSetupRequest, LoginRequest, NewToken, NewUser,
    PasswordChange, PasswordReset, SessionView, SetupState, TokenView, UserChange, UserView,
};
pub(crate) use version::{
    BacklogEffect, NotRestored, NotRestoredReason, PublishPreview, RollbackChange, RollbackPreview,
    RollbackReport, RollbackRequest, RollbackSecret, RolledBackWorkflow, SecretMarkView,
    WorkflowVersionView,
};

/// The pattern for IDs, which must be safe to use in URL paths.
pub(crate) const ID_PATTERN: &str = r"^[A-Za-z0-9][A-Za-z0-9_.@-]{0,99}$";

/// The pattern for schema names. It excludes `@`, which separates the name from the version in
/// workflows.
pub(crate) const SCHEMA_NAME_PATTERN: &str = r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$";

/// One page of a list.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Page")]
pub(crate) struct PagedList<T> {
    /// The objects on this page.
    pub(crate) data: Vec<T>,
    /// Total number of objects across all pages.
    pub(crate) total: usize,
}

/// A complete list that is short enough not to need pagination.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Whole")]
pub(crate) struct UnpagedList<T> {
    /// The objects.
    pub(crate) data: Vec<T>,
}

/// A problem document (RFC 9457).
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "used only for its schema; the response is built elsewhere"
)]
#[schemars(rename = "ProblemShape")]
pub(crate) struct ProblemDetailsSchema {
    /// The error's URI: `urn:hermod:error:` followed by its code.
    r#type: String,
    /// A short summary that is the same for every occurrence.
    title: String,
    /// HTTP status code.
    status: u16,
    /// An explanation of this occurrence.
    detail: String,
    /// The error code. Each code has a page in the documentation.
    code: String,
    /// How to resolve the error.
    hint: String,
    /// The command that explains the error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    more: String,
    /// The document's validation errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    errors: Vec<DocumentDiagnostic>,
    /// Facts about this occurrence, such as `buffered` and `dead_letters` if a workflow cannot be
    /// deleted. Programs read these instead of `detail`, whose wording may change.
    #[serde(default, skip_serializing_if = "serde_json::Map::is_empty")]
    fields: serde_json::Map<String, serde_json::Value>,
}

/// The list of connectors.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Connectors")]
pub(crate) struct ConnectorListResponse<'a> {
    /// The connectors, sources first.
    pub(crate) data: &'a [ConnectorDescriptor],
}

/// A worker.
#[derive(Serialize, JsonSchema)]
pub(crate) struct WorkerView {
    /// Worker ID.
    pub(crate) id: String,
    /// Display name.
    pub(crate) name: String,
    /// ID of the node that runs the worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
    /// Whether the worker has sent a heartbeat recently.
    pub(crate) alive: bool,
    /// Time of the last heartbeat.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) seen_at: Option<String>,
    /// Whether the worker is handing its workflows over to other workers.
    pub(crate) draining: bool,
    /// Number of workflows whose lease the worker holds.
    pub(crate) workflows: usize,
    /// Other properties reported by the worker.
    pub(crate) details: Map<String, Value>,
    /// Object version, for use in `If-Match`.
    pub(crate) etag: String,
}

/// A request to register a worker.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "WorkerDraft")]
pub(crate) struct RegisterWorkerRequest {
    /// Worker ID, as set by `--worker-guid`.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// Display name. Defaults to the ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub(crate) name: Option<String>,
    /// The host that the worker runs on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 255))]
    pub(crate) host: Option<String>,
    /// The port on which the worker serves probes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) port: Option<u16>,
    /// Human-readable description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub(crate) description: Option<String>,
}

/// The backlogs on the nodes' disks.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Backlogs")]
pub(crate) struct BacklogListResponse {
    /// The streams.
    pub(crate) data: Vec<StreamBacklog>,
}

/// A request to declare a stream lost.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Loss")]
pub(crate) struct DeclareLostRequest {
    /// Workflow ID.
    #[schemars(length(min = 1, max = 100))]
    pub(crate) workflow: String,
    /// Stream name.
    #[schemars(length(min = 1, max = 500))]
    pub(crate) stream: String,
    /// The reason, which is recorded in the audit log.
    #[schemars(length(min = 1, max = 1000))]
    pub(crate) reason: String,
}

/// An audit log entry.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AuditView {
    /// Sequence number.
    pub(crate) sequence: u64,
    /// Time of the action.
    pub(crate) at: String,
    /// The user who performed the action. Empty if the node itself did.
    pub(crate) user: String,
    /// The action.
    pub(crate) action: String,
    /// Kind of the affected object.
    pub(crate) entity_kind: String,
    /// ID of the affected object.
    pub(crate) entity_id: String,
    /// Details of the change, without secrets.
    pub(crate) details: Value,
}

/// One page of the audit log, newest first.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AuditPage {
    /// The entries.
    pub(crate) data: Vec<AuditView>,
    /// The `before` value for the next page. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<u64>,
}

/// A request to delete old audit log entries.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Trim")]
pub(crate) struct TrimAuditRequest {
    /// The first sequence number to keep.
    pub(crate) first: u64,
}

/// The result of trimming the audit log.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Trimmed")]
pub(crate) struct TrimAuditResponse {
    /// The first retained sequence number.
    pub(crate) first: u64,
}

/// A setting.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SettingView {
    /// Setting name.
    pub(crate) name: String,
    /// Setting value.
    pub(crate) value: Value,
    /// Object version, for use in `If-Match`.
    pub(crate) etag: String,
    /// Last modification time.
    pub(crate) changed_at: String,
}

/// A request to save a setting.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SettingDraft")]
pub(crate) struct SaveSettingRequest {
    /// The new value.
    pub(crate) value: Value,
}

/// Lines from the node's log.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Logs")]
pub(crate) struct LogLinesResponse {
    /// The lines, oldest first.
    pub(crate) data: Vec<LogLine>,
    /// The `from` value for the next request.
    pub(crate) next: u64,
}

/// An arbitrary JSON object.
#[derive(Serialize, JsonSchema)]
#[serde(transparent)]
pub(crate) struct AnyObject(pub(crate) BTreeMap<String, Value>);
