//! A metadata store in a SQLite file, which several processes on one machine can share.
//!
//! Operation semantics are not implemented here. Each operation is applied by
//! [`MetadataState`](crate::MetadataState) to the few rows it touches, inside one write
//! transaction. The tables can be read with any SQLite tool (`sqlite/schema.sql`).
//!
//! - A single writer task commits all queued calls in one transaction, so they share a sync (group
//!   commit).
//! - Every change is also recorded in the short table `changes`, from which processes learn about
//!   each other's writes.
//! - Limits: a busy database is retried until [`SqliteStoreOptions::busy_timeout`]. At most 1,024
//!   calls and 16 MiB of operations are queued.

mod error;
mod file;
mod follow;
mod open;
mod read;
mod rows;
mod writer;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use sqlx::{SqlitePool, sqlite::SqliteConnectOptions};
use tokio_util::{sync::DropGuard, task::TaskTracker};

pub use self::open::SqliteOpenError;
use self::{file::SqliteFileLocation, follow::SqliteChangePoller, writer::SqliteStoreWriter};
use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectRange, OperationOutcome,
    ReadConsistency, Revision, Store, StoreError, StoreErrorKind, StoreHealth, StoreObject,
    StoreOperation, StoreWatch,
    database::{DatabaseWriteQueue, SharedDatabaseState},
};

/// Size of the read connection pool.
const READ_POOL_SIZE: u32 = 4;

/// Location and timeouts of a SQLite store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqliteStoreOptions {
    /// Path of the database file.
    pub path: PathBuf,
    /// How long a write waits for other processes before it fails. Defaults to 15 s.
    pub busy_timeout: Duration,
    /// Whether to create the store if it does not exist.
    pub create: bool,
}

impl SqliteStoreOptions {
    /// The environment variable that sets [`busy_timeout`](Self::busy_timeout), in milliseconds.
    pub const BUSY_TIMEOUT_VARIABLE: &str = "HERMOD_SQLITE_BUSY_TIMEOUT_MS";

    /// Creates options for the file at `path`, which is created if it is missing.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            busy_timeout: Duration::from_secs(15),
            create: true,
        }
    }

    /// Parses the value of `--db-conn`: a path, optionally prefixed with `sqlite:`.
    pub fn parse(text: &str) -> Result<Self, SqliteOpenError> {
        let path = text.strip_prefix("sqlite:").unwrap_or(text);
        let path = match path.strip_prefix("//") {
            Some(rest) if path != text => rest,
            _ => path,
        };
        if path.is_empty() || path.contains(':') || path.contains('?') {
            return Err(SqliteOpenError::Address {
                text: text.to_owned(),
            });
        }
        Ok(Self::new(path))
    }

    /// Sets the busy timeout from a string of milliseconds, as found in the environment variable.
    pub fn with_busy_timeout_ms(mut self, text: &str) -> Result<Self, SqliteOpenError> {
        let Ok(ms @ 1..=600_000) = text.trim().parse() else {
            let text = text.to_owned();
            return Err(SqliteOpenError::BusyTimeout { text });
        };
        self.busy_timeout = Duration::from_millis(ms);
        Ok(self)
    }
}

/// A metadata store in a SQLite file.
#[derive(Debug)]
pub struct SqliteStore {
    id: String,
    created: bool,
    shared: Arc<SharedDatabaseState>,
    readers: SqlitePool,
    queue: DatabaseWriteQueue,
    file: SqliteFileLocation,
    tasks: TaskTracker,
    /// Cancels the background tasks if the store is dropped without being closed.
    _cancel_on_drop: DropGuard,
}

impl SqliteStore {
    /// Opens the store. Creates it if it does not exist and the options allow that.
    ///
    /// # Errors
    /// A file that is not a store, or that was written by a newer version, is left untouched.
    pub fn open(options: SqliteStoreOptions) -> BoxFuture<'static, Result<Self, SqliteOpenError>> {
        Box::pin(async move {
            let opened = open::open(&options).await?;
            let name = options.path.display().to_string();
            let shared = Arc::new(SharedDatabaseState::new(name, opened.head));
            let tasks = TaskTracker::new();
            let (queue, jobs) = DatabaseWriteQueue::new(options.busy_timeout, shared.clone());
            let writer = SqliteStoreWriter {
                connection: opened.connection,
                jobs,
                shared: shared.clone(),
                file: opened.file.clone(),
                busy_timeout: options.busy_timeout,
            };
            tasks.spawn(writer.run());
            let poller = SqliteChangePoller::new(opened.poller, shared.clone());
            tasks.spawn(poller.run());
            Ok(Self {
                id: opened.id,
                created: opened.created,
                _cancel_on_drop: shared.closing.clone().drop_guard(),
                shared,
                readers: opened.readers,
                queue,
                file: opened.file,
                tasks,
            })
        })
    }

    /// Initializes a store in a new file from `state`, or replaces the store's contents if it is at
    /// revision `replaced`.
    ///
    /// # Errors
    /// A store with any other contents is left untouched.
    pub async fn found(
        options: SqliteStoreOptions,
        state: &MetadataState,
        replaced: Option<Revision>,
    ) -> Result<(), StoreError> {
        let opened = open::open(&options).await;
        let mut opened = opened.map_err(|error| {
            StoreError::new(StoreErrorKind::Invalid, error.to_string()).with_source(error)
        })?;
        let imported = rows::import_state(&mut opened.connection, state, replaced).await;
        let is_imported = imported.map_err(|error| error::to_store_error(error, "written"))?;
        opened.readers.close().await;
        if is_imported {
            return Ok(());
        }
        let message = format!("the store at `{}` is not empty", options.path.display());
        Err(StoreError::new(StoreErrorKind::Invalid, message))
    }

    /// Returns the store's random ID, generated at creation. A different file is a different store.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns whether this call to [`open`](Self::open) created the store.
    pub fn is_new(&self) -> bool {
        self.created
    }

    /// Returns the path of the database file.
    pub fn path(&self) -> &Path {
        self.file.path()
    }

    /// Waits until the store fails permanently and returns the cause. Never completes on a closed
    /// store.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn failed(&self) -> StoreError {
        self.shared.failed().await
    }

    async fn read<T>(&self, query: impl Future<Output = sqlx::Result<T>>) -> Result<T, StoreError> {
        self.shared.ensure_open()?;
        let result = query
            .await
            .map_err(|error| error::to_store_error(error, "read"));
        self.shared.finish_read(result)
    }
}

#[async_trait]
impl Store for SqliteStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        self.queue.submit(operations).await
    }

    // Every read sees all earlier commits by any process, so both read consistency levels are the
    // same.

    async fn get(
        &self,
        key: &ObjectKey,
        _: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        self.read(read::object(&self.readers, key)).await
    }

    async fn list(
        &self,
        range: &ObjectRange,
        _: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        self.read(read::objects(&self.readers, range)).await
    }

    async fn lease(&self, name: &str, _: ReadConsistency) -> Result<Option<Lease>, StoreError> {
        self.read(read::lease(&self.readers, name)).await
    }

    async fn leases(&self, _: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        self.read(read::leases(&self.readers)).await
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        _: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.read(read::entries(&self.readers, query)).await
    }

    async fn copy(&self) -> Result<MetadataState, StoreError> {
        self.read(read::full_state(&self.readers)).await
    }

    fn watch(&self) -> StoreWatch {
        self.shared.feed().watch()
    }

    fn now_ms(&self) -> u64 {
        self.shared.now_ms()
    }

    fn health(&self) -> StoreHealth {
        self.shared.health()
    }

    async fn close(&self) {
        self.shared.closing.cancel();
        self.tasks.close();
        self.tasks.wait().await;
        self.readers.close().await;
    }
}

/// Returns the options shared by all connections to a store.
fn connect_options(path: &Path, busy_timeout: Duration) -> SqliteConnectOptions {
    SqliteConnectOptions::new()
        .filename(path)
        .create_if_missing(false)
        // I1: a commit must be durable before it is acknowledged. In WAL mode, any lower setting
        // can lose the latest commits.
        .pragma("synchronous", "FULL")
        .pragma("trusted_schema", "OFF")
        .foreign_keys(true)
        .busy_timeout(busy_timeout)
}

#[cfg(test)]
mod tests;
