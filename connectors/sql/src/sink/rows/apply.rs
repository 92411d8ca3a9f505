//! Applies row changes in order, each with or without the target's foreign keys and triggers.
//!
//! Neighboring changes with the same role are coalesced. A cascading change affects whichever rows
//! reference its row at that moment, so it is never reordered or merged with a write.

use std::{borrow::Cow, ptr, slice};

use super::{
    change::{ApplyRole, SqlRowChange},
    coalesce::{coalesce, present_columns},
};
use crate::sink::{
    backend::store::SqlSinkConnection,
    model::{
        error::SqlTransactionError,
        step::{SqlStatementKind, SqlWriteStep},
        value::SqlRowCell,
    },
};

/// Applies changes in the open transaction. `is_direct` is as for [`coalesce`].
pub(crate) async fn apply_changes<S: SqlSinkConnection>(
    store: &mut S,
    mut changes: &[Option<SqlRowChange<'_>>],
    is_direct: bool,
) -> Result<(), SqlTransactionError> {
    while let Some((leader, length)) = leading_run(changes) {
        let (run, rest) = changes.split_at(length);
        match &leader.role {
            ApplyRole::Client | ApplyRole::Either => store.apply(&coalesce(run, is_direct)).await?,
            ApplyRole::Replica => store.apply(&replica_steps(run, is_direct)).await?,
            ApplyRole::CascadingDelete => cascade_deletes(store, run).await?,
            ApplyRole::CascadingUpdate(old_row) => {
                cascade_update(store, leader, old_row).await?;
                store.apply(&replica_steps(run, false)).await?;
            }
        }
        changes = rest;
    }
    Ok(())
}

/// Returns the change that determines how the first changes are applied, and their number.
fn leading_run<'c, 'a>(
    changes: &'c [Option<SqlRowChange<'a>>],
) -> Option<(&'c SqlRowChange<'a>, usize)> {
    use ApplyRole::{CascadingDelete, Client, Either, Replica};

    let mut present = changes
        .iter()
        .enumerate()
        .filter_map(|(index, change)| Some((index, change.as_ref()?)));
    let (_, mut leader) = present.next()?;
    for (index, change) in present {
        match (&leader.role, &change.role) {
            (Either, Client | Replica) => leader = change,
            (Either | Client | Replica, Either) | (Client, Client) | (Replica, Replica) => {}
            (CascadingDelete, CascadingDelete) if ptr::eq(leader.mapping, change.mapping) => {}
            _ => return Some((leader, index)),
        }
    }
    Some((leader, changes.len()))
}

fn replica_steps<'a>(
    changes: &'a [Option<SqlRowChange<'a>>],
    is_direct: bool,
) -> Vec<SqlWriteStep<'a>> {
    let mut steps = coalesce(changes, is_direct);
    for step in &mut steps {
        step.as_replica = true;
    }
    steps
}

/// Deletes rows of one table. If a foreign key forbids that, they are deleted in the source's order.
async fn cascade_deletes<S: SqlSinkConnection>(
    store: &mut S,
    deletes: &[Option<SqlRowChange<'_>>],
) -> Result<(), SqlTransactionError> {
    if deletes.len() > 1 && try_steps(store, &coalesce(deletes, false)).await? {
        return Ok(());
    }

    for delete in deletes {
        let delete = slice::from_ref(delete);
        if !try_steps(store, &coalesce(delete, false)).await? {
            store.apply(&replica_steps(delete, false)).await?;
        }
    }
    Ok(())
}

/// Updates a row's key and referenced columns, so that the rows that reference it follow.
async fn cascade_update<'a, S: SqlSinkConnection>(
    store: &mut S,
    change: &'a SqlRowChange<'a>,
    old_row: &'a [SqlRowCell<'a>],
) -> Result<(), SqlTransactionError> {
    let table = &*change.mapping.table;
    // The first half of a key change has deleted the row, without touching those that reference it.
    let restore = SqlWriteStep {
        table,
        action: SqlStatementKind::Patch,
        as_replica: true,
        columns: present_columns(old_row),
        inherited: Vec::new(),
        rows: vec![Cow::Borrowed(old_row)],
    };

    let mut columns = present_columns(&change.cells);
    columns.retain(|index| {
        table.key.contains(index) || table.effects.cascading_columns.contains(index)
    });
    let update = SqlWriteStep {
        table,
        action: SqlStatementKind::Move,
        as_replica: false,
        columns,
        inherited: Vec::new(),
        rows: vec![Cow::Borrowed(old_row), Cow::Borrowed(&change.cells[..])],
    };

    try_steps(store, &[restore, update]).await.map(drop)
}

/// Applies steps unless they violate a constraint, as they can while a snapshot is incomplete.
///
/// The caller then writes the row without its cascade. I12: the source has reported the referencing
/// tables as unverified.
async fn try_steps<S: SqlSinkConnection>(
    store: &mut S,
    steps: &[SqlWriteStep<'_>],
) -> Result<bool, SqlTransactionError> {
    store.execute("SAVEPOINT cascading").await?;
    let is_applied = match store.apply(steps).await {
        Ok(()) => true,
        Err(SqlTransactionError::Rejected(rejection)) if rejection.ambiguous.is_none() => {
            store.execute("ROLLBACK TO SAVEPOINT cascading").await?;
            false
        }
        Err(error) => return Err(error),
    };

    store.execute("RELEASE SAVEPOINT cascading").await?;
    Ok(is_applied)
}
