//! Dead letter queries and results, across all nodes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::EncodedPayload;

/// Filters for listing dead letters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetterQuery {
    /// Only dead letters stored on this node.
    pub node: Option<String>,
    /// Only dead letters that were not delivered to this sink.
    pub sink: Option<String>,
    /// Only dead letters with this error kind.
    pub kind: Option<String>,
    /// Only dead letters for this message ID.
    #[serde(default)]
    pub message: Option<String>,
    /// Only dead letters that failed at this sink or step.
    #[serde(default)]
    pub origin: Option<String>,
    /// Only dead letters with this normalized reason (the `reason` of a dead letter group).
    #[serde(default)]
    pub reason: Option<String>,
    /// Whether to include replayed and discarded dead letters.
    pub closed: bool,
    /// Lowest sequence number to return.
    pub from: u64,
    /// Maximum number of results per node.
    pub limit: usize,
}

/// Where a message failed.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[schemars(rename = "LetterOrigin")]
pub struct DeadLetterOriginView {
    /// The kind of origin: `sink`, `node` (a workflow step, not a cluster node), or `log` (the
    /// message was lost to write-ahead log corruption).
    pub at: String,
    /// ID of the sink or step, or the location of the corruption in the log.
    pub id: String,
}

/// The earlier dead letter that a message was replayed from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ReplayOf")]
pub struct ReplayedDeadLetter {
    /// The node that stores the dead letter.
    pub node: String,
    /// Sequence number on that node.
    pub seq: u64,
    /// Total delivery attempts up to that point, across all replays.
    pub attempts: u32,
}

/// A dead letter, identified by its node and sequence number.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(bound(deserialize = "Before: Deserialize<'de>"))]
#[schemars(rename = "DeadLetter")]
pub struct DeadLetterView<Before = ReplayedDeadLetter> {
    /// The node that stores the dead letter.
    pub node: String,
    /// Sequence number among the workflow's dead letters on that node.
    pub seq: u64,
    /// Message ID.
    pub message_id: String,
    /// The error that prevented delivery.
    pub reason: String,
    /// Error kind.
    pub kind: String,
    /// Where the message failed.
    pub origin: DeadLetterOriginView,
    /// The sinks that did not receive the message.
    pub sinks: Vec<String>,
    /// Number of delivery attempts.
    pub attempts: u32,
    /// Time of the failure, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// `open`, `replayed` or `discarded`.
    pub state: String,
    /// The earlier dead letter, if the message was replayed and failed again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_of: Option<Before>,
    /// The message. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<Value>,
    /// The raw payload, which can be edited for a replay. Omitted in lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<EncodedPayload>,
}

impl<Before> DeadLetterView<Before> {
    /// Converts `replay_of` to another type.
    pub(super) fn map<Other>(self, convert: impl FnOnce(Before) -> Other) -> DeadLetterView<Other> {
        DeadLetterView {
            node: self.node,
            seq: self.seq,
            message_id: self.message_id,
            reason: self.reason,
            kind: self.kind,
            origin: self.origin,
            sinks: self.sinks,
            attempts: self.attempts,
            at_ms: self.at_ms,
            state: self.state,
            replay_of: self.replay_of.map(convert),
            message: self.message,
            content: self.content,
        }
    }
}

/// Whether a node responded to a cluster-wide query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "NodeAnswer")]
pub struct NodeResponseStatus {
    /// Node name.
    pub node: String,
    /// Whether the node responded. If not, its data is unknown and must not be taken as empty.
    pub answered: bool,
}

/// Dead letters from all nodes, ordered by sequence number within each node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DeadLetterPage")]
pub struct DeadLetterPage<Letter = DeadLetterView> {
    /// The dead letters.
    pub data: Vec<Letter>,
    /// Number of matching dead letters on the nodes that responded.
    pub total: u64,
    /// The nodes that were queried.
    pub nodes: Vec<NodeResponseStatus>,
}

impl<Letter> DeadLetterPage<Letter> {
    /// Converts the dead letters to another type.
    pub(super) fn map<Other>(self, convert: impl FnMut(Letter) -> Other) -> DeadLetterPage<Other> {
        DeadLetterPage {
            data: self.data.into_iter().map(convert).collect(),
            total: self.total,
            nodes: self.nodes,
        }
    }
}

impl<Letter> Default for DeadLetterPage<Letter> {
    fn default() -> Self {
        Self {
            data: Vec::new(),
            total: 0,
            nodes: Vec::new(),
        }
    }
}

/// Selects dead letters to replay or discard: either by sequence number on one node, or all open
/// ones that match the filters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Selection")]
pub struct DeadLetterSelection {
    /// Only dead letters stored on this node. Required with `seqs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Sequence numbers of the dead letters to select.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 10_000))]
    pub seqs: Option<Vec<u64>>,
    /// Selects all open dead letters. Set either this or `seqs`.
    #[serde(default)]
    pub all: bool,
    /// With `all`, only dead letters that were not delivered to this sink.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sink: Option<String>,
    /// With `all`, only dead letters with this error kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// With `all`, only dead letters that failed at this sink or step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// With `all`, only dead letters with this normalized reason (the `reason` of a dead letter
    /// group).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The result of replaying or discarding dead letters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Changed")]
pub struct DeadLetterActionResult {
    /// Number of dead letters replayed or discarded.
    pub changed: u64,
    /// Number of dead letters that were no longer open or did not exist.
    pub skipped: u64,
    /// Number of dead letters left unchanged because of an error.
    pub failed: u64,
    /// The nodes that were queried.
    pub nodes: Vec<NodeResponseStatus>,
}

/// A request to replay one dead letter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Replay")]
pub struct DeadLetterReplayRequest {
    /// Replacement payload. If omitted, the original is used. The rest of the message is unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<EncodedPayload>,
}

/// Open dead letters with the same workflow, origin, error kind and reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LetterGroup")]
pub struct DeadLetterGroup {
    /// Workflow ID.
    pub workflow: String,
    /// Where the messages failed.
    pub origin: DeadLetterOriginView,
    /// The sinks that did not receive the messages.
    pub sinks: Vec<String>,
    /// Error kind.
    pub kind: String,
    /// The normalized reason, with numbers replaced by `#` and quoted text by `…`.
    pub reason: String,
    /// The verbatim reason of the most recent dead letter.
    pub example: String,
    /// Number of dead letters in the group.
    pub count: u64,
    /// Time of the earliest original failure, in milliseconds since the Unix epoch.
    pub first_ms: u64,
    /// Time of the most recent failure, in milliseconds since the Unix epoch.
    pub last_ms: u64,
}

/// The open dead letters of all nodes, grouped by cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "LetterGroups")]
pub struct DeadLetterGroups<Group = DeadLetterGroup> {
    /// The groups, largest first.
    pub groups: Vec<Group>,
    /// Number of open dead letters on the nodes that responded.
    pub total: u64,
    /// The nodes that were queried.
    pub nodes: Vec<NodeResponseStatus>,
    /// Whether the groups cover every open dead letter. False if there are too many dead letters or
    /// too many distinct causes.
    pub complete: bool,
}

impl<Group> DeadLetterGroups<Group> {
    /// Converts the groups to another type.
    pub(super) fn map<Other>(self, convert: impl FnMut(Group) -> Other) -> DeadLetterGroups<Other> {
        DeadLetterGroups {
            groups: self.groups.into_iter().map(convert).collect(),
            total: self.total,
            nodes: self.nodes,
            complete: self.complete,
        }
    }
}
