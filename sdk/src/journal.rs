//! Remote logs: ordered, single-writer logs in an external system, which back remote buffers.

use std::ops::Range;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{ConnectorError, Text};

/// Identifies a workflow's remote log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteLogName {
    /// ID of the workflow whose messages it holds. Each workflow has its own remote log.
    pub workflow: Text,
    /// Replication factor to use if the log has to be created. If unset, the external system's
    /// default applies.
    pub copies: Option<u8>,
}

impl RemoteLogName {
    /// Identifies the remote log of a workflow.
    pub fn new(workflow: impl Into<Text>, copies: Option<u8>) -> Self {
        Self {
            workflow: workflow.into(),
            copies,
        }
    }
}

/// The durability that an external system guarantees for an acknowledged entry.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemoteLogDurability {
    /// Replication factor. An entry is acknowledged once a majority of the replicas has it.
    pub copies: u32,
    /// Whether those replicas have synced the entry to disk by then. If not, a simultaneous power
    /// loss on a majority can lose it.
    pub is_synced: bool,
    /// Human-readable description of the guarantee, as a sentence without a final period.
    pub words: String,
}

impl RemoteLogDurability {
    /// Creates a durability guarantee.
    pub fn new(copies: u32, is_synced: bool, description: impl Into<String>) -> Self {
        Self {
            copies,
            is_synced,
            words: description.into(),
        }
    }
}

/// A remote log that this process owns. Opening it again, from any process, fences the current
/// owner.
#[async_trait]
pub trait RemoteLog: Send {
    /// Returns the maximum entry size, in bytes.
    fn entry_bytes_max(&self) -> usize;

    /// Returns the durability of acknowledged entries.
    fn promise(&self) -> RemoteLogDurability;

    /// Returns the next entries written by previous owners, oldest first, each with its sequence
    /// number. Returns an empty vector at the end, which must be reached before anything is
    /// appended.
    ///
    /// # Errors
    /// See [`append`](Self::append). Reading resumes where it left off.
    async fn read(&mut self) -> Result<Vec<(u64, Bytes)>, ConnectorError>;

    /// Returns the end of the log: every entry appended from now on has this sequence number or a
    /// higher one.
    ///
    /// # Errors
    /// See [`append`](Self::append).
    async fn end(&mut self) -> Result<u64, ConnectorError>;

    /// Appends entries and returns once all of them are acknowledged.
    ///
    /// # Errors
    /// After an outage error, the same call is retried until it succeeds, without duplicating
    /// entries. After [`ErrorKind::Fenced`](crate::ErrorKind::Fenced), another owner has taken over
    /// the log and nothing more can be appended.
    async fn append(&mut self, entries: &[Bytes]) -> Result<(), ConnectorError>;

    /// Discards all entries before a sequence number.
    ///
    /// # Errors
    /// See [`append`](Self::append).
    async fn forget(&mut self, before: u64) -> Result<(), ConnectorError>;

    /// Returns a reader for random access while the log is being written, if supported. It may be
    /// used on another runtime.
    fn reader(&self) -> Option<Box<dyn RemoteLogReader>> {
        None
    }
}

/// Reads acknowledged entries from a remote log.
#[async_trait]
pub trait RemoteLogReader: Send {
    /// Returns the first entries of a range, each with its sequence number; `limit` is a soft
    /// limit. The result is empty only if the range has no entries. The range must not extend past
    /// the end of the log.
    ///
    /// # Errors
    /// See [`RemoteLog::append`].
    async fn read(
        &mut self,
        range: Range<u64>,
        most: usize,
    ) -> Result<Vec<(u64, Bytes)>, ConnectorError>;
}
