//! Error types, one small enum per operation.

use std::io;
use std::path::PathBuf;

use crate::{Seq, StreamId};

/// An error opening, inspecting or verifying a log.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogOpenError {
    /// The directory was written in a newer format version.
    #[error(
        "log directory `{}` has format version {found}, but this release supports only up to \
         {supported}. Upgrade Hermod",
        dir.display()
    )]
    NewerFormat {
        /// Directory of the log.
        dir: PathBuf,
        /// The format version found.
        found: u16,
        /// The newest supported format version.
        supported: u16,
    },
    /// Another process or another open log has locked the directory.
    #[error("log directory `{}` is in use by another process", dir.display())]
    Locked {
        /// Directory of the log.
        dir: PathBuf,
    },
    /// io_uring was requested, but the kernel or container does not allow it.
    #[error("io_uring is not available for the log. Use the `std` or `auto` backend")]
    Uring {
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The directory does not exist (only when inspecting).
    #[error("log directory `{}` does not exist", dir.display())]
    Missing {
        /// Directory of the log.
        dir: PathBuf,
    },
    /// The log has no stream with this name (only when dumping).
    #[error("the log in `{}` has no stream `{name}`", dir.display())]
    UnknownStream {
        /// Directory of the log.
        dir: PathBuf,
        /// The stream name.
        name: String,
    },
    /// An I/O operation failed.
    #[error("cannot open the log at `{}`", path.display())]
    Io {
        /// Path of the file or directory.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
}

impl LogOpenError {
    pub(crate) fn io(path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> LogOpenError {
        let path = path.into();
        move |source| LogOpenError::Io { path, source }
    }
}

/// An error appending a batch or making it durable.
///
/// An error from [`Log::append`](crate::Log::append) means that no part of the batch was or will be
/// written. `Full` from a ticket means the same. `Failed`, `Poisoned` and `Closed` from a ticket
/// mean that the batch is not durable; after an immediate crash, it may be present in full or not
/// at all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AppendError {
    /// The disk is full or the quota is exhausted. Wait for
    /// [`Log::wait_for_capacity`](crate::Log::wait_for_capacity).
    #[error("the log is full")]
    Full,
    /// The stream has reached its quota. Trim it or raise the quota.
    #[error("stream `{stream}` is full; its quota is {max} bytes")]
    StreamFull {
        /// The stream.
        stream: StreamId,
        /// Its quota in bytes.
        max: u64,
    },
    /// Too many bytes are waiting to become durable. Wait for a ticket or for
    /// [`Log::wait_for_capacity`](crate::Log::wait_for_capacity).
    #[error("the log is busy: too much data is waiting to be synced")]
    Busy,
    /// The batch does not fit in a segment.
    #[error("a batch of {bytes} bytes is too large; the limit is {max}")]
    TooLarge {
        /// Size of the batch on disk.
        bytes: usize,
        /// Largest size that fits.
        max: usize,
    },
    /// The stream does not exist or was removed.
    #[error("stream `{stream}` is unknown")]
    UnknownStream {
        /// The stream.
        stream: StreamId,
    },
    /// `start_at` was used on a stream that holds records.
    #[error("stream `{stream}` is not empty")]
    NotEmpty {
        /// The stream.
        stream: StreamId,
    },
    /// A register value exceeds 64 KiB.
    #[error("a register value of {bytes} bytes is too large; the limit is {max}")]
    RegisterTooLarge {
        /// Size of the value.
        bytes: usize,
        /// Maximum size.
        max: usize,
    },
    /// A stream or register name is empty or exceeds 512 bytes.
    #[error("a stream or register name must be 1 to {max} bytes long, got {bytes}")]
    BadName {
        /// Length of the name.
        bytes: usize,
        /// Maximum length.
        max: usize,
    },
    /// The table of streams and registers is full.
    #[error("the table of streams and registers is full")]
    TableFull,
    /// An encoder passed to `append_with` removed existing bytes from the buffer.
    #[error("a record encoder truncated the batch buffer")]
    Shortened,
    /// The write or sync failed for the batch's group, or for an earlier batch that it depends on
    /// (I7). The log remains usable.
    #[error("failed to write or sync the batch")]
    Failed,
    /// Writing failed twice in a row. The log accepts no more batches until it is reopened (I7).
    #[error("the log is poisoned by failed writes")]
    Poisoned,
    /// The log was closed.
    #[error("the log is closed")]
    Closed,
}

/// An error reading records.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogReadError {
    /// The records were trimmed; the stream now starts at `first`.
    #[error("the records were trimmed; the stream now starts at `{first}`")]
    Trimmed {
        /// The first available record.
        first: Seq,
    },
    /// Records are corrupt on disk (I6). Reading can resume at `to`.
    #[error(
        "records `{from}` up to but not including `{to}` of stream `{stream}` are damaged \
         (segment {segment}, offset {offset})"
    )]
    Damaged {
        /// The stream.
        stream: StreamId,
        /// First damaged record.
        from: Seq,
        /// First record after the damage.
        to: Seq,
        /// The segment number.
        segment: u64,
        /// Offset in the segment file at which the damage starts.
        offset: u64,
    },
    /// The stream does not exist or was removed.
    #[error("stream `{stream}` is unknown")]
    UnknownStream {
        /// The stream.
        stream: StreamId,
    },
    /// Reading failed.
    #[error("cannot read log file `{}`", path.display())]
    Io {
        /// Path of the file.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The log was closed.
    #[error("the log is closed")]
    Closed,
}

/// An error waiting for records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogWaitError {
    /// The stream does not exist or was removed.
    #[error("stream `{stream}` is unknown")]
    UnknownStream {
        /// The stream.
        stream: StreamId,
    },
    /// The log is poisoned, so no more records will arrive.
    #[error("the log is poisoned by failed writes")]
    Poisoned,
    /// The log was closed.
    #[error("the log is closed")]
    Closed,
}

/// An error closing a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogCloseError {
    /// Pending batches could not be made durable. Their tickets fail too.
    #[error("the log could not write its pending batches")]
    Unwritten,
    /// The log was already poisoned.
    #[error("the log is poisoned by failed writes")]
    Poisoned,
}

/// An error repairing a log. The original log is unchanged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LogRepairError {
    /// The log cannot be read, or the copy cannot be created.
    #[error(transparent)]
    Open(#[from] LogOpenError),
    /// The destination already exists. An unfinished copy is named `….partial` and can be deleted.
    #[error("`{}` already exists", dir.display())]
    Exists {
        /// The directory.
        dir: PathBuf,
    },
    /// The destination disk is full.
    #[error("not enough disk space for the copy")]
    NoRoom,
    /// The copy rejected a batch.
    #[error("cannot write the copy")]
    Append(#[source] AppendError),
    /// The copy could not be closed.
    #[error("cannot finish the copy")]
    Close(#[from] LogCloseError),
    /// The copy is itself damaged, so the destination disk is unreliable.
    #[error("the copy in `{}` is damaged", dir.display())]
    Unhealthy {
        /// The directory.
        dir: PathBuf,
    },
}

/// Why some contents have not been erased. A later pass continues.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ErasureError {
    /// A backup or a transfer still needs the contents.
    #[error("the log is being copied")]
    InUse,
    /// The log is closing, full or poisoned.
    #[error("the log accepts no writes")]
    NotWritable,
    /// I6: a damaged segment is left as it is.
    #[error("segment {0} is damaged")]
    Damaged(u64),
    /// A compressed batch would not fit into its place without its trimmed records.
    #[error("a compressed batch in segment {0} can only be erased together with its other records")]
    Compressed(u64),
    /// A file operation failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl ErasureError {
    /// Returns whether an early retry may succeed.
    pub fn is_transient(&self) -> bool {
        !matches!(self, Self::Damaged(_) | Self::Compressed(_))
    }
}
