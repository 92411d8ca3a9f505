//! The source position of MySQL CDC.

use std::{
    cmp::Ordering,
    time::{SystemTime, UNIX_EPOCH},
};

use hermod_sdk::{Text, TypedPosition};
use serde::{Deserialize, Serialize};

use super::codec::binlog::gtid::GtidSet;

/// Progress through the binlog and through snapshots of existing rows.
///
/// The binlog position is always a transaction boundary. Streaming can resume only there, because
/// table maps are logged at the start of a transaction. `events` and `rows` record progress within
/// the next transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MysqlCdcPosition {
    /// ID of the server that the binlog file belongs to.
    pub server: String,
    /// Name of the binlog file.
    pub file: String,
    /// Creation time of the file, in seconds since the Unix epoch. File names are reused after a
    /// binlog reset.
    #[serde(default)]
    pub born: u32,
    /// Offset of the next transaction in the file.
    pub at: u64,
    /// Number of completed row events in that transaction. Events of all tables count, so the
    /// number does not depend on which tables are captured.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub events: u64,
    /// Number of messages emitted from the following event.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub rows: u64,
    /// GTID set of all completed transactions, in the server's format.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub gtids: String,
    /// Fingerprint of the set of captured tables.
    #[serde(default, skip_serializing_if = "is_blank")]
    pub tables: Text,
    /// XID hashes of transactions that were emitted but are only prepared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prepared: Vec<u32>,
    /// ID of the most recent snapshot: its start time in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub copies: u64,
    /// Progress of that snapshot, or `None` once it is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<MysqlSnapshotProgress>,
    /// Tables queued for an individual snapshot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub again: Vec<MysqlSnapshotRequest>,
    /// A table whose snapshot is ahead of the binlog position.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ahead: Option<MysqlSnapshotWatermark>,
}

/// Progress of a snapshot. Tables are read in name order, and rows in key order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MysqlSnapshotProgress {
    /// Number of rows read so far.
    pub rows: u64,
    /// Binlog position at the start of the snapshot, plus the snapshot ID. Used as the prefix of
    /// message IDs.
    pub began: String,
    /// When the source instance that counted the rows was opened. Another instance may read
    /// different rows for the same count.
    #[serde(default)]
    pub opened: u64,
    /// Whether the tables without a usable key are done. They are read in a single pass, as of one
    /// point in time.
    #[serde(default)]
    pub keyless: bool,
    /// Fingerprint of those tables, or `None` if unknown. Any other keyless table has lost its key
    /// since then and is incomplete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whole: Option<Text>,
    /// Database and name of the only table in the snapshot, or `None` for all tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only: Option<(String, String)>,
    /// Database and name of the most recently read table. All earlier tables are complete.
    pub table: Option<(String, String)>,
    /// Key of the last row read from that table, as SQL literals. Empty if the table is complete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// Hash of that key's definition: the names, types and collations of its columns.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub by: String,
}

/// A request to snapshot a single table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MysqlSnapshotRequest {
    /// Database name.
    pub database: String,
    /// Table name.
    pub table: String,
    /// Whether sinks truncate the table first, so that deleted rows do not remain.
    #[serde(default, skip_serializing_if = "is_false")]
    pub replaces: bool,
}

/// A table that was snapshotted in a single pass during streaming. The snapshot includes its
/// changes up to the given binlog position.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MysqlSnapshotWatermark {
    /// Database name.
    pub database: String,
    /// Table name.
    pub table: String,
    /// Name of the binlog file.
    pub file: String,
    /// Offset in the file.
    pub at: u64,
    /// Transactions prepared before that position. The snapshot lacks their changes unless they
    /// were also committed by then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub prepared: Vec<u32>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "signature required by serde"
)]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "signature required by serde"
)]
fn is_false(value: &bool) -> bool {
    !value
}

fn is_blank(text: &Text) -> bool {
    text.is_empty()
}

/// Compares binlog file names, whose numeric suffix may grow by more digits.
pub(crate) fn compare_files(a: &str, b: &str) -> Ordering {
    (a.len(), a).cmp(&(b.len(), b))
}

/// Returns the current time in milliseconds, but at least `previous + 1` in case the clock was set
/// back.
pub(crate) fn timestamp_after(previous: u64) -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    since_epoch
        .map_or(0, |since_epoch| since_epoch.as_millis() as u64)
        .max(previous + 1)
}

impl MysqlCdcPosition {
    /// Compares positions in the binlog of one server.
    pub(crate) fn compare(&self, file: &str, offset: u64) -> Ordering {
        compare_files(&self.file, file).then(self.at.cmp(&offset))
    }

    /// Queues a table for a snapshot, unless it is already queued.
    pub(crate) fn queue_snapshot(&mut self, request: MysqlSnapshotRequest) {
        let mut queued = self.again.iter_mut();
        let is_same = |existing: &&mut MysqlSnapshotRequest| {
            existing.database == request.database && existing.table == request.table
        };
        match queued.find(is_same) {
            Some(existing) => existing.replaces |= request.replaces,
            None => self.again.push(request),
        }
    }

    /// Returns whether this position's snapshot progress includes all of `other`'s.
    fn covers_snapshots(&self, other: &Self) -> bool {
        match self.copies.cmp(&other.copies) {
            // The other snapshot started later.
            Ordering::Less => false,
            Ordering::Greater => true,
            Ordering::Equal => match (&self.copy, &other.copy) {
                (None, _) => true,
                (Some(_), None) => false,
                (Some(ours), Some(theirs)) => {
                    ours.opened == theirs.opened && ours.rows >= theirs.rows
                }
            },
        }
    }

    fn covers_binlog(&self, other: &Self) -> bool {
        if self.server == other.server {
            let order = self.compare(&other.file, other.at);
            let progress = |position: &Self| (position.events, position.rows);
            return order.then(progress(self).cmp(&progress(other))) != Ordering::Less;
        }
        // File offsets are not comparable across servers, but GTIDs are.
        let (Ok(ours), Ok(theirs)) = (
            self.gtids.parse::<GtidSet>(),
            other.gtids.parse::<GtidSet>(),
        ) else {
            return false;
        };
        // For a partly emitted transaction, there is no way to tell here which part was emitted.
        let is_at_boundary = other.events == 0 && other.rows == 0;
        !theirs.is_empty() && ours.covers(&theirs) && (is_at_boundary || ours != theirs)
    }
}

impl TypedPosition for MysqlCdcPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.covers_snapshots(other) && self.covers_binlog(other)
    }
}

#[cfg(test)]
mod tests;
