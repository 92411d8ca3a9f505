//! MySQL and MariaDB backend for the `sql_query` source.

mod description;
mod native;
pub mod scan;
#[cfg(test)]
mod tests;
mod transactions;

use std::time::Duration;

use async_trait::async_trait;
use hermod_connectors_sql::{
    query::{
        config::SqlReaderConfig,
        cursor::SqlCursorValue,
        reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
        rows::SqlRowEncoder,
        select::BoundSelect,
    },
    tls_mode::PostgresTlsMode,
};
use hermod_sdk::{Column, ColumnKind, ConfigProblems, ConnectorError, Dataset, ErrorKind, Secret};

use super::error::MysqlSessionError;
use crate::{
    client::{MysqlSession, MysqlTextRow, quote_identifier, quote_literal},
    config::{MysqlConnectOptions, check_server, parse_url},
    source::text_result::TextValueWriter,
};

/// A read-only session.
pub struct MysqlReader {
    session: MysqlSession,
    columns: Vec<(ColumnKind, TextValueWriter)>,
}

/// Validates the connection settings.
pub fn check(config: &SqlReaderConfig, problems: &mut ConfigProblems) {
    check_server(config, problems);
    let text = config.connection_string.as_ref().and_then(Secret::literal);
    if let Some(Err(message)) = text.map(parse_url) {
        problems.add("/connection_string", message);
    }
    if config.sslmode == Some(PostgresTlsMode::Allow) {
        problems.add(
            "/sslmode",
            "`allow` is supported only for PostgreSQL. Use `prefer`",
        );
    }
}

/// Converts a server error and adds a suggested fix.
///
/// Source: server error references of MySQL 8.4 and MariaDB 10.11.
fn with_hint(error: MysqlSessionError) -> ConnectorError {
    let hint = match error.code() {
        Some(1146 | 1051) => "correct `table` or `query`",
        Some(1054 | 1052) => "correct `query`, `key` or `incremental_column`",
        Some(1060) => "give each column in `query` a unique name",
        Some(1064 | 1149 | 1295 | 1248) => "`query` must be a single valid SELECT statement",
        Some(1792) => "`query` must be read-only",
        Some(1142 | 1143) => "GRANT SELECT ON <table> TO <user>",
        Some(1044) => "GRANT SELECT ON <database>.* TO <user>",
        Some(1045 | 1524 | 1698) => "check `user` and `password`",
        Some(1046 | 1049) => "specify an existing database in `dbname` or in the connection string",
        Some(1969 | 3024) => {
            return ConnectorError::from(error)
                .with_remedy("create an index on the ordering columns, or increase `timeout_ms`");
        }
        _ => return error.into(),
    };
    let is_denied = matches!(error.code(), Some(1044 | 1045 | 1142 | 1143 | 1524 | 1698));
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, error.to_string())
        .denied_if(is_denied)
        .with_remedy(hint)
}

fn cursor_value(kind: ColumnKind, value: &[u8]) -> SqlCursorValue {
    match kind {
        ColumnKind::Bytes => SqlCursorValue::from_bytes(value),
        _ => SqlCursorValue::from_text(kind, value),
    }
}

impl MysqlReader {
    /// Connects to the server and prepares the session for reading.
    pub async fn connect(config: &SqlReaderConfig) -> Result<Self, ConnectorError> {
        let options = MysqlConnectOptions::from_config(config)?;
        let mut session = MysqlSession::connect(&options).await.map_err(with_hint)?;
        // Have the server cancel a query after the client has timed out.
        let timeout_setting = if session.is_mariadb() {
            format!("max_statement_time = {}", config.timeout_ms.div_ceil(1000))
        } else {
            format!("max_execution_time = {}", config.timeout_ms)
        };
        let statements = [
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY",
            // I11: a transaction left open between polls would block DDL and all writers queued
            // behind it.
            &format!("SET SESSION {timeout_setting}, autocommit = 1"),
            "SELECT @@max_allowed_packet",
        ];
        let [.., limit] = session.rows_of(&statements).await.map_err(with_hint)?;
        session.adopt_packet_limit(limit.first().and_then(|row| row.number(0)));

        Ok(Self {
            session,
            columns: Vec::new(),
        })
    }

    /// Runs a potentially slow statement and returns all rows.
    async fn fetch_all(&mut self, sql: &str) -> Result<Vec<MysqlTextRow>, ConnectorError> {
        let mut rows = Vec::new();
        if self.start_select(sql, &[]).await.map_err(with_hint)? {
            while let Some(row) = self.session.next_row().await.map_err(with_hint)? {
                rows.push(row);
            }
        }
        Ok(rows)
    }

    /// Starts a statement in one round trip. Returns whether a result set follows.
    async fn start_select(
        &mut self,
        sql: &str,
        values: &[SqlCursorValue],
    ) -> Result<bool, MysqlSessionError> {
        if values.is_empty() && !sql.contains(';') {
            return self.session.query(sql).await;
        }

        // The server prepares only a single statement, whatever a user's query contains.
        let prepare = format!("PREPARE hermod_page FROM {}", quote_literal(sql));
        if values.is_empty() {
            let statements = [&prepare, "EXECUTE hermod_page"];
            return self.session.query_last(&statements).await;
        }

        let variables: Vec<_> = (0..values.len())
            .map(|index| format!("@hermod_{index}"))
            .collect();
        let assignments: Vec<_> = variables
            .iter()
            .zip(values)
            .map(|(variable, value)| format!("{variable} = {}", hex_expression(value)))
            .collect();
        let statements = [
            format!("SET {}", assignments.join(", ")),
            prepare,
            format!("EXECUTE hermod_page USING {}", variables.join(", ")),
        ];
        self.session.query_last(&statements).await
    }
}

/// Encodes a bound value so that its text never appears in a statement.
fn hex_expression(value: &SqlCursorValue) -> String {
    if let SqlCursorValue::Bytes(digits) = value {
        return format!("x'{digits}'");
    }
    let digits = SqlCursorValue::from_bytes(value.text().as_bytes());
    format!("CONVERT(x'{}' USING utf8mb4)", digits.text())
}

#[async_trait]
impl SqlQueryReader for MysqlReader {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<SqlResultDescription, ConnectorError> {
        match origin {
            SqlQueryOrigin::Table(name) => {
                let facts = self.inspect_table(name).await.map_err(with_hint)?;
                self.describe_table(name, &facts)
            }
            SqlQueryOrigin::Query(query) => self.describe_query(query).await,
        }
    }

    fn quote_identifier(&self, name: &str) -> String {
        quote_identifier(name)
    }

    /// Without a cast, the parameter would be compared with integers as a float, and with times as
    /// a string.
    fn placeholder(&self, _number: usize, column: &Column) -> String {
        let kind = match column.kind {
            ColumnKind::Integer => "SIGNED",
            ColumnKind::Unsigned => "UNSIGNED",
            ColumnKind::Decimal => "DECIMAL(65, 30)",
            ColumnKind::Date => "DATE",
            ColumnKind::Time => "TIME(6)",
            ColumnKind::DateTime | ColumnKind::Instant => "DATETIME(6)",
            _ => return "?".to_owned(),
        };
        format!("CAST(? AS {kind})")
    }

    fn select_item(&self, column: &Column) -> String {
        let name = quote_identifier(&column.name);
        match column.kind {
            // The server prints a FLOAT with only six digits. Multiplying yields full precision.
            ColumnKind::Float => format!("{name} * 1e0"),
            _ => name,
        }
    }

    async fn read(
        &mut self,
        select: &BoundSelect,
        rows: &mut SqlRowEncoder,
    ) -> Result<(), ConnectorError> {
        let started = self.start_select(&select.sql, &select.values).await;
        if !started.map_err(with_hint)? {
            return Ok(());
        }

        let exempt = rows.size_limit().exempt.clone();
        self.session.size_limit = rows.size_limit().limit;
        // The caller has a timeout for the whole statement.
        while let Some(row) = self
            .session
            .next_limited_row(&exempt, Duration::MAX)
            .await
            .map_err(with_hint)?
        {
            for ((kind, writer), value) in self.columns.iter().zip(row.fields()) {
                match value {
                    None => rows.null(),
                    Some(value) => {
                        rows.value(
                            || cursor_value(*kind, value),
                            |out| writer.write(out, value),
                        );
                    }
                }
            }
            rows.skip(row.skipped_bytes);
            rows.finish_row();
        }
        Ok(())
    }

    async fn first_value(
        &mut self,
        select: &BoundSelect,
        column: &Column,
    ) -> Result<Option<SqlCursorValue>, ConnectorError> {
        let rows = self.fetch_all(&select.sql).await?;
        let value = rows.first().and_then(|row| row.fields().next().flatten());
        Ok(value.map(|value| cursor_value(column.kind, value)))
    }

    async fn open_transactions(&mut self) -> Result<Option<Vec<String>>, ConnectorError> {
        transactions::list_open(&mut self.session)
            .await
            .map_err(with_hint)
    }

    fn open_transactions_hint(&self) -> &'static str {
        "GRANT PROCESS ON *.* TO <user> and stop any client that constantly reads `INNODB_TRX`, \
         or set `lag_ms` to the maximum transaction duration"
    }

    async fn tables(&mut self) -> Result<Vec<Dataset>, ConnectorError> {
        let rows = self
            .fetch_all(
                "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE LIKE '%VIEW', TABLE_ROWS, DATA_LENGTH \
                 FROM information_schema.TABLES WHERE TABLE_SCHEMA = COALESCE(DATABASE(), TABLE_SCHEMA) \
                 AND TABLE_SCHEMA NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema') \
                 ORDER BY TABLE_SCHEMA, TABLE_NAME LIMIT 1000",
            )
            .await?;
        let dataset = |row: &MysqlTextRow| {
            let kind = if row.text(2) == "1" { "view" } else { "table" };
            let mut dataset = Dataset::new(kind, row.text(0), row.text(1));
            (dataset.rows, dataset.bytes) = (row.number(3), row.number(4));
            dataset
        };
        Ok(rows.iter().map(dataset).collect())
    }
}
