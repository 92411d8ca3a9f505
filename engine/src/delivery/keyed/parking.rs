//! Moves records between the queues and the sink's [`ParkingLot`]. [`policy`] chooses the keys.

mod policy;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use hermod_sdk::{Message, Text, internal::MemoryBudget};
use hermod_wal::{AppendError, LogReadLimit};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    task,
    time::Instant,
};

use super::{
    KeyedDelivery,
    queues::{KEYLESS, KeyEra, QueuedRecord},
    window::DeliveryWindow,
};
use crate::{
    buffer::{
        WorkflowBuffer,
        parking::{ParkedLocations, ParkedRead, ParkingLot, ParkingRefusal},
    },
    dead_letter::pending_replays,
    primitives::{limits::EngineLimits, stop::StopReason},
    storage::{
        log::LogError,
        parked::{ParkedInput, ParkedRecord},
        settled::RecordId,
    },
};

/// How many records of a key are loaded at once, unless a request takes more or many keys are parked.
const LOAD_RECORDS: usize = 256;

pub(crate) struct KeyParking {
    /// `None` with a ring buffer.
    pub(super) lot: Option<ParkingLot>,
    /// Whether further keys may be parked.
    gate: Arc<AtomicBool>,
    scope: Text,
    pub(super) limits: EngineLimits,
    /// Copies of the records that tasks have, so that a request that hangs can be parked too.
    pub(super) in_flight: HashMap<task::Id, InFlightRecords>,
    /// The keys that may need their next records, or have none left.
    drained: Vec<u64>,
    /// I9: limits the bytes of parked messages that tasks have read.
    memory: Arc<Semaphore>,
    /// How much of its quota the workflow used at the last review.
    pub(super) quota_share: f64,
    reviewed_at: Instant,
    review_at: Instant,
    /// Why keys that hold up others are not parked.
    pub(super) refusal: Option<ParkingRefusal>,
}

pub(super) struct InFlightRecords {
    records: Vec<QueuedRecord>,
    /// When their request was created.
    created: Instant,
    has_failed: bool,
}

/// Reads the messages of a task's parked records.
pub(super) struct MessageFetch {
    locations: ParkedLocations,
    memory: Arc<Semaphore>,
    bytes_max: usize,
}

impl MessageFetch {
    /// Returns a permit to hold for as long as the messages.
    pub(super) async fn fill(
        self,
        records: &mut [QueuedRecord],
    ) -> Result<Option<OwnedSemaphorePermit>, StopReason> {
        if self.locations.is_empty() {
            return Ok(None);
        }

        let bytes: usize = records.iter().map(|record| record.ticket.bytes).sum();
        // When memory is short, each byte takes several permits.
        let weight = self.bytes_max / MemoryBudget::share(self.bytes_max).max(1);
        let permits = bytes.saturating_mul(weight).min(self.bytes_max);
        let permit = self.memory.acquire_many_owned(permits as u32).await;
        for (index, parked) in self.locations.read().await? {
            records[index].record.message = parked.message;
        }
        Ok(permit.ok())
    }
}

impl KeyParking {
    pub(crate) fn new(
        lot: Option<ParkingLot>,
        gate: Arc<AtomicBool>,
        scope: Text,
        limits: EngineLimits,
    ) -> Self {
        Self {
            lot,
            gate,
            scope,
            limits,
            in_flight: HashMap::new(),
            drained: Vec::new(),
            memory: Arc::new(Semaphore::new(limits.window_bytes)),
            reviewed_at: Instant::now(),
            review_at: Instant::now(),
            quota_share: 0.0,
            refusal: None,
        }
    }

    pub(super) fn keys(&self) -> usize {
        self.lot.as_ref().map_or(0, ParkingLot::keys)
    }

    /// Returns whether a further key could be parked.
    pub(super) fn has_room(&self) -> bool {
        self.lot.is_some()
            && self.refusal.is_none()
            && self.keys() < self.limits.parked_keys
            && self.gate.load(Ordering::Relaxed)
    }

    pub(super) fn fetch(&self, records: &[QueuedRecord]) -> MessageFetch {
        let ids = records
            .iter()
            .map(|record| (record.ticket.key, record.ticket.id));
        MessageFetch {
            locations: self
                .lot
                .as_ref()
                .map(|lot| lot.locate(ids))
                .unwrap_or_default(),
            memory: self.memory.clone(),
            bytes_max: self.limits.window_bytes,
        }
    }

    /// Copies the records of a task that is about to start, unless they are parked.
    pub(super) fn copy(
        &self,
        records: &[QueuedRecord],
        created: Instant,
        has_failed: bool,
    ) -> InFlightRecords {
        let records = records
            .iter()
            .filter(|record| !self.holds(record))
            .cloned()
            .collect();
        InFlightRecords {
            records,
            created,
            has_failed,
        }
    }

    /// Drops the messages of the records that are parked.
    pub(super) fn unload(&self, records: &mut [QueuedRecord]) {
        for record in records.iter_mut().filter(|record| self.holds(record)) {
            record.record.message = Message::new(Text::new(), "");
        }
    }

    /// Removes a settled record from the lot, and returns whether it was there.
    pub(super) fn release(&mut self, key: u64, id: RecordId) -> bool {
        let was_parked = self.lot.as_mut().is_some_and(|lot| lot.release(key, id));
        if was_parked {
            self.drained.push(key);
        }
        was_parked
    }

    fn holds(&self, record: &QueuedRecord) -> bool {
        self.lot
            .as_ref()
            .is_some_and(|lot| lot.holds(record.ticket.key, record.ticket.id))
    }
}

impl KeyedDelivery {
    /// Queues the keys that earlier runs have parked.
    pub(super) fn restore_parked(&mut self) {
        let Some(lot) = &self.parking.lot else { return };
        for (key, _) in lot.definitions() {
            self.scheduler.queues.restore(key);
            self.parking.drained.push(key);
        }

        // All keys have one definition, except that a damaged stream has 0.
        if let Some(definition) = lot.definitions().map(|(_, definition)| definition).max() {
            let era = self.issuer.era_of(lot.last_seq(KEYLESS).unwrap_or(0));
            self.scheduler.queues.resume(KeyEra { definition, ..era });
        }
    }

    /// Queues the next records of the parked keys that have run out of them.
    pub(super) async fn load_parked(&mut self) -> Result<(), StopReason> {
        let Some(lot) = &mut self.parking.lot else {
            return Ok(());
        };

        while let Some(key) = self.parking.drained.pop() {
            while lot.needs_load(key) {
                let queues = &self.scheduler.queues;
                let limit = LogReadLimit {
                    records: (queues.records_max / lot.keys())
                        .clamp(1, self.scheduler.request_messages().max(LOAD_RECORDS)),
                    bytes: (queues.bytes_max / 4 / lot.keys()).max(1),
                };
                let records = match lot.load(key, limit).await? {
                    Some(ParkedRead::Records(records)) => records,
                    Some(ParkedRead::Lost(range)) => {
                        self.delivery.dead_letters.report_lost(&range).await?;
                        continue;
                    }
                    None => break,
                };

                let now = Instant::now();
                for parked in records {
                    let mut loaded = self.issuer.issue(
                        parked.id,
                        key,
                        parked.into(),
                        &self.scheduler.clocks,
                        now,
                    );
                    loaded.record.message = Message::new(Text::new(), "");
                    self.scheduler.queues.push_loaded(loaded);
                }
            }
            if !lot.has_key(key) {
                self.scheduler.queues.unpark(key);
            }
        }

        lot.publish(&self.delivery.progress, self.delivery.index);
        self.scheduler.queues.admit();
        Ok(())
    }

    /// Parks all records that these keys have in memory, as far as the log takes them.
    async fn park(&mut self, keys: HashSet<u64>) -> Result<(), StopReason> {
        let in_requests = self.unparked_in_requests(&keys);
        let Some(lot) = &mut self.parking.lot else {
            return Ok(());
        };
        let queues = &mut self.scheduler.queues;

        let mut unparked: Vec<QueuedRecord> = in_requests.values().cloned().collect();
        for &key in &keys {
            unparked.extend(queues.take_unparked(key, |ticket| lot.holds(key, ticket.id)));
        }
        unparked.sort_unstable_by_key(|record| record.ticket.id);
        let records = to_parked(
            &unparked,
            &self.delivery.buffer,
            &self.parking.scope,
            &self.window,
            lot.backlog_update(),
        );

        let progress = &self.delivery.progress;
        let mut done = 0;
        while let Some(first) = records.get(done) {
            let frees_buffer = progress
                .cursors()
                .iter()
                .all(|cursor| *cursor >= first.id.seq);
            let is_in_request = |record: &ParkedRecord| in_requests.contains_key(&record.id);
            let count = match lot
                .park(&records[done..], is_in_request, frees_buffer)
                .await
            {
                Ok(count) => count,
                Err(
                    error @ (LogError::Full(_) | LogError::Failed(AppendError::TooLarge { .. })),
                ) => {
                    self.parking.refusal = Some(error.into());
                    break;
                }
                Err(error) => return Err(StopReason::failed(error.to_string())),
            };

            // I3: the cursor passes the records only now that they are on disk, and known to be undelivered.
            lot.publish(progress, self.delivery.index);
            let ids: Vec<RecordId> = records[done..done + count]
                .iter()
                .map(|record| record.id)
                .collect();
            self.window.settle(&ids);
            done += count;
        }

        for (index, record) in unparked.into_iter().enumerate() {
            if index < done {
                queues.discount(&record.ticket);
            } else if !in_requests.contains_key(&record.ticket.id) {
                queues.return_unparked(record);
            }
        }
        for request in self.scheduler.retries() {
            self.parking.unload(&mut request.records);
        }
        self.parking.drained.extend(keys);
        self.load_parked().await
    }

    fn unparked_in_requests(&mut self, keys: &HashSet<u64>) -> BTreeMap<RecordId, QueuedRecord> {
        debug_assert!(self.scheduler.abandoned.is_empty(), "tasks have taken them");
        let in_flight = self
            .parking
            .in_flight
            .values()
            .flat_map(|task| &task.records);
        self.scheduler
            .retries()
            .flat_map(|request| &request.records)
            .chain(in_flight)
            .filter(|record| keys.contains(&record.ticket.key) && !self.parking.holds(record))
            .map(|record| (record.ticket.id, record.clone()))
            .collect()
    }
}

fn to_parked(
    records: &[QueuedRecord],
    buffer: &WorkflowBuffer,
    scope: &str,
    window: &DeliveryWindow,
    backlog_update: u64,
) -> Vec<ParkedRecord> {
    // Only the log says whether a message is a replay, so most are ruled out first.
    let replays = match buffer {
        WorkflowBuffer::File(file) => pending_replays::range(file.log(), scope).unwrap_or_default(),
        WorkflowBuffer::Ring(_) => 0..0,
    };
    records
        .iter()
        .map(|QueuedRecord { ticket, record, .. }| ParkedRecord {
            id: ticket.id,
            key: ticket.key,
            definition: ticket.era.definition,
            replay_of: replays
                .contains(&record.seq)
                .then(|| buffer.replay_of(record.seq))
                .flatten(),
            message: record.message.clone(),
            backlog_update,
            input: if window.has_one_record(record.seq) {
                ParkedInput::Unchanged
            } else {
                ParkedInput::Unavailable
            },
        })
        .collect()
}
