//! Request and response types for named connections.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

use super::ID_PATTERN;

/// A named connection: an address, credentials and TLS settings that sources and sinks share.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct NamedConnectionDraft {
    /// Connection ID. Generated if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    id: Option<String>,
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 200))]
    name: Option<String>,
    /// The kind of system, such as `postgres` or `kafka`.
    r#type: String,
    /// The connection options of the sink of the same type. Secrets appear as `{"$secret": "set"}`;
    /// sending that back keeps the stored value.
    config: Map<String, Value>,
    /// Whether Editors can use the connection in sources and sinks. Defaults to `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    allow_editors: Option<bool>,
}

/// A saved named connection.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct NamedConnectionView {
    #[serde(flatten)]
    definition: NamedConnectionDraft,
    /// Object version, for use in `If-Match`.
    etag: String,
    /// Creation time.
    created_at: String,
    /// Last modification time.
    changed_at: String,
}

/// What uses a named connection.
#[derive(Serialize, JsonSchema)]
pub(crate) struct ConnectionUsage {
    /// Source IDs.
    pub(crate) sources: Vec<String>,
    /// Sink IDs.
    pub(crate) sinks: Vec<String>,
    /// Workflow IDs.
    pub(crate) workflows: Vec<String>,
}
