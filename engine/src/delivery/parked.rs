//! Delivers parked records to a sink that is no longer written per key. They all precede its cursor.

use std::collections::{BTreeMap, VecDeque};

use hermod_sdk::SinkRecord;
use hermod_wal::LogReadLimit;
use tokio::sync::mpsc;

use super::{SinkDelivery, dispatcher::SinkWork, input::WriterInput};
use crate::{
    buffer::parking::{ParkedRead, ParkingLot},
    primitives::stop::StopReason,
    storage::{parked::ParkedRecord, settled::RecordId},
};

/// How much of all keys together is read ahead.
const READ_AHEAD_BYTES: usize = 4 << 20;

/// Merges the parked keys into log order (I4).
pub(super) struct ParkedBacklog {
    lot: ParkingLot,
    /// The loaded records of each key, by the first of them.
    heads: BTreeMap<RecordId, VecDeque<ParkedRecord>>,
    /// The keys that have no entry in `heads`.
    drained: Vec<u64>,
    /// The records that are being written.
    chunk: Vec<ParkedRecord>,
}

impl ParkedBacklog {
    pub(super) fn new(lot: ParkingLot) -> Self {
        Self {
            drained: lot.definitions().map(|(key, _)| key).collect(),
            lot,
            heads: BTreeMap::new(),
            chunk: Vec::new(),
        }
    }

    /// Returns the next records, and the same ones again until they are [confirmed](Self::confirm).
    pub(super) async fn next(
        &mut self,
        delivery: &SinkDelivery,
    ) -> Result<Option<WriterInput>, StopReason> {
        if self.chunk.is_empty() {
            self.fill_chunk(delivery).await?;
            self.lot.publish(&delivery.progress, delivery.index);
        }
        let Some(last) = self.chunk.last() else {
            return Ok(None);
        };

        let work = SinkWork {
            records: self.chunk.iter().cloned().map(SinkRecord::from).collect(),
            next: last.id.seq + 1,
            ..SinkWork::default()
        };
        let (sender, receiver) = mpsc::channel(1);
        sender.try_send(work).expect("the channel is new");
        Ok(Some(WriterInput::ReadAhead(receiver)))
    }

    pub(super) fn confirm(&mut self, delivery: &SinkDelivery) {
        for record in self.chunk.drain(..) {
            self.lot.release(record.key, record.id);
        }
        self.lot.publish(&delivery.progress, delivery.index);
    }

    async fn fill_chunk(&mut self, delivery: &SinkDelivery) -> Result<(), StopReason> {
        let batch = &delivery.plan.batch;
        let mut bytes = 0;
        loop {
            self.load(delivery).await?;
            let Some(head) = self.heads.first_entry() else {
                return Ok(());
            };

            // A transactional sink must get the records of one message together.
            let is_full = self.chunk.len() >= batch.messages || bytes >= batch.bytes;
            if is_full
                && self
                    .chunk
                    .last()
                    .is_some_and(|last| last.id.seq != head.key().seq)
            {
                return Ok(());
            }

            let mut records = head.remove();
            let first = records.pop_front().expect("no head is empty");
            self.keep(first.key, records);
            bytes += first.message.size();
            self.chunk.push(first);
        }
    }

    async fn load(&mut self, delivery: &SinkDelivery) -> Result<(), StopReason> {
        while let Some(key) = self.drained.pop() {
            let limit = LogReadLimit {
                records: usize::MAX,
                bytes: READ_AHEAD_BYTES / self.lot.keys().max(1),
            };
            match self.lot.load(key, limit).await? {
                Some(ParkedRead::Records(records)) => self.keep(key, records.into()),
                Some(ParkedRead::Lost(lost)) => {
                    delivery.dead_letters.report_lost(&lost).await?;
                    self.drained.push(key);
                }
                None => {}
            }
        }
        Ok(())
    }

    fn keep(&mut self, key: u64, records: VecDeque<ParkedRecord>) {
        if let Some(first) = records.front() {
            self.heads.insert(first.id, records);
        } else {
            self.drained.push(key);
        }
    }
}
