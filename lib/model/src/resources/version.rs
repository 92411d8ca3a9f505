//! Request and response types for versions and rollbacks.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::WorkflowView;

/// A version of a workflow.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "VersionView")]
pub struct WorkflowVersionView {
    /// Version number.
    pub version: u64,
    /// The user who saved the version.
    pub author: String,
    /// Description of the change.
    pub message: String,
    /// When the version was saved.
    pub saved_at: String,
    /// The workflow document. Omitted in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub document: Option<Map<String, Value>>,
    /// Its sources, without secrets. Omitted in lists, if the version does not hold them, and for a
    /// token without their scope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sources: Option<Vec<Map<String, Value>>>,
    /// Its sinks, under the same conditions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sinks: Option<Vec<Map<String, Value>>>,
    /// The named connections of its sources and sinks, under the same conditions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connections: Option<Vec<Map<String, Value>>>,
    /// A mark for each secret, by a name such as `sink/orders/password`. It reveals nothing about
    /// the secret, but changes when the secret is replaced.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub marks: BTreeMap<String, SecretMarkView>,
}

/// Identifies a stored secret.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SecretMark")]
pub struct SecretMarkView {
    /// Identifies the encryption key. Two marks can be compared only if this is equal.
    pub key: String,
    /// Differs if the secret was replaced.
    pub digest: String,
}

/// The options of a rollback.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RollbackRequest {
    /// Whether to also restore the sources, sinks and connections that other workflows use.
    pub shared: bool,
    /// Whether the version's steps also apply to the undelivered messages.
    // Earlier releases refuse the field.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(!skip_serializing_if)]
    pub apply_to_backlog: bool,
    /// The sources, sinks and connections to leave as they are, by a name such as `sink/orders`.
    pub keep: Vec<String>,
    /// The secrets to enter again, by a name such as `sink/orders/password`.
    pub secrets: BTreeMap<String, String>,
}

/// The workflow after a rollback.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RolledBackWorkflow {
    /// The workflow.
    #[serde(flatten)]
    pub workflow: WorkflowView,
    /// What the rollback did.
    // Absent only from the response of an earlier release.
    #[schemars(with = "RollbackReport")]
    pub rollback: Option<RollbackReport>,
}

/// What a rollback did, besides restoring the workflow's own document.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RollbackReport {
    /// The version that was restored.
    pub to: u64,
    /// What becomes of the undelivered messages that have other steps. Absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<BacklogEffect>,
    /// What becomes of the sinks and their backlogs.
    #[serde(default)]
    pub plan: super::EditPlan,
    /// The sources, sinks and connections that were restored, by a name such as `sink/orders`.
    pub restored: Vec<String>,
    /// Everything that differs, or may differ, from that version.
    pub not_restored: Vec<NotRestored>,
}

/// Something that a rollback leaves as it is.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct NotRestored {
    /// A source, sink or connection, such as `sink/orders`, or one of its secrets, such as
    /// `sink/orders/password`.
    pub name: String,
    /// Why it is not restored.
    pub reason: NotRestoredReason,
    /// The same as a sentence.
    pub message: String,
}

/// Why a rollback leaves something as it is.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(extend("x-fallback" = "not_recorded"))]
pub enum NotRestoredReason {
    /// The version does not hold it.
    NotRecorded,
    /// Another workflow or the audit log export uses it, and `shared` was not set.
    Shared,
    /// It is listed in `keep`.
    Kept,
    /// The caller may not change it.
    NotPermitted,
    /// It is a secret that has been replaced, or may have been.
    SecretChanged,
}

/// What a rollback would do.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RollbackPreview {
    /// The sources, sinks and connections that differ from the version, and that the caller may
    /// restore.
    pub changes: Vec<RollbackChange>,
    /// What becomes of the undelivered messages that have other steps. Absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<BacklogEffect>,
    /// What becomes of the sinks and their backlogs.
    #[serde(default)]
    pub plan: super::EditPlan,
    /// What cannot be restored, whatever the options.
    pub not_restored: Vec<NotRestored>,
}

/// A source, sink or connection that a rollback can restore.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RollbackChange {
    /// Its name in `keep`, such as `sink/orders`.
    pub name: String,
    /// `source`, `sink` or `connection`.
    pub kind: String,
    /// Its ID.
    pub id: String,
    /// Its current document. Omitted if it has been deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<Map<String, Value>>,
    /// Its document in the version.
    pub after: Map<String, Value>,
    /// Whether it is restored only with `shared`.
    pub shared: bool,
    /// The other workflows that use it.
    pub workflows: Vec<String>,
    /// Its secrets that must or can be entered again.
    pub secrets: Vec<RollbackSecret>,
}

/// A secret that a version ran with, and that is no longer stored for the same address.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct RollbackSecret {
    /// Its name in `secrets`, such as `sink/orders/password`.
    pub name: String,
    /// The option that holds it, such as `password` or `auth.token`.
    pub option: String,
    /// Whether the rollback fails without it. Otherwise, the current secret is kept.
    pub required: bool,
    /// Why it is asked for.
    pub reason: String,
}

/// What a new version does to the undelivered messages that have other steps.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct BacklogEffect {
    /// How many there are for the slowest sink.
    pub messages: u64,
    /// Whether they get the new steps.
    pub applied: bool,
    /// Whether `apply_to_backlog` can give them the new steps.
    pub can_apply: bool,
    /// The same in words.
    pub message: String,
}

/// What publishing a draft would do.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct PublishPreview {
    /// What becomes of the sinks and their backlogs.
    #[serde(default)]
    pub plan: super::EditPlan,
    /// Absent if no undelivered message has other steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backlog: Option<BacklogEffect>,
}
