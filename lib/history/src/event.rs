//! Events in the history of a node or workflow.

use hermod_sdk::ErrorCause;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The kind of an event.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(rename = "Happened")]
pub enum HistoryEventKind {
    /// A node started for the first time.
    NodeStarted,
    /// A node was down. `text` says whether it was stopped or killed.
    NodeAway,
    /// A workflow started on a node.
    WorkflowStarted,
    /// A workflow was handed over from the node `from` to this one.
    WorkflowMoved,
    /// A workflow was taken over from the node `from`, whose lease had expired.
    WorkflowTakenOver,
    /// A workflow failed to run.
    WorkflowFailed,
    /// A workflow completed.
    WorkflowCompleted,
    /// A source was unavailable. `text` gives the reason.
    SourceAway,
    /// A sink was unavailable. `text` gives the reason.
    SinkAway,
    /// There was no capacity for new messages.
    NoRoom,
    /// A user created a workflow or saved a new version.
    WorkflowPublished,
    /// A user started a workflow.
    WorkflowSwitchedOn,
    /// A user stopped a workflow.
    WorkflowSwitchedOff,
    /// A user deleted a workflow.
    WorkflowRemoved,
    /// A user changed a source or sink.
    ConnectionChanged,
    /// A user made another administrative change. `text` is the audit log action.
    Administered,
    /// An alert was sent.
    Alert,
    /// The schema of the table `part` changed, or a sink altered its copy. `text` says how.
    SchemaChanged,
    /// A copy of the table `part` diverged from it. `text` gives the reason.
    TableDiverged,
    /// The table `part` is no longer diverged. `text` says how it was repaired.
    TableRepaired,
    /// Messages became dead letters at the step `part`. `text` gives the first reason.
    DeadLettered,
    /// The target of the sink `part` lacks messages that it had committed. `text` says what becomes of them.
    TargetLoss,
    /// That target has them again.
    TargetHealed,
}

/// An event, either instantaneous or with a duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "Event")]
pub struct HistoryEvent {
    /// Start time, in Unix milliseconds.
    pub at_ms: u64,
    /// End time. Absent while the event is ongoing, and equal to `at_ms` for an instantaneous
    /// event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// The kind of event.
    pub kind: HistoryEventKind,
    /// The node that reported the event or is affected by it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub node: String,
    /// The affected workflow.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub workflow: String,
    /// The affected source, sink or other component.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub part: String,
    /// The reason, as reported by the external system.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The cause of a failure or an outage. Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<ErrorCause>,
    /// The columns that a schema change concerns, as far as they are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
    /// Number of messages that became dead letters during the event, or that a target has lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    /// The node that previously ran the workflow.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub from: String,
    /// The user who caused the event.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
    /// The workflow version associated with the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// Number of failed attempts during the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<u64>,
    /// Peak number of waiting messages during the event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<u64>,
    /// Number of affected workflows, if more than one. `workflow` is then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workflows: Option<u64>,
}

impl HistoryEvent {
    /// Creates an instantaneous event.
    pub fn at(at_ms: u64, kind: HistoryEventKind) -> Self {
        Self {
            until_ms: Some(at_ms),
            ..Self::since(at_ms, kind)
        }
    }

    /// Creates an ongoing event.
    pub fn since(at_ms: u64, kind: HistoryEventKind) -> Self {
        Self {
            at_ms,
            until_ms: None,
            kind,
            node: String::new(),
            workflow: String::new(),
            part: String::new(),
            text: String::new(),
            cause: None,
            columns: Vec::new(),
            messages: None,
            from: String::new(),
            by: String::new(),
            version: None,
            failures: None,
            waiting: None,
            workflows: None,
        }
    }

    /// Sets the affected workflow.
    #[must_use]
    pub fn of(mut self, workflow: &str) -> Self {
        workflow.clone_into(&mut self.workflow);
        self
    }

    /// Sets the affected source, sink or other component.
    #[must_use]
    pub fn part(mut self, part: &str) -> Self {
        part.clone_into(&mut self.part);
        self
    }

    /// Sets the reason.
    #[must_use]
    pub fn with_reason(mut self, text: impl Into<String>) -> Self {
        self.text = text.into();
        self
    }

    /// Sets the user who caused the event.
    #[must_use]
    pub fn by(mut self, user: &str) -> Self {
        user.clone_into(&mut self.by);
        self
    }
}
