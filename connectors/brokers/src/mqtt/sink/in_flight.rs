//! QoS 2 messages that the broker may already have. After a reconnect their exchanges are resumed,
//! so that none is duplicated.

use std::collections::BTreeMap;

/// The progress of one QoS 2 exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Qos2Exchange {
    pub(crate) id: u16,
    /// Whether the broker has sent PUBREC.
    pub(crate) is_received: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Qos2Exchanges {
    /// Keyed by log sequence number.
    by_seq: BTreeMap<u64, Qos2Exchange>,
}

impl Qos2Exchanges {
    pub(crate) fn get(&self, seq: u64) -> Option<Qos2Exchange> {
        self.by_seq.get(&seq).copied()
    }

    pub(crate) fn begin(&mut self, seq: u64, id: u16) {
        let is_received = false;
        self.by_seq.insert(seq, Qos2Exchange { id, is_received });
    }

    pub(crate) fn mark_received(&mut self, seq: u64) {
        if let Some(exchange) = self.by_seq.get_mut(&seq) {
            exchange.is_received = true;
        }
    }

    pub(crate) fn complete(&mut self, seq: u64) {
        self.by_seq.remove(&seq);
    }

    pub(crate) fn uses_id(&self, id: u16) -> bool {
        self.by_seq.values().any(|exchange| exchange.id == id)
    }

    pub(crate) fn clear(&mut self) {
        self.by_seq.clear();
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_seq.is_empty()
    }
}
