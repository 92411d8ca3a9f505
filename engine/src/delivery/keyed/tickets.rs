//! Gives records what their queues need to know about them.

use std::sync::Arc;

use hermod_sdk::Message;
use tokio::time::Instant;

use super::record::{Body, KeyEra, QueuedRecord, RecordTicket, Reload, Trouble};
use crate::{
    delivery::SinkDelivery,
    plan::LaneKey,
    storage::{key_history::KeyHistory, settled::RecordId},
};

pub(super) struct TicketIssuer {
    delivery: Arc<SinkDelivery>,
    history: KeyHistory,
    /// The fingerprint of the source's settings in the plan. An orphaned buffer may have no such messages.
    planned_settings: u64,
    /// Whether order matters, and the sink can accept a later record of a batch without an earlier one.
    may_reorder: bool,
}

impl TicketIssuer {
    pub(super) fn new(
        delivery: Arc<SinkDelivery>,
        history: KeyHistory,
        planned_settings: u64,
    ) -> Self {
        Self {
            may_reorder: delivery.plan.ordered && delivery.target.factory.spec().partial,
            delivery,
            history,
            planned_settings,
        }
    }

    pub(super) fn planned_definition(&self) -> u64 {
        self.delivery.ordering.definition(self.planned_settings)
    }

    pub(super) fn era_of(&self, seq: u64) -> KeyEra {
        let ordering = &self.delivery.ordering;
        let version = self.delivery.steps.versions.for_seq(seq);
        KeyEra {
            definition: ordering.definition(self.history.settings_at(seq)),
            version: version
                .filter(|_| ordering.lanes != LaneKey::Unordered)
                .map_or(0, |version| version.from),
        }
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
        let mut era = self.era_of(id.seq);
        if ordering.is_missing(&message) {
            // I4: it may belong to any key, like a message of another definition.
            era.definition = !era.definition;
        }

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
