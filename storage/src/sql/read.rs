//! Read queries and row decoding.

use bytes::Bytes;
use bytestring::ByteString;
use sqlx::{Any, AnyConnection, AnyPool, Connection as _, Row, Transaction, any::AnyRow};

use super::{
    SqlStoreDialect,
    rows::ROWS_MAX,
    statement::{SqlBindValue, SqlStatementBuilder},
};
use crate::{
    AuditEntry, AuditEntryDraft, AuditQuery, Lease, LeaseOwner, MetadataState, ObjectKey,
    ObjectKind, ObjectRange, Revision, StoreEvent, StoreObject,
    database::{DatabaseHead, UnexpectedColumnValue, to_db_bound},
    limits::PAGE_MAX,
    state::rows::StoreRows as _,
};

/// The connections that serve reads, and their SQL dialect.
#[derive(Clone, Copy)]
pub(super) struct SqlReadPool<'a> {
    pub(super) pool: &'a AnyPool,
    pub(super) dialect: SqlStoreDialect,
}

pub(super) fn get_u64(row: &AnyRow, column: &'static str) -> sqlx::Result<u64> {
    row.try_get::<i64, _>(column).map(i64::cast_unsigned)
}

fn get_bytes(row: &AnyRow, column: &'static str) -> sqlx::Result<Bytes> {
    row.try_get::<Vec<u8>, _>(column).map(Bytes::from)
}

pub(super) fn get_text(row: &AnyRow, column: &'static str) -> sqlx::Result<ByteString> {
    ByteString::try_from(get_bytes(row, column)?).map_err(|_| UnexpectedColumnValue::error(column))
}

/// The single row of `hermod_meta`, and the server's clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct SqlMetaRow {
    pub(super) head: DatabaseHead,
    pub(super) clock_ms: u64,
}

/// Reads the store's head. With `for_update`, also locks the row for the rest of the transaction.
pub(super) async fn read_meta(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
    for_update: bool,
) -> sqlx::Result<SqlMetaRow> {
    let clock = match dialect {
        SqlStoreDialect::Postgres => "CAST(extract(epoch FROM clock_timestamp()) * 1000 AS BIGINT)",
        SqlStoreDialect::MySql => "CAST(UNIX_TIMESTAMP(SYSDATE(3)) * 1000 AS SIGNED)",
    };
    let lock_clause = if for_update { " FOR UPDATE" } else { "" };
    let columns = "revision, now_ms, next_entry, bytes, entries, leases, next_change";
    let sql = format!("SELECT {columns}, {clock} AS clock_ms FROM hermod_meta{lock_clause}");
    let row = SqlStatementBuilder::new(dialect, &sql)
        .query()
        .fetch_one(connection)
        .await?;
    Ok(SqlMetaRow {
        head: DatabaseHead::decode(|column| get_u64(&row, column))?,
        clock_ms: get_u64(&row, "clock_ms")?,
    })
}

/// Begins a repeatable-read transaction, regardless of the server's default isolation level.
pub(super) async fn begin_snapshot(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
) -> sqlx::Result<Transaction<'_, Any>> {
    const LEVEL: &str = "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ";
    // In MySQL this applies to the next transaction, in PostgreSQL to the current one.
    if dialect == SqlStoreDialect::MySql {
        sqlx::query(LEVEL).execute(&mut *connection).await?;
    }
    let mut transaction = connection.begin().await?;
    if dialect == SqlStoreDialect::Postgres {
        sqlx::query(LEVEL).execute(&mut *transaction).await?;
    }
    Ok(transaction)
}

/// Returns the exclusive upper bound of all keys that start with `prefix`, or `None` if there is
/// none.
fn prefix_upper_bound(prefix: &str) -> Option<Vec<u8>> {
    let mut bytes = prefix.as_bytes().to_vec();
    // Cannot overflow: UTF-8 never contains the byte 255.
    *bytes.last_mut()? += 1;
    Some(bytes)
}

pub(super) fn decode_object(row: &AnyRow, key: ObjectKey) -> sqlx::Result<StoreObject> {
    Ok(StoreObject {
        key,
        version: Revision(get_u64(row, "version")?),
        created_ms: get_u64(row, "created_ms")?,
        changed_ms: get_u64(row, "changed_ms")?,
        document: get_bytes(row, "document")?,
    })
}

pub(super) fn decode_lease(row: &AnyRow) -> sqlx::Result<Lease> {
    let node = get_u64(row, "node")?;
    let start: Option<i64> = row.try_get("start")?;
    let owner = start.map(|start| LeaseOwner {
        node,
        start: start.cast_unsigned(),
    });
    Ok(Lease {
        name: get_text(row, "name")?,
        owner,
        node,
        epoch: get_u64(row, "epoch")?,
        until_ms: get_u64(row, "until_ms")?,
        since: get_u64(row, "since")?,
    })
}

fn decode_entry(row: &AnyRow) -> sqlx::Result<AuditEntry> {
    Ok(AuditEntry {
        sequence: get_u64(row, "sequence")?,
        at_ms: get_u64(row, "at_ms")?,
        draft: AuditEntryDraft {
            user: get_text(row, "actor")?,
            action: get_text(row, "action")?,
            entity_kind: get_text(row, "entity_kind")?,
            entity_id: get_text(row, "entity_id")?,
            document: get_bytes(row, "document")?,
        },
    })
}

pub(super) async fn object(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
    key: &ObjectKey,
) -> sqlx::Result<Option<StoreObject>> {
    const SQL: &str = "SELECT version, created_ms, changed_ms, document FROM hermod_objects \
                       WHERE kind = ";
    let mut select = SqlStatementBuilder::new(dialect, SQL);
    select
        .bind(key.kind.as_str())
        .push(" AND id = ")
        .bind(&*key.id);
    let row = select.query().fetch_optional(pool).await?;
    row.map(|row| decode_object(&row, key.clone())).transpose()
}

pub(super) async fn objects(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
    range: &ObjectRange,
) -> sqlx::Result<Vec<StoreObject>> {
    const SQL: &str = "SELECT id, version, created_ms, changed_ms, document FROM hermod_objects \
                       WHERE kind = ";
    let mut select = SqlStatementBuilder::new(dialect, SQL);
    select.bind(range.kind.as_str());
    match range.after.as_ref().filter(|after| **after >= range.prefix) {
        Some(after) => select.push(" AND id > ").bind(&**after),
        None => select.push(" AND id >= ").bind(&*range.prefix),
    };
    if let Some(upper_bound) = prefix_upper_bound(&range.prefix) {
        select
            .push(" AND id < ")
            .bind(SqlBindValue::Bytes(upper_bound));
    }
    select
        .push(" ORDER BY id LIMIT ")
        .bind(range.limit.min(PAGE_MAX) as u64);
    let rows = select.query().fetch_all(pool).await?;
    let objects = rows.iter().map(|row| {
        let key = ObjectKey::new(range.kind, get_text(row, "id")?);
        decode_object(row, key)
    });
    objects.collect()
}

const SELECT_LEASES: &str = "SELECT name, node, start, epoch, until_ms, since FROM hermod_leases";

pub(super) async fn lease(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
    name: &str,
) -> sqlx::Result<Option<Lease>> {
    let mut select = SqlStatementBuilder::new(dialect, SELECT_LEASES);
    select.push(" WHERE name = ").bind(name);
    let row = select.query().fetch_optional(pool).await?;
    row.map(|row| decode_lease(&row)).transpose()
}

/// Builds the statement that selects leases by name.
pub(super) fn select_leases_by_name(
    dialect: SqlStoreDialect,
    names: &[ByteString],
) -> SqlStatementBuilder {
    let mut select = SqlStatementBuilder::new(dialect, SELECT_LEASES);
    let names = names.iter().map(|name| SqlBindValue::from(&**name));
    select.push(" WHERE name IN ").list(names);
    select
}

pub(super) async fn leases(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
) -> sqlx::Result<Vec<Lease>> {
    let mut select = SqlStatementBuilder::new(dialect, SELECT_LEASES);
    select.push(" ORDER BY name");
    let rows = select.query().fetch_all(pool).await?;
    rows.iter().map(decode_lease).collect()
}

pub(super) async fn leases_by_name(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
    names: &[ByteString],
) -> sqlx::Result<Vec<Lease>> {
    let mut leases = Vec::new();
    for names in names.chunks(ROWS_MAX) {
        let rows = select_leases_by_name(dialect, names)
            .query()
            .fetch_all(pool)
            .await?;
        for row in &rows {
            leases.push(decode_lease(row)?);
        }
    }
    Ok(leases)
}

const SELECT_AUDIT_LOG: &str =
    "SELECT sequence, at_ms, actor, action, entity_kind, entity_id, document FROM hermod_journal";

pub(super) async fn entries(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
    query: &AuditQuery,
) -> sqlx::Result<Vec<AuditEntry>> {
    let mut select = SqlStatementBuilder::new(dialect, SELECT_AUDIT_LOG);
    select
        .push(" WHERE sequence < ")
        .bind(SqlBindValue::Number(to_db_bound(query.before)))
        .push(" AND at_ms >= ")
        .bind(SqlBindValue::Number(to_db_bound(query.from_ms)))
        .push(" AND at_ms < ")
        .bind(SqlBindValue::Number(to_db_bound(query.until_ms)));
    for (column, value) in [
        ("actor", &query.user),
        ("action", &query.action),
        ("entity_kind", &query.entity_kind),
        ("entity_id", &query.entity_id),
    ] {
        if let Some(value) = value {
            select.push(&format!(" AND {column} = ")).bind(&**value);
        }
    }
    select
        .push(" ORDER BY sequence DESC LIMIT ")
        .bind(query.limit.min(PAGE_MAX) as u64);
    let rows = select.query().fetch_all(pool).await?;
    rows.iter().map(decode_entry).collect()
}

/// Reads the whole store from one snapshot.
pub(super) async fn full_state(
    SqlReadPool { pool, dialect }: SqlReadPool<'_>,
) -> sqlx::Result<MetadataState> {
    let mut connection = pool.acquire().await?;
    let mut transaction = begin_snapshot(&mut connection, dialect).await?;
    let head = read_meta(&mut transaction, dialect, false).await?.head;
    let mut state = MetadataState::new();
    let sql = "SELECT kind, id, version, created_ms, changed_ms, document FROM hermod_objects";
    for row in sqlx::query(sql).fetch_all(&mut *transaction).await? {
        // An object of a kind that only a newer version knows cannot be copied, so the copy would
        // be incomplete.
        let kind = ObjectKind::named(&get_text(&row, "kind")?)
            .ok_or_else(|| UnexpectedColumnValue::error("kind"))?;
        let key = ObjectKey::new(kind, get_text(&row, "id")?);
        state.put_object(decode_object(&row, key)?);
    }
    for row in sqlx::query(SELECT_LEASES)
        .fetch_all(&mut *transaction)
        .await?
    {
        state.put_lease(decode_lease(&row)?);
    }
    for row in sqlx::query(SELECT_AUDIT_LOG)
        .fetch_all(&mut *transaction)
        .await?
    {
        state.push_entry(decode_entry(&row)?);
    }
    transaction.commit().await?;
    state.set_counters(head.counters);
    Ok(state)
}

/// Reads the retained changes, starting at sequence number `from`.
pub(super) async fn changes(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
    from: u64,
) -> sqlx::Result<Vec<(u64, StoreEvent)>> {
    const SQL: &str =
        "SELECT sequence, revision, kind, name FROM hermod_changes WHERE sequence >= ";
    let mut select = SqlStatementBuilder::new(dialect, SQL);
    select.bind(from).push(" ORDER BY sequence");
    let rows = select.query().fetch_all(connection).await?;
    let changes = rows.iter().map(|row| {
        let name = get_text(row, "name")?;
        let event = match row.try_get::<Option<Vec<u8>>, _>("kind")? {
            None => StoreEvent::Lease { name },
            // A kind that only a newer version knows is reported as `Lagged`.
            Some(stored) => {
                let kind = std::str::from_utf8(&stored)
                    .ok()
                    .and_then(ObjectKind::named);
                let revision = get_u64(row, "revision").map_or(Revision(0), Revision);
                kind.map_or(StoreEvent::Lagged, |kind| StoreEvent::Object {
                    revision,
                    key: ObjectKey::new(kind, name),
                })
            }
        };
        Ok((get_u64(row, "sequence")?, event))
    });
    changes.collect()
}
