//! Compares two tables whose rows are linked by a key.
//!
//! If both keys sort alike, the same key range is read on both sides. Otherwise each table is read
//! in its own order, and its keys are looked up in the other, so that collations do not matter.

use std::collections::HashMap;

use hermod_sdk::scan::{KeyRange, RowKey, ScannedRow};
use serde_json::Value;
use tokio::time::Instant;

use super::{
    Mismatch, Pair, RowId, Suspect, ValueMismatch, all_columns,
    layout::{Layout, preview},
    page::{Page, read_page},
};
use crate::{
    interruption::Interruption,
    report::{ColumnDifference, DifferenceKind, RowDifference},
    value::Side,
};

/// Number of suspects that are read again at a time.
const RECHECK_ROWS: usize = 500;

/// Number of a row's columns whose values are reported (I9).
const PREVIEWED_COLUMNS_MAX: usize = 4;

/// How often a range is narrowed because the copy has far more rows in it than the source.
const NARROWINGS_MAX: usize = 3;

/// The keys and checksums of the rows of one page.
#[derive(Default)]
struct PageRows {
    /// For each row that is not matched yet, the checksum of its values and its number.
    unmatched: HashMap<RowId, (u128, usize)>,
    /// The keys of all rows, one after the other.
    keys: ScannedRow,
    count: usize,
    key_bytes: usize,
    buffer: Vec<u8>,
}

impl PageRows {
    fn add(&mut self, layout: &Layout, side: Side, row: &ScannedRow) {
        let id = layout.hash_key(side, row, &mut self.buffer);
        let checksum = layout.hash_values(side, row, &mut self.buffer);
        self.unmatched.insert(id, (checksum, self.count));
        self.count += 1;
        for index in 0..layout.key_len {
            self.keys.push(row.get(index));
            self.key_bytes += row.get(index).len();
        }
    }

    fn key(&self, layout: &Layout, number: usize) -> RowKey {
        self.keys
            .key(number * layout.key_len..(number + 1) * layout.key_len)
    }

    /// Matches a row of the copy. Returns it as a suspect if no expected row has its key.
    fn match_copy(&mut self, layout: &Layout, row: &ScannedRow) -> Option<Suspect> {
        let id = layout.hash_key(Side::Actual, row, &mut self.buffer);
        let Some((checksum, _)) = self.unmatched.get(&id) else {
            let key = row.key(0..layout.key_len);
            return Some(Suspect { id, key });
        };
        if *checksum == layout.hash_values(Side::Actual, row, &mut self.buffer) {
            self.unmatched.remove(&id);
        }
        None
    }

    /// Returns the unmatched rows in the order in which they were read.
    fn suspects(&self, layout: &Layout) -> Vec<Suspect> {
        let rows = self.unmatched.iter();
        let mut rows: Vec<_> = rows.map(|(id, (_, number))| (*number, *id)).collect();
        rows.sort_unstable();
        let suspect = |(number, id)| Suspect {
            id,
            key: self.key(layout, number),
        };
        rows.into_iter().map(suspect).collect()
    }
}

/// A suspect's row on one side, without the bulk of its values.
struct SeenRow {
    /// The checksum of each value, unless it is unknown, and its start.
    values: Vec<(Option<u128>, String)>,
}

fn see(layout: &Layout, side: Side, row: &ScannedRow) -> (RowId, SeenRow) {
    let mut buffer = Vec::new();
    let value = |index: usize| {
        let is_known = side == Side::Actual || !layout.is_unknown(index, row.get(index));
        let checksum = is_known.then(|| layout.hash(side, row, index..index + 1, &mut buffer));
        (checksum, preview(row.get(index)))
    };
    let values = (0..layout.columns.len()).map(value).collect();
    (layout.hash_key(side, row, &mut buffer), SeenRow { values })
}

/// Compares a row that may be absent on one side. An unknown value matches any other.
fn differing_values(
    layout: &Layout,
    expected: Option<&SeenRow>,
    actual: Option<&SeenRow>,
) -> Vec<ValueMismatch> {
    let checksum = |row: Option<&SeenRow>, column: usize| match row {
        Some(row) => row.values[column].0.map(|checksum| checksum as u64),
        None => Some(0),
    };
    (0..layout.columns.len())
        .filter_map(|column| {
            Some(ValueMismatch {
                column,
                expected: checksum(expected, column)?,
                actual: checksum(actual, column)?,
            })
        })
        .filter(|value| value.expected != value.actual)
        .collect()
}

fn describe_values(
    layout: &Layout,
    values: &[ValueMismatch],
    expected: &SeenRow,
    actual: &SeenRow,
) -> Vec<ColumnDifference> {
    let mut differences = Vec::new();
    for value in values {
        let is_previewed = differences.len() < PREVIEWED_COLUMNS_MAX;
        differences.push(ColumnDifference {
            column: layout.columns[value.column].name.clone(),
            expected: is_previewed.then(|| expected.values[value.column].1.clone()),
            actual: is_previewed.then(|| actual.values[value.column].1.clone()),
        });
    }
    differences
}

impl Pair {
    /// Compares the next source rows with the copy, and adds those that do not match to `suspects`.
    pub(crate) async fn compare_next(
        &mut self,
        after: Option<&RowKey>,
        suspects: &mut Vec<Suspect>,
    ) -> Result<Page, Interruption> {
        if self.rows_without_checksum == 0
            && let Some(page) = self.compare_checksums(after).await?
        {
            return Ok(page);
        }
        let (started, limit) = (Instant::now(), self.pace.rows());
        let (page, expected) = if self.is_aligned() {
            self.compare_range(after, limit, suspects).await?
        } else {
            self.compare_keys(after, limit).await?
        };
        suspects.extend(expected.suspects(&self.layout));
        self.rows_without_checksum = self.rows_without_checksum.saturating_sub(limit);
        self.pace.finish_range(started, page.rows).await;
        self.pace
            .limit_key_bytes(expected.count, expected.key_bytes);
        Ok(page)
    }

    /// Has both servers compute the checksum of the next range. Returns it if they match.
    async fn compare_checksums(
        &mut self,
        after: Option<&RowKey>,
    ) -> Result<Option<Page>, Interruption> {
        let Some((source_columns, target_columns)) = &self.layout.checksums else {
            return Ok(None);
        };
        let (started, rows) = (Instant::now(), self.checksum_pace.rows());
        let last = self.source.key_after(after, rows).await?;
        let range = KeyRange {
            after,
            until: last.as_ref(),
            limit: 2 * rows,
        };
        let (source, target) = tokio::try_join!(
            self.source.checksum(range, source_columns),
            self.target.checksum(range, target_columns)
        )?;
        let rows_read = source.rows as usize;
        self.checksum_pace.finish_range(started, rows_read).await;
        if source == target && rows_read < range.limit {
            self.checksum_mismatches = 0;
            return Ok(Some(Page {
                rows: rows_read,
                last,
            }));
        }
        // Under load, most ranges have a change in flight, and their checksums would be wasted.
        self.rows_without_checksum = rows << self.checksum_mismatches.min(4);
        self.checksum_mismatches += 1;
        Ok(None)
    }

    async fn read_expected(
        &mut self,
        range: KeyRange<'_>,
    ) -> Result<(Page, PageRows), Interruption> {
        let (layout, projection) = (&self.layout, &mut self.projection);
        let (columns, mut expected) = (all_columns(&*self.source), PageRows::default());
        let visit = |source: &ScannedRow| {
            let add = |row: &ScannedRow| expected.add(layout, Side::Expected, row);
            projection.project(source, &layout.origins(), false, add);
        };
        let page = read_page(&mut *self.source, range, &columns, visit).await?;
        self.check_steps()?;
        Ok((page, expected))
    }

    /// Reads one key range on both sides. Returns the expected rows that the copy does not match.
    async fn compare_range(
        &mut self,
        after: Option<&RowKey>,
        limit: usize,
        suspects: &mut Vec<Suspect>,
    ) -> Result<(Page, PageRows), Interruption> {
        let mut until = None;
        for _ in 0..NARROWINGS_MAX {
            let range = KeyRange {
                after,
                until: until.as_ref(),
                limit,
            };
            let (mut page, mut expected) = self.read_expected(range).await?;
            page.last = page.last.or(until);
            let range = KeyRange {
                after,
                until: page.last.as_ref(),
                limit: 2 * limit + 1,
            };
            let (layout, mut extra) = (&self.layout, Vec::new());
            let visit = |row: &ScannedRow| extra.extend(expected.match_copy(layout, row));
            let copy = read_page(&mut *self.target, range, &layout.target_columns, visit).await?;
            if copy.last.is_none() {
                if self.extra_rows_reason.is_none() {
                    suspects.append(&mut extra);
                }
                return Ok((page, expected));
            }
            until = self.target.key_after(after, limit).await?;
        }
        self.hints.is_unaligned = true;
        Err(Interruption::Reopen)
    }

    /// Reads source rows and looks them up in the copy. Returns those that it does not match.
    async fn compare_keys(
        &mut self,
        after: Option<&RowKey>,
        limit: usize,
    ) -> Result<(Page, PageRows), Interruption> {
        let until = None;
        let (page, mut expected) = self
            .read_expected(KeyRange {
                after,
                until,
                limit,
            })
            .await?;
        let layout = &self.layout;
        let keys = (0..expected.count).map(|row| layout.target_key(&expected.key(layout, row)));
        let keys: Vec<RowKey> = keys.collect();
        let keys: Vec<&RowKey> = keys.iter().collect();
        // A row that matches only under the copy's collation is found when the copy is searched.
        let mut visit = |row: &ScannedRow| drop(expected.match_copy(layout, row));
        self.target
            .read_keys(&keys, &layout.target_columns, &mut visit)
            .await?;
        Ok((page, expected))
    }

    /// Returns whether the copy must be searched for extra rows after the source is done.
    pub(crate) fn needs_search_of_copy(&self) -> bool {
        !self.is_aligned() && self.extra_rows_reason.is_none()
    }

    /// Reads the copy's next keys, and adds those that are not expected to `suspects`.
    pub(crate) async fn search_copy(
        &mut self,
        after: Option<&RowKey>,
        suspects: &mut Vec<Suspect>,
    ) -> Result<Page, Interruption> {
        let (started, limit, until) = (Instant::now(), self.pace.rows(), None);
        let (layout, projection) = (&self.layout, &mut self.projection);
        let (key_columns, mut copy) = (
            &layout.target_columns[..layout.key_len],
            PageRows::default(),
        );
        let range = KeyRange {
            after,
            until,
            limit,
        };
        let visit = |row: &ScannedRow| copy.add(layout, Side::Actual, row);
        let page = read_page(&mut *self.target, range, key_columns, visit).await?;
        let keys: Vec<RowKey> = (0..copy.count).map(|row| copy.key(layout, row)).collect();
        let keys: Vec<&RowKey> = keys.iter().collect();
        let mut visit = |source: &ScannedRow| {
            let clear = |row: &ScannedRow| {
                let id = layout.hash_key(Side::Expected, row, &mut copy.buffer);
                copy.unmatched.remove(&id);
            };
            projection.project(source, &layout.origins(), false, clear);
        };
        let columns = all_columns(&*self.source);
        self.source.read_keys(&keys, &columns, &mut visit).await?;
        suspects.extend(copy.suspects(layout));
        self.check_steps()?;
        self.pace.finish_range(started, page.rows).await;
        self.pace.limit_key_bytes(copy.count, copy.key_bytes);
        Ok(page)
    }

    /// Reads suspects by their keys, and returns those that still do not match.
    pub(crate) async fn recheck_keys(
        &mut self,
        suspects: &[&Suspect],
    ) -> Result<HashMap<RowId, Mismatch>, Interruption> {
        let (columns, mut mismatches) = (all_columns(&*self.source), HashMap::new());
        for suspects in suspects.chunks(RECHECK_ROWS) {
            let (layout, projection) = (&self.layout, &mut self.projection);
            let (mut expected, mut actual) = (HashMap::new(), HashMap::new());
            let keys: Vec<&RowKey> = suspects.iter().map(|suspect| &suspect.key).collect();
            let mut visit = |source: &ScannedRow| {
                let add = |row: &ScannedRow| expected.extend([see(layout, Side::Expected, row)]);
                projection.project(source, &layout.origins(), true, add);
            };
            self.source.read_keys(&keys, &columns, &mut visit).await?;
            let keys: Vec<RowKey> = keys.iter().map(|key| layout.target_key(key)).collect();
            let keys: Vec<&RowKey> = keys.iter().collect();
            let mut visit = |row: &ScannedRow| actual.extend([see(layout, Side::Actual, row)]);
            self.target
                .read_keys(&keys, &layout.target_columns, &mut visit)
                .await?;
            self.check_steps()?;
            for suspect in suspects {
                let rows = (expected.get(&suspect.id), actual.get(&suspect.id));
                let mismatch = self.mismatch(suspect, rows);
                mismatches.extend(mismatch.map(|mismatch| (suspect.id, mismatch)));
            }
        }
        Ok(mismatches)
    }

    fn mismatch(
        &self,
        suspect: &Suspect,
        (expected, actual): (Option<&SeenRow>, Option<&SeenRow>),
    ) -> Option<Mismatch> {
        let values = differing_values(&self.layout, expected, actual);
        let (kind, columns) = match (expected, actual) {
            (Some(expected), Some(actual)) => {
                let columns = describe_values(&self.layout, &values, expected, actual);
                (!columns.is_empty()).then_some((DifferenceKind::Changed, columns))?
            }
            (Some(_), None) => (DifferenceKind::Missing, Vec::new()),
            (None, Some(_)) if self.extra_rows_reason.is_none() => {
                (DifferenceKind::Extra, Vec::new())
            }
            (None, _) => return None,
        };
        let key = self
            .layout
            .columns
            .iter()
            .zip(&suspect.key)
            .map(|(column, json)| {
                let value = hermod_sdk::parse_json(json.as_bytes());
                (column.name.clone(), value.unwrap_or(Value::Null))
            });
        let key = key.collect();
        Some(Mismatch {
            values,
            rows: 1,
            difference: RowDifference { kind, key, columns },
        })
    }
}
