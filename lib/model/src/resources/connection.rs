//! Request and response types for named connections.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{ID_PATTERN, StoredMetadata};

/// A named connection: an address, credentials and TLS settings that sources and sinks share.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct NamedConnectionDraft {
    /// Connection ID. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: Option<String>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    pub name: Option<String>,
    /// The kind of system, such as `postgres` or `kafka`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The connection options of the sink of the same type. Secrets appear as `{"$secret": "set"}`;
    /// sending that back keeps the stored value.
    pub config: Map<String, Value>,
    /// Whether Editors can use the connection in sources and sinks. Defaults to `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_editors: Option<bool>,
}

/// A saved named connection.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct NamedConnectionView {
    /// The definition.
    #[serde(flatten)]
    pub definition: NamedConnectionDraft,
    /// The version and the times.
    #[serde(flatten)]
    pub metadata: StoredMetadata,
}

/// What uses a named connection.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ConnectionUsage {
    /// Source IDs.
    pub sources: Vec<String>,
    /// Sink IDs.
    pub sinks: Vec<String>,
    /// Workflow IDs.
    pub workflows: Vec<String>,
}
