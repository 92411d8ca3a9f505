//! The stored form of a sink cursor.
//!
//! A cursor register holds the next sequence number (u64), the epoch in which it was advanced (u64,
//! I5), and the name of the buffer stream it refers to.

use bytes::Bytes;
use hermod_sdk::Text;

/// A sink's stored cursor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StoredCursor {
    pub(crate) next: u64,
    pub(crate) epoch: u64,
    pub(crate) stream: Text,
}

impl StoredCursor {
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(16 + self.stream.len());
        bytes.extend_from_slice(&self.next.to_le_bytes());
        bytes.extend_from_slice(&self.epoch.to_le_bytes());
        bytes.extend_from_slice(self.stream.as_bytes());
        bytes
    }

    pub(crate) fn from_bytes(bytes: &Bytes) -> Option<Self> {
        let (next, rest) = bytes.split_first_chunk::<8>()?;
        let (epoch, _) = rest.split_first_chunk::<8>()?;
        Some(Self {
            next: u64::from_le_bytes(*next),
            epoch: u64::from_le_bytes(*epoch),
            stream: Text::try_from(bytes.slice(16..)).ok()?,
        })
    }
}
