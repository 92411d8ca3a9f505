//! A metadata store in MongoDB, which nodes on different machines can share.
//!
//! It works like the SQL store: operations are applied by [`MetadataState`] to the few documents they
//! touch, inside one transaction that first updates the single document of `hermod_meta`. Store time
//! is the server's clock. `docs/formats/mongodb-store.md` describes the collections.

mod documents;
mod follow;
mod open;
mod read;
mod session;
mod write;
mod writer;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bson::{Document, doc};
use bytestring::ByteString;
use mongodb::Database;
use tokio_util::{sync::DropGuard, task::TaskTracker};

use self::session::{MongodbSession, MongodbStoreError};
use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectRange, OperationOutcome,
    ReadConsistency, Revision, SqlOpenError, Store, StoreError, StoreErrorKind, StoreHealth,
    StoreObject, StoreOperation, StoreWatch,
    database::{DatabaseObjectCache, DatabaseWriteQueue, SharedDatabaseState},
};

/// How long a call waits for a slot in the write queue.
const ENQUEUE_TIMEOUT: Duration = Duration::from_secs(5);
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// A database that has not responded for this long is considered unreachable. Reads that do not
/// need the latest data then time out quickly.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(2);
const FAIL_FAST_TIMEOUT: Duration = Duration::from_millis(250);

/// What the store's tasks share.
#[derive(Debug)]
struct MongodbStoreState {
    database: Database,
    shared: Arc<SharedDatabaseState>,
    cache: DatabaseObjectCache,
}

/// A metadata store in a MongoDB replica set or sharded cluster.
#[derive(Debug)]
pub struct MongodbStore {
    id: String,
    created: bool,
    state: Arc<MongodbStoreState>,
    queue: DatabaseWriteQueue,
    tasks: TaskTracker,
    /// Cancels the background tasks if the store is dropped without being closed.
    _cancel_on_drop: DropGuard,
}

impl MongodbStore {
    /// Opens the store at the connection string `uri`. Creates it if it does not exist and `create`
    /// is set.
    ///
    /// # Errors
    /// A store written by a newer version is left untouched.
    pub async fn open(uri: &str, create: bool) -> Result<Self, SqlOpenError> {
        let opened = open::open(uri, create).await?;
        let mut session = MongodbSession::start(&opened.database).await?;
        let (meta, objects) = read::all_objects(&mut session).await?;
        let shared = Arc::new(SharedDatabaseState::new(
            "the metadata database".to_owned(),
            meta.head,
        ));
        shared.set_clock(meta.clock_ms);
        let tasks = TaskTracker::new();
        let state = Arc::new(MongodbStoreState {
            database: opened.database,
            shared,
            cache: DatabaseObjectCache::new(objects, meta.head.next_change),
        });
        let (queue, jobs) = DatabaseWriteQueue::new(ENQUEUE_TIMEOUT, state.shared.clone());
        tasks.spawn(writer::MongodbWriter::new(state.clone(), session).run(jobs));
        tasks.spawn(follow::run(state.clone()));
        Ok(Self {
            id: opened.id,
            created: opened.created,
            _cancel_on_drop: state.shared.closing.clone().drop_guard(),
            state,
            queue,
            tasks,
        })
    }

    /// Initializes a store in an empty database from `state`, or replaces the store's contents if
    /// it is at revision `replaced`.
    ///
    /// # Errors
    /// A store with any other contents is left untouched.
    pub async fn found(
        uri: &str,
        state: &MetadataState,
        replaced: Option<Revision>,
    ) -> Result<(), StoreError> {
        let opened = open::open(uri, true).await.map_err(|error| match error {
            SqlOpenError::Unusable(error) => error,
            error => StoreError::new(StoreErrorKind::Invalid, error.to_string()),
        })?;
        let mut session = MongodbSession::start(&opened.database).await?;
        if write::import(&mut session, state, replaced).await? {
            return Ok(());
        }
        Err(StoreError::new(
            StoreErrorKind::Invalid,
            "the store in this database is not empty",
        ))
    }

    /// Returns a connection string with its passwords and tokens masked (I10).
    pub fn mask_uri(uri: &str) -> String {
        open::mask_uri(uri)
    }

    /// Returns the store's random ID, generated at creation.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns whether this call to [`open`](Self::open) created the store.
    pub fn is_new(&self) -> bool {
        self.created
    }

    /// Waits until the store fails permanently and returns the cause.
    ///
    /// # Cancel safety
    /// Cancel-safe.
    pub async fn failed(&self) -> StoreError {
        self.state.shared.failed().await
    }

    /// Runs a query and decodes its documents.
    async fn find<T>(
        &self,
        command: Document,
        consistency: ReadConsistency,
        decode: fn(&Document) -> Result<T, MongodbStoreError>,
    ) -> Result<Vec<T>, StoreError> {
        self.state.shared.ensure_open()?;
        let is_unreachable = self.state.shared.health().age > UNREACHABLE_AFTER;
        let limit = if is_unreachable && consistency != ReadConsistency::Latest {
            FAIL_FAST_TIMEOUT
        } else {
            READ_TIMEOUT
        };
        let query = async {
            MongodbSession::start(&self.state.database)
                .await?
                .query(command)
                .await
        };
        let documents = session::within(limit, query).await?;
        self.state.shared.record_response();
        Ok(documents.iter().map(decode).collect::<Result<_, _>>()?)
    }
}

#[async_trait]
impl Store for MongodbStore {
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
            self.state.shared.ensure_open()?;
            return Ok(self.state.cache.get(key));
        }
        let query = read::objects_query([key]);
        Ok(self
            .find(query, consistency, documents::decode_object)
            .await?
            .pop()
            .flatten())
    }

    async fn list(
        &self,
        range: &ObjectRange,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        if consistency == ReadConsistency::Local || range.limit == 0 {
            self.state.shared.ensure_open()?;
            return Ok(self.state.cache.list(range));
        }
        let objects = self
            .find(
                read::range_query(range),
                consistency,
                documents::decode_object,
            )
            .await?;
        Ok(objects.into_iter().flatten().collect())
    }

    // Renewals do not produce events, so leases are always read from the database.
    async fn lease(
        &self,
        name: &str,
        consistency: ReadConsistency,
    ) -> Result<Option<Lease>, StoreError> {
        Ok(self.leases_named(&[name.into()], consistency).await?.pop())
    }

    async fn leases(&self, consistency: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        let query = doc! {"find": documents::LEASES, "sort": {"_id": 1}};
        self.find(query, consistency, documents::decode_lease).await
    }

    async fn leases_named(
        &self,
        names: &[ByteString],
        consistency: ReadConsistency,
    ) -> Result<Vec<Lease>, StoreError> {
        self.find(
            read::leases_query(names),
            consistency,
            documents::decode_lease,
        )
        .await
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        _: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        // To MongoDB, a limit of 0 means no limit.
        if query.limit == 0 {
            return self.state.shared.ensure_open().map(|()| Vec::new());
        }
        self.find(
            read::audit_query(query),
            ReadConsistency::Latest,
            documents::decode_entry,
        )
        .await
    }

    async fn copy(&self) -> Result<MetadataState, StoreError> {
        self.state.shared.ensure_open()?;
        let mut session = MongodbSession::start(&self.state.database).await?;
        Ok(session::within(6 * READ_TIMEOUT, read::full_state(&mut session)).await?)
    }

    fn watch(&self) -> StoreWatch {
        self.state.shared.feed().watch()
    }

    fn now_ms(&self) -> u64 {
        self.state.shared.now_ms()
    }

    fn health(&self) -> StoreHealth {
        self.state.shared.health()
    }

    async fn close(&self) {
        self.state.shared.closing.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}
