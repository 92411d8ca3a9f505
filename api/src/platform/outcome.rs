//! The outcomes of buffered messages, and the jobs that resend them.

use hermod_engine::internal::{MessageOutcome, ResendJob, ResendJobRequest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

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
