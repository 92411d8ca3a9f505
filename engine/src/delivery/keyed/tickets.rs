//! Gives records what their queues need to know about them.

use std::sync::Arc;

use hermod_sdk::Message;
use tokio::time::Instant;

use super::{
    edits::KeyEdits,
    record::{Body, KeyEra, QueuedRecord, RecordTicket, Reload, Trouble},
};
use crate::{buffer::key_history::KeyHistory, delivery::SinkDelivery, storage::settled::RecordId};

pub(super) struct TicketIssuer {
    delivery: Arc<SinkDelivery>,
    edits: Arc<KeyEdits>,
    /// Whether order matters, and the sink can accept a later record of a batch without an earlier one.
    may_reorder: bool,
}

impl TicketIssuer {
    pub(super) fn new(
        delivery: Arc<SinkDelivery>,
        history: KeyHistory,
        isolates_keys: bool,
    ) -> Self {
        Self {
            may_reorder: delivery.plan.ordered && delivery.target.factory.spec().partial,
            edits: Arc::new(KeyEdits::new(delivery.clone(), history, isolates_keys)),
            delivery,
        }
    }

    pub(super) fn edits(&self) -> &Arc<KeyEdits> {
        &self.edits
    }

    pub(super) fn issue(
        &self,
        id: RecordId,
        key: u64,
        message: Message,
        reload: Reload,
        arrived: Instant,
    ) -> QueuedRecord {
        let ordering = &self.delivery.ordering;
        let era = KeyEra {
            version: self.edits.since(id.seq).next().unwrap_or(0),
            lacks_key: ordering.is_missing(&message),
        };

        let ticket = RecordTicket {
            id,
            key,
            era,
            bytes: message.size(),
            arrived,
            conflict: self
                .may_reorder
                .then(|| ordering.conflict(&message, key))
                .flatten(),
            reload,
            is_cached: true,
            trouble: message
                .table_event()
                .map_or(Trouble::None, |_| Trouble::TableEvent),
            is_isolated: false,
            is_chosen: false,
        };
        QueuedRecord {
            ticket,
            body: Body::Loaded(Arc::new(message)),
            rejections: 0,
        }
    }
}
