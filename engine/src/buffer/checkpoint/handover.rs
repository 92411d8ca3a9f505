//! Lets a next owner deliver the keys that former owners no longer have (I4, I13).
//!
//! A former owner knows its keys once a checkpoint has parked all that is left of its backlog. A crash
//! then repeats no message of another key. The sink may know them sooner.

use std::collections::{BTreeMap, BTreeSet};

use super::Checkpointer;
use crate::{
    buffer::ownership::{BacklogKeys, PositionReplica, keys_interval},
    plan::KEYLESS,
};

/// Fingerprints of the steps and settings that give messages their keys.
#[derive(Clone)]
pub(crate) struct HandoverTerms {
    /// Those of the messages in the buffer. A former owner's keys must be known for each.
    pub(crate) needed: BTreeSet<u64>,
    /// Those for which this run finds the keys of its parked messages.
    pub(crate) offered: BTreeSet<u64>,
    /// Set if no step changes the key of a message in the buffer.
    pub(crate) input_keys: Option<u64>,
    /// Without this, the next owner waits with all keys, unless a sink asks it to go on.
    pub(crate) isolates_keys: bool,
}

impl HandoverTerms {
    /// Returns which keys of a sink must wait for former owners, if that is known.
    fn keys_to_hold(&self, earlier: &BacklogKeys, sink: &str) -> Option<BTreeSet<u64>> {
        if let Some(keys) = earlier.of(sink, &self.needed) {
            return Some(keys.clone());
        }

        // A former owner that is down has not tried an edit. Other steps can still change whether the sink
        // orders a message by its key (I4).
        let keys = earlier.of(sink, &[self.input_keys?].into())?;
        (!keys.contains(&KEYLESS)).then(|| keys.iter().copied().chain([KEYLESS]).collect())
    }
}

impl Checkpointer {
    /// Returns the keys that are left of the backlog. The workflow must not accept messages.
    pub(crate) async fn backlog_keys(&self) -> Option<BacklogKeys> {
        let terms = self.handover.as_ref()?;
        let (_, end) = self.buffer.bounds();
        let last = self.last_checkpoint.lock().await;

        let mut sinks: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
        for (index, sink) in self.sinks.iter().enumerate() {
            let has_parked_all = last.cursors.get(index) >= Some(&end);
            let parked = last.parked_keys.get(index).filter(|_| has_parked_all);
            let keys = (parked.cloned().flatten()).or_else(|| self.progress.buffered_keys(index));
            sinks.extend(keys.map(|keys| (sink.to_string(), keys)));
        }

        let is_offered = (sinks.values()).any(|keys| terms.isolates_keys || !keys.is_empty());
        is_offered.then(|| BacklogKeys {
            definitions: terms.offered.clone(),
            sinks,
        })
    }

    /// Returns whether no checkpoint will leave out what a sink has now settled ahead of its cursor.
    pub(crate) fn has_room_for_settled(&self, sink: usize) -> bool {
        let cursor = self.progress.cursors()[sink];
        self.progress.with_settled(sink, |settled| {
            let end = settled.ranges().last().map_or(0, |range| range.end);
            // Each message in between adds at most a byte once it is settled.
            let growth = settled.unsettled_in(&(cursor..end.max(cursor))) as usize;
            let register = settled.encode(self.buffer.stream(), self.epoch, cursor, usize::MAX);
            register.is_none_or(|bytes| bytes.len() + growth <= self.settled_bytes)
        })
    }

    pub(super) async fn wait_for_previous_owners(&self, replica: &dyn PositionReplica) {
        tokio::select! {
            biased;
            () = replica.wait_for_previous_owners(self.buffer.stream()) => {}
            () = self.follow_earlier_keys(replica), if self.handover.is_some() => {}
        }
        self.progress.set_blocked(false);
    }

    /// Runs until it is canceled.
    async fn follow_earlier_keys(&self, replica: &dyn PositionReplica) {
        loop {
            let earlier = replica.keys_of_previous_owners(self.buffer.stream()).await;
            let interval = keys_interval(earlier.as_ref().map_or(0, BacklogKeys::count));
            if let Some(earlier) = earlier
                && let Some(terms) = &self.handover
            {
                for (index, sink) in self.sinks.iter().enumerate() {
                    if let Some(keys) = terms.keys_to_hold(&earlier, sink) {
                        self.progress.set_earlier_keys(index, keys);
                    }
                }
            }
            tokio::time::sleep(interval).await;
        }
    }
}
