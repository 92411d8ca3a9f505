//! History tables, which keep every version of a row. A change closes the current version and
//! inserts a new one.
//!
//! Source: Kimball, Ross, The Data Warehouse Toolkit, "slowly changing dimensions", type 2.

use hermod_sdk::{ColumnKind, ConfigProblems, ConnectorError, ErrorKind, Message};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    coalesce::{SqlStatementKind, SqlWriteStep},
    config::SqlDelete,
    table::{ColumnWritability, SqlTableColumn, SqlTargetTable},
};

/// Settings for keeping row history (slowly changing dimensions, type 2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct SqlHistory {
    /// The column that holds the time from which a version is valid.
    #[schemars(length(min = 1))]
    pub from: String,
    /// The column that holds the time until which a version is valid. It is NULL for the current
    /// version.
    #[schemars(length(min = 1))]
    pub to: String,
    /// The columns to track. A change to one of them creates a new version, while changes to other
    /// columns update the current version in place. By default, all columns are tracked.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub of: Vec<String>,
    /// The columns that identify an entity across its versions. Defaults to the table's primary key
    /// without the `from` column.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub by: Vec<String>,
}

impl Default for SqlHistory {
    fn default() -> Self {
        Self {
            from: "valid_from".to_owned(),
            to: "valid_to".to_owned(),
            of: Vec::new(),
            by: Vec::new(),
        }
    }
}

impl SqlHistory {
    /// Returns the two validity columns. The first is part of the primary key.
    #[doc(hidden)]
    pub fn columns(&self) -> [hermod_sdk::Column; 2] {
        let column = |name: &str| {
            let mut column = hermod_sdk::Column::new(name.to_owned(), ColumnKind::Instant);
            column.size = Some(6);
            column
        };
        let (mut from, to) = (column(&self.from), column(&self.to));
        (from.key, from.nullable) = (true, false);
        [from, to]
    }

    /// Adapts a table for history, replacing its key with the columns that identify an entity.
    ///
    /// # Errors
    /// Fails if the table cannot hold multiple versions of a row.
    pub(crate) fn adapt_table(
        &self,
        mut table: SqlTargetTable,
    ) -> Result<SqlTargetTable, ConnectorError> {
        let config_error = |message: String, hint: String| {
            Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint))
        };
        // Missing validity columns are added before the first write, provided that the table can
        // hold multiple versions at all.
        let (from, to) = (table.column_index(&self.from), table.column_index(&self.to));
        let name = &table.name;
        let mut key = Vec::new();
        for column in &self.by {
            let Some(index) = table.column_index(column) else {
                if from.is_none() || to.is_none() {
                    // This column may be added along with them.
                    return Ok(table);
                }
                let message =
                    format!("table `{name}` has no column `{column}`, which is listed in `by`");
                return config_error(
                    message,
                    "set `by` to the columns that identify an entity".to_owned(),
                );
            };
            key.push(index);
        }
        if key.is_empty() {
            key.extend(
                table
                    .key
                    .iter()
                    .copied()
                    .filter(|index| Some(*index) != from),
            );
            if key.is_empty() {
                let message = format!("table `{name}` has no key that identifies an entity");
                return config_error(message, "list the identifying columns in `by`".to_owned());
            }
        }
        key.sort_unstable();
        if table.key.iter().all(|index| key.contains(index)) && !table.key.is_empty() {
            let message =
                format!("the primary key of table `{name}` allows only one row per entity");
            let hint = format!(
                "add `{}` to the primary key, or use a different `table`",
                self.from
            );
            return config_error(message, hint);
        }
        let (Some(from), Some(to)) = (from, to) else {
            return Ok(table);
        };
        for (index, column) in table.columns.iter_mut().enumerate() {
            column.spec.key = key.contains(&index);
        }
        let is_tracked = |column: &SqlTableColumn| {
            let mut tracked = self.of.iter();
            self.of.is_empty() || tracked.any(|name| name.eq_ignore_ascii_case(&column.spec.name))
        };
        table.versions = Some(HistoryColumns {
            from,
            to,
            tracked: table.columns.iter().map(is_tracked).collect(),
        });
        table.key = key;
        Ok(table)
    }
}

/// Validates the history settings.
pub fn check_history(
    history: Option<&SqlHistory>,
    on_delete: SqlDelete,
    problems: &mut ConfigProblems,
) {
    let Some(history) = history else { return };
    if history.from.eq_ignore_ascii_case(&history.to) {
        problems.add("/history/to", "must be a different column than `from`");
    }
    if on_delete == SqlDelete::Mark {
        let message = "cannot be `mark` when `history` is set, which already records when a row was deleted; remove it";
        problems.add("/on_delete", message);
    }
}

/// Indexes of a history table's validity columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryColumns {
    /// Index of the column with the start of a version's validity.
    pub from: usize,
    /// Index of the column with the end of a version's validity.
    pub to: usize,
    /// For each column, whether a change to it creates a new version.
    tracked: Vec<bool>,
}

/// Returns the time of a message's change, in milliseconds since the Unix epoch.
pub(crate) fn change_time_ms(message: &Message) -> i64 {
    message.event_time_ms.unwrap_or(message.ingest_time_ms)
}

/// Database-specific SQL for history statements. The incoming rows have the alias `s`, and the
/// target table has the alias `t`.
pub trait HistorySqlDialect {
    /// Quotes an identifier.
    fn name(&self, name: &str) -> String;

    /// Returns the expression for a column of `s`.
    fn value(&self, at: usize) -> String;

    /// Returns the incoming rows as a table expression with the alias `s`.
    fn rows(&self) -> &str;

    /// Returns a statement that updates the rows of a table that match a row of `s`.
    fn update(&self, table: &str, set: &[(String, String)], meet: &str) -> String;

    /// Returns a statement that deletes the matching rows.
    fn delete(&self, table: &str, meet: &str) -> String;

    /// Returns a condition that is true if two values of a column differ, treating NULL as a value.
    fn differs(&self, column: &SqlTableColumn, one: &str, other: &str) -> String;

    /// Returns the clause that goes between an insert's column list and its values.
    fn before_values(&self) -> &'static str {
        ""
    }
}

/// Returns the conditions under which the row `alias` has the key of the row being written.
fn key_conditions(
    step: &SqlWriteStep<'_>,
    dialect: &impl HistorySqlDialect,
    alias: &str,
) -> Vec<String> {
    let table = step.table;
    let equal = |index: &usize| {
        let column = dialect.name(&table.columns[*index].spec.name);
        format!("{alias}.{column} = {}", dialect.value(*index))
    };
    let key = step
        .columns
        .iter()
        .filter(|index| table.key.contains(index));
    key.map(equal).collect()
}

/// Returns the condition under which the row `alias` is the current version of the row being
/// written.
fn current_version_condition(
    step: &SqlWriteStep<'_>,
    dialect: &impl HistorySqlDialect,
    alias: &str,
    valid_to: &str,
) -> String {
    let mut terms = key_conditions(step, dialect, alias);
    terms.push(format!("{alias}.{valid_to} IS NULL"));
    terms.join(" AND ")
}

/// Returns the statements for a step that writes history, or `None` for any other step.
pub fn statements(
    step: &SqlWriteStep<'_>,
    dialect: &impl HistorySqlDialect,
) -> Option<Vec<String>> {
    let table = step.table;
    let versions = table.versions.as_ref()?;
    let column = |index: usize| dialect.name(&table.columns[index].spec.name);
    let (from, to) = (column(versions.from), column(versions.to));
    let valid_from = dialect.value(versions.from);
    let is_current = |alias: &str| current_version_condition(step, dialect, alias, &to);
    let close_version = |differs: &str| {
        let condition = format!("{} AND t.{from} < {valid_from}{differs}", is_current("t"));
        dialect.update(&table.sql, &[(to.clone(), valid_from.clone())], &condition)
    };
    if step.action == SqlStatementKind::CloseVersion {
        // A version that starts at the same instant was never valid, so it is deleted.
        return Some(vec![
            close_version(""),
            dialect.delete(&table.sql, &is_current("t")),
        ]);
    }
    if step.action != SqlStatementKind::AddVersion {
        return None;
    }
    let is_value = |index: &usize| !table.key.contains(index) && *index != versions.from;
    let values: Vec<usize> = step.columns.iter().copied().filter(is_value).collect();
    let differences = values
        .iter()
        .filter(|index| versions.tracked[**index])
        .map(|index| {
            let current = format!("t.{}", column(*index));
            dialect.differs(&table.columns[*index], &current, &dialect.value(*index))
        });
    let differences: Vec<_> = differences.collect();
    let mut statements = Vec::new();
    if !differences.is_empty() {
        let differs = format!(" AND ({})", differences.join(" OR "));
        statements.push(close_version(&differs));
    }
    let assignments = values
        .iter()
        .filter(|index| table.columns[**index].writability == ColumnWritability::Always);
    let assignments: Vec<_> = assignments
        .map(|index| (column(*index), dialect.value(*index)))
        .collect();
    if !assignments.is_empty() {
        statements.push(dialect.update(&table.sql, &assignments, &is_current("t")));
    }
    let inherited = step.inherited.iter();
    let names = step.columns.iter().chain(inherited.clone());
    let names: Vec<_> = names.map(|index| column(*index)).collect();
    let selected = step.columns.iter().map(|index| dialect.value(*index));
    let selected = selected.chain(inherited.map(|index| format!("p.{}", column(*index))));
    let key = column(table.key[0]);
    let mut previous = key_conditions(step, dialect, "p");
    previous.push(format!("p.{to} = {valid_from}"));
    statements.push(format!(
        "INSERT INTO {} ({}){} SELECT {} FROM {} LEFT JOIN {0} p ON {} LEFT JOIN {0} h ON {} WHERE h.{key} IS NULL",
        table.sql,
        names.join(", "),
        dialect.before_values(),
        selected.collect::<Vec<_>>().join(", "),
        dialect.rows(),
        previous.join(" AND "),
        is_current("h"),
    ));
    Some(statements)
}
