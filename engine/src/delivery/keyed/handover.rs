//! Tells a next owner which keys are left in the buffer, so that it can deliver all others (I4, I13).
//!
//! That needs no parking if a restart would repeat nothing that is settled: a queue's journal, or else a
//! checkpoint, must have all of it.

use std::{collections::BTreeSet, time::Duration};

use tokio::time::Instant;

use super::{KeyedDelivery, comparison::EditComparison};
use crate::{
    buffer::ownership::keys_interval, delivery::dispatcher::GraphVersions,
    primitives::stop::StopReason,
};

/// Publishes a sink's keys from time to time, once its input has ended.
#[derive(Default)]
pub(super) struct HandoverKeys {
    due: Option<Instant>,
}

impl HandoverKeys {
    pub(super) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Returns the keys if it is time to look at them, and they are known. The first time is after `patience`.
    pub(super) fn find(
        &mut self,
        keyed: &KeyedDelivery,
        comparison: &mut EditComparison,
        patience: Duration,
        now: Instant,
    ) -> Option<BTreeSet<u64>> {
        if !keyed.has_read_all() {
            self.due = None;
            return None;
        }
        if *self.due.get_or_insert(now + patience) > now {
            return None;
        }

        let queues = keyed.scheduler.queues();
        self.due = Some(now + keys_interval(queues.keys()));
        let is_known = comparison.include_later_versions(keyed) && is_reproducible(keyed);
        is_known.then(|| keyed.parking.keys_left(queues))?
    }
}

/// Publishes the keys of a sink without a journal, if a checkpoint can store all that it has settled.
pub(super) async fn publish_after_checkpoint(
    keyed: &mut KeyedDelivery,
    keys: BTreeSet<u64>,
) -> Result<(), StopReason> {
    let checkpoint = &keyed.setup.checkpoint;
    let index = keyed.delivery.index;
    match checkpoint.write().await {
        Ok(()) if checkpoint.has_room_for_settled(index) => {
            keyed.delivery.progress.set_buffered_keys(index, keys);
            Ok(())
        }
        Ok(()) | Err(StopReason::Full { .. }) => Ok(()),
        Err(reason) => Err(reason),
    }
}

/// Returns whether a restart would make the same records of the unsettled messages. One that is split could
/// otherwise take later ones along.
fn is_reproducible(keyed: &KeyedDelivery) -> bool {
    let window = &keyed.window;
    let versions = keyed.delivery.steps.versions.since(window.cursor());
    let mut own = (versions.iter()).filter(|it| it.from < GraphVersions::NEXT_OWNER);
    own.all(|version| version.is_reproducible)
        && window.messages().all(|(_, parts)| parts.is_none())
}
