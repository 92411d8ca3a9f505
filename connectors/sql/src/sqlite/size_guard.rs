//! Selects a row without the values that take it beyond the size limit (I9).
//!
//! `octet_length` of a stored value does not load it. A last column has the size of what was left out.

use hermod_sdk::Column;
use sqlx::{Row as _, sqlite::SqliteRow};

use super::statement::quote_identifier;
use crate::query::size_limit::RowSizeLimit;

/// The number of columns whose sizes are added up. Each of them repeats that sum, because a result column
/// cannot refer to another, and a subquery would load the values.
const GROUP_COLUMNS: usize = 8;
/// `SQLITE_MAX_COLUMN`.
const RESULT_COLUMNS_MAX: usize = 2000;

/// Returns the select list for some columns.
pub(super) fn select_list(columns: &[Column], size_limit: &RowSizeLimit) -> String {
    let mut items: Vec<_> = columns
        .iter()
        .map(|column| quote_identifier(&column.name))
        .collect();
    let Some(limit) = size_limit
        .limit
        .bytes()
        .filter(|_| columns.len() < RESULT_COLUMNS_MAX)
    else {
        return items.join(", ");
    };

    // UTF-16 may take twice as many bytes as the message.
    let limit = format!("{limit} * octet_length('a')");
    let guarded: Vec<_> = (0..columns.len())
        .filter(|index| size_limit.applies_to(*index, &columns[*index]))
        .collect();
    let mut skipped = vec!["0".to_owned()];
    for group in guarded.chunks(GROUP_COLUMNS) {
        let sizes: Vec<_> = group
            .iter()
            .map(|index| format!("ifnull(octet_length({}), 0)", items[*index]))
            .collect();
        let sum = sizes.join(" + ");
        for (index, size) in group.iter().zip(sizes) {
            // The first test spares ordinary rows the sum.
            items[*index] = format!(
                "CASE WHEN {size} * {GROUP_COLUMNS} <= {limit} OR {sum} <= {limit} THEN {} END",
                items[*index]
            );
        }
        skipped.push(format!("CASE WHEN {sum} > {limit} THEN {sum} ELSE 0 END"));
    }

    items.push(skipped.join(" + "));
    items.join(", ")
}

/// Returns the size of the values that a row of `columns` columns lacks.
pub(super) fn skipped_bytes(row: &SqliteRow, columns: usize) -> sqlx::Result<usize> {
    if row.len() == columns {
        return Ok(0);
    }
    row.try_get::<i64, _>(columns).map(|bytes| bytes as usize)
}
