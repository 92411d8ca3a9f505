//! Coalesces changes into a few statements that have the same effect as applying the changes in
//! order.
//!
//! Each key is reduced to one row, holding the last value written to each column since the last
//! delete. Deletes run first, child tables before their parents, followed by writes, parents before
//! children. Truncates use the same order as deletes. If this order violates a constraint, the
//! batch is split into progressively smaller parts, and ultimately applied in its original order.
//! If a key may appear in two equivalent forms, everything before the second form is written first.
//!
//! In a table without a key, an update inserts the new row and deletes one that equals the old row.
//! The inserts run first, so that every delete finds its row.

use std::{borrow::Cow, collections::HashMap, ptr};

use super::{
    change::{ApplyRole, RowOperation, SqlRowChange},
    key_normalization,
    mapping::SqlTableMapping,
};
use crate::sink::model::{
    step::{SqlStatementKind, SqlWriteStep},
    table::SqlTargetTable,
    value::SqlRowCell,
};

/// Returns one plain insert for the complete new rows of one table, without comparing their keys.
/// The database rejects it if a key repeats. Returns `None` if there is any other change.
pub(crate) fn plain_insert<'a>(
    changes: &'a [Option<SqlRowChange<'a>>],
) -> Option<SqlWriteStep<'a>> {
    let first = changes.first()?.as_ref()?;
    let table: &SqlTargetTable = &first.mapping.table;
    let is_configured = first.mapping.configured.is_some();
    let has_value = |cell: &SqlRowCell<'_>| is_configured || !matches!(cell, SqlRowCell::Absent);
    let mut expected = first.mapping.expected.iter().zip(&first.cells);
    if !expected.all(|(is_expected, cell)| !is_expected || has_value(cell)) {
        return None;
    }
    let mut rows = Vec::with_capacity(changes.len());
    for change in changes {
        let change = change.as_ref()?;
        let mut cells = change.cells.iter().zip(&first.cells);
        if change.operation != (RowOperation::Write { is_new: true })
            || !ptr::eq(change.mapping, first.mapping)
            || cells.any(|(one, other)| has_value(one) != has_value(other))
        {
            return None;
        }
        rows.push(Cow::Borrowed(&change.cells[..]));
    }
    Some(SqlWriteStep {
        as_replica: first.role == ApplyRole::Replica,
        table,
        action: SqlStatementKind::Insert,
        columns: step_columns(first.mapping, &first.cells).collect(),
        inherited: Vec::new(),
        rows,
    })
}

/// Returns the columns of the step that writes a row. The rows of a configured table share a step
/// whichever values they lack, which also keeps inserts in order.
fn step_columns(
    mapping: &SqlTableMapping,
    cells: &[SqlRowCell<'_>],
) -> impl Iterator<Item = usize> {
    let is_configured = mapping.configured.is_some();
    (0..cells.len()).filter(move |index| is_configured || cells[*index] != SqlRowCell::Absent)
}

/// Returns the indexes of the columns that a row has values for.
pub(crate) fn present_columns(cells: &[SqlRowCell<'_>]) -> Vec<usize> {
    let has_value = |index: &usize| cells[*index] != SqlRowCell::Absent;
    (0..cells.len()).filter(has_value).collect()
}

/// Coalesces changes into steps. With `direct`, rows that are expected to be new use a plain
/// insert, with no conflict handling.
pub(crate) fn coalesce<'a>(
    changes: &'a [Option<SqlRowChange<'a>>],
    direct: bool,
) -> Vec<SqlWriteStep<'a>> {
    let mut steps = Vec::new();
    let with_departure =
        |change: &'a SqlRowChange<'a>| change.departure.as_deref().into_iter().chain([change]);
    let changes: Vec<&SqlRowChange<'a>> =
        changes.iter().flatten().flat_map(with_departure).collect();
    let is_truncate =
        |change: &&SqlRowChange<'_>| matches!(change.operation, RowOperation::Truncate { .. });
    for part in changes.chunk_by(|one, b| is_truncate(one) == is_truncate(b)) {
        if !is_truncate(&part[0]) {
            coalesce_rows(part, direct, &mut steps);
            continue;
        }
        let truncates = part.iter().filter_map(|change| match change.operation {
            RowOperation::Truncate { restart } => {
                let cells = Cow::Borrowed(&*change.cells);
                Some(truncate_step(&change.mapping.table, cells, restart))
            }
            _ => None,
        });
        let mut truncates = truncates.collect();
        sort_by_foreign_keys(&mut truncates, |step| step.table);
        steps.extend(truncates.into_iter().rev());
    }
    steps
}

/// Returns the step that truncates a table or, for a history table, closes all current versions.
pub(crate) fn truncate_step<'a>(
    table: &'a SqlTargetTable,
    cells: Cow<'a, [SqlRowCell<'a>]>,
    restart: bool,
) -> SqlWriteStep<'a> {
    let mut step = SqlWriteStep {
        as_replica: false,
        table,
        action: SqlStatementKind::Truncate { restart },
        columns: Vec::new(),
        inherited: Vec::new(),
        rows: Vec::new(),
    };
    if let Some(versions) = &table.versions {
        step.action = SqlStatementKind::CloseVersion;
        step.columns.push(versions.from);
        step.rows.push(cells);
    }
    step
}

/// The net effect of all changes to one key.
struct CoalescedRow<'a> {
    key: Vec<u8>,
    mapping: &'a SqlTableMapping,
    cells: Cow<'a, [SqlRowCell<'a>]>,
    /// Whether the existing row is deleted first.
    is_deleted: bool,
    /// Whether a row exists after the last change.
    is_alive: bool,
    is_new: bool,
}

/// The key that identifies the row of a change.
struct RowChangeKey {
    /// The key exactly as it appears in the message. Empty if the row is only ever inserted.
    exact: Vec<u8>,
    /// The normalized key, which is equal for all forms that the database may treat as the same
    /// key.
    normalized: Vec<u8>,
}

impl RowChangeKey {
    fn from_change(change: &SqlRowChange<'_>) -> Self {
        let table = &change.mapping.table;
        let is_missing =
            |index: &usize| matches!(change.cells[*index], SqlRowCell::Absent | SqlRowCell::Null);
        let (mut exact, mut normalized) = (Vec::new(), Vec::new());
        if !change.mapping.is_insert_only() && !table.key.iter().any(is_missing) {
            for value in table
                .key
                .iter()
                .filter_map(|index| change.cells[*index].value())
            {
                let text = value.text();
                exact.extend_from_slice(text.as_bytes());
                exact.push(0);
                // Delimit by length, because a value could contain any separator.
                exact.extend_from_slice(&exact.len().to_be_bytes());
                key_normalization::append_normalized(value, &text, &mut normalized);
            }
        }
        Self { exact, normalized }
    }
}

/// The changes to one table.
struct TableChangeGroup<'a> {
    table: &'a SqlTargetTable,
    rows: Vec<CoalescedRow<'a>>,
    /// Row indexes by normalized key.
    index_by_key: HashMap<Vec<u8>, usize>,
    /// The steps that remove rows by their old values.
    removals: Vec<SqlWriteStep<'a>>,
}

fn coalesce_rows<'a>(
    changes: &[&'a SqlRowChange<'a>],
    direct: bool,
    steps: &mut Vec<SqlWriteStep<'a>>,
) {
    let mut groups: Vec<TableChangeGroup<'a>> = Vec::new();
    for change in changes {
        let (table, key): (&SqlTargetTable, _) =
            (&change.mapping.table, RowChangeKey::from_change(change));
        let find_group = |groups: &[TableChangeGroup<'a>]| {
            let mut groups = groups.iter();
            groups.position(|group| ptr::eq(group.table, table))
        };
        // Two forms of a possibly equal key are written in sequence, so that the database decides
        // whether they match. The same goes for two versions of one row.
        if find_group(&groups).is_some_and(|index| groups[index].conflicts_with(change, &key)) {
            flush_groups(std::mem::take(&mut groups), direct, steps);
        }
        let index = find_group(&groups).unwrap_or_else(|| {
            groups.push(TableChangeGroup {
                table,
                rows: Vec::new(),
                index_by_key: HashMap::new(),
                removals: Vec::new(),
            });
            groups.len() - 1
        });
        groups[index].add(change, key);
    }
    flush_groups(groups, direct, steps);
}

fn flush_groups<'a>(
    mut groups: Vec<TableChangeGroup<'a>>,
    direct: bool,
    steps: &mut Vec<SqlWriteStep<'a>>,
) {
    sort_by_foreign_keys(&mut groups, |group| group.table);
    for group in groups.iter_mut().rev() {
        // Sort so that concurrent writers acquire locks in the same order.
        group.rows.sort_by(|one, b| one.key.cmp(&b.key));
        group.emit_deletes(steps);
    }
    for group in groups {
        group.emit_steps(direct, steps);
    }
}

impl<'a> TableChangeGroup<'a> {
    /// Returns whether the group has a row with a possibly equal key that cannot be merged with
    /// this one.
    fn conflicts_with(&self, change: &SqlRowChange<'_>, key: &RowChangeKey) -> bool {
        if self.removes_first() && (change.old_row.is_some() || !self.removals.is_empty()) {
            return true;
        }
        if change.mapping.has_opaque_key() && !self.is_uniform_with(change) {
            return true;
        }
        let existing = self.index_by_key.get(&key.normalized);
        let keeps_history = self.table.versions.is_some();
        // I12: only its insert shows whether the delete of a new row would remove another one.
        let keeps_insert =
            change.mapping.has_caseless_key && change.operation == RowOperation::Delete;
        existing.is_some_and(|index| {
            let row = &self.rows[*index];
            keeps_history || row.key != key.exact || (keeps_insert && row.is_new)
        })
    }

    /// Returns whether a change can join the group even if its key equals another one unnoticed:
    /// deletes commute, and the database rejects an upsert that affects a row twice.
    fn is_uniform_with(&self, change: &SqlRowChange<'_>) -> bool {
        self.rows.last().is_none_or(|last| {
            if change.operation == RowOperation::Delete {
                return last.is_deleted;
            }
            !last.is_deleted
                && !last.cells.contains(&SqlRowCell::Absent)
                && !change.cells.contains(&SqlRowCell::Absent)
        })
    }

    /// Returns whether a row's old and new values cannot coexist. Changes without a key are then
    /// applied one at a time.
    fn removes_first(&self) -> bool {
        !self.table.unique_indexes.is_empty()
    }

    fn add_removal(&mut self, change: &'a SqlRowChange<'a>, old_row: &'a [SqlRowCell<'a>]) {
        let action = SqlStatementKind::DeleteMatching {
            soft_delete_column: change.mapping.soft_delete_column,
            marks: change.operation == RowOperation::SoftDelete,
        };
        let columns = present_columns(old_row);
        let mut removals = self.removals.iter_mut();
        match removals.find(|step| step.action == action && step.columns == columns) {
            Some(step) => step.rows.push(Cow::Borrowed(old_row)),
            None => self.removals.push(SqlWriteStep {
                as_replica: false,
                table: self.table,
                action,
                columns,
                inherited: Vec::new(),
                rows: vec![Cow::Borrowed(old_row)],
            }),
        }
    }

    fn add(&mut self, change: &'a SqlRowChange<'a>, key: RowChangeKey) {
        if let Some(old_row) = &change.old_row {
            self.add_removal(change, old_row);
            if !matches!(change.operation, RowOperation::Write { .. }) {
                return;
            }
        }
        let is_new = change.operation == RowOperation::Write { is_new: true };
        let Some(index) = self.index_by_key.get(&key.normalized).copied() else {
            if !key.exact.is_empty() {
                self.index_by_key.insert(key.normalized, self.rows.len());
            }
            self.rows.push(CoalescedRow {
                key: key.exact,
                mapping: change.mapping,
                cells: Cow::Borrowed(&change.cells),
                is_deleted: change.operation == RowOperation::Delete,
                is_alive: matches!(change.operation, RowOperation::Write { .. }),
                is_new,
            });
            return;
        };
        let row = &mut self.rows[index];
        match change.operation {
            RowOperation::Delete => {
                row.cells = Cow::Borrowed(&change.cells);
                (row.is_deleted, row.is_alive) = (true, false);
            }
            RowOperation::Write { .. } if !row.is_alive => {
                row.cells = Cow::Borrowed(&change.cells);
                row.is_alive = true;
            }
            _ => {
                for (cell, new) in row.cells.to_mut().iter_mut().zip(&change.cells) {
                    if *new != SqlRowCell::Absent {
                        cell.clone_from(new);
                    }
                }
            }
        }
        row.mapping = change.mapping;
        // A delete suggests that the target may hold a row that never appeared in the log.
        row.is_new &= !row.is_deleted;
    }

    fn emit_deletes(&self, steps: &mut Vec<SqlWriteStep<'a>>) {
        let versions = self.table.versions.as_ref();
        // Only the deletes that a history table places by time have a `to` cell.
        let (by_time, by_arrival): (Vec<_>, Vec<_>) = self
            .rows
            .iter()
            .filter(|row| row.is_deleted)
            .map(|row| row.cells.clone())
            .partition(|cells| {
                versions.is_some_and(|versions| cells[versions.to] != SqlRowCell::Absent)
            });

        for (rows, has_to) in [(by_arrival, false), (by_time, true)] {
            if rows.is_empty() {
                continue;
            }
            let mut action = SqlStatementKind::Delete;
            let mut columns = self.table.key.clone();
            if let Some(versions) = versions {
                action = SqlStatementKind::CloseVersion;
                columns.push(versions.from);
                columns.extend(has_to.then_some(versions.to));
            }
            steps.push(SqlWriteStep {
                as_replica: false,
                table: self.table,
                action,
                columns,
                inherited: Vec::new(),
                rows,
            });
        }
    }

    fn emit_steps(mut self, direct: bool, steps: &mut Vec<SqlWriteStep<'a>>) {
        if self.removes_first() {
            steps.append(&mut self.removals);
        }
        let first_step = steps.len();
        for row in self.rows {
            if row.is_deleted && !row.is_alive {
                continue;
            }
            let has_value = |index: usize| row.cells[index] != SqlRowCell::Absent;
            let mut expected = row.mapping.expected.iter().enumerate();
            let is_complete = expected.all(|(index, is_expected)| !is_expected || has_value(index));
            let action = if self.table.versions.is_some() {
                SqlStatementKind::AddVersion
            } else if row.key.is_empty() || (direct && row.is_new && is_complete) {
                SqlStatementKind::Insert
            } else if !row.is_alive {
                SqlStatementKind::Update
            } else if is_complete && !self.table.has_narrowed_key {
                SqlStatementKind::Upsert
            } else {
                SqlStatementKind::Patch
            };
            let inherited = row.mapping.inherited_columns(&row.cells);
            let is_compatible = |step: &&mut SqlWriteStep<'_>| {
                step.action == action
                    && step.inherited == inherited
                    && step_columns(row.mapping, &row.cells).eq(step.columns.iter().copied())
            };
            if let Some(step) = steps[first_step..].iter_mut().find(is_compatible) {
                step.rows.push(row.cells);
                continue;
            }
            let columns = step_columns(row.mapping, &row.cells).collect();
            steps.push(SqlWriteStep {
                as_replica: false,
                table: self.table,
                action,
                columns,
                inherited,
                rows: vec![row.cells],
            });
        }
        steps.extend(self.removals);
    }
}

/// Sorts tables after the tables they reference, as far as cycles allow.
pub(crate) fn sort_by_foreign_keys<T>(items: &mut Vec<T>, table: impl Fn(&T) -> &SqlTargetTable) {
    let mut sorted = Vec::with_capacity(items.len());
    while !items.is_empty() {
        let has_unsorted_parent = |item: &T| {
            let item = table(item);
            let mut others = items.iter().map(&table);
            others.any(|other| other.sql != item.sql && item.parents.contains(&other.sql))
        };
        let next = items
            .iter()
            .position(|item| !has_unsorted_parent(item))
            .unwrap_or(0);
        sorted.push(items.remove(next));
    }
    *items = sorted;
}
