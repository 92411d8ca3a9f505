//! Attributes dead letters to tables, whose copies lack those changes (I12).

use std::collections::{BTreeMap, BTreeSet};

use hermod_sdk::{Message, Text};
use hermod_wal::Batch;

use super::{
    APPROVAL, DeadLetter, DeadLetterError, DeadLetterOrigin, DeadLetterQueue, DeadLetterState,
    QUARANTINED, QUARANTINED_REPLAY, WAITS,
};
use crate::{
    storage::{keys, log::LogError},
    tables::is_table_change,
};

/// Number of dead letters to read at a time.
const SCAN_CHUNK: usize = 256;

/// Maximum size of the names in the register of discarded changes, even if every byte needs an
/// escape (I9). Tables beyond it are only logged.
const DISCARDED_BYTES_MAX: usize = 10 << 10;

/// The tables and sinks for which a user has discarded a change.
pub(crate) type DiscardedChanges = BTreeSet<(String, String)>;

impl DeadLetter {
    /// Returns whether this is a change that a copy lacks. One that awaits approval is held back on
    /// purpose.
    pub(crate) fn is_missing_change(&self) -> bool {
        is_table_change(&self.message) && *self.kind != *APPROVAL
    }

    /// Returns whether this is a change to a truncate's table that one sink failed before it.
    fn precedes(&self, truncate: &Message, sink: &Text) -> bool {
        let (own_ms, truncate_ms) = (self.message.ingest_time_ms, truncate.ingest_time_ms);
        // I3: only a message that waits for another, or is quarantined, is stored before its turn.
        let is_in_turn = ![WAITS, QUARANTINED, QUARANTINED_REPLAY].contains(&&*self.kind);
        let is_earlier = own_ms < truncate_ms || (own_ms == truncate_ms && is_in_turn);
        self.state == DeadLetterState::Open
            && matches!(&self.origin, DeadLetterOrigin::Sink(origin) if origin == sink)
            && self.is_missing_change()
            && self.message.has_same_table(truncate)
            && is_earlier
    }
}

impl DeadLetterQueue {
    /// Takes the update lock unless that takes long. A replay holds it while it waits for the sink.
    pub(crate) async fn lock_for_sink(&self) -> Option<tokio::sync::OwnedMutexGuard<()>> {
        self.update_lock.lock_unless_replaying().await
    }

    /// Discards the changes that a sink failed before it applied a truncate, and returns their count.
    pub(crate) async fn discard_before(
        &self,
        truncate: &Message,
        sink: &Text,
    ) -> Result<u64, DeadLetterError> {
        let Some(_guard) = self.lock_for_sink().await else {
            return Ok(0);
        };
        let ((mut from, end), mut count) = (self.bounds(), 0);
        while from < end {
            let mut dead_letters = self.list(from, SCAN_CHUNK)?;
            from = dead_letters.last().map_or(end, |last| last.seq + 1);
            dead_letters.retain(|dead_letter| dead_letter.precedes(truncate, sink));
            if !dead_letters.is_empty() {
                self.mark(&dead_letters, DeadLetterState::Discarded).await?;
                self.key_queues.on_closed(&dead_letters);
                count += dead_letters.len() as u64;
            }
            tokio::task::yield_now().await;
        }
        Ok(count)
    }

    /// Discards those of the dead letters that are open, and returns the sequence numbers of the others.
    pub(crate) async fn discard_superseded(&self, seqs: &[u64]) -> Result<Vec<u64>, LogError> {
        if seqs.is_empty() {
            return Ok(Vec::new());
        }
        let Some(_guard) = self.lock_for_sink().await else {
            return Ok(seqs.to_vec());
        };
        let (mut open, mut others) = (Vec::new(), Vec::new());
        for seq in seqs {
            match self.get(*seq) {
                Ok(found) if found.state == DeadLetterState::Open => open.push(found),
                _ => others.push(*seq),
            }
        }
        if !open.is_empty() {
            self.mark(&open, DeadLetterState::Discarded).await?;
            self.key_queues.on_closed(&open);
        }
        Ok(others)
    }

    /// Returns the discarded changes that the tables' status does not reflect yet.
    pub(crate) fn discarded_changes(&self) -> DiscardedChanges {
        let register = self.log.log().register(&keys::discarded(&self.workflow));
        let changes = register.and_then(|json| serde_json::from_slice(&json).ok());
        changes.unwrap_or_default()
    }

    /// Forgets the discarded changes. The caller holds the update lock since it read them.
    pub(crate) async fn clear_discarded_changes(&self) -> Result<(), LogError> {
        self.remove_register(&keys::discarded(&self.workflow)).await
    }

    /// Adds to the batch that discards dead letters which tables they belong to. The workflow need
    /// not be running.
    pub(super) fn put_discarded_changes(&self, dead_letters: &[DeadLetter], batch: &mut Batch) {
        let mut changes = self.discarded_changes();
        let size = |(table, sink): &(String, String)| table.len() + sink.len() + 2;
        let (count, mut bytes) = (changes.len(), changes.iter().map(size).sum::<usize>());
        let mut omitted = BTreeSet::new();
        for dead_letter in dead_letters.iter().filter(|one| one.is_missing_change()) {
            let table = dead_letter.message.qualified_table();
            for sink in &dead_letter.sinks {
                let change = (table.to_string(), sink.to_string());
                if changes.contains(&change) {
                    continue;
                }
                if bytes + size(&change) <= DISCARDED_BYTES_MAX {
                    bytes += size(&change);
                    changes.insert(change);
                } else if omitted.insert(change) {
                    tracing::warn!(
                        name: "table has diverged",
                        workflow = %self.workflow, %table, %sink,
                        "table has diverged, because some of its changes were discarded"
                    );
                }
            }
        }
        if changes.len() > count
            && let Ok(json) = serde_json::to_vec(&changes)
        {
            batch.set(&keys::discarded(&self.workflow), &json);
        }
    }
}

/// Counts the open dead letters of each table. It reads only new ones, unless some were closed.
#[derive(Default)]
pub(crate) struct DeadLetterCensus {
    pub(crate) counts: BTreeMap<Text, u64>,
    /// Sequence number after the dead letters that were read, and how many of them were open.
    end: u64,
    open: u64,
}

impl DeadLetterCensus {
    pub(crate) async fn update(&mut self, queue: &DeadLetterQueue, tables_max: usize) {
        if queue.count_between(0, self.end) != self.open {
            *self = Self::default();
        }
        let (first, end) = queue.bounds();
        let mut from = self.end.max(first);
        // Counted first, so that one that is closed during the scan causes another.
        self.open += queue.count_between(from, end);
        self.end = end;
        while from < end {
            match queue.list(from, SCAN_CHUNK.min((end - from) as usize)) {
                Ok(dead_letters) => {
                    from = dead_letters.last().map_or(end, |last| last.seq + 1);
                    self.add(&dead_letters, tables_max);
                }
                // I6: listing the queue reports the damage.
                Err(DeadLetterError::Damaged { seq, .. }) => from = seq.max(from) + 1,
                Err(_) => from += 1,
            }
            tokio::task::yield_now().await;
        }
    }

    fn add(&mut self, dead_letters: &[DeadLetter], tables_max: usize) {
        for dead_letter in dead_letters {
            if dead_letter.seq >= self.end
                || dead_letter.state != DeadLetterState::Open
                || !dead_letter.is_missing_change()
            {
                continue;
            }
            let table = dead_letter.message.qualified_table();
            if let Some(count) = self.counts.get_mut(&table) {
                *count += 1;
            } else if self.counts.len() < tables_max {
                // A name read from the log would keep its entire read buffer alive.
                self.counts.insert(table.to_string().into(), 1);
            }
        }
    }
}
