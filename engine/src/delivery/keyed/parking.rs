//! Moves records between the queues and the sink's [`ParkingLot`].
//!
//! [`policy`] chooses the keys, and [`packing`] what is stored. [`moves`] finds the keys that must wait
//! for parked ones after an edit, and [`buffered_moves`] has those that wait for others.

mod buffered_moves;
mod moves;
mod packing;
mod policy;
mod review;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use hermod_wal::LogReadLimit;
use tokio::time::Instant;

use super::{
    queues::KeyedQueues,
    record::{BARRIERS, KEYLESS, QueuedRecord, RecordTicket, Reload},
    scheduler::KeyScheduler,
    tickets::TicketIssuer,
    window::UnsettledRecord,
};
use crate::{
    buffer::parking::{ParkedReadError, ParkingLot, ParkingRefusal},
    delivery::{SinkDelivery, reload::ParkedEvaluator},
    primitives::{
        gates::{FormatGates, GatedFormat},
        stop::StopReason,
    },
    storage::parked::ParkedRecord,
};
use buffered_moves::BufferedMoves;
use moves::{KeyMoves, may_have_moved};

pub(super) use buffered_moves::BufferedMove;
pub(super) use policy::KeyLoad;
pub(super) use review::ParkingSubjects;

/// How many records of a key are loaded at once, unless a request takes more or many keys are parked.
const LOAD_RECORDS: usize = 256;

const SCAN_LIMIT: LogReadLimit = LogReadLimit {
    records: 256,
    bytes: 1 << 20,
};

/// The share of the quota from which a source's next batch may not fit.
const FULL_QUOTA_SHARE: f64 = 0.9;

pub(super) struct KeyParking {
    delivery: Arc<SinkDelivery>,
    issuer: Arc<TicketIssuer>,
    /// `None` with a ring buffer.
    lot: Option<ParkingLot>,
    /// `None` if the buffer parks no further keys.
    gates: Option<FormatGates>,
    keys_max: usize,
    moves: KeyMoves,
    buffered_moves: BufferedMoves,
    is_suspended: bool,
    /// The keys that a previous owner still has.
    earlier_keys: BTreeSet<u64>,
    /// The keys that may need their next records, or have none left.
    drained: Vec<u64>,
    /// How much of its quota the workflow used at the last review.
    quota_share: f64,
    urgent_review_at: Instant,
    review_at: Instant,
    /// Why keys that hold up others are not parked.
    refusal: Option<ParkingRefusal>,
}

impl KeyParking {
    pub(super) fn new(
        delivery: Arc<SinkDelivery>,
        issuer: Arc<TicketIssuer>,
        lot: Option<ParkingLot>,
        gates: Option<FormatGates>,
        keys_max: usize,
    ) -> Self {
        Self {
            delivery,
            issuer,
            lot,
            gates,
            keys_max,
            moves: KeyMoves::default(),
            buffered_moves: BufferedMoves::default(),
            is_suspended: false,
            earlier_keys: BTreeSet::new(),
            drained: Vec::new(),
            quota_share: 0.0,
            urgent_review_at: Instant::now(),
            review_at: Instant::now(),
            refusal: None,
        }
    }

    pub(super) fn lot(&self) -> Option<&ParkingLot> {
        self.lot.as_ref()
    }

    pub(super) fn keys(&self) -> usize {
        self.lot().map_or(0, ParkingLot::keys)
    }

    pub(super) fn refusal(&self) -> Option<&ParkingRefusal> {
        self.refusal.as_ref()
    }

    /// Returns whether a further key could be parked.
    pub(super) fn has_room(&self) -> bool {
        self.refusal.is_none()
            && self.keys() < self.keys_max
            && self.may_write(GatedFormat::Parking)
    }

    /// Returns whether parking cannot make room for further messages.
    pub(super) fn is_full(&self) -> bool {
        self.refusal.is_some() || self.quota_share >= FULL_QUOTA_SHARE
    }

    pub(super) fn has_earlier_keys(&self) -> bool {
        !self.earlier_keys.is_empty()
    }

    /// Drops the messages that were loaded only for a task, or have been parked meanwhile.
    pub(super) fn unload(&self, records: &mut [QueuedRecord]) {
        for record in records {
            if self.holds(&record.ticket) {
                record.mark_parked();
            }
            if !record.ticket.is_cached {
                record.unload();
            }
        }
    }

    /// Removes a settled record from the lot, and returns whether it was there.
    pub(super) fn release(&mut self, ticket: &RecordTicket) -> bool {
        let was_parked = self
            .lot
            .as_mut()
            .is_some_and(|lot| lot.release(ticket.key, ticket.id));
        if was_parked {
            self.drained.push(ticket.key);
        }
        was_parked
    }

    pub(super) fn publish(&mut self) {
        if let Some(lot) = &mut self.lot {
            lot.publish(&self.delivery.progress, self.delivery.index);
        }
    }

    /// Holds the keys that a previous owner still has, and with them the barriers (I4).
    pub(super) fn hold_earlier(&mut self, mut keys: BTreeSet<u64>, queues: &mut KeyedQueues) {
        if !keys.is_empty() {
            keys.insert(BARRIERS);
        }
        self.earlier_keys = keys;
        self.update_holds(queues);
    }

    /// Sets whether to park nothing, because that would run steps whose lookups may hang.
    pub(super) fn suspend(&mut self, is_suspended: bool) {
        self.is_suspended = is_suspended;
    }

    /// Holds the new keys of messages in the buffer, until those are settled or parked.
    pub(super) fn hold_behind(
        &mut self,
        moves: impl Iterator<Item = BufferedMove>,
        queues: &mut KeyedQueues,
    ) {
        self.buffered_moves.extend(moves);
        self.update_holds(queues);
    }

    /// Queues the keys that earlier runs have parked, and finds those that edits have moved since.
    pub(super) async fn restore(&mut self, queues: &mut KeyedQueues) -> Result<(), StopReason> {
        let Some(lot) = &self.lot else { return Ok(()) };
        let mut definitions = BTreeSet::new();
        for (key, stored) in lot.definitions() {
            queues.restore(key);
            self.drained.push(key);

            let definition = self
                .issuer
                .era_of(lot.last_seq(key).unwrap_or(0))
                .definition;
            let is_missing = key == KEYLESS
                && stored == !definition
                && self.delivery.ordering.orders_keyless_events();
            definitions.insert(if is_missing { stored } else { definition });
        }
        queues.resume(definitions.first().copied().unwrap_or_default());
        if definitions.len() > 1 {
            queues.fence();
        }

        for stream in lot.streams().collect::<Vec<_>>() {
            let mut position = 0;
            loop {
                let stream = stream.clone();
                let read = tokio::task::spawn_blocking(move || {
                    stream.read_undamaged(position, SCAN_LIMIT)
                });
                let Some((first, records)) = read.await.map_err(ParkedReadError::from)?? else {
                    break;
                };
                position = first + records.len() as u64;
                if !self.find_moves(&records, queues).await? {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Queues the next records of the parked keys that have run out of them.
    pub(super) async fn load(&mut self, scheduler: &mut KeyScheduler) -> Result<(), StopReason> {
        let Some(lot) = self.lot.as_mut().filter(|_| !self.drained.is_empty()) else {
            return Ok(());
        };
        let evaluator = ParkedEvaluator {
            delivery: &self.delivery,
            backlog_update: lot.backlog_update(),
        };

        while let Some(key) = self.drained.pop() {
            while lot.needs_load(key) {
                let cache = scheduler.queues().cache_limit();
                let limit = LogReadLimit {
                    records: (cache.records / lot.keys())
                        .clamp(1, scheduler.request_messages().max(LOAD_RECORDS)),
                    bytes: (cache.bytes / 4 / lot.keys()).max(1),
                };
                let Some(outputs) = Box::pin(evaluator.load(lot, key, limit)).await? else {
                    break;
                };

                let now = Instant::now();
                let mut bytes = 0;
                for output in outputs {
                    let reload = if output.is_reproducible {
                        Reload::Always
                    } else {
                        Reload::Never
                    };
                    let mut record = self
                        .issuer
                        .issue(output.id, key, output.message, reload, now);
                    record.mark_parked();
                    bytes += record.ticket.bytes;
                    if bytes > limit.bytes {
                        record.unload();
                    }
                    let record = scheduler.recall(record);
                    scheduler.queues_mut().push_loaded(record);
                }
            }
            if !lot.has_key(key) {
                scheduler.unpark(key, Instant::now());
            }
        }

        self.publish();
        if !self.moves.is_empty() {
            self.update_holds(scheduler.queues_mut());
        }
        scheduler.queues_mut().admit();
        Ok(())
    }

    /// Returns the messages that must wait for all earlier ones, because an edit has taken them from a
    /// parked key whose own moves are unknown (I4).
    pub(super) async fn disputed(
        &self,
        records: &[UnsettledRecord],
    ) -> Result<BTreeSet<u64>, StopReason> {
        if self.moves.is_empty() {
            return Ok(BTreeSet::new());
        }
        Box::pin(self.moves.disputed(&self.delivery, records)).await
    }

    /// Notes the moves of records in log order. Returns whether later ones may have moved too.
    async fn find_moves(
        &mut self,
        records: &[ParkedRecord],
        queues: &mut KeyedQueues,
    ) -> Result<bool, StopReason> {
        let evaluator = ParkedEvaluator {
            delivery: &self.delivery,
            backlog_update: self.lot().map_or(0, ParkingLot::backlog_update),
        };
        if !records
            .first()
            .is_some_and(|first| may_have_moved(evaluator, &self.issuer, first))
        {
            return Ok(false);
        }

        let is_known = Box::pin(self.moves.add(evaluator, &self.issuer, records)).await?;
        if !is_known {
            queues.fence();
        }
        Ok(is_known)
    }

    fn update_holds(&mut self, queues: &mut KeyedQueues) {
        let lot = self.lot.as_ref();
        let mut holds: HashMap<u64, u64> = self.moves.holds(|key| lot?.oldest_seq(key));
        for (&key, &version) in self.buffered_moves.holds() {
            let held_from = holds.entry(key).or_insert(version);
            *held_from = version.min(*held_from);
        }
        holds.extend(self.earlier_keys.iter().map(|key| (*key, 0)));
        queues.hold(holds);
    }

    fn may_write(&self, format: GatedFormat) -> bool {
        self.gates
            .as_ref()
            .is_some_and(|gates| gates.is_open(format))
    }

    fn holds(&self, ticket: &RecordTicket) -> bool {
        self.lot()
            .is_some_and(|lot| lot.holds(ticket.key, ticket.id))
    }
}
