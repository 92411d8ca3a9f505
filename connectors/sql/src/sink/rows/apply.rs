//! Applies row changes in order, each with or without the target's foreign keys and triggers.
//!
//! Neighboring changes with the same role are coalesced. A cascading change affects whichever rows
//! reference its row at that moment, so it is never reordered or merged with a write.

use std::{borrow::Cow, mem::take, ptr, slice};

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
    changes: &[Option<SqlRowChange<'_>>],
    is_direct: bool,
) -> Result<(), SqlTransactionError> {
    let rest = apply_cascades(store, changes, is_direct).await?;
    store.apply(&rest).await
}

/// Applies changes up to the last one whose outcome decides what follows. Returns the steps for the
/// rest, which can travel together with whatever the caller sends next.
pub(crate) async fn apply_cascades<'a, S: SqlSinkConnection>(
    store: &mut S,
    changes: &'a [Option<SqlRowChange<'a>>],
    is_direct: bool,
) -> Result<Vec<SqlWriteStep<'a>>, SqlTransactionError> {
    // A constraint rarely forbids a cascade, so all of them are first tried at once.
    if changes
        .iter()
        .flatten()
        .filter(|it| is_cascading(it))
        .count()
        > 1
        && try_steps(store, &steps_with_cascades(changes, is_direct)).await?
    {
        return Ok(Vec::new());
    }
    apply_each_cascade(store, changes, is_direct).await
}

fn is_cascading(change: &SqlRowChange<'_>) -> bool {
    matches!(
        change.role,
        ApplyRole::CascadingDelete | ApplyRole::CascadingUpdate(_)
    )
}

/// Returns the steps for all changes, unless the outcome of one decides what follows.
pub(crate) fn unconditional_steps<'a>(
    changes: &'a [Option<SqlRowChange<'a>>],
    is_direct: bool,
) -> Option<Vec<SqlWriteStep<'a>>> {
    (!changes.iter().flatten().any(is_cascading)).then(|| steps_with_cascades(changes, is_direct))
}

/// Returns the steps that [`apply_each_cascade`] runs if the target allows every cascade.
fn steps_with_cascades<'a>(
    mut changes: &'a [Option<SqlRowChange<'a>>],
    is_direct: bool,
) -> Vec<SqlWriteStep<'a>> {
    let mut steps = Vec::new();
    while let Some((leader, length)) = leading_run(changes) {
        let (run, rest) = changes.split_at(length);
        match &leader.role {
            ApplyRole::Client | ApplyRole::Either => steps.extend(coalesce(run, is_direct)),
            ApplyRole::Replica => steps.extend(replica_steps(run, is_direct)),
            ApplyRole::CascadingDelete => steps.extend(coalesce(run, false)),
            ApplyRole::CascadingUpdate(old_row) => {
                steps.extend(move_steps(leader, old_row));
                steps.extend(replica_steps(run, false));
            }
        }
        changes = rest;
    }
    steps
}

/// Like [`apply_cascades`], but waits for the outcome of each cascade.
async fn apply_each_cascade<'a, S: SqlSinkConnection>(
    store: &mut S,
    mut changes: &'a [Option<SqlRowChange<'a>>],
    is_direct: bool,
) -> Result<Vec<SqlWriteStep<'a>>, SqlTransactionError> {
    let mut steps = Vec::new();
    while let Some((leader, length)) = leading_run(changes) {
        let (run, rest) = changes.split_at(length);
        match &leader.role {
            ApplyRole::Client | ApplyRole::Either => steps.extend(coalesce(run, is_direct)),
            ApplyRole::Replica => steps.extend(replica_steps(run, is_direct)),
            ApplyRole::CascadingDelete => {
                store.apply(&take(&mut steps)).await?;
                cascade_deletes(store, run).await?;
            }
            ApplyRole::CascadingUpdate(old_row) => {
                store.apply(&take(&mut steps)).await?;
                try_steps(store, &move_steps(leader, old_row)).await?;
                steps = replica_steps(run, false);
            }
        }
        changes = rest;
    }
    Ok(steps)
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

/// Returns the steps that update a row's key and referenced columns, so that the rows that
/// reference it follow.
fn move_steps<'a>(
    change: &'a SqlRowChange<'a>,
    old_row: &'a [SqlRowCell<'a>],
) -> [SqlWriteStep<'a>; 2] {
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

    [restore, update]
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
