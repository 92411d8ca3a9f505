//! Decides which keys are parked, and when.
//!
//! A key is *stuck* if its request keeps failing or hangs, and *slow* if a long queue waits behind it.
//! Either is parked once nothing else can be sent, because the queues or the quota are full. A stuck
//! key is also parked after a while if it keeps delivered messages in the buffer. In an outage, an
//! untried key is usually ready, so the backlog stays where it is. The exception is a service that
//! refuses requests while the queues are full: each key that it refuses is parked, to reach others.

use std::{
    collections::{HashMap, HashSet},
    sync::atomic::Ordering,
    time::Duration,
};

use tokio::time::Instant;

use crate::{
    buffer::parking::{ParkingLot, ParkingRefusal},
    delivery::keyed::{
        KeyedDelivery,
        queues::{BARRIERS, KEYLESS, QueueBlockage},
    },
    primitives::{request_pool::FailureClass, stop::StopReason},
};

const REVIEW_INTERVAL: Duration = Duration::from_millis(100);

/// No request starts during a review, so the next one waits this many times as long as it took.
const REVIEW_PAUSE_FACTOR: u32 = 10;

/// How long a key may hold up all others.
const BLOCKING_PATIENCE: Duration = Duration::from_secs(1);

/// How long a key may hold the cursor, and how long a request may take before it counts as stuck.
const PINNING_PATIENCE: Duration = Duration::from_secs(5);

/// The share of the queues from which a key can count as slow.
const SLOW_SHARE: f64 = 1.0 / 16.0;

/// The share of the quota from which no key may keep delivered messages in the buffer.
const SHORT_QUOTA_SHARE: f64 = 0.5;

impl KeyedDelivery {
    /// Returns when to look for keys to park.
    pub(in crate::delivery::keyed) fn next_review(&self) -> Option<Instant> {
        let queues = &self.scheduler.queues;
        if queues.is_empty() || self.delivery.flow.is_paused() {
            return None;
        }

        // Tails that have filled the queues are parked at once.
        let is_urgent = self.is_blocked()
            && self.parking.refusal.is_none()
            && self.keys_with_tails().next().is_some();
        Some(if is_urgent {
            self.parking.reviewed_at
        } else {
            self.parking.review_at
        })
    }

    pub(in crate::delivery::keyed) async fn review(
        &mut self,
        now: Instant,
    ) -> Result<(), StopReason> {
        self.parking.quota_share = self
            .parking
            .lot
            .as_ref()
            .map_or(0.0, ParkingLot::quota_share);
        let mut candidates = self.candidates(now);
        let parking = &mut self.parking;
        parking.refusal = None;

        if !candidates.is_empty() {
            let lot = parking
                .lot
                .as_ref()
                .filter(|_| parking.gate.load(Ordering::Relaxed));
            let free = lot.map_or(0, |lot| lot.free_keys(parking.limits.parked_keys));
            if candidates.len() > free {
                parking.refusal = Some(lot.map_or(ParkingRefusal::Unsupported, |lot| {
                    ParkingRefusal::Keys(lot.keys() + free)
                }));
                candidates.truncate(free);
            }
        }
        if !candidates.is_empty() && parking.keys() == 0 {
            tracing::info!(
                workflow = %self.delivery.workflow, sink = %self.delivery.id, keys = candidates.len(),
                "parking the messages of failing or slow keys, so that other keys can continue"
            );
        }

        let keys: HashSet<u64> = self.keys_with_tails().chain(candidates).collect();
        if !keys.is_empty() {
            self.park(keys).await?;
        }

        self.parking.reviewed_at = now;
        self.parking.review_at = now
            + REVIEW_INTERVAL
                .max(REVIEW_PAUSE_FACTOR * now.elapsed())
                .min(PINNING_PATIENCE);
        Ok(())
    }

    /// Returns whether nothing more can be sent until some records leave the queues.
    fn is_blocked(&self) -> bool {
        let queues = &self.scheduler.queues;
        matches!(
            queues.blockage(),
            Some(QueueBlockage::Capacity | QueueBlockage::Edit)
        ) && self.has_tried_all()
    }

    /// Returns whether every key in memory has a request or is parked.
    fn has_tried_all(&self) -> bool {
        self.scheduler.queues.ready_keys().all(|key| {
            self.parking
                .lot
                .as_ref()
                .is_some_and(|lot| lot.has_key(key))
        })
    }

    fn keys_with_tails(&self) -> impl Iterator<Item = u64> {
        self.parking
            .lot
            .iter()
            .flat_map(ParkingLot::definitions)
            .map(|(key, _)| key)
            .filter(|key| self.scheduler.queues.has_tail(*key))
    }

    /// Returns the keys to park, beginning with the longest queue.
    fn candidates(&mut self, now: Instant) -> Vec<u64> {
        // No message is to blame without a connection, and an untried key can tell whether there is an outage.
        let is_down = self.scheduler.pool.is_down();
        let failure = self.scheduler.last_failure;
        // The queues may hold nothing but a run of keys that the service refuses.
        let must_read_on = is_down
            && failure == Some(FailureClass::Refused)
            && self.scheduler.queues.blockage() == Some(QueueBlockage::Capacity);
        if failure == Some(FailureClass::Unreachable)
            || (is_down && !must_read_on && !self.has_tried_all())
        {
            return Vec::new();
        }

        let is_overtaken = self
            .delivery
            .progress
            .with_settled(self.delivery.index, |settled| {
                settled.reaches(self.window.cursor())
            });
        let is_short_of_space =
            is_overtaken && self.has_tried_all() && self.parking.quota_share >= SHORT_QUOTA_SHARE;
        let is_pressed = must_read_on || is_short_of_space || self.is_blocked();
        if !is_pressed && !is_overtaken {
            return Vec::new();
        }
        let patience = if is_pressed {
            BLOCKING_PATIENCE
        } else {
            PINNING_PATIENCE
        };

        let stuck = self.stuck_keys(now);
        // After an edit, only a stuck key lets later messages pass.
        let parks_slow =
            is_pressed && self.scheduler.queues.blockage() != Some(QueueBlockage::Edit);
        if stuck.is_empty() && !parks_slow {
            return Vec::new();
        }

        let mut shares: Vec<(u64, f64)> = self.scheduler.queues.shares().collect();
        shares.retain(|(key, share)| {
            let is_stuck = stuck.get(key).is_some_and(|age| *age >= patience);
            let is_slow = parks_slow && *share >= SLOW_SHARE && self.has_long_queue(*key, now);
            // A stream without keys has nobody to make way for.
            let is_movable = *key != BARRIERS && (*key != KEYLESS || self.has_seen_keys);
            is_movable && (is_stuck || is_slow)
        });
        shares.sort_unstable_by(|a, b| b.1.total_cmp(&a.1));

        // In an outage, park just enough to read on.
        if is_down && !is_overtaken {
            shares.truncate(1);
        }
        shares.into_iter().map(|(key, _)| key).collect()
    }

    fn has_long_queue(&self, key: u64, now: Instant) -> bool {
        let first = self
            .scheduler
            .queues
            .waiting(key)
            .and_then(|records| records.front());
        first.is_some_and(|record| now - record.ticket.arrived >= BLOCKING_PATIENCE)
    }

    /// Returns the age of each stuck key's request.
    fn stuck_keys(&mut self, now: Instant) -> HashMap<u64, Duration> {
        let in_flight = self
            .parking
            .in_flight
            .values()
            .filter(|task| task.has_failed || now - task.created >= PINNING_PATIENCE)
            .map(|task| (&task.records, task.created));
        self.scheduler
            .retries()
            .map(|request| (&request.records, request.created))
            .chain(in_flight)
            .flat_map(|(records, created)| {
                records
                    .iter()
                    .map(move |record| (record.ticket.key, now - created))
            })
            .collect()
    }
}
