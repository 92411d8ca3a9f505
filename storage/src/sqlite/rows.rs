//! The rows that an operation touches. They are prefetched before it is applied and written back
//! afterward.

use std::collections::HashMap;

use bytes::Bytes;
use bytestring::ByteString;
use sqlx::{Connection as _, Row, SqliteConnection};

use super::read::{decode_lease, get_text, get_u64};
use crate::{
    AuditEntry, Lease, MetadataState, ObjectKey, ObjectKind, Revision, StoreEvent, StoreObject,
    StoreOperation, archive,
    database::{DatabaseHead, to_db_integer},
    limits::FEED_EVENTS,
    state::rows::{StoreCounters, StoreRows, StoredObjectMetadata, object_size},
};

/// Reads the store's head from the single row of `meta`.
pub(super) async fn read_head(connection: &mut SqliteConnection) -> sqlx::Result<DatabaseHead> {
    let row = sqlx::query("SELECT * FROM meta")
        .fetch_one(connection)
        .await?;
    Ok(DatabaseHead {
        counters: StoreCounters {
            now_ms: get_u64(&row, "now_ms")?,
            revision: Revision(get_u64(&row, "revision")?),
            next_entry: get_u64(&row, "next_entry")?,
            bytes: get_u64(&row, "bytes")?,
        },
        entries: get_u64(&row, "entries")?,
        leases: get_u64(&row, "leases")?,
        next_change: get_u64(&row, "next_change")?,
    })
}

async fn write_head(connection: &mut SqliteConnection, head: &DatabaseHead) -> sqlx::Result<()> {
    const SQL: &str = "UPDATE meta SET revision = ?1, now_ms = ?2, next_entry = ?3, bytes = ?4, \
                       entries = ?5, leases = ?6, next_change = ?7";
    let write = sqlx::query(SQL)
        .bind(to_db_integer(head.counters.revision.0))
        .bind(to_db_integer(head.counters.now_ms))
        .bind(to_db_integer(head.counters.next_entry))
        .bind(to_db_integer(head.counters.bytes))
        .bind(to_db_integer(head.entries))
        .bind(to_db_integer(head.leases))
        .bind(to_db_integer(head.next_change));
    write.execute(connection).await.map(drop)
}

/// Imports `state` if the store is empty or at revision `replaced`. Returns whether it did.
pub(super) async fn import_state(
    connection: &mut SqliteConnection,
    state: &MetadataState,
    replaced: Option<Revision>,
) -> sqlx::Result<bool> {
    let mut transaction = connection.begin_with("BEGIN IMMEDIATE").await?;
    let mut head = read_head(&mut transaction).await?;
    if replaced.is_some_and(|revision| revision == head.counters.revision) {
        let delete_all = "DELETE FROM objects; DELETE FROM leases; DELETE FROM journal";
        sqlx::raw_sql(delete_all).execute(&mut *transaction).await?;
        (head.entries, head.leases) = (0, 0);
    } else if head.counters != StoreCounters::default() {
        return Ok(false);
    }
    let mut rows = SqliteWorkingSet::new(head);
    archive::fill(&mut rows, state);
    rows.flush(&mut transaction, &[]).await?;
    rows.finish(&mut transaction).await?;
    transaction.commit().await?;
    Ok(true)
}

/// The part of the store that one transaction's operations touch.
#[derive(Debug)]
pub(super) struct SqliteWorkingSet {
    head: DatabaseHead,
    objects: HashMap<ObjectKey, Option<StoredObjectMetadata>>,
    leases: HashMap<ByteString, Option<Lease>>,
    /// Number and total size of the audit log entries that a pending trim removes.
    pending_trim: (u64, u64),
    writes: Vec<SqliteRowWrite>,
    changed: bool,
}

#[derive(Debug)]
enum SqliteRowWrite {
    PutObject(StoreObject),
    RemoveObject(ObjectKey),
    PutLease(Lease),
    PushEntry(AuditEntry),
    TrimEntries { first: u64 },
}

impl SqliteWorkingSet {
    pub(super) fn new(head: DatabaseHead) -> Self {
        Self {
            head,
            objects: HashMap::new(),
            leases: HashMap::new(),
            pending_trim: (0, 0),
            writes: Vec::new(),
            changed: false,
        }
    }

    pub(super) fn head(&self) -> DatabaseHead {
        self.head
    }

    /// Prefetches the rows that an operation will read.
    pub(super) async fn fetch(
        &mut self,
        connection: &mut SqliteConnection,
        operation: &StoreOperation,
    ) -> sqlx::Result<()> {
        match operation {
            StoreOperation::Commit(transaction) => {
                for guard in &transaction.guards {
                    self.fetch_lease(connection, &guard.lease).await?;
                }
                for change in &transaction.changes {
                    self.fetch_object(connection, change.subject().0).await?;
                }
            }
            StoreOperation::Acquire { lease, .. }
            | StoreOperation::Renew { lease, .. }
            | StoreOperation::Release { lease, .. } => self.fetch_lease(connection, lease).await?,
            StoreOperation::TrimJournal { first } => self.fetch_trim(connection, *first).await?,
        }
        Ok(())
    }

    async fn fetch_lease(
        &mut self,
        connection: &mut SqliteConnection,
        name: &ByteString,
    ) -> sqlx::Result<()> {
        if !self.leases.contains_key(name) {
            let row = sqlx::query("SELECT * FROM leases WHERE name = ?1")
                .bind(&**name)
                .fetch_optional(connection)
                .await?;
            let lease = row.map(|row| decode_lease(&row)).transpose()?;
            self.leases.insert(name.clone(), lease);
        }
        Ok(())
    }

    async fn fetch_object(
        &mut self,
        connection: &mut SqliteConnection,
        key: &ObjectKey,
    ) -> sqlx::Result<()> {
        const SQL: &str = "SELECT version, created_ms, octet_length(document) AS length \
                           FROM objects WHERE kind = ?1 AND id = ?2";
        if self.objects.contains_key(key) {
            return Ok(());
        }
        let row = sqlx::query(SQL)
            .bind(key.kind.as_str())
            .bind(&*key.id)
            .fetch_optional(connection)
            .await?;
        let metadata = match row {
            None => None,
            Some(row) => Some(StoredObjectMetadata {
                version: Revision(get_u64(&row, "version")?),
                created_ms: get_u64(&row, "created_ms")?,
                bytes: object_size(key.id.len(), get_u64(&row, "length")? as usize),
            }),
        };
        self.objects.insert(key.clone(), metadata);
        Ok(())
    }

    async fn fetch_trim(
        &mut self,
        connection: &mut SqliteConnection,
        first: u64,
    ) -> sqlx::Result<()> {
        // The sum must match `entry_weight`.
        const SQL: &str = "SELECT count(*) AS entries, coalesce(sum(64 + octet_length(user) \
                           + octet_length(action) + octet_length(entity_kind) \
                           + octet_length(entity_id) + octet_length(document)), 0) AS bytes \
                           FROM journal WHERE sequence < ?1";
        let row = sqlx::query(SQL)
            .bind(to_db_integer(first.min(self.head.counters.next_entry)))
            .fetch_one(connection)
            .await?;
        self.pending_trim = (get_u64(&row, "entries")?, get_u64(&row, "bytes")?);
        Ok(())
    }

    /// Writes back an operation's changes and records its events.
    pub(super) async fn flush(
        &mut self,
        connection: &mut SqliteConnection,
        events: &[StoreEvent],
    ) -> sqlx::Result<()> {
        for write in std::mem::take(&mut self.writes) {
            self.changed = true;
            write.execute(connection).await?;
        }
        for event in events {
            let (revision, kind, name) = match event {
                StoreEvent::Object { revision, key } => {
                    (revision.0, Some(key.kind.as_str()), &key.id)
                }
                StoreEvent::Lease { name } => (self.head.counters.revision.0, None, name),
                StoreEvent::Lagged => continue,
            };
            sqlx::query("INSERT INTO changes VALUES (?1, ?2, ?3, ?4)")
                .bind(to_db_integer(self.head.next_change))
                .bind(to_db_integer(revision))
                .bind(kind)
                .bind(&**name)
                .execute(&mut *connection)
                .await?;
            self.head.next_change += 1;
        }
        Ok(())
    }

    /// Writes the counters if anything changed. Returns whether it did.
    pub(super) async fn finish(&mut self, connection: &mut SqliteConnection) -> sqlx::Result<bool> {
        if self.changed {
            // I9: the change table is bounded. A process that falls further behind reloads
            // everything.
            let oldest_retained = self.head.next_change.saturating_sub(FEED_EVENTS as u64);
            sqlx::query("DELETE FROM changes WHERE sequence < ?1")
                .bind(to_db_integer(oldest_retained))
                .execute(&mut *connection)
                .await?;
            write_head(connection, &self.head).await?;
        }
        Ok(self.changed)
    }
}

impl StoreRows for SqliteWorkingSet {
    fn counters(&self) -> StoreCounters {
        self.head.counters
    }

    fn set_counters(&mut self, counters: StoreCounters) {
        // A transaction without changes still advances the revision. A change of time alone is not
        // worth a sync.
        self.changed |= counters.revision != self.head.counters.revision;
        self.head.counters = counters;
    }

    fn object(&self, key: &ObjectKey) -> Option<StoredObjectMetadata> {
        debug_assert!(self.objects.contains_key(key), "object was not prefetched");
        self.objects.get(key).copied().flatten()
    }

    fn put_object(&mut self, object: StoreObject) {
        let metadata = StoredObjectMetadata::from_object(&object);
        self.objects.insert(object.key.clone(), Some(metadata));
        self.writes.push(SqliteRowWrite::PutObject(object));
    }

    fn remove_object(&mut self, key: &ObjectKey) {
        self.objects.insert(key.clone(), None);
        self.writes.push(SqliteRowWrite::RemoveObject(key.clone()));
    }

    fn lease(&self, name: &ByteString) -> Option<&Lease> {
        debug_assert!(self.leases.contains_key(name), "lease was not prefetched");
        self.leases.get(name).and_then(Option::as_ref)
    }

    fn lease_count(&self) -> usize {
        self.head.leases as usize
    }

    fn put_lease(&mut self, lease: Lease) {
        let previous = self.leases.insert(lease.name.clone(), Some(lease.clone()));
        if previous.flatten().is_none() {
            self.head.leases += 1;
        }
        self.writes.push(SqliteRowWrite::PutLease(lease));
    }

    fn entry_count(&self) -> u64 {
        self.head.entries
    }

    fn push_entry(&mut self, entry: AuditEntry) {
        self.head.entries += 1;
        self.writes.push(SqliteRowWrite::PushEntry(entry));
    }

    fn trim_entries(&mut self, first: u64) -> u64 {
        let (entries, bytes) = std::mem::take(&mut self.pending_trim);
        if entries > 0 {
            self.head.entries -= entries;
            self.writes.push(SqliteRowWrite::TrimEntries { first });
        }
        bytes
    }
}

impl SqliteRowWrite {
    async fn execute(self, connection: &mut SqliteConnection) -> sqlx::Result<()> {
        match self {
            Self::PutObject(object) => put_object(connection, &object).await,
            Self::RemoveObject(key) => {
                let delete = sqlx::query("DELETE FROM objects WHERE kind = ?1 AND id = ?2")
                    .bind(key.kind.as_str())
                    .bind(&*key.id);
                delete.execute(connection).await.map(drop)
            }
            Self::PutLease(lease) => put_lease(connection, &lease).await,
            Self::PushEntry(entry) => push_entry(connection, &entry).await,
            Self::TrimEntries { first } => {
                let delete = sqlx::query("DELETE FROM journal WHERE sequence < ?1");
                let delete = delete.bind(to_db_integer(first));
                delete.execute(connection).await.map(drop)
            }
        }
    }
}

/// Returns the document as text if possible. It is then stored as `TEXT`, so that SQLite's
/// functions can query it.
fn as_text(document: &Bytes) -> Option<&str> {
    std::str::from_utf8(document)
        .ok()
        .filter(|text| !text.contains('\0'))
}

macro_rules! bind_document {
    ($query:expr, $document:expr) => {
        match as_text($document) {
            Some(text) => $query.bind(text),
            None => $query.bind(&$document[..]),
        }
    };
}

async fn put_object(connection: &mut SqliteConnection, object: &StoreObject) -> sqlx::Result<()> {
    const SQL: &str = "INSERT INTO objects VALUES (?1, ?2, ?3, ?4, ?5, ?6) \
                       ON CONFLICT (kind, id) DO UPDATE SET version = ?3, created_ms = ?4, \
                       changed_ms = ?5, document = ?6";
    let put = sqlx::query(SQL)
        .bind(object.key.kind.as_str())
        .bind(&*object.key.id)
        .bind(to_db_integer(object.version.0))
        .bind(to_db_integer(object.created_ms))
        .bind(to_db_integer(object.changed_ms));
    let put = bind_document!(put, &object.document);
    put.execute(connection).await.map(drop)
}

async fn put_lease(connection: &mut SqliteConnection, lease: &Lease) -> sqlx::Result<()> {
    const SQL: &str = "INSERT INTO leases VALUES (?1, ?2, ?3, ?4, ?5, ?6) \
                       ON CONFLICT (name) DO UPDATE SET node = ?2, start = ?3, epoch = ?4, \
                       until_ms = ?5, since = ?6";
    let put = sqlx::query(SQL)
        .bind(&*lease.name)
        .bind(format!("{:016x}", lease.node))
        .bind(lease.owner.as_ref().map(|owner| to_db_integer(owner.start)))
        .bind(to_db_integer(lease.epoch))
        .bind(to_db_integer(lease.until_ms))
        .bind(to_db_integer(lease.since));
    put.execute(connection).await.map(drop)
}

async fn push_entry(connection: &mut SqliteConnection, entry: &AuditEntry) -> sqlx::Result<()> {
    let push = sqlx::query("INSERT INTO journal VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)")
        .bind(to_db_integer(entry.sequence))
        .bind(to_db_integer(entry.at_ms))
        .bind(&*entry.draft.user)
        .bind(&*entry.draft.action)
        .bind(&*entry.draft.entity_kind)
        .bind(&*entry.draft.entity_id);
    let push = bind_document!(push, &entry.draft.document);
    push.execute(connection).await.map(drop)
}

/// Reads the retained changes, starting at sequence number `from`.
pub(super) async fn changes(
    connection: &mut SqliteConnection,
    from: u64,
) -> sqlx::Result<Vec<(u64, StoreEvent)>> {
    let rows = sqlx::query("SELECT * FROM changes WHERE sequence >= ?1 ORDER BY sequence")
        .bind(to_db_integer(from))
        .fetch_all(connection)
        .await?;
    let changes = rows.iter().map(|row| {
        let name = get_text(row, "name")?;
        let event = match row.try_get::<Option<String>, _>("kind")? {
            None => StoreEvent::Lease { name },
            // A kind that only a newer version knows is reported as `Lagged`.
            Some(stored) => {
                ObjectKind::named(&stored).map_or(StoreEvent::Lagged, |kind| StoreEvent::Object {
                    revision: get_u64(row, "revision").map_or(Revision(0), Revision),
                    key: ObjectKey::new(kind, name),
                })
            }
        };
        Ok((get_u64(row, "sequence")?, event))
    });
    changes.collect()
}
