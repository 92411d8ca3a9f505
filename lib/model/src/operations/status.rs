//! Runtime status of workflows.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(extend("x-fallback" = "unknown"))]
pub enum WorkflowState {
    /// The workflow is enabled but not yet assigned to a node.
    Waiting,
    /// Sources and sinks are being tested.
    Probing,
    /// The workflow is processing messages.
    Running,
    /// Ingest has stopped, and the remaining messages are being delivered.
    Draining,
    /// The workflow was stopped on request.
    Stopped,
    /// The source is exhausted, and all messages have been delivered.
    Completed,
    /// The workflow stopped with an error that needs attention.
    Failed,
    /// The state is unknown because the workflow's node is not responding.
    Unknown,
}

/// The state in a [`WorkflowStatus`] as the server spells it, so that a client can show one that it
/// does not know.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
pub struct StateName {
    /// Absent if the workflow never ran.
    pub state: Option<String>,
}

/// A workflow's status, as reported by its owner.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(bound(deserialize = "Source: Deserialize<'de>, Sink: Deserialize<'de>"))]
#[schemars(rename = "WorkflowStatus")]
pub struct WorkflowStatus<Source = SourceState, Sink = SinkState> {
    /// Workflow ID.
    pub workflow: String,
    /// Current state.
    pub state: WorkflowState,
    /// Why the workflow is not running normally.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The reporting node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The epoch of the current run (I5).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// The workflow version that is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// When the node started running this version, in milliseconds since the Unix epoch. Absent if
    /// it is not running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// Number of messages in the buffer. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub buffered: Option<u64>,
    /// Sequence number of the next message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
    /// Number of open dead letters. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_letters: Option<u64>,
    /// Source status. Absent if the workflow has never run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// Status of each sink.
    #[serde(default)]
    #[schemars(extend("default" = []))]
    pub sinks: Vec<Sink>,
    /// Message counts per step for the current run. Included only when the status of a single
    /// workflow is fetched from the node that runs it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<StepMessageCounts>,
    /// Message counts per edge for the current run. Included whenever `nodes` is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edges: Vec<EdgeMessageCount>,
    /// Time of this status, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

impl WorkflowStatus {
    /// Creates a status in which only the state is known.
    pub fn new(workflow: impl Into<String>, state: WorkflowState, at_ms: u64) -> Self {
        Self {
            workflow: workflow.into(),
            state,
            reason: None,
            node: None,
            epoch: None,
            version: None,
            since_ms: None,
            buffered: None,
            next: None,
            dead_letters: None,
            source: None,
            sinks: Vec::new(),
            nodes: Vec::new(),
            edges: Vec::new(),
            at_ms,
        }
    }
}

impl<Source, Sink> WorkflowStatus<Source, Sink> {
    /// Converts the source and sink statuses to other types.
    pub(super) fn map<OtherSource, OtherSink>(
        self,
        source: impl FnOnce(Source) -> OtherSource,
        sink: impl FnMut(Sink) -> OtherSink,
    ) -> WorkflowStatus<OtherSource, OtherSink> {
        WorkflowStatus {
            workflow: self.workflow,
            state: self.state,
            reason: self.reason,
            node: self.node,
            epoch: self.epoch,
            version: self.version,
            since_ms: self.since_ms,
            buffered: self.buffered,
            next: self.next,
            dead_letters: self.dead_letters,
            source: self.source.map(source),
            sinks: self.sinks.into_iter().map(sink).collect(),
            nodes: self.nodes,
            edges: self.edges,
            at_ms: self.at_ms,
        }
    }
}

/// An ongoing outage of a source or sink, from its first failure until its next success.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Trouble")]
pub struct ConnectorOutageStatus {
    /// The most recent error.
    pub blocked: String,
    /// Time of the first failure, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub blocked_since_ms: u64,
    /// Time of the most recent failure, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub blocked_latest_ms: u64,
    /// Number of failures during the outage.
    #[serde(default)]
    pub failures: u64,
}

/// A source's status, as reported by its owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SourceState {
    /// Source ID.
    pub id: String,
    /// Connector type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Ingest time of the newest message, in milliseconds since the Unix epoch. Absent until the
    /// first message of the current run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_ms: Option<u64>,
    /// The current outage, if any.
    #[serde(flatten)]
    pub trouble: Option<ConnectorOutageStatus>,
}

/// A sink's status, as reported by its owner.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SinkState {
    /// Sink ID.
    pub id: String,
    /// Connector type.
    #[serde(rename = "type")]
    pub kind: String,
    /// Number of messages waiting for delivery.
    pub backlog: u64,
    /// Ingest time of the oldest message being delivered, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<u64>,
    /// Sequence number of the next message to confirm. Also advances past dead letters and messages
    /// that are not routed to this sink.
    pub next: u64,
    /// The current outage, if any.
    #[serde(flatten)]
    pub trouble: Option<ConnectorOutageStatus>,
    /// Whether the sink has fallen behind and is catching up from the log independently.
    #[serde(default)]
    pub lagging: bool,
}

/// Message counts for a workflow step in the current run. Counts reset when a new run starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "NodeCount")]
pub struct StepMessageCounts {
    /// Step ID.
    pub id: String,
    /// Number of messages received.
    pub processed: u64,
    /// Number of messages that failed, including those that a sink rejected permanently.
    pub errors: u64,
    /// The most recent error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<StepLastError>,
}

/// The most recent error of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LastError")]
pub struct StepLastError {
    /// The error message. Never contains payload data.
    pub message: String,
    /// Time of the error, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

/// The message count for a workflow edge in the current run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EdgeCount")]
pub struct EdgeMessageCount {
    /// Edge ID. An edge without an explicit ID is named `FROM-TO` or `FROM-BRANCH-TO`.
    pub id: String,
    /// Number of messages that passed along the edge.
    pub passed: u64,
}
