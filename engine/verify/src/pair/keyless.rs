//! Compares two tables as multisets of rows, for lack of a key that links them. A changed row then
//! appears as one that is missing and one that is extra.
//!
//! The first pass adds the checksum of each expected row to one of many buckets, and subtracts that
//! of each row of the copy. A second pass counts the rows of the buckets that are not zero.

use std::collections::HashMap;

use hermod_sdk::scan::ScannedRow;
use serde_json::{Map, Value};
use tokio::time::Instant;

use super::{
    Mismatch, Pair, RowId, Suspect, ValueMismatch, all_columns,
    layout::{Layout, preview},
    page::Pager,
};
use crate::{
    interruption::Interruption,
    report::{DifferenceKind, RowDifference},
    value::Side,
};

/// Number of buckets. They take 8 MiB (I9).
const BUCKETS: usize = 1 << 20;

/// Approximate number of rows that the second pass counts (I9).
const COUNTED_ROWS_MAX: usize = 200_000;

/// Maximum number of suspects (I9).
const SUSPECTS_MAX: usize = 20_000;

/// Number of a row's columns that are reported (I9).
const REPORTED_COLUMNS_MAX: usize = 8;

/// The rows that did not match.
pub(crate) struct UnmatchedRows {
    pub(crate) source_rows: u64,
    pub(crate) suspects: Vec<Suspect>,
    /// Whether there were more than could be tracked.
    pub(crate) has_more: bool,
}

/// How often a row occurs on each side.
#[derive(Default)]
struct Occurrences {
    expected: u64,
    actual: u64,
    columns: Map<String, Value>,
}

fn bucket_of(id: RowId) -> usize {
    id as usize % BUCKETS
}

fn first_columns(layout: &Layout, row: &ScannedRow) -> Map<String, Value> {
    let columns = layout.columns.iter().take(REPORTED_COLUMNS_MAX).enumerate();
    let members = columns.map(|(index, column)| {
        let text = preview(row.get(index));
        let value = hermod_sdk::parse_json(text.as_bytes());
        (column.name.clone(), value.unwrap_or(Value::String(text)))
    });
    members.collect()
}

impl Pair {
    /// Reads both tables whole, and returns the number of source rows. `progress` is told how many
    /// rows have been read on both sides together.
    async fn read_both(
        &mut self,
        mut visit: impl FnMut(&Layout, Side, RowId, &ScannedRow) + Send,
        progress: impl Fn(u64),
    ) -> Result<u64, Interruption> {
        let (columns, mut buffer) = (all_columns(&*self.source), Vec::new());
        let (mut pager, mut source_rows) = (Pager::default(), 0);
        loop {
            let (layout, projection) = (&self.layout, &mut self.projection);
            let project = |source: &ScannedRow| {
                let emit = |row: &ScannedRow| {
                    let id = layout.hash_values(Side::Expected, row, &mut buffer);
                    visit(layout, Side::Expected, id, row);
                };
                projection.project(source, &layout.origins(), false, emit);
            };
            let (started, limit) = (Instant::now(), self.pace.rows());
            let Some(rows) = pager
                .next(&mut *self.source, &columns, limit, project)
                .await?
            else {
                break;
            };
            self.check_steps()?;
            source_rows += rows as u64;
            progress(source_rows);
            self.pace.finish_range(started, rows).await;
        }

        let layout = &self.layout;
        let mut pager = Pager::default();
        let mut all_rows = source_rows;
        loop {
            let emit = |row: &ScannedRow| {
                let id = layout.hash_values(Side::Actual, row, &mut buffer);
                visit(layout, Side::Actual, id, row);
            };
            let (started, limit) = (Instant::now(), self.pace.rows());
            let page = pager.next(&mut *self.target, &layout.target_columns, limit, emit);
            let Some(rows) = page.await? else {
                return Ok(source_rows);
            };
            all_rows += rows as u64;
            progress(all_rows);
            self.pace.finish_range(started, rows).await;
        }
    }

    /// Finds the rows that occur more often on one side than on the other. `progress` is told
    /// how many rows are done, where a row counts half for each side.
    pub(crate) async fn compare_multisets(
        &mut self,
        progress: impl Fn(u64),
    ) -> Result<UnmatchedRows, Interruption> {
        let (mut buckets, mut rows) = (vec![0_u64; BUCKETS], 0_usize);
        let sum = |_: &Layout, side: Side, id: RowId, _: &ScannedRow| {
            let (bucket, checksum) = (&mut buckets[bucket_of(id)], (id >> 64) as u64);
            *bucket = match side {
                Side::Expected => bucket.wrapping_add(checksum),
                Side::Actual => bucket.wrapping_sub(checksum),
            };
            rows += 1;
        };
        let source_rows = self.read_both(sum, |rows| progress(rows / 2)).await?;
        let mut has_more = false;
        let uneven = buckets.iter_mut().filter(|bucket| **bucket != 0);
        for bucket in uneven.skip(COUNTED_ROWS_MAX / (rows / BUCKETS + 1)) {
            (*bucket, has_more) = (0, true);
        }
        let mut surpluses: HashMap<RowId, i64> = HashMap::new();
        if buckets.iter().any(|bucket| *bucket != 0) {
            let count = |_: &Layout, side: Side, id: RowId, _: &ScannedRow| {
                if buckets[bucket_of(id)] != 0 {
                    *surpluses.entry(id).or_default() +=
                        if side == Side::Expected { 1 } else { -1 };
                }
            };
            self.read_both(count, |_| {}).await?;
        }
        let judges_extra_rows = self.extra_rows_reason.is_none();
        surpluses.retain(|_, surplus| *surplus > 0 || (*surplus < 0 && judges_extra_rows));
        let suspect = |id: &RowId| Suspect {
            id: *id,
            key: Vec::new(),
        };
        Ok(UnmatchedRows {
            source_rows,
            has_more: has_more || surpluses.len() > SUSPECTS_MAX,
            suspects: surpluses.keys().take(SUSPECTS_MAX).map(suspect).collect(),
        })
    }

    /// Counts suspects on both sides, and returns those that still do not match.
    pub(crate) async fn recheck_multisets(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        let rows = suspects.iter().map(|row| (row.id, Occurrences::default()));
        let mut rows: HashMap<RowId, Occurrences> = rows.collect();
        let count = |layout: &Layout, side: Side, id: RowId, row: &ScannedRow| {
            let Some(occurrences) = rows.get_mut(&id) else {
                return;
            };
            if occurrences.columns.is_empty() {
                occurrences.columns = first_columns(layout, row);
            }
            match side {
                Side::Expected => occurrences.expected += 1,
                Side::Actual => occurrences.actual += 1,
            }
        };
        self.read_both(count, |_| {}).await?;

        // A sink finds a row without a key by all its values, so one that is gone was right. With a
        // key, the row may live on under another checksum, and still be wrong.
        if !self.target.description().key.is_empty() {
            let gone = rows.values().filter(|row| row.expected + row.actual == 0);
            self.lost_suspects += gone.count() as u64;
        }

        let judges_extra_rows = self.extra_rows_reason.is_none();
        let mismatch = |(id, row): (RowId, Occurrences)| {
            let kind = if row.expected > row.actual {
                DifferenceKind::Missing
            } else {
                (row.expected < row.actual && judges_extra_rows).then_some(DifferenceKind::Extra)?
            };
            let (key, columns) = (row.columns, Vec::new());
            let mismatch = Mismatch {
                values: vec![ValueMismatch {
                    column: 0,
                    expected: row.expected,
                    actual: row.actual,
                }],
                rows: row.expected.abs_diff(row.actual),
                difference: RowDifference { kind, key, columns },
            };
            Some((id, mismatch))
        };
        Ok(rows.into_iter().filter_map(mismatch).collect())
    }
}
