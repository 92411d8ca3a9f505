//! Holds back messages that follow a dead letter with the same key.

use std::{collections::HashSet, mem};

use hermod_sdk::{ErrorKind, Text};

use super::{
    SinkDeadLetters,
    waiting::{WaitingId, WaitingRecords},
};
use crate::{
    dead_letter::{DeadLetterEntry, DeadLetterQueue, WAITS},
    delivery::pending_batch::PendingBatch,
    primitives::stop::StopReason,
};

/// Messages that must wait, and are not in their key's queue until they are stored.
#[derive(Default)]
struct WaitingMessages {
    entries: Vec<DeadLetterEntry>,
    ids: Vec<WaitingId>,
    keys: HashSet<Option<u64>>,
}

impl SinkDeadLetters {
    /// Returns whether [`Self::enforce_key_order`] may remove a record.
    pub(in crate::delivery) fn may_hold_back(&self) -> bool {
        self.waiting
            .as_ref()
            .is_some_and(WaitingRecords::has_earlier)
            || self
                .queue
                .as_ref()
                .is_some_and(|queue| !queue.key_queues().is_idle())
    }

    /// Dead-letters messages whose key has an earlier open dead letter, if automatic replay is
    /// enabled. Otherwise the replay would overwrite them with an older value.
    pub(in crate::delivery) async fn enforce_key_order(
        &self,
        batch: &mut PendingBatch,
    ) -> Result<(), StopReason> {
        self.drop_waiting(batch);
        let queues = self.queue.as_ref().map(DeadLetterQueue::key_queues);
        let Some(queues) = queues.filter(|queues| !queues.is_idle()) else {
            return Ok(());
        };
        let mut waiting = WaitingMessages::default();
        for pending in batch.drain() {
            let (seq, message) = (pending.record.seq, &pending.record.message);
            let find_blocker =
                || queues.find_blocker(&self.id, seq, message, || self.buffer.replay_of(seq));
            let (key, mut blocker) = (queues.key_hash(&self.id, message), find_blocker());
            if blocker.is_none() && waiting.keys.contains(&key) {
                // I4: it may have to wait behind a message of this batch.
                self.store_waiting(mem::take(&mut waiting)).await?;
                blocker = find_blocker();
            }
            let Some(blocker) = blocker else {
                batch.push(pending);
                continue;
            };
            let reason = format!(
                "waiting for dead letter {}, which has the same key",
                blocker.seq
            );
            let records = self.waiting.as_ref();
            let id = records.map(|records| records.id_of(&pending.record));
            let mut entry = self.entry(pending, ErrorKind::Rejected, &reason);
            entry.kind = Text::from_static(WAITS);
            entry.time_ms = entry.time_ms.max(blocker.since_ms);
            waiting.entries.push(entry);
            waiting.ids.extend(id);
            waiting.keys.insert(key);
        }
        self.store_waiting(waiting).await
    }

    async fn store_waiting(&self, waiting: WaitingMessages) -> Result<(), StopReason> {
        let WaitingMessages { entries, ids, .. } = waiting;
        let stored = self.store_with(entries, |chunk, batch| {
            if let Some(records) = &self.waiting {
                records.record(&ids[chunk], batch);
            }
        });
        stored.await
    }

    /// Removes the records that an earlier run has already dead-lettered.
    fn drop_waiting(&self, batch: &mut PendingBatch) {
        let Some(records) = self
            .waiting
            .as_ref()
            .filter(|records| records.has_earlier())
        else {
            return;
        };
        for pending in batch.drain() {
            let seq = pending.record.seq;
            if records.take_earlier(&pending.record) {
                self.progress.exclude(seq..seq + 1);
            } else {
                batch.push(pending);
            }
        }
    }
}
