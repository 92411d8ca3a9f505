//! Errors of this crate.

use std::{io, path::PathBuf};

/// Reason why a replica cannot start or an operation on a group failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReplicationError {
    /// A file cannot be read or written.
    #[error("cannot access `{}`: {error}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// Stored data is damaged or incomplete, so this node must not vote (I6).
    #[error(
        "the replica in `{}` is damaged: {reason}. It is rebuilt automatically once the other \
         replicas are available. If there are none, restore a backup",
        path.display()
    )]
    Damaged {
        /// The directory that holds all of the node's replicas.
        path: PathBuf,
        /// What is damaged.
        reason: String,
    },
    /// The group cannot perform the operation right now.
    #[error("{0}")]
    Unavailable(String),
}

impl ReplicationError {
    pub(crate) fn unavailable(reason: impl std::fmt::Display) -> Self {
        Self::Unavailable(reason.to_string())
    }
}
