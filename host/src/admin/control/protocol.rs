//! The wire protocol of the control socket.

use std::{io, time::Duration};

use hermod_api::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::UnixStream,
};

use crate::{admin::dead_letters, error::CommandError};

/// Name of the socket in the data directory.
pub(super) const SOCKET: &str = "control.sock";

/// Maximum size of a request or response.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// Request timeout. Replaying many dead letters can take a while.
pub(super) const TIMEOUT: Duration = Duration::from_mins(5);

/// A control socket request.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ControlRequest {
    /// A dead-letter query or change.
    DeadLetters(dead_letters::LocalDeadLetterRequest),
    /// Returns how far a sink of `hermod run` has delivered.
    DeliveryStatus {
        /// The workflow ID.
        workflow: String,
        /// The sink ID.
        sink: String,
        /// The table whose snapshot is of interest.
        table: String,
    },
    /// Sends a command to the source of `hermod run`.
    CommandSource {
        /// The workflow ID.
        workflow: String,
        /// The command.
        command: hermod_sdk::SourceCommand,
    },
    /// Creates the first administrator.
    SetUp {
        /// The username.
        user: String,
        /// The password.
        password: String,
        /// Whether to reset or add the administrator if the platform is already set up.
        #[serde(default)]
        recover: bool,
    },
    /// Returns whether the node is alive.
    Health {
        /// Whether it must also be ready.
        ready: bool,
    },
    /// Issues a new setup link.
    RenewSetup,
    /// Describes the cluster.
    Cluster,
    /// Describes the groups of the cluster buffer.
    BufferGroups,
    /// Removes a node from the cluster.
    RemoveNode {
        /// The node name.
        name: String,
        /// Whether to accept the loss of what only that node has.
        #[serde(default)]
        force: bool,
    },
    /// Lists the data that only one of the other nodes has.
    UnreplicatedElsewhere,
    /// Promotes a member to voter.
    Promote {
        /// The node name.
        name: String,
    },
    /// Transfers leadership.
    TransferLeader {
        /// The new leader. Defaults to the member with the least lag.
        to: Option<String>,
    },
    /// Resolves the conflict between this node's replica of a buffer group and that group.
    ResolveGroupConflict {
        /// The group's number.
        group: usize,
        /// Whether to deliver the messages that only this node has.
        deliver: bool,
    },
    /// Accepts the loss of the metadata changes that only this node has.
    DismissMetadataConflict,
    /// Exports the entire metadata store to the data directory.
    CopyStore {
        /// Whether to block writes afterward, until the store is released.
        hold: bool,
        /// Whether this node's own copy will do if the store has no quorum.
        #[serde(default)]
        allow_stale: bool,
    },
    /// Rotates the store encryption key on all members.
    RotateKey,
    /// Unblocks writes to the metadata store.
    ReleaseStore,
    /// Pins the current files of the write-ahead log and of the cluster buffer's replicas so that
    /// they can be copied.
    HoldLog,
    /// Reports progress in copying the replicas, without which they are released.
    ExtendHold {
        /// The ID of the hold.
        hold: u64,
    },
    /// Pins the files of the replicas' Raft log, once their segments have been copied.
    HoldRaftLog {
        /// The ID of the hold.
        hold: u64,
    },
    /// Releases the pinned files. Fails if the hold did not last until now.
    ReleaseLog {
        /// The ID of the hold.
        hold: u64,
    },
    /// Lists the backlogs on disk.
    Backlogs,
    /// Discards an orphaned backlog.
    DiscardBacklog {
        /// The stream of the backlog.
        stream: String,
    },
    /// Allows a backlog that was declared lost to be drained.
    ReleaseBacklog {
        /// The stream of the backlog.
        stream: String,
    },
}

/// The response to [`ControlRequest::HoldLog`].
#[derive(Debug, Serialize, Deserialize)]
pub struct HeldLog {
    pub hold: u64,
    pub files: Vec<HeldFile>,
    /// Empty if the node runs an older version.
    #[serde(default)]
    pub cluster_buffer: ReplicaListing,
}

/// The response to [`ControlRequest::HoldRaftLog`].
#[derive(Debug, Serialize, Deserialize)]
pub struct HeldRaftLog {
    pub files: Vec<HeldFile>,
}

/// A file of a log that is held for a backup.
#[derive(Debug, Serialize, Deserialize)]
pub struct HeldFile {
    pub name: String,
    /// How many bytes to copy.
    pub bytes: u64,
    /// The length that the copy must have.
    pub length: u64,
}

/// The replicas of the cluster buffer that are held for a backup.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ReplicaListing {
    pub replicas: Vec<ReplicaFileList>,
    /// The groups with workflows that the node cannot provide.
    pub missing: Vec<MissingReplica>,
}

/// The files of one replica.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReplicaFileList {
    /// The name of its directory.
    pub directory: String,
    /// The name of its checkpoint file, and the contents in Base64.
    pub checkpoint: Option<(String, String)>,
    pub segments: Vec<String>,
    /// Whether a quorum confirmed that it has everything acknowledged so far.
    pub is_current: bool,
}

/// A buffer group that a backup lacks.
#[derive(Debug, Serialize, Deserialize)]
pub struct MissingReplica {
    pub group: usize,
    /// Its workflows, as a phrase.
    pub workflows: String,
    pub reason: String,
}

/// A control socket response.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ControlResponse {
    Ok(Value),
    Error { code: String, message: String },
}

impl From<Result<Value, CommandError>> for ControlResponse {
    fn from(result: Result<Value, CommandError>) -> Self {
        match result {
            Ok(value) => Self::Ok(value),
            Err(failure) => Self::Error {
                code: failure.code.text().to_owned(),
                message: failure.message,
            },
        }
    }
}

impl ControlResponse {
    pub(super) fn into_result(self) -> Result<Value, CommandError> {
        match self {
            Self::Ok(value) => Ok(value),
            Self::Error { code, message } => {
                let known_code = ErrorCode::ALL
                    .iter()
                    .find(|candidate| candidate.text() == code);
                Err(CommandError::new(
                    known_code.copied().unwrap_or(ErrorCode::Control),
                    message,
                ))
            }
        }
    }
}

pub(super) async fn read_line(stream: &mut UnixStream) -> io::Result<String> {
    let mut line = String::new();
    BufReader::new(stream.take(LINE_BYTES_MAX))
        .read_line(&mut line)
        .await?;
    if !line.ends_with('\n') {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line)
}

pub(super) async fn write_line(stream: &mut UnixStream, value: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    stream.write_all(&line).await?;
    stream.flush().await
}
