//! Reads a table page by page.

use hermod_sdk::scan::{KeyRange, RowKey, ScannedRow, TableScan};

use crate::interruption::Interruption;

/// The rows that one step has covered.
pub(crate) struct Page {
    pub(crate) rows: usize,
    /// The key after which the next page starts. `None` if there is no next page.
    pub(crate) last: Option<RowKey>,
}

/// Reads a key range. Key columns that are not among `columns` follow them in each row.
pub(super) async fn read_page(
    scan: &mut dyn TableScan,
    range: KeyRange<'_>,
    columns: &[usize],
    mut visit: impl FnMut(&ScannedRow) + Send,
) -> Result<Page, Interruption> {
    let (mut columns, mut key_positions) = (columns.to_vec(), Vec::new());
    for index in &scan.description().key {
        let position = columns.iter().position(|column| column == index);
        key_positions.push(position.unwrap_or(columns.len()));
        columns.extend(position.is_none().then_some(*index));
    }
    let (mut rows, mut last) = (0, None);
    let mut visitor = |row: &ScannedRow| {
        visit(row);
        rows += 1;
        if rows == range.limit {
            last = Some(row.key(key_positions.iter().copied()));
        }
    };
    scan.read_range(range, &columns, &mut visitor).await?;
    if last.is_some() && last.as_ref() == range.after {
        let reason = "its key holds values of different types, by which it cannot be read in order";
        return Err(Interruption::Inconclusive(reason.to_owned()));
    }
    Ok(Page { rows, last })
}

/// Reads a whole table: in key order if it has a key, and otherwise in storage order.
#[derive(Default)]
pub(super) struct Pager {
    after: Option<RowKey>,
    segment: Option<i64>,
    is_done: bool,
}

impl Pager {
    /// Reads the next page and returns its number of rows, or `None` after the last one. `limit`
    /// applies only in key order.
    pub(super) async fn next(
        &mut self,
        scan: &mut dyn TableScan,
        columns: &[usize],
        limit: usize,
        mut visit: impl FnMut(&ScannedRow) + Send,
    ) -> Result<Option<usize>, Interruption> {
        if self.is_done {
            return Ok(None);
        }
        if scan.description().key.is_empty() {
            let mut rows = 0;
            let mut visitor = |row: &ScannedRow| {
                visit(row);
                rows += 1;
            };
            self.segment = scan
                .read_segment(self.segment, columns, &mut visitor)
                .await?;
            self.is_done = self.segment.is_none();
            return Ok(Some(rows));
        }
        let range = KeyRange {
            after: self.after.as_ref(),
            until: None,
            limit,
        };
        let page = read_page(scan, range, columns, visit).await?;
        self.after = page.last;
        self.is_done = self.after.is_none();
        Ok(Some(page.rows))
    }
}
