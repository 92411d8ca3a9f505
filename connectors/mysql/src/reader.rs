//! MySQL and MariaDB backend for the `sql_query` source.

mod native;
pub mod scan;
mod transactions;

use std::{collections::HashMap, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::connection::{
    access::{check_host, check_transport},
    identity::IdentityTarget,
};
use hermod_connectors_sql::{
    name::SqlTableName,
    query::{
        config::SqlReaderConfig,
        cursor::SqlCursorValue,
        reader::{SqlQueryOrigin, SqlQueryReader, SqlResultDescription},
        rows::SqlRowEncoder,
        select::BoundSelect,
    },
    tls_mode::PostgresTlsMode,
};
use hermod_sdk::{
    Column, ColumnKind, ConfigProblems, ConnectorError, Dataset, ErrorKind, Secret, SourceSystem,
};

use super::{MysqlTlsMode, error::MysqlSessionError};
use crate::{
    client::{MysqlSession, MysqlTextRow, quote_identifier, quote_literal},
    config::{MysqlConnectOptions, MysqlConnectParams, parse_url},
    source::text_result::{TextValueWriter, column},
};

/// A read-only session.
pub struct MysqlReader {
    session: MysqlSession,
    columns: Vec<(ColumnKind, TextValueWriter)>,
}

/// Validates the connection settings.
pub fn check(config: &SqlReaderConfig, problems: &mut ConfigProblems) {
    let ca = config.sslrootcert.as_ref().map(|_| "sslrootcert");
    check_transport((config.tls.as_ref(), config.proxy.as_ref()), ca, problems);
    check_host(config.host.as_deref(), problems);
    if let Some(identity) = &config.identity {
        identity.check(
            IdentityTarget::Database,
            &[("password", config.password.is_some())],
            problems,
        );
    }
    let text = config.connection_string.as_ref().and_then(Secret::literal);
    if let Some(Err(message)) = text.map(parse_url) {
        problems.add("/connection_string", message);
    }
    if config.sslmode == Some(PostgresTlsMode::Allow) {
        problems.add(
            "/sslmode",
            "`allow` is supported only for PostgreSQL; use `prefer`",
        );
    }
}

fn connect_options(config: &SqlReaderConfig) -> Result<MysqlConnectOptions, ConnectorError> {
    let resolve = |secret: &Option<Secret>| secret.as_ref().map(Secret::resolve).transpose();
    let mode = config.sslmode.map(|mode| match mode {
        PostgresTlsMode::Disable => MysqlTlsMode::Disable,
        PostgresTlsMode::Allow | PostgresTlsMode::Prefer => MysqlTlsMode::Prefer,
        PostgresTlsMode::Require => MysqlTlsMode::Require,
        PostgresTlsMode::VerifyCa => MysqlTlsMode::VerifyCa,
        // `verify-full`, and any mode added later, gets the strictest checks.
        _ => MysqlTlsMode::VerifyFull,
    });
    let params = MysqlConnectParams {
        url: resolve(&config.connection_string)?,
        host: config.host.clone(),
        port: config.port,
        user: config.user.clone(),
        password: resolve(&config.password)?,
        identity: config.identity.clone(),
        database: config.dbname.clone(),
        mode,
        ca_file: config.sslrootcert.clone(),
        tls: config.tls.clone().unwrap_or_default(),
        proxy: config.proxy.clone(),
    };
    MysqlConnectOptions::from_params(params, Duration::from_millis(config.connect_timeout_ms))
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
        let options = connect_options(config)?;
        let mut session = MysqlSession::connect(&options).await.map_err(with_hint)?;
        // Have the server cancel a query after the client has timed out.
        let timeout_setting = if session.is_mariadb() {
            format!("max_statement_time = {}", config.timeout_ms.div_ceil(1000))
        } else {
            format!("max_execution_time = {}", config.timeout_ms)
        };
        for sql in [
            "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY".to_owned(),
            // I11: a transaction left open between polls would block DDL and all writers queued
            // behind it.
            format!("SET SESSION {timeout_setting}, autocommit = 1"),
        ] {
            session.run(&sql).await.map_err(with_hint)?;
        }
        Ok(Self {
            session,
            columns: Vec::new(),
        })
    }

    /// Runs a potentially slow statement and returns all rows.
    async fn fetch_all(&mut self, sql: &str) -> Result<Vec<MysqlTextRow>, ConnectorError> {
        let mut rows = Vec::new();
        if self.session.query(sql).await.map_err(with_hint)? {
            while let Some(row) = self.session.next_row().await.map_err(with_hint)? {
                rows.push(row);
            }
        }
        Ok(rows)
    }

    /// Returns the select list for all columns of a table. I12: `*` omits invisible ones.
    async fn select_list(&mut self, name: &SqlTableName) -> Result<String, ConnectorError> {
        let schema = name.schema.as_deref();
        let schema = schema.map_or_else(|| "DATABASE()".to_owned(), quote_literal);
        let rows = self
            .fetch_all(&format!(
                "SELECT COLUMN_NAME, EXTRA LIKE '%INVISIBLE%' FROM information_schema.COLUMNS \
                 WHERE BINARY TABLE_SCHEMA = {schema} AND BINARY TABLE_NAME = {} ORDER BY ORDINAL_POSITION",
                quote_literal(&name.table)
            ))
            .await?;
        if !rows.iter().any(|row| row.text(1) == "1") {
            return Ok("*".to_owned());
        }
        let names = rows.iter().map(|row| quote_identifier(&row.text(0)));
        Ok(names.collect::<Vec<_>>().join(", "))
    }

    /// Returns the type of each column of a table, whether it is nullable, and whether it ignores case.
    async fn column_types(
        &mut self,
        schema: &str,
        table: &str,
    ) -> Result<HashMap<String, (String, bool, bool)>, ConnectorError> {
        let rows = self
            .fetch_all(&format!(
                "SELECT COLUMN_NAME, COLUMN_TYPE, IS_NULLABLE = 'YES', COLLATION_NAME FROM information_schema.COLUMNS WHERE {}",
                table_condition(schema, table)
            ))
            .await?;
        let column = |row: &MysqlTextRow| {
            let ignores_case = row.text(3).ends_with("_ci");
            (row.text(0), (row.text(1), row.text(2) == "1", ignores_case))
        };
        Ok(rows.iter().map(column).collect())
    }

    /// Returns the columns of the first index that uniquely identifies every row.
    async fn unique_key(
        &mut self,
        schema: &str,
        table: &str,
    ) -> Result<Vec<String>, ConnectorError> {
        let rows = self
            .fetch_all(&format!(
                "SELECT INDEX_NAME, COLUMN_NAME, NULLABLE = 'YES' OR SUB_PART IS NOT NULL FROM information_schema.STATISTICS \
                 WHERE {} AND NON_UNIQUE = 0 ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX",
                table_condition(schema, table)
            ))
            .await?;
        let is_unique_key = |index: &str| {
            let mut columns = rows.iter().filter(|row| row.text(0) == index);
            columns.all(|row| row.text(2) == "0")
        };
        let index = rows
            .iter()
            .map(|row| row.text(0))
            .find(|name| is_unique_key(name));
        let columns = rows.iter().filter(|row| Some(row.text(0)) == index);
        Ok(columns.map(|row| row.text(1)).collect())
    }
}

/// Returns a case-sensitive table filter for the catalog, which compares names case-insensitively
/// by default.
fn table_condition(schema: &str, table: &str) -> String {
    format!(
        "BINARY TABLE_SCHEMA = {} AND BINARY TABLE_NAME = {}",
        quote_literal(schema),
        quote_literal(table)
    )
}

fn unsupported_type(column: &str) -> ConnectorError {
    let message = format!("column `{column}` has an unsupported type");
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_remedy("use a `query` that omits the column or casts it to another type")
}

#[async_trait]
impl SqlQueryReader for MysqlReader {
    async fn describe(
        &mut self,
        origin: &SqlQueryOrigin,
    ) -> Result<SqlResultDescription, ConnectorError> {
        let sql = match origin {
            SqlQueryOrigin::Table(name) => {
                let columns = self.select_list(name).await?;
                format!("SELECT {columns} FROM {}", name.quoted(quote_identifier))
            }
            SqlQueryOrigin::Query(query) => query.clone(),
        };
        let statement = self.session.prepare(&sql).await.map_err(with_hint)?;
        self.session
            .close_statement(&statement)
            .await
            .map_err(with_hint)?;
        if statement.parameter_count > 0 {
            let message = "`query` contains parameter placeholders, which are not supported";
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("remove the `?`: Hermod wraps the query in its own filter to skip rows it has already read"));
        }
        let mut description = SqlResultDescription::default();
        let database = self.fetch_all("SELECT DATABASE()").await?;
        let database = database.first().map(|row| row.text(0)).unwrap_or_default();
        description.system = SourceSystem::Mysql;
        description.database = database.clone().into();
        let mut catalogs = HashMap::new();
        if let SqlQueryOrigin::Table(SqlTableName { schema, table }) = origin {
            let schema = schema.clone().unwrap_or(database);
            description.key = self.unique_key(&schema, table).await?;
            let catalog = self.column_types(&schema, table).await?;
            description.database = schema.clone().into();
            description.table = table.clone().into();
            catalogs.insert((schema, table.clone()), catalog);
        }
        self.columns.clear();
        for metadata in &statement.columns {
            let name = metadata.name_str().into_owned();
            let (source_table, original_name) = match origin {
                SqlQueryOrigin::Table(_) => {
                    let source_table = (
                        description.database.to_string(),
                        description.table.to_string(),
                    );
                    (source_table, name.clone())
                }
                SqlQueryOrigin::Query(_) => {
                    let source_table = (
                        metadata.schema_str().into_owned(),
                        metadata.org_table_str().into_owned(),
                    );
                    (source_table, metadata.org_name_str().into_owned())
                }
            };
            if !source_table.1.is_empty() && !catalogs.contains_key(&source_table) {
                let catalog = self.column_types(&source_table.0, &source_table.1).await?;
                catalogs.insert(source_table.clone(), catalog);
            }
            let catalog_entry = catalogs
                .get(&source_table)
                .and_then(|catalog| catalog.get(&original_name));
            // An outer join can yield NULL for a NOT NULL column.
            let is_nullable = catalog_entry.is_none_or(|(_, is_nullable, _)| *is_nullable)
                || matches!(origin, SqlQueryOrigin::Query(_));
            let described =
                catalog_entry.and_then(|(native, ..)| column(name.clone(), native, is_nullable));
            let described = described.or_else(|| {
                // Computed columns are not in the catalog.
                column(name.clone(), &native::type_name(metadata), is_nullable)
            });
            let (mut column, writer) = described.ok_or_else(|| unsupported_type(&name))?;
            // A computed string has the server's default collation.
            column.ignores_case = catalog_entry.is_none_or(|(.., ignores_case)| *ignores_case);
            self.columns.push((column.kind, writer));
            description.columns.push(column);
        }
        Ok(description)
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
        let mut sql = select.sql.clone();
        if !select.values.is_empty() {
            // Send values hex-encoded and bind them, so that their text never appears in a
            // statement.
            let (mut set, mut using) = (Vec::new(), Vec::new());
            for (index, value) in select.values.iter().enumerate() {
                let value = match value {
                    SqlCursorValue::Bytes(digits) => format!("x'{digits}'"),
                    value => {
                        let digits = SqlCursorValue::from_bytes(value.text().as_bytes());
                        format!("CONVERT(x'{}' USING utf8mb4)", digits.text())
                    }
                };
                set.push(format!("@hermod_{index} = {value}"));
                using.push(format!("@hermod_{index}"));
            }
            self.fetch_all(&format!("SET {}", set.join(", "))).await?;
            let prepare = format!("PREPARE hermod_page FROM {}", quote_literal(&select.sql));
            self.fetch_all(&prepare).await?;
            sql = format!("EXECUTE hermod_page USING {}", using.join(", "));
        }
        if !self.session.query(&sql).await.map_err(with_hint)? {
            return Ok(());
        }
        while let Some(row) = self.session.next_row().await.map_err(with_hint)? {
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
