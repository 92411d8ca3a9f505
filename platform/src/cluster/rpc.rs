//! Requests that nodes send each other about their local data.

pub(crate) mod buffer;
pub(crate) mod job;

use hermod_api::internal::{OutcomeQuery, ResendCommand};
use hermod_api::platform::{
    DeadLetterActionResult, MessageQuery, PlatformError, PlatformErrorKind, ResendMessagesRequest,
    SinkControlCommand, TableQuery, TapQuery,
};
use hermod_engine::{TableVerification, internal::QueueRequest};
use hermod_host::admin::dead_letters;
use hermod_model::resources::EditRequest;
use hermod_sdk::SourceCommand;
use hermod_storage::channel::{RpcError, RpcTopic};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::peers::{self, PeerNode, REQUEST_TIMEOUT};
use crate::{
    base::error::{invalid, unavailable},
    context::{PlatformContext, history_store::NodeHistoryRequest},
};

/// A request about a node's local data.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum NodeRequest {
    /// A request about the dead letters on its disk. CLI commands send these too.
    DeadLetters(dead_letters::LocalDeadLetterRequest),
    /// A request about its running workflows and state.
    Work(NodeRuntimeRequest),
}

/// A request about a node's running workflows and state.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeRuntimeRequest {
    /// Returns the node's view of the cluster.
    Cluster,
    /// Returns its metrics in the Prometheus text format.
    Metrics,
    /// Returns the status of a workflow running on the node.
    Status { workflow: String },
    /// Returns live tap samples from an edge of a workflow running on the node.
    Tap { workflow: String, query: TapQuery },
    /// Sends a command to the source of a workflow running on the node.
    Source {
        workflow: String,
        command: SourceCommand,
    },
    /// Reads or changes the status of the tables of a workflow running on the node.
    Tables {
        workflow: String,
        request: NodeTableRequest,
    },
    /// Starts or continues a wait for the sinks of a workflow running on the node.
    Wait {
        workflow: String,
        wait_id: Option<String>,
    },
    /// Sends a command to a sink of a workflow running on the node.
    Sink {
        workflow: String,
        sink: String,
        #[serde(rename = "order")]
        command: SinkControlCommand,
    },
    /// Lists the messages in a workflow's buffer on the node.
    Messages {
        workflow: String,
        query: MessageQuery,
    },
    /// Resends retained messages of a workflow running on the node.
    SendAgain {
        workflow: String,
        #[serde(rename = "which")]
        selection: ResendMessagesRequest,
    },
    /// Returns the outcomes of messages in a workflow's buffer on the node.
    Outcomes {
        workflow: String,
        query: OutcomeQuery,
    },
    /// Reads, starts or cancels the resend job of a workflow's buffer on the node.
    ResendJob {
        workflow: String,
        command: ResendCommand,
    },
    /// Returns what a version would do to the workflow's buffer on the node.
    PlanEdit(NodeEditRequest),
    /// Returns the node's log lines from a cursor on.
    Logs(LogCursor),
    /// A consumer's request to a queue on the node.
    Queue(NodeQueueRequest),
    /// Returns the sinks of an orphaned backlog's drain on the node.
    FormerOwner(NodeFormerOwnerRequest),
    /// Returns the keys that are left of an orphaned backlog on the node.
    BacklogKeys { stream: String },
    /// A job request.
    Job(job::NodeJobRequest),
    /// A history query.
    History(NodeHistoryRequest),
    /// Returns the node's view of the buffer groups.
    BufferGroups,
    /// Hands over the buffer groups that the node leads.
    HandOverGroups,
    /// Returns the data that only the node has.
    UnreplicatedData,
    /// Has the node leave to others, for a while, the workflows that they can run.
    Vacate,
    /// A step of moving a workflow into or out of the cluster buffer.
    BufferMigration(buffer::BufferMigrationRequest),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeFormerOwnerRequest {
    pub(crate) stream: String,
    pub(crate) sinks: Vec<OwnersEvidence>,
}

/// What a sink of the owner has seen of its service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OwnersEvidence {
    pub(crate) sink: String,
    /// How long ago it sent its latest request that has succeeded, unless an earlier call has told that.
    pub(crate) success_age_ms: Option<u64>,
    pub(crate) is_in_doubt: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeQueueRequest {
    /// The workflow, or one of its orphaned buffers.
    pub(crate) scope: String,
    pub(crate) queue: String,
    pub(crate) request: QueueRequest,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeEditRequest {
    pub(crate) workflow: String,
    /// Its stored secrets are encrypted.
    pub(crate) bundle: serde_json::Value,
    pub(crate) request: EditRequest,
}

/// A place in a node's log.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LogCursor {
    /// Identifies the process, because each one numbers its lines from 0.
    pub(crate) process: u32,
    pub(crate) next: u64,
}

/// A request about a workflow's tables.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeTableRequest {
    List(TableQuery),
    RecordVerifications(Vec<(String, TableVerification)>),
    MarkRepaired(Vec<String>),
}

impl NodeRequest {
    /// Parses a request from another node.
    pub(crate) fn parse(body: &[u8]) -> serde_json::Result<Self> {
        // Avoids serde's untagged representation, which cannot preserve our JSON numbers.
        match serde_json::from_slice(body) {
            Ok(request) => Ok(Self::DeadLetters(request)),
            Err(_) => serde_json::from_slice(body).map(Self::Work),
        }
    }
}

impl From<dead_letters::LocalDeadLetterRequest> for NodeRequest {
    fn from(request: dead_letters::LocalDeadLetterRequest) -> Self {
        Self::DeadLetters(request)
    }
}

impl From<NodeRuntimeRequest> for NodeRequest {
    fn from(request: NodeRuntimeRequest) -> Self {
        Self::Work(request)
    }
}

/// An error response from another node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct NodeErrorResponse {
    #[serde(with = "NodeErrorKind")]
    kind: PlatformErrorKind,
    message: String,
}

/// How nodes spell the kinds of error.
#[derive(Serialize, Deserialize)]
#[serde(remote = "PlatformErrorKind", rename_all = "lowercase")]
enum NodeErrorKind {
    Missing,
    Conflict,
    Invalid,
    Unknown,
    /// Also any kind that a later release adds.
    #[serde(other)]
    Unavailable,
}

impl From<PlatformError> for NodeErrorResponse {
    fn from(error: PlatformError) -> Self {
        Self {
            kind: error.kind,
            message: error.message,
        }
    }
}

/// Sends a request to another node.
pub(crate) async fn call_peer<T: DeserializeOwned>(
    context: &PlatformContext,
    peer: &PeerNode,
    request: impl Into<NodeRequest>,
) -> Result<T, PlatformError> {
    // Only a JSON value keeps the text of numbers for every type.
    let value = call_peer_directly(context, peer, request).await?;
    serde_json::from_value(value).map_err(|error| invalid_response(peer, &error))
}

/// Like [`call_peer`], for a response that is decoded straight from its bytes.
pub(crate) async fn call_peer_directly<T: DeserializeOwned>(
    context: &PlatformContext,
    peer: &PeerNode,
    request: impl Into<NodeRequest>,
) -> Result<T, PlatformError> {
    let body = serde_json::to_vec(&request.into()).map_err(invalid)?;
    let call = peers::call(context, peer, RpcTopic::Question, body.into());
    let channel = &context.metadata.channel;
    let response = channel.call(&peer.address, call, REQUEST_TIMEOUT).await;
    let body = response.map_err(|error| {
        let kind = match error {
            RpcError::Unknown { .. } => PlatformErrorKind::Unknown,
            RpcError::Unreachable { .. } | RpcError::Refused { .. } => {
                PlatformErrorKind::Unavailable
            }
        };
        PlatformError::new(kind, format!("node `{}` did not respond", peer.name))
    })?;
    let response: Result<T, NodeErrorResponse> =
        serde_json::from_slice(&body).map_err(|error| invalid_response(peer, &error))?;
    response.map_err(|NodeErrorResponse { kind, message }| PlatformError::new(kind, message))
}

fn invalid_response(peer: &PeerNode, error: &serde_json::Error) -> PlatformError {
    let message = format!("invalid response from node `{}`: {error}", peer.name);
    unavailable(message)
}

/// Adds one node's change counts to the total.
pub(crate) fn add_counts(total: &mut DeadLetterActionResult, part: &DeadLetterActionResult) {
    total.changed += part.changed;
    total.skipped += part.skipped;
    total.failed += part.failed;
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn wire_format_is_compatible_with_earlier_versions() {
        let query = json!({
            "node": null, "sink": "file", "kind": null, "message": null, "origin": null, "reason": null,
            "closed": false, "from": 7, "limit": 100,
        });
        for encoded in [
            json!("cluster"),
            json!({"status": {"workflow": "orders"}}),
            json!({"dead_letters": {"workflow": "orders", "query": query}}),
            json!({"dead_letter": {"workflow": "orders", "seq": 17}}),
            json!({"discard": {"workflow": "orders", "which": {"seqs": [17], "all": false}}}),
            json!({"groups": {"workflow": null}}),
            json!({"replay_one": {"workflow": "orders", "seq": 17, "payload": "eA=="}}),
            json!({"job": {"cancel": {"job": "j"}}}),
        ] {
            let request = NodeRequest::parse(encoded.to_string().as_bytes()).unwrap();
            assert_eq!(json!(request), encoded);
        }
    }
}
