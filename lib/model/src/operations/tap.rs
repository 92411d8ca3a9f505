//! Live tap: samples the messages that pass along an edge of a running workflow.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::MessageView;

/// A poll for tapped messages, sent twice a second while a viewer is connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TapQuery {
    /// Unique viewer ID. Viewers that stop polling expire after a few seconds.
    pub viewer: String,
    /// Edge ID.
    pub edge: String,
    /// Only messages whose displayed form contains this string.
    pub contains: Option<String>,
    /// The epoch being tapped. Absent in the first poll, then copied from the response.
    pub epoch: Option<u64>,
}

/// The messages that passed along the edge since the previous poll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TapPollResponse {
    /// The epoch being tapped.
    pub epoch: u64,
    /// A sample of the messages, with credentials masked (I10).
    pub messages: Vec<TappedMessage>,
    /// Number of messages that passed along the edge since the first poll.
    pub seen: u64,
    /// Number of those that were not sampled or did not fit in the tap's buffer.
    pub dropped: u64,
}

/// A message that passed along the tapped edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TappedMessage {
    /// Position among the messages seen since the tap started, counting from 1.
    pub seq: u64,
    /// Sequence number in the workflow's buffer. It can be compared with the `next` fields in the
    /// workflow and sink statuses.
    pub number: u64,
    /// The epoch that `number` belongs to.
    pub epoch: u64,
    /// When the message passed along the edge, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The message, truncated to 64 KiB, with likely credentials masked.
    pub message: MessageView,
    /// The message as the source produced it, truncated and masked in the same way. Absent if no
    /// step has modified it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entered: Option<MessageView>,
}

/// Message counts for the edge since the tap started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TapCount {
    /// Total number of messages.
    pub seen: u64,
    /// Number of messages sent to the viewer.
    pub shown: u64,
    /// Number of messages skipped because the rate was too high.
    pub dropped: u64,
}

/// Signals the end of the tap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TapEnd {
    /// Human-readable reason.
    pub reason: String,
}
