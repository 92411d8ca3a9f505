//! The MySQL backend of the generic SQL sink.

mod hidden_triggers;
mod offsets;
mod steps;
mod stream;

use std::{
    collections::HashSet,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use async_trait::async_trait;
use hermod_connectors_kit::offset::LockedSqlOffset;
use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        alteration::TableAlteration,
        error::SqlTransactionError,
        offset_table::{self, SqlTextClient, SqlTextRow},
        origins::{OtherWriter, TableOriginSet},
        step::SqlWriteStep,
        store::{SqlSinkConnection, SqlSinkDatabase},
        table::SqlTargetTable,
    },
};
use hermod_sdk::{
    Batch, Column, CommittedOffset, ConnectorError, ErrorKind, IndexDefinition, Position,
    SinkContext, fingerprint,
};

use self::{
    hidden_triggers::TriggerWatch,
    stream::{PreparedInsert, StreamedInsert},
};
use super::{
    MysqlOptions,
    alter::{MysqlAlterBuilder, SURROGATE_KEY, SURROGATE_KEY_TYPE},
    auto_increment,
    column_type::mysql_types,
    describe,
    error::{classify_error, ddl_error, with_hint},
};
use crate::{
    client::{MysqlSession, quote_identifier, quote_literal},
    config::MysqlConnectOptions,
    error::MysqlSessionError,
};

/// Strict mode: no silent truncation of strings or clamping of numbers, and zeros are stored as
/// given.
const SQL_MODE: &str =
    "STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION";

/// How long the server keeps an idle connection open, even in the middle of a transaction.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// Connection settings for the target server.
pub(crate) struct MysqlSinkTarget {
    connect_options: MysqlConnectOptions,
    creates_tables: bool,
    refuses_triggers: bool,
    /// Maximum time to wait for a lock on a table, in seconds.
    lock_timeout_seconds: u64,
    /// False once a prepared statement has failed. It outlives a connection, because a proxy may
    /// answer such a statement by disconnecting.
    can_prepare: Arc<AtomicBool>,
}

impl MysqlSinkTarget {
    pub(crate) fn new(options: &MysqlOptions) -> Result<Self, ConnectorError> {
        Ok(Self {
            connect_options: options.connect_options()?,
            creates_tables: options.create_table,
            refuses_triggers: options.write_settings()?.forbids_triggers(),
            lock_timeout_seconds: options.timeout_ms.div_ceil(1000),
            can_prepare: Arc::new(AtomicBool::new(true)),
        })
    }
}

/// A connection. Dropping it closes the socket, which rolls back any open transaction.
pub(crate) struct MysqlSinkConnection {
    session: MysqlSession,
    offset_table: String,
    /// Maximum statement size that the server accepts, in bytes.
    max_packet: usize,
    /// A collation under which all distinct strings compare as different.
    binary_collation: &'static str,
    /// Whether the server rejects tables without a primary key.
    requires_primary_key: bool,
    /// Staging tables created in this session.
    staging: HashSet<String>,
    trigger_watch: Option<TriggerWatch>,
    stream: Option<StreamedInsert>,
    prepared_insert: Option<PreparedInsert>,
    can_prepare: Arc<AtomicBool>,
    is_broken: bool,
}

/// Connects and configures the session for writing.
pub(crate) async fn connect(
    options: &MysqlConnectOptions,
) -> Result<(MysqlSession, String), ConnectorError> {
    let mut session = MysqlSession::connect(options).await.map_err(with_hint)?;
    let mode =
        format!("SET SESSION sql_mode = '{SQL_MODE}', foreign_key_checks = 1, unique_checks = 1");
    session.run(&mode).await?;
    // I5: closing a suspended owner's connection rolls back its transaction, so that the next owner
    // can proceed.
    let idle_seconds = IDLE_TIMEOUT.as_secs();
    session
        .run(&format!("SET SESSION wait_timeout = {idle_seconds}"))
        .await?;
    let row = session.row("SELECT DATABASE()").await?;
    let database = row.as_ref().map(|row| row.text(0)).unwrap_or_default();
    if database.is_empty() {
        let message = "no database is configured, so the sink cannot store its committed offsets";
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("specify a database in `dbname` or in the connection string"));
    }
    Ok((session, database))
}

#[async_trait]
impl SqlSinkDatabase for MysqlSinkTarget {
    type Store = MysqlSinkConnection;

    async fn connect(&self) -> Result<MysqlSinkConnection, ConnectorError> {
        let (mut session, database) = connect(&self.connect_options).await?;
        let max_allowed_packet = session.row("SELECT @@max_allowed_packet").await?;
        let max_allowed_packet = max_allowed_packet
            .and_then(|row| row.number(0))
            .unwrap_or(1 << 20) as usize;
        let binary_collation = if session.is_mariadb() {
            "utf8mb4_nopad_bin"
        } else {
            "utf8mb4_0900_bin"
        };
        let available = session
            .row(&format!("SHOW COLLATION LIKE '{binary_collation}'"))
            .await?;
        // Each server has at most one of these settings.
        let key_requirement = session
            .row(
                "SHOW VARIABLES WHERE Variable_name IN ('sql_require_primary_key', 'innodb_force_primary_key') \
                 AND Value = 'ON'",
            )
            .await?;
        // The default is a year, and DDL is exempt from the timeout of a write.
        let lock_timeout = format!(
            "SET SESSION lock_wait_timeout = {}",
            self.lock_timeout_seconds
        );
        session.run(&lock_timeout).await?;
        let offset_table = format!("{}.hermod_tokens", quote_identifier(&database));
        let mut connection = MysqlSinkConnection {
            session,
            offset_table,
            // Leave room for the command byte.
            max_packet: max_allowed_packet - 1024.min(max_allowed_packet / 2),
            binary_collation: if available.is_some() {
                binary_collation
            } else {
                "utf8mb4_bin"
            },
            requires_primary_key: key_requirement.is_some(),
            staging: HashSet::new(),
            trigger_watch: None,
            stream: None,
            prepared_insert: None,
            can_prepare: self.can_prepare.clone(),
            is_broken: false,
        };
        connection.ensure_offset_table(self.creates_tables).await?;
        if self.refuses_triggers {
            connection.watch_triggers().await;
        }
        Ok(connection)
    }
}

impl MysqlSinkConnection {
    /// Runs DDL statements.
    async fn run_ddl(&mut self, statements: &[String]) -> Result<(), ConnectorError> {
        for sql in statements {
            let Err(error) = self.run(sql).await else {
                continue;
            };
            match error.code() {
                // Another node may have just added the same column.
                Some(1060) if sql.starts_with("ALTER") => {}
                // A privilege is missing, at the database, table or global level.
                Some(1044 | 1142 | 1227) => {
                    let hint = format!(
                        "grant the user the missing privilege, or run this as another user: {sql}"
                    );
                    return Err(ConnectorError::from(error).with_remedy(hint));
                }
                _ => return Err(ddl_error(error)),
            }
        }
        Ok(())
    }

    /// Runs a potentially slow statement.
    async fn run(&mut self, sql: &str) -> Result<(), MysqlSessionError> {
        if self.session.query(sql).await? {
            while self.session.next_row().await?.is_some() {}
        }
        Ok(())
    }

    async fn write(
        &mut self,
        sql: &str,
        table: Option<&SqlTargetTable>,
    ) -> Result<(), SqlTransactionError> {
        self.run(sql).await.map_err(|error| {
            self.is_broken |= error.code().is_none();
            classify_error(error, table)
        })
    }
}

#[async_trait]
impl SqlTextClient for MysqlSinkConnection {
    const BEGIN: &'static str = "START TRANSACTION";
    const LOCK: &'static str = " FOR UPDATE";
    const ON_CONFLICT_IGNORE: &'static str = "ON DUPLICATE KEY UPDATE stream = VALUES(stream)";

    async fn query_as_text(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError> {
        let rows = self.session.rows(sql).await.map_err(|error| {
            self.is_broken |= error.code().is_none();
            with_hint(error)
        })?;
        let value =
            |field: Option<&[u8]>| field.map(|bytes| String::from_utf8_lossy(bytes).into_owned());
        Ok(rows
            .iter()
            .map(|row| row.fields().map(value).collect())
            .collect())
    }

    fn literal(&self, text: &str) -> String {
        quote_literal(text)
    }

    fn offset_table_name(&self) -> &str {
        &self.offset_table
    }
}

#[async_trait]
impl SqlSinkConnection for MysqlSinkConnection {
    // Each part costs a round trip.
    const STREAM_PART_ROWS: usize = 1024;

    fn quoted(&self, name: &str) -> String {
        quote_identifier(name)
    }

    async fn definition_hashes(
        &mut self,
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        self.end_stream().await?;

        let names: Vec<_> = tables.iter().map(|table| &table.name).collect();
        Ok(describe::definition_hashes(&mut self.session, &names)
            .await
            .map_err(with_hint)?)
    }

    async fn describe(
        &mut self,
        name: &SqlTableName,
    ) -> Result<Option<SqlTargetTable>, ConnectorError> {
        describe::describe(&mut self.session, name).await
    }

    async fn types(&mut self, columns: &[Column]) -> Result<Vec<String>, ConnectorError> {
        Ok(mysql_types(&[], columns, self.binary_collation))
    }

    fn create_table_suffix(&self) -> &'static str {
        " ENGINE = InnoDB DEFAULT CHARACTER SET utf8mb4"
    }

    fn surrogate_key(&self) -> Option<String> {
        let definition =
            format!("{SURROGATE_KEY} {SURROGATE_KEY_TYPE}, PRIMARY KEY ({SURROGATE_KEY})");
        self.requires_primary_key.then_some(definition)
    }

    async fn has_schema(&mut self, name: &str) -> Result<bool, ConnectorError> {
        let sql = format!(
            "SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}",
            quote_literal(name)
        );
        Ok(self.session.row(&sql).await?.is_some())
    }

    async fn advance_column_sequence(
        &mut self,
        table: &SqlTargetTable,
        column: usize,
        next: i128,
    ) -> Result<bool, ConnectorError> {
        let current = auto_increment::next_value(&mut self.session, table, column).await?;
        if current.is_some_and(|current| i128::from(current) < next) {
            self.run_ddl(&[format!("ALTER TABLE {} AUTO_INCREMENT = {next}", table.sql)])
                .await?;
        }
        Ok(current.is_some())
    }

    async fn advance_sequence(
        &mut self,
        name: &SqlTableName,
        next: i128,
    ) -> Result<bool, ConnectorError> {
        Ok(auto_increment::advance_sequence(&mut self.session, name, next).await?)
    }

    async fn is_empty(&mut self, table: &SqlTargetTable) -> Result<bool, ConnectorError> {
        let query = format!("SELECT '' FROM {} LIMIT 1", table.sql);
        Ok(self.query_as_text(&query).await?.is_empty())
    }

    async fn indexes(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<Vec<IndexDefinition>, ConnectorError> {
        Ok(describe::indexes(&mut self.session, table).await?)
    }

    async fn alter_table_sql(
        &mut self,
        table: &SqlTargetTable,
        alteration: &TableAlteration,
    ) -> Result<Vec<String>, ConnectorError> {
        let query = format!("SHOW CREATE TABLE {}", table.sql);
        let row = self.session.row(&query).await.map_err(with_hint)?;
        let create_sql = row.map(|row| row.text(1)).unwrap_or_default();
        let builder = MysqlAlterBuilder {
            table,
            create_sql: &create_sql,
            binary_collation: self.binary_collation,
            requires_primary_key: self.requires_primary_key,
        };
        Ok(builder.statement(alteration)?.into_iter().collect())
    }

    async fn set_schema_lock(
        &mut self,
        cx: &SinkContext,
        is_locked: bool,
    ) -> Result<(), ConnectorError> {
        let owner = [&*self.offset_table, &*cx.workflow, &*cx.sink].join("\0");
        let name = format!("'hermod_{:016x}'", fingerprint(owner.as_bytes()));
        if !is_locked {
            let release = format!("SELECT RELEASE_LOCK({name})");
            return self.query_as_text(&release).await.map(drop);
        }
        let acquire = format!("SELECT GET_LOCK({name}, 1)");
        let row = self.session.row(&acquire).await?;
        if row.and_then(|row| row.number(0)) == Some(1) {
            return Ok(());
        }
        let message = "an earlier connection of the sink is still changing a table";
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn rename_columns(
        &mut self,
        table: &SqlTargetTable,
        renames: &[(String, String)],
    ) -> Result<(), ConnectorError> {
        let mut clauses = Vec::with_capacity(renames.len());
        for (from, to) in renames {
            let (from, to) = (quote_identifier(from), quote_identifier(to));
            clauses.push(format!("RENAME COLUMN {from} TO {to}"));
        }
        let sql = format!("ALTER TABLE {} {}", table.sql, clauses.join(", "));
        self.run(&sql).await.map_err(ddl_error)
    }

    async fn load_table_state(
        &mut self,
        cx: &SinkContext,
        key: &str,
    ) -> Result<Vec<u8>, ConnectorError> {
        offset_table::load_table_state(self, cx, key).await
    }

    async fn save_table_state(
        &mut self,
        cx: &SinkContext,
        key: &str,
        state: &[u8],
    ) -> Result<(), ConnectorError> {
        offset_table::save_table_state(self, cx, key, state).await
    }

    async fn execute_ddl(
        &mut self,
        _: &SqlTableName,
        statements: &[String],
    ) -> Result<(), ConnectorError> {
        self.run_ddl(statements).await
    }

    async fn acquire_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        offset_table::acquire(self, cx).await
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
        origins: &TableOriginSet,
    ) -> Result<TableOriginSet, ConnectorError> {
        offset_table::record_origins(self, cx, origins).await
    }

    async fn begin(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
    ) -> Result<LockedSqlOffset, ConnectorError> {
        if let Some(watch) = &mut self.trigger_watch {
            watch.is_active = batch
                .records
                .iter()
                .all(|record| record.message.is_from_database_server());
        }
        offset_table::begin(self, cx, batch).await
    }

    async fn begin_truncate(&mut self) -> Result<(), SqlTransactionError> {
        if let Some(watch) = &mut self.trigger_watch {
            watch.is_active = true;
        }
        self.write("START TRANSACTION", None).await
    }

    async fn apply(&mut self, steps: &[SqlWriteStep<'_>]) -> Result<(), SqlTransactionError> {
        self.close_prepared_insert().await?;
        for run in steps
            .chunk_by(|one, next| one.as_replica == next.as_replica)
            .collect::<Vec<_>>()
        {
            if run[0].as_replica {
                self.apply_unchecked(run).await?;
            } else {
                self.apply_steps(run).await?;
            }
        }
        Ok(())
    }

    fn can_stream_into(&self, _table: &SqlTargetTable) -> bool {
        true
    }

    async fn stream_insert(&mut self, part: &SqlWriteStep<'_>) -> Result<(), SqlTransactionError> {
        self.stream_part(part).await
    }

    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError> {
        // Only a rollback follows an abandoned insert, so a rejection no longer matters.
        if let Err(SqlTransactionError::Other(error)) = self.end_stream().await {
            return Err(error.into());
        }
        self.write(sql, None).await
    }

    async fn commit(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError> {
        let update = offset_table::update_offset_sql(self, cx, batch, last, position)?;
        self.write(&update, None).await?;
        self.write("COMMIT", None).await
    }

    fn is_closed(&self) -> bool {
        self.is_broken
    }

    async fn close(self) {}
}
