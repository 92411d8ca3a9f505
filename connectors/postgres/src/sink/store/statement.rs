//! Set-based statements that apply a whole write step, with one array parameter per column.

pub(super) mod sparse;

use std::error::Error;

use bytes::BytesMut;
use hermod_connectors_kit::value::ExactValue;
use hermod_connectors_sql::sink::{
    history::{self, HistorySqlDialect},
    step::{SqlStatementKind, SqlWriteStep},
    table::{ColumnWritability, SqlTableColumn, SqlTargetTable},
    value::SqlRowCell,
};
use hermod_sdk::ColumnKind;
use tokio_postgres::types::{Format, IsNull, ToSql, Type, to_sql_checked};

use super::{encoding::column_array, keyless::delete_matching_sql, row_security::PolicyChecks};
use crate::name::quoted;

/// A statement with its parameters.
pub(crate) struct PgBoundStatement<'a> {
    pub(crate) sql: String,
    pub(crate) values: Vec<PgTextParam>,
    /// The table that rows are written to, and the index of each parameter's column.
    pub(crate) target: Option<(&'a SqlTargetTable, &'a [usize])>,
    /// The number of rows that the statement must affect.
    pub(crate) rows_min: u64,
    /// Whether it scans no table, so that its plan stays good while tables grow.
    pub(crate) has_stable_plan: bool,
}

impl PgBoundStatement<'_> {
    /// Creates a statement without parameters.
    pub(crate) fn plain(sql: String) -> Self {
        Self {
            sql,
            values: Vec::new(),
            target: None,
            rows_min: 0,
            has_stable_plan: true,
        }
    }
}

/// A parameter in text format.
#[derive(Debug)]
pub(crate) struct PgTextParam(String);

impl ToSql for PgTextParam {
    fn to_sql(
        &self,
        _type: &Type,
        out: &mut BytesMut,
    ) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        out.extend_from_slice(self.0.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_type: &Type) -> bool {
        true
    }

    fn encode_format(&self, _type: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

/// Returns the COPY directly into the target table.
pub(crate) fn copy_sql(step: &SqlWriteStep<'_>) -> String {
    let names = names(step, |_| true);
    format!("COPY {} ({names}) FROM STDIN", step.table.sql)
}

/// Returns an upsert of no rows, which the server can plan only if the key has a unique index.
pub(super) fn empty_upsert_sql(table: &SqlTargetTable) -> String {
    let key: Vec<_> = table
        .key
        .iter()
        .map(|index| quoted(&table.columns[*index].spec.name))
        .collect();
    format!(
        "INSERT INTO {0} ({1}) OVERRIDING SYSTEM VALUE SELECT {1} FROM {0} WHERE false \
         ON CONFLICT ({1}) DO NOTHING",
        table.sql,
        key.join(", ")
    )
}

/// Names a step's table in a statement on existing rows. A source captures the tables that inherit
/// from it separately.
pub(crate) fn own_rows(step: &SqlWriteStep<'_>) -> String {
    let only = if step.table.excludes_inheritors(step.as_replica) {
        "ONLY "
    } else {
        ""
    };
    format!("{only}{}", step.table.sql)
}

/// Returns what a step does in PostgreSQL. `ON CONFLICT` cannot use a deferrable key, and a replica
/// does not check one.
pub(crate) fn action(step: &SqlWriteStep<'_>) -> SqlStatementKind {
    let table = step.table;
    let must_look_up =
        table.has_deferrable_key && table.key.iter().all(|index| step.columns.contains(index));
    match step.action {
        SqlStatementKind::Upsert if must_look_up => SqlStatementKind::Patch,
        SqlStatementKind::Insert if must_look_up && step.as_replica => SqlStatementKind::Patch,
        action => action,
    }
}

/// Returns one TRUNCATE for several tables.
pub(crate) fn truncate_sql(steps: &[SqlWriteStep<'_>]) -> String {
    let tables: Vec<_> = steps.iter().map(own_rows).collect();
    let restarts = steps
        .iter()
        .any(|step| step.action == SqlStatementKind::Truncate { restart: true });
    let restart_clause = if restarts { " RESTART IDENTITY" } else { "" };
    format!("TRUNCATE {}{restart_clause}", tables.join(", "))
}

/// Returns the statements that keep copied sequences ahead of the values that a step writes.
pub(crate) fn advance_sequences(step: &SqlWriteStep<'_>) -> Vec<PgBoundStatement<'static>> {
    const ADVANCE: &str = "SELECT setval(s, $3::text::bigint) FROM (SELECT pg_get_serial_sequence($1, $2)::regclass AS s) q \
                           WHERE s IS NOT NULL AND COALESCE(pg_sequence_last_value(s), 0) < $3::text::bigint";
    let advance = |index: &usize| {
        let column =
            Some(&step.table.columns[*index]).filter(|column| column.has_copied_sequence)?;
        let values = step.rows.iter().filter_map(|row| match row[*index] {
            SqlRowCell::Value(ExactValue::Fixed { unscaled, scale: 0 }) => {
                i64::try_from(unscaled).ok()
            }
            _ => None,
        });
        let highest = values.max()?.to_string();
        let values = [
            step.table.sql.clone(),
            column.spec.name.to_string(),
            highest,
        ];
        Some(PgBoundStatement {
            sql: ADVANCE.to_owned(),
            values: values.map(PgTextParam).into(),
            target: None,
            rows_min: 0,
            has_stable_plan: true,
        })
    };
    step.columns.iter().filter_map(advance).collect()
}

/// Returns the statements for a step that has rows.
pub(crate) fn step_statements<'a>(step: &'a SqlWriteStep<'_>) -> Vec<PgBoundStatement<'a>> {
    let checks = PolicyChecks::of(step);
    let bind_check = |sql: Option<String>| {
        bind(step, sql.into_iter().collect())
            .into_iter()
            .map(|check| PgBoundStatement {
                rows_min: step.rows.len() as u64,
                ..check
            })
    };
    let statements = bind(step, step_sql(step, unnest_sql(step)));
    bind_check(checks.before)
        .chain(statements)
        .chain(bind_check(checks.after))
        .collect()
}

/// Returns the texts of a step's statements, with its rows joined to those of another relation.
pub(super) fn joined_sql(step: &SqlWriteStep<'_>, relation: &str) -> Vec<String> {
    step_sql(step, format!("{}, {relation}", unnest_sql(step)))
}

/// Returns the condition under which the table's row `t` has the key of the step's row `s`.
pub(super) fn join_condition(step: &SqlWriteStep<'_>) -> String {
    join_columns(step, " AND ", is_key, |index, name, _| {
        format!("t.{name} = {}", value(step, index))
    })
}

fn step_sql(step: &SqlWriteStep<'_>, from: String) -> Vec<String> {
    let table = own_rows(step);
    let join_condition = join_condition(step);
    let set = join_columns(step, ", ", is_updatable, |index, name, _| {
        format!(
            "{name} = {}",
            sparse::value_or(step, index, &format!("t.{name}"))
        )
    });
    let update = format!("UPDATE {table} t SET {set} FROM {from} WHERE {join_condition}");
    let insert = insert(step, &from);
    match action(step) {
        SqlStatementKind::Truncate { .. } => Vec::new(),
        SqlStatementKind::Delete => vec![format!(
            "DELETE FROM {table} t USING {from} WHERE {join_condition}"
        )],
        SqlStatementKind::DeleteMatching {
            soft_delete_column,
            marks,
        } => {
            vec![delete_matching_sql(step, &from, soft_delete_column, marks)]
        }
        SqlStatementKind::Fill => vec![fill_sql(step, &from)],
        SqlStatementKind::Move => vec![move_sql(step, &from)],
        SqlStatementKind::Insert => vec![insert],
        SqlStatementKind::Upsert => {
            let set = join_columns(step, ", ", is_updatable, |_, name, _| {
                format!("{name} = EXCLUDED.{name}")
            });
            let action = match &*set {
                "" => "DO NOTHING".to_owned(),
                set => format!("DO UPDATE SET {set}"),
            };
            // Only the configured key is a conflict target. A row that violates another unique
            // constraint is rejected.
            let keys = names(step, is_key);
            let upsert = format!("{insert} ON CONFLICT ({keys}) {action}");
            changed_identity_sql(step, &from, &join_condition)
                .into_iter()
                .chain([upsert])
                .collect()
        }
        // `ON CONFLICT` requires a value for every NOT NULL column, even when it only updates.
        SqlStatementKind::Patch => {
            let insert =
                format!("{insert} WHERE NOT EXISTS (SELECT FROM {table} t WHERE {join_condition})");
            let update = (!set.is_empty()).then_some(update);
            update.into_iter().chain([insert]).collect()
        }
        SqlStatementKind::AddVersion | SqlStatementKind::CloseVersion => {
            history::statements(step, &PgHistoryDialect { step, rows: from }).unwrap_or_default()
        }
        SqlStatementKind::Update if set.is_empty() => Vec::new(),
        SqlStatementKind::Update => vec![update],
    }
}

/// Returns the statement that deletes the rows whose `GENERATED ALWAYS` identity has changed outside
/// the key, because only an insert can set it.
fn changed_identity_sql(
    step: &SqlWriteStep<'_>,
    from: &str,
    join_condition: &str,
) -> Option<String> {
    let differs = join_columns(
        step,
        " OR ",
        |column| !column.spec.key && column.writability == ColumnWritability::Once,
        |index, name, _| format!("t.{name} <> {}", value(step, index)),
    );
    let table = own_rows(step);
    (step.as_replica && !differs.is_empty()).then(|| {
        format!("DELETE FROM {table} t USING {from} WHERE {join_condition} AND ({differs})")
    })
}

fn move_sql(step: &SqlWriteStep<'_>, from: &str) -> String {
    let set = join_columns(
        step,
        ", ",
        |_| true,
        |index, name, _| format!("{name} = {}", value(step, index)),
    );
    let old_key = join_columns(step, ", ", is_key, |index, _, _| value(step, index));
    let key = join_columns(step, ", ", is_key, |_, name, _| format!("t.{name}"));
    format!(
        "UPDATE {} t SET {set} FROM (SELECT * FROM {from} OFFSET 1) s \
         WHERE ({key}) = (SELECT {old_key} FROM {from} LIMIT 1)",
        own_rows(step)
    )
}

fn fill_sql(step: &SqlWriteStep<'_>, from: &str) -> String {
    let set = join_columns(
        step,
        ", ",
        |_| true,
        |index, name, _| format!("{name} = {}", value(step, index)),
    );
    let filter = step.fill_filter(|name| format!("t.{}", quoted(name)));
    format!("UPDATE {} t SET {set} FROM {from}{filter}", step.table.sql)
}

/// Binds a step's columns to each of its statements.
fn bind<'a>(step: &'a SqlWriteStep<'_>, sql: Vec<String>) -> Vec<PgBoundStatement<'a>> {
    let rows_min = match step.action {
        SqlStatementKind::DeleteMatching { .. } => step.rows.len() as u64,
        _ => 0,
    };
    let has_stable_plan = sql.len() == 1
        && matches!(
            action(step),
            SqlStatementKind::Insert | SqlStatementKind::Upsert
        );

    sql.into_iter()
        .map(|sql| {
            let values = step
                .columns
                .iter()
                .map(|index| PgTextParam(column_array(step, *index)));
            let mut values = values.collect::<Vec<_>>();
            if sparse::is_sparse(step) {
                values.push(sparse::presence_array(step));
            }
            let target = Some((step.table, &step.columns[..]));
            PgBoundStatement {
                sql,
                values,
                target,
                rows_min,
                has_stable_plan,
            }
        })
        .collect()
}

/// Builds history statements over rows that are passed as a derived table.
struct PgHistoryDialect<'s, 'a> {
    step: &'s SqlWriteStep<'a>,
    rows: String,
}

impl HistorySqlDialect for PgHistoryDialect<'_, '_> {
    fn name(&self, name: &str) -> String {
        quoted(name)
    }

    fn value(&self, index: usize) -> String {
        value(self.step, index)
    }

    fn rows(&self) -> &str {
        &self.rows
    }

    fn update(&self, table: &str, set: &[(String, String)], condition: &str) -> String {
        let set = set.iter().map(|(name, value)| format!("{name} = {value}"));
        let set = set.collect::<Vec<_>>().join(", ");
        format!(
            "UPDATE {table} t SET {set} FROM {} WHERE {condition}",
            self.rows
        )
    }

    fn delete(&self, table: &str, condition: &str) -> String {
        format!(
            "DELETE FROM {table} t USING {} WHERE {condition}",
            self.rows
        )
    }

    fn differs(&self, column: &SqlTableColumn, a: &str, b: &str) -> String {
        // Some types have no equality operator.
        let lacks_equality =
            column.is_nested || matches!(column.spec.kind, ColumnKind::Json | ColumnKind::Other);
        let cast = if lacks_equality { "::text" } else { "" };
        format!("{a}{cast} IS DISTINCT FROM {b}{cast}")
    }

    fn before_values(&self) -> &'static str {
        overriding(self.step)
    }
}

fn overriding(step: &SqlWriteStep<'_>) -> &'static str {
    // Values for identity columns override the generated ones.
    let mut columns = step.columns.iter();
    if columns.any(|index| step.table.columns[*index].writability == ColumnWritability::Once) {
        " OVERRIDING SYSTEM VALUE"
    } else {
        ""
    }
}

fn insert(step: &SqlWriteStep<'_>, from: &str) -> String {
    let overriding = overriding(step);
    let values = join_columns(
        step,
        ", ",
        |_| true,
        |index, _, column| match &column.default_sql {
            Some(default) => sparse::value_or(step, index, default),
            None => value(step, index),
        },
    );
    format!(
        "INSERT INTO {} ({}){overriding} SELECT {values} FROM {from}",
        step.table.sql,
        names(step, |_| true)
    )
}

/// Returns the `unnest` expression that exposes the parameters as a table.
pub(super) fn unnest_sql(step: &SqlWriteStep<'_>) -> String {
    let parameter = |(position, index): (usize, &usize)| {
        let column = &step.table.columns[*index];
        let type_name = if column.is_nested {
            "pg_catalog.text"
        } else {
            &column.type_name
        };
        format!("${}::{type_name}[]", position + 1)
    };
    let mut parameters: Vec<_> = step.columns.iter().enumerate().map(parameter).collect();
    let mut names: Vec<_> = step
        .columns
        .iter()
        .map(|index| format!("c{index}"))
        .collect();
    if sparse::is_sparse(step) {
        parameters.push(format!("${}::pg_catalog.varbit[]", parameters.len() + 1));
        names.push("present".to_owned());
    }
    format!(
        "unnest({}) AS s ({})",
        parameters.join(", "),
        names.join(", ")
    )
}

fn value(step: &SqlWriteStep<'_>, index: usize) -> String {
    let column = &step.table.columns[index];
    if column.is_nested {
        return format!("s.c{index}::{}", column.type_name);
    }
    format!("s.c{index}")
}

fn is_key(column: &SqlTableColumn) -> bool {
    column.spec.key
}

fn is_updatable(column: &SqlTableColumn) -> bool {
    !column.spec.key && column.writability == ColumnWritability::Always
}

fn names(step: &SqlWriteStep<'_>, include: impl Fn(&SqlTableColumn) -> bool) -> String {
    join_columns(step, ", ", include, |_, name, _| name.to_owned())
}

/// Joins one SQL fragment per selected column.
fn join_columns(
    step: &SqlWriteStep<'_>,
    separator: &str,
    include: impl Fn(&SqlTableColumn) -> bool,
    render: impl Fn(usize, &str, &SqlTableColumn) -> String,
) -> String {
    let columns = step
        .columns
        .iter()
        .map(|index| (*index, &step.table.columns[*index]));
    let columns = columns.filter(|(_, column)| include(column));
    let fragments =
        columns.map(|(index, column)| render(index, &quoted(&column.spec.name), column));
    fragments.collect::<Vec<_>>().join(separator)
}
