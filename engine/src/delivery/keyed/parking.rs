//! Moves records between the queues and the sink's [`ParkingLot`].
//!
//! [`policy`] chooses the keys, and [`packing`] what is stored. [`moves`] has the keys that must wait
//! for parked ones after an edit, which [`tasks`] find, and [`buffered_moves`] has those that wait for others.

mod buffered_moves;
mod moves;
mod packing;
mod policy;
mod review;
mod tasks;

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
};
use crate::{
    buffer::parking::{ParkingLot, ParkingRefusal},
    delivery::{
        SinkDelivery,
        reload::{ParkedEvaluator, ParkedRun},
    },
    plan::LaneKey,
    primitives::{
        gates::{FormatGates, GatedFormat},
        stop::StopReason,
    },
};
use buffered_moves::BufferedMoves;
use moves::KeyMoves;
use tasks::{ParkingEvent, ParkingTasks};

pub(super) use buffered_moves::BufferedMove;
pub(super) use policy::KeyLoad;
pub(super) use review::ParkingSubjects;

/// How many records of a key are loaded at once, unless a request takes more or many keys are parked.
const LOAD_RECORDS: usize = 256;

const ONE_RECORD: LogReadLimit = LogReadLimit {
    records: 1,
    bytes: 1,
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
    tasks: ParkingTasks,
    /// From this sequence number on, the records that an earlier run has parked wait for the search.
    /// If that fails, they wait for all earlier ones.
    unsearched_from: Option<u64>,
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
            tasks: ParkingTasks::new(delivery.clone(), issuer.edits().clone()),
            unsearched_from: None,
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

    /// Holds the keys that a previous owner still has, and with them what is ordered against all keys (I4).
    pub(super) fn hold_earlier(&mut self, mut keys: BTreeSet<u64>, queues: &mut KeyedQueues) {
        if !keys.is_empty() {
            keys.insert(BARRIERS);
            keys.extend((self.delivery.ordering.orders_keyless_events()).then_some(KEYLESS));
        }
        self.earlier_keys = keys;
        self.update_holds(queues);
    }

    /// Returns the keys that a next owner must hold for the records in the queues, if they are known.
    pub(super) fn keys_left(&self, queues: &KeyedQueues) -> Option<BTreeSet<u64>> {
        if !self.are_moves_known() || !queues.are_keys_comparable() {
            return None;
        }
        if self.delivery.ordering.lanes == LaneKey::Unordered {
            return Some([BARRIERS].into());
        }

        let moved = (self.moves.new_keys()).chain(self.buffered_moves.holds().keys().copied());
        Some(queues.all_keys().chain(moved).collect())
    }

    /// Sets whether to park nothing, because the new steps are being tried on those messages already.
    pub(super) fn suspend(&mut self, is_suspended: bool) {
        self.is_suspended = is_suspended;
    }

    pub(super) fn is_searching(&self) -> bool {
        self.tasks.affected_from().is_some()
    }

    /// Returns whether edited steps are running on parked messages, or earlier ones on new messages.
    pub(super) fn has_tasks(&self) -> bool {
        !self.tasks.is_empty()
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

    /// Queues the keys that earlier runs have parked, and looks for those that edits have moved since.
    pub(super) async fn restore(&mut self, queues: &mut KeyedQueues) -> Result<(), StopReason> {
        let Some(lot) = &self.lot else { return Ok(()) };
        let mut lacks_key = false;
        for (key, definition) in lot.definitions() {
            queues.restore(key);
            self.drained.push(key);

            let seq = lot.last_seq(key).unwrap_or(0);
            lacks_key |= key == KEYLESS
                && definition == self.issuer.edits().definition_at(seq, true)
                && self.delivery.ordering.orders_keyless_events();
        }
        queues.resume(lacks_key);
        if lacks_key && lot.keys() > 1 {
            queues.fence();
        }

        for stream in lot.streams().collect::<Vec<_>>() {
            if let Some((_, records)) = stream.read_from(0, ONE_RECORD).await? {
                self.tasks.add(&records[0], lot);
            }
        }
        self.unsearched_from = self.tasks.affected_from();
        self.continue_search(queues);
        Ok(())
    }

    /// Waits for an event to [follow](Self::follow). Returns `None` if no task is running.
    ///
    /// # Cancel safety
    /// No event is lost if the future is dropped.
    pub(super) async fn next_event(&mut self) -> Option<Result<ParkingEvent, StopReason>> {
        self.tasks.next().await
    }

    /// Lets the records continue that have waited for a task. A [load](Self::load) must follow.
    pub(super) fn follow(&mut self, event: ParkingEvent, scheduler: &mut KeyScheduler) {
        let queues = scheduler.queues_mut();
        match event {
            ParkingEvent::Searched(found) => {
                if !self.moves.merge(found.moves) || found.has_barriers || found.has_timed_out {
                    queues.fence();
                }
                if !queues.is_fenced() {
                    self.unsearched_from = None;
                }
            }
            ParkingEvent::Checked { .. } if self.moves.are_known() => {}
            ParkingEvent::Checked { disputed, .. } => {
                let waiting = queues.unadmitted();
                for ticket in waiting.filter(|ticket| disputed.contains(&ticket.id.seq)) {
                    ticket.key = BARRIERS;
                }
            }
            ParkingEvent::Evaluated(run) => {
                self.drained.push(run.key);
                return self.queue(&run, scheduler);
            }
        }
        self.continue_search(queues);
    }

    /// Queues the next records of the parked keys that have run out of them.
    pub(super) async fn load(&mut self, scheduler: &mut KeyScheduler) -> Result<(), StopReason> {
        if self.drained.is_empty() {
            return Ok(());
        }

        while let Some(key) = self.drained.pop() {
            Box::pin(self.load_key(key, scheduler)).await?;
        }
        self.publish();
        if !self.moves.is_empty() || self.unsearched_from.is_some() {
            self.update_holds(scheduler.queues_mut());
        }
        scheduler.queues_mut().admit();
        Ok(())
    }

    async fn load_key(&mut self, key: u64, scheduler: &mut KeyScheduler) -> Result<(), StopReason> {
        while let Some(lot) = self.lot.as_mut().filter(|lot| lot.needs_load(key))
            && !self.tasks.is_evaluating(key)
        {
            let evaluator = ParkedEvaluator::new(&self.delivery, lot);
            let limit = load_limit(lot, scheduler);
            let Some(run) = evaluator.read(lot, key, limit).await? else {
                break;
            };

            if evaluator.may_wait(&run) {
                self.tasks.evaluate(run, evaluator.backlog_update);
            } else {
                let run = evaluator.evaluate(run).await?;
                self.queue(&run, scheduler);
            }
        }

        if self.lot().is_some_and(|lot| !lot.has_key(key)) {
            scheduler.unpark(key, Instant::now());
        }
        Ok(())
    }

    /// Queues the outputs of a key's next records.
    fn queue(&mut self, run: &ParkedRun, scheduler: &mut KeyScheduler) {
        let Some(lot) = &mut self.lot else { return };
        let bytes_max = load_limit(lot, scheduler).bytes;
        let now = Instant::now();
        let mut bytes = 0;

        for output in ParkedEvaluator::new(&self.delivery, lot).load(lot, run) {
            let reload = if output.is_reproducible {
                Reload::Always
            } else {
                Reload::Never
            };
            let mut record = (self.issuer).issue(output.id, run.key, output.message, reload, now);
            record.mark_parked();
            bytes += record.ticket.bytes;
            if bytes > bytes_max {
                record.unload();
            }
            let record = scheduler.recall(record);
            scheduler.queues_mut().push_loaded(record);
        }
    }

    /// I4: starts to look for the new messages that an edit has taken from a parked key whose own moves
    /// are unknown. They stay out of the queues until then.
    pub(super) fn check_new_records(&mut self, queues: &mut KeyedQueues) {
        if !self.moves.are_known() {
            let records = queues.unadmitted().map(|it| (it.id.seq, it.key));
            self.tasks.check(&self.moves, records);
        }
    }

    /// Searches the records that are due. The messages of later steps wait for that (I4).
    fn continue_search(&mut self, queues: &mut KeyedQueues) {
        if let Some(lot) = &self.lot {
            self.tasks.search(lot);
        }
        self.update_holds(queues);
        self.check_new_records(queues);
        queues.await_search(self.tasks.affected_from());
    }

    fn are_moves_known(&self) -> bool {
        self.moves.are_known() && !self.is_searching()
    }

    fn update_holds(&mut self, queues: &mut KeyedQueues) {
        let lot = self.lot.as_ref();
        let mut holds: HashMap<u64, u64> = self.moves.holds(|key| lot?.oldest_seq(key));

        let parked = || lot.into_iter().flat_map(ParkingLot::definitions);
        let is_searching = self.is_searching();
        self.unsearched_from.take_if(|from| {
            let mut oldest = parked().filter_map(|(key, _)| lot?.oldest_seq(key));
            !is_searching && oldest.all(|seq| seq >= *from)
        });
        let unsearched = parked().map_while(|(key, _)| Some((key, self.unsearched_from?)));
        let buffered = self.buffered_moves.holds().iter();
        for (key, from) in unsearched.chain(buffered.map(|(key, from)| (*key, *from))) {
            let held_from = holds.entry(key).or_insert(from);
            *held_from = from.min(*held_from);
        }

        // A parked record stays in the queue of its old key, although it may now have one of the former owner's.
        let moved = (self.earlier_keys.iter()).flat_map(|key| self.moves.old_keys(*key));
        let is_unknown = self.has_earlier_keys() && queues.is_fenced();
        let unknown = parked().map_while(|(key, _)| is_unknown.then_some(key));
        let earlier = self.earlier_keys.iter().copied();
        holds.extend(earlier.chain(moved).chain(unknown).map(|key| (key, 0)));
        queues.hold(holds);
        queues.await_check((!self.moves.are_known()).then_some(self.tasks.checked_until()));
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

fn load_limit(lot: &ParkingLot, scheduler: &KeyScheduler) -> LogReadLimit {
    let cache = scheduler.queues().cache_limit();
    let keys = lot.keys().max(1);
    LogReadLimit {
        records: (cache.records / keys).clamp(1, scheduler.request_messages().max(LOAD_RECORDS)),
        bytes: (cache.bytes / 4 / keys).max(1),
    }
}
