//! Dry run of one message through a workflow.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{MessageView, SampleMessageInput};

/// The path of a message through a workflow graph.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Trace")]
pub struct WorkflowTraceView {
    /// Each step invocation, in order.
    pub steps: Vec<TraceStep>,
    /// IDs of the sinks that would receive the message or messages derived from it.
    pub sinks: Vec<String>,
    /// Whether the trace was truncated because it has too many steps.
    pub more: bool,
}

/// One invocation of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TraceStep {
    /// Step ID.
    pub node: String,
    /// Step type.
    #[serde(rename = "type")]
    pub kind: String,
    /// The input message.
    pub input: MessageView,
    /// The output messages, one for each edge taken.
    pub outputs: Vec<TraceOutput>,
    /// The outcome of the step.
    pub outcome: TraceOutcome,
    /// The error, if the step failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TraceError>,
}

/// The outcome of a step for one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum TraceOutcome {
    /// The step emitted at least one message.
    Passed,
    /// The step intentionally emitted nothing.
    Dropped,
    /// The step failed, and the message would become a dead letter.
    Failed,
    /// The step is a sink that would receive the message.
    Delivered,
}

/// A message emitted by a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TraceOutput {
    /// ID of the edge taken. Absent if there is no outgoing edge, so the message stops here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<String>,
    /// The output branch, if the step has more than one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// The message.
    pub message: MessageView,
}

/// The error from a failed step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TraceError {
    /// The error message.
    pub message: String,
    /// JSON pointer to the step in the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pointer: Option<String>,
}

/// A request to trace a message through a workflow.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TraceRequest {
    /// The workflow, which does not have to be saved. Only its `nodes`, `edges` and `edition` are used.
    pub workflow: Map<String, Value>,
    /// The message to trace.
    pub message: SampleMessageInput,
}
