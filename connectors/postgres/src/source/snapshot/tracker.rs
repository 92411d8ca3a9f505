//! Progress reporting for the initial snapshot.

use std::collections::HashSet;
use std::time::{SystemTime, UNIX_EPOCH};

use hermod_sdk::SnapshotProgress;

use crate::source::{
    catalog::tables::PgSnapshotUnit,
    position::{PgCdcOffset, PostgresSnapshotState},
    progress::SnapshotProgressChannel,
    schema::status::TableStatuses,
};

/// Counts the rows of a snapshot and estimates the total from the pages read.
pub(crate) struct PgSnapshotTracker<'a> {
    sender: &'a SnapshotProgressChannel,
    statuses: &'a TableStatuses,
    units: &'a [PgSnapshotUnit],
    progress: SnapshotProgress,
    /// OID of each leaf table with the number of pages before it, in snapshot order.
    start_pages: Vec<(u32, u64)>,
    /// Total number of pages.
    pages: u64,
    /// Pages that were read before the snapshot was resumed.
    resumed_pages: u64,
    rows: u64,
    /// OIDs of the published tables that have had rows in this run.
    with_rows: HashSet<u32>,
}

impl<'a> PgSnapshotTracker<'a> {
    pub(crate) fn new(
        sender: &'a SnapshotProgressChannel,
        statuses: &'a TableStatuses,
        units: &'a [PgSnapshotUnit],
        state: &PostgresSnapshotState,
    ) -> Self {
        let mut pages = 0;
        let start_page = |unit: &PgSnapshotUnit| {
            let pages_before = pages;
            pages += u64::from(unit.pages);
            (unit.leaf, pages_before)
        };
        let start_pages: Vec<_> = units.iter().map(start_page).collect();
        let mut progress = SnapshotProgress::default();
        progress.tables = units.len() as u64;
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        progress.began_ms = now.map_or(0, |now| now.as_millis() as i64);
        let mut tracker = Self {
            sender,
            statuses,
            units,
            progress,
            start_pages,
            pages,
            resumed_pages: 0,
            rows: 0,
            with_rows: HashSet::new(),
        };
        tracker.resumed_pages = tracker.advance_to(state.table, state.page);
        tracker.publish(tracker.resumed_pages);
        tracker
    }

    /// Counts emitted rows, given the offset after them.
    pub(crate) fn count(&mut self, rows: usize, end: Option<&PgCdcOffset>) {
        self.rows += rows as u64;
        if let Some(PgCdcOffset::Snapshot(offset)) = end {
            let pages_read = self.advance_to(offset.table, offset.page);
            self.publish(pages_read);
            // Item numbers start at 1, so row 0 is a table event.
            if let Some(unit) = self.units.get(self.progress.tables_done as usize)
                && offset.row > 0
            {
                self.with_rows.insert(unit.published.id);
                self.statuses.count_rows(unit.published.id, rows, false);
            }
        }
    }

    /// Returns whether rows of a published table have been counted.
    pub(crate) fn has_rows(&self, table: u32) -> bool {
        self.with_rows.contains(&table)
    }

    /// Returns the number of pages before the given one, and updates the number of completed
    /// tables.
    fn advance_to(&mut self, table: u32, page: u32) -> u64 {
        let tables_done = self.start_pages.partition_point(|(leaf, _)| *leaf < table);
        self.progress.tables_done = tables_done as u64;
        let pages_before = self
            .start_pages
            .get(tables_done)
            .map_or(self.pages, |(_, pages_before)| *pages_before);
        (pages_before + u64::from(page)).min(self.pages)
    }

    fn publish(&self, pages_read: u64) {
        let mut progress = self.progress.clone();
        // Assume that pages read before resuming had the same row density as those read in this
        // run.
        let pages_this_run = pages_read.saturating_sub(self.resumed_pages).max(1);
        let estimate_rows = |pages: u64| {
            (u128::from(self.rows) * u128::from(pages) / u128::from(pages_this_run)) as u64
        };
        progress.rows_done = self.rows + estimate_rows(self.resumed_pages);
        // There is no estimate until one page has been read completely.
        if pages_read > self.resumed_pages {
            progress.rows = estimate_rows(self.pages).max(progress.rows_done);
        }
        self.sender.send_replace(Some(progress));
    }
}

/// Clears the progress when the snapshot completes or fails.
impl Drop for PgSnapshotTracker<'_> {
    fn drop(&mut self) {
        self.sender.send_replace(None);
    }
}
