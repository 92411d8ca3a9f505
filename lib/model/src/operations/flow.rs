//! How a workflow's messages flow: its lag, queues and stateful steps.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The age of a workflow's oldest undelivered message, wherever it waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct WorkflowLag {
    /// The age, in milliseconds.
    pub age_ms: u64,
    /// Whether the age exceeds the limit of the `lag` alert rule.
    pub behind: bool,
    /// What takes the time.
    pub bottleneck: Bottleneck,
    /// The estimated time until the backlog is gone, in milliseconds. Absent unless it is shrinking.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up_ms: Option<u64>,
}

impl WorkflowLag {
    #[doc(hidden)]
    pub fn new(
        age_ms: u64,
        behind: bool,
        bottleneck: Bottleneck,
        catch_up_ms: Option<u64>,
    ) -> Self {
        Self {
            age_ms,
            behind,
            bottleneck,
            catch_up_ms,
        }
    }
}

/// The part of a workflow that limits its throughput.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Bottleneck {
    /// Which kind of part it is.
    pub kind: BottleneckKind,
    /// The ID of the source, step or sink. A step may belong to an earlier version.
    pub id: String,
}

impl Bottleneck {
    #[doc(hidden)]
    pub fn new(kind: BottleneckKind, id: &str) -> Self {
        Self {
            kind,
            id: id.to_owned(),
        }
    }
}

/// A kind of part of a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(extend("x-fallback" = "step"))]
pub enum BottleneckKind {
    /// Messages are already old when they are read.
    Source,
    /// Messages wait for a step.
    Step,
    /// Messages wait for a sink.
    Sink,
}

/// The status of a stateful operator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct OperatorStatus {
    /// The watermark of an `aggregate` or `join` step, in milliseconds since the Unix epoch. Absent
    /// until every input has sent a message or is idle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watermark_ms: Option<i64>,
    /// Number of late events in the current run.
    pub late_events: u64,
    /// Approximate size of the state in memory.
    pub state_bytes: u64,
}

/// The undeleted messages of a `queue` sink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct QueueDepth {
    /// How many wait for a consumer. Those that the steps have yet to filter out are included.
    pub waiting: u64,
    /// How many a consumer holds.
    pub in_flight: u64,
    /// How many it has dropped in this run, because of `max_age_ms` or `max_backlog_bytes`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub dropped: u64,
    /// When it last did, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped_ms: Option<u64>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl QueueDepth {
    #[doc(hidden)]
    pub fn new(waiting: u64, in_flight: u64) -> Self {
        Self {
            waiting,
            in_flight,
            ..Self::default()
        }
    }
}
