//! The address of a push source, and test messages for it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The address at which this node accepts messages for a push source.
#[derive(Serialize, JsonSchema)]
pub struct SourceAddress {
    /// The port. Absent if the source shares the API's address, or if it uses gRPC and this node
    /// has no gRPC port.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The IP address, formatted for use in a URL. Absent if the node listens on all interfaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

/// A test message to publish as if it came from a client.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestMessage {
    /// The payload, usually JSON. For GraphQL, the whole request.
    pub payload: String,
    /// The API key of a gRPC or GraphQL source, if it requires one.
    pub api_key: Option<String>,
    /// The signing secret of a webhook, if it requires one.
    pub secret: Option<String>,
}

/// A message that the workflow has acknowledged.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Published")]
pub struct PublishedMessage {
    /// The assigned message ID. If the source produced several messages, the ID of the first.
    pub id: String,
}
