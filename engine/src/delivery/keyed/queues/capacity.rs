//! Counts what the queues hold, and decides when they are full (I9).

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use hermod_sdk::internal::MemoryBudget;

use crate::{
    delivery::keyed::record::{QueuedRecord, RecordTicket},
    plan::BatchPlan,
    primitives::limits::EngineLimits,
};

/// The limits are raised for large batches, so that this many can be in flight.
const BATCHES_IN_FLIGHT: usize = 4;

/// The size of the queues while no request succeeds. The backlog then waits on disk.
const STALLED_BYTES_MAX: usize = 256 << 10;

/// Stalled queues hold this many large records, because that limits how many new keys are tried per second.
const STALLED_RECORDS_MIN: usize = 4;

/// A queue that cannot park keeps up to this many times its cache of messages that cannot be loaded again.
const SPARE_FACTOR: usize = 64;

/// About what a record takes without its message, if its key has no other.
const REFERENCE_BYTES: usize = 400;

/// The memory that all sinks of this process share to [search](ReadAhead::Search), as far as it is free.
static SEARCH_BYTES: AtomicUsize = AtomicUsize::new(8 << 20);

/// How much of that a sink takes at a time.
const LOAN_STEP_BYTES: usize = 64 << 10;

/// How far a sink reads beyond its oldest messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::delivery::keyed) enum ReadAhead {
    Full,
    /// More messages would only wait in memory.
    Stalled,
    /// Nothing succeeds, but keys further on might (I13). Their messages are dropped as they are read.
    Search,
}

#[derive(Clone, Copy, Default)]
pub(in crate::delivery::keyed) struct Tally {
    pub(in crate::delivery::keyed) records: usize,
    pub(in crate::delivery::keyed) bytes: usize,
}

pub(super) struct QueueCapacity {
    /// The records that are not parked, and those of them whose messages are cached.
    unparked: Tally,
    cached: Tally,
    /// The cached ones that cannot be loaded again, and up to which size they do not count.
    pinned: Tally,
    spare_bytes: usize,
    /// The limits, unless memory is short or the sink is failing.
    usual_lookahead: usize,
    usual_cache: Tally,
    unparked_max: Tally,
    cached_max: Tally,
    /// How many records do not count toward the look-ahead.
    exempt: usize,
    is_searching: bool,
    loan: SearchLoan,
}

/// A sink's part of [`SEARCH_BYTES`], which is returned when it is dropped.
struct SearchLoan {
    bytes: usize,
}

impl QueueCapacity {
    pub(super) fn new(batch: &BatchPlan, limits: &EngineLimits) -> Self {
        let cache = Tally {
            records: limits
                .window_records
                .max(batch.messages.saturating_mul(BATCHES_IN_FLIGHT)),
            bytes: limits
                .window_bytes
                .max(batch.bytes.saturating_mul(BATCHES_IN_FLIGHT)),
        };
        let mut capacity = Self {
            unparked: Tally::default(),
            cached: Tally::default(),
            pinned: Tally::default(),
            spare_bytes: 0,
            usual_lookahead: limits.lookahead_records,
            usual_cache: cache,
            unparked_max: cache,
            cached_max: cache,
            exempt: 0,
            is_searching: false,
            loan: SearchLoan { bytes: 0 },
        };
        capacity.resize(ReadAhead::Full);
        capacity
    }

    /// Adapts the limits to the memory budget, and to whether the sink takes records.
    pub(super) fn resize(&mut self, read_ahead: ReadAhead) {
        self.cached_max.bytes = MemoryBudget::share(self.usual_cache.bytes);
        self.unparked_max = Tally {
            records: MemoryBudget::share(self.usual_lookahead).max(self.usual_cache.records)
                + self.exempt,
            bytes: usize::MAX,
        };
        if read_ahead != ReadAhead::Full {
            let record_bytes = self.unparked.bytes / self.unparked.records.max(1);
            self.unparked_max.bytes = STALLED_BYTES_MAX.max(record_bytes * STALLED_RECORDS_MIN);
        }

        // What a search has read stays in memory until it is delivered.
        self.is_searching = read_ahead == ReadAhead::Search;
        if !self.is_searching {
            self.loan.shrink_to(self.search_bytes());
        }
    }

    /// Looks past the records that consumers hold. `has_spare` allows more messages that must stay in memory.
    pub(super) fn exempt(&mut self, records: usize, has_spare: bool) {
        self.exempt = records;
        self.spare_bytes = if has_spare {
            MemoryBudget::share(self.usual_cache.bytes.saturating_mul(SPARE_FACTOR))
        } else {
            0
        };
    }

    pub(super) fn unparked(&self) -> Tally {
        self.unparked
    }

    pub(super) fn cache_limit(&self) -> Tally {
        self.cached_max
    }

    pub(super) fn is_full(&self) -> bool {
        let is_lent = self.is_searching && self.search_bytes() < self.loan.bytes;
        self.unparked.records >= self.unparked_max.records
            || (self.unparked.bytes >= self.unparked_max.bytes && !is_lent)
            || self.is_cache_full()
    }

    pub(super) fn is_out_of_spare_memory(&self) -> bool {
        (1..=self.pinned.bytes).contains(&self.spare_bytes)
    }

    /// Makes room for a search, if the other sinks have left enough. Returns whether there is some.
    pub(super) fn borrow(&mut self) -> bool {
        let needed = self.search_bytes();
        while self.is_searching && self.loan.bytes <= needed && self.loan.grow() {}
        !self.is_full()
    }

    pub(super) fn add(&mut self, record: &mut QueuedRecord) {
        if self.is_searching {
            record.unload();
        }

        let ticket = &record.ticket;
        self.unparked.add(ticket);
        if ticket.is_cached {
            self.cached.add(ticket);
        }
        if ticket.is_pinned() {
            self.pinned.add(ticket);
        }
    }

    pub(super) fn remove(&mut self, ticket: &RecordTicket) {
        self.unparked.remove(ticket);
        if ticket.is_cached {
            self.cached.remove(ticket);
        }
        if ticket.is_pinned() {
            self.pinned.remove(ticket);
        }
    }

    /// Drops the message of a record that was added, if it can be loaded again.
    pub(super) fn unload(&mut self, record: &mut QueuedRecord) {
        if record.unload() {
            self.cached.remove(&record.ticket);
        }
    }

    fn search_bytes(&self) -> usize {
        self.unparked.records * REFERENCE_BYTES + self.pinned.bytes
    }

    fn is_cache_full(&self) -> bool {
        let mut counted = self.cached;
        if self.pinned.bytes < self.spare_bytes {
            counted.records -= self.pinned.records;
            counted.bytes -= self.pinned.bytes;
        }
        counted.records >= self.cached_max.records || counted.bytes >= self.cached_max.bytes
    }
}

impl Tally {
    fn add(&mut self, ticket: &RecordTicket) {
        self.records += 1;
        self.bytes += ticket.bytes;
    }

    fn remove(&mut self, ticket: &RecordTicket) {
        self.records -= 1;
        self.bytes -= ticket.bytes;
    }
}

impl SearchLoan {
    /// Takes one more step, unless that would leave less for the others than this loan has.
    fn grow(&mut self) -> bool {
        let wanted = self.bytes + LOAN_STEP_BYTES;
        let rest = |free: usize| {
            free.checked_sub(LOAN_STEP_BYTES)
                .filter(|rest| *rest >= wanted)
        };
        let is_granted = SEARCH_BYTES.try_update(Relaxed, Relaxed, rest).is_ok();
        if is_granted {
            self.bytes = wanted;
        }
        is_granted
    }

    fn shrink_to(&mut self, bytes: usize) {
        if bytes < self.bytes {
            SEARCH_BYTES.fetch_add(self.bytes - bytes, Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for SearchLoan {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}
