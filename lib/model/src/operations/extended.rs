//! Platform responses with fields that were added after their base types were released.
//!
//! Implementors of the API's `Platform` trait construct the base types directly, so adding a
//! field would be a breaking change. New fields go in `more` instead. Both parts serialize as one
//! JSON object.

use std::{
    borrow::Cow,
    ops::{Deref, DerefMut},
};

use hermod_sdk::ErrorCause;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ConnectorFindingView, OperatorStatus, QueueDepth, TableSummary, WorkflowLag};

// Former names, for programs written against released versions.
#[doc(hidden)]
pub use self::{
    ConnectionTestExtension as ProbeMore, DeadLetterGroupExtension as GroupMore,
    ExtendedConnectionTestResult as Probe, ExtendedDeadLetter as DeadLetter,
    ExtendedDeadLetterGroup as LetterGroup, ExtendedDeadLetterGroups as LetterGroups,
    ExtendedDeadLetterJob as Job, ExtendedDeadLetterPage as DeadLetterPage,
    ExtendedJobNodeProgress as JobPart, ExtendedReplayedDeadLetter as ReplayOf,
    ExtendedSinkState as SinkState, ExtendedSourceState as SourceState,
    ExtendedWorkflowStatus as WorkflowStatus, JobNodeProgressExtension as PartMore,
    ReplayedDeadLetterExtension as ReplayMore, SinkStateExtension as SinkMore,
    SourceStateExtension as SourceMore, WithExtension as Extended,
};

/// A released type together with its extension fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WithExtension<Released, More> {
    /// The released base type.
    #[serde(flatten)]
    pub released: Released,
    /// The extension fields.
    #[serde(flatten)]
    pub more: More,
}

impl<Released, More: Default> From<Released> for WithExtension<Released, More> {
    fn from(base: Released) -> Self {
        Self {
            released: base,
            more: More::default(),
        }
    }
}

impl<Released, More> Deref for WithExtension<Released, More> {
    type Target = Released;

    fn deref(&self) -> &Released {
        &self.released
    }
}

impl<Released, More> DerefMut for WithExtension<Released, More> {
    fn deref_mut(&mut self) -> &mut Released {
        &mut self.released
    }
}

/// Uses the schema of the base type, with the extension's properties added.
impl<Released: JsonSchema, More: JsonSchema> JsonSchema for WithExtension<Released, More> {
    fn schema_name() -> Cow<'static, str> {
        Released::schema_name()
    }

    fn schema_id() -> Cow<'static, str> {
        format!("{}+{}", Released::schema_id(), More::schema_id()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut extended = Released::json_schema(generator);
        let mut extension = More::json_schema(generator);
        for keyword in ["properties", "required"] {
            match (extended.get_mut(keyword), extension.remove(keyword)) {
                (Some(Value::Object(existing)), Some(Value::Object(added))) => {
                    existing.extend(added);
                }
                (Some(Value::Array(existing)), Some(Value::Array(added))) => existing.extend(added),
                _ => {}
            }
        }
        extended
    }
}

/// The result of a connection test for a source or sink.
pub type ExtendedConnectionTestResult =
    WithExtension<super::ConnectionTestResult, ConnectionTestExtension>;

/// Extension fields for [`ExtendedConnectionTestResult`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "ProbeMore")]
pub struct ConnectionTestExtension {
    /// Missing prerequisites and other findings about the external system.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<ConnectorFindingView>,
}

/// A workflow's status, as reported by its owner.
pub type ExtendedWorkflowStatus = super::WorkflowStatus<ExtendedSourceState, ExtendedSinkState>;

impl ExtendedWorkflowStatus {
    /// Returns the cause of `reason`, if it is known.
    pub fn reason_cause(&self) -> Option<ErrorCause> {
        self.source.as_ref()?.more.workflow_cause
    }

    /// Returns the lag, if the workflow does not keep up.
    pub fn lag(&self) -> Option<&WorkflowLag> {
        self.source.as_ref()?.more.lag.as_ref()
    }

    /// Returns the source's warning, such as that messages are stranded on another node.
    pub fn warning(&self) -> Option<&str> {
        self.source.as_ref()?.more.report.as_ref()?["warning"].as_str()
    }

    /// Returns the losses that a user has yet to heal or accept, each with its sink's ID.
    pub fn open_target_losses(&self) -> impl Iterator<Item = (&str, super::TargetLoss)> {
        self.sinks.iter().filter_map(|sink| {
            let loss = sink.more.target_loss.filter(super::TargetLoss::is_open)?;
            Some((&*sink.id, loss))
        })
    }

    /// Returns the ID of the source whose gap has failed the workflow, if this remedy can restart it.
    pub fn gap_in(&self, remedy: super::Remedy) -> Option<&str> {
        let source = self
            .source
            .as_ref()
            .filter(|_| self.state == super::WorkflowState::Failed)?;
        let has_remedy = source.more.remedies.contains(&remedy);
        source.more.gap_in.as_deref().filter(|_| has_remedy)
    }

    /// Returns whether the lag exceeds its limit.
    pub fn is_behind(&self) -> bool {
        self.lag().is_some_and(|lag| lag.behind)
    }

    /// Returns how many messages wait for the slowest sink, including orphaned ones.
    pub fn undelivered(&self) -> u64 {
        let slowest = self.sinks.iter().map(|sink| sink.backlog).max();
        let orphaned = self.source.as_ref().and_then(|source| source.more.orphaned);
        slowest.unwrap_or(0) + orphaned.unwrap_or(0)
    }

    /// Returns why the workflow is not running, or else the cause of its longest outage.
    pub fn main_cause(&self) -> Option<ErrorCause> {
        if self.state != super::WorkflowState::Running {
            return self.reason_cause();
        }

        let source = self
            .source
            .iter()
            .map(|source| (&source.trouble, source.more.cause));
        let sinks = self
            .sinks
            .iter()
            .map(|sink| (&sink.trouble, sink.more.cause));
        source
            .chain(sinks)
            .filter_map(|(trouble, cause)| Some((trouble.as_ref()?.blocked_since_ms, cause)))
            .min()?
            .1
    }
}

impl From<super::WorkflowStatus> for ExtendedWorkflowStatus {
    fn from(base: super::WorkflowStatus) -> Self {
        base.map(Into::into, Into::into)
    }
}

impl From<ExtendedWorkflowStatus> for super::WorkflowStatus {
    fn from(extended: ExtendedWorkflowStatus) -> Self {
        extended.map(|source| source.released, |sink| sink.released)
    }
}

/// A source's status, as reported by its owner.
pub type ExtendedSourceState = WithExtension<super::SourceState, SourceStateExtension>;

/// Extension fields for [`ExtendedSourceState`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "SourceMore")]
pub struct SourceStateExtension {
    /// The source's own report: `phase`, `gauges` (each with `name` and `value`) and `warning`.
    /// During a snapshot it also has `snapshot`, with `rows_done`, `rows`, `tables_done`, `tables`
    /// and `began_ms`. If `warning` names diverged tables, `tables_warning` repeats that part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<Value>,
    /// Kind of the error in `trouble`, such as `unavailable`, `auth` or `misconfigured`. Absent if
    /// unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_kind: Option<String>,
    /// Cause of the error in `trouble`. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<ErrorCause>,
    /// Cause of the workflow's `reason`. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workflow_cause: Option<ErrorCause>,
    /// How far back repeated push requests are recognized, in seconds. This is less than the
    /// configured window if keys were evicted early. Absent if the workflow stores no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_window_seconds: Option<u64>,
    /// How many tables the workflow has, and how many of them have diverged. Absent if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tables: Option<TableSummary>,
    /// Number of undelivered messages in the workflow's orphaned backlogs, which its sinks' backlogs
    /// do not include. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orphaned: Option<u64>,
    /// The workflow's lag. Absent while it keeps up or is not running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<WorkflowLag>,
    /// Number of undelivered messages that keep the steps of an earlier version. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_steps: Option<u64>,
    /// Whether the current steps cannot be applied to some of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub old_steps_locked: bool,
    /// The objects of the source's schema that a copy to a SQL database leaves out, as of the start of this run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_copied: Vec<String>,
    /// The latest version, if it could not start and an earlier one runs in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_version: Option<crate::resources::PendingVersion>,
    /// The ID of the source that has failed because changes are missing, if an action can restart it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap_in: Option<String>,
    /// The actions that end the source's failure, best first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<super::Remedy>,
}

/// A sink's status, as reported by its owner.
pub type ExtendedSinkState = WithExtension<super::SinkState, SinkStateExtension>;

/// Extension fields for [`ExtendedSinkState`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "SinkMore")]
pub struct SinkStateExtension {
    /// The actions that end the sink's failure, best first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<super::Remedy>,
    /// Number of messages delivered in the current run. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivered: Option<u64>,
    /// Start of the run that `delivered` and the step and edge counts cover, in milliseconds since
    /// the Unix epoch. A new version, a restart and a failover each start a new run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivered_since_ms: Option<u64>,
    /// Circuit breaker state: `closed` during normal operation, `open` while writes are suspended
    /// after an outage, or `half_open` while a small batch tests for recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub breaker: Option<String>,
    /// Current maximum batch size, in messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch_messages: Option<u64>,
    /// How many requests may be in flight at present. Absent unless the sink is written per key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests_max: Option<u64>,
    /// How many messages of failing or slow keys wait outside the buffer. They are part of the backlog.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parked: Option<u64>,
    /// Sequence number of the oldest failing message, or of the first in a failing batch. Absent if
    /// there is none that could be sent to the dead-letter queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocking_seq: Option<u64>,
    /// The key or the ordering rule that holds the sink back, and what to do about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bottleneck: Option<String>,
    /// The age of the oldest message that the sink has yet to receive, in milliseconds. Absent while it keeps up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag_ms: Option<u64>,
    /// The estimated time until its backlog is gone, in milliseconds. Absent unless that is shrinking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up_ms: Option<u64>,
    /// What the sink's target has lost by going back in time. A loss that is healed or accepted shows for a day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_loss: Option<super::TargetLoss>,
    /// Where the messages of a `queue` sink are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<QueueDepth>,
    /// Whether a user has paused the sink. A paused sink receives nothing, and its backlog is
    /// retained.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Number of messages, open windows or unmatched rows that a stateful step holds, in addition
    /// to its backlog. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held: Option<u64>,
    /// The watermark, late events and state size of a stateful step. Absent for other sinks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<OperatorStatus>,
    /// Kind of the error in `trouble`, such as `unavailable`, `auth` or `misconfigured`. Absent if
    /// unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error_kind: Option<String>,
    /// Cause of the error in `trouble`. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<ErrorCause>,
}

/// Dead letters from all nodes, ordered by sequence number within each node.
pub type ExtendedDeadLetterPage = super::DeadLetterPage<ExtendedDeadLetter>;

impl From<super::DeadLetterPage> for ExtendedDeadLetterPage {
    fn from(base: super::DeadLetterPage) -> Self {
        base.map(Into::into)
    }
}

impl From<ExtendedDeadLetterPage> for super::DeadLetterPage {
    fn from(extended: ExtendedDeadLetterPage) -> Self {
        extended.map(Into::into)
    }
}

/// A dead letter, identified by its node and sequence number.
pub type ExtendedDeadLetter = super::DeadLetterView<ExtendedReplayedDeadLetter>;

impl From<super::DeadLetterView> for ExtendedDeadLetter {
    fn from(base: super::DeadLetterView) -> Self {
        base.map(Into::into)
    }
}

impl From<ExtendedDeadLetter> for super::DeadLetterView {
    fn from(extended: ExtendedDeadLetter) -> Self {
        extended.map(|previous| previous.released)
    }
}

/// The earlier dead letter that a message was replayed from.
pub type ExtendedReplayedDeadLetter =
    WithExtension<super::ReplayedDeadLetter, ReplayedDeadLetterExtension>;

/// Extension fields for [`ExtendedReplayedDeadLetter`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "ReplayMore")]
pub struct ReplayedDeadLetterExtension {
    /// Time of the original failure, in milliseconds since the Unix epoch. Absent if no longer
    /// known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_ms: Option<u64>,
}

/// The open dead letters of all nodes, grouped by cause.
pub type ExtendedDeadLetterGroups = super::DeadLetterGroups<ExtendedDeadLetterGroup>;

impl From<super::DeadLetterGroups> for ExtendedDeadLetterGroups {
    fn from(base: super::DeadLetterGroups) -> Self {
        base.map(Into::into)
    }
}

impl From<ExtendedDeadLetterGroups> for super::DeadLetterGroups {
    fn from(extended: ExtendedDeadLetterGroups) -> Self {
        extended.map(|group| group.released)
    }
}

/// Open dead letters with the same workflow, origin, error kind and reason.
pub type ExtendedDeadLetterGroup = WithExtension<super::DeadLetterGroup, DeadLetterGroupExtension>;

/// Extension fields for [`ExtendedDeadLetterGroup`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "GroupMore")]
pub struct DeadLetterGroupExtension {
    /// Number of dead letters in the group that failed again after a replay.
    #[serde(default)]
    pub again: u64,
}

/// A background job that replays or discards dead letters.
pub type ExtendedDeadLetterJob = super::DeadLetterJob<ExtendedJobNodeProgress>;

impl From<super::DeadLetterJob> for ExtendedDeadLetterJob {
    fn from(base: super::DeadLetterJob) -> Self {
        base.map(Into::into)
    }
}

impl From<ExtendedDeadLetterJob> for super::DeadLetterJob {
    fn from(extended: ExtendedDeadLetterJob) -> Self {
        extended.map(|progress| progress.released)
    }
}

/// A job's progress on one node.
pub type ExtendedJobNodeProgress = WithExtension<super::JobNodeProgress, JobNodeProgressExtension>;

/// Extension fields for [`ExtendedJobNodeProgress`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "PartMore")]
pub struct JobNodeProgressExtension {
    /// The node's next dead letter sequence number when the job started. Messages that fail again
    /// are numbered from here. Absent until known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<u64>,
}
