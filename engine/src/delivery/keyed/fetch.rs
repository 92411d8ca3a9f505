//! Loads the messages that records have left in the buffer or in a parked stream.

use std::sync::Arc;

use hermod_sdk::internal::MemoryBudget;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::record::{Body, QueuedRecord};
use crate::{
    buffer::parking::{ParkedLocations, ParkingLot},
    delivery::{
        SinkDelivery,
        reload::{ParkedEvaluator, StepOutputs, find_output, rehearse_buffered},
    },
    primitives::stop::StopReason,
};

/// I9: limits the bytes of the messages that tasks have loaded.
#[derive(Clone)]
pub(super) struct FetchBudget {
    permits: Arc<Semaphore>,
    bytes_max: usize,
}

impl FetchBudget {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(bytes_max)),
            bytes_max,
        }
    }

    /// Returns a permit to hold for as long as the messages, unless all are loaded.
    pub(super) async fn reserve(self, records: &[QueuedRecord]) -> Option<OwnedSemaphorePermit> {
        let bytes = stored(records)
            .map(|record| record.ticket.bytes)
            .reduce(usize::saturating_add)?;
        // When memory is short, each byte takes several permits.
        let weight = self.bytes_max / MemoryBudget::share(self.bytes_max).max(1);
        let permits = bytes.saturating_mul(weight).min(self.bytes_max);
        self.permits.acquire_many_owned(permits as u32).await.ok()
    }
}

/// Where the messages of some records are.
pub(super) struct MessageFetch {
    parked: ParkedLocations,
    /// Ascending sequence numbers.
    buffered: Vec<u64>,
    backlog_update: u64,
}

impl MessageFetch {
    /// The records must be in log order.
    pub(super) fn new(lot: Option<&ParkingLot>, records: &[QueuedRecord]) -> Self {
        let ids = || stored(records).map(|record| (record.ticket.key, record.ticket.id));
        let buffered = ids().filter(|(key, id)| lot.is_none_or(|lot| !lot.holds(*key, *id)));
        Self {
            parked: lot.map_or_default(|lot| lot.locate(ids())),
            buffered: buffered.map(|(_, id)| id.seq).collect(),
            backlog_update: lot.map_or(0, ParkingLot::backlog_update),
        }
    }

    pub(super) fn reads_buffer(&self) -> bool {
        !self.buffered.is_empty()
    }

    /// Loads all messages. It fails rather than change one.
    pub(super) async fn fill(
        self,
        delivery: &SinkDelivery,
        records: &mut [QueuedRecord],
    ) -> Result<(), StopReason> {
        if stored(records).next().is_none() {
            return Ok(());
        }

        let parked = self.parked.read().await?;
        let evaluator = ParkedEvaluator {
            delivery,
            backlog_update: self.backlog_update,
        };
        let mut outputs = evaluator
            .rehearse(&parked.iter().collect::<Vec<_>>())
            .await?;
        for record in parked {
            outputs
                .entry(record.seq)
                .or_default()
                .extend(record.outputs);
        }
        take_messages(&outputs, records);

        if !self.buffered.is_empty() {
            let outputs =
                rehearse_buffered(delivery.steps.out_of_turn(), delivery, &self.buffered).await?;
            take_messages(&outputs, records);
        }

        match stored(records).next() {
            None => Ok(()),
            Some(record) => Err(StopReason::failed(format!(
                "message {} for sink `{}` is damaged, or the steps have not made the same of it again; \
                 a restart reads it anew",
                record.ticket.id.seq, delivery.id
            ))),
        }
    }
}

fn stored(records: &[QueuedRecord]) -> impl Iterator<Item = &QueuedRecord> {
    records.iter().filter(|record| record.message().is_none())
}

fn take_messages(outputs: &StepOutputs, records: &mut [QueuedRecord]) {
    for record in records {
        if let Body::Stored(digest) = record.body
            && let Some(outputs) = outputs.get(&record.ticket.id.seq)
            && let Some(message) = find_output(outputs, record.ticket.id, digest)
        {
            record.body = Body::Loaded(Arc::new(message.clone()));
        }
    }
}
