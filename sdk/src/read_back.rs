//! Reading messages back from a sink's target.

use async_trait::async_trait;
use bytes::Bytes;

use crate::{ConnectorError, Text};

/// A message as stored in a sink's target.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReadBackMessage {
    /// The message ID.
    pub id: Text,
    /// The payload. Its formatting may differ if the target stores parsed values rather than text.
    pub payload: Bytes,
}

impl ReadBackMessage {
    /// Creates a message.
    pub fn new(id: impl Into<Text>, payload: impl Into<Bytes>) -> Self {
        Self {
            id: id.into(),
            payload: payload.into(),
        }
    }
}

/// Reads messages back from a sink's target by ID.
#[async_trait]
pub trait ReadBack: Send {
    /// Returns up to `limit` messages whose ID starts with `prefix` and sorts after `after`, in
    /// byte order of their IDs.
    ///
    /// # Errors
    /// The same as for a sink. A target that does not exist yet is treated as empty.
    async fn read(
        &mut self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<ReadBackMessage>, ConnectorError>;
}

/// Reads everything a sink has written to a stream, topic, file or index.
#[async_trait]
pub trait TargetScan: Send {
    /// Returns the next payloads, or an empty vector once it reaches the end as of when the scan
    /// was opened. Messages with the same key are returned in write order.
    ///
    /// # Errors
    /// The same as for a sink. A target that does not exist yet is treated as empty.
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError>;
}
