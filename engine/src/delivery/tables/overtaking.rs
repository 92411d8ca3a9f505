//! Keeps the replay of a dead letter from silently overwriting a later change of its row (I12).
//!
//! A later change that replaces the whole row supersedes the dead letter, which is discarded. After
//! any other, its replay marks the table as diverged.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicI64, Ordering},
};

use hermod_model::operations::DivergenceCause;
use hermod_sdk::{Message, RecordOutcome, SinkOrdering, SinkRecord};
use tokio::sync::{Mutex, MutexGuard};

use super::{
    LATE_REPLAY_REASON, SinkTables,
    failed_rows::{FailedRows, replaces},
};
use crate::{
    dead_letter::{DeadLetterEntry, DeadLetterQueue},
    primitives::stop::StopReason,
    storage::envelope::ReplayTarget,
};

/// The state that all writers of one sink share.
#[derive(Default)]
pub(super) struct OvertakingGuard {
    failed_rows: Mutex<FailedRows>,
    /// Ingest time of the newest change that the sink has been given in its turn, or 0.
    newest_ms: AtomicI64,
}

impl OvertakingGuard {
    pub(super) fn record_newest(&self, ingest_time_ms: i64) {
        self.newest_ms.store(ingest_time_ms, Ordering::Relaxed);
    }

    /// Returns the dead-letter queue, if later changes can overtake its rows in this sink.
    fn overtaken_queue(tables: &SinkTables) -> Option<&DeadLetterQueue> {
        let queue = tables.dead_letters.as_ref()?;
        (queue.bounds().1 > 0
            && !queue.key_queues().is_started()
            && tables.stores_rows
            && tables.terms.order == SinkOrdering::Key)
            .then_some(queue)
    }

    /// Locks the index, and brings it up to date.
    async fn lock_failed_rows(
        &self,
        tables: &SinkTables,
        queue: &DeadLetterQueue,
    ) -> Result<MutexGuard<'_, FailedRows>, StopReason> {
        let mut rows = self.failed_rows.lock().await;
        if rows.is_loaded() {
            rows.read_new(queue, &tables.sink).await;
            return Ok(rows);
        }
        // Until a replay is durable, it is in neither the queue nor the buffer.
        let _guard = queue.lock_for_sink().await;
        rows.read_new(queue, &tables.sink).await;
        let (queue, scope, sink) = (queue.clone(), tables.scope.clone(), tables.sink.clone());
        let mut loaded = std::mem::take(&mut *rows);
        let task = tokio::task::spawn_blocking(move || {
            let result = queue.visit_pending_replays(&scope, |origin, _, target, message| {
                if matches!(target, ReplayTarget::Sinks(sinks) if sinks.contains(&sink)) {
                    loaded.add(origin.seq, message, true);
                }
            });
            result.map(|()| loaded).map_err(|error| error.to_string())
        });
        let result = task.await.unwrap_or_else(|error| Err(error.to_string()));
        *rows = result.map_err(StopReason::failed)?;
        Ok(rows)
    }

    /// Returns whether any row could overtake a dead letter, so that its key must be looked at.
    pub(super) async fn has_failed_rows(&self, tables: &SinkTables) -> Result<bool, StopReason> {
        let Some(queue) = Self::overtaken_queue(tables) else {
            return Ok(false);
        };
        Ok(!self.lock_failed_rows(tables, queue).await?.is_empty())
    }

    /// Indexes dead letters that were just stored.
    pub(super) async fn index_failed_rows(
        &self,
        tables: &SinkTables,
        entries: &[DeadLetterEntry],
    ) -> Result<(), StopReason> {
        let has_rows = entries.iter().any(|entry| entry.message.row().is_some());
        let Some(queue) = Self::overtaken_queue(tables).filter(|_| has_rows) else {
            return Ok(());
        };
        let mut rows = self.lock_failed_rows(tables, queue).await?;
        for entry in entries.iter().filter(|entry| entry.replay_of.is_none()) {
            if let Some(seq) = entry.buffer_seq {
                rows.set_buffer_seq(&entry.message, seq);
            }
        }
        Ok(())
    }

    /// Makes a copy unverified if it receives a replay that the index does not have under its row.
    /// That happens if a step failed on the change, and either steps rename its table or key, or it
    /// was replayed before the index was loaded.
    pub(super) async fn check_unindexed_replays(
        &self,
        tables: &SinkTables,
        records: &[SinkRecord],
    ) -> Result<(), StopReason> {
        let Some(queue) = Self::overtaken_queue(tables) else {
            return Ok(());
        };
        for SinkRecord { seq, message } in records {
            if message.row().is_none() || message.key.is_none() {
                continue;
            }
            // Recognizing a replay reads the log. One that can do harm is older than its predecessor.
            let newest_ms = self.newest_ms.load(Ordering::Relaxed);
            let may_be_late = newest_ms == 0 || message.ingest_time_ms < newest_ms;
            if !may_be_late || tables.buffer.replay_of(*seq).is_none() {
                self.record_newest(message.ingest_time_ms);
                continue;
            }

            let rows = self.lock_failed_rows(tables, queue).await?;
            if rows.find(message).is_none() {
                tables
                    .store
                    .tracker
                    .record_unordered_replay(message, &tables.sink);
            }
        }
        Ok(())
    }

    /// Settles the dead letters that the records are about to overtake. This precedes the write,
    /// because a committed record is not delivered again after a crash.
    ///
    /// Returns the sequence numbers of the replays that have themselves been overtaken.
    pub(super) async fn overtake(
        &self,
        tables: &SinkTables,
        records: &[SinkRecord],
    ) -> Result<Vec<u64>, StopReason> {
        let has_rows = || records.iter().any(|record| record.message.row().is_some());
        let Some(queue) = Self::overtaken_queue(tables).filter(|_| has_rows()) else {
            return Ok(Vec::new());
        };
        let mut rows = self.lock_failed_rows(tables, queue).await?;
        if rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut late_replays = Vec::new();
        let superseded = Self::find_superseded(tables, &mut rows, records, &mut late_replays);
        let seqs: Vec<u64> = superseded.iter().map(|(seq, ..)| *seq).collect();
        let closed = queue.discard_superseded(&seqs).await;
        let closed = closed.map_err(|error| StopReason::failed(error.to_string()))?;
        for (seq, row, message) in superseded {
            if closed.binary_search(&seq).is_ok() {
                // Its replay may be on its way.
                tables.store.tracker.record_rewrite(message);
                rows.keep(row, seq);
            } else {
                rows.remove(row, seq);
                tracing::info!(
                    workflow = %tables.workflow, sink = %tables.sink, dead_letter = seq,
                    table = %message.qualified_table(),
                    "discarded a dead letter, because a later change replaces its row"
                );
            }
        }
        let (first, next) = queue.bounds();
        let is_caught_up = |last: &SinkRecord| last.seq + 1 >= tables.buffer.bounds().1;
        if first == next && !tables.is_lane && records.last().is_some_and(is_caught_up) {
            rows.clear();
        }
        drop(rows);
        tables.save_marks().await?;
        Ok(late_replays)
    }

    /// Returns the dead letters that the records replace, each with its row and the replacement.
    fn find_superseded<'a>(
        tables: &SinkTables,
        rows: &mut FailedRows,
        records: &'a [SinkRecord],
        late_replays: &mut Vec<u64>,
    ) -> Vec<(u64, u64, &'a Message)> {
        let replaces_rows = tables.terms.replaces_rows;
        let mut superseded = Vec::new();
        for record @ SinkRecord { seq, message } in records {
            let Some(row) = rows.find(message) else {
                continue;
            };
            // This reads the log.
            let replay_of = tables.buffer.replay_of(*seq).map(|origin| origin.seq);
            let own = replay_of.and_then(|seq| rows.remove(row, seq));
            if own.is_some_and(|change| change.is_overtaken) {
                late_replays.push(*seq);
                tables.diverge(message, DivergenceCause::Replay, LATE_REPLAY_REASON);
            }
            for change in rows.earlier(row, record, replay_of) {
                let is_known = std::mem::replace(&mut change.is_overtaken, true);
                if replaces_rows && change.is_replaced_by(record, replay_of.is_some()) {
                    superseded.push((change.seq, row, message));
                } else if !is_known {
                    tables.store.tracker.record_rewrite(message);
                }
            }
        }
        superseded.sort_by_key(|(seq, ..)| *seq);
        superseded.dedup_by_key(|(seq, ..)| *seq);
        superseded
    }

    /// Handles the rejections that a written record of the same batch has overtaken.
    pub(super) fn overtake_in_batch(
        tables: &SinkTables,
        records: &[SinkRecord],
        outcomes: &mut [RecordOutcome],
    ) {
        let terms = tables.terms;
        if !tables.stores_rows || terms.order != SinkOrdering::Key {
            return;
        }
        let (rows, mut written) = (FailedRows::default(), HashMap::new());
        for (SinkRecord { message, .. }, outcome) in records.iter().zip(outcomes).rev() {
            let (Some(row), Some(metadata)) = (rows.row_hash(message), message.row()) else {
                continue;
            };
            match (&*outcome, written.get(&row)) {
                (RecordOutcome::Written, None) => {
                    written.insert(row, message);
                }
                (RecordOutcome::Rejected { .. }, Some(later)) => {
                    if terms.replaces_rows && replaces(later, metadata.shape().layout_id()) {
                        *outcome = RecordOutcome::Written;
                    } else {
                        // First, so that the rewrite is stored before the cursor advances.
                        tables.store.tracker.track_dead_letter(message);
                        tables.store.tracker.record_rewrite(later);
                    }
                }
                _ => {}
            }
        }
    }
}
