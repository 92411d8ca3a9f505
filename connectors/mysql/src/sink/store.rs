//! The MySQL backend of the generic SQL sink.

mod connect;
mod hidden_triggers;
mod offsets;
mod script;
mod steps;
mod stream;

use std::{
    collections::HashSet,
    sync::{Arc, atomic::AtomicBool},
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
        store::SqlSinkConnection,
        table::SqlTargetTable,
    },
};
use hermod_sdk::{
    Batch, Column, CommittedOffset, ConnectorError, ErrorKind, IndexDefinition, Position,
    SinkContext, fingerprint, internal::BrokenForeignKey,
};

use self::{
    hidden_triggers::TriggerWatch,
    stream::{PreparedInsert, StreamedInsert},
};
use super::{
    alter::{MysqlAlterBuilder, SURROGATE_KEY, SURROGATE_KEY_TYPE, needs_create_sql},
    auto_increment,
    column_type::mysql_types,
    describe,
    error::{classify_error, ddl_error, with_hint},
    references::broken_foreign_keys,
};
use crate::client::{MysqlSession, MysqlTextRow, quote_identifier, quote_literal};

pub(crate) use self::connect::{MysqlSinkTarget, connect};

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

impl MysqlSinkConnection {
    /// Runs DDL statements until one fails.
    async fn run_ddl(&mut self, mut statements: &[String]) -> Result<(), ConnectorError> {
        loop {
            let outcome = self.session.run_script(statements).await;
            let Some(error) = outcome.error else {
                return Ok(());
            };

            let sql = &statements[outcome.responses.len()];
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
            statements = &statements[outcome.responses.len() + 1..];
        }
    }

    /// Runs potentially slow statements that write no target table, until one fails.
    async fn write(&mut self, statements: &[&str]) -> Result<(), SqlTransactionError> {
        let Some(error) = self.session.run_script(statements).await.error else {
            return Ok(());
        };
        self.is_broken |= error.code().is_none();
        Err(classify_error(error, None))
    }
}

fn text_rows(rows: &[MysqlTextRow]) -> Vec<SqlTextRow> {
    let value =
        |field: Option<&[u8]>| field.map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    rows.iter()
        .map(|row| row.fields().map(value).collect())
        .collect()
}

#[async_trait]
impl SqlTextClient for MysqlSinkConnection {
    const BEGIN: &'static str = "START TRANSACTION";
    const LOCK: &'static str = " FOR UPDATE";
    const ON_CONFLICT_IGNORE: &'static str = "ON DUPLICATE KEY UPDATE stream = VALUES(stream)";

    async fn query_as_text(&mut self, sql: &str) -> Result<Vec<SqlTextRow>, ConnectorError> {
        let mut results = self.query_all_as_text(&[sql]).await?;
        Ok(results.pop().unwrap_or_default())
    }

    async fn query_all_as_text(
        &mut self,
        statements: &[&str],
    ) -> Result<Vec<Vec<SqlTextRow>>, ConnectorError> {
        let results = self
            .session
            .rows_of_all(statements)
            .await
            .map_err(|error| {
                self.is_broken |= error.code().is_none();
                with_hint(error)
            })?;
        Ok(results.iter().map(|rows| text_rows(rows)).collect())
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
        self.apply_and_hash_definitions(&[], tables).await
    }

    async fn describe(
        &mut self,
        name: &SqlTableName,
    ) -> Result<Option<SqlTargetTable>, ConnectorError> {
        describe::describe(&mut self.session, name).await
    }

    async fn describe_all(
        &mut self,
        names: &[SqlTableName],
    ) -> Result<Vec<Option<SqlTargetTable>>, ConnectorError> {
        let tables = describe::describe_each(&mut self.session, names).await?;
        tables.into_iter().collect()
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

    async fn broken_foreign_keys(
        &mut self,
        tables: &[SqlTargetTable],
    ) -> Result<Vec<BrokenForeignKey>, ConnectorError> {
        broken_foreign_keys(&mut self.session, tables).await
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

    async fn may_have_row(
        &mut self,
        table: &SqlTargetTable,
        key: &[(hermod_sdk::Text, String)],
    ) -> Result<bool, ConnectorError> {
        let query = table.row_query(key, |name| self.quoted(name), quote_literal);
        Ok(!self.query_as_text(&query).await?.is_empty())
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
        let mut create_sql = String::new();
        if needs_create_sql(table, alteration) {
            let query = format!("SHOW CREATE TABLE {}", table.sql);
            let row = self.session.row(&query).await.map_err(with_hint)?;
            create_sql = row.map_or_default(|row| row.text(1));
        }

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
        let outcome = self.session.run_script(&[sql]).await;
        outcome.into_result().map(drop).map_err(ddl_error)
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
        offset_table::save_table_states(self, cx, states).await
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
        self.write(&["START TRANSACTION"]).await
    }

    async fn apply(&mut self, steps: &[SqlWriteStep<'_>]) -> Result<(), SqlTransactionError> {
        self.run_steps(steps, &[]).await.map(drop)
    }

    async fn apply_and_hash_definitions(
        &mut self,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        self.end_stream().await?;
        self.run_steps(steps, tables).await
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
        self.write(&[sql]).await
    }

    async fn commit(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError> {
        let update = offset_table::update_offset_sql(self, cx, batch, last, position)?;
        // I3: the server does not run the commit if the update fails.
        self.write(&[&update, "COMMIT"]).await
    }

    fn is_closed(&self) -> bool {
        self.is_broken
    }

    async fn close(self) {}
}
