//! Runs the steps on parked messages outside the sink's loop, because their lookups can hang (I14).
//!
//! One task at a time searches for [`KeyMoves`], or checks new messages against those that are unknown.
//! Others evaluate the next records of a key, after a fix has given them steps with lookups.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use hermod_wal::LogReadLimit;
use tokio::{
    sync::Semaphore,
    task::{JoinSet, spawn_blocking},
    time::timeout,
};

use super::moves::{KeyMoves, REHEARSAL_TIMEOUT, moved_from};
use crate::{
    buffer::parking::{ParkedReadError, ParkedStream, ParkingLot},
    delivery::{
        SinkDelivery,
        keyed::edits::KeyEdits,
        reload::{ParkedEvaluator, ParkedRun},
    },
    primitives::stop::StopReason,
    storage::parked::ParkedRecord,
};

const SCAN_LIMIT: LogReadLimit = LogReadLimit {
    records: 256,
    bytes: 1 << 20,
};

/// I9: how many keys are evaluated at once.
const EVALUATIONS_MAX: usize = 16;

pub(super) struct ParkingTasks {
    delivery: Arc<SinkDelivery>,
    edits: Arc<KeyEdits>,
    running: JoinSet<Result<ParkingEvent, StopReason>>,
    /// The keys that wait for a search, each with the first sequence number to rehearse.
    due: HashMap<u64, u64>,
    /// From which sequence number on a message may depend on a search. `None` if none is needed.
    affected_from: Option<u64>,
    /// Earlier messages have been checked against the moves that are unknown.
    checked_until: u64,
    /// Whether a search or a check is running.
    is_busy: bool,
    evaluated_keys: HashSet<u64>,
    evaluations: Arc<Semaphore>,
}

/// The result of a task.
pub(in crate::delivery::keyed) enum ParkingEvent {
    Searched(FoundMoves),
    /// Of the messages below `until`, these must wait for all earlier ones.
    Checked {
        until: u64,
        disputed: BTreeSet<u64>,
    },
    Evaluated(ParkedRun),
}

#[derive(Default)]
pub(in crate::delivery::keyed) struct FoundMoves {
    pub(super) moves: KeyMoves,
    /// Whether some messages must precede those of all keys.
    pub(super) has_barriers: bool,
    pub(super) has_timed_out: bool,
}

impl ParkingTasks {
    pub(super) fn new(delivery: Arc<SinkDelivery>, edits: Arc<KeyEdits>) -> Self {
        Self {
            delivery,
            edits,
            running: JoinSet::new(),
            due: HashMap::new(),
            affected_from: None,
            checked_until: 0,
            is_busy: false,
            evaluated_keys: HashSet::new(),
            evaluations: Arc::new(Semaphore::new(EVALUATIONS_MAX)),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    pub(super) fn affected_from(&self) -> Option<u64> {
        self.affected_from
    }

    pub(super) fn checked_until(&self) -> u64 {
        self.checked_until
    }

    pub(super) fn is_evaluating(&self, key: u64) -> bool {
        self.evaluated_keys.contains(&key)
    }

    /// Notes a record that is parked, and with it the later ones of its key, for the next search.
    pub(super) fn add(&mut self, record: &ParkedRecord, lot: &ParkingLot) {
        let evaluator = ParkedEvaluator::new(&self.delivery, lot);
        if let Some(from) = moved_from(evaluator, &self.edits, record) {
            self.due.entry(record.key).or_insert(record.seq);
            self.affected_from = Some(self.affected_from.map_or(from, |other| other.min(from)));
        }
    }

    /// Starts on the keys that are due, unless it is busy.
    pub(super) fn search(&mut self, lot: &ParkingLot) {
        if self.is_busy {
            return;
        }
        if self.due.is_empty() {
            self.affected_from = None;
            return;
        }

        let streams: Vec<((ParkedStream, u64), u64)> = (self.due.drain())
            .filter_map(|(key, seq)| Some((lot.stream(key)?, seq)))
            .collect();
        let delivery = self.delivery.clone();
        let edits = self.edits.clone();
        let backlog_update = lot.backlog_update();
        self.is_busy = true;
        self.running.spawn(async move {
            let evaluator = ParkedEvaluator {
                delivery: &delivery,
                backlog_update,
            };
            let mut found = FoundMoves::default();
            for (stream, seq) in streams {
                if !found.has_timed_out {
                    found.scan(evaluator, &edits, stream, seq).await?;
                }
            }
            Ok(ParkingEvent::Searched(found))
        });
    }

    /// Starts to check new records, given by sequence number and key, unless it is busy.
    pub(super) fn check(&mut self, moves: &KeyMoves, records: impl Iterator<Item = (u64, u64)>) {
        let unchecked = records.filter(|(seq, _)| *seq >= self.checked_until);
        let records: BTreeSet<(u64, u64)> = unchecked.collect();
        let Some(&(last, _)) = records.last().filter(|_| !self.is_busy) else {
            return;
        };

        let delivery = self.delivery.clone();
        let unknown = moves.unknown();
        self.is_busy = true;
        self.running.spawn(async move {
            Ok(ParkingEvent::Checked {
                until: last + 1,
                disputed: unknown.disputed(&delivery, &records).await,
            })
        });
    }

    pub(super) fn evaluate(&mut self, run: ParkedRun, backlog_update: u64) {
        let delivery = self.delivery.clone();
        let evaluations = self.evaluations.clone();
        self.evaluated_keys.insert(run.key);
        self.running.spawn(async move {
            let _permit = evaluations.acquire().await;
            let evaluator = ParkedEvaluator {
                delivery: &delivery,
                backlog_update,
            };
            evaluator.evaluate(run).await.map(ParkingEvent::Evaluated)
        });
    }

    /// Waits until a task ends. Returns `None` if there is none.
    ///
    /// # Cancel safety
    /// No result is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Option<Result<ParkingEvent, StopReason>> {
        let joined = self.running.join_next().await?;
        let event = joined.unwrap_or_else(|error| Err(ParkedReadError::from(error).into()));
        Some(event.inspect(|event| self.finish(event)))
    }

    fn finish(&mut self, event: &ParkingEvent) {
        self.checked_until = match event {
            ParkingEvent::Evaluated(run) => {
                self.evaluated_keys.remove(&run.key);
                return;
            }
            // More moves may be unknown now.
            ParkingEvent::Searched(_) => 0,
            ParkingEvent::Checked { until, .. } => *until,
        };
        self.is_busy = false;
    }
}

impl FoundMoves {
    /// Rehearses a key's records from a sequence number on, as far as they may have moved.
    async fn scan(
        &mut self,
        evaluator: ParkedEvaluator<'_>,
        edits: &KeyEdits,
        (stream, head): (ParkedStream, u64),
        first_seq: u64,
    ) -> Result<(), StopReason> {
        let searched = stream.clone();
        let start =
            spawn_blocking(move || searched.partition_point_from(head, |seq| seq < first_seq));
        let mut position = start.await.map_err(ParkedReadError::from)??;

        while let Some((first, records)) = stream.read_from(position, SCAN_LIMIT).await?
            && moved_from(evaluator, edits, &records[0]).is_some()
        {
            position = first + records.len() as u64;
            let added = self.moves.add(evaluator, edits, &records);
            let Ok(is_known) = timeout(REHEARSAL_TIMEOUT, added).await else {
                self.has_timed_out = true;
                break;
            };
            if !is_known? {
                self.has_barriers = true;
                break;
            }
        }
        Ok(())
    }
}
