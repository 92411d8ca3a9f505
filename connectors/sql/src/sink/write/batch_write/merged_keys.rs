//! Notices new rows that may overwrite another row because only the target's key ignores case (I12).
//!
//! A plain insert proves that a key is free. Any other write cannot tell a row that is sent again
//! from one whose key differs in case, so it marks the table as diverged.

use hermod_sdk::{SinkRecord, TableNoticeKind, internal::TableNotices};

use crate::sink::{
    model::value::SqlRowCell,
    rows::change::{RowOperation, SqlRowChange},
    tables::catalog::ResolvedTableMapping,
};

/// Returns whether a batch has rows for such a table, so that a plain insert must be tried first.
pub(super) fn are_possible(mappings: &[ResolvedTableMapping]) -> bool {
    mappings
        .iter()
        .any(|mapping| matches!(mapping, Ok(Some(mapping)) if mapping.has_caseless_key))
}

/// Reports each such table that gets a new row by other means than a plain insert.
pub(super) fn report(
    records: &[&SinkRecord],
    changes: &[Option<SqlRowChange<'_>>],
    is_direct: bool,
    notices: &mut TableNotices,
) {
    let mut reported: Vec<&SinkRecord> = Vec::new();
    for (record, change) in records.iter().zip(changes) {
        let message = &record.message;
        if let Some(change) = change
            && change.mapping.has_caseless_key
            && change.operation == (RowOperation::Write { is_new: true })
            && !(is_direct && allows_plain_insert(change))
            && !reported
                .iter()
                .any(|other| other.message.has_same_table(message))
        {
            let detail = format!(
                "the key of table `{}` ignores case, so a row may have overwritten another. \
                 Make the key case-sensitive, or check the copy with `hermod verify`",
                change.mapping.table.name
            );
            notices.report(message, TableNoticeKind::Diverged, detail);
            reported.push(record);
        }
    }
}

fn allows_plain_insert(change: &SqlRowChange<'_>) -> bool {
    let mapping = change.mapping;
    let is_complete = mapping
        .expected
        .iter()
        .zip(&change.cells)
        .all(|(is_expected, cell)| !is_expected || *cell != SqlRowCell::Absent);
    is_complete && mapping.table.versions.is_none() && !mapping.table.has_deferrable_key
}
