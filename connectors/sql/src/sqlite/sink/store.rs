//! The SQLite implementation of the shared SQL sink's interface.

use std::{path::PathBuf, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::offset::LockedSqlOffset;
use hermod_sdk::{
    Batch, Column, CommittedOffset, ConnectorError, ErrorCause, ErrorKind, IndexDefinition,
    Position, SinkContext, internal::BrokenForeignKey,
};
use sqlx::{
    AssertSqlSafe, Connection as _, Executor as _, Row as _, SqliteConnection,
    sqlite::{SqliteConnectOptions, SqliteJournalMode, SqliteSynchronous},
};

use super::{alter, describe, foreign_keys};
use crate::{
    name::SqlTableName,
    sink::{
        alteration::{TableAlteration, rename_columns_sql},
        error::SqlTransactionError,
        offset_table::{self, SqlTextClient, SqlTextRow},
        origins::{OtherWriter, TableOriginSet},
        step::{SqlStatementKind, SqlWriteStep},
        store::{SqlSinkConnection, SqlSinkDatabase},
        table::SqlTargetTable,
        tables::target::end_transaction,
    },
    sqlite::{
        SqliteSinkOptions,
        column_type::sqlite_type,
        error::{classify_write_error, connector_error, ddl_error},
        file,
        statement::{SqliteBindValue, SqliteBoundStatement, build_statements, quote_identifier},
    },
};

/// The database file and the settings for opening it.
pub(crate) struct SqliteDatabaseFile {
    path: PathBuf,
    busy_timeout: Duration,
    create_missing: bool,
    is_replica: bool,
}

impl SqliteDatabaseFile {
    pub(crate) fn new(options: &SqliteSinkOptions) -> Self {
        Self {
            path: options.path.clone(),
            busy_timeout: Duration::from_millis(options.timeout_ms / 2),
            create_missing: options.create_table,
            is_replica: options
                .write_settings()
                .is_ok_and(|settings| settings.is_replica()),
        }
    }

    /// Opens the file for writing, and creates it if requested.
    pub(crate) async fn open(&self, may_create: bool) -> Result<SqliteConnection, ConnectorError> {
        let (path, is_new) = (self.path.clone(), !self.path.exists());
        let check_result =
            tokio::task::spawn_blocking(move || file::check_writable(&path, may_create)).await;
        check_result.map_err(|error| {
            ConnectorError::new(ErrorKind::Internal, "cannot check the database file")
                .with_source(error)
        })??;
        let mut options = SqliteConnectOptions::new()
            .filename(&self.path)
            .create_if_missing(may_create)
            .busy_timeout(self.busy_timeout)
            // I3: at any lower level, a power failure can lose the latest commits.
            .synchronous(SqliteSynchronous::Full);
        // The journal mode is stored in the file. WAL is faster but requires a local disk.
        let directory = hermod_connectors_kit::disk::parent(&self.path);
        if is_new && may_create && file::network_file_system(directory).is_none() {
            options = options.journal_mode(SqliteJournalMode::Wal);
        }
        SqliteConnection::connect_with(&options)
            .await
            .map_err(connector_error)
    }
}

/// An open connection. Dropping it closes the connection and aborts any open transaction.
pub(crate) struct SqliteSinkConnection {
    connection: SqliteConnection,
    is_replica: bool,
    checks_foreign_keys: bool,
}

impl SqliteSinkConnection {
    async fn run_ddl(&mut self, statements: &[String]) -> Result<(), ConnectorError> {
        for sql in statements {
            let statement = sqlx::raw_sql(AssertSqlSafe(sql.clone()));
            self.connection
                .execute(statement)
                .await
                .map_err(ddl_error)?;
        }
        Ok(())
    }
}

const CREATE_OFFSET_TABLE: &str = "CREATE TABLE IF NOT EXISTS hermod_tokens (workflow TEXT NOT NULL, sink TEXT NOT NULL, \
                      stream TEXT NOT NULL, epoch INTEGER NOT NULL, sequence INTEGER, position BLOB, \
                      updated_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP, PRIMARY KEY (workflow, sink, stream)) STRICT";

#[async_trait]
impl SqlSinkDatabase for SqliteDatabaseFile {
    type Store = SqliteSinkConnection;

    async fn connect(&self) -> Result<SqliteSinkConnection, ConnectorError> {
        let mut connection = SqliteSinkConnection {
            connection: self.open(self.create_missing).await?,
            is_replica: self.is_replica,
            checks_foreign_keys: true,
        };
        let lookup = "SELECT name FROM sqlite_schema WHERE name = 'hermod_tokens'";
        if connection.query_as_text(lookup).await?.is_empty() {
            if !self.create_missing {
                let message = "table `hermod_tokens` does not exist";
                let hint = format!("set `create_table`, or run: {CREATE_OFFSET_TABLE}");
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                    .with_cause(ErrorCause::MissingObject)
                    .with_remedy(hint));
            }
            connection.query_as_text(CREATE_OFFSET_TABLE).await?;
        }
        Ok(connection)
    }
}

#[async_trait]
impl SqlTextClient for SqliteSinkConnection {
    // A deferred transaction that reads and then writes fails immediately if another one has
    // written in between.
    const BEGIN: &'static str = "BEGIN IMMEDIATE";
    const LOCK: &'static str = "";
    const ON_CONFLICT_IGNORE: &'static str = "ON CONFLICT DO NOTHING";

    async fn query_as_text(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError> {
        let statement = sqlx::raw_sql(AssertSqlSafe(sql.to_owned()));
        let rows = self
            .connection
            .fetch_all(statement)
            .await
            .map_err(connector_error)?;
        let text = |row: &sqlx::sqlite::SqliteRow| {
            (0..row.len())
                .map(|index| row.try_get_unchecked(index))
                .collect()
        };
        let rows: Result<_, _> = rows.iter().map(text).collect();
        rows.map_err(connector_error)
    }

    fn literal(&self, text: &str) -> String {
        format!("'{}'", text.replace('\'', "''"))
    }

    fn offset_table_name(&self) -> &'static str {
        "hermod_tokens"
    }
}

#[async_trait]
impl SqlSinkConnection for SqliteSinkConnection {
    fn quoted(&self, name: &str) -> String {
        quote_identifier(name)
    }

    async fn definition_hashes(
        &mut self,
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        let names: Vec<_> = tables.iter().map(|table| &*table.name.table).collect();
        Ok(describe::definition_hashes(&mut self.connection, &names)
            .await
            .map_err(connector_error)?)
    }

    async fn describe(
        &mut self,
        name: &SqlTableName,
    ) -> Result<Option<SqlTargetTable>, ConnectorError> {
        let described = describe::describe(&mut self.connection, name).await;
        described.map_err(connector_error)
    }

    async fn types(&mut self, columns: &[Column]) -> Result<Vec<String>, ConnectorError> {
        let types = columns.iter().map(|column| sqlite_type(column).to_owned());
        Ok(types.collect())
    }

    fn create_table_suffix(&self) -> &'static str {
        " STRICT"
    }

    async fn has_schema(&mut self, _name: &str) -> Result<bool, ConnectorError> {
        Ok(true)
    }

    async fn broken_foreign_keys(
        &mut self,
        tables: &[SqlTargetTable],
    ) -> Result<Vec<BrokenForeignKey>, ConnectorError> {
        foreign_keys::broken_foreign_keys(self, tables).await
    }

    async fn advance_column_sequence(
        &mut self,
        table: &SqlTargetTable,
        column: usize,
        next: i128,
    ) -> Result<bool, ConnectorError> {
        let lookup = "SELECT name FROM sqlite_schema WHERE name = 'sqlite_sequence'";
        if table.key != [column] || self.query_as_text(lookup).await?.is_empty() {
            return Ok(false);
        }

        let update = format!(
            "UPDATE sqlite_sequence SET seq = max(seq, {}) WHERE name = {} RETURNING name",
            next - 1,
            self.literal(&table.name.table)
        );
        Ok(!self.query_as_text(&update).await?.is_empty())
    }

    async fn is_empty(&mut self, table: &SqlTargetTable) -> Result<bool, ConnectorError> {
        let query = format!("SELECT '' FROM {} LIMIT 1", table.sql);
        Ok(self.query_as_text(&query).await?.is_empty())
    }

    async fn may_have_row(
        &mut self,
        table: &SqlTargetTable,
        key: &[(hermod_sdk::Text, String)],
    ) -> Result<bool, ConnectorError> {
        let query = table.row_query(key, |name| self.quoted(name), |text| self.literal(text));
        Ok(!self.query_as_text(&query).await?.is_empty())
    }

    async fn indexes(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<Vec<IndexDefinition>, ConnectorError> {
        alter::indexes(self, table).await
    }

    async fn alter_table_sql(
        &mut self,
        table: &SqlTargetTable,
        alteration: &TableAlteration,
    ) -> Result<Vec<String>, ConnectorError> {
        alter::alter_table_sql(self, table, alteration).await
    }

    async fn rename_columns(
        &mut self,
        table: &SqlTargetTable,
        renames: &[(String, String)],
    ) -> Result<(), ConnectorError> {
        let statements = rename_columns_sql(&table.sql, renames, quote_identifier);
        self.run_ddl(&statements).await
    }

    async fn load_table_states(
        &mut self,
        cx: &SinkContext,
        keys: &[String],
    ) -> Result<Vec<Vec<u8>>, ConnectorError> {
        offset_table::load_table_states(self, cx, keys).await
    }

    async fn save_table_states(
        &mut self,
        cx: &SinkContext,
        states: &[(String, Vec<u8>)],
    ) -> Result<(), ConnectorError> {
        for state in states {
            offset_table::save_table_states(self, cx, std::slice::from_ref(state)).await?;
        }
        Ok(())
    }

    async fn execute_ddl(
        &mut self,
        _: &SqlTableName,
        statements: &[String],
    ) -> Result<(), ConnectorError> {
        self.query_as_text(<Self as SqlTextClient>::BEGIN).await?;
        let result = self.run_ddl(statements).await;
        let end = if result.is_ok() { "COMMIT" } else { "ROLLBACK" };
        let ended = end_transaction(self, end).await;
        ended.and(result)
    }

    async fn acquire_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        offset_table::acquire(self, cx).await
    }

    async fn read_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        offset_table::read_all(self, cx).await
    }

    async fn rewind(&mut self, cx: &SinkContext, last: Option<u64>) -> Result<(), ConnectorError> {
        offset_table::rewind(self, cx, last).await
    }

    async fn other_writers(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<OtherWriter>, ConnectorError> {
        offset_table::other_writers(self, cx).await
    }

    async fn record_origins(
        &mut self,
        cx: &SinkContext,
        new: &TableOriginSet,
    ) -> Result<TableOriginSet, ConnectorError> {
        offset_table::record_origins(self, cx, new).await
    }

    async fn begin(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
    ) -> Result<LockedSqlOffset, ConnectorError> {
        // This setting cannot change within a transaction.
        let checks = !self.is_replica
            || !batch
                .records
                .iter()
                .all(|record| record.message.is_from_database_server());
        if checks != self.checks_foreign_keys {
            self.query_as_text(&format!("PRAGMA foreign_keys = {checks}"))
                .await?;
            self.checks_foreign_keys = checks;
        }

        offset_table::begin(self, cx, batch).await
    }

    async fn begin_truncate(&mut self) -> Result<(), SqlTransactionError> {
        self.checks_foreign_keys = !self.is_replica;
        let pragma = format!("PRAGMA foreign_keys = {}", self.checks_foreign_keys);
        self.execute(&format!("{pragma}; BEGIN IMMEDIATE")).await
    }

    async fn apply(&mut self, steps: &[SqlWriteStep<'_>]) -> Result<(), SqlTransactionError> {
        for step in steps {
            let statements = build_statements(step).map_err(SqlTransactionError::rejected)?;
            for SqliteBoundStatement { sql, values } in statements {
                // Most statements are generated for a specific row count and never reused, so do
                // not cache them.
                let mut statement = sqlx::query(AssertSqlSafe(sql)).persistent(false);
                for value in values {
                    statement = match value {
                        SqliteBindValue::Null => statement.bind(None::<i64>),
                        SqliteBindValue::Integer(value) => statement.bind(value),
                        SqliteBindValue::Real(value) => statement.bind(value),
                        SqliteBindValue::Text(value) => statement.bind(value),
                        SqliteBindValue::Blob(value) => statement.bind(value),
                    };
                }
                let result = statement.execute(&mut self.connection).await;
                let changed = result.map_err(classify_write_error)?.rows_affected();
                if changed == 0 && matches!(step.action, SqlStatementKind::DeleteMatching { .. }) {
                    return Err(SqlTransactionError::no_matching_row(&step.table.name));
                }
            }
        }
        Ok(())
    }

    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError> {
        let statement = sqlx::raw_sql(AssertSqlSafe(sql.to_owned()));
        let result = self.connection.execute(statement).await;
        match result.map(drop).map_err(classify_write_error) {
            // Some errors roll back the transaction automatically.
            Err(SqlTransactionError::Rejected(_)) if sql == "ROLLBACK" => Ok(()),
            result => result,
        }
    }

    async fn deferred_violations(&mut self) -> Result<Vec<String>, ConnectorError> {
        // Foreign keys that are `DEFERRABLE INITIALLY DEFERRED` cannot be made to report violations
        // earlier.
        foreign_keys::foreign_key_violations(self).await
    }

    async fn commit(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError> {
        let update = offset_table::update_offset_sql(self, cx, batch, last, position)?;
        self.execute(&update).await?;
        self.execute("COMMIT").await
    }

    fn is_closed(&self) -> bool {
        false
    }

    async fn close(self) {
        if let Err(error) = self.connection.close().await {
            tracing::debug!(%error, "cannot close the SQLite connection cleanly");
        }
    }
}
