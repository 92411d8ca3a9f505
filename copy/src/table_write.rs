//! What a batch is about to do to each of its tables.

use std::{borrow::Cow, ops::Range};

use hermod_connectors::internal::expand_block;
use hermod_sdk::{Batch, Column, Message, Operation, SinkRecord, TableEvent};

use super::claim::expected_values;

/// Number of rows at each end of a table's first batch by which that batch is recognized.
const EXPECTED_ROWS: usize = 4;

/// From this many rows on, a batch is taken for part of a load.
const BULK_ROWS: usize = 256;

/// The messages of a batch that belong to one source table.
pub(crate) struct TableWrite<'a> {
    /// The first of them.
    pub(crate) source: &'a Message,
    /// The rows and blocks.
    pub(crate) rows: Vec<&'a Message>,
    /// The updates and deletes among them.
    pub(crate) changes: Vec<&'a Message>,
    /// Whether an event truncates the table or rewrites its rows.
    pub(crate) affects_all_rows: bool,
}

impl<'a> TableWrite<'a> {
    pub(crate) fn of(records: &'a [SinkRecord]) -> Vec<Self> {
        let mut writes: Vec<Self> = Vec::new();
        for message in records.iter().map(|record| &record.message) {
            let index = writes
                .iter()
                .rposition(|write| write.source.has_same_table(message))
                .unwrap_or(writes.len());
            if index == writes.len() {
                writes.push(Self {
                    source: message,
                    rows: Vec::new(),
                    changes: Vec::new(),
                    affects_all_rows: false,
                });
            }

            let write = &mut writes[index];
            match message.table_event() {
                Some(TableEvent::SchemaChange { changes, .. }) if changes.is_empty() => {}
                Some(_) => write.affects_all_rows = true,
                None => {
                    write.rows.push(message);
                    if matches!(message.operation, Operation::Update | Operation::Delete) {
                        write.changes.push(message);
                    }
                }
            }
        }
        writes
    }

    /// Returns whether it only continues a load, or ends it with the table's definition.
    pub(crate) fn is_load(&self) -> bool {
        let rows: usize = self.rows.iter().map(|row| row.row_count()).sum();
        self.changes.is_empty() && (rows == 0 || rows >= BULK_ROWS)
    }

    /// Describes a few of the rows as they will read in a table with these columns.
    pub(crate) fn expected_rows(&self, target: Option<&[Column]>) -> Vec<Vec<u64>> {
        let block = match self.rows.first() {
            Some(first) if first.block().is_some() => expand_block(first).unwrap_or_default(),
            _ => Vec::new(),
        };
        let rows = if block.is_empty() {
            self.rows.clone()
        } else {
            block.iter().collect()
        };

        rows.iter()
            .take(EXPECTED_ROWS)
            .chain(rows.iter().rev().take(EXPECTED_ROWS))
            .map(|row| expected_values(row, target))
            .collect()
    }
}

/// Records of a batch that belong to one snapshot, and whatever follows until the next begins.
pub(crate) struct SnapshotSpan<'a> {
    /// The first message.
    pub(crate) source: &'a Message,
    /// The index of the record after the last.
    pub(crate) end: usize,
    /// Whether it has messages of other tables too.
    pub(crate) is_mixed: bool,
}

/// Divides a batch where the snapshot of another of a database's tables begins, so that no other
/// table's slow write need come between the check of that table and its first rows.
pub(crate) fn snapshot_spans(batch: &Batch) -> Vec<SnapshotSpan<'_>> {
    let records = &batch.records;
    let mut spans: Vec<SnapshotSpan<'_>> = Vec::new();
    let mut started: Vec<&Message> = Vec::new();
    for (index, record) in records.iter().enumerate() {
        let message = &record.message;
        let begins =
            begins_table(message) && !started.iter().rev().any(|it| it.has_same_table(message));
        if begins {
            started.push(message);
        }

        match spans.last_mut() {
            Some(span) if !begins || records[index - 1].seq == record.seq => {
                span.end = index + 1;
                span.is_mixed |= !span.source.has_same_table(message);
            }
            _ => spans.push(SnapshotSpan {
                source: message,
                end: index + 1,
                is_mixed: false,
            }),
        }
    }
    spans
}

/// Returns some of a batch's records as a batch.
pub(crate) fn part_of(batch: &Batch, range: Range<usize>) -> Cow<'_, Batch> {
    if range.len() == batch.records.len() {
        return Cow::Borrowed(batch);
    }

    let mut token = batch.token.clone();
    let is_last = range.end == batch.records.len();
    let records = &batch.records[range];
    if let Some(last) = records.last().filter(|_| !is_last) {
        token.last = last.seq;
        token.position = records
            .iter()
            .rev()
            .find_map(|record| record.message.position.clone());
    }
    Cow::Owned(Batch {
        records: records.to_vec(),
        token,
    })
}

/// An empty table begins with the event that describes it.
fn begins_table(message: &Message) -> bool {
    message.is_from_database_server()
        && match message.table_event() {
            Some(TableEvent::Truncate {
                before_snapshot, ..
            }) => *before_snapshot,
            Some(TableEvent::SchemaChange { changes, .. }) => changes.is_empty(),
            _ => message.operation == Operation::Snapshot,
        }
}
