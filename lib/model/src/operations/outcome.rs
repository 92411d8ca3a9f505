//! The outcomes of buffered messages, and the jobs that resend them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ResendJob, ResendJobRequest};

/// Selects messages whose outcomes are wanted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutcomeQuery {
    /// The node that listed the messages. Defaults to the node that runs the workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub node: Option<String>,
    /// The epoch that the sequence numbers belong to.
    pub epoch: u64,
    /// The sequence numbers.
    #[schemars(length(min = 1, max = 500))]
    pub seqs: Vec<u64>,
}

/// The outcomes of messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct OutcomePage {
    /// The node that has the messages and their dead letters.
    pub node: String,
    /// The outcomes, in the order of the request.
    pub data: Vec<MessageOutcome>,
}

/// An operation on a workflow's resend job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResendCommand {
    /// Changes nothing.
    Read,
    /// Starts a job.
    Start(ResendJobRequest),
    /// Cancels the running job.
    Cancel,
}

/// The state of resending in a workflow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ResendStatus {
    /// The latest job. Absent if the workflow has had none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<ResendJob>,
}

/// What became of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MessageOutcome {
    /// Sequence number.
    pub seq: u64,
    /// The workflow version that handled the message. Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The outcome at each sink of that version. Empty if nothing is known.
    pub sinks: Vec<SinkOutcome>,
}

impl MessageOutcome {
    /// Returns the outcome of a message of which nothing is known.
    pub fn unknown(seq: u64) -> Self {
        Self {
            seq,
            version: None,
            sinks: Vec::new(),
        }
    }
}

/// What became of a message at one sink.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SinkOutcome {
    /// Sink ID.
    pub sink: String,
    /// The outcome.
    pub outcome: DeliveryOutcome,
    /// Number of messages ahead of a pending one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ahead: Option<u64>,
    /// Sequence number of the message's dead letter, while that is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dead_letter: Option<u64>,
    /// The stateful step that the message went to. What that step emits are new messages, with
    /// outcomes of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
}

/// The outcome of a message at a sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DeliveryOutcome {
    /// The sink confirmed it.
    Delivered,
    /// It was not routed to the sink.
    Filtered,
    /// The message, or a part of it, became a dead letter.
    DeadLettered,
    /// It became a dead letter, which was replayed as a new message.
    Replayed,
    /// A user skipped it, or it is a table event that the sink does not apply.
    Skipped,
    /// The sink has yet to confirm it.
    Pending,
    /// The outcome was not recorded, or is no longer.
    Unknown,
}
