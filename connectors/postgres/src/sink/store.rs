//! The PostgreSQL backend of the shared SQL sink.

mod alter;
mod backend;
mod blocks;
mod column_type;
pub(super) mod configured;
mod ddl;
mod definitions;
pub(crate) mod describe;
mod encoding;
mod foreign_keys;
mod keyless;
mod late_key;
mod open_copy;
mod pipelined;
mod references;
pub(super) mod replica;
mod row_security;
mod sequence;
mod single_statement;
mod statement;
mod statement_cache;
mod steps;
mod wal_writer;

use std::{slice, sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::offset::LockedSqlOffset;
use hermod_connectors_sql::{
    name::SqlTableName,
    sink::{
        WritePath,
        alteration::{TableAlteration, rename_columns_sql},
        block::SqlBlockLoad,
        configured::ConfiguredTable,
        error::SqlTransactionError,
        origins::{OtherWriter, TableOriginSet},
        step::SqlWriteStep,
        store::{ReplicaWrite, SqlSinkConnection},
        table::SqlTargetTable,
    },
};
use hermod_sdk::{
    Batch, Column, CommittedOffset, ConnectorError, ErrorKind, IndexDefinition, Position,
    SinkContext, Text, internal::BrokenForeignKey,
};
use tokio::{task::JoinSet, time::timeout};
use tokio_postgres::types::Type;

use super::{
    PostgresOptions,
    eviction::{EvictionScope, evict},
    offsets::{self, PgOffsetStatements},
};
use crate::{
    client::{PgClient, pipeline::pipeline},
    config::address::PgConnectSettings,
    error::{connector_error, ddl_error, transaction_error},
    name::{check_length, quoted},
};
use ddl::{run_ddl, until_answer_is_lost};
use definitions::DefinitionQueries;
use foreign_keys::CheckedForeignKeys;
use open_copy::OpenCopy;
use statement_cache::StatementCache;
use wal_writer::WalWriterWaker;

pub(crate) use backend::PgSinkBackend;

/// Timeout for closing a connection gracefully.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A batch of up to this many rows reuses the server's cached plans.
const SMALL_BATCH_ROWS: usize = 128;

/// A connection with its prepared statements.
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct PgStoreConnection {
    pub(crate) client: PgClient,
    settings: PgConnectSettings,
    /// The current user, quoted.
    user: String,
    timeout: Duration,
    offset_table: String,
    offset_statements: PgOffsetStatements,
    definitions: DefinitionQueries,
    statements: StatementCache,
    /// Whether the session outlasts a transaction, and whether the current one uses its cached plans.
    can_reuse_plans: bool,
    reuses_plans: bool,
    /// The types that were chosen since tables were last described, each for a column without its name.
    new_column_types: Vec<(Column, String)>,
    open_copy: Option<OpenCopy>,
    /// The name and definition of the key that the transaction has suspended.
    dropped_key: Option<String>,
    wal_writer: Option<Arc<WalWriterWaker>>,
    configured: Option<Arc<ConfiguredTable>>,
    configured_options: Option<PostgresOptions>,
    driver: JoinSet<()>,
    /// Whether the sink acts as a replica, and its user is allowed to.
    sets_role: bool,
    may_have_kept_role: bool,
    checked_keys: CheckedForeignKeys,
    warns_of_triggers: bool,
    is_yugabyte: bool,
    accepts_unlogged: bool,
}

impl PgStoreConnection {
    /// Lets the target's event triggers see the DDL that follows.
    async fn reset_role(&self) -> Result<(), ConnectorError> {
        if !self.may_have_kept_role {
            return Ok(());
        }
        self.client
            .batch_execute("RESET session_replication_role")
            .await
            .map_err(connector_error)
    }

    /// Terminates a former owner's session that keeps the sink's offset rows locked for too long.
    async fn evict(&self, cx: &SinkContext, scope: EvictionScope) -> Result<(), ConnectorError> {
        if self.is_yugabyte {
            return Ok(());
        }
        evict(&self.client, &self.offset_table, cx, scope, self.timeout).await
    }
}

fn is_small(batch: &Batch) -> bool {
    batch.records.len() <= SMALL_BATCH_ROWS
        && batch
            .records
            .iter()
            .all(|record| record.message.block().is_none())
}

#[async_trait]
impl SqlSinkConnection for PgStoreConnection {
    fn quoted(&self, name: &str) -> String {
        quoted(name)
    }

    fn configured_table(&self) -> Option<Arc<ConfiguredTable>> {
        self.configured.clone()
    }

    async fn reload_configured_table(&mut self) -> Result<(), ConnectorError> {
        self.statements.clear();
        if let Some(options) = &self.configured_options {
            self.configured = Some(Arc::new(configured::ensure(&self.client, options).await?));
        }
        Ok(())
    }

    async fn definition_hashes(
        &mut self,
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        let query = self
            .definitions
            .hashes(&self.client, tables, self.reuses_plans);
        let Some(copy) = self.open_copy.take() else {
            return Ok(query.await?);
        };

        // Pipelined. If the COPY fails, so does the query.
        let (copied, hashes) = tokio::join!(biased; copy.finish(), query);
        copied.map_err(transaction_error)?;
        Ok(hashes?)
    }

    async fn describe(
        &mut self,
        name: &SqlTableName,
    ) -> Result<Option<SqlTargetTable>, ConnectorError> {
        let mut tables = self.describe_all(slice::from_ref(name)).await?;
        Ok(tables.pop().flatten())
    }

    async fn describe_all(
        &mut self,
        names: &[SqlTableName],
    ) -> Result<Vec<Option<SqlTargetTable>>, ConnectorError> {
        for name in names {
            for part in name.schema.iter().chain([&name.table]) {
                check_length(part).map_err(|error| {
                    ConnectorError::new(ErrorKind::ACTION_REQUIRED, error.to_string())
                })?;
            }
        }

        // Tables are described before any is created, and a user may have added a type by now.
        self.new_column_types.clear();
        // A prepared statement keeps the types that its parameters had.
        self.statements.clear();

        let mut tables = describe::describe_all(&self.client, names, self.accepts_unlogged).await?;
        for table in tables.iter_mut().flatten() {
            table.allows_bulk_load &= !self.is_yugabyte;
            if !self.warns_of_triggers {
                table.skippable_triggers.clear();
            }
        }
        Ok(tables)
    }

    async fn similar_table(&mut self, name: &SqlTableName) -> Option<String> {
        describe::similar_table(&self.client, name).await
    }

    async fn types(&mut self, columns: &[Column]) -> Result<Vec<String>, ConnectorError> {
        let client = &self.client;
        let chosen = &self.new_column_types;
        let lookups: Vec<_> = columns
            .iter()
            .map(|column| async move {
                let mut column = column.clone();
                column.name = Text::new();
                match chosen.iter().find(|(other, _)| *other == column) {
                    Some((_, type_name)) => Ok((None, type_name.clone())),
                    None => column_type::target_type(client, &column)
                        .await
                        .map(|type_name| (Some(column), type_name)),
                }
            })
            .collect();

        let mut types = Vec::with_capacity(columns.len());
        for result in pipeline(lookups).await {
            let (new, type_name) = result?;
            self.new_column_types
                .extend(new.map(|column| (column, type_name.clone())));
            types.push(type_name);
        }
        Ok(types)
    }

    async fn has_schema(&mut self, name: &str) -> Result<bool, ConnectorError> {
        let query = "SELECT to_regnamespace($1) IS NOT NULL";
        let row = self
            .client
            .query_typed_one(query, &[(&quoted(name), Type::TEXT)])
            .await;
        row.and_then(|row| row.try_get(0)).map_err(connector_error)
    }

    async fn admit_replica(&mut self, write: &ReplicaWrite<'_>) -> Result<(), ConnectorError> {
        let table = write.table;
        if self.sets_role || (!table.effects.has_triggers && self.admit_foreign_keys(write).await?)
        {
            return Ok(());
        }
        Err(replica::privilege_error(
            std::slice::from_ref(&table.name),
            &self.user,
        ))
    }

    async fn broken_foreign_keys(
        &mut self,
        tables: &[SqlTargetTable],
    ) -> Result<Vec<BrokenForeignKey>, ConnectorError> {
        references::broken_foreign_keys(self, tables).await
    }

    async fn advance_column_sequence(
        &mut self,
        table: &SqlTargetTable,
        column: usize,
        next: i128,
    ) -> Result<bool, ConnectorError> {
        sequence::advance_column(&self.client, table, column, next, &self.user).await
    }

    async fn advance_sequence(
        &mut self,
        name: &SqlTableName,
        next: i128,
    ) -> Result<bool, ConnectorError> {
        sequence::advance_named(&self.client, name, next, &self.user).await
    }

    async fn descendants(&mut self, table: &SqlTargetTable) -> Result<Vec<String>, ConnectorError> {
        describe::descendants(&self.client, table).await
    }

    async fn is_empty(&mut self, table: &SqlTargetTable) -> Result<bool, ConnectorError> {
        let query = format!("SELECT '' FROM {} LIMIT 1", table.sql);
        let rows = self.client.query_typed(&query, &[]).await;
        Ok(rows.map_err(connector_error)?.is_empty())
    }

    async fn may_have_row(
        &mut self,
        table: &SqlTargetTable,
        key: &[(hermod_sdk::Text, String)],
    ) -> Result<bool, ConnectorError> {
        let query = table.row_query(key, |name| self.quoted(name), crate::quote::literal);
        let rows = self.client.query_typed(&query, &[]).await;
        Ok(!rows.map_err(connector_error)?.is_empty())
    }

    async fn indexes(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<Vec<IndexDefinition>, ConnectorError> {
        describe::indexes(&self.client, table).await
    }

    async fn alter_table_sql(
        &mut self,
        table: &SqlTargetTable,
        alteration: &TableAlteration,
    ) -> Result<Vec<String>, ConnectorError> {
        alter::alter_table_sql(&self.client, table, alteration).await
    }

    async fn rename_columns(
        &mut self,
        table: &SqlTargetTable,
        renames: &[(String, String)],
    ) -> Result<(), ConnectorError> {
        self.reset_role().await?;

        let statements = rename_columns_sql(&table.sql, renames, quoted).join("; ");
        self.client
            .batch_execute(&statements)
            .await
            .map_err(ddl_error)
    }

    async fn load_table_states(
        &mut self,
        cx: &SinkContext,
        keys: &[String],
    ) -> Result<Vec<Vec<u8>>, ConnectorError> {
        offsets::load_table_states(&self.client, &self.offset_table, cx, keys).await
    }

    async fn save_table_states(
        &mut self,
        cx: &SinkContext,
        states: &[(String, Vec<u8>)],
    ) -> Result<(), ConnectorError> {
        offsets::save_table_states(&self.client, &self.offset_table, cx, states).await
    }

    async fn execute_ddl(
        &mut self,
        table: &SqlTableName,
        statements: &[String],
    ) -> Result<(), ConnectorError> {
        self.reset_role().await?;
        self.may_have_kept_role = false;

        let ddl = run_ddl(
            &self.client,
            table,
            statements,
            self.is_yugabyte,
            self.timeout,
        );
        tokio::select! {
            result = ddl => result,
            error = until_answer_is_lost(&self.settings, table, self.timeout), if !self.is_yugabyte => Err(error),
        }
    }

    async fn acquire_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        self.evict(cx, EvictionScope::for_ownership(cx.tenure))
            .await?;
        offsets::claim(&mut self.client, &self.offset_table, cx).await
    }

    async fn release_stale_locks(&mut self, cx: &SinkContext) -> Result<(), ConnectorError> {
        self.evict(cx, EvictionScope::OwnStream).await
    }

    async fn read_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        offsets::read_all(&self.client, &self.offset_table, cx).await
    }

    async fn rewind(&mut self, cx: &SinkContext, last: Option<u64>) -> Result<(), ConnectorError> {
        offsets::rewind(&self.client, &self.offset_table, cx, last).await
    }

    async fn other_writers(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<OtherWriter>, ConnectorError> {
        offsets::other_writers(&self.client, &self.offset_table, cx).await
    }

    async fn record_origins(
        &mut self,
        cx: &SinkContext,
        origins: &TableOriginSet,
    ) -> Result<TableOriginSet, ConnectorError> {
        offsets::record_origins(&self.client, &self.offset_table, cx, origins).await
    }

    async fn begin(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
    ) -> Result<LockedSqlOffset, ConnectorError> {
        self.checked_keys.begin(batch);
        self.reuses_plans = self.can_reuse_plans && is_small(batch);

        let owner = (&*cx.workflow, &*cx.sink);
        let ignores_cached_plans = self.can_reuse_plans && !self.reuses_plans;
        self.offset_statements
            .begin(&self.client, owner, batch, ignores_cached_plans)
            .await
    }

    fn can_pipeline(&self, batch: &Batch) -> bool {
        self.can_reuse_plans && is_small(batch)
    }

    async fn commit_pipelined(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
        confirmed: u64,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Option<WritePath>, SqlTransactionError> {
        let advance = offsets::OffsetAdvance::new(cx, batch, confirmed)?;
        self.commit_steps(batch, &advance, steps, tables)
            .await
            .map_err(|error| self.checked_keys.pause_for_parent(error, &self.user))
    }

    async fn apply(&mut self, steps: &[SqlWriteStep<'_>]) -> Result<(), SqlTransactionError> {
        self.apply_and_hash_definitions(steps, &[]).await.map(drop)
    }

    async fn apply_and_hash_definitions(
        &mut self,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        self.apply_steps(steps, tables)
            .await
            .map_err(|error| self.checked_keys.pause_for_parent(error, &self.user))
    }

    fn can_stream_into(&self, table: &SqlTargetTable) -> bool {
        // No statement can advance a sequence while a COPY is open.
        let mut columns = table.columns.iter();
        table.allows_bulk_load
            && !table.has_deferrable_key
            && !columns.any(|column| column.has_copied_sequence)
    }

    async fn stream_insert(&mut self, part: &SqlWriteStep<'_>) -> Result<(), SqlTransactionError> {
        if self.sets_role && self.open_copy.is_none() {
            self.execute(replica::set_role_sql(part.as_replica)).await?;
        }
        self.open_copy = Some(self.copy(part).await?);
        Ok(())
    }

    fn abort_stream(&mut self) {
        self.open_copy = None;
    }

    fn can_load_blocks(&self, load: &SqlBlockLoad<'_>) -> bool {
        self.can_stream_into(load.table) && blocks::is_readable(load)
    }

    async fn load_blocks(&mut self, load: &SqlBlockLoad<'_>) -> Result<(), SqlTransactionError> {
        self.copy_blocks(load).await
    }

    fn can_preload(&self) -> bool {
        // Open transactions could take all sessions of a pool.
        !self.client.is_pooled() && !self.is_yugabyte
    }

    async fn begin_preload(&mut self) -> Result<(), SqlTransactionError> {
        let limits = ddl::lift_timeout_sql(self.timeout);
        self.execute(&format!("{}; {limits}", offsets::BEGIN)).await
    }

    async fn lock_offset(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
    ) -> Result<LockedSqlOffset, SqlTransactionError> {
        let owner = (&*cx.workflow, &*cx.sink);
        Ok(self
            .offset_statements
            .lock(&self.client, owner, batch)
            .await?)
    }

    async fn suspend_key(&mut self, table: &SqlTargetTable) -> Result<bool, SqlTransactionError> {
        self.drop_key(table).await
    }

    async fn restore_key(&mut self, table: &SqlTargetTable) -> Result<(), SqlTransactionError> {
        self.add_key(table).await
    }

    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError> {
        self.client
            .batch_execute(sql)
            .await
            .map_err(transaction_error)
    }

    async fn check_constraints_immediately(&mut self) -> Result<(), SqlTransactionError> {
        // A deferred constraint would fail only at commit, without identifying the row.
        self.execute("SET CONSTRAINTS ALL IMMEDIATE").await
    }

    async fn commit(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError> {
        let owner = (&*cx.workflow, &*cx.sink);
        self.offset_statements
            .commit(&self.client, owner, batch, last, position)
            .await
    }

    fn is_closed(&self) -> bool {
        self.client.is_closed()
    }

    async fn close(self) {
        let Self {
            client,
            driver,
            open_copy,
            ..
        } = self;
        drop((open_copy, client));
        if timeout(CLOSE_TIMEOUT, driver.join_all()).await.is_err() {
            tracing::debug!("the connection to PostgreSQL did not close in time; aborting it");
        }
    }
}
