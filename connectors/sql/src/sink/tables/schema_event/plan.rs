//! Reduces a sequence of column changes to its net effect on a table.

use hermod_sdk::{Column, ColumnChange, ColumnKind, RowSchema, fingerprint};
use serde_json::Value;

use crate::sink::{
    model::config::SqlDialect,
    schema::{
        naming::{column_names, is_same_column, name_with_hash, valid_column_name},
        table_state::TableState,
        widening::is_same_type,
    },
};

/// Returns the added columns under their final names, each with the value of the existing rows.
pub(super) fn added_columns(changes: &[ColumnChange]) -> Vec<(&str, &Value)> {
    let mut added: Vec<(&str, &Value)> = Vec::new();
    for change in changes {
        match change {
            ColumnChange::Added { column, value } => added.push((&**column, value)),
            ColumnChange::Dropped { column } => added.retain(|(name, _)| *name != &**column),
            ColumnChange::Renamed { from, to } => {
                for (name, _) in &mut added {
                    if *name == &**from {
                        *name = &**to;
                    }
                }
            }
            _ => {}
        }
    }
    added
}

/// A table's columns, as a sequence of changes is applied to them.
struct SimulatedTable {
    dialect: SqlDialect,
    names: Vec<String>,
    /// For each column that the source has dropped, the type that it had there.
    dropped: Vec<Option<Column>>,
}

impl SimulatedTable {
    /// Returns the index of the column that a source column is written to.
    fn find(&self, source_name: &str) -> Option<usize> {
        let names: Vec<&str> = self.names.iter().map(String::as_str).collect();
        let source = [Column::new(source_name, ColumnKind::Other)];
        let name = column_names(self.dialect, &names, &source).pop()?;
        self.names.iter().position(|other| *other == name)
    }

    /// Frees a column's name. The column is kept, because the sink never drops one.
    fn set_aside(&mut self, index: usize) {
        let stem = format!("{}_dropped", self.names[index]);
        let mut name = valid_column_name(self.dialect, &stem).into_owned();
        let mut number = 1;
        while self.occupant(&name).is_some() {
            number += 1;
            name = valid_column_name(self.dialect, &format!("{stem}_{number}")).into_owned();
        }
        self.dropped[index].get_or_insert_with(|| Column::new("", ColumnKind::Other));
        self.names[index] = name;
    }

    fn occupant(&self, name: &str) -> Option<usize> {
        let mut names = self.names.iter();
        names.position(|other| is_same_column(self.dialect, other, name))
    }

    fn rename(&mut self, from: &str, to: &str) {
        // A user may have renamed it already.
        let Some(index) = self.find(from) else { return };
        let mut name = valid_column_name(self.dialect, to).into_owned();
        if let Some(other) = self.occupant(&name).filter(|other| *other != index) {
            if self.names[other] == name || self.dropped[other].is_some() {
                self.set_aside(other);
            } else {
                // The source has two columns whose names differ only in case.
                name = name_with_hash(to, fingerprint(to.as_bytes()));
            }
        }
        self.names[index] = name;
    }

    /// Reuses a dropped column for a new one with its name, provided that the type is the same.
    fn add(&mut self, name: &str, shape: &RowSchema) {
        let Some(index) = self.find(name) else { return };
        let is_reusable = match (&self.dropped[index], shape.column(name)) {
            (Some(old), Some(new)) => is_same_type(old, new),
            _ => true,
        };
        if is_reusable {
            self.dropped[index] = None;
        } else {
            self.set_aside(index);
        }
    }
}

/// Returns the renames that a table with the given columns needs, to be applied simultaneously, and
/// updates its state accordingly.
pub(super) fn plan_renames(
    dialect: SqlDialect,
    existing: &[&str],
    state: &mut TableState,
    shape: &RowSchema,
    changes: &[ColumnChange],
) -> Vec<(String, String)> {
    let named = |columns: &[Column], name: &str| {
        let mut columns = columns.iter();
        columns.find(|column| column.name == name).cloned()
    };
    let mut table = SimulatedTable {
        dialect,
        names: existing.iter().map(|name| (*name).to_owned()).collect(),
        dropped: existing
            .iter()
            .map(|name| named(&state.dropped, name))
            .collect(),
    };
    for change in changes {
        match change {
            ColumnChange::Renamed { from, to } => table.rename(from, to),
            ColumnChange::Added { column, .. } => table.add(column, shape),
            ColumnChange::Dropped { column } => {
                if let Some(index) = table.find(column) {
                    let unknown = Column::new("", ColumnKind::Other);
                    let old = named(&state.columns, existing[index]);
                    table.dropped[index] = Some(old.unwrap_or(unknown));
                }
            }
            _ => {}
        }
    }
    let pairs = existing.iter().zip(&table.names);
    let renames: Vec<_> = pairs
        .filter(|(old, new)| *old != new)
        .map(|(old, new)| ((*old).to_owned(), new.clone()))
        .collect();
    state.rename(&renames);
    record_columns(table, state, shape);
    renames
}

/// Records which columns the source has after an event, whether or not its changes say so. I12: the
/// type for which a column was created must be known if its name is ever used for another.
fn record_columns(table: SimulatedTable, state: &mut TableState, shape: &RowSchema) {
    let names: Vec<&str> = table.names.iter().map(String::as_str).collect();
    let present = column_names(table.dialect, &names, shape.columns());
    let (mut dropped, mut returned) = (Vec::new(), Vec::new());
    for (name, former) in names.iter().zip(table.dropped) {
        let is_present = present.iter().any(|other| other == name);
        let known = state.columns.iter().find(|column| column.name == *name);
        let vanished = known.filter(|_| !is_present && !present.is_empty());
        if let Some(mut column) = former.or_else(|| vanished.cloned()) {
            column.name = (*name).into();
            if is_present {
                &mut returned
            } else {
                &mut dropped
            }
            .push(column);
        }
    }
    state.dropped = dropped;
    if state.columns.is_empty() {
        return;
    }
    let announced = shape.columns().iter().zip(present).map(|(column, name)| {
        let mut column = column.clone();
        column.name = name.into();
        column
    });
    for mut column in returned.into_iter().chain(announced) {
        if state.columns.iter().all(|known| known.name != column.name) {
            // The key is that of the last row, until the next one changes it.
            column.key = false;
            state.columns.push(column);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn renamed(from: &str, to: &str) -> ColumnChange {
        let (from, to) = (from.into(), to.into());
        ColumnChange::Renamed { from, to }
    }

    fn dropped(column: &str) -> ColumnChange {
        let column = column.into();
        ColumnChange::Dropped { column }
    }

    fn added(column: &str) -> ColumnChange {
        let (column, value) = (column.into(), json!(1));
        ColumnChange::Added { column, value }
    }

    /// Plans changes to a table with the text columns `a` and `b`. Afterward, `a` has the given kind.
    fn plan(changes: &[ColumnChange], kind: ColumnKind) -> String {
        let mut state = TableState {
            columns: ["a", "b"]
                .map(|name| Column::new(name, ColumnKind::Text))
                .into(),
            ..TableState::default()
        };
        let shape = RowSchema::new(vec![Column::new("a", kind)]);
        let renames = plan_renames(SqlDialect::Mysql, &["a", "b"], &mut state, &shape, changes);
        let renames: Vec<_> = renames
            .iter()
            .map(|(from, to)| format!("{from}>{to}"))
            .collect();
        renames.join(" ")
    }

    #[test]
    fn i12_renames_never_lose_or_merge_columns() {
        let (text, integer) = (ColumnKind::Text, ColumnKind::Integer);
        let swap = [renamed("a", "x"), renamed("b", "a"), renamed("x", "b")];
        assert_eq!(plan(&swap, text), "a>b b>a");
        assert_eq!(
            plan(&[dropped("a"), renamed("b", "a")], text),
            "a>a_dropped b>a"
        );
        assert_eq!(plan(&[renamed("gone", "a")], text), "");
        assert_eq!(plan(&[dropped("a"), added("a")], text), "");
        assert_eq!(plan(&[dropped("a"), added("a")], integer), "a>a_dropped");
    }

    #[test]
    fn added_columns_follow_later_changes() {
        let changes = [added("a"), added("b"), dropped("b"), renamed("a", "b")];
        assert_eq!(added_columns(&changes), [("b", &json!(1))]);
    }
}
