//! A metadata store in PostgreSQL, MySQL or MariaDB, which nodes on different machines can share.
//!
//! Operation semantics are not implemented here. Each operation is applied by
//! [`MetadataState`](crate::MetadataState) to the few rows it touches, inside one transaction. The
//! tables can be read with any client (`sql/schema.sql`).
//!
//! - A writer locks the single row of `hermod_meta`, which totally orders the changes of all nodes.
//! - Store time is the database server's clock, so node clocks may differ.
//! - Each node records its transactions in `hermod_writers`, so it can look up the outcome of an
//!   unacknowledged commit.
//! - Every change is also recorded in the short table `hermod_changes`, from which nodes learn
//!   about each other's writes.
//! - Each node also caches all objects in memory ([`cache`]), up to 512 MiB (I9).

mod cache;
mod connect;
mod connection_string;
mod error;
mod follow;
mod open;
mod read;
mod rows;
mod statement;
mod writer;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytestring::ByteString;
use futures_util::future::BoxFuture;
use sqlx::AnyPool;
use tokio::time::timeout;
use tokio_util::{sync::DropGuard, task::TaskTracker};

pub use self::{
    connection_string::{ConnectionStringError, SqlStoreDialect, mask_connection_string},
    open::SqlOpenError,
};
use self::{follow::SqlChangePoller, writer::SqlStoreWriter};
use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectRange, OperationOutcome,
    ReadConsistency, Revision, Store, StoreError, StoreErrorKind, StoreHealth, StoreObject,
    StoreOperation, StoreWatch,
    database::{DatabaseObjectCache, DatabaseWriteQueue, SharedDatabaseState},
};

/// How long a call waits for a slot in the write queue.
const ENQUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// A database that has not responded for this long is considered unreachable. Reads that do not
/// need the latest data then time out quickly.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(2);
const FAIL_FAST_TIMEOUT: Duration = Duration::from_millis(250);

/// A metadata store in a PostgreSQL, MySQL or MariaDB database.
#[derive(Debug)]
pub struct SqlStore {
    id: String,
    created: bool,
    dialect: SqlStoreDialect,
    shared: Arc<SharedDatabaseState>,
    cache: Arc<DatabaseObjectCache>,
    readers: AnyPool,
    queue: DatabaseWriteQueue,
    tasks: TaskTracker,
    /// Cancels the background tasks if the store is dropped without being closed.
    _cancel_on_drop: DropGuard,
}

impl SqlStore {
    /// Opens the store at the connection string `conn`. Creates it if it does not exist and
    /// `create` is set.
    ///
    /// # Errors
    /// A store written by a newer version is left untouched.
    pub fn open(
        dialect: SqlStoreDialect,
        conn: &str,
        create: bool,
    ) -> BoxFuture<'_, Result<Self, SqlOpenError>> {
        Box::pin(async move {
            let mut opened = open::open(dialect, conn, create).await?;
            writer::prune_idle_writers(&mut opened.connection, &opened.options, opened.clock_ms)
                .await?;
            let shared = Arc::new(SharedDatabaseState::new(
                "the metadata database".to_owned(),
                opened.head,
            ));
            shared.set_clock(opened.clock_ms);
            let (objects, next_change) =
                cache::read_all_objects(&mut opened.connection, dialect).await?;
            let cache = Arc::new(DatabaseObjectCache::new(objects, next_change));
            let tasks = TaskTracker::new();
            let (queue, jobs) = DatabaseWriteQueue::new(ENQUEUE_TIMEOUT, shared.clone());
            let readers = opened.options.read_pool()?;
            let writer = SqlStoreWriter::new(
                opened.options,
                opened.connection,
                jobs,
                shared.clone(),
                cache.clone(),
            );
            tasks.spawn(writer.run());
            let poller = SqlChangePoller {
                readers: readers.clone(),
                dialect,
                shared: shared.clone(),
                cache: cache.clone(),
            };
            tasks.spawn(poller.run());
            Ok(Self {
                id: opened.id,
                created: opened.created,
                dialect,
                _cancel_on_drop: shared.closing.clone().drop_guard(),
                shared,
                cache,
                readers,
                queue,
                tasks,
            })
        })
    }

    /// Initializes a store in an empty database from `state`, or replaces the store's contents if
    /// it is at revision `replaced`.
    ///
    /// # Errors
    /// A store with any other contents is left untouched.
    pub async fn found(
        dialect: SqlStoreDialect,
        conn: &str,
        state: &MetadataState,
        replaced: Option<Revision>,
    ) -> Result<(), StoreError> {
        let opened = open::open(dialect, conn, true).await;
        let mut opened = opened.map_err(|error| match error {
            SqlOpenError::Unusable(error) => error,
            error => StoreError::new(StoreErrorKind::Invalid, error.to_string()),
        })?;
        let imported = rows::import_state(&mut opened.connection, dialect, state, replaced).await;
        if imported.map_err(error::to_store_error)? {
            return Ok(());
        }
        let message = "the store in this database is not empty";
        Err(StoreError::new(StoreErrorKind::Invalid, message))
    }

    /// Returns the store's random ID, generated at creation. A different database is a different
    /// store.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns whether this call to [`open`](Self::open) created the store.
    pub fn is_new(&self) -> bool {
        self.created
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
        let result = query.await.map_err(error::to_store_error);
        self.shared.finish_read(result)
    }

    /// Runs a read that a request is waiting on, failing fast if the database is unreachable.
    async fn read_fail_fast<T>(
        &self,
        consistency: ReadConsistency,
        query: impl Future<Output = sqlx::Result<T>>,
    ) -> Result<T, StoreError> {
        let is_unreachable = self.shared.health().age > UNREACHABLE_AFTER;
        if consistency == ReadConsistency::Latest || !is_unreachable {
            return self.read(query).await;
        }
        let bounded = timeout(FAIL_FAST_TIMEOUT, query);
        self.read(async { bounded.await.unwrap_or(Err(sqlx::Error::PoolTimedOut)) })
            .await
    }

    fn read_pool(&self) -> read::SqlReadPool<'_> {
        read::SqlReadPool {
            pool: &self.readers,
            dialect: self.dialect,
        }
    }
}

#[async_trait]
impl Store for SqlStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        self.queue.submit(operations).await
    }

    async fn get(
        &self,
        key: &ObjectKey,
        consistency: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        if consistency == ReadConsistency::Local {
            self.shared.ensure_open()?;
            return Ok(self.cache.get(key));
        }
        self.read(read::object(self.read_pool(), key)).await
    }

    async fn list(
        &self,
        range: &ObjectRange,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        if consistency == ReadConsistency::Local {
            self.shared.ensure_open()?;
            return Ok(self.cache.list(range));
        }
        self.read(read::objects(self.read_pool(), range)).await
    }

    // Renewals do not produce events, so leases are always read from the database.

    async fn lease(
        &self,
        name: &str,
        consistency: ReadConsistency,
    ) -> Result<Option<Lease>, StoreError> {
        self.read_fail_fast(consistency, read::lease(self.read_pool(), name))
            .await
    }

    async fn leases(&self, consistency: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        self.read_fail_fast(consistency, read::leases(self.read_pool()))
            .await
    }

    async fn leases_named(
        &self,
        names: &[ByteString],
        consistency: ReadConsistency,
    ) -> Result<Vec<Lease>, StoreError> {
        self.read_fail_fast(consistency, read::leases_by_name(self.read_pool(), names))
            .await
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        _: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        self.read(read::entries(self.read_pool(), query)).await
    }

    async fn copy(&self) -> Result<MetadataState, StoreError> {
        self.read(read::full_state(self.read_pool())).await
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
