//! Lines of a node's log.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Severity of a log line.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(extend("x-fallback" = "info"))]
pub enum LogLevel {
    /// Diagnostic detail for debugging.
    Debug,
    /// A normal event.
    Info,
    /// A condition that an operator should know about.
    Warn,
    /// A failure that needs attention.
    Error,
}

/// A log line, with secrets already removed (I10).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogLine {
    /// Sequence number, starting at 0.
    pub sequence: u64,
    /// Timestamp, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// Severity.
    pub level: LogLevel,
    /// The module that logged the line.
    pub target: String,
    /// The related workflow, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workflow: Option<String>,
    /// The message, including its fields.
    pub message: String,
}
