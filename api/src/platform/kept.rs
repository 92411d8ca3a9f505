//! Messages that a workflow's buffer has: those that wait, and those that are kept after they were delivered.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{MessageView, NodeAnswer};

/// Which messages are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageQuery {
    /// Of this node only.
    pub node: Option<String>,
    /// Only lower numbers.
    pub before: Option<u64>,
    /// Only those that came in at this time or later, in milliseconds since 1970.
    pub from_ms: Option<u64>,
    /// Only those that came in earlier than this.
    pub until_ms: Option<u64>,
    /// Only those in whose id, key or payload this stands.
    pub contains: Option<String>,
    /// So many of each node at most.
    pub limit: usize,
    /// Whether more than the beginning of each is wanted.
    #[serde(default)]
    pub is_whole: bool,
}

/// A message that a buffer has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeptMessage {
    /// The node that has it.
    pub node: String,
    /// Its number there: a sink whose `next` is higher has it or has passed it by, while the workflow runs under the same epoch.
    pub seq: u64,
    /// The epoch whose numbers these are.
    pub epoch: u64,
    /// The message as it came, credentials in it masked.
    pub message: MessageView,
}

/// How much of a node's messages was looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeptPart {
    /// The node.
    pub node: String,
    /// Below which number to go on: the `before` of the next question; absent where there is nothing more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
    /// The lowest number that the times allow: the `from` with which all of them are sent again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<u64>,
    /// When the oldest message came in that the node still has, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<u64>,
}

/// Messages of all nodes, the newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeptPage {
    /// The messages.
    pub data: Vec<KeptMessage>,
    /// How far each node was looked through.
    pub parts: Vec<KeptPart>,
    /// Which nodes have answered.
    pub nodes: Vec<NodeAnswer>,
}

/// Messages that are to be sent once more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SendAgain {
    /// The first number.
    pub from: u64,
    /// The number behind the last.
    pub until: u64,
    /// Only those in whose id, key or payload this stands.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub contains: Option<String>,
    /// The workflow's sinks that get them; all of them where none is named.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000))]
    pub sinks: Vec<String>,
}

/// What was sent once more.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SentAgain {
    /// How many messages.
    pub sent: u64,
    /// The `from` with which to go on; absent once all are sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u64>,
}
