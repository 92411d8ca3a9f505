//! Assigns records to their queues.

use std::sync::Arc;

use hermod_sdk::{SinkFactory, SinkRecord, fingerprint};
use tokio::time::Instant;

use super::queues::{BARRIERS, KEYLESS, KeyEra, QueuedRecord, RecordTicket};
use crate::{
    delivery::dispatcher::GraphVersions,
    plan::{LaneKey, LaneRoute, OrderingKey},
    storage::{failure_clocks::FailureClocks, key_history::KeyHistory, settled::RecordId},
};

pub(crate) struct TicketIssuer {
    pub(crate) key: OrderingKey,
    pub(crate) sink: Arc<dyn SinkFactory>,
    pub(crate) history: KeyHistory,
    pub(crate) versions: GraphVersions,
    /// Whether order matters, and the sink can accept a later record of a batch without an earlier one.
    pub(crate) may_reorder: bool,
}

impl TicketIssuer {
    pub(super) fn era_of(&self, seq: u64) -> KeyEra {
        let version = self
            .versions
            .for_seq(seq)
            .filter(|version| version.from <= seq && self.key.lanes != LaneKey::Unordered);
        KeyEra {
            definition: self.key.definition(self.history.settings_at(seq)),
            // A parked record can be older than all versions that the buffer still needs.
            version: version.map_or(u64::MAX, |version| version.from),
        }
    }

    pub(super) fn queue_of(&self, id: RecordId, record: &SinkRecord) -> u64 {
        match self.key.route(&record.message, &*self.sink) {
            LaneRoute::Key(hash) => hash,
            LaneRoute::Keyless => KEYLESS,
            LaneRoute::Barrier => BARRIERS,
            LaneRoute::Free => own_queue(id),
        }
    }

    pub(super) fn issue(
        &self,
        id: RecordId,
        key: u64,
        record: SinkRecord,
        clocks: &FailureClocks,
        arrived: Instant,
    ) -> QueuedRecord {
        let mut era = self.era_of(id.seq);
        if self.key.is_missing(&record.message) {
            // I4: it may belong to any key, like a message of another definition.
            era.definition = !era.definition;
        }

        let ticket = RecordTicket {
            id,
            key,
            era,
            bytes: record.message.size(),
            arrived,
            conflict: self
                .may_reorder
                .then(|| self.key.conflict(&record.message, key))
                .flatten(),
            is_isolated: false,
            is_chosen: false,
            is_blamed: clocks.contains_key(&id),
        };
        QueuedRecord {
            ticket,
            record,
            rejections: 0,
        }
    }
}

/// Returns a queue that a record has to itself.
pub(super) fn own_queue(id: RecordId) -> u64 {
    fingerprint(
        [id.seq, id.part as u64]
            .map(u64::to_le_bytes)
            .as_flattened(),
    )
}
