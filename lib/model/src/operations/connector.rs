//! Source and sink connector types.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Whether a connector is a source or a sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "Direction")]
pub enum ConnectorDirection {
    /// Brings messages in.
    Source,
    /// Writes messages out.
    Sink,
}

/// A source or sink connector type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Connector")]
pub struct ConnectorDescriptor {
    /// Source or sink.
    pub direction: ConnectorDirection,
    /// The value to use as `type`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Display name.
    pub title: String,
    /// One-sentence description.
    pub summary: String,
    /// Stability level.
    pub stability: String,
    /// JSON Schema of `config`. Secrets are marked `writeOnly`.
    pub schema: Value,
    /// A working example configuration.
    pub example: Value,
    /// The connector's guarantees, such as `confirms`, `repeats` and `rereadable`. `batch` is a
    /// sink's default batch size, if it differs from the engine's default.
    pub promises: Value,
}

/// The result of a connection test for a source or sink.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Probe")]
pub struct ConnectionTestResult {
    /// Whether the test passed.
    pub ok: bool,
    /// The step that failed, or the check that was performed.
    pub step: String,
    /// The reason for the failure, or what the test found, with one line per file. Never contains
    /// secrets (I10).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Duration of the test, in milliseconds.
    pub took_ms: u64,
}
