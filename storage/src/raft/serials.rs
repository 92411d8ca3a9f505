//! Serial numbers for operations, used to deduplicate retries.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tokio::sync::Notify;

use super::state_machine::DEDUP_WINDOW;

/// Allocates the serials of one proposer. Each node start creates a new proposer.
#[derive(Debug)]
pub(crate) struct SerialAllocator {
    proposer: u64,
    in_flight: Mutex<InFlightSerials>,
    freed: Notify,
}

#[derive(Debug, Default)]
struct InFlightSerials {
    next: u64,
    /// First serial of each range in flight.
    range_starts: BTreeSet<u64>,
}

/// A range of serials in use, released on drop.
#[derive(Debug)]
pub(crate) struct SerialReservation {
    serials: Arc<SerialAllocator>,
    first: u64,
}

impl SerialAllocator {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self {
            proposer: rand::random(),
            in_flight: Mutex::default(),
            freed: Notify::new(),
        })
    }

    /// Reserves `count` serials. Waits while the oldest one in use is too far behind, so that its
    /// retry still finds its cached result.
    pub(crate) async fn reserve(self: &Arc<Self>, count: u64) -> SerialReservation {
        loop {
            let freed = self.freed.notified();
            if let Some(first) = self.try_reserve(count) {
                return SerialReservation {
                    serials: Arc::clone(self),
                    first,
                };
            }
            freed.await;
        }
    }

    fn try_reserve(&self, count: u64) -> Option<u64> {
        let mut in_flight = self.lock();
        let lowest = in_flight
            .range_starts
            .first()
            .copied()
            .unwrap_or(in_flight.next);
        if in_flight.next + count > lowest + DEDUP_WINDOW {
            return None;
        }
        let first = in_flight.next;
        in_flight.next += count;
        in_flight.range_starts.insert(first);
        Some(first)
    }

    fn lock(&self) -> MutexGuard<'_, InFlightSerials> {
        self.in_flight
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl SerialReservation {
    pub(crate) fn proposer(&self) -> u64 {
        self.serials.proposer
    }

    pub(crate) fn first(&self) -> u64 {
        self.first
    }
}

impl Drop for SerialReservation {
    fn drop(&mut self) {
        self.serials.lock().range_starts.remove(&self.first);
        self.serials.freed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn in_flight_serials_stay_within_dedup_window() {
        let serials = SerialAllocator::new();
        let first = serials.reserve(1_024).await;
        let rest: Vec<_> = [serials.reserve(1_024).await, serials.reserve(2_048).await].into();
        assert_eq!(serials.try_reserve(1), None);
        drop(rest);
        assert_eq!(
            serials.try_reserve(1),
            None,
            "the oldest is still in flight"
        );
        drop(first);
        assert_eq!(serials.try_reserve(1_024), Some(4_096));
    }
}
