//! The source position of MySQL CDC.

pub(crate) mod pages;

use std::{
    cmp::Ordering,
    time::{SystemTime, UNIX_EPOCH},
};

use hermod_connectors_sql::snapshot_only::SnapshotOnlyPosition;
use hermod_sdk::{Text, TypedPosition};
use serde::{Deserialize, Serialize};

use super::{
    catalog::{TableName, scope::patterns::CapturePatterns},
    codec::binlog::gtid::GtidSet,
    schema::alteration::PendingSchemaChange,
};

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
    /// The patterns that select tables and columns, in addition to `tables`.
    #[serde(default, skip_serializing_if = "CapturePatterns::is_empty")]
    pub(crate) patterns: CapturePatterns,
    /// Schema changes that have yet to be announced, at most one per table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) altered: Vec<PendingSchemaChange>,
    /// Name hashes of the most recently dropped tables and databases, whose rows sinks still have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) dropped: Vec<u32>,
    /// Whether `dropped` is incomplete, so that sinks may have rows under the name of any new table.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) dropped_more: bool,
    /// I12: tables whose copies can no longer equal them, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) diverged: Vec<(TableName, String)>,
    /// The tables that the `prepared` transactions may have changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) prepared_tables: Vec<TableName>,
    /// Tables with rows that must be read again, such as after a rollback. Their keys are only in
    /// memory, so a restart snapshots these tables instead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) repairing: Vec<TableName>,
    /// The ID of the schema change that this position's message announces. Such a message does not
    /// advance in the binlog.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) announces: String,
    /// The ID of the repair that this position's message belongs to, for the same reason.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) repair: u64,
    /// The progress of `snapshot: only`, which uses no other field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) once: Option<Box<SnapshotOnlyPosition>>,
    /// Set if the lists of tables are stored in [`pages`] instead. Only such a position needs version 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pages: Option<Box<pages::PageIndex>>,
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
    /// Whether the snapshot was not requested, but is needed to follow a change.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) automatic: bool,
    /// Whether the sinks lack the table's rows until the snapshot has delivered them.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) replaces: bool,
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
    /// Whether the snapshot is needed to follow a change. A sink that cannot truncate then just
    /// receives the rows.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) automatic: bool,
    /// Whether the rows that sinks have until then are known to be incomplete or outdated.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) stale: bool,
}

impl MysqlSnapshotRequest {
    /// Creates a request to truncate a table at the sinks and read it again.
    pub(crate) fn replacing((database, table): TableName) -> Self {
        Self {
            database,
            table,
            replaces: true,
            automatic: false,
            stale: false,
        }
    }

    /// Like [`replacing`](Self::replacing), for a table of which sinks lack rows or changes.
    pub(crate) fn replacing_stale(table: TableName) -> Self {
        Self {
            stale: true,
            ..Self::replacing(table)
        }
    }

    /// Creates the request for a snapshot that is needed to follow a change.
    pub(crate) fn following((database, table): TableName, replaces: bool) -> Self {
        Self {
            database,
            table,
            replaces,
            automatic: true,
            stale: true,
        }
    }

    pub(crate) fn table_name(&self) -> TableName {
        (self.database.clone(), self.table.clone())
    }

    pub(crate) fn is_for(&self, database: &str, table: &str) -> bool {
        self.database == database && self.table == table
    }

    /// Returns whether sinks need the snapshot to have the table's rows. Only the user asks for one
    /// that they do not need, and it always replaces the table.
    pub(crate) fn is_needed(&self) -> bool {
        self.stale || !self.replaces
    }

    /// Returns whether every sink must truncate the table.
    pub(crate) fn requires_truncate(&self) -> bool {
        self.replaces && !self.automatic
    }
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
pub(crate) fn is_false(value: &bool) -> bool {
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

    /// Returns whether the binlog has been read up to `end`. Offsets are comparable only on one server.
    pub(crate) fn has_reached(&self, end: &Self) -> bool {
        self.server == end.server && self.compare(&end.file, end.at).is_ge()
    }

    /// Queues a table for a snapshot, unless it is already queued.
    pub(crate) fn queue_snapshot(&mut self, request: MysqlSnapshotRequest) {
        let mut queued = self.again.iter_mut();
        match queued.find(|queued| queued.is_for(&request.database, &request.table)) {
            Some(existing) => {
                let is_required = existing.requires_truncate() || request.requires_truncate();
                existing.stale = existing.is_needed() || request.is_needed();
                existing.replaces |= request.replaces;
                existing.automatic = !is_required && (existing.automatic || request.automatic);
            }
            None => self.again.push(request),
        }
    }

    pub(crate) fn has_diverged(&self, database: &str, table: &str) -> bool {
        let mut diverged = self.diverged.iter();
        diverged.any(|(other, _)| other.0 == database && other.1 == table)
    }

    /// Returns whether a keyless table's changes are left to its queued snapshot. Sinks would find
    /// no row for an update or delete. The snapshot of a diverged table may never be possible.
    ///
    /// A snapshot that is running reads the table by a key that the stream has yet to reach.
    pub(crate) fn awaits_snapshot(&self, database: &str, table: &str) -> bool {
        let mut queued = self.again.iter();
        let is_running = self.copy.as_ref().is_some_and(|progress| {
            let only = progress.only.as_ref();
            progress.replaces && only.is_some_and(|only| only.0 == database && only.1 == table)
        });
        is_running
            || queued.any(|request| request.is_for(database, table) && request.is_needed())
                && !self.has_diverged(database, table)
    }

    /// Adds an empty schema change for a table, unless one is pending.
    pub(crate) fn describe_later(&mut self, table: &TableName, id: &str) {
        if !self.altered.iter().any(|pending| pending.table == *table) {
            self.altered.push(PendingSchemaChange {
                table: table.clone(),
                id: id.to_owned(),
                ..PendingSchemaChange::default()
            });
        }
    }

    /// Returns whether the message that produced `other` was emitted, if it is a schema change or
    /// a repaired row.
    fn covers_insertion(&self, other: &Self) -> bool {
        // Pages are not compared, so the change may be in one, unless the binlog has moved on.
        let may_be_in_page = !other.announces.is_empty()
            && self.compare(&other.file, other.at).is_eq()
            && self
                .pages
                .as_ref()
                .is_some_and(|pages| !pages.altered.is_empty());
        let is_pending = may_be_in_page
            || self
                .altered
                .iter()
                .any(|change| change.id == other.announces);
        (other.repair == 0 || other.repair == self.repair) && (!is_pending || self == other)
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
    const VERSION: u16 = 2;

    fn covers(&self, other: &Self) -> bool {
        match (&self.once, &other.once) {
            (Some(ours), Some(theirs)) => return ours.covers(theirs),
            (None, None) => {}
            _ => return false,
        }

        self.covers_snapshots(other) && self.covers_binlog(other) && self.covers_insertion(other)
    }
}

#[cfg(test)]
mod tests;
