//! Source positions of `postgres_cdc`.

pub(crate) mod history;
pub(crate) mod lsn;
pub(crate) mod pages;
pub(crate) mod pending;

use std::sync::Arc;

use hermod_connectors_sql::snapshot_only::SnapshotOnlyPosition;
use hermod_sdk::{Text, TypedPosition};
use serde::{Deserialize, Serialize};

use history::HistoryMark;
use lsn::Lsn;
use pending::PendingSnapshotTables;

/// Position of the `postgres_cdc` source. Positions are comparable only within one slot of one
/// server.
///
/// It stays small regardless of the number of tables, because tables are snapshotted in OID order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PostgresCdcPosition {
    /// Identity of the slot.
    #[serde(flatten)]
    pub slot: Arc<PostgresSlot>,
    /// Every transaction that committed before this LSN has been processed.
    pub lsn: Lsn,
    /// Number of processed messages of the transaction that commits at exactly this LSN.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub done: u64,
    /// Whether the source has created the slot. An adopted one may fall back behind `since` in a crash.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) created: bool,
    /// Absent in positions of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) last: Option<HistoryMark>,
    /// The server's timeline at this position, if it differs from the one on which the slot was
    /// created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_to: Option<u32>,
    /// Progress of the initial snapshot, until it completes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<PostgresSnapshotState>,
    /// The changes that a resumed initial snapshot has already seen, until the stream is past them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) overlap: Option<SnapshotOverlap>,
    /// Progress of the incremental snapshot that is running.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub again: Vec<PostgresResnapshotState>,
    /// Tables queued for an incremental snapshot, as delta-encoded OIDs such as `16400 6*4999`.
    #[serde(default, skip_serializing_if = "is_blank")]
    pub waiting: Text,
    /// Whether to restart CDC with a new slot and a snapshot that replaces the data captured so
    /// far. Only [`restart_snapshot`](Self::restart_snapshot) sets this.
    #[serde(default, skip_serializing_if = "is_false")]
    pub anew: bool,
    /// A summary of the tables' schemas, from which changes made while the source was stopped are
    /// detected. Empty in positions of earlier releases.
    #[serde(default, skip_serializing_if = "is_blank")]
    pub schemas: Text,
    /// Tables whose snapshot follows a schema change and has not emitted any row yet, encoded like
    /// `waiting`.
    #[serde(default, skip_serializing_if = "is_blank")]
    pub altered: Text,
    /// Tables with a schema change that was ignored, encoded like `waiting`.
    #[serde(default, skip_serializing_if = "is_blank")]
    pub diverged: Text,
    /// The transaction that last altered the publication itself, or 0 if that is unknown.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) publication: u64,
    /// New tables and schema changes that were committed before this LSN have been noticed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) catalog: Option<Lsn>,
    /// Set if the lists of tables are stored in pages instead. Only such a position needs version 2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) pages: Option<Box<pages::PageIndex>>,
    /// The progress of `snapshot: only`, which has no slot and uses no other field but `anew`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) once: Option<Box<SnapshotOnlyPosition>>,
}

/// Identifies a slot, even among slots with the same name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PostgresSlot {
    /// The server's system identifier.
    pub system: Text,
    /// The server's timeline when the slot was created.
    pub timeline: u32,
    /// The slot's name.
    pub slot: Text,
    /// The LSN from which the slot has every change.
    pub since: Lsn,
}

/// Progress of the initial snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PostgresSnapshotState {
    /// OID of the table being copied. All tables with a lower OID are complete.
    pub table: u32,
    /// Page of the last processed row; `row` is its item number. Page 0, row 0 precedes the first
    /// row.
    pub page: u32,
    /// See `page`.
    pub row: u16,
    /// The table's filenode. If it changes, the rows have moved and the table is restarted.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub file: u32,
    /// Identifies the read of the table, for tables whose rows may move between two reads.
    #[serde(default, skip_serializing_if = "is_unset")]
    pub reading: u32,
    /// Whether sinks truncate the tables first, so that deleted rows do not remain in the target.
    #[serde(default, skip_serializing_if = "is_false")]
    pub replaces: bool,
    /// The `txid_snapshot` of the initial snapshot. After an interruption, it determines which rows
    /// are also in the stream.
    #[serde(default, skip_serializing_if = "is_blank")]
    pub seen: Text,
}

/// The part of the stream that preceded a resumed read of tables without a key.
///
/// That read lacks the rows that this part updates or deletes. A sink would not find them, or would
/// change an equal row instead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotOverlap {
    /// The lowest OID of those tables.
    pub(crate) table: u32,
    /// The read saw no transaction that committed at or after this LSN.
    pub(crate) until: Lsn,
}

impl SnapshotOverlap {
    /// Returns whether the read of a table may have seen the transaction that commits at `commit`.
    pub(crate) fn contains(self, table: u32, commit: Lsn) -> bool {
        table >= self.table && commit < self.until
    }
}

/// Progress of a table's incremental snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PostgresResnapshotState {
    /// OID of the table.
    pub table: u32,
    /// Key of the last processed row.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<Text>,
    /// Whether sinks truncate the table first, so that deleted rows do not remain in the target.
    #[serde(default, skip_serializing_if = "is_false")]
    pub replaces: bool,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_false(value: &bool) -> bool {
    !value
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_unset(number: &u32) -> bool {
    *number == 0
}

fn is_blank(text: &Text) -> bool {
    text.is_empty()
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde requires this signature"
)]
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// A row's position in the initial snapshot; see [`PostgresSnapshotState`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SnapshotRowOffset {
    pub(crate) table: u32,
    pub(crate) page: u32,
    pub(crate) row: u16,
    pub(crate) filenode: u32,
    pub(crate) read_id: u32,
}

/// The part of a position that changes with every message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PgCdcOffset {
    /// After a row of the initial snapshot.
    Snapshot(SnapshotRowOffset),
    /// After a message of the stream.
    Stream(Lsn, u64, HistoryMark),
}

impl PostgresCdcPosition {
    /// Returns a position that restarts CDC with a new slot and snapshot, regardless of any gap.
    #[must_use]
    pub fn restart_snapshot(mut self) -> Self {
        self.anew = true;
        self
    }

    pub(crate) fn history(&self) -> Option<HistoryMark> {
        self.last.map(|last| last.bound_to(self.lsn))
    }

    /// Starts a history here, unless the position has one for this publication.
    pub(crate) fn ensure_history(&mut self, publication: &str) {
        self.last =
            Some(HistoryMark::resume(self.history(), self.lsn, publication).bound_to(self.lsn));
    }

    /// Returns the timeline of this position.
    pub(crate) fn timeline(&self) -> u32 {
        self.promoted_to.unwrap_or(self.slot.timeline)
    }

    /// Returns this position with a different offset.
    pub(crate) fn with_offset(&self, offset: PgCdcOffset) -> Self {
        let mut position = self.clone();
        match offset {
            PgCdcOffset::Snapshot(row) => {
                position.copy = Some(PostgresSnapshotState {
                    table: row.table,
                    page: row.page,
                    row: row.row,
                    file: row.filenode,
                    reading: row.read_id,
                    ..position.copy.unwrap_or_default()
                });
            }
            PgCdcOffset::Stream(lsn, done, last) => {
                position.copy = None;
                position.last = Some(last.bound_to(lsn));
                (position.lsn, position.done) = (lsn, done);
            }
        }
        position
    }

    /// Returns this position with more tables queued for an incremental snapshot.
    pub(crate) fn with_pending(&self, tables: &PendingSnapshotTables) -> Self {
        let mut pending = pending::decode(&self.waiting);
        pending::add(&mut pending, tables);
        Self {
            waiting: pending::encode(&pending),
            ..self.clone()
        }
    }

    /// Queues a snapshot that replaces a table's rows after a schema change. It starts over if the
    /// table, or one of its partitions, is already being snapshotted.
    pub(crate) fn reload(&mut self, table: u32, is_partition: impl Fn(u32) -> bool) {
        self.again
            .retain(|state| state.table != table && !is_partition(state.table));
        let mut waiting = pending::decode(&self.waiting);
        waiting.retain(|id, _| !is_partition(*id));
        waiting.insert(table, true);
        self.waiting = pending::encode(&waiting);
        self.altered = pending::with(&self.altered, table);
    }

    /// Records that a table without a key is read with a snapshot that was taken before `until`.
    pub(crate) fn extend_overlap(&mut self, table: u32, until: Lsn) {
        let table = self.overlap.map_or(table, |it| it.table.min(table));
        self.overlap = Some(SnapshotOverlap { table, until });
    }

    /// Returns the tables whose incremental snapshot is queued or running.
    pub(crate) fn unfinished(&self) -> PendingSnapshotTables {
        let mut tables = pending::decode(&self.waiting);
        tables.extend(self.again.iter().map(|it| (it.table, it.replaces)));
        tables
    }

    pub(crate) fn offset(&self) -> PgCdcOffset {
        match &self.copy {
            Some(copy) => PgCdcOffset::Snapshot(copy.row_offset()),
            None => PgCdcOffset::Stream(self.lsn, self.done, self.history().unwrap_or_default()),
        }
    }
}

impl PostgresSnapshotState {
    pub(crate) fn row_offset(&self) -> SnapshotRowOffset {
        SnapshotRowOffset {
            table: self.table,
            page: self.page,
            row: self.row,
            filenode: self.file,
            read_id: self.reading,
        }
    }
}

impl TypedPosition for PostgresCdcPosition {
    const VERSION: u16 = 2;

    fn covers(&self, other: &Self) -> bool {
        match (&self.once, &other.once) {
            (Some(ours), Some(theirs)) => return ours.covers(theirs),
            (None, None) => {}
            _ => return false,
        }

        let rows_may_have_moved = match (self.offset(), other.offset()) {
            // A row that followed a position in one read may precede it in the next.
            (PgCdcOffset::Snapshot(a), PgCdcOffset::Snapshot(b)) => {
                a.table == b.table && (a.filenode, a.read_id) != (b.filenode, b.read_id)
            }
            _ => false,
        };
        let is_as_far = match (self.offset(), other.offset()) {
            (PgCdcOffset::Stream(..), PgCdcOffset::Stream(..)) => {
                (self.lsn, self.done) >= (other.lsn, other.done)
            }
            (ours, theirs) => ours >= theirs,
        };
        // Positions of different slots are not comparable, even if their LSNs look alike.
        self.slot == other.slot && !rows_may_have_moved && is_as_far
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::Position;

    use super::*;

    fn position_at(since: u64, offset: PgCdcOffset) -> PostgresCdcPosition {
        let position = PostgresCdcPosition {
            slot: Arc::new(PostgresSlot {
                system: "7412345678901234567".into(),
                timeline: 1,
                slot: "hermod".into(),
                since: Lsn(since),
            }),
            lsn: Lsn(since),
            ..PostgresCdcPosition::default()
        };
        position.with_offset(offset)
    }

    fn streamed(lsn: u64, done: u64) -> PgCdcOffset {
        PgCdcOffset::Stream(Lsn(lsn), done, HistoryMark::default())
    }

    #[test]
    fn commit_end_and_next_commit_are_distinct_positions() {
        // One transaction ends at LSN 200, and the next one commits at LSN 200.
        let after_first = position_at(1, streamed(200, 0));
        let first_of_second = position_at(1, streamed(200, 1));
        assert!(first_of_second.covers(&after_first));
        assert!(!after_first.covers(&first_of_second));
    }

    #[test]
    fn positions_of_different_slots_are_incomparable() {
        let old = position_at(1, streamed(100, 0));
        let new = position_at(40, streamed(40, 0));
        assert!(!old.covers(&new) && !new.covers(&old));
    }

    fn row_at(table: u32, page: u32, row: u16) -> SnapshotRowOffset {
        SnapshotRowOffset {
            table,
            page,
            row,
            filenode: 7,
            read_id: 1,
        }
    }

    #[test]
    fn snapshot_precedes_stream() {
        let in_snapshot = position_at(1, PgCdcOffset::Snapshot(row_at(16_400, 3, 7)));
        assert!(in_snapshot.covers(&position_at(1, PgCdcOffset::Snapshot(row_at(16_400, 3, 6)))));
        assert!(!in_snapshot.covers(&position_at(1, PgCdcOffset::Snapshot(row_at(16_401, 0, 0)))));
        assert!(position_at(1, streamed(1, 0)).covers(&in_snapshot));
    }

    #[test]
    fn snapshot_position_does_not_cover_rows_that_may_have_moved() {
        let in_snapshot = position_at(1, PgCdcOffset::Snapshot(row_at(16_400, 3, 7)));
        let earlier = row_at(16_400, 1, 1);
        for other in [
            SnapshotRowOffset {
                filenode: 8,
                ..earlier
            },
            SnapshotRowOffset {
                read_id: 2,
                ..earlier
            },
        ] {
            assert!(!in_snapshot.covers(&position_at(1, PgCdcOffset::Snapshot(other))));
        }
        // An earlier table is complete.
        let other = SnapshotRowOffset {
            table: 16_399,
            read_id: 2,
            ..earlier
        };
        assert!(in_snapshot.covers(&position_at(1, PgCdcOffset::Snapshot(other))));
    }

    #[test]
    fn position_round_trips_and_stays_small() {
        let mut in_snapshot = position_at(1, PgCdcOffset::Snapshot(row_at(16_400, 3, 7)));
        in_snapshot.copy.as_mut().unwrap().seen = "750:760:751,755".into();
        let position = Position::encode(1, &in_snapshot);
        assert_eq!(
            position.decode::<PostgresCdcPosition>().unwrap(),
            in_snapshot
        );
        assert!(position.to_bytes().len() < 400, "{}", position.text());
    }
}
