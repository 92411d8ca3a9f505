//! QoS 2 messages that the broker may already have. After a reconnect their exchanges are resumed,
//! so that none is duplicated.

use std::collections::BTreeMap;

/// The progress of one QoS 2 exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Qos2Exchange {
    pub(super) id: u16,
    /// Whether the broker has sent PUBREC.
    pub(super) is_received: bool,
}

#[derive(Debug, Default)]
pub(super) struct Qos2Exchanges {
    /// Keyed by log sequence number.
    by_seq: BTreeMap<u64, Qos2Exchange>,
}

impl Qos2Exchanges {
    pub(super) fn get(&self, seq: u64) -> Option<Qos2Exchange> {
        self.by_seq.get(&seq).copied()
    }

    pub(super) fn begin(&mut self, seq: u64, id: u16) {
        let is_received = false;
        self.by_seq.insert(seq, Qos2Exchange { id, is_received });
    }

    pub(super) fn mark_received(&mut self, seq: u64) {
        if let Some(exchange) = self.by_seq.get_mut(&seq) {
            exchange.is_received = true;
        }
    }

    pub(super) fn complete(&mut self, seq: u64) {
        self.by_seq.remove(&seq);
    }

    pub(super) fn uses_id(&self, id: u16) -> bool {
        self.by_seq.values().any(|exchange| exchange.id == id)
    }

    pub(super) fn clear(&mut self) {
        self.by_seq.clear();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_seq.is_empty()
    }
}
