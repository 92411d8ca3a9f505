//! What is said over the socket.

use std::{io, time::Duration};

use hermod_api::Code;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::UnixStream,
};

use crate::{dead_letters, failure::Failure};

/// Name of the socket in the data directory.
pub(super) const SOCKET: &str = "control.sock";

/// Longest request or answer.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// Longest time for a request: a replay of many dead letters takes a while.
pub(super) const TIMEOUT: Duration = Duration::from_mins(5);

/// A request on the wire.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    /// About dead letters.
    DeadLetters(dead_letters::Question),
    /// Make the first administrator.
    SetUp {
        /// Name of the user.
        user: String,
        /// The password.
        password: String,
        /// Whether to reset or add the administrator if the platform is already set up.
        #[serde(default)]
        recover: bool,
    },
    /// Make a new setup link.
    RenewSetup,
    /// Describe the cluster.
    Cluster,
    /// Take a node out of the cluster.
    RemoveNode {
        /// Its name.
        name: String,
    },
    /// Give a member a vote.
    Promote {
        /// Its name.
        name: String,
    },
    /// Hand leadership over.
    TransferLeader {
        /// To whom; to the one that lags least without a name.
        to: Option<String>,
    },
    /// Write everything that the metadata store holds into the data directory.
    CopyStore {
        /// Whether changes wait from then on.
        hold: bool,
    },
    /// Let changes go on.
    ReleaseStore,
    /// Hold the files of the data log as they stand, for whoever copies them.
    HoldLog,
    /// Let them go; refused if they were not held until then.
    ReleaseLog {
        /// The number that the hold has.
        hold: u64,
    },
    /// List the buffers that wait on the disk.
    Backlogs,
    /// Drop one that was set aside.
    DiscardBacklog {
        /// Its stream.
        stream: String,
    },
    /// Let one that was declared lost be drained.
    ReleaseBacklog {
        /// Its stream.
        stream: String,
    },
}

/// An answer on the wire.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Answer {
    Ok(Value),
    Error { code: String, message: String },
}

impl From<Result<Value, Failure>> for Answer {
    fn from(result: Result<Value, Failure>) -> Self {
        match result {
            Ok(value) => Self::Ok(value),
            Err(failure) => Self::Error {
                code: failure.code.text().to_owned(),
                message: failure.message,
            },
        }
    }
}

impl Answer {
    pub(super) fn into_result(self) -> Result<Value, Failure> {
        match self {
            Self::Ok(value) => Ok(value),
            Self::Error { code, message } => {
                let known = Code::ALL.iter().find(|known| known.text() == code);
                Err(Failure::new(
                    known.copied().unwrap_or(Code::Control),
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
