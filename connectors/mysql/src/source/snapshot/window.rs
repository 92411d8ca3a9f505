//! Deduplicates snapshot chunks against concurrent changes.
//!
//! Chunks are read while the binlog is streamed. A change seen during the read is at least as new
//! as the chunk, so that row is dropped from the chunk. The remaining rows are emitted once the
//! stream reaches the position at which the chunk was read. This preserves per-row order without
//! long-lived locks.
//!
//! Source: Andreakis, Papapanagiotou, "DBLog: A Watermark Based Change-Data-Capture
//! Framework", 2019.

use std::collections::HashMap;

use bytes::Bytes;
use hermod_sdk::{Message, Operation, RowMetadata, Text};

use crate::source::catalog::scope::contains_identifier;

/// The deduplication windows of all tables with chunks in flight.
#[derive(Default)]
pub(crate) struct SnapshotWindows {
    tables: Vec<TableSnapshotWindow>,
    /// Number of the most recently started chunk.
    last_chunk: u64,
    /// Whether a table has changed in a way that invalidates its chunks.
    is_invalidated: bool,
    /// Lowercased DDL statements, kept for tables whose first chunk has not started yet.
    ddl_statements: Vec<String>,
}

/// Changes to a table while its chunks are being read.
pub(crate) struct TableSnapshotWindow {
    database: Text,
    table: Text,
    /// Changed rows, by key.
    keys: HashMap<Bytes, RowChangeHistory>,
    /// Chunks in flight.
    chunks: Vec<u64>,
    last_chunk: u64,
}

/// The changes seen for one row. Each is stamped with the number of the most recently started
/// chunk.
#[derive(Default)]
struct RowChangeHistory {
    /// When the binlog last contained the complete row, or 0 if never.
    last_complete: u64,
    /// Later partial changes, with the columns they omitted.
    partial: Vec<(u64, Vec<Text>)>,
}

/// Which part of a snapshot row to emit.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SnapshotRowAction {
    /// The entire row: the binlog had nothing newer.
    Emit,
    /// Only these columns, which no change included. Their snapshot values are still current, and
    /// sinks may not have them yet.
    EmitColumns(Vec<Text>),
    /// Nothing: the binlog superseded the entire row.
    Skip,
}

impl RowChangeHistory {
    fn record(&mut self, chunk: u64, missing: Vec<Text>) {
        if missing.is_empty() {
            self.last_complete = chunk;
            self.partial.clear();
            return;
        }
        match self.partial.last_mut() {
            Some((stamp, columns)) if *stamp == chunk => {
                columns.retain(|column| missing.contains(column));
            }
            _ => self.partial.push((chunk, missing)),
        }
    }

    fn action_for(&self, chunk: u64) -> SnapshotRowAction {
        if self.last_complete >= chunk {
            return SnapshotRowAction::Skip;
        }
        let omitted = self.partial.iter().filter(|(stamp, _)| *stamp >= chunk);
        let mut omitted = omitted.map(|(_, columns)| columns);
        let Some(first) = omitted.next() else {
            return SnapshotRowAction::Emit;
        };
        let mut columns = first.clone();
        for others in omitted {
            columns.retain(|column| others.contains(column));
        }
        if columns.is_empty() {
            SnapshotRowAction::Skip
        } else {
            SnapshotRowAction::EmitColumns(columns)
        }
    }

    /// Discards changes from before a chunk started. Returns whether any remain.
    fn forget_before(&mut self, chunk: u64) -> bool {
        self.partial.retain(|(stamp, _)| *stamp >= chunk);
        self.last_complete >= chunk || !self.partial.is_empty()
    }
}

/// Returns the columns that a change omits, by name, because column indexes may differ between the
/// catalog and the binlog.
fn omitted_columns(row: &RowMetadata) -> Vec<Text> {
    let columns = row.shape().columns();
    let columns = row
        .unchanged()
        .iter()
        .map(|index| &columns[usize::from(*index)]);
    columns.map(|column| column.name.clone()).collect()
}

impl TableSnapshotWindow {
    /// Records a change from the binlog.
    #[inline]
    pub(crate) fn record_change(&mut self, message: &Message) {
        let Some(key) = &message.key else { return };
        let missing = match message.operation {
            // A delete supersedes the entire row, whichever columns it includes.
            Operation::Delete => Vec::new(),
            _ => message.row().map_or_default(omitted_columns),
        };
        if let Some(history) = self.keys.get_mut(key) {
            history.record(self.last_chunk, missing);
            return;
        }
        // Copy the key so that it does not pin the whole event's buffer.
        let history = self.keys.entry(Bytes::copy_from_slice(key));
        history.or_default().record(self.last_chunk, missing);
    }
}

impl SnapshotWindows {
    #[inline]
    pub(crate) fn get_mut(
        &mut self,
        database: &Text,
        table: &Text,
    ) -> Option<&mut TableSnapshotWindow> {
        let mut tables = self.tables.iter_mut();
        tables.find(|window| window.table == *table && window.database == *database)
    }

    /// Opens a window for a chunk that is about to be read, and returns the chunk's number.
    pub(crate) fn begin(&mut self, database: &Text, table: &Text) -> u64 {
        self.last_chunk += 1;
        let chunk = self.last_chunk;
        if self.get_mut(database, table).is_none() {
            self.tables.push(TableSnapshotWindow {
                database: database.clone(),
                table: table.clone(),
                keys: HashMap::new(),
                chunks: Vec::new(),
                last_chunk: chunk,
            });
        }
        if let Some(window) = self.get_mut(database, table) {
            window.chunks.push(chunk);
            window.last_chunk = chunk;
        }
        chunk
    }

    /// Returns which part of a chunk's row to emit.
    pub(crate) fn action_for(&self, chunk: u64, key: Option<&Bytes>) -> SnapshotRowAction {
        let mut tables = self.tables.iter();
        let window = tables.find(|window| window.chunks.contains(&chunk));
        let history = window.and_then(|window| window.keys.get(key?));
        history.map_or(SnapshotRowAction::Emit, |history| history.action_for(chunk))
    }

    /// Closes a chunk's window and discards the changes that only it needed.
    pub(crate) fn end(&mut self, chunk: u64) {
        for window in &mut self.tables {
            window.chunks.retain(|other| *other != chunk);
            if let Some(first) = window.chunks.iter().min().copied() {
                window
                    .keys
                    .retain(|_, history| history.forget_before(first));
            }
        }
        self.tables.retain(|window| !window.chunks.is_empty());
    }

    /// Records a DDL statement.
    pub(crate) fn record_ddl(&mut self, statement: &str) {
        self.invalidate(statement);
        self.ddl_statements.push(statement.to_lowercase());
    }

    /// Invalidates the chunks of a table that was truncated without changing its definition.
    pub(crate) fn invalidate(&mut self, table: &str) {
        let text = table.to_lowercase();
        let is_mentioned =
            |window: &TableSnapshotWindow| contains_identifier(&text, &window.table.to_lowercase());
        self.is_invalidated |= self.tables.iter().any(is_mentioned);
    }

    /// Invalidates all chunks, because any table may have been dropped.
    pub(crate) fn invalidate_all(&mut self) {
        self.is_invalidated |= !self.tables.is_empty();
    }

    /// Takes the DDL statements recorded since the last call.
    pub(crate) fn take_ddl_statements(&mut self) -> Vec<String> {
        std::mem::take(&mut self.ddl_statements)
    }

    /// Returns whether all chunks must be read again, and resets the flag.
    pub(crate) fn take_invalidated(&mut self) -> bool {
        std::mem::take(&mut self.is_invalidated)
    }

    /// Discards all windows.
    pub(crate) fn clear(&mut self) {
        self.tables.clear();
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::{Column, ColumnKind, RowSchema};

    use super::*;

    fn change(key: &'static str, operation: Operation, missing: &[u16]) -> Message {
        let column = |name: &str| Column::new(name, ColumnKind::Text);
        let schema = RowSchema::new(vec![column("id"), column("a"), column("b")]);
        let row = RowMetadata::new(schema).with_unchanged(missing.iter().copied());
        Message::new("1", "{}")
            .with_key(key)
            .with_operation(operation)
            .with_row(row)
    }

    fn update(key: &'static str, missing: &[u16]) -> Message {
        change(key, Operation::Update, missing)
    }

    fn key(text: &'static str) -> Bytes {
        Bytes::from_static(text.as_bytes())
    }

    #[test]
    fn chunk_tracks_changes_since_its_start() {
        let (database, table) = (Text::from("shop"), Text::from("orders"));
        let mut windows = SnapshotWindows::default();
        assert!(windows.get_mut(&database, &table).is_none());
        let first = windows.begin(&database, &table);
        let window = windows.get_mut(&database, &table).unwrap();
        window.record_change(&update("1", &[]));
        let second = windows.begin(&database, &table);
        let window = windows.get_mut(&database, &table).unwrap();
        window.record_change(&update("2", &[]));
        assert_eq!(
            windows.action_for(first, Some(&key("1"))),
            SnapshotRowAction::Skip
        );
        assert_eq!(
            windows.action_for(first, Some(&key("2"))),
            SnapshotRowAction::Skip
        );
        assert_eq!(
            windows.action_for(second, Some(&key("1"))),
            SnapshotRowAction::Emit
        );
        assert_eq!(
            windows.action_for(second, Some(&key("2"))),
            SnapshotRowAction::Skip
        );
        windows.end(first);
        let window = windows.get_mut(&database, &table).unwrap();
        assert_eq!(window.keys.len(), 1, "keys no chunk needs are dropped");
        windows.end(second);
        assert!(windows.get_mut(&database, &table).is_none());
    }

    #[test]
    fn omitted_columns_come_from_snapshot() {
        let (database, table) = (Text::from("shop"), Text::from("orders"));
        let mut windows = SnapshotWindows::default();
        let first = windows.begin(&database, &table);
        let window = windows.get_mut(&database, &table).unwrap();
        window.record_change(&update("1", &[1, 2]));
        window.record_change(&update("2", &[1]));
        window.record_change(&change("3", Operation::Delete, &[1, 2]));
        let second = windows.begin(&database, &table);
        let window = windows.get_mut(&database, &table).unwrap();
        window.record_change(&update("1", &[2]));
        window.record_change(&update("2", &[2]));
        window.record_change(&update("3", &[2]));
        let actions =
            |chunk| ["1", "2", "3"].map(|text| windows.action_for(chunk, Some(&key(text))));
        let only_b = || SnapshotRowAction::EmitColumns(vec![Text::from("b")]);
        assert_eq!(
            actions(first),
            [only_b(), SnapshotRowAction::Skip, SnapshotRowAction::Skip]
        );
        assert_eq!(actions(second), [only_b(), only_b(), only_b()]);
    }

    #[test]
    fn ddl_on_other_table_does_not_invalidate() {
        let mut windows = SnapshotWindows::default();
        windows.begin(&Text::from("shop"), &Text::from("orders"));
        windows.record_ddl("ALTER TABLE items ADD a int");
        assert!(!windows.take_invalidated());
        windows.record_ddl("ALTER TABLE `Orders` ADD a int");
        assert!(windows.take_invalidated());
        assert!(!windows.take_invalidated());
    }
}
