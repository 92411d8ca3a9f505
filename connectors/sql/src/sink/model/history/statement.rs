//! The statements that apply changes to a history table. A step has at most one change per entity.

use super::{HistoryColumns, HistorySqlDialect};
use crate::sink::model::{step::SqlWriteStep, table::ColumnWritability};

/// Builds the statements of one step.
pub(super) struct HistoryStatements<'s, 'a, D> {
    step: &'s SqlWriteStep<'a>,
    dialect: &'s D,
    versions: &'s HistoryColumns,
    /// The quoted names of the validity columns.
    from: String,
    to: String,
    /// The expression for the time of the change.
    time: String,
    /// Whether changes apply to the version that was valid at their time, not to the current one.
    is_by_time: bool,
}

impl<'s, 'a, D: HistorySqlDialect> HistoryStatements<'s, 'a, D> {
    /// Returns `None` if the step's table keeps no history.
    pub(super) fn new(step: &'s SqlWriteStep<'a>, dialect: &'s D) -> Option<Self> {
        let versions = step.table.versions.as_ref()?;
        Some(Self {
            step,
            dialect,
            versions,
            from: dialect.name(&step.table.columns[versions.from].spec.name),
            to: dialect.name(&step.table.columns[versions.to].spec.name),
            time: dialect.value(versions.from),
            is_by_time: step.columns.contains(&versions.to),
        })
    }

    pub(super) fn close_version(&self) -> Vec<String> {
        // A version that starts at the same instant was never valid, so it is deleted.
        vec![
            self.end_affected(""),
            self.dialect
                .delete(&self.step.table.sql, &self.is_affected()),
        ]
    }

    pub(super) fn add_version(&self) -> Vec<String> {
        let table = self.step.table;
        let mut statements = Vec::new();
        if let Some(differs) = self.and_differs() {
            if self.is_by_time {
                statements.push(self.insert_into_closed_version(&differs));
            }
            statements.push(self.end_affected(&differs));
        }

        let assignments: Vec<_> = self
            .value_columns()
            .filter(|index| table.columns[*index].writability == ColumnWritability::Always)
            .map(|index| (self.column(index), self.dialect.value(index)))
            .collect();
        if !assignments.is_empty() {
            statements.push(
                self.dialect
                    .update(&table.sql, &assignments, &self.is_affected()),
            );
        }

        if self.is_by_time {
            statements.push(self.insert_before_next_version());
        }
        statements.push(self.insert_current());
        statements
    }

    /// Ends the affected version at the time of the change.
    fn end_affected(&self, and_condition: &str) -> String {
        let Self { from, to, time, .. } = self;
        let condition = format!(
            "{} AND t.{from} < {time}{and_condition}",
            self.is_affected()
        );
        self.dialect.update(
            &self.step.table.sql,
            &[(to.clone(), time.clone())],
            &condition,
        )
    }

    /// Gives a late change the rest of the closed version that it falls into.
    fn insert_into_closed_version(&self, and_differs: &str) -> String {
        let Self { from, to, time, .. } = self;
        let contains = self.same_entity(
            "t",
            &format!("t.{from} < {time} AND t.{to} > {time}{and_differs}"),
        );
        self.insert(
            Some(format!("t.{to}")),
            &format!("JOIN {} t ON {contains}", self.step.table.sql),
        )
    }

    /// Inserts a late change at a time without a version. It is valid until the next version, `n`.
    fn insert_before_next_version(&self) -> String {
        let Self { from, time, .. } = self;
        let table = &self.step.table.sql;
        let joins = format!(
            "JOIN {table} n ON {} LEFT JOIN {table} t ON {} AND t.{from} < n.{from} WHERE t.{from} IS NULL",
            self.same_entity("n", &format!("n.{from} > {time}")),
            self.has_not_ended("t"),
        );
        self.insert(Some(format!("n.{from}")), &joins)
    }

    /// Inserts the current version, if all others have ended.
    fn insert_current(&self) -> String {
        let Self { to, time, .. } = self;
        let table = &self.step.table.sql;
        let joins = format!(
            "LEFT JOIN {table} t ON {} LEFT JOIN {table} h ON {} WHERE h.{} IS NULL",
            self.same_entity("t", &format!("t.{to} = {time}")),
            self.has_not_ended("h"),
            self.column(self.step.table.key[0]),
        );
        self.insert(None, &joins)
    }

    /// Inserts versions, with the columns that a change lacks taken from the joined row `t`.
    fn insert(&self, valid_to: Option<String>, joins: &str) -> String {
        let own = self
            .step
            .columns
            .iter()
            .filter(|index| **index != self.versions.to)
            .map(|index| (self.column(*index), self.dialect.value(*index)));
        let inherited = self
            .step
            .inherited
            .iter()
            .map(|index| (self.column(*index), format!("t.{}", self.column(*index))));
        let (names, values): (Vec<_>, Vec<_>) = own
            .chain(inherited)
            .chain(valid_to.map(|value| (self.to.clone(), value)))
            .unzip();

        format!(
            "INSERT INTO {} ({}){} SELECT {} FROM {} {joins}",
            self.step.table.sql,
            names.join(", "),
            self.dialect.before_values(),
            values.join(", "),
            self.dialect.rows(),
        )
    }

    /// Returns the condition under which the change applies to the version `t`.
    fn is_affected(&self) -> String {
        let has_not_ended = self.has_not_ended("t");
        if self.is_by_time {
            format!("{has_not_ended} AND t.{} <= {}", self.from, self.time)
        } else {
            has_not_ended
        }
    }

    fn has_not_ended(&self, alias: &str) -> String {
        let Self { to, time, .. } = self;
        let condition = if self.is_by_time {
            format!("({alias}.{to} IS NULL OR {alias}.{to} > {time})")
        } else {
            format!("{alias}.{to} IS NULL")
        };
        self.same_entity(alias, &condition)
    }

    /// Restricts a condition to the versions of the entity that is being written.
    fn same_entity(&self, alias: &str, condition: &str) -> String {
        let terms: Vec<_> = self
            .step
            .columns
            .iter()
            .filter(|index| self.step.table.key.contains(index))
            .map(|index| {
                format!(
                    "{alias}.{} = {}",
                    self.column(*index),
                    self.dialect.value(*index)
                )
            })
            .chain([condition.to_owned()])
            .collect();
        terms.join(" AND ")
    }

    /// Returns the additional condition that a tracked column of `t` changes, if any can.
    fn and_differs(&self) -> Option<String> {
        let differences: Vec<_> = self
            .value_columns()
            .filter(|index| self.versions.tracked[*index])
            .map(|index| {
                let stored = format!("t.{}", self.column(index));
                self.dialect.differs(
                    &self.step.table.columns[index],
                    &stored,
                    &self.dialect.value(index),
                )
            })
            .collect();
        (!differences.is_empty()).then(|| format!(" AND ({})", differences.join(" OR ")))
    }

    fn value_columns(&self) -> impl Iterator<Item = usize> {
        let validity = [self.versions.from, self.versions.to];
        self.step
            .columns
            .iter()
            .copied()
            .filter(move |index| !self.step.table.key.contains(index) && !validity.contains(index))
    }

    fn column(&self, index: usize) -> String {
        self.dialect.name(&self.step.table.columns[index].spec.name)
    }
}
