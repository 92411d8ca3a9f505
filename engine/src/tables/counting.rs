//! Counts, for each table, what the source has read and the sinks have written.
//!
//! The lock is taken once per batch, and only if the batch has rows or events of tables.

use std::collections::HashMap;

use hermod_sdk::{Message, Operation, TableEvent, Text};

use super::{
    SaveUrgency, TableTracker, is_table_change,
    snapshot::{SnapshotMessages, SnapshotStage},
};
use crate::primitives::clock;

/// The snapshot messages of a batch that is being appended to the buffer.
#[derive(Default)]
pub(crate) struct AppendingBatch {
    len: u64,
    snapshots: Vec<(Text, SnapshotMessages)>,
}

/// What one batch of the source has for one table.
struct IngestTally<'a> {
    changes: u64,
    newest: &'a Message,
    snapshot: Option<SnapshotMessages>,
}

impl TableTracker {
    /// Counts a batch that the source has read. Once it is in the buffer, pass the result to
    /// [`Self::record_appended`].
    pub(crate) fn count_ingested(&self, messages: &[Message]) -> AppendingBatch {
        let tallies = tally(messages);
        if tallies.is_empty() {
            return AppendingBatch::default();
        }

        let mut snapshots = Vec::new();
        let mut state = self.state.lock();
        for IngestTally {
            changes,
            newest,
            snapshot,
        } in tallies.into_values()
        {
            let table = newest.qualified_table();
            let Some(entry) = state.entry(&table) else {
                continue;
            };
            entry.changes += changes;
            entry.newest_ms = newest.ingest_time_ms;
            entry.source_lag_ms = newest
                .event_time_ms
                .filter(|_| newest.operation != Operation::Snapshot)
                .map_or(0, |changed_ms| {
                    newest.ingest_time_ms.saturating_sub(changed_ms).max(0) as u64
                });
            if let Some(snapshot) = snapshot
                && entry.record.snapshot.begin_append(snapshot)
            {
                snapshots.push((table, snapshot));
            }
        }
        AppendingBatch {
            len: row_count(messages),
            snapshots,
        }
    }

    /// Records that a batch is in the buffer. `buffer_end` returns the sequence number after it.
    pub(crate) fn record_appended(&self, batch: AppendingBatch, buffer_end: impl FnOnce() -> u64) {
        if batch.snapshots.is_empty() {
            return;
        }
        let batch_seq = buffer_end().saturating_sub(batch.len);
        let mut state = self.state.lock();
        for (table, messages) in batch.snapshots {
            if let Some(entry) = state.tables.get_mut(&*table) {
                entry.record.snapshot.end_append(messages, batch_seq);
            }
        }
    }

    /// Adds the rows that this run writes to the snapshots that have ended. Without a source to
    /// read, they can only be replays of the rows that those snapshots missed.
    pub(crate) fn count_late_rows(&self) {
        self.state.lock().counts_late_rows = true;
    }

    /// Counts the messages that a sink has written.
    pub(crate) fn count_written<'a>(&self, sink: &str, written: impl Iterator<Item = &'a Message>) {
        let mut changes = written
            .filter(|message| is_table_change(message))
            .peekable();
        if changes.peek().is_none() {
            return;
        }
        let counted: Vec<_> = changes
            .filter(|message| is_snapshot_row(message) || is_truncate(message))
            .collect();

        let mut state = self.state.lock();
        if state.unwritten_sinks.remove(sink) && state.is_listed {
            state.touch(SaveUrgency::Now);
        }
        if !state.sinks.contains_key(sink) {
            // A stateful step only passes rows on.
            return;
        }

        let counts_late_rows = state.counts_late_rows;
        let mut has_progressed = false;
        for run in counted.chunk_by(|a, b| a.has_same_table(b) && is_truncate(a) == is_truncate(b))
        {
            let Some(entry) = state.tables.get_mut(&*run[0].qualified_table()) else {
                continue;
            };
            let snapshot = &mut entry.record.snapshot;
            if is_truncate(run[0]) {
                snapshot.record_truncate(sink);
                has_progressed = true;
            } else if counts_late_rows || snapshot.stage != SnapshotStage::Delivered {
                snapshot.count_written(sink, row_count(run.iter().copied()), clock::now_ms());
                has_progressed = true;
            }
        }
        if has_progressed && state.is_listed {
            state.touch(SaveUrgency::Eventually);
            self.progressed.notify_one();
        }
    }
}

fn tally(messages: &[Message]) -> HashMap<[&str; 3], IngestTally<'_>> {
    let mut tallies = HashMap::new();
    let mut next_index = 0;
    for run in messages.chunk_by(Message::has_same_table) {
        let mut index = next_index;
        next_index += row_count(run);
        let Some(newest) = run.iter().rfind(|message| is_table_change(message)) else {
            continue;
        };

        let table: [&str; 3] = [&newest.table, &newest.schema, &newest.database];
        let tally = tallies.entry(table).or_insert(IngestTally {
            changes: 0,
            newest,
            snapshot: None,
        });
        tally.newest = newest;
        for message in run {
            let first = index;
            index += message.row_count() as u64;
            if !matches!(message.operation, Operation::Event | Operation::Snapshot) {
                tally.changes += 1;
                continue;
            }
            let snapshot = tally.snapshot.get_or_insert(SnapshotMessages {
                first,
                ..SnapshotMessages::default()
            });
            snapshot.last = index - 1;
            snapshot.has_rows |= is_snapshot_row(message);
            snapshot.has_truncate |= is_truncate(message);
        }
    }
    tallies
}

fn row_count<'a>(messages: impl IntoIterator<Item = &'a Message>) -> u64 {
    messages.into_iter().map(Message::row_count).sum::<usize>() as u64
}

fn is_snapshot_row(message: &Message) -> bool {
    message.operation == Operation::Snapshot && message.table_event().is_none()
}

fn is_truncate(message: &Message) -> bool {
    matches!(message.table_event(), Some(TableEvent::Truncate { .. }))
}
