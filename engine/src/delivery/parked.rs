//! Delivers parked records to a sink that is no longer written per key. They all precede its cursor.

use std::collections::{BTreeMap, VecDeque};

use hermod_sdk::SinkRecord;
use hermod_wal::LogReadLimit;
use tokio::sync::mpsc;

use super::{
    SinkDelivery,
    dispatcher::SinkWork,
    input::WriterInput,
    reload::{ParkedEvaluator, ParkedOutput},
};
use crate::{
    buffer::parking::ParkingLot, primitives::stop::StopReason, storage::settled::RecordId,
};

/// How much of all keys together is read ahead.
const READ_AHEAD_BYTES: usize = 4 << 20;

/// Merges the parked keys into log order (I4).
pub(super) struct ParkedBacklog {
    lot: ParkingLot,
    /// The loaded records of each key, by the first of them.
    heads: BTreeMap<RecordId, (u64, VecDeque<ParkedOutput>)>,
    /// The keys that have no entry in `heads`.
    drained: Vec<u64>,
    /// The records that are being written, with their keys.
    chunk: Vec<(u64, ParkedOutput)>,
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
        let Some((_, last)) = self.chunk.last() else {
            return Ok(None);
        };

        let work = SinkWork {
            records: self
                .chunk
                .iter()
                .map(|(_, output)| SinkRecord {
                    seq: output.id.seq,
                    message: output.message.clone(),
                })
                .collect(),
            next: last.id.seq + 1,
            ..SinkWork::default()
        };
        let (sender, receiver) = mpsc::channel(1);
        sender.try_send(work).expect("the channel is new");
        Ok(Some(WriterInput::ReadAhead(receiver)))
    }

    pub(super) fn confirm(&mut self, delivery: &SinkDelivery) {
        for (key, output) in self.chunk.drain(..) {
            self.lot.release(key, output.id);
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
                    .is_some_and(|(_, last)| last.id.seq != head.key().seq)
            {
                return Ok(());
            }

            let (key, mut records) = head.remove();
            let first = records.pop_front().expect("no head is empty");
            self.keep(key, records);
            bytes += first.message.size();
            self.chunk.push((key, first));
        }
    }

    async fn load(&mut self, delivery: &SinkDelivery) -> Result<(), StopReason> {
        while let Some(key) = self.drained.pop() {
            let limit = LogReadLimit {
                records: usize::MAX,
                bytes: READ_AHEAD_BYTES / self.lot.keys().max(1),
            };
            let evaluator = ParkedEvaluator::new(delivery, &self.lot);
            if let Some(run) = evaluator.read(&mut self.lot, key, limit).await? {
                let run = evaluator.evaluate(run).await?;
                let outputs = evaluator.load(&mut self.lot, &run);
                self.keep(key, outputs.into());
            }
        }
        Ok(())
    }

    fn keep(&mut self, key: u64, records: VecDeque<ParkedOutput>) {
        if let Some(first) = records.front() {
            self.heads.insert(first.id, (key, records));
        } else {
            self.drained.push(key);
        }
    }
}
