//! Background jobs that resend retained messages.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A request to resend retained messages in the background.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResendJobRequest {
    /// An ID of the client's choice. Repeating the request of the latest job returns that job.
    #[schemars(length(min = 1, max = 100))]
    pub id: String,
    /// The `epoch` with which the messages were listed.
    pub epoch: u64,
    /// First sequence number, inclusive.
    pub from: u64,
    /// End sequence number, exclusive.
    pub until: u64,
    /// Only messages whose ID, key or payload contains this string.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub contains: Option<String>,
    /// The sinks to resend to. Defaults to all of the workflow's sinks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 256))]
    pub sinks: Vec<String>,
}

/// A background job that resends retained messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ResendJob {
    /// The request that started the job.
    pub request: ResendJobRequest,
    /// Job state.
    pub state: ResendJobState,
    /// The buffer that the sequence numbers refer to.
    pub stream: String,
    /// Sequence number of the next message to read.
    pub next: u64,
    /// Sequence number at which the job ends.
    pub end: u64,
    /// Number of messages added to the sinks' backlogs.
    pub sent: u64,
    /// Number of messages that were no longer retained when the job reached them.
    pub expired: u64,
    /// Start time, in milliseconds since the Unix epoch.
    pub started_ms: u64,
}

/// The state of a resend job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
#[schemars(extend("x-fallback" = "interrupted"))]
pub enum ResendJobState {
    /// The job advances whenever the workflow runs and its sinks keep up.
    Running,
    /// The job has reached the end of its range.
    Done,
    /// A user cancelled the job, or removed all of its sinks.
    Cancelled,
    /// The workflow has continued with another buffer, as after a failover with a file buffer. The
    /// job may have sent more than `sent` messages, and sends no others.
    Interrupted,
}
