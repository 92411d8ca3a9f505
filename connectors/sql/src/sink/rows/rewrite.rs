//! Makes room for rows that are read again, as by `hermod verify --repair`.
//!
//! If the copies of two rows hold each other's value of a unique index, neither can be updated.
//! Deleting both earlier in the same transaction frees the values, and no reader sees them missing.

use std::{borrow::Cow, ptr};

use hermod_sdk::{Operation, SinkRecord};

use super::{
    apply::apply_changes,
    change::{ApplyRole, RowOperation, SqlRowChange},
};
use crate::sink::{
    backend::store::SqlSinkConnection,
    model::{
        error::SqlTransactionError,
        step::{SqlStatementKind, SqlWriteStep},
        table::ColumnWritability,
        value::SqlRowCell,
    },
};

/// Applies the changes of some records after deleting the copies of their snapshot rows.
///
/// # Errors
/// `NeedsFallback` if no table has two such rows.
pub(crate) async fn rewrite<S: SqlSinkConnection>(
    store: &mut S,
    records: &[&SinkRecord],
    changes: &[Option<SqlRowChange<'_>>],
) -> Result<(), SqlTransactionError> {
    let mut deletes = preliminary_deletes(records, changes);
    deletes.retain(|step| step.rows.len() > 1);
    if deletes.is_empty() {
        return Err(SqlTransactionError::NeedsFallback);
    }

    store.apply(&deletes).await?;
    apply_changes(store, changes, false).await
}

/// Returns the steps that delete the copies of snapshot rows, where that has no other effect.
fn preliminary_deletes<'a>(
    records: &[&SinkRecord],
    changes: &'a [Option<SqlRowChange<'a>>],
) -> Vec<SqlWriteStep<'a>> {
    let mut steps: Vec<SqlWriteStep<'a>> = Vec::new();
    for (record, change) in records.iter().zip(changes) {
        let Some(change) = change else { continue };
        // A foreign key that is checked or cascades would notice the missing rows.
        if !matches!(change.role, ApplyRole::Replica | ApplyRole::Either) {
            return Vec::new();
        }
        if record.message.operation != Operation::Snapshot || !restores_whole_row(change) {
            continue;
        }

        let table = &*change.mapping.table;
        let row = Cow::Borrowed(&change.cells[..]);
        match steps.iter_mut().find(|step| ptr::eq(step.table, table)) {
            Some(step) => step.rows.push(row),
            None => steps.push(SqlWriteStep {
                table,
                action: SqlStatementKind::Delete,
                as_replica: true,
                columns: table.key.clone(),
                inherited: Vec::new(),
                rows: vec![row],
            }),
        }
    }
    steps
}

/// I12: a delete must lose no column that only the target has, and fire no trigger.
fn restores_whole_row(change: &SqlRowChange<'_>) -> bool {
    let table = &change.mapping.table;
    matches!(change.operation, RowOperation::Write { .. })
        && !change.mapping.is_insert_only()
        && !table.effects.has_triggers
        && table
            .columns
            .iter()
            .zip(&change.cells)
            .all(|(column, cell)| {
                *cell != SqlRowCell::Absent || column.writability == ColumnWritability::Never
            })
}
