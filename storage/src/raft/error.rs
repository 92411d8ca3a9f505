//! Errors that prevent a member from starting, or that stop it.

use std::{
    fmt::Display,
    io,
    path::{Path, PathBuf},
};

use hermod_wal::{AppendError, LogOpenError, LogReadError};

/// Why a member of a Raft group cannot start or has stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RaftError {
    /// An I/O operation failed.
    #[error("cannot access `{}`", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// The log could not be opened.
    #[error("cannot open the log of the metadata store")]
    Log(#[from] LogOpenError),
    /// The log could not be read.
    #[error("cannot read the log of the metadata store")]
    Read(#[from] LogReadError),
    /// The log could not be written.
    #[error("cannot write the log of the metadata store")]
    Append(#[source] AppendError),
    /// The log is corrupt (I6). A member must not continue with a hole in its log.
    #[error("the log of the metadata store is corrupt: segment {segment}, offset {offset}")]
    Damaged {
        /// The segment number.
        segment: u64,
        /// Offset in the segment file where the corruption starts.
        offset: u64,
    },
    /// Log entries are known to be lost, because the log is a repaired copy or corruption was found
    /// earlier (I6).
    #[error("the log of the metadata store is missing entries that were lost to corruption")]
    Incomplete,
    /// Data on disk is malformed (I6).
    #[error("`{what}` is malformed: {reason}")]
    Malformed {
        /// The affected data.
        what: String,
        /// What is wrong with it.
        reason: String,
    },
    /// The log was purged up to a snapshot that is missing or corrupt (I6).
    #[error(
        "the log starts at entry {purged}, but the latest valid snapshot ends before entry {snapshot}"
    )]
    SnapshotMissing {
        /// The first entry in the log.
        purged: u64,
        /// The first entry that the snapshot does not cover.
        snapshot: u64,
    },
    /// Two nodes that should bootstrap a cluster together were given different peer lists.
    #[error(
        "`{name}` at `{address}` was started with a different list of peers. Give all nodes the \
         same list, or have one of them join instead"
    )]
    ListsDiffer {
        /// The other node's name.
        name: String,
        /// The other node's address.
        address: String,
    },
    /// An unexpected node responded at a founding member's address.
    #[error("expected `{name}` at `{address}`, but `{found}` responded")]
    Impostor {
        /// The address.
        address: String,
        /// The expected node.
        name: String,
        /// The node that responded.
        found: String,
    },
    /// This node is not in its own list of peers.
    #[error("the list of peers must include this node, `{name}`, with its own address")]
    NotListed {
        /// This node's name.
        name: String,
    },
    /// A member with this name has a different data directory: a disk was wiped, or two nodes share
    /// a name.
    #[error(
        "a member named `{name}` already exists with a different identity. If its disk was \
         lost, remove it first (`hermod cluster remove {name}`)"
    )]
    NameTaken {
        /// The name.
        name: String,
    },
    /// The cluster has a different name or address on record for this node.
    #[error(
        "the cluster knows this node as `{name}` at `{address}`, and a member's name and \
         address cannot change. Remove it and let it rejoin"
    )]
    AddressChanged {
        /// The name on record.
        name: String,
        /// The address on record.
        address: String,
    },
    /// The cluster rejected the node.
    #[error("the cluster rejected the request: {reason}")]
    Refused {
        /// The reason.
        reason: String,
    },
    /// The settings are inconsistent.
    #[error("{reason}")]
    Settings {
        /// What is wrong with them.
        reason: String,
    },
    /// The Raft core has stopped.
    #[error("the metadata store has stopped: {reason}")]
    Core {
        /// The reason.
        reason: String,
    },
    /// The store was closed.
    #[error("the metadata store is closed")]
    Closed,
}

impl RaftError {
    pub(crate) fn core(reason: impl Display) -> Self {
        Self::Core {
            reason: reason.to_string(),
        }
    }

    pub(crate) fn malformed(what: impl Display, reason: impl Display) -> Self {
        Self::Malformed {
            what: what.to_string(),
            reason: reason.to_string(),
        }
    }
}

/// Returns a function that attributes an I/O error to `path`.
pub(crate) fn io_at(path: &Path) -> impl Fn(io::Error) -> RaftError + Copy {
    move |source| RaftError::Io {
        path: path.to_owned(),
        source,
    }
}
