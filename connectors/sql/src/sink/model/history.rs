//! History tables, which keep every version of a row. A change closes the current version and
//! inserts a new one.
//!
//! Source: Kimball, Ross, The Data Warehouse Toolkit, "slowly changing dimensions", type 2.

mod statement;

use hermod_connectors_kit::value::{Domain, ExactValue};
use hermod_sdk::{
    CaptureMethod, ColumnKind, ConfigProblems, ConnectorError, ErrorKind, Message, MessageMetadata,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    config::SqlDelete,
    step::{SqlStatementKind, SqlWriteStep},
    table::{SqlTableColumn, SqlTargetTable},
    value::SqlRowCell,
};
use statement::HistoryStatements;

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
        let message = "cannot be `mark` when `history` is set, which already records when a row was deleted. Remove it";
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

/// Returns a change's cell in the `to` column: NULL if the change is placed by its event time, and
/// absent if it applies to the current version.
///
/// A CDC source delivers a row's changes in commit order, which its timestamps can contradict: a
/// snapshot has Hermod's clock, and MySQL logs the second in which a statement began. Placing those
/// by time would leave a stale version current (I12). They are the typed rows that were not decoded
/// from a Debezium event, and whose types the sink has not inferred. Only the replay of a dead letter
/// leaves that order.
pub(crate) fn valid_to_cell(message: &Message, is_inferred: bool) -> SqlRowCell<'static> {
    let is_captured = !is_inferred
        && message
            .origin()
            .is_some_and(|it| it.capture != CaptureMethod::Relayed);
    let is_overtaken = message.metadata.get(MessageMetadata::OVERTAKEN).is_some();
    if (is_captured && !is_overtaken) || message.event_time_ms.is_none() {
        SqlRowCell::Absent
    } else {
        SqlRowCell::Null
    }
}

/// Returns the start of a version's validity. As text it has a fixed width, so that it sorts.
pub(crate) fn valid_from_cell(time_ms: i64, domain: &Domain) -> SqlRowCell<'static> {
    let millis = i128::from(time_ms);
    if matches!(domain, Domain::Timestamp(_)) {
        return SqlRowCell::Value(ExactValue::Timestamp(millis * 1_000_000));
    }

    let second = hermod_sdk::temporal::format_date_time(millis.div_euclid(1000) * 1_000_000_000);
    SqlRowCell::Value(ExactValue::Text(
        format!("{second}.{:03}Z", millis.rem_euclid(1000)).into(),
    ))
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

/// Returns the statements for a step that writes history, or `None` for any other step.
pub fn statements(
    step: &SqlWriteStep<'_>,
    dialect: &impl HistorySqlDialect,
) -> Option<Vec<String>> {
    let builder = HistoryStatements::new(step, dialect)?;
    match step.action {
        SqlStatementKind::AddVersion => Some(builder.add_version()),
        SqlStatementKind::CloseVersion => Some(builder.close_version()),
        _ => None,
    }
}
