//! The database-specific operations that the SQL sinks need.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_kit::offset::LockedSqlOffset;
use hermod_sdk::{
    Batch, CommittedOffset, ConnectorError, IndexDefinition, Position, SinkContext, Text,
    internal::BrokenForeignKey,
};

use super::origins::{OtherWriter, TableOriginSet};
use super::stream_offset::WritePath;
use crate::{
    name::{SqlTableName, TableNameTemplate},
    sink::model::{
        alteration::TableAlteration, block::SqlBlockLoad, configured::ConfiguredTable,
        error::SqlTransactionError, replica::triggers_error, step::SqlWriteStep,
        table::SqlTargetTable,
    },
};

/// A database that a sink can write to.
#[async_trait]
pub trait SqlSinkDatabase: Send + Sync + 'static {
    /// An open connection.
    type Store: SqlSinkConnection;

    /// Connects, and creates the offset table if it is missing and creating it is allowed.
    async fn connect(&self) -> Result<Self::Store, ConnectorError>;

    /// Returns the server and the database, without credentials, if a secret may name them.
    fn location(&self) -> String {
        String::new()
    }

    /// Returns how many further connections may load the tables of a copy and build their indexes.
    fn job_connections(&self) -> usize {
        1
    }
}

/// An open connection. Dropping it closes the connection and aborts any open transaction.
#[async_trait]
pub trait SqlSinkConnection: Send + 'static {
    /// Number of rows per part of a streamed insert. Their cells should fit into the processor's cache.
    const STREAM_PART_ROWS: usize = 500;

    /// Quotes an identifier.
    fn quoted(&self, name: &str) -> String;

    /// Returns the sink's only table, as it was last described, if its columns are configured.
    fn configured_table(&self) -> Option<Arc<ConfiguredTable>> {
        None
    }

    /// Describes the configured table again.
    async fn reload_configured_table(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    /// Returns the current [`definition_hash`](SqlTargetTable::definition_hash) of those tables that
    /// exist, in any order and with one statement. It ends a streamed insert or a load of blocks, and
    /// reports their rejection.
    async fn definition_hashes(
        &mut self,
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError>;

    /// Describes a table. Returns `None` if it does not exist.
    async fn describe(
        &mut self,
        name: &SqlTableName,
    ) -> Result<Option<SqlTargetTable>, ConnectorError>;

    /// Describes several tables, in as few round trips as the database allows.
    async fn describe_all(
        &mut self,
        names: &[SqlTableName],
    ) -> Result<Vec<Option<SqlTargetTable>>, ConnectorError> {
        let mut tables = Vec::with_capacity(names.len());
        for name in names {
            tables.push(self.describe(name).await?);
        }
        Ok(tables)
    }

    /// Returns an existing table that the name of a missing one probably means. By default, only
    /// the name in lower case is tried.
    async fn similar_table(&mut self, name: &SqlTableName) -> Option<String> {
        let mut lower_case = name.clone();
        lower_case.table = name.table.to_lowercase();
        let table = self.describe(&lower_case).await.ok()??;
        Some(table.name.table)
    }

    /// Returns this database's type for each column of a new table.
    async fn types(
        &mut self,
        columns: &[hermod_sdk::Column],
    ) -> Result<Vec<String>, ConnectorError>;

    /// Returns the table options that follow the column list in `CREATE TABLE`.
    fn create_table_suffix(&self) -> &'static str {
        ""
    }

    /// Returns the definition of a primary key column for tables without a key, if the server
    /// requires one.
    fn surrogate_key(&self) -> Option<String> {
        None
    }

    /// Returns whether a schema exists.
    async fn has_schema(&mut self, name: &str) -> Result<bool, ConnectorError>;

    /// Fails if a table cannot be written as by a replica.
    async fn admit_replica(&mut self, write: &ReplicaWrite<'_>) -> Result<(), ConnectorError> {
        if write.table.effects.has_triggers {
            return Err(triggers_error(std::slice::from_ref(&write.table.name)));
        }
        Ok(())
    }

    /// Returns the foreign keys from and to these tables that some rows violate.
    async fn broken_foreign_keys(
        &mut self,
        _tables: &[SqlTargetTable],
    ) -> Result<Vec<BrokenForeignKey>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Makes the sequence or counter behind a column continue at `next` or later, and after the
    /// column's values. Returns whether there is one.
    async fn advance_column_sequence(
        &mut self,
        table: &SqlTargetTable,
        column: usize,
        next: i128,
    ) -> Result<bool, ConnectorError>;

    /// Makes a sequence continue at `next` or later. Returns whether it exists.
    async fn advance_sequence(
        &mut self,
        _name: &SqlTableName,
        _next: i128,
    ) -> Result<bool, ConnectorError> {
        Ok(false)
    }

    /// Returns the quoted names of a table's partitions or inheriting tables, at any depth.
    async fn descendants(
        &mut self,
        _table: &SqlTargetTable,
    ) -> Result<Vec<String>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Returns whether a table has no rows.
    async fn is_empty(&mut self, table: &SqlTargetTable) -> Result<bool, ConnectorError>;

    /// Returns false if a table has no row in which each of the columns has the value with that text.
    #[doc(hidden)]
    async fn may_have_row(
        &mut self,
        _table: &SqlTargetTable,
        _key: &[(Text, String)],
    ) -> Result<bool, ConnectorError> {
        Ok(true)
    }

    /// Lists a table's indexes on plain columns, including its primary key.
    async fn indexes(
        &mut self,
        table: &SqlTargetTable,
    ) -> Result<Vec<IndexDefinition>, ConnectorError>;

    /// Returns the statements that change a table, which are none if they would have no effect.
    /// Fails with [`Rejected`](hermod_sdk::ErrorKind::Rejected) if the change is not possible.
    async fn alter_table_sql(
        &mut self,
        table: &SqlTargetTable,
        alteration: &TableAlteration,
    ) -> Result<Vec<String>, ConnectorError>;

    /// Acquires or releases a lock that keeps the sink's other connections from renaming columns.
    /// It is needed only if DDL ends the transaction, and with it the lock on the offset row.
    async fn set_schema_lock(
        &mut self,
        cx: &SinkContext,
        is_locked: bool,
    ) -> Result<(), ConnectorError> {
        let _ = (cx, is_locked);
        Ok(())
    }

    /// Renames columns simultaneously and atomically: either in the open transaction, or after
    /// committing it. Errors are as for [`execute_ddl`](Self::execute_ddl).
    async fn rename_columns(
        &mut self,
        table: &SqlTargetTable,
        renames: &[(String, String)],
    ) -> Result<(), ConnectorError>;

    /// Reads the table state that is stored under a key. Empty if there is none.
    async fn load_table_state(
        &mut self,
        cx: &SinkContext,
        key: &str,
    ) -> Result<Vec<u8>, ConnectorError> {
        let mut states = self.load_table_states(cx, &[key.to_owned()]).await?;
        Ok(states.pop().unwrap_or_default())
    }

    /// Stores a table state, in the open transaction if there is one.
    async fn save_table_state(
        &mut self,
        cx: &SinkContext,
        key: &str,
        state: &[u8],
    ) -> Result<(), ConnectorError> {
        self.save_table_states(cx, &[(key.to_owned(), state.to_vec())])
            .await
    }

    /// Reads several table states, in the order of their keys.
    async fn load_table_states(
        &mut self,
        cx: &SinkContext,
        keys: &[String],
    ) -> Result<Vec<Vec<u8>>, ConnectorError>;

    /// Stores several table states, whose keys are distinct.
    async fn save_table_states(
        &mut self,
        cx: &SinkContext,
        states: &[(String, Vec<u8>)],
    ) -> Result<(), ConnectorError>;

    /// Runs DDL statements outside a transaction. Fails with
    /// [`Rejected`](hermod_sdk::ErrorKind::Rejected) if the table or its rows do not allow them.
    async fn execute_ddl(
        &mut self,
        table: &SqlTableName,
        statements: &[String],
    ) -> Result<(), ConnectorError>;

    /// Acquires the sink's rows in the offset table at the lease's epoch, and returns their
    /// committed offsets.
    async fn acquire_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError>;

    /// Returns the committed offsets again, without a lock.
    async fn read_offsets(
        &mut self,
        cx: &SinkContext,
    ) -> Result<Vec<CommittedOffset>, ConnectorError>;

    /// Releases any locks still held by one of this sink's earlier connections.
    async fn release_stale_locks(&mut self, cx: &SinkContext) -> Result<(), ConnectorError> {
        let _ = cx;
        Ok(())
    }

    /// Resets the stream's offset to an earlier sequence number.
    async fn rewind(&mut self, cx: &SinkContext, last: Option<u64>) -> Result<(), ConnectorError>;

    /// Adds origins to those recorded in the sink's fence row, and returns the combined set.
    async fn record_origins(
        &mut self,
        cx: &SinkContext,
        new: &TableOriginSet,
    ) -> Result<TableOriginSet, ConnectorError>;

    /// Reads the origins that other sinks have recorded in the same offset table.
    async fn other_writers(&mut self, cx: &SinkContext)
    -> Result<Vec<OtherWriter>, ConnectorError>;

    /// Starts a transaction and locks the stream's offset row.
    async fn begin(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
    ) -> Result<LockedSqlOffset, ConnectorError>;

    /// Returns whether [`commit_pipelined`](Self::commit_pipelined) may take a batch.
    fn can_pipeline(&self, _batch: &Batch) -> bool {
        false
    }

    /// In one round trip, runs a whole transaction: moves the offset to the end of the batch, runs the
    /// steps, checks that `tables` are as they were described, and commits.
    ///
    /// Returns `None`, having written nothing, if the batch needs [`begin`](Self::begin): for example,
    /// if the offset is not `confirmed`, a table was altered, or this writer is fenced.
    async fn commit_pipelined(
        &mut self,
        _cx: &SinkContext,
        _batch: &Batch,
        _confirmed: u64,
        _steps: &[SqlWriteStep<'_>],
        _tables: &[&SqlTargetTable],
    ) -> Result<Option<WritePath>, SqlTransactionError> {
        Ok(None)
    }

    /// Starts a transaction that empties tables outside any batch, and thus has no offset.
    async fn begin_truncate(&mut self) -> Result<(), SqlTransactionError> {
        self.execute("BEGIN").await
    }

    /// Runs steps in order in the open transaction.
    async fn apply(&mut self, steps: &[SqlWriteStep<'_>]) -> Result<(), SqlTransactionError>;

    /// Runs steps, and then returns the [`definition_hashes`](Self::definition_hashes) of `tables`.
    /// A database that can sends both in one round trip.
    async fn apply_and_hash_definitions(
        &mut self,
        steps: &[SqlWriteStep<'_>],
        tables: &[&SqlTargetTable],
    ) -> Result<Vec<u64>, SqlTransactionError> {
        self.apply(steps).await?;
        self.definition_hashes(tables).await
    }

    /// Returns whether the server can load a table's rows while later ones are still being decoded.
    fn can_stream_into(&self, _table: &SqlTargetTable) -> bool {
        false
    }

    /// Sends one part of a plain insert; all parts have the same table and columns. A rejection may
    /// be reported with any later part, or by the check of definitions that must follow the last.
    async fn stream_insert(&mut self, part: &SqlWriteStep<'_>) -> Result<(), SqlTransactionError> {
        self.apply(std::slice::from_ref(part)).await
    }

    /// Abandons an insert before its commit. The transaction must then be rolled back.
    fn abort_stream(&mut self) {}

    /// Returns whether the server can load blocks into their table as they are.
    fn can_load_blocks(&self, _load: &SqlBlockLoad<'_>) -> bool {
        false
    }

    /// Inserts blocks in the open transaction. Only more blocks of the same kind, the check of
    /// definitions or [`abort_stream`](Self::abort_stream) may follow. That check may report a rejection.
    async fn load_blocks(&mut self, _load: &SqlBlockLoad<'_>) -> Result<(), SqlTransactionError> {
        Err(SqlTransactionError::NeedsFallback)
    }

    /// Returns whether several connections can keep loaded blocks uncommitted, without holding up this one.
    fn can_preload(&self) -> bool {
        false
    }

    /// Starts a transaction for blocks that are not due yet, without locking the offset row.
    async fn begin_preload(&mut self) -> Result<(), SqlTransactionError> {
        Err(SqlTransactionError::NeedsFallback)
    }

    /// Locks the stream's offset row in the transaction of a preload.
    async fn lock_offset(
        &mut self,
        _cx: &SinkContext,
        _batch: &Batch,
    ) -> Result<LockedSqlOffset, SqlTransactionError> {
        Err(SqlTransactionError::NeedsFallback)
    }

    /// Removes the primary key of a table that the sink has just created, in the open transaction, if
    /// that is safe and makes a load faster. Returns whether it did.
    async fn suspend_key(&mut self, _table: &SqlTargetTable) -> Result<bool, SqlTransactionError> {
        Ok(false)
    }

    /// Ends the load of blocks, and builds the suspended key. This replaces the check of definitions.
    async fn restore_key(&mut self, _table: &SqlTargetTable) -> Result<(), SqlTransactionError> {
        Err(SqlTransactionError::NeedsFallback)
    }

    /// Runs a statement in the open transaction.
    async fn execute(&mut self, sql: &str) -> Result<(), SqlTransactionError>;

    /// Makes the database check deferred constraints after each statement.
    async fn check_constraints_immediately(&mut self) -> Result<(), SqlTransactionError> {
        Ok(())
    }

    /// Returns the current violations of deferred constraints, each identified in a way that is
    /// stable when its row is rewritten. Empty for databases where
    /// [`check_constraints_immediately`](Self::check_constraints_immediately) makes the checks
    /// immediate.
    async fn deferred_violations(&mut self) -> Result<Vec<String>, ConnectorError> {
        Ok(Vec::new())
    }

    /// Stores the offset in the same transaction as the data and commits both atomically.
    async fn commit(
        &mut self,
        cx: &SinkContext,
        batch: &Batch,
        last: u64,
        position: Option<&Position>,
    ) -> Result<(), SqlTransactionError>;

    /// Returns whether the connection is known to be closed.
    fn is_closed(&self) -> bool;

    /// Closes the connection gracefully.
    async fn close(self);
}

/// A table that is about to get captured changes.
pub struct ReplicaWrite<'a> {
    /// The table.
    pub table: &'a SqlTargetTable,
    /// Whether it is to be emptied.
    pub is_truncate: bool,
    /// Selects the tables that the sink may write to.
    pub route: &'a TableNameTemplate,
    pub(crate) origins: &'a TableOriginSet,
}

impl ReplicaWrite<'_> {
    /// Returns whether the sink is known to copy the table with this quoted name.
    pub fn is_copied(&self, table: &str) -> bool {
        self.origins.has_table(table)
    }
}
