//! The requests and responses that manage stored objects: workflows, connectors, users and settings.

mod connection;
mod document;
mod draft;
mod edit;
mod effect;
mod label;
mod schema;
mod stored;
mod two_factor;
mod upload;
mod user;
mod version;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{
    diagnostic::DocumentDiagnostic,
    operations::NodeState,
    operations::{ConnectorDescriptor, LogLine, StreamBacklog},
};

pub use connection::{ConnectionUsage, NamedConnectionDraft, NamedConnectionView};
pub use document::{
    BundleDraft, BundleView, ConnectionDraft, ConnectionView, DependentWorkflows, DocumentText,
    OverviewResponse, ValidationResponse, WorkflowBufferView, WorkflowDraft, WorkflowOverviewEntry,
    WorkflowPage, WorkflowStatusView, WorkflowView,
};
pub use draft::{DraftBody, DraftSummary, DraftView};
pub use edit::{EditPlan, EditRequest, PendingVersion, RemovedSink, SavedSinkOrder, SinkOrder};
pub use effect::{ActionEffect, ActionPreview};
pub use label::{FavoritesView, TagCounts};
pub use schema::{SchemaDraft, SchemaReference, SchemaSettings, SchemaVersionView, SchemaView};
pub use stored::{StoredMetadata, WithDocument};
pub use two_factor::{
    PasswordConfirmation, RecoveryCodesResponse, TwoFactorCodeRequest, TwoFactorEnrollment,
    TwoFactorStatus,
};
pub use upload::{UploadList, UploadedFile};
pub use user::{
    CreatedTokenResponse, CurrentUserView, InitialSetupRequest, LoginRequest, NewToken, NewUser,
    PasswordChange, PasswordReset, RoleName, SessionView, SetupState, TOKEN_SCOPES, TokenView,
    UserChange, UserView,
};
pub use version::{
    BacklogEffect, NotRestored, NotRestoredReason, PublishPreview, RollbackChange, RollbackPreview,
    RollbackReport, RollbackRequest, RollbackSecret, RolledBackWorkflow, SecretMarkView,
    WorkflowVersionView,
};

/// The pattern for IDs, which must be safe to use in URL paths.
pub const ID_PATTERN: &str = r"^[A-Za-z0-9][A-Za-z0-9_.@-]{0,99}$";

/// The pattern for schema names. It excludes `@`, which separates the name from the version in
/// workflows.
pub const SCHEMA_NAME_PATTERN: &str = r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$";

/// One page of a list.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Page")]
pub struct PagedList<T> {
    /// The objects on this page.
    pub data: Vec<T>,
    /// Total number of objects across all pages.
    pub total: usize,
}

impl<T> PagedList<T> {
    /// Maps the objects of the page.
    pub fn map<V>(self, view: impl FnMut(T) -> V) -> PagedList<V> {
        PagedList {
            data: self.data.into_iter().map(view).collect(),
            total: self.total,
        }
    }
}

/// A complete list that is short enough not to need pagination.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Whole")]
pub struct UnpagedList<T> {
    /// The objects.
    pub data: Vec<T>,
}

/// A problem document (RFC 9457).
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ProblemShape")]
pub struct ProblemDetails {
    /// The error's URI: `urn:hermod:error:` followed by its code.
    #[serde(rename = "type")]
    pub kind: String,
    /// A short summary that is the same for every occurrence.
    pub title: String,
    /// HTTP status code.
    pub status: u16,
    /// An explanation of this occurrence.
    pub detail: String,
    /// The error code. Each code has a page in the documentation.
    pub code: String,
    /// How to resolve the error.
    pub hint: String,
    /// The command that explains the error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub more: String,
    /// The document's validation errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<DocumentDiagnostic>,
    /// Facts about this occurrence, such as `buffered` and `dead_letters` if a workflow cannot be
    /// deleted. Programs read these instead of `detail`, whose wording may change.
    #[serde(default, skip_serializing_if = "serde_json::Map::is_empty")]
    pub fields: serde_json::Map<String, serde_json::Value>,
}

/// Why a workflow cannot be deleted. These are the `fields` of the problem.
#[derive(Default, Serialize, Deserialize)]
pub struct DeletionObstacles {
    /// Whether the workflow is active.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub active: bool,
    /// Number of undelivered messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub buffered: Option<u64>,
    /// Number of open dead letters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dead_letters: Option<u64>,
}

/// The list of connectors.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Connectors")]
pub struct ConnectorListResponse<'a> {
    /// The connectors, sources first.
    pub data: &'a [ConnectorDescriptor],
}

/// A worker.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct WorkerView {
    /// Worker ID.
    pub id: String,
    /// Display name.
    pub name: String,
    /// ID of the node that runs the worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Whether the worker has sent a heartbeat recently, and its node is not unreachable.
    pub alive: bool,
    /// The state of its node, as in the cluster's `nodes`. Omitted by earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<NodeState>,
    /// Time of the last heartbeat.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seen_at: Option<String>,
    /// Whether the worker is handing its workflows over to other workers.
    pub draining: bool,
    /// Number of workflows whose lease the worker holds.
    pub workflows: usize,
    /// Other properties reported by the worker.
    pub details: Map<String, Value>,
    /// Object version, for use in `If-Match`.
    pub etag: String,
}

/// A request to register a worker.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "WorkerDraft")]
pub struct RegisterWorkerRequest {
    /// Worker ID, as set by `--worker-guid`.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Display name. Defaults to the ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub name: Option<String>,
    /// The host that the worker runs on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 255))]
    pub host: Option<String>,
    /// The port on which the worker serves probes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// Human-readable description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub description: Option<String>,
}

/// The backlogs on the nodes' disks.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Backlogs")]
pub struct BacklogListResponse {
    /// The streams.
    pub data: Vec<StreamBacklog>,
}

/// A request to declare a stream lost.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Loss")]
pub struct DeclareLostRequest {
    /// Workflow ID.
    #[schemars(length(min = 1, max = 100))]
    pub workflow: String,
    /// Stream name.
    #[schemars(length(min = 1, max = 500))]
    pub stream: String,
    /// The reason, which is recorded in the audit log.
    #[schemars(length(min = 1, max = 1000))]
    pub reason: String,
}

/// An audit log entry.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct AuditView {
    /// Sequence number.
    pub sequence: u64,
    /// Time of the action.
    pub at: String,
    /// The user who performed the action. Empty if the node itself did.
    pub user: String,
    /// The action.
    pub action: String,
    /// Kind of the affected object.
    pub entity_kind: String,
    /// ID of the affected object.
    pub entity_id: String,
    /// Details of the change, without secrets.
    pub details: Value,
}

/// One page of the audit log, newest first.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "AuditPage")]
pub struct AuditPage<Entry = AuditView> {
    /// The entries.
    pub data: Vec<Entry>,
    /// The `before` value for the next page. Absent on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}

/// A request to delete old audit log entries.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Trim")]
pub struct TrimAuditRequest {
    /// The first sequence number to keep.
    pub first: u64,
}

/// The result of trimming the audit log.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Trimmed")]
pub struct TrimAuditResponse {
    /// The first retained sequence number.
    pub first: u64,
}

/// A setting.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct SettingView {
    /// Setting name.
    pub name: String,
    /// Setting value.
    pub value: Value,
    /// Object version, for use in `If-Match`.
    pub etag: String,
    /// Last modification time.
    pub changed_at: String,
}

/// A request to save a setting.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SettingDraft")]
pub struct SaveSettingRequest {
    /// The new value.
    pub value: Value,
}

/// Lines from the node's log.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Logs")]
pub struct LogLinesResponse<Line = LogLine> {
    /// The lines, oldest first.
    pub data: Vec<Line>,
    /// The `from` value for the next request.
    pub next: u64,
}

/// An arbitrary JSON object.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct AnyObject(pub BTreeMap<String, Value>);

/// The results of a notification test, in the order that the channels are tried.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Tested")]
pub struct NotificationTestResponse<ChannelResult> {
    /// One result per channel.
    pub results: Vec<ChannelResult>,
}

/// A request to silence an alert.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Silence")]
pub struct SilenceAlertRequest {
    /// How long to silence the alert, such as `4h`. At most one year.
    #[schemars(length(min = 1, max = 20))]
    pub r#for: String,
}
