//! The single writer task, which commits all queued calls in one transaction so that they share a
//! sync.

use std::{sync::Arc, time::Duration};

use rand::RngExt;
use sqlx::{Connection, SqliteConnection};

use super::{error, file::SqliteFileLocation, rows};
use crate::{
    OperationOutcome, StoreErrorKind, StoreEvent,
    database::{
        DatabaseHead, DatabaseWorkingSet, DatabaseWriteJob, DatabaseWriteReceiver,
        SharedDatabaseState, StopOnPanicGuard, fail_batch,
    },
    memory::wall_ms,
};

/// Bounds of the retry backoff while another process holds the write lock.
const BACKOFF_MIN: Duration = Duration::from_millis(1);
const BACKOFF_MAX: Duration = Duration::from_millis(50);

/// Interval at which a store that rejects writes is retried.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The outcome of a transaction.
struct SqliteBatchOutcome {
    results: Vec<Vec<OperationOutcome>>,
    head: DatabaseHead,
    /// Whether the transaction changed anything.
    changed: bool,
    /// All changes, by any process, since this process last published events.
    changes: Vec<(u64, StoreEvent)>,
}

/// Why a transaction failed.
enum SqliteBatchError {
    /// The transaction failed before the commit and had no effect.
    Aborted(sqlx::Error),
    /// The commit failed, so it is unknown whether the changes survive a restart.
    InDoubt(sqlx::Error),
}

impl From<sqlx::Error> for SqliteBatchError {
    fn from(error: sqlx::Error) -> Self {
        Self::Aborted(error)
    }
}

pub(super) struct SqliteStoreWriter {
    pub(super) connection: SqliteConnection,
    pub(super) jobs: DatabaseWriteReceiver,
    pub(super) shared: Arc<SharedDatabaseState>,
    pub(super) file: SqliteFileLocation,
    pub(super) busy_timeout: Duration,
}

impl SqliteStoreWriter {
    /// Runs until the store is closed and every accepted call has been answered.
    pub(super) async fn run(mut self) {
        let _panic_guard = StopOnPanicGuard(self.shared.clone());
        loop {
            // While writes are blocked, an empty batch probes whether they succeed again.
            let wait = self.shared.is_blocked().then_some(PROBE_INTERVAL);
            let Some(batch) = self.jobs.next_batch(wait).await else {
                break;
            };
            self.write_batch(batch).await;
        }
        if let Err(error) = self.connection.close().await {
            tracing::warn!(%error, "the database connection was not closed cleanly");
        }
    }

    async fn write_batch(&mut self, mut batch: Vec<DatabaseWriteJob>) {
        if let Err(error) = self.shared.check_running() {
            fail_batch(batch, error.kind(), &error.to_string());
            return;
        }
        if let Err(error) = self.begin(&mut batch).await {
            let error = error::to_store_error(error, "written");
            self.shared.record_write_failure(&error);
            fail_batch(batch, error.kind(), &error.to_string());
            return;
        }
        let failure = match self.transact(&batch).await {
            Ok(outcome) => return self.finish(batch, outcome).await,
            Err(failure) => failure,
        };
        // This fails harmlessly if SQLite has already rolled back.
        if let Err(error) = sqlx::query("ROLLBACK").execute(&mut self.connection).await {
            tracing::debug!(%error, "there was nothing to roll back");
        }
        let (error, is_in_doubt) = match failure {
            SqliteBatchError::Aborted(error) => (error, false),
            SqliteBatchError::InDoubt(error) => (error, true),
        };
        if error::is_disk_full(&error) {
            self.recycle_log().await;
        }
        let error = error::to_store_error(error, "written");
        if error.kind() != StoreErrorKind::Stopped {
            self.shared.set_blocked(Some(error.to_string()));
            fail_batch(batch, error.kind(), &error.to_string());
            return;
        }
        // I7: after a failed write or sync, no call is acknowledged and the file is never written
        // again.
        self.shared.stop(&error);
        let kind = if is_in_doubt {
            StoreErrorKind::Unknown
        } else {
            StoreErrorKind::Stopped
        };
        fail_batch(batch, kind, &error.to_string());
    }

    /// I8: after a checkpoint, the next transaction reuses the write-ahead log from its start, so
    /// leases can be renewed without new disk space. SQLite only checkpoints on its own once the
    /// log reaches 1,000 pages.
    async fn recycle_log(&mut self) {
        let checkpoint = sqlx::query("PRAGMA wal_checkpoint(PASSIVE)");
        if let Err(error) = checkpoint.execute(&mut self.connection).await {
            let error = error::to_store_error(error, "written");
            // I7: stop, as after any other failed write or sync.
            if error.kind() == StoreErrorKind::Stopped {
                self.shared.stop(&error);
            }
        }
    }

    /// Takes the database's write lock, failing the calls that have waited longer than the busy
    /// timeout.
    async fn begin(&mut self, batch: &mut Vec<DatabaseWriteJob>) -> sqlx::Result<()> {
        let mut backoff = BACKOFF_MIN;
        loop {
            let statement = sqlx::query("BEGIN IMMEDIATE").execute(&mut self.connection);
            let Err(error) = statement.await else {
                return Ok(());
            };
            if !error::is_busy(&error) {
                return Err(error);
            }
            let (waiting, expired) = std::mem::take(batch)
                .into_iter()
                .partition(|job| job.queued_at.elapsed() < self.busy_timeout);
            *batch = waiting;
            let message = "the database is locked by another process";
            fail_batch(expired, StoreErrorKind::Unavailable, message);
            if batch.is_empty() {
                return Err(error);
            }
            let jittered = backoff.mul_f64(rand::rng().random_range(0.5..=1.0));
            tokio::time::sleep(jittered).await;
            backoff = (backoff * 2).min(BACKOFF_MAX);
        }
    }

    async fn transact(
        &mut self,
        batch: &[DatabaseWriteJob],
    ) -> Result<SqliteBatchOutcome, SqliteBatchError> {
        let connection = &mut self.connection;
        let head = rows::read_head(connection).await?;
        let next_unseen = self.shared.head().next_change;
        let mut changes = if head.next_change > next_unseen {
            rows::changes(connection, next_unseen).await?
        } else {
            Vec::new()
        };
        // Store time is the maximum of the stored time, the latest time this process has seen, and
        // the wall clock.
        let now_ms = wall_ms().max(self.shared.now_ms());
        let mut set = DatabaseWorkingSet::new(head);
        let mut results = Vec::with_capacity(batch.len());
        for job in batch {
            let mut job_results = Vec::with_capacity(job.operations.len());
            for operation in &job.operations {
                rows::fetch(connection, &mut set, operation).await?;
                job_results.push(set.apply(now_ms, operation, &mut changes));
                rows::flush(connection, &mut set).await?;
            }
            results.push(job_results);
        }
        rows::finish(connection, &set).await?;
        // I1: with `synchronous = FULL`, the WAL is synced when this returns.
        let committed = sqlx::query("COMMIT").execute(&mut *connection).await;
        committed.map_err(SqliteBatchError::InDoubt)?;
        Ok(SqliteBatchOutcome {
            results,
            head: set.head,
            changed: set.changed,
            changes,
        })
    }

    async fn finish(&mut self, batch: Vec<DatabaseWriteJob>, outcome: SqliteBatchOutcome) {
        if outcome.changed
            && let Err(error) = self.file.ensure_not_replaced().await
        {
            // I1: the commit went to a file that is no longer at the store's path, so it must not
            // be acknowledged.
            self.shared.stop(&error);
            fail_batch(batch, StoreErrorKind::Unknown, &error.to_string());
            return;
        }
        self.shared.set_blocked(None);
        self.shared.publish_changes(outcome.head, outcome.changes);
        for (job, results) in batch.into_iter().zip(outcome.results) {
            job.respond(Ok(results));
        }
    }
}
