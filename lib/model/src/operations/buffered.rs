//! Messages in a workflow's buffer: those pending delivery and those retained after it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{MessageView, NodeResponseStatus};

/// Filters for listing buffered messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageQuery {
    /// Only messages on this node.
    pub node: Option<String>,
    /// Only messages with a lower sequence number.
    pub before: Option<u64>,
    /// Only messages ingested at or after this time, in milliseconds since the Unix epoch.
    pub from_ms: Option<u64>,
    /// Only messages ingested before this time.
    pub until_ms: Option<u64>,
    /// Only messages whose ID, key or payload contains this string.
    pub contains: Option<String>,
    /// Maximum number of results per node.
    pub limit: usize,
    /// Whether to return more than a short preview of each message.
    #[serde(default)]
    pub is_whole: bool,
}

/// A message in a workflow's buffer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "KeptMessage")]
pub struct BufferedMessageView {
    /// The node that stores the message.
    pub node: String,
    /// Sequence number on that node. Within the same epoch, a sink whose cursor (`next` in its
    /// status) is higher has either received or skipped the message.
    pub seq: u64,
    /// The epoch that the sequence number belongs to.
    pub epoch: u64,
    /// The message as it was ingested, with credentials masked.
    pub message: MessageView,
}

/// How far one node's messages were scanned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "KeptPart")]
pub struct BufferScanPosition {
    /// Node name.
    pub node: String,
    /// The `before` value for the next page. Absent if there are no more messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
    /// The lowest sequence number in the time range. Use it as `from` to resend the whole range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<u64>,
    /// Ingest time of the oldest message that the node still retains, in milliseconds since the
    /// Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<u64>,
}

/// Buffered messages from all nodes, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "KeptPage")]
pub struct BufferedMessagePage {
    /// The messages.
    pub data: Vec<BufferedMessageView>,
    /// The scan position on each node.
    pub parts: Vec<BufferScanPosition>,
    /// The nodes that were queried.
    pub nodes: Vec<NodeResponseStatus>,
}

/// A request to resend buffered messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SendAgain")]
pub struct ResendMessagesRequest {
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
    #[schemars(length(max = 1000))]
    pub sinks: Vec<String>,
}

/// The result of resending messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "SentAgain")]
pub struct ResendMessagesResponse {
    /// Number of messages resent.
    pub sent: u64,
    /// The `from` value for the next request. Absent once all messages have been resent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}
