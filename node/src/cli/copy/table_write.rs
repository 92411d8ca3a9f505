//! What a batch is about to do to each of its tables.

use std::borrow::Cow;

use hermod_connectors::internal::expand_block;
use hermod_sdk::{Batch, Column, Message, Operation, TableEvent};

use super::claim::expected_values;

/// Number of rows at each end of a table's first batch by which that batch is recognized.
const EXPECTED_ROWS: usize = 4;

/// From this many rows on, a batch is taken for part of a load.
const BULK_ROWS: usize = 256;

/// The messages of a batch that belong to one source table.
pub(super) struct TableWrite<'a> {
    /// The first of them.
    pub(super) source: &'a Message,
    /// The rows and blocks.
    pub(super) rows: Vec<&'a Message>,
    /// The updates and deletes among them.
    pub(super) changes: Vec<&'a Message>,
    /// Whether an event truncates the table or rewrites its rows.
    pub(super) affects_all_rows: bool,
}

impl<'a> TableWrite<'a> {
    pub(super) fn of(batch: &'a Batch) -> Vec<Self> {
        let mut writes: Vec<Self> = Vec::new();
        for message in batch.records.iter().map(|record| &record.message) {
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
    pub(super) fn is_load(&self) -> bool {
        let rows: usize = self.rows.iter().map(|row| row.row_count()).sum();
        self.changes.is_empty() && (rows == 0 || rows >= BULK_ROWS)
    }

    /// Describes a few of the rows as they will read in a table with these columns.
    pub(super) fn expected_rows(&self, target: Option<&[Column]>) -> Vec<Vec<u64>> {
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

/// Splits a batch where the snapshot of another of a server's tables begins, so that no other
/// table's slow write comes between the check of that table and its first rows.
pub(super) fn split_at_snapshots(batch: &Batch) -> Vec<Cow<'_, Batch>> {
    let records = &batch.records;
    let mut tables: Vec<&Message> = Vec::new();
    let mut ends = Vec::new();
    for (index, record) in records.iter().enumerate() {
        let message = &record.message;
        if is_server_snapshot(message)
            && !tables
                .iter()
                .rev()
                .any(|table| table.has_same_table(message))
        {
            tables.push(message);
            if index > 0 && records[index - 1].seq < record.seq {
                ends.push(index);
            }
        }
    }
    if ends.is_empty() {
        return vec![Cow::Borrowed(batch)];
    }

    let mut parts = Vec::new();
    let mut start = 0;
    for end in ends.into_iter().chain([records.len()]) {
        let part = &records[start..end];
        let mut token = batch.token.clone();
        if end < records.len() {
            token.last = records[end - 1].seq;
            token.position = part
                .iter()
                .rev()
                .find_map(|record| record.message.position.clone());
        }
        parts.push(Cow::Owned(Batch {
            records: part.to_vec(),
            token,
        }));
        start = end;
    }
    parts
}

/// The rows of a SQLite file stay together, because the target checks their foreign keys.
fn is_server_snapshot(message: &Message) -> bool {
    message.is_from_database_server()
        && (message.operation == Operation::Snapshot
            || matches!(
                message.table_event(),
                Some(TableEvent::Truncate {
                    before_snapshot: true,
                    ..
                })
            ))
}
