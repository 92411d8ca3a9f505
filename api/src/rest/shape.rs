//! What requests and answers look like.

mod document;
mod people;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{
    LogLine,
    platform::{Backlog, Cluster, Connector, ProblemAt},
};

pub(crate) use document::{
    BundleDraft, BundleView, ConnectionDraft, ConnectionView, Findings, Overview, Users,
    VersionView, WorkflowBrief, WorkflowDraft, WorkflowView,
};
pub(crate) use people::{
    Login, Me, NewToken, NewUser, PasswordChange, PasswordReset, SessionView, Setup, SetupState,
    TokenMade, TokenView, UserChange, UserView,
};

/// What an id may be: it stands in paths.
pub(crate) const ID_PATTERN: &str = r"^[A-Za-z0-9][A-Za-z0-9_.@-]{0,99}$";

/// What the name of a schema may be: workflows name one with its version behind an `@`.
pub(crate) const SCHEMA_NAME_PATTERN: &str = r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,99}$";

/// A page of a list.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Page<T> {
    /// The objects of the page.
    pub(crate) data: Vec<T>,
    /// How many there are on all pages.
    pub(crate) total: usize,
}

/// Everything of a list that is never long.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Whole<T> {
    /// The objects.
    pub(crate) data: Vec<T>,
}

/// A problem document (RFC 9457).
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "only its schema is used; the answer is made in one place"
)]
pub(crate) struct ProblemShape {
    /// A name of the error, `urn:hermod:error:` and its code.
    r#type: String,
    /// What it is, the same for every occurrence.
    title: String,
    /// The status of the answer.
    status: u16,
    /// What it is this time.
    detail: String,
    /// The code; each has a page in the documentation.
    code: String,
    /// What to do.
    hint: String,
    /// The command that tells more.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    more: String,
    /// Everything that is wrong with a document.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    errors: Vec<ProblemAt>,
}

/// All connectors.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Connectors<'a> {
    /// Sources first.
    pub(crate) data: &'a [Connector],
}

/// A worker.
#[derive(Serialize, JsonSchema)]
pub(crate) struct WorkerView {
    /// Its id.
    pub(crate) id: String,
    /// For people.
    pub(crate) name: String,
    /// The id of the node behind it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) node: Option<String>,
    /// Whether it was heard of lately.
    pub(crate) alive: bool,
    /// When it was last heard of.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) seen_at: Option<String>,
    /// Whether it gives its workflows away.
    pub(crate) draining: bool,
    /// Workflows whose lease it holds.
    pub(crate) workflows: usize,
    /// Everything else that it says of itself.
    pub(crate) details: Map<String, Value>,
    /// The version, as `If-Match` takes it.
    pub(crate) etag: String,
}

/// The cluster as one node knows it.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Cluster")]
pub(crate) struct ClusterView {
    #[serde(flatten)]
    pub(crate) cluster: Cluster,
    /// How many losses it survives, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) outlook: Option<String>,
    /// What would make it survive more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) advice: Option<String>,
    /// Whether too few voters are reachable for any change. Earlier releases omit it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) quorum_lost: Option<bool>,
}

/// A worker that says what it is.
#[derive(Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WorkerDraft {
    /// Its id, `--worker-guid`.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// For people; its id unless told otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub(crate) name: Option<String>,
    /// Where it runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 255))]
    pub(crate) host: Option<String>,
    /// Where it answers probes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) port: Option<u16>,
    /// For people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub(crate) description: Option<String>,
}

/// What waits on the disks of nodes.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Backlogs {
    /// The streams.
    pub(crate) data: Vec<Backlog>,
}

/// A stream to be declared lost, by name.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Loss {
    /// Its workflow.
    #[schemars(length(min = 1, max = 100))]
    pub(crate) workflow: String,
    /// Its name.
    #[schemars(length(min = 1, max = 500))]
    pub(crate) stream: String,
    /// Why.
    #[schemars(length(min = 1, max = 1000))]
    pub(crate) reason: String,
}

/// An entry of the journal.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AuditView {
    /// Its number.
    pub(crate) sequence: u64,
    /// When.
    pub(crate) at: String,
    /// Who; empty for the node itself.
    pub(crate) user: String,
    /// What.
    pub(crate) action: String,
    /// Done to what.
    pub(crate) entity_kind: String,
    /// Done to which.
    pub(crate) entity_id: String,
    /// What changed; secrets are left out.
    pub(crate) details: Value,
}

/// A piece of the journal, newest first.
#[derive(Serialize, JsonSchema)]
pub(crate) struct AuditPage {
    /// The entries.
    pub(crate) data: Vec<AuditView>,
    /// The `before` of the next page; absent on the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) next: Option<u64>,
}

/// How much of the journal is let go of.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Trim {
    /// The first number that stays.
    pub(crate) first: u64,
}

/// Where the journal begins.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Trimmed {
    /// The first number that is kept.
    pub(crate) first: u64,
}

/// A setting.
#[derive(Serialize, JsonSchema)]
pub(crate) struct SettingView {
    /// Its name.
    pub(crate) name: String,
    /// Its value.
    pub(crate) value: Value,
    /// The version, as `If-Match` takes it.
    pub(crate) etag: String,
    /// When it was last changed.
    pub(crate) changed_at: String,
}

/// A setting to be written.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SettingDraft {
    /// Its value.
    pub(crate) value: Value,
}

/// Lines of the node's log.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Logs {
    /// The lines, oldest first.
    pub(crate) data: Vec<LogLine>,
    /// The `from` of the next question.
    pub(crate) next: u64,
}

/// A schema of anything.
#[derive(Serialize, JsonSchema)]
#[serde(transparent)]
pub(crate) struct AnyObject(pub(crate) BTreeMap<String, Value>);
