//! Source position for a RabbitMQ queue.

use hermod_sdk::TypedPosition;
use serde::{Deserialize, Serialize};

/// The position after a message delivered during one consumer session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RabbitmqQueuePosition {
    /// Identifies the session. It changes each time the source is opened.
    #[serde(rename = "opening")]
    pub(crate) session_id: u64,
    /// Delivery tag of the message within that session.
    pub(crate) tag: u64,
    /// Messages that the workflow has already received and that the queue may redeliver.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "known")]
    pub(crate) already_received: Vec<DeliveryFingerprint>,
}

/// Fingerprint of a message's ID and body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct DeliveryFingerprint(u64);

impl DeliveryFingerprint {
    /// Includes the body because some publishers give every message the same ID.
    pub(crate) fn new(id: &str, body: &[u8]) -> Self {
        let [id, body] = [id.as_bytes(), body].map(|bytes| u64::from(crc32fast::hash(bytes)));
        Self(id << 32 | body)
    }
}

impl TypedPosition for RabbitmqQueuePosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.session_id == other.session_id && self.tag >= other.tag
    }
}
