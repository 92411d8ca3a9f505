//! Looks at the queues from time to time, frees their memory, and parks the keys that are in the way.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque},
    mem,
    time::Duration,
};

use hermod_wal::AppendError;
use tokio::time::Instant;

use super::{
    KeyParking,
    packing::RecordPacker,
    policy::{KeyLoad, PINNING_PATIENCE, Pressure},
};
use crate::{
    buffer::parking::{ParkingLot, ParkingRefusal},
    delivery::{
        keyed::{
            queues::{KeyedQueues, QueueBlockage},
            record::{BARRIERS, KEYLESS, QueuedRecord},
            scheduler::KeyScheduler,
            tasks::RequestTasks,
            window::DeliveryWindow,
        },
        reload::read_inputs,
    },
    primitives::{gates::GatedFormat, stop::StopReason},
    storage::{log::LogError, parked::ParkedRecord, settled::RecordId},
};

const REVIEW_INTERVAL: Duration = Duration::from_millis(100);

/// No request starts during a review, so the next one waits this many times as long as it took.
const REVIEW_PAUSE_FACTOR: u32 = 10;

/// How many bytes of parked records are in memory before they are written.
const WRITE_BYTES: usize = 4 << 20;

/// Where a sink's records are.
pub(in crate::delivery::keyed) struct ParkingSubjects<'a> {
    pub(in crate::delivery::keyed) scheduler: &'a mut KeyScheduler,
    pub(in crate::delivery::keyed) window: &'a mut DeliveryWindow,
    pub(in crate::delivery::keyed) tasks: &'a mut RequestTasks,
    /// A stream without keys has nobody to make way for.
    pub(in crate::delivery::keyed) has_seen_keys: bool,
    pub(in crate::delivery::keyed) is_handing_over: bool,
    /// Whether stuck keys may keep delivered messages in the buffer while there is space.
    pub(in crate::delivery::keyed) is_patient: bool,
}

impl KeyParking {
    pub(in crate::delivery::keyed) fn next_review(&self, queues: &KeyedQueues) -> Option<Instant> {
        if queues.is_empty() || self.delivery.flow.is_paused() {
            return None;
        }

        // Tails that have filled the queues are parked at once.
        let is_urgent = self.refusal.is_none()
            && matches!(
                queues.blockage(),
                Some(QueueBlockage::Capacity | QueueBlockage::Edit)
            )
            && self.has_tried_all(queues)
            && self.keys_with_tails(queues).next().is_some();
        Some(if is_urgent {
            self.urgent_review_at
        } else {
            self.review_at
        })
    }

    pub(in crate::delivery::keyed) async fn review(
        &mut self,
        mut subjects: ParkingSubjects<'_>,
        now: Instant,
    ) -> Result<(), StopReason> {
        self.quota_share = self.lot().map_or(0.0, ParkingLot::quota_share);
        self.refusal = None;
        self.release_moved_keys(&mut subjects);

        let pressure = self.pressure(&subjects);
        let is_full = pressure.is_blocked() && pressure.blockage == Some(QueueBlockage::Capacity);
        subjects
            .scheduler
            .free_memory(is_full && subjects.has_seen_keys, now);

        let mut candidates = self
            .pressure(&subjects)
            .choose(|| loads(&mut subjects, now));
        candidates.retain(|key| !self.is_suspended && self.buffered_moves.has_parkable(*key));
        self.limit(&mut candidates);
        let mut keys: HashSet<u64> = self
            .keys_with_tails(subjects.scheduler.queues())
            .chain(candidates)
            .collect();
        let wanted = keys.len();
        for task in subjects
            .tasks
            .in_flight()
            .filter(|task| task.needs_buffer())
        {
            for record in &task.records {
                keys.remove(&record.ticket.key);
            }
        }
        let is_postponed = keys.len() < wanted;
        if !keys.is_empty() {
            Box::pin(self.park(keys, &mut subjects)).await?;
        }
        if subjects.is_handing_over {
            let queues = subjects.scheduler.queues();
            let may_park_all = queues.keys() <= self.keys_max.max(self.keys());
            let keys = may_park_all.then(|| self.keys_left(queues)).flatten();
            (self.delivery.progress).set_parked_keys(self.delivery.index, keys);
        }

        self.urgent_review_at = if is_postponed {
            now + REVIEW_INTERVAL
        } else {
            now
        };
        self.review_at =
            now + (REVIEW_PAUSE_FACTOR * now.elapsed()).clamp(REVIEW_INTERVAL, PINNING_PATIENCE);
        Ok(())
    }

    fn release_moved_keys(&mut self, subjects: &mut ParkingSubjects<'_>) {
        // The moves of parked messages take over, unless some are unknown.
        let are_known = self.are_moves_known() && !subjects.scheduler.queues().is_fenced();
        let lot = self.lot.as_ref().filter(|_| !are_known);
        let has_changed = self.buffered_moves.retain(|moved| {
            let mut oldest_parked = (moved.old_keys.iter()).filter_map(|key| lot?.oldest_seq(*key));
            subjects.window.digest(moved.seq).is_some() || oldest_parked.any(|seq| seq <= moved.seq)
        });
        if has_changed {
            self.update_holds(subjects.scheduler.queues_mut());
        }
    }

    fn pressure(&self, subjects: &ParkingSubjects<'_>) -> Pressure {
        let scheduler = &*subjects.scheduler;
        Pressure {
            blockage: scheduler.queues().blockage(),
            last_failure: scheduler.last_failure(),
            is_down: scheduler.pool().is_down(),
            has_tried_all: self.has_tried_all(scheduler.queues()),
            is_overtaken: subjects.window.is_overtaken(),
            is_handing_over: subjects.is_handing_over,
            is_patient: subjects.is_patient,
            quota_share: self.quota_share,
        }
    }

    fn has_tried_all(&self, queues: &KeyedQueues) -> bool {
        queues
            .ready_keys()
            .all(|key| self.lot().is_some_and(|lot| lot.has_key(key)))
    }

    fn keys_with_tails(&self, queues: &KeyedQueues) -> impl Iterator<Item = u64> {
        let keys = self
            .lot
            .iter()
            .flat_map(ParkingLot::definitions)
            .map(|(key, _)| key);
        keys.filter(|key| {
            let first = queues.first_of_tail(*key);
            !self.is_suspended && first.is_some_and(|ticket| self.buffered_moves.may_park(ticket))
        })
    }

    /// Keeps as many candidates as the lot can take.
    fn limit(&mut self, candidates: &mut Vec<u64>) {
        if candidates.is_empty() {
            return;
        }

        let lot = self.lot().filter(|_| self.may_write(GatedFormat::Parking));
        let free = lot.map_or(0, |lot| lot.free_keys(self.keys_max));
        if candidates.len() > free {
            self.refusal = Some(lot.map_or(ParkingRefusal::Unsupported, |lot| {
                ParkingRefusal::Keys(lot.keys() + free)
            }));
            candidates.truncate(free);
        }
        if free > 0 && self.keys() == 0 {
            tracing::info!(
                workflow = %self.delivery.workflow, sink = %self.delivery.id, keys = candidates.len(),
                "parking the messages of failing or slow keys, so that other keys can continue"
            );
        }
    }

    /// Parks all records that these keys have in memory, as far as the log takes them.
    async fn park(
        &mut self,
        keys: HashSet<u64>,
        subjects: &mut ParkingSubjects<'_>,
    ) -> Result<(), StopReason> {
        let in_flight = subjects.tasks.in_flight().flat_map(|task| &task.records);
        let retries = subjects
            .scheduler
            .retries()
            .flat_map(|request| &request.records);
        let in_requests: BTreeMap<RecordId, QueuedRecord> = retries
            .chain(in_flight)
            .filter(|record| keys.contains(&record.ticket.key) && !self.holds(&record.ticket))
            .map(|record| (record.ticket.id, record.clone()))
            .collect();

        let mut records: Vec<QueuedRecord> = in_requests.values().cloned().collect();
        for &key in &keys {
            records.extend(
                subjects
                    .scheduler
                    .queues_mut()
                    .take_unparked(key, |ticket| self.holds(ticket)),
            );
        }
        records.sort_unstable_by_key(|record| record.ticket.id);
        let waiting: Vec<QueuedRecord> = records
            .extract_if(.., |record| !self.buffered_moves.may_park(&record.ticket))
            .collect();
        self.delivery
            .progress
            .set_parked_keys(self.delivery.index, None);
        let parked = self.store(&records, &in_requests, subjects).await?;

        let queues = subjects.scheduler.queues_mut();
        for mut record in records.into_iter().chain(waiting) {
            let is_waiting = !in_requests.contains_key(&record.ticket.id);
            if parked.contains(&record.ticket.id) {
                queues.discount(&record.ticket);
                // It shares its parked record with a part that is in a request.
                if is_waiting && self.holds(&record.ticket) {
                    self.unload(std::slice::from_mut(&mut record));
                    queues.push_loaded(record);
                }
            } else if is_waiting {
                queues.return_unparked(record);
            }
        }
        for request in subjects.scheduler.retries() {
            self.unload(&mut request.records);
        }
        self.continue_search(subjects.scheduler.queues_mut());
        self.drained.extend(keys);
        self.load(subjects.scheduler).await
    }

    /// Writes records to the lot until it refuses, and returns those that it has taken.
    async fn store(
        &mut self,
        records: &[QueuedRecord],
        in_requests: &BTreeMap<RecordId, QueuedRecord>,
        subjects: &mut ParkingSubjects<'_>,
    ) -> Result<BTreeSet<RecordId>, StopReason> {
        let messages = || records.chunk_by(|a, b| a.ticket.id.seq == b.ticket.id.seq);
        let seqs: Vec<u64> = messages().map(|parts| parts[0].ticket.id.seq).collect();
        let mut inputs = VecDeque::new();
        let mut pending: Vec<ParkedRecord> = Vec::new();
        let mut bytes = 0;
        let mut parked = BTreeSet::new();

        for (index, parts) in messages().collect::<Vec<_>>().into_iter().enumerate() {
            if inputs.is_empty() {
                // A message that is in memory is intact, whatever has happened to the buffer.
                inputs = read_inputs(&self.delivery.buffer, &seqs[index..])
                    .await
                    .unwrap_or_default()
                    .into();
            }
            let packer = RecordPacker {
                delivery: &self.delivery,
                edits: self.issuer.edits(),
                lot: self.lot().expect("only a lot has room for keys"),
                parks_inputs: self.may_write(GatedFormat::ParkedInputs),
            };
            let input = inputs.pop_front_if(|entry| entry.seq == seqs[index]);
            let more = packer
                .pack(parts, input, subjects.window.split_mut(seqs[index]))
                .await?;
            bytes += more.iter().map(ParkedRecord::size).sum::<usize>();
            pending.extend(more);

            if bytes >= WRITE_BYTES || index + 1 == seqs.len() {
                bytes = 0;
                parked.extend(
                    self.write(&mem::take(&mut pending), in_requests, subjects)
                        .await?,
                );
                if matches!(self.refusal, Some(ParkingRefusal::Log(_))) {
                    break;
                }
            }
        }
        Ok(parked)
    }

    async fn write(
        &mut self,
        mut records: &[ParkedRecord],
        in_requests: &BTreeMap<RecordId, QueuedRecord>,
        subjects: &mut ParkingSubjects<'_>,
    ) -> Result<Vec<RecordId>, StopReason> {
        let mut parked = Vec::new();
        while let Some((first, lot)) = records.first().zip(self.lot.as_mut()) {
            let frees_buffer = self
                .delivery
                .progress
                .cursors()
                .iter()
                .all(|cursor| *cursor >= first.seq);
            let is_in_request = |record: &ParkedRecord| in_requests.contains_key(&record.id());
            let count = match lot.park(records, is_in_request, frees_buffer).await {
                Ok(count) => count,
                Err(
                    error @ (LogError::Full(_) | LogError::Failed(AppendError::TooLarge { .. })),
                ) => {
                    self.refusal = Some(error.into());
                    break;
                }
                Err(error) => return Err(StopReason::failed(error.to_string())),
            };
            for record in &records[..count] {
                self.tasks.add(record, lot);
            }

            // I3: the cursor passes the records only now that they are on disk, and known to be undelivered.
            self.publish();
            let ids: Vec<RecordId> = records[..count]
                .iter()
                .flat_map(ParkedRecord::ids)
                .collect();
            subjects.window.settle(&ids);
            parked.extend(ids);
            records = &records[count..];
        }
        Ok(parked)
    }
}

/// Describes the keys that could be parked.
fn loads(subjects: &mut ParkingSubjects<'_>, now: Instant) -> Vec<KeyLoad> {
    let in_flight = subjects
        .tasks
        .in_flight()
        .filter(|task| task.has_failed || now - task.created >= PINNING_PATIENCE)
        .map(|task| (&task.records, task.created));
    let stuck: HashMap<u64, Duration> = subjects
        .scheduler
        .retries()
        .map(|request| (&request.records, request.created))
        .chain(in_flight)
        .flat_map(|(records, created)| {
            records
                .iter()
                .map(move |record| (record.ticket.key, now - created))
        })
        .collect();

    let loads = subjects.scheduler.queues().loads(now);
    loads
        .filter(|load| load.key != BARRIERS && (load.key != KEYLESS || subjects.has_seen_keys))
        .map(|load| KeyLoad {
            stuck_for: stuck.get(&load.key).copied().or(load.stuck_for),
            ..load
        })
        .collect()
}
