//! The progress of a one-off copy.

use std::time::{SystemTime, UNIX_EPOCH};

use hermod_sdk::fingerprint;
use serde::{Deserialize, Serialize};

use super::reader::SnapshotTable;

/// Where a copy starts.
#[derive(Debug)]
pub enum SnapshotStart {
    /// At the first table. The source has emitted nothing yet.
    First,
    /// At the first table, replacing the rows that the source has emitted before.
    Replace,
    /// After a stored position.
    Resume(Box<SnapshotOnlyPosition>),
}

/// The position of a one-off copy. Its size does not depend on the number of tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SnapshotOnlyPosition {
    /// When the copy began, in milliseconds since the Unix epoch. This identifies it.
    pub(super) began: u64,
    /// The table being read. All tables with an earlier name are complete.
    pub(super) table: (String, String),
    /// A checksum of those names.
    pub(super) earlier: u64,
    /// A checksum of the table's columns and key.
    pub(super) shape: u64,
    /// Identifies a read of the table. Cursors are comparable only within one.
    pub(super) pass: u64,
    /// Whether cursors are compared by key instead of by row count. Only the database can order
    /// keys of other types.
    pub(super) has_integer_key: bool,
    pub(super) cursor: RowCursor,
    pub(super) stage: CopyStage,
    /// Sinks truncate the tables up to this one first, because they have rows of an earlier copy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) replaces_through: Option<(String, String)>,
}

/// The part of a position that changes with every row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RowCursor {
    /// Number of the table's rows that were emitted.
    pub(super) rows: u64,
    /// The key of the last one, if the table is read in key order.
    pub(super) after: Vec<String>,
    /// Otherwise, a checksum of all of them.
    pub(super) checksum: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CopyStage {
    /// The table may have more rows.
    #[default]
    Rows,
    /// The table is complete.
    TableDone,
    /// All tables are complete.
    Finished,
}

impl RowCursor {
    fn integer_key(&self) -> impl Iterator<Item = Option<i128>> {
        self.after.iter().map(|part| part.parse().ok())
    }
}

impl SnapshotOnlyPosition {
    /// Returns whether all tables have been read.
    pub fn is_finished(&self) -> bool {
        self.stage == CopyStage::Finished
    }

    /// Returns whether everything up to `other` is at or before this position.
    pub fn covers(&self, other: &Self) -> bool {
        if self.began != other.began {
            return false;
        }
        if self.table != other.table {
            return self.table > other.table;
        }
        if self.stage == CopyStage::Rows && other.stage == CopyStage::Rows {
            let is_ahead = if self.has_integer_key {
                self.cursor.integer_key().ge(other.cursor.integer_key())
            } else {
                self.cursor.rows >= other.cursor.rows
            };
            return self.pass == other.pass && self.shape == other.shape && is_ahead;
        }
        self.stage >= other.stage
    }

    /// Returns the position before the first table of a new copy.
    pub(super) fn begin(replaces_through: Option<(String, String)>) -> Self {
        Self {
            began: now_ms(),
            replaces_through,
            ..Self::default()
        }
    }

    /// Returns whether the position is past the last row of a table.
    pub(super) fn has_passed(&self, table: &SnapshotTable) -> bool {
        table.name < self.table || table.name == self.table && self.stage != CopyStage::Rows
    }

    /// Returns whether the tables that precede the current one are the ones that were copied.
    pub(super) fn follows(&self, tables: &[SnapshotTable]) -> bool {
        let count = tables.partition_point(|table| table.name < self.table);
        names_checksum(&tables[..count]) == self.earlier
    }

    /// Starts a read whose rows may differ from those that an earlier one had at the same count.
    pub(super) fn next_pass(&mut self) {
        self.pass = now_ms().max(self.pass + 1);
    }
}

pub(super) fn names_checksum(tables: &[SnapshotTable]) -> u64 {
    tables
        .iter()
        .flat_map(|table| [&table.name.0, &table.name.1])
        .fold(0, |checksum, name| {
            extend_checksum(checksum, name.as_bytes())
        })
}

/// Appends an item to the checksum of a sequence.
pub(super) fn extend_checksum(checksum: u64, item: &[u8]) -> u64 {
    fingerprint([checksum.to_le_bytes(), fingerprint(item).to_le_bytes()].as_flattened())
}

pub(super) fn now_ms() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |elapsed| elapsed.as_millis() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(key: &str, rows: u64) -> SnapshotOnlyPosition {
        SnapshotOnlyPosition {
            has_integer_key: true,
            cursor: RowCursor {
                rows,
                after: vec![key.to_owned()],
                checksum: 0,
            },
            ..SnapshotOnlyPosition::default()
        }
    }

    #[test]
    fn i3_covers_no_row_that_a_sink_may_lack() {
        let committed = after("10", 10);
        assert!(committed.covers(&after("9", 9)));
        // Rows were deleted before the table was read again.
        assert!(!committed.covers(&after("11", 5)));

        let mut restarted = after("1", 1);
        restarted.next_pass();
        assert!(!committed.covers(&restarted));
        assert!(!committed.covers(&SnapshotOnlyPosition::begin(None)));
    }
}
