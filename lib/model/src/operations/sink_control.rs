//! Manual controls for the sinks of a running workflow.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Prefix of the settings that list paused sinks, followed by the workflow ID.
pub const PAUSED_SINKS_KEY_PREFIX: &str = ".paused/";

/// A control command that takes effect on a sink immediately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SinkControlCommand {
    /// Retries an unreachable sink without waiting for the backoff.
    Try,
    /// Skips all messages with a lower sequence number.
    Skip(u64),
    /// Sends the blocking message to the dead-letter queue, if it has this sequence number or none
    /// is given.
    DeadLetter(Option<u64>),
    /// Sends the waiting messages of this key to the dead-letter queue, if it is failing.
    DeadLetterKey(String),
    /// Heals or accepts the target's loss, if it was noticed at this time or none is given.
    DecideLoss(super::TargetLossDecision, Option<u64>),
}

/// A request to skip a sink's backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Skip")]
pub struct SkipBacklogRequest {
    /// The first sequence number to deliver. Use the `next` value that the workflow's status showed
    /// when you decided to skip.
    pub until: u64,
}

/// A request to send the message that blocks a sink to the dead-letter queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DeadLetterBlockingRequest {
    /// The sink's `blocking_seq` in the status that you saw. If another message blocks the sink by
    /// now, the request fails.
    #[serde(default)]
    pub seq: Option<u64>,
}

/// A request to send the waiting messages of a failing key to the dead-letter queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct DeadLetterKeyRequest {
    /// The key, as the sink's `bottleneck` shows it.
    pub key: String,
}
