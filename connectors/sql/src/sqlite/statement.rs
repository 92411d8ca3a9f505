//! Builds the statements and bound values for a write step.

use hermod_connectors_kit::value::ExactValue;

use crate::sink::{
    history::{self, HistorySqlDialect},
    step::{SqlStatementKind, SqlWriteStep},
    table::SqlTableColumn,
    value::SqlRowCell,
};

/// Maximum number of bound values per statement.
///
/// Source: SQLite, "Implementation Limits", `SQLITE_MAX_VARIABLE_NUMBER`.
const VALUES_MAX: usize = 32_766;

/// A statement and its bound values.
pub(crate) struct SqliteBoundStatement {
    pub(crate) sql: String,
    pub(crate) values: Vec<SqliteBindValue>,
}

/// A value in one of SQLite's storage classes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum SqliteBindValue {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

/// Quotes an identifier.
pub(crate) fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Returns the statements for a step, each with as many rows as fit.
pub(crate) fn build_statements(
    step: &SqlWriteStep<'_>,
) -> Result<Vec<SqliteBoundStatement>, String> {
    let table = &step.table.sql;
    let names = join_columns(step, ", ", |_| true, str::to_owned);
    let keys = join_columns(step, ", ", is_key, str::to_owned);
    let chunk = |head: &str, tail: &str| Ok(chunked_statements(step, head, tail));
    match step.action {
        SqlStatementKind::Truncate { .. } => Ok(vec![SqliteBoundStatement {
            sql: format!("DELETE FROM {table}"),
            values: Vec::new(),
        }]),
        _ if step.rows.is_empty() => Ok(Vec::new()),
        SqlStatementKind::AddVersion | SqlStatementKind::CloseVersion => {
            Ok(history_statements(step))
        }
        SqlStatementKind::Delete => chunk(
            &format!("DELETE FROM {table} WHERE ({keys}) IN (VALUES "),
            ")",
        ),
        SqlStatementKind::DeleteMatching {
            soft_delete_column,
            marks,
        } => delete_matching(step, soft_delete_column, marks),
        SqlStatementKind::Move => Err("SQLite does not run a source's cascades".to_owned()),
        SqlStatementKind::Fill => chunk(
            &format!("UPDATE {table} SET ({names}) = "),
            &step.fill_filter(quote_identifier),
        ),
        SqlStatementKind::Insert => chunk(&format!("INSERT INTO {table} ({names}) VALUES "), ""),
        SqlStatementKind::Upsert => {
            let set = join_columns(step, ", ", is_non_key, |name| {
                format!("{name} = excluded.{name}")
            });
            let action = match &*set {
                "" => "DO NOTHING".to_owned(),
                set => format!("DO UPDATE SET {set}"),
            };
            let head = format!("INSERT INTO {table} ({names}) VALUES ");
            chunk(&head, &format!(" ON CONFLICT ({keys}) {action}"))
        }
        // `ON CONFLICT` requires a value for every NOT NULL column, even when it only updates.
        SqlStatementKind::Patch | SqlStatementKind::Update => Ok(per_row_statements(step, &names)),
    }
}

/// Returns a name of SQLite's row ID that none of a table's columns hides.
pub(crate) fn rowid_name(columns: &[&str]) -> Option<&'static str> {
    let is_free = |name: &&str| !columns.iter().any(|other| other.eq_ignore_ascii_case(name));
    ["_rowid_", "rowid", "oid"].into_iter().find(is_free)
}

/// Returns a statement for each row, which deletes or marks one row with the same values.
fn delete_matching(
    step: &SqlWriteStep<'_>,
    soft_delete_column: Option<usize>,
    marks: bool,
) -> Result<Vec<SqliteBoundStatement>, String> {
    let (table, columns) = (&step.table.sql, &step.table.columns);
    let flag = soft_delete_column.map(|index| quote_identifier(&columns[index].spec.name));
    let action = match flag.as_ref().filter(|_| marks) {
        Some(flag) => format!("UPDATE {table} SET {flag} = 1"),
        None => format!("DELETE FROM {table}"),
    };
    let rowid = rowid_name(&step.table.column_names()).ok_or_else(|| {
        format!(
            "table {table} has no key, and its columns `rowid`, `_rowid_` and `oid` hide SQLite's row \
             ID, so a single row cannot be changed. Give the table a key, or rename one of them"
        )
    })?;
    let mut statements = Vec::with_capacity(step.rows.len());
    for row in &step.rows {
        let (mut conditions, mut values) = (Vec::new(), Vec::new());
        for index in &step.columns {
            let name = quote_identifier(&columns[*index].spec.name);
            conditions.push(format!("{name} IS ? COLLATE BINARY"));
            values.push(bind_value(&row[*index]));
        }
        conditions.extend(flag.as_ref().map(|flag| format!("{flag} IS NOT TRUE")));
        let sql = format!(
            "{action} WHERE {rowid} = (SELECT {rowid} FROM {table} WHERE {} LIMIT 1)",
            conditions.join(" AND ")
        );
        statements.push(SqliteBoundStatement { sql, values });
    }
    Ok(statements)
}

/// History statements that read the incoming rows from a `VALUES` subquery.
struct SqliteHistoryDialect(String);

impl HistorySqlDialect for SqliteHistoryDialect {
    fn name(&self, name: &str) -> String {
        quote_identifier(name)
    }

    fn value(&self, index: usize) -> String {
        format!("s.c{index}")
    }

    fn rows(&self) -> &str {
        &self.0
    }

    fn update(&self, table: &str, set: &[(String, String)], condition: &str) -> String {
        let set = set.iter().map(|(name, value)| format!("{name} = {value}"));
        let set = set.collect::<Vec<_>>().join(", ");
        format!(
            "UPDATE {table} AS t SET {set} FROM {} WHERE {condition}",
            self.0
        )
    }

    fn delete(&self, table: &str, condition: &str) -> String {
        format!(
            "DELETE FROM {table} AS t WHERE EXISTS (SELECT 1 FROM {} WHERE {condition})",
            self.0
        )
    }

    fn differs(&self, _: &SqlTableColumn, left: &str, right: &str) -> String {
        format!("{left} IS NOT {right}")
    }
}

fn history_statements(step: &SqlWriteStep<'_>) -> Vec<SqliteBoundStatement> {
    let names = step.columns.iter().enumerate();
    let names = names.map(|(position, index)| format!("column{} AS c{index}", position + 1));
    let names = names.collect::<Vec<_>>().join(", ");
    let mut bound_statements = Vec::new();
    for chunk in chunked_statements(step, &format!("(SELECT {names} FROM (VALUES "), ")) AS s") {
        let statements =
            history::statements(step, &SqliteHistoryDialect(chunk.sql)).unwrap_or_default();
        bound_statements.extend(statements.into_iter().map(|sql| SqliteBoundStatement {
            sql,
            values: chunk.values.clone(),
        }));
    }
    bound_statements
}

fn per_row_statements(step: &SqlWriteStep<'_>, names: &str) -> Vec<SqliteBoundStatement> {
    let table = &step.table.sql;
    // Number the parameters by column, so that both statements can share the same values.
    let placeholder = |name: &str| {
        let columns = step
            .columns
            .iter()
            .map(|column_index| &step.table.columns[*column_index]);
        let index = columns
            .into_iter()
            .position(|column| quote_identifier(&column.spec.name) == name);
        format!("?{}", index.unwrap_or_default() + 1)
    };
    let key_condition = join_columns(step, " AND ", is_key, |name| {
        format!("{name} = {}", placeholder(name))
    });
    let set = join_columns(step, ", ", is_non_key, |name| {
        format!("{name} = {}", placeholder(name))
    });
    let values = join_columns(step, ", ", |_| true, placeholder);
    let mut statements = Vec::new();
    for row in &step.rows {
        let bound = step
            .columns
            .iter()
            .map(|column_index| bind_value(&row[*column_index]));
        let bound = bound.collect::<Vec<_>>();
        if !set.is_empty() {
            statements.push(SqliteBoundStatement {
                sql: format!("UPDATE {table} SET {set} WHERE {key_condition}"),
                values: bound.clone(),
            });
        }
        if step.action == SqlStatementKind::Patch {
            let missing = format!("NOT EXISTS (SELECT 1 FROM {table} WHERE {key_condition})");
            statements.push(SqliteBoundStatement {
                sql: format!("INSERT INTO {table} ({names}) SELECT {values} WHERE {missing}"),
                values: bound,
            });
        }
    }
    statements
}

fn chunked_statements(
    step: &SqlWriteStep<'_>,
    head: &str,
    tail: &str,
) -> Vec<SqliteBoundStatement> {
    let width = step.columns.len().max(1);
    let placeholders = format!("({})", vec!["?"; width].join(","));
    let chunks = step.rows.chunks((VALUES_MAX / width).max(1));
    let statement = |rows: &[std::borrow::Cow<'_, [SqlRowCell<'_>]>]| {
        let mut values = Vec::with_capacity(rows.len() * width);
        for row in rows {
            for index in &step.columns {
                values.push(bind_value(&row[*index]));
            }
        }
        let rows = vec![&*placeholders; rows.len()].join(",");
        SqliteBoundStatement {
            sql: format!("{head}{rows}{tail}"),
            values,
        }
    };
    chunks.map(statement).collect()
}

fn bind_value(cell: &SqlRowCell<'_>) -> SqliteBindValue {
    match cell.value() {
        None => SqliteBindValue::Null,
        Some(ExactValue::Fixed { unscaled, .. }) => SqliteBindValue::Integer(*unscaled as i64),
        Some(ExactValue::Double(number)) => SqliteBindValue::Real(*number),
        Some(ExactValue::Bytes(bytes)) => SqliteBindValue::Blob(bytes.to_vec()),
        Some(value) => SqliteBindValue::Text(value.text().into_owned()),
    }
}

fn join_columns(
    step: &SqlWriteStep<'_>,
    separator: &str,
    include: impl Fn(&SqlTableColumn) -> bool,
    render: impl Fn(&str) -> String,
) -> String {
    let columns = step.columns.iter().map(|index| &step.table.columns[*index]);
    let items = columns.filter(|column| include(column));
    let items = items.map(|column| render(&quote_identifier(&column.spec.name)));
    items.collect::<Vec<_>>().join(separator)
}

fn is_key(column: &SqlTableColumn) -> bool {
    column.spec.key
}

fn is_non_key(column: &SqlTableColumn) -> bool {
    !column.spec.key
}
