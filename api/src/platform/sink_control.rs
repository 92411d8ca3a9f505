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
