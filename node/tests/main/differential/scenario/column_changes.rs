//! Generates changes to columns, and applies them to a table's model.

use super::Generator;
use crate::differential::{
    column_types::{ValueClass, find_type},
    server::Dialect,
    table::{ColumnModel, KeyKind, TableModel},
};

impl Generator {
    pub(super) fn change_column(&mut self, table: &mut TableModel) -> String {
        let change = match self.roll(14) {
            0 => Some(self.add_volatile_column(table)),
            1 | 2 => Some(self.rename_column(table)),
            3 | 4 => self.drop_column(table),
            5 | 6 => self.widen_column(table),
            7 => self.swap_columns(table),
            8 => self.retype_column(table),
            9 | 10 => self.allow_null(table),
            _ => None,
        };
        change.unwrap_or_else(|| self.add_column(table))
    }

    /// Adds a column, mostly with a default, and sometimes under the name of a dropped one.
    fn add_column(&mut self, table: &mut TableModel) -> String {
        let mut column = self.column();
        if let Some(dropped) = table.dropped_columns.pop() {
            let kind = [dropped.kind, column.kind][self.index(2)];
            column = ColumnModel::new(dropped.name, kind);
        }
        let kind = column.kind;
        // MySQL accepts only an expression as the default of these types.
        let needs_expression =
            self.dialect == Dialect::Mysql && ["text", "blob", "json"].contains(&kind.sql);
        let default = match kind.values.first().filter(|_| self.roll(3) > 0) {
            Some(value) if needs_expression => format!(" DEFAULT ({value})"),
            Some(value) => format!(" DEFAULT {value}"),
            None => String::new(),
        };
        column.is_required =
            !default.is_empty() && !kind.sql.ends_with("NULL") && self.roll(3) == 0;
        let required = if column.is_required { " NOT NULL" } else { "" };
        let is_inserted = self.dialect == Dialect::Mysql && self.roll(3) == 0;
        let place = if is_inserted { " AFTER n" } else { "" };
        add(table, column, &format!("{required}{default}{place}"))
    }

    /// Adds a column whose value in existing rows cannot be known from its definition.
    fn add_volatile_column(&mut self, table: &mut TableModel) -> String {
        let (kind, default) = match self.dialect {
            Dialect::Postgres => ("double precision", " DEFAULT random()"),
            Dialect::Mysql => ("datetime(6)", " DEFAULT CURRENT_TIMESTAMP(6)"),
        };
        let (name, kind) = (self.column_name(), find_type(self.dialect, kind));
        add(table, ColumnModel::new(name, kind), default)
    }

    fn rename_column(&mut self, table: &mut TableModel) -> String {
        // MySQL cannot rename a column by which a table is partitioned.
        let is_key = self.roll(5) == 0 && table.key_kind != KeyKind::Partitioned;
        let columns = if is_key {
            &mut table.key
        } else {
            &mut table.columns
        };
        let index = self.index(columns.len());
        let dropped = table.dropped_columns.pop();
        let to = dropped.map_or_else(|| self.column_name(), |dropped| dropped.name);
        let from = std::mem::replace(&mut columns[index].name, to.clone());
        let [from, to] = [from, to].map(|name| self.dialect.quote(&name));
        format!("ALTER TABLE {} RENAME COLUMN {from} TO {to}", table.name)
    }

    fn drop_column(&mut self, table: &mut TableModel) -> Option<String> {
        if table.columns.len() < 2 {
            return None;
        }
        let index = self.index(table.columns.len());
        let column = table.columns.remove(index);
        let name = self.dialect.quote(&column.name);
        table.dropped_columns.push(column);
        Some(format!("ALTER TABLE {} DROP COLUMN {name}", table.name))
    }

    fn widen_column(&mut self, table: &mut TableModel) -> Option<String> {
        let (first, columns) = (self.index(table.columns.len()), table.columns.iter_mut());
        let column = columns
            .skip(first)
            .find(|column| column.kind.wider.is_some())?;
        column.kind = find_type(self.dialect, column.kind.wider?);
        let (name, kind) = (self.dialect.quote(&column.name), column.kind.sql);
        Some(match self.dialect {
            Dialect::Postgres => {
                format!("ALTER TABLE {} ALTER COLUMN {name} TYPE {kind}", table.name)
            }
            Dialect::Mysql => format!("ALTER TABLE {} MODIFY {name} {kind}", table.name),
        })
    }

    /// Lets two columns trade their names.
    fn swap_columns(&mut self, table: &mut TableModel) -> Option<String> {
        let index = self.index(table.columns.len());
        let [one, other] = table.columns.get_disjoint_mut([0, index]).ok()?;
        std::mem::swap(&mut one.name, &mut other.name);
        let [one, other] = [one, other].map(|column| self.dialect.quote(&column.name));
        let rename = format!("ALTER TABLE {} RENAME COLUMN", table.name);
        Some(match self.dialect {
            Dialect::Postgres => format!(
                "{rename} {one} TO spare; {rename} {other} TO {one}; {rename} spare TO {other}"
            ),
            Dialect::Mysql => format!("{rename} {one} TO {other}, RENAME COLUMN {other} TO {one}"),
        })
    }

    /// Gives a column another type or the same one, and rewrites its values without row changes
    /// where the database can.
    fn retype_column(&mut self, table: &mut TableModel) -> Option<String> {
        let index = self.index(table.columns.len());
        let (column, drawn) = (&mut table.columns[index], self.column().kind);
        let old = column.kind;
        old.values.first().and(drawn.values.first())?;
        column.is_required = false;
        let (name, alter) = (
            self.dialect.quote(&column.name),
            format!("ALTER TABLE {}", table.name),
        );
        if self.dialect == Dialect::Postgres {
            column.kind = *self.pick(&[drawn, drawn, old]);
            let (kind, value) = (column.kind.sql, column.kind.values[0]);
            return Some(format!(
                "{alter} ALTER COLUMN {name} DROP DEFAULT, ALTER COLUMN {name} DROP NOT NULL, \
                 ALTER COLUMN {name} TYPE {kind} USING {value}::{kind}"
            ));
        }
        if old.class == ValueClass::Number {
            // Values that do not fit are clamped.
            let kind = *self.pick(&["tinyint", "int unsigned", "decimal(12,2)", "double"]);
            column.kind = find_type(self.dialect, kind);
            return Some(format!("{alter} MODIFY {name} {kind}"));
        }
        column.kind = drawn;
        Some(format!(
            "{alter} MODIFY {name} {}; UPDATE {} SET {name} = NULL; {alter} MODIFY {name} {}",
            old.sql, table.name, drawn.sql
        ))
    }

    fn allow_null(&self, table: &mut TableModel) -> Option<String> {
        let column = table.columns.iter_mut().find(|column| column.is_required)?;
        column.is_required = false;
        let (table, name) = (&table.name, self.dialect.quote(&column.name));
        Some(match self.dialect {
            Dialect::Postgres => format!("ALTER TABLE {table} ALTER COLUMN {name} DROP NOT NULL"),
            Dialect::Mysql => format!(
                "ALTER TABLE {table} MODIFY {name} {} FIRST",
                column.kind.sql
            ),
        })
    }
}

fn add(table: &mut TableModel, column: ColumnModel, clauses: &str) -> String {
    let (name, kind) = (table.dialect.quote(&column.name), column.kind.sql);
    table.columns.push(column);
    format!(
        "ALTER TABLE {} ADD COLUMN {name} {kind}{clauses}",
        table.name
    )
}
