//! The node's single writer task, which commits all queued calls in one transaction.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use rand::RngExt as _;
use sqlx::{Any, AnyConnection, Connection as _, Transaction};
use tokio::time::timeout;

use super::{
    SqlStoreDialect, cache,
    connect::SqlConnectOptions,
    error::{self, SqlErrorClass},
    read,
    rows::SqlWorkingSet,
    statement::SqlStatementBuilder,
};
use crate::{
    ObjectKey, OperationOutcome, StoreError, StoreErrorKind, StoreEvent, StoreObject,
    StoreOperation,
    database::{
        DatabaseHead, DatabaseObjectCache, DatabaseWriteJob, DatabaseWriteReceiver,
        ObjectCacheUpdate, SharedDatabaseState, StopOnPanicGuard, TRANSACTION_TIMEOUT, fail_batch,
        first_attempt_timeout,
    },
};

/// Interval at which an unreachable server is retried and an idle connection is pinged.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// How long to try to determine the outcome of an unacknowledged commit.
const IN_DOUBT_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum backoff before retrying a transaction after a conflict.
const BACKOFF_MAX: Duration = Duration::from_millis(100);

/// The outcome of a transaction.
struct SqlBatchOutcome {
    results: Vec<Vec<OperationOutcome>>,
    head: DatabaseHead,
    clock_ms: u64,
    /// All changes, by any node, since this node last published events.
    changes: Vec<(u64, StoreEvent)>,
    /// The current state of the changed objects.
    objects: ObjectCacheUpdate,
}

/// Why a transaction failed.
enum SqlBatchError {
    /// The transaction failed before the commit and had no effect.
    Aborted(sqlx::Error),
    /// The commit was not acknowledged, so its outcome is unknown.
    InDoubt(sqlx::Error, Box<SqlBatchOutcome>),
    /// The database has lost changes that this node has already seen.
    DataLoss(String),
}

impl From<sqlx::Error> for SqlBatchError {
    fn from(error: sqlx::Error) -> Self {
        Self::Aborted(error)
    }
}

pub(super) struct SqlStoreWriter {
    options: SqlConnectOptions,
    connection: Option<AnyConnection>,
    jobs: DatabaseWriteReceiver,
    shared: Arc<SharedDatabaseState>,
    cache: Arc<DatabaseObjectCache>,
    /// Random ID of this process. Together with the transaction count below, it identifies a
    /// transaction.
    writer_id: u64,
    transaction_count: u64,
    /// How long the last attempt at a transaction took.
    last_write_time: Duration,
}

impl SqlStoreWriter {
    pub(super) fn new(
        options: SqlConnectOptions,
        connection: AnyConnection,
        jobs: DatabaseWriteReceiver,
        shared: Arc<SharedDatabaseState>,
        cache: Arc<DatabaseObjectCache>,
    ) -> Self {
        Self {
            options,
            connection: Some(connection),
            jobs,
            shared,
            cache,
            writer_id: rand::rng().random(),
            transaction_count: 0,
            last_write_time: Duration::ZERO,
        }
    }

    /// Runs until the store is closed and every accepted call has been answered.
    pub(super) async fn run(mut self) {
        let _panic_guard = StopOnPanicGuard(self.shared.clone());
        while let Some(batch) = self.jobs.next_batch(Some(PROBE_INTERVAL)).await {
            if batch.is_empty() {
                self.keep_alive().await;
            } else {
                self.write_batch(batch).await;
            }
        }
        if let Some(connection) = self.connection
            && let Err(error) = connection.close().await
        {
            tracing::debug!(%error, "the database connection was not closed cleanly");
        }
    }

    /// Pings the connection, or reconnects.
    async fn keep_alive(&mut self) {
        let is_alive = match &mut self.connection {
            Some(connection) => timeout(
                first_attempt_timeout(self.last_write_time),
                connection.ping(),
            )
            .await
            .is_ok_and(|pong| pong.is_ok()),
            None => false,
        };
        if is_alive {
            return;
        }
        match self.options.connect_writer().await {
            Ok(connection) => {
                self.connection = Some(connection);
                self.shared.set_blocked(None);
            }
            Err(error) => {
                self.connection = None;
                self.shared
                    .set_blocked(Some(error::to_store_error(error).to_string()));
            }
        }
    }

    async fn write_batch(&mut self, batch: Vec<DatabaseWriteJob>) {
        if let Err(error) = self.shared.check_running() {
            return fail_batch(batch, error.kind(), &error.to_string());
        }
        let started = Instant::now();
        let mut was_disconnected = self.shared.is_blocked();
        loop {
            let limit = if was_disconnected {
                TRANSACTION_TIMEOUT
            } else {
                first_attempt_timeout(self.last_write_time)
            };
            let attempted_at = Instant::now();
            let attempt = self.transact(&batch, limit).await;
            self.last_write_time = attempted_at.elapsed();

            let failure = match attempt {
                Ok(outcome) => return self.finish(batch, outcome),
                Err(failure) => failure,
            };
            let error = match failure {
                SqlBatchError::Aborted(error) => error,
                SqlBatchError::InDoubt(error, outcome) => match self.resolve_in_doubt().await {
                    Some(true) => return self.finish(batch, *outcome),
                    Some(false) => error,
                    None => {
                        let error = error::to_store_error(error).to_string();
                        self.shared.set_blocked(Some(error.clone()));
                        return fail_batch(batch, StoreErrorKind::Unknown, &error);
                    }
                },
                SqlBatchError::DataLoss(reason) => {
                    let error = StoreError::new(StoreErrorKind::Stopped, &*reason);
                    self.shared.stop(&error);
                    return fail_batch(batch, error.kind(), &reason);
                }
            };
            let class = error::classify(&error);
            if class == SqlErrorClass::Conflict && started.elapsed() < TRANSACTION_TIMEOUT {
                let pause = BACKOFF_MAX.mul_f64(rand::rng().random_range(0.05..=1.0));
                tokio::time::sleep(pause).await;
                continue;
            }
            // The server may just have restarted, so retry once on a new connection.
            self.connection = None;
            if class == SqlErrorClass::Disconnected
                && !std::mem::replace(&mut was_disconnected, true)
            {
                continue;
            }
            let error = error::to_store_error(error);
            self.shared.record_write_failure(&error);
            return fail_batch(batch, error.kind(), &error.to_string());
        }
    }

    async fn transact(
        &mut self,
        batch: &[DatabaseWriteJob],
        limit: Duration,
    ) -> Result<SqlBatchOutcome, SqlBatchError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.options.connect_writer().await?,
        };
        self.transaction_count += 1;
        let last_known = self.shared.head();
        let transaction_id = WriterTransactionId {
            writer: self.writer_id,
            number: self.transaction_count,
        };
        let prepared = prepare(
            &mut connection,
            self.options.dialect,
            last_known,
            batch,
            transaction_id,
        );
        let prepared = timeout(limit, prepared).await;
        // Dropping the connection rolls back the uncommitted transaction.
        let (transaction, outcome) = prepared.unwrap_or(Err(sqlx::Error::PoolTimedOut.into()))?;
        // I1: the server acknowledges only once the commit is durable. After any other outcome, it
        // may or may not have committed.
        let committed = timeout(limit, transaction.commit()).await;
        if let Err(error) = committed.unwrap_or(Err(sqlx::Error::PoolTimedOut)) {
            return Err(SqlBatchError::InDoubt(error, Box::new(outcome)));
        }
        self.connection = Some(connection);
        Ok(outcome)
    }

    /// Checks whether the last transaction committed after all. Returns `None` if that cannot be
    /// determined.
    async fn resolve_in_doubt(&mut self) -> Option<bool> {
        let started = Instant::now();
        while started.elapsed() < IN_DOUBT_TIMEOUT {
            match timeout(IN_DOUBT_TIMEOUT, self.last_committed()).await {
                Ok(Ok(last)) => return Some(last == Some(self.transaction_count)),
                Ok(Err(_)) | Err(_) => tokio::time::sleep(BACKOFF_MAX).await,
            }
        }
        None
    }

    async fn last_committed(&mut self) -> sqlx::Result<Option<u64>> {
        let dialect = self.options.dialect;
        let mut connection = self.options.connect_writer().await?;
        let mut transaction = connection.begin().await?;
        // A commit that is still in progress holds this row lock, so this waits for it.
        read::read_meta(&mut transaction, dialect, true).await?;
        let sql = "SELECT written FROM hermod_writers WHERE writer = ";
        let mut select = SqlStatementBuilder::new(dialect, sql);
        select.bind(self.writer_id);
        let row = select.query().fetch_optional(&mut *transaction).await?;
        transaction.rollback().await?;
        self.connection = Some(connection);
        row.map(|row| read::get_u64(&row, "written")).transpose()
    }

    fn finish(&self, batch: Vec<DatabaseWriteJob>, outcome: SqlBatchOutcome) {
        self.shared.set_blocked(None);
        self.shared.set_clock(outcome.clock_ms);
        // If there is a gap, the poller reloads everything.
        self.cache.apply(outcome.objects);
        self.shared.publish_changes(outcome.head, outcome.changes);
        for (job, results) in batch.into_iter().zip(outcome.results) {
            job.respond(Ok(results));
        }
    }
}

/// Identifies a transaction, so that its writer can find out whether an unanswered commit succeeded.
#[derive(Clone, Copy)]
struct WriterTransactionId {
    writer: u64,
    number: u64,
}

/// Applies a batch of calls in a transaction, up to but not including the commit.
async fn prepare<'c>(
    connection: &'c mut AnyConnection,
    dialect: SqlStoreDialect,
    last_known: DatabaseHead,
    batch: &[DatabaseWriteJob],
    id: WriterTransactionId,
) -> Result<(Transaction<'c, Any>, SqlBatchOutcome), SqlBatchError> {
    let mut transaction = connection.begin().await?;
    let SqlTransactionStart {
        head,
        clock_ms,
        mut changes,
        mut objects,
    } = begin(&mut transaction, dialect, last_known).await?;
    let from = changes
        .first()
        .map_or(head.next_change, |(sequence, _)| *sequence);
    let mut rows = SqlWorkingSet::new(dialect, head);
    let operations = batch.iter().flat_map(|job| &job.operations);
    rows.fetch(&mut transaction, operations).await?;
    let mut results = Vec::with_capacity(batch.len());
    for job in batch {
        let mut job_results = Vec::with_capacity(job.operations.len());
        for operation in &job.operations {
            if let StoreOperation::TrimJournal { first } = operation {
                rows.flush(&mut transaction).await?;
                rows.fetch_trim(&mut transaction, *first).await?;
            }
            job_results.push(rows.set.apply(clock_ms, operation, &mut changes));
            if let StoreOperation::TrimJournal { first } = operation {
                rows.trim(&mut transaction, *first).await?;
            }
        }
        results.push(job_results);
    }
    if rows.finish(&mut transaction).await? {
        let mut record = SqlStatementBuilder::new(dialect, "INSERT INTO hermod_writers");
        record.rows([vec![id.writer.into(), id.number.into(), clock_ms.into()]]);
        record.on_conflict_update("writer", &["written", "at_ms"]);
        record.query().execute(&mut *transaction).await?;
    }
    let head = rows.set.head;
    // Later entries override earlier ones.
    objects.extend(rows.set.flushed);
    let outcome = SqlBatchOutcome {
        results,
        head,
        clock_ms,
        changes,
        objects: ObjectCacheUpdate {
            from,
            to: head.next_change,
            objects,
        },
    };
    Ok((transaction, outcome))
}

/// The state of the store at the start of a transaction.
struct SqlTransactionStart {
    head: DatabaseHead,
    clock_ms: u64,
    /// Changes by other nodes since this node's last read. `objects` holds the affected objects.
    changes: Vec<(u64, StoreEvent)>,
    objects: Vec<(ObjectKey, Option<StoreObject>)>,
}

/// Takes the store's write lock and reads the changes made by other nodes.
async fn begin(
    transaction: &mut AnyConnection,
    dialect: SqlStoreDialect,
    last_known: DatabaseHead,
) -> Result<SqlTransactionStart, SqlBatchError> {
    let meta = read::read_meta(transaction, dialect, true).await?;
    let (head, clock_ms) = (meta.head, meta.clock_ms);
    let (revision, seen) = (head.counters.revision.0, last_known.counters.revision.0);
    if revision < seen || head.next_change < last_known.next_change {
        return Err(SqlBatchError::DataLoss(format!(
            "the database is at revision {revision}, but this node has already seen revision \
             {seen}: it was restored from a backup, or failed over to a server that lacks the \
             latest changes. Restart the nodes to continue with its current data"
        )));
    }
    let (mut changes, mut objects) = (Vec::new(), Vec::new());
    if head.next_change > last_known.next_change {
        changes = read::changes(transaction, dialect, last_known.next_change).await?;
        let events = changes.iter().map(|(_, event)| event);
        objects = cache::read_changed_objects(transaction, dialect, events).await?;
    }
    Ok(SqlTransactionStart {
        head,
        clock_ms,
        changes,
        objects,
    })
}

/// Deletes the records of writers that have been idle for a day.
pub(super) async fn prune_idle_writers(
    connection: &mut AnyConnection,
    options: &SqlConnectOptions,
    clock_ms: u64,
) -> sqlx::Result<()> {
    const DAY_MS: u64 = 86_400_000;
    let sql = "DELETE FROM hermod_writers WHERE at_ms < ";
    let mut delete = SqlStatementBuilder::new(options.dialect, sql);
    delete.bind(clock_ms.saturating_sub(DAY_MS));
    delete.query().execute(connection).await.map(drop)
}
