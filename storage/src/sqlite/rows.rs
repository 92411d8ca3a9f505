//! The rows that an operation touches. They are prefetched before it is applied and written back
//! afterward.

use std::mem::take;

use bytes::Bytes;
use bytestring::ByteString;
use sqlx::{Connection as _, Row, SqliteConnection};

use super::read::{decode_lease, get_text, get_u64};
use crate::{
    AuditEntry, Lease, MetadataState, ObjectKey, ObjectKind, Revision, StoreEvent, StoreObject,
    StoreOperation, archive,
    database::{DatabaseHead, DatabaseWorkingSet, to_db_integer},
    limits::FEED_EVENTS,
    state::rows::{StoreCounters, StoredObjectMetadata, object_size},
};

/// Reads the store's head from the single row of `meta`.
pub(super) async fn read_head(connection: &mut SqliteConnection) -> sqlx::Result<DatabaseHead> {
    let row = sqlx::query("SELECT * FROM meta")
        .fetch_one(connection)
        .await?;
    DatabaseHead::decode(|column| get_u64(&row, column))
}

async fn write_head(connection: &mut SqliteConnection, head: &DatabaseHead) -> sqlx::Result<()> {
    const SQL: &str = "UPDATE meta SET revision = ?1, now_ms = ?2, next_entry = ?3, bytes = ?4, \
                       entries = ?5, leases = ?6, next_change = ?7";
    let mut write = sqlx::query(SQL);
    for (_, value) in head.columns() {
        write = write.bind(to_db_integer(value));
    }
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
    let mut set = DatabaseWorkingSet::new(head);
    archive::fill(&mut set, state);
    flush(&mut transaction, &mut set).await?;
    finish(&mut transaction, &set).await?;
    transaction.commit().await?;
    Ok(true)
}

/// Prefetches the rows that an operation will read. For a trim, it also deletes them.
pub(super) async fn fetch(
    connection: &mut SqliteConnection,
    set: &mut DatabaseWorkingSet,
    operation: &StoreOperation,
) -> sqlx::Result<()> {
    match operation {
        StoreOperation::Commit(transaction) => {
            for guard in &transaction.guards {
                fetch_lease(connection, set, &guard.lease).await?;
            }
            for change in &transaction.changes {
                fetch_object(connection, set, change.subject().0).await?;
            }
        }
        StoreOperation::Acquire { lease, .. }
        | StoreOperation::Renew { lease, .. }
        | StoreOperation::Release { lease, .. } => fetch_lease(connection, set, lease).await?,
        StoreOperation::TrimJournal { first } => {
            set.pending_trim = trim(connection, (*first).min(set.head.counters.next_entry)).await?;
        }
    }
    Ok(())
}

async fn fetch_lease(
    connection: &mut SqliteConnection,
    set: &mut DatabaseWorkingSet,
    name: &ByteString,
) -> sqlx::Result<()> {
    if !set.leases.contains_key(name) {
        let row = sqlx::query("SELECT * FROM leases WHERE name = ?1")
            .bind(&**name)
            .fetch_optional(connection)
            .await?;
        let lease = row.map(|row| decode_lease(&row)).transpose()?;
        set.leases.insert(name.clone(), lease);
    }
    Ok(())
}

async fn fetch_object(
    connection: &mut SqliteConnection,
    set: &mut DatabaseWorkingSet,
    key: &ObjectKey,
) -> sqlx::Result<()> {
    const SQL: &str = "SELECT version, created_ms, octet_length(document) AS length \
                       FROM objects WHERE kind = ?1 AND id = ?2";
    if set.objects.contains_key(key) {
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
    set.objects.insert(key.clone(), metadata);
    Ok(())
}

/// Deletes the audit log entries before `first`, and returns their number and total size.
async fn trim(connection: &mut SqliteConnection, first: u64) -> sqlx::Result<(u64, u64)> {
    // The sum must match `entry_weight`.
    const SQL: &str = "SELECT count(*) AS entries, coalesce(sum(64 + octet_length(user) \
                       + octet_length(action) + octet_length(entity_kind) \
                       + octet_length(entity_id) + octet_length(document)), 0) AS bytes \
                       FROM journal WHERE sequence < ?1";
    let row = sqlx::query(SQL)
        .bind(to_db_integer(first))
        .fetch_one(&mut *connection)
        .await?;
    let entries = get_u64(&row, "entries")?;
    let bytes = get_u64(&row, "bytes")?;
    if entries > 0 {
        sqlx::query("DELETE FROM journal WHERE sequence < ?1")
            .bind(to_db_integer(first))
            .execute(connection)
            .await?;
    }
    Ok((entries, bytes))
}

/// Writes back an operation's changes and records its events.
pub(super) async fn flush(
    connection: &mut SqliteConnection,
    set: &mut DatabaseWorkingSet,
) -> sqlx::Result<()> {
    set.changed |=
        !set.dirty_objects.is_empty() || !set.dirty_leases.is_empty() || !set.entries.is_empty();
    for (key, object) in take(&mut set.dirty_objects) {
        match object {
            Some(object) => put_object(connection, &object).await?,
            None => remove_object(connection, &key).await?,
        }
    }
    for lease in take(&mut set.dirty_leases).into_values() {
        put_lease(connection, &lease).await?;
    }
    for entry in take(&mut set.entries) {
        push_entry(connection, &entry).await?;
    }
    for change in take(&mut set.changes) {
        sqlx::query("INSERT INTO changes VALUES (?1, ?2, ?3, ?4)")
            .bind(to_db_integer(change.sequence))
            .bind(to_db_integer(change.revision.0))
            .bind(change.kind)
            .bind(&*change.name)
            .execute(&mut *connection)
            .await?;
    }
    Ok(())
}

/// Writes the counters if anything changed.
pub(super) async fn finish(
    connection: &mut SqliteConnection,
    set: &DatabaseWorkingSet,
) -> sqlx::Result<()> {
    if set.changed {
        // I9: the change table is bounded. A process that falls further behind reloads
        // everything.
        let oldest_retained = set.head.next_change.saturating_sub(FEED_EVENTS as u64);
        sqlx::query("DELETE FROM changes WHERE sequence < ?1")
            .bind(to_db_integer(oldest_retained))
            .execute(&mut *connection)
            .await?;
        write_head(connection, &set.head).await?;
    }
    Ok(())
}

async fn remove_object(connection: &mut SqliteConnection, key: &ObjectKey) -> sqlx::Result<()> {
    let delete = sqlx::query("DELETE FROM objects WHERE kind = ?1 AND id = ?2")
        .bind(key.kind.as_str())
        .bind(&*key.id);
    delete.execute(connection).await.map(drop)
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
