//! A sink that writes to the tables of a SQL database.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_connectors_kit::outcome::{
    RejectedSqlRecord, TransactionProgress, batch_outcome, offset_to_commit, seq_group_start,
};
use hermod_sdk::{
    Batch, Column, CommittedOffset, ConnectorError, ErrorKind, Message, SinkContext, SinkRecord,
    SinkWriteResult, TableEvent,
};
use tokio::time::{Instant, timeout};

use super::{
    batch_limit::{self, AdaptiveBatchLimit},
    bisect::bisect,
    catalog::{ResolvedTableMapping, SqlTableCatalog, TableResolveError},
    change::SqlRowChange,
    coalesce::coalesce,
    config::SqlWriteSettings,
    deferred::DeferredViolations,
    error::{SqlRowRejection, SqlTransactionError},
    fast_path::FastPathBackoff,
    fault::FaultAttribution,
    origins::{TableOriginSet, origin},
    store::{SqlSinkConnection, SqlSinkDatabase},
    table::SqlTargetTable,
    transaction::OpenBatchTransaction,
    unmatched::DroppedFieldLog,
};

/// Idle time after which a connection is pinged before use. Servers close connections that stay
/// idle for long.
const PING_AFTER_IDLE: Duration = Duration::from_secs(20);
/// Timeout for that ping.
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of immediate retries after a deadlock.
const DEADLOCK_RETRIES_MAX: u32 = 3;

/// An open sink.
///
/// # Cancel safety
/// Dropping `write` closes the connection. The next write reads the committed offset to find out
/// whether the transaction committed.
pub struct SqlTableSink<D: SqlSinkDatabase> {
    database: D,
    settings: SqlWriteSettings,
    cx: SinkContext,
    timeout: Duration,
    /// `None` after a failure, in which case the next write reconnects.
    session: Option<SqlSinkSession<D::Store>>,
    state: SqlSinkState,
    committed: Vec<CommittedOffset>,
}

/// A connection and its cache of table metadata.
struct SqlSinkSession<S> {
    store: S,
    catalog: SqlTableCatalog,
    last_used: Instant,
}

impl<S: SqlSinkConnection> SqlSinkSession<S> {
    fn new(store: S) -> Self {
        Self {
            store,
            catalog: SqlTableCatalog::default(),
            last_used: Instant::now(),
        }
    }

    async fn is_alive(&mut self) -> bool {
        if self.store.is_closed() {
            return false;
        }
        let is_fresh = self.last_used.elapsed() < PING_AFTER_IDLE;
        is_fresh
            || matches!(
                timeout(PING_TIMEOUT, self.store.execute("SELECT 1")).await,
                Ok(Ok(()))
            )
    }
}

/// State that persists across batches and reconnects.
#[derive(Debug, Default)]
struct SqlSinkState {
    fast_path: FastPathBackoff,
    fault_attribution: FaultAttribution,
    batch_limit: AdaptiveBatchLimit,
    origins: TableOriginSet,
    dropped_fields: DroppedFieldLog,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SqlWriteStrategy {
    /// Rows expected to be new use a plain insert, with no conflict handling.
    Direct,
    /// One statement per table and operation.
    Coalesced,
    /// Bisect the batch to find the rejected message.
    Bisect,
    /// Bisect, then also search for the message that violates a deferred constraint.
    BisectDeferred,
}

impl<D: SqlSinkDatabase> SqlTableSink<D> {
    /// Connects to the database and reads the committed offsets.
    pub async fn open(
        database: D,
        settings: SqlWriteSettings,
        cx: SinkContext,
        limit: Duration,
    ) -> Result<Self, ConnectorError> {
        let mut store = database.connect().await?;
        let acquired = timeout(limit, store.acquire_offsets(&cx)).await;
        let committed =
            acquired.map_err(|_| timed_out("acquiring the sink's offsets", limit))??;
        Ok(Self {
            database,
            settings,
            cx,
            timeout: limit,
            session: Some(SqlSinkSession::new(store)),
            state: SqlSinkState::default(),
            committed,
        })
    }

    /// Takes the connection out of the sink, because its state is unknown after an error or
    /// cancellation.
    async fn take_session(&mut self) -> Result<SqlSinkSession<D::Store>, ConnectorError> {
        if let Some(mut session) = self.session.take()
            && session.is_alive().await
        {
            return Ok(session);
        }
        let mut store = self.database.connect().await?;
        let released = timeout(self.timeout, store.release_stale_locks(&self.cx)).await;
        released.map_err(|_| {
            timed_out("releasing stale locks on the sink's offsets", self.timeout)
        })??;
        Ok(SqlSinkSession::new(store))
    }

    /// Writes a batch and its committed offset in one transaction.
    pub async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let mut session = self.take_session().await?;
        let batch_write = SqlBatchWrite {
            settings: &self.settings,
            cx: &self.cx,
            state: &mut self.state,
            missing_columns: Vec::new(),
            rejection_reason: String::new(),
        };
        let Ok(result) =
            timeout(self.timeout, batch_write.write_limited(&mut session, batch)).await
        else {
            self.state.batch_limit.halve(batch.records.len());
            return Err(timed_out("writing a batch", self.timeout));
        };
        let result = result?;
        session.last_used = Instant::now();
        self.session = Some(session);
        Ok(result)
    }

    /// Closes the connection.
    pub async fn close(&mut self) {
        if let Some(session) = self.session.take() {
            session.store.close().await;
        }
    }

    /// Returns the committed offsets that were found on opening.
    pub fn committed(&self) -> &[CommittedOffset] {
        &self.committed
    }

    /// Moves the committed offset back to `last`.
    pub async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let mut session = self.take_session().await?;
        let rewound = timeout(self.timeout, session.store.rewind(&self.cx, last)).await;
        rewound.map_err(|_| timed_out("rewinding the sink's offset", self.timeout))??;
        self.session = Some(session);
        Ok(())
    }
}

fn timed_out(operation: &str, limit: Duration) -> ConnectorError {
    let message = format!("{operation} timed out after {} ms", limit.as_millis());
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Rolls back the open transaction.
async fn roll_back<S: SqlSinkConnection>(store: &mut S) -> Result<(), ConnectorError> {
    match store.execute("ROLLBACK").await {
        Ok(()) => Ok(()),
        Err(SqlTransactionError::Other(error)) => Err(error),
        Err(_) => Err(unavailable("cannot roll back the transaction")),
    }
}

/// The state of writing one batch.
struct SqlBatchWrite<'a> {
    settings: &'a SqlWriteSettings,
    cx: &'a SinkContext,
    state: &'a mut SqlSinkState,
    /// Columns that rows have values for but that their tables lack.
    missing_columns: Vec<(Arc<SqlTargetTable>, Vec<Column>)>,
    /// The reason the database rejected the transaction as a whole.
    rejection_reason: String,
}

/// For each record in a batch, its table mapping or the reason it cannot be written.
type ResolvedBatchMappings = Vec<Result<ResolvedTableMapping, String>>;

impl SqlBatchWrite<'_> {
    /// Writes a batch, or only a prefix of it after an earlier timeout.
    async fn write_limited<S: SqlSinkConnection>(
        mut self,
        session: &mut SqlSinkSession<S>,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let Some(prefix) = self.state.batch_limit.prefix(batch) else {
            return self.write_all(session, batch).await;
        };
        let count = prefix.records.len();
        let result = self.write_all(session, &prefix).await?;
        self.state.batch_limit.grow(count);
        Ok(batch_limit::pad_outcomes(
            result,
            count,
            batch.records.len(),
        ))
    }

    async fn write_all<S: SqlSinkConnection>(
        &mut self,
        session: &mut SqlSinkSession<S>,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let mut mappings = self.resolve_tables(session, batch).await?;
        let mut strategy = if self.state.fast_path.should_try() {
            SqlWriteStrategy::Direct
        } else {
            SqlWriteStrategy::Coalesced
        };
        let mut deadlocks = 0;
        loop {
            let store = &mut session.store;
            let rejection = match self.attempt(store, batch, &mappings, strategy).await {
                Ok(result) => {
                    if strategy == SqlWriteStrategy::Direct {
                        self.state.fast_path.record_success();
                    }
                    if result == SinkWriteResult::All {
                        self.state.fault_attribution.record_success();
                    }
                    return Ok(result);
                }
                Err(SqlTransactionError::Other(error)) => return Err(error),
                Err(SqlTransactionError::NeedsFallback) => None,
                Err(SqlTransactionError::Rejected(rejection)) => Some(rejection),
            };
            roll_back(store).await?;
            if !self.missing_columns.is_empty() {
                for (table, columns) in self.missing_columns.drain(..) {
                    let (catalog, name) = (&mut session.catalog, table.name.clone());
                    let alter =
                        catalog.add_missing_columns(store, self.settings, &name, table, columns);
                    alter.await?;
                }
                mappings = self.resolve_tables(session, batch).await?;
                continue;
            }
            strategy = match (strategy, rejection) {
                (_, None) if deadlocks == DEADLOCK_RETRIES_MAX => {
                    return Err(unavailable("the transaction deadlocked repeatedly"));
                }
                (strategy, None) => {
                    deadlocks += 1;
                    strategy
                }
                (
                    SqlWriteStrategy::Direct,
                    Some(SqlRowRejection {
                        is_unique_violation: true,
                        ..
                    }),
                ) => {
                    self.state.fast_path.record_failure();
                    SqlWriteStrategy::Coalesced
                }
                (SqlWriteStrategy::Bisect, Some(rejection)) => {
                    self.rejection_reason = rejection.reason;
                    SqlWriteStrategy::BisectDeferred
                }
                // The rejection cannot be attributed to any row.
                (SqlWriteStrategy::BisectDeferred, Some(rejection)) => {
                    return Err(match rejection.ambiguous {
                        Some(ambiguous) => ambiguous.to_error(),
                        None => ConnectorError::new(ErrorKind::Rejected, rejection.reason),
                    });
                }
                (SqlWriteStrategy::Direct | SqlWriteStrategy::Coalesced, Some(_)) => {
                    SqlWriteStrategy::Bisect
                }
            };
        }
    }

    /// Resolves or creates the batch's tables up front, because not every database supports DDL
    /// inside a transaction.
    async fn resolve_tables<S: SqlSinkConnection>(
        &mut self,
        session: &mut SqlSinkSession<S>,
        batch: &Batch,
    ) -> Result<ResolvedBatchMappings, ConnectorError> {
        loop {
            let version = session.catalog.version;
            let mut mappings = Vec::with_capacity(batch.records.len());
            for record in &batch.records {
                let (store, message) = (&mut session.store, &record.message);
                let catalog = &mut session.catalog;
                match catalog.resolve(store, self.settings, message).await {
                    Ok(mapping_result) => mappings.push(Ok(mapping_result)),
                    Err(TableResolveError::Message(reason)) => mappings.push(Err(reason)),
                    Err(TableResolveError::Target(error)) => return Err(error),
                }
            }
            if session.catalog.version == version {
                self.guard_shared_tables(session, batch, &mut mappings)
                    .await?;
                return Ok(mappings);
            }
        }
    }

    /// Records table origins, and rejects a truncate if its target table is shared with other
    /// source tables.
    async fn guard_shared_tables<S: SqlSinkConnection>(
        &mut self,
        session: &mut SqlSinkSession<S>,
        batch: &Batch,
        mappings: &mut ResolvedBatchMappings,
    ) -> Result<(), ConnectorError> {
        let new_origins = std::mem::take(&mut session.catalog.origins);
        let is_truncate = |message: &Message| {
            let event = message.table_event();
            self.settings.applies_truncate() && matches!(event, Some(TableEvent::Truncate { .. }))
        };
        let mut messages = batch.records.iter().map(|record| &record.message);
        // Other nodes may have recorded more origins in the meantime.
        if !self.state.origins.contains_all(&new_origins) || messages.any(is_truncate) {
            self.state.origins = session.store.record_origins(self.cx, &new_origins).await?;
        }
        for (record, mapping_result) in batch.records.iter().zip(mappings) {
            let message = &record.message;
            if let Ok(Some(mapping)) = mapping_result
                && is_truncate(message)
                && self
                    .state
                    .origins
                    .is_shared(origin(&mapping.table.sql, message))
            {
                *mapping_result = Err(format!(
                    "`{}` was truncated at the source, but table `{}` may also hold rows from \
                     other tables; delete the affected rows manually, or use `{{schema}}` and \
                     `{{table}}` in the sink's `table` to give each source table its own target",
                    message.table, mapping.table.name
                ));
            }
        }
        Ok(())
    }

    async fn attempt<S: SqlSinkConnection>(
        &mut self,
        store: &mut S,
        batch: &Batch,
        mappings: &ResolvedBatchMappings,
        strategy: SqlWriteStrategy,
    ) -> Result<SinkWriteResult, SqlTransactionError> {
        let offset = store.begin(self.cx, batch).await?;
        let unwritten = offset.unwritten(batch);
        let unwritten_mappings = &mappings[batch.records.len() - unwritten.len()..];
        let body =
            |(record, mapping_result): (&&SinkRecord, &Result<ResolvedTableMapping, String>)| {
                let mapping = mapping_result.as_ref().ok().and_then(Option::as_ref);
                mapping.map_or_else(Bytes::new, |mapping| mapping.body(&record.message))
            };
        let bodies: Vec<Bytes> = unwritten.iter().zip(unwritten_mappings).map(body).collect();
        let (changes, rejected) = decode_changes(
            &unwritten,
            unwritten_mappings,
            &bodies,
            &mut self.missing_columns,
            &mut self.state.dropped_fields,
        );
        if !self.missing_columns.is_empty() {
            // Not every database can alter a table inside a transaction.
            return Err(SqlTransactionError::NeedsFallback);
        }
        let progress = TransactionProgress {
            count: changes.len(),
            rejected,
        };
        let progress = if matches!(
            strategy,
            SqlWriteStrategy::Direct | SqlWriteStrategy::Coalesced
        ) {
            let steps = coalesce(&changes, strategy == SqlWriteStrategy::Direct);
            store.apply(&steps).await?;
            progress
        } else {
            store.check_constraints_immediately().await?;
            let mut transaction = OpenBatchTransaction {
                store: &mut *store,
                cx: self.cx,
                batch,
                offset,
                changes: &changes,
                performed: Vec::new(),
            };
            let violations = match strategy {
                SqlWriteStrategy::BisectDeferred => {
                    Some(DeferredViolations::baseline(&mut transaction).await?)
                }
                _ => None,
            };
            let bisected = bisect(
                &mut transaction,
                &unwritten,
                &mut self.state.fault_attribution,
            )
            .await?;
            let progress = bisected.unwrap_or(progress);
            match violations {
                Some(violations) => {
                    let reason = &self.rejection_reason;
                    violations
                        .limit_progress(&mut transaction, &unwritten, progress, reason)
                        .await?
                }
                None => progress,
            }
        };
        match offset_to_commit(batch, offset.last, &unwritten, &progress) {
            Some((last, position)) => store.commit(self.cx, batch, last, position).await?,
            None => store.execute("ROLLBACK").await?,
        }
        Ok(batch_outcome(batch, offset.last, &progress))
    }
}

fn unavailable(message: &str) -> ConnectorError {
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Decodes records into changes, stopping before the sequence number of the first one that fails.
fn decode_changes<'a>(
    unwritten: &[&'a SinkRecord],
    mappings: &'a [Result<ResolvedTableMapping, String>],
    bodies: &'a [Bytes],
    missing_columns: &mut Vec<(Arc<SqlTargetTable>, Vec<Column>)>,
    dropped_fields: &mut DroppedFieldLog,
) -> (Vec<Option<SqlRowChange<'a>>>, Option<RejectedSqlRecord>) {
    let mut changes = Vec::with_capacity(unwritten.len());
    for (index, record) in unwritten.iter().enumerate() {
        let change = match &mappings[index] {
            Ok(Some(mapping)) => {
                let mut columns = Vec::new();
                let change = mapping.decode_change(
                    &record.message,
                    &bodies[index],
                    &mut columns,
                    dropped_fields,
                );
                record_missing_columns(missing_columns, &mapping.table, columns);
                change
            }
            Ok(None) => Ok(None),
            Err(reason) => Err(reason.clone()),
        };
        match change {
            Ok(change) => changes.push(change),
            Err(reason) => {
                changes.truncate(seq_group_start(unwritten, index));
                return (changes, Some(RejectedSqlRecord { index, reason }));
            }
        }
    }
    (changes, None)
}

/// Records columns to add to a table, without duplicates, since several rows may have the same one.
fn record_missing_columns(
    missing_columns: &mut Vec<(Arc<SqlTargetTable>, Vec<Column>)>,
    table: &Arc<SqlTargetTable>,
    columns: Vec<Column>,
) {
    for column in columns {
        let position = missing_columns
            .iter()
            .position(|(existing, _)| existing.sql == table.sql);
        let index = position.unwrap_or_else(|| {
            missing_columns.push((table.clone(), Vec::new()));
            missing_columns.len() - 1
        });
        // Compare case-insensitively, as the table's column lookup does.
        let name = column.name.to_lowercase();
        let table_columns = &mut missing_columns[index].1;
        if !table_columns
            .iter()
            .any(|existing| existing.name.to_lowercase() == name)
        {
            table_columns.push(column);
        }
    }
}
