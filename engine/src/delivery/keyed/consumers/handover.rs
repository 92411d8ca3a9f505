//! Tells a next owner which keys a queue has left, so that it can hand out all others (I4, I13).
//!
//! Other sinks must first park what is left. A queue need not, because its journal has every delete.

use std::time::Duration;

use tokio::time::Instant;

use super::ConsumerQueue;
use crate::delivery::{
    dispatcher::GraphVersions,
    keyed::{FeedState, scheduler::HANDOVER_PATIENCE},
};

const INTERVAL: Duration = Duration::from_millis(250);

/// When a queue next looks at its keys, once its input has ended.
#[derive(Default)]
pub(super) struct HandoverTimer(Option<Instant>);

impl HandoverTimer {
    pub(super) fn due(&self) -> Option<Instant> {
        self.0
    }
}

impl ConsumerQueue {
    pub(super) fn publish_keys(&mut self, now: Instant) {
        if !matches!(self.keyed.input, FeedState::Ended(Ok(()))) {
            self.handover.0 = None;
            return;
        }

        // Editions 1 and 2 first wait with all keys.
        let patience = if self.keyed.setup.isolates_keys {
            Duration::ZERO
        } else {
            HANDOVER_PATIENCE
        };
        if *self.handover.0.get_or_insert(now + patience) > now {
            return;
        }
        self.handover.0 = Some(now + INTERVAL);

        if !self.edit.include_later_versions(&self.keyed) || !self.is_final() {
            return;
        }
        let keys = (self.keyed.parking).keys_left(self.keyed.scheduler.queues());
        let delivery = &self.keyed.delivery;
        delivery.progress.set_queue_keys(delivery.index, keys);
    }

    /// Returns whether no restart can bring back a deleted message, or give a message another key. One that
    /// is split can take later ones along.
    fn is_final(&self) -> bool {
        let window = &self.keyed.window;
        let versions = self.keyed.delivery.steps.versions.since(window.cursor());
        let mut own = (versions.iter()).filter(|it| it.from < GraphVersions::NEXT_OWNER);
        self.journal.has_stored_all()
            && !window.has_changes()
            && own.all(|version| version.is_reproducible)
            && window.messages().all(|(_, parts)| parts.is_none())
    }
}
