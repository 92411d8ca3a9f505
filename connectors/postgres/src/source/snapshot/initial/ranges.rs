//! Divides a table into ranges of pages, each of which is read with one statement.

use hermod_sdk::Text;

use crate::{
    quote::literal,
    source::{
        catalog::tables::{PgSnapshotUnit, PublishedProjection},
        position::{PostgresSnapshotState, SnapshotRowOffset},
    },
};

/// Number of pages per range (8 MiB).
const RANGE_PAGES: u32 = 1024;

/// The rows of one range.
pub(super) struct RangeSelection {
    /// The FROM and WHERE clauses that select them.
    pub(super) clauses: String,
    /// If set, the position assigned to every row, instead of each row's own location.
    pub(super) fixed_position: Option<SnapshotRowOffset>,
}

/// Where a range starts.
struct RangeStart {
    page: u32,
    /// The SQL condition that excludes earlier rows.
    condition: String,
}

impl RangeStart {
    fn at_page(page: u32) -> Self {
        Self {
            page,
            condition: format!("ctid >= '({page},0)'"),
        }
    }
}

/// The ranges of a leaf table that remain to be read, in physical order.
pub(super) struct RemainingRanges<'a> {
    unit: &'a PgSnapshotUnit,
    /// The conditions that apply to all pages.
    filters: Vec<String>,
    /// The rows that have moved into pages which an earlier run has read.
    moved_rows: Option<RangeSelection>,
    /// `None` after the last range.
    next_start: Option<RangeStart>,
}

impl<'a> RemainingRanges<'a> {
    /// `start` is the offset before the unit's first row.
    pub(super) fn new(
        unit: &'a PgSnapshotUnit,
        projection: &PublishedProjection,
        state: &PostgresSnapshotState,
        start: SnapshotRowOffset,
        is_resumed: bool,
    ) -> Self {
        let visible_before = visible_in_snapshot(&state.seen).filter(|_| is_resumed);
        let has_key = !projection.table.key.is_empty();

        let mut filters = Vec::new();
        filters.extend(projection.filter.iter().map(|filter| format!("({filter})")));
        if !has_key {
            // A row written since the original snapshot would be duplicated by the stream.
            filters.extend(visible_before.clone());
        }

        let mut ranges = Self {
            unit,
            filters,
            moved_rows: None,
            next_start: Some(RangeStart::at_page(0)),
        };
        if unit.leaf != state.table || (state.page, state.row) == (0, 0) {
            return ranges;
        }

        let ctid = format!("'({},{})'", state.page, state.row);
        ranges.next_start = Some(RangeStart {
            page: state.page,
            condition: format!("ctid > {ctid}"),
        });
        if has_key {
            // The stream has the changes of moved rows, but not their unchanged TOAST values.
            let mut conditions = vec![format!("ctid <= {ctid}")];
            conditions.extend(visible_before.map(|visible| format!("NOT {visible}")));
            ranges.moved_rows = Some(RangeSelection {
                clauses: ranges.clauses(conditions),
                fixed_position: Some(SnapshotRowOffset {
                    page: state.page,
                    row: state.row,
                    ..start
                }),
            });
        }
        ranges
    }

    fn clauses(&self, mut conditions: Vec<String>) -> String {
        conditions.extend_from_slice(&self.filters);
        let condition = conditions.join(" AND ");
        format!("FROM ONLY {} WHERE {condition}", self.unit.leaf_name)
    }
}

impl Iterator for RemainingRanges<'_> {
    type Item = RangeSelection;

    fn next(&mut self) -> Option<RangeSelection> {
        if let Some(moved_rows) = self.moved_rows.take() {
            return Some(moved_rows);
        }

        let start = self.next_start.take()?;
        let mut conditions = vec![start.condition];

        // The last range is unbounded, because the table may have grown since it was measured.
        let end_page = start.page.saturating_add(RANGE_PAGES);
        if end_page < self.unit.pages {
            conditions.push(format!("ctid < '({end_page},0)'"));
            self.next_start = Some(RangeStart::at_page(end_page));
        }

        Some(RangeSelection {
            clauses: self.clauses(conditions),
            fixed_position: None,
        })
    }
}

/// Returns a SQL condition that holds for row versions visible in the given snapshot, or `None` if
/// the snapshot is unknown.
///
/// Row versions store 32-bit transaction IDs. An ID that appears to be in the future has wrapped
/// around, so it predates the snapshot.
pub(super) fn visible_in_snapshot(txid_snapshot: &Text) -> Option<String> {
    let xmin: u64 = txid_snapshot.split(':').next()?.parse().ok()?;
    let xmin_low = xmin & 0xffff_ffff;
    let txid_snapshot = literal(txid_snapshot);

    let xid = format!("((xmin::text::bigint - {xmin_low} + 4294967296) % 4294967296 + {xmin})");
    Some(format!(
        "({xid} >= txid_snapshot_xmax(txid_current_snapshot()) OR txid_visible_in_snapshot({xid}, {txid_snapshot}))"
    ))
}
