//! Writes one batch.
//!
//! A batch is normally one transaction. A schema change splits it into segments, because the
//! messages before the change must be committed before the table is altered.

mod alike;
mod altered;
mod blocks;
mod decoding;
mod merged_keys;
mod pipelined;
mod segment;
mod streaming;

use hermod_connectors_kit::outcome::{TransactionProgress, batch_outcome, offset_to_commit};
use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, Operation, RecordOutcome, SinkRecord, SinkWriteResult,
    TableEvent, internal::TableNotices,
};

use self::{
    decoding::{bodies, decode_changes},
    segment::{reject_following, resolve_tables},
};
use super::{
    batch_limit::{self, AdaptiveBatchLimit},
    definition_queue::DefinitionQueue,
    fast_path::FastPathBackoff,
};
use crate::sink::{
    backend::store::SqlSinkConnection,
    backend::stream_offset::{WatchedContext, WritePath},
    model::{
        config::{SqlDialect, SqlWriteSettings},
        error::SqlTransactionError,
        step::SqlWriteStep,
    },
    rejection::{
        bisect::bisect, deferred::DeferredViolations, fault::FaultAttribution,
        search::RejectionSearch, streak::RejectionStreaks, transaction::OpenBatchTransaction,
    },
    rows::{
        apply::{apply_cascades, apply_changes},
        change::{RowOperation, SqlRowChange},
        coalesce::plain_insert,
        rewrite::rewrite,
        unmatched::DroppedFieldLog,
    },
    tables::{
        catalog::{ResolvedTableMapping, SqlTableCatalog},
        deadline::WriteDeadline,
        evolution::TableNeed,
        isolation::{FailingTables, TableIsolation},
        target::{TableManager, end_transaction, read_committed},
    },
};

/// Maximum number of immediate retries after a deadlock.
const DEADLOCK_RETRIES_MAX: u32 = 3;
/// I9: maximum number of times that tables are altered for the values of one segment.
const ALTERATION_ROUNDS_MAX: u32 = 32;
/// Number of records that are decoded at a time while a batch has many rejections.
const DENSE_SEGMENT_RECORDS: usize = 128;

/// State that persists across batches and reconnects.
#[derive(Debug, Default)]
pub(crate) struct SqlSinkState {
    fast_path: FastPathBackoff,
    fault_attribution: FaultAttribution,
    failing_tables: FailingTables,
    pub(crate) search: RejectionSearch,
    streaks: RejectionStreaks,
    pub(crate) batch_limit: AdaptiveBatchLimit,
    dropped_fields: DroppedFieldLog,
    pub(crate) notices: TableNotices,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SqlWriteStrategy {
    /// Like `Direct`, but rows are sent while later ones are decoded.
    Streamed,
    /// Rows expected to be new use a plain insert, with no conflict handling.
    Direct,
    /// One statement per table and operation.
    Coalesced,
    /// Like `Coalesced`, but snapshot rows are deleted first, which frees their unique values.
    Rewrite,
    /// Bisect the batch to find the rejected message.
    Bisect,
    /// Bisect, then also search for the message that violates a deferred constraint.
    BisectDeferred,
}

impl SqlWriteStrategy {
    fn is_plain_insert(self) -> bool {
        matches!(self, Self::Streamed | Self::Direct)
    }

    fn path(self) -> WritePath {
        match self {
            Self::Streamed => WritePath::Streamed,
            Self::Direct | Self::Coalesced | Self::Rewrite => WritePath::Transaction,
            Self::Bisect | Self::BisectDeferred => WritePath::Search,
        }
    }
}

/// The state of writing one batch.
pub(crate) struct SqlBatchWrite<'a, S> {
    pub(crate) store: &'a mut S,
    pub(crate) catalog: &'a mut SqlTableCatalog,
    /// The highest sequence number that may be committed. `None` on a new connection.
    pub(crate) highest_seq: &'a mut Option<u64>,
    pub(crate) settings: &'a SqlWriteSettings,
    pub(crate) cx: &'a WatchedContext,
    pub(crate) state: &'a mut SqlSinkState,
    pub(crate) deadline: &'a WriteDeadline,
    /// Set if the indexes of new tables are built in the background.
    pub(crate) definitions: Option<&'a mut DefinitionQueue>,
    /// The changes that tables need before the rows can be written.
    pub(crate) needs: Vec<TableNeed>,
    /// The reason the database rejected the transaction as a whole.
    pub(crate) rejection_reason: String,
}

impl<S: SqlSinkConnection> SqlBatchWrite<'_, S> {
    /// Writes a batch, or only a prefix of it after an earlier timeout.
    pub(crate) async fn write_limited(
        mut self,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let Some(prefix) = self.state.batch_limit.prefix(batch) else {
            return self.write_all(batch).await;
        };
        let count = prefix.records.len();
        let result = self.write_all(&prefix).await?;
        self.state.batch_limit.grow(count);
        Ok(batch_limit::pad_outcomes(
            result,
            count,
            batch.records.len(),
        ))
    }

    async fn write_all(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let total = batch.records.len();
        if self.catalog.configured.is_some() {
            return self.write_configured(batch).await;
        }

        let typed = self.tables(batch).with_inferred_schemas().await?;
        let batch = typed.as_ref().unwrap_or(batch);
        let mut start = self.count_committed(batch).await?;
        self.prepare_tables(batch, start).await?;
        loop {
            let notice_position = self.state.notices.position();
            let (mappings, result) = self.write_segment(batch, start).await?;
            let count = mappings.len();
            let records = &batch.records[start..start + count];
            self.report_truncates(records, &result, notice_position);
            self.state
                .streaks
                .end(records, &result, &mut self.state.notices);
            if let SinkWriteResult::Each(segment_outcomes) = result {
                self.catalog.has_failure = true;
                let mut outcomes = vec![RecordOutcome::Written; start];
                outcomes.extend(segment_outcomes);
                let rest = RecordOutcome::Retry {
                    reason: "an earlier message was rejected".to_owned(),
                    after: None,
                };
                outcomes.resize(total, rest);

                let written =
                    outcomes.partition_point(|outcome| *outcome == RecordOutcome::Written);
                if let Some(mapping) = mappings.get(written - start) {
                    self.reject_alike(batch, written, mapping, &mut outcomes)
                        .await?;
                }
                return Ok(SinkWriteResult::Each(outcomes));
            }
            for record in records {
                if record.message.table_event().is_some() {
                    let mut tables = self.tables(batch);
                    let result = tables.follow_while_empty(&record.message).await;
                    tables.isolate(result, &record.message)?;
                }
            }
            start += count;
            if start == total {
                return Ok(SinkWriteResult::All);
            }
        }
    }

    /// Does for all tables of the records from `start` on what need not be done for each in turn.
    async fn prepare_tables(&mut self, batch: &Batch, start: usize) -> Result<(), ConnectorError> {
        let records = &batch.records[start..];
        self.tables(batch).survey(records).await?;

        if let Some(queue) = self.definitions.take() {
            let deferred = self.tables(batch).defer_events(records);
            queue.store(&mut *self.store, self.cx, deferred).await?;
        }
        Ok(())
    }

    /// Writes to a configured table. Messages never alter it, so the batch is a single segment.
    async fn write_configured(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        for _ in 0..ALTERATION_ROUNDS_MAX {
            let mappings = vec![Ok(self.catalog.configured.clone()); batch.records.len()];
            if let Some(result) = self.write_rows(batch, &mappings).await? {
                return Ok(result);
            }

            self.store.reload_configured_table().await?;
            *self.catalog = SqlTableCatalog::new(&*self.store, self.settings);
        }
        Err(unavailable("the table keeps changing during the write"))
    }

    /// Returns the number of records that are committed already. Their schemas may be outdated, so
    /// they must not affect any table.
    async fn count_committed(&mut self, batch: &Batch) -> Result<usize, ConnectorError> {
        let first = batch.records.first().map_or(0, |record| record.seq);
        let mut committed = None;
        if self.highest_seq.is_none_or(|highest| first <= highest) {
            committed = read_committed(&mut *self.store, self.cx, batch).await?;
        }
        *self.highest_seq = (*self.highest_seq)
            .max(committed)
            .max(Some(batch.token.last));
        let records = &batch.records;
        Ok(records.partition_point(|record| Some(record.seq) <= committed))
    }

    fn report_truncates(
        &mut self,
        records: &[SinkRecord],
        result: &SinkWriteResult,
        position: usize,
    ) {
        for (index, record) in records.iter().enumerate() {
            let message = &record.message;
            if !matches!(message.table_event(), Some(TableEvent::Truncate { .. })) {
                continue;
            }
            let outcome = match result {
                SinkWriteResult::All => &RecordOutcome::Written,
                SinkWriteResult::Each(outcomes) => &outcomes[index],
            };
            if let RecordOutcome::Rejected { reason } = outcome {
                let detail = format!("the target table was not truncated: {reason}");
                self.state.notices.diverged(message, detail);
            } else if *outcome == RecordOutcome::Written && self.settings.applies_truncate() {
                self.state.notices.reset(message, position);
            }
        }
    }

    pub(super) fn tables<'b>(&'b mut self, batch: &'b Batch) -> TableManager<'b, S> {
        TableManager {
            store: &mut *self.store,
            catalog: &mut *self.catalog,
            notices: &mut self.state.notices,
            settings: self.settings,
            cx: self.cx,
            batch,
            deadline: self.deadline,
        }
    }

    /// Writes the records from `start` up to the next schema change in one transaction. Returns
    /// their mappings and outcomes.
    async fn write_segment(
        &mut self,
        batch: &Batch,
        start: usize,
    ) -> Result<(Vec<ResolvedTableMapping>, SinkWriteResult), ConnectorError> {
        let mut records = &batch.records[start..];
        // SQLite keeps deferring constraints during the search, so a row may need any later one.
        if self.state.search.is_dense()
            && self.settings.dialect != SqlDialect::Sqlite
            && let Some(last) = records.get(DENSE_SEGMENT_RECORDS)
        {
            records = &records[..records.partition_point(|record| record.seq <= last.seq)];
        }

        for record in records {
            if record.seq != records[0].seq {
                break;
            }
            self.tables(batch).apply_schema_event(record).await?;
        }
        for _ in 0..ALTERATION_ROUNDS_MAX {
            let mappings = resolve_tables(self.tables(batch), records).await?;
            let segment = batch_limit::part(batch, start..start + mappings.len());
            if let Some(mut result) = self.write_rows(&segment, &mappings).await? {
                reject_following(&mut result, &mappings);
                return Ok((mappings, result));
            }
            for need in std::mem::take(&mut self.needs) {
                self.tables(batch).meet_need(need).await?;
            }
        }
        Err(unavailable(
            "the batch keeps requiring changes to its tables",
        ))
    }

    /// Writes a segment. Returns `None` if its tables must be altered or looked up again first.
    async fn write_rows(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
    ) -> Result<Option<SinkWriteResult>, ConnectorError> {
        let mut strategy = self.first_strategy(batch, mappings);
        let (version, mut deadlocks) = (self.catalog.version, 0);
        loop {
            let attempt = match strategy {
                SqlWriteStrategy::Streamed => self.attempt_streamed(batch, mappings).await,
                _ => self.attempt(batch, mappings, strategy).await,
            };
            let rejection = match attempt {
                Ok(result) => {
                    if strategy.is_plain_insert() {
                        self.state.fast_path.record_success();
                    }
                    if result == SinkWriteResult::All {
                        self.state.fault_attribution.record_success();
                    }
                    return Ok(Some(result));
                }
                // The user may not be allowed to delete.
                Err(SqlTransactionError::Other(error))
                    if strategy == SqlWriteStrategy::Rewrite
                        && error.kind() == ErrorKind::ACTION_REQUIRED =>
                {
                    None
                }
                Err(SqlTransactionError::Other(error)) => return Err(error),
                Err(SqlTransactionError::NeedsFallback) => None,
                Err(SqlTransactionError::Rejected(rejection)) => Some(rejection),
            };
            end_transaction(&mut *self.store, "ROLLBACK").await?;
            if self.catalog.version == version {
                self.forget_altered_tables(batch, mappings).await?;
            }
            if !self.needs.is_empty() || self.catalog.version != version {
                return Ok(None);
            }
            strategy = match (strategy, rejection) {
                (SqlWriteStrategy::Streamed, None) => self.strategy_after_streaming(),
                (SqlWriteStrategy::Rewrite, None) => SqlWriteStrategy::Bisect,
                (_, None) if deadlocks == DEADLOCK_RETRIES_MAX => {
                    return Err(unavailable("the transaction deadlocked repeatedly"));
                }
                (strategy, None) => {
                    deadlocks += 1;
                    strategy
                }
                (_, Some(rejection))
                    if strategy.is_plain_insert() && rejection.is_unique_violation =>
                {
                    self.state.fast_path.record_failure();
                    SqlWriteStrategy::Coalesced
                }
                (SqlWriteStrategy::Coalesced, Some(rejection)) if rejection.is_unique_violation => {
                    SqlWriteStrategy::Rewrite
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
                (_, Some(_)) => SqlWriteStrategy::Bisect,
            };
        }
    }

    fn first_strategy(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
    ) -> SqlWriteStrategy {
        if self.state.search.is_dense() {
            SqlWriteStrategy::Bisect
        } else if !self.state.fast_path.should_try() && !merged_keys::are_possible(mappings) {
            SqlWriteStrategy::Coalesced
        } else if self.can_stream(batch, mappings) {
            SqlWriteStrategy::Streamed
        } else if self.catalog.configured.is_some() {
            SqlWriteStrategy::Coalesced
        } else {
            SqlWriteStrategy::Direct
        }
    }

    /// Returns the strategy for rows that turned out not to be streamable. For a configured table,
    /// the usual cause is a missing field, which the next batches will lack too.
    fn strategy_after_streaming(&mut self) -> SqlWriteStrategy {
        if self.catalog.configured.is_none() {
            return SqlWriteStrategy::Direct;
        }
        self.state.fast_path.record_failure();
        SqlWriteStrategy::Coalesced
    }

    async fn attempt(
        &mut self,
        batch: &Batch,
        mappings: &[ResolvedTableMapping],
        strategy: SqlWriteStrategy,
    ) -> Result<SinkWriteResult, SqlTransactionError> {
        let is_direct = strategy == SqlWriteStrategy::Direct;
        let is_coalesced = is_direct || strategy == SqlWriteStrategy::Coalesced;
        if is_coalesced && self.attempt_pipelined(batch, mappings, is_direct).await? {
            return Ok(SinkWriteResult::All);
        }

        let store = &mut *self.store;
        let offset = self.cx.begin(store, batch).await?;
        let unwritten = offset.unwritten(batch);
        let mappings = &mappings[batch.records.len() - unwritten.len()..];
        let bodies = bodies(&unwritten, mappings);
        let (changes, rejected) =
            decode_changes(&unwritten, mappings, &bodies, &mut self.needs, self.state);
        if !self.needs.is_empty() {
            // Not every database can alter a table inside a transaction.
            return Err(SqlTransactionError::NeedsFallback);
        }
        let progress = TransactionProgress {
            count: changes.len(),
            rejected,
        };
        let mut last_steps = Vec::new();
        let progress = if strategy == SqlWriteStrategy::Rewrite {
            rewrite(&mut *store, &unwritten, &changes).await?;
            progress
        } else if is_coalesced {
            last_steps = coalesced_steps(store, self.deadline, batch, &changes, is_direct).await?;
            progress
        } else {
            store.check_constraints_immediately().await?;
            let mut transaction = OpenBatchTransaction {
                store: &mut *store,
                cx: self.cx,
                batch,
                offset,
                records: &unwritten,
                changes: &changes,
                isolation: TableIsolation {
                    catalog: &mut *self.catalog,
                    failing: &mut self.state.failing_tables,
                    notices: &mut self.state.notices,
                    settings: self.settings,
                },
                performed: Vec::new(),
            };
            let is_deferred = strategy == SqlWriteStrategy::BisectDeferred;
            write_until_rejection(
                &mut transaction,
                progress,
                &mut self.state.fault_attribution,
                self.state.search,
                is_deferred.then_some(&*self.rejection_reason),
            )
            .await?
        };
        self.apply_and_check(&last_steps, batch, mappings).await?;

        let written = &changes[..progress.count];
        merged_keys::report(&unwritten, written, is_direct, &mut self.state.notices);
        match offset_to_commit(batch, offset.last, &unwritten, &progress) {
            Some(end) => {
                self.cx
                    .commit(&mut *self.store, batch, end, strategy.path())
                    .await?;
            }
            None => self.store.execute("ROLLBACK").await?,
        }
        if written.iter().any(Option::is_some) {
            self.state.failing_tables.record_success();
        }
        Ok(batch_outcome(batch, offset.last, &progress))
    }
}

/// Coalesces changes, and returns the steps that it has not had to run already.
async fn coalesced_steps<'a, S: SqlSinkConnection>(
    store: &mut S,
    deadline: &WriteDeadline,
    batch: &Batch,
    changes: &'a [Option<SqlRowChange<'a>>],
    is_direct: bool,
) -> Result<Vec<SqlWriteStep<'a>>, SqlTransactionError> {
    // A snapshot has each key only once, so there is nothing to coalesce.
    if is_direct
        && is_snapshot(batch)
        && let Some(insert) = plain_insert(changes)
    {
        return Ok(vec![insert]);
    }

    if changes.iter().flatten().any(deletes_all_rows) {
        let applied = apply_changes(store, changes, is_direct);
        return deadline.suspend(applied).await.map(|()| Vec::new());
    }
    apply_cascades(store, changes, is_direct).await
}

/// Writes the changes before the first one that the database rejects. `deferred_reason` is set if
/// that may be one that violates a deferred constraint.
async fn write_until_rejection<S: SqlSinkConnection>(
    transaction: &mut OpenBatchTransaction<'_, S>,
    decoded: TransactionProgress,
    attribution: &mut FaultAttribution,
    search: RejectionSearch,
    deferred_reason: Option<&str>,
) -> Result<TransactionProgress, SqlTransactionError> {
    let records = transaction.records;
    let deferred = match deferred_reason {
        Some(reason) => Some((DeferredViolations::baseline(transaction).await?, reason)),
        None => None,
    };
    let bisected = bisect(transaction, records, attribution, search).await?;
    let progress = bisected.unwrap_or(decoded);
    let Some((violations, reason)) = deferred else {
        return Ok(progress);
    };
    violations
        .limit_progress(transaction, records, progress, reason)
        .await
}

/// Returns whether a change empties a referenced table, which takes time for each of its rows.
fn deletes_all_rows(change: &SqlRowChange<'_>) -> bool {
    matches!(change.operation, RowOperation::Truncate { .. })
        && change.mapping.is_replica
        && change.mapping.table.effects.is_referenced
}

fn unavailable(message: &str) -> ConnectorError {
    ConnectorError::new(ErrorKind::Unavailable, message)
}

fn is_snapshot(batch: &Batch) -> bool {
    let mut records = batch.records.iter();
    records.all(|record| record.message.operation == Operation::Snapshot)
}
