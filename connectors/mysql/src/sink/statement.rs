//! Builds the statements for a write step, split to fit the server's packet size limit.

use hermod_connectors_sql::sink::{
    history::{self, HistorySqlDialect},
    step::{SqlStatementKind, SqlWriteStep},
    table::{ColumnWritability, SqlTableColumn, SqlTargetTable},
    value::SqlRowCell,
};
use hermod_sdk::ColumnKind;

use super::value::literal;
use crate::client::quote_identifier;

/// Maximum size of a multi-row statement regardless of the server's limit, since the server holds
/// it in memory.
pub(super) const MAX_STATEMENT_BYTES: usize = 8 << 20;

/// Builds the sequence of statements for one step.
pub(crate) struct MysqlStatementBuilder<'s, 'a> {
    step: &'s SqlWriteStep<'a>,
    /// Maximum statement size that the server accepts, in bytes.
    max_packet: usize,
    /// Staging table for steps that need more than one statement.
    staging: &'s str,
}

/// A statement with an optional guard query.
pub(crate) struct GuardedStatement {
    /// A query that skips the statement if it returns no rows. The server rejects an insert that
    /// lacks a required column even if it adds no rows.
    pub(crate) guard: Option<String>,
    pub(crate) sql: String,
}

impl From<String> for GuardedStatement {
    fn from(sql: String) -> Self {
        Self { guard: None, sql }
    }
}

/// Returns whether a step needs a staging table.
///
/// `ON DUPLICATE KEY` matches whichever unique index conflicts first, and requires a value for
/// every required column even if it only updates.
pub(crate) fn needs_staging(step: &SqlWriteStep<'_>) -> bool {
    match step.action {
        SqlStatementKind::Patch
        | SqlStatementKind::Update
        | SqlStatementKind::AddVersion
        | SqlStatementKind::CloseVersion => true,
        SqlStatementKind::Upsert => !step.table.unique_indexes.is_empty(),
        _ => false,
    }
}

impl<'s, 'a> MysqlStatementBuilder<'s, 'a> {
    pub(crate) fn new(step: &'s SqlWriteStep<'a>, max_packet: usize, staging: &'s str) -> Self {
        Self {
            step,
            max_packet,
            staging,
        }
    }

    /// Returns the statements, or the reason a row cannot be written.
    pub(crate) fn statements(&self) -> Result<Vec<GuardedStatement>, String> {
        let (step, table) = (self.step, &self.step.table.sql);
        match step.action {
            // TRUNCATE would commit the transaction implicitly.
            SqlStatementKind::Truncate { .. } => Ok(vec![format!("DELETE FROM {table}").into()]),
            _ if step.rows.is_empty() => Ok(Vec::new()),
            SqlStatementKind::Delete => {
                let keys = self.column_names(is_key);
                self.chunks(&format!("DELETE FROM {table} WHERE ({keys}) IN ("), ")")
            }
            SqlStatementKind::DeleteMatching {
                soft_delete_column,
                marks,
            } => self.delete_matching(soft_delete_column, marks),
            SqlStatementKind::Fill => Ok(vec![self.fill().into()]),
            SqlStatementKind::Move => Ok(vec![self.move_row().into()]),
            SqlStatementKind::AddVersion | SqlStatementKind::CloseVersion => {
                self.history_statements()
            }
            _ if needs_staging(step) => self.staged_statements(),
            _ => {
                let head = format!(
                    "INSERT INTO {table} ({}) VALUES ",
                    self.column_names(|_| true)
                );
                let set =
                    self.join_columns(", ", is_non_key, |name| format!("{name} = VALUES({name})"));
                let tail = match (step.action, &*set) {
                    (SqlStatementKind::Insert, _) => String::new(),
                    (_, "") => {
                        let key =
                            self.join_columns(", ", is_key, |name| format!("{name} = {name}"));
                        format!(" ON DUPLICATE KEY UPDATE {key}")
                    }
                    (_, set) => format!(" ON DUPLICATE KEY UPDATE {set}"),
                };
                self.chunks(&head, &tail)
            }
        }
    }

    /// Returns a statement for each row, which deletes or marks one row with the same values.
    fn delete_matching(
        &self,
        soft_delete_column: Option<usize>,
        marks: bool,
    ) -> Result<Vec<GuardedStatement>, String> {
        let table = self.step.table;
        let flag =
            soft_delete_column.map(|index| quote_identifier(&table.columns[index].spec.name));
        let action = match flag.as_ref().filter(|_| marks) {
            Some(flag) => format!("UPDATE {} SET {flag} = 1", table.sql),
            None => format!("DELETE FROM {}", table.sql),
        };
        let mut statements = Vec::with_capacity(self.step.rows.len());
        for row in &self.step.rows {
            let mut conditions = Vec::new();
            for index in &self.step.columns {
                conditions.push(has_value(&row[*index], &table.columns[*index]));
            }
            conditions.extend(flag.as_ref().map(|flag| format!("{flag} IS NOT TRUE")));
            let sql = format!("{action} WHERE {} LIMIT 1", conditions.join(" AND "));
            if sql.len() > self.max_packet {
                return Err("the old row exceeds the server's `max_allowed_packet`".to_owned());
            }
            statements.push(GuardedStatement::from(sql));
        }
        Ok(statements)
    }

    fn move_row(&self) -> String {
        let table = self.step.table;
        let equalities = |row: usize, columns: &[usize]| -> Vec<String> {
            columns
                .iter()
                .map(|&index| {
                    let column = &table.columns[index];
                    let value = literal(&self.step.rows[row][index]);
                    format!("{} = {value}", quote_identifier(&column.spec.name))
                })
                .collect()
        };

        let condition = equalities(0, &table.key).join(" AND ");
        let set = equalities(1, &self.step.columns).join(", ");
        format!("UPDATE {} SET {set} WHERE {condition}", table.sql)
    }

    fn fill(&self) -> String {
        let (step, table) = (self.step, self.step.table);
        let mut assignments = Vec::new();
        for (index, column) in table.columns.iter().enumerate() {
            let name = quote_identifier(&column.spec.name);
            let is_timestamp =
                matches!(column.spec.kind, ColumnKind::DateTime | ColumnKind::Instant);
            if step.columns.contains(&index) {
                let value = literal(&step.rows[0][index]);
                assignments.push(format!("{name} = {value}"));
            } else if is_timestamp && column.writability == ColumnWritability::Always {
                // This keeps `ON UPDATE CURRENT_TIMESTAMP` from changing the column.
                assignments.push(format!("{name} = {name}"));
            }
        }
        let (set, filter) = (assignments.join(", "), step.fill_filter(quote_identifier));
        format!("UPDATE {} SET {set}{filter}", table.sql)
    }

    fn history_statements(&self) -> Result<Vec<GuardedStatement>, String> {
        let head = format!(
            "INSERT INTO {} ({}) VALUES ",
            self.staging,
            self.column_names(|_| true)
        );
        let mut statements = self.chunks(&head, "")?;
        let rows = MysqlStagedRows {
            table: self.step.table,
            rows: format!("{} s", self.staging),
        };
        let versions = history::statements(self.step, &rows).unwrap_or_default();
        statements.extend(versions.into_iter().map(GuardedStatement::from));
        statements.push(format!("DELETE FROM {}", self.staging).into());
        Ok(statements)
    }

    fn staged_statements(&self) -> Result<Vec<GuardedStatement>, String> {
        let (table, staging) = (&self.step.table.sql, self.staging);
        let names = self.column_names(|_| true);
        let mut statements =
            self.chunks(&format!("INSERT INTO {staging} ({names}) VALUES "), "")?;
        let join_condition =
            self.join_columns(" AND ", is_key, |name| format!("t.{name} = s.{name}"));
        let set = self.join_columns(", ", is_non_key, |name| format!("t.{name} = s.{name}"));
        if !set.is_empty() {
            let update = format!("UPDATE {table} t JOIN {staging} s ON {join_condition} SET {set}");
            statements.push(update.into());
        }
        if self.step.action != SqlStatementKind::Update {
            let values = self.join_columns(", ", |_| true, |name| format!("s.{name}"));
            let missing = self.join_columns(" AND ", is_key, |name| format!("t.{name} IS NULL"));
            let from =
                format!("FROM {staging} s LEFT JOIN {table} t ON {join_condition} WHERE {missing}");
            let lacks_required = (self.step.table.columns.iter().enumerate())
                .any(|(index, column)| column.is_required() && !self.step.columns.contains(&index));
            statements.push(GuardedStatement {
                // A non-locking read uses the transaction's snapshot, which may include a row that
                // another client has since deleted.
                guard: lacks_required.then(|| format!("SELECT 1 {from} LIMIT 1 FOR UPDATE")),
                sql: format!("INSERT INTO {table} ({names}) SELECT {values} {from}"),
            });
        }
        statements.push(format!("DELETE FROM {staging}").into());
        Ok(statements)
    }

    /// Builds statements from `head`, as many rows as fit, and `tail`.
    fn chunks(&self, head: &str, tail: &str) -> Result<Vec<GuardedStatement>, String> {
        let mut statements: Vec<GuardedStatement> = Vec::new();
        let mut sql = head.to_owned();
        let mut values = String::new();
        for row in &self.step.rows {
            values.clear();
            for index in &self.step.columns {
                values.push_str(&literal(&row[*index]));
                values.push(',');
            }
            values.pop();

            let length = sql.len() + values.len() + tail.len() + 3;
            if sql.len() > head.len() && length > self.max_packet.min(MAX_STATEMENT_BYTES) {
                statements.push((sql + tail).into());
                sql = String::from(head);
            }
            if head.len() + values.len() + tail.len() + 3 > self.max_packet {
                let needed = (head.len() + values.len() + tail.len()).next_power_of_two();
                return Err(format!(
                    "the row exceeds the server's `max_allowed_packet` of {} bytes. To fix it, \
                     run: SET GLOBAL max_allowed_packet = {needed}",
                    self.max_packet
                ));
            }
            if sql.len() > head.len() {
                sql.push(',');
            }
            sql.push('(');
            sql.push_str(&values);
            sql.push(')');
        }
        statements.push((sql + tail).into());
        Ok(statements)
    }

    fn column_names(&self, filter: impl Fn(&SqlTableColumn) -> bool) -> String {
        self.join_columns(", ", filter, str::to_owned)
    }

    fn join_columns(
        &self,
        separator: &str,
        filter: impl Fn(&SqlTableColumn) -> bool,
        render: impl Fn(&str) -> String,
    ) -> String {
        let columns = self
            .step
            .columns
            .iter()
            .map(|index| &self.step.table.columns[*index]);
        let pieces = columns.filter(|column| filter(column));
        let pieces = pieces.map(|column| render(&quote_identifier(&column.spec.name)));
        pieces.collect::<Vec<_>>().join(separator)
    }
}

/// Returns the condition under which a column holds exactly the value of a cell.
fn has_value(cell: &SqlRowCell<'_>, column: &SqlTableColumn) -> String {
    let (name, native) = (quote_identifier(&column.spec.name), &*column.spec.native);
    let value = literal(cell);
    match column.spec.kind {
        _ if *cell == SqlRowCell::Null => format!("{name} IS NULL"),
        ColumnKind::Json if native == "json" => format!("{name} = CAST({value} AS JSON)"),
        // Collations treat different strings as equal.
        ColumnKind::Text | ColumnKind::Json => {
            let trim = if native.starts_with("char(") {
                "RTRIM"
            } else {
                ""
            };
            format!(
                "CAST(CONVERT({name} USING utf8mb4) AS BINARY) = CAST({trim}({value}) AS BINARY)"
            )
        }
        ColumnKind::Bytes => format!("CAST({name} AS BINARY) = {value}"),
        ColumnKind::Float if native.starts_with("float") => {
            format!("{name} = CAST({value} AS FLOAT)")
        }
        _ => format!("{name} = {value}"),
    }
}

/// SQL dialect for history statements that read their rows from the staging table.
struct MysqlStagedRows<'a> {
    table: &'a SqlTargetTable,
    rows: String,
}

impl HistorySqlDialect for MysqlStagedRows<'_> {
    fn name(&self, name: &str) -> String {
        quote_identifier(name)
    }

    fn value(&self, index: usize) -> String {
        format!(
            "s.{}",
            quote_identifier(&self.table.columns[index].spec.name)
        )
    }

    fn rows(&self) -> &str {
        &self.rows
    }

    fn update(&self, table: &str, set: &[(String, String)], condition: &str) -> String {
        let set = set
            .iter()
            .map(|(name, value)| format!("t.{name} = {value}"));
        let set = set.collect::<Vec<_>>().join(", ");
        format!(
            "UPDATE {table} t JOIN {} ON {condition} SET {set}",
            self.rows
        )
    }

    fn delete(&self, table: &str, condition: &str) -> String {
        format!("DELETE t FROM {table} t JOIN {} ON {condition}", self.rows)
    }

    fn differs(&self, column: &SqlTableColumn, a: &str, b: &str) -> String {
        // Compare strings byte by byte, even if the collation treats them as equal.
        let exact = if column.spec.kind == ColumnKind::Text {
            "BINARY "
        } else {
            ""
        };
        format!("NOT ({exact}{a} <=> {exact}{b})")
    }
}

fn is_key(column: &SqlTableColumn) -> bool {
    column.spec.key
}

fn is_non_key(column: &SqlTableColumn) -> bool {
    !column.spec.key
}
