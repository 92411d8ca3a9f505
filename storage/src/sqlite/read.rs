//! Read queries and row decoding.

use bytes::Bytes;
use bytestring::ByteString;
use sqlx::{Row, SqlitePool, sqlite::SqliteRow};

use super::rows::read_head;
use crate::{
    AuditEntry, AuditEntryDraft, AuditQuery, Lease, LeaseOwner, MetadataState, ObjectKey,
    ObjectKind, ObjectRange, Revision, StoreObject,
    database::{UnexpectedColumnValue, prefix_upper_bound, to_db_bound},
    limits::PAGE_MAX,
    state::rows::StoreRows as _,
};

pub(super) fn get_u64(row: &SqliteRow, column: &'static str) -> sqlx::Result<u64> {
    row.try_get::<i64, _>(column).map(i64::cast_unsigned)
}

pub(super) fn get_text(row: &SqliteRow, column: &'static str) -> sqlx::Result<ByteString> {
    row.try_get::<String, _>(column).map(ByteString::from)
}

fn get_bytes(row: &SqliteRow, column: &'static str) -> sqlx::Result<Bytes> {
    row.try_get::<Vec<u8>, _>(column).map(Bytes::from)
}

fn decode_object(row: &SqliteRow, key: ObjectKey) -> sqlx::Result<StoreObject> {
    Ok(StoreObject {
        key,
        version: Revision(get_u64(row, "version")?),
        created_ms: get_u64(row, "created_ms")?,
        changed_ms: get_u64(row, "changed_ms")?,
        document: get_bytes(row, "document")?,
    })
}

pub(super) fn decode_lease(row: &SqliteRow) -> sqlx::Result<Lease> {
    let node = get_text(row, "node")?;
    let node = u64::from_str_radix(&node, 16).map_err(|_| UnexpectedColumnValue::error("node"))?;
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

fn decode_entry(row: &SqliteRow) -> sqlx::Result<AuditEntry> {
    Ok(AuditEntry {
        sequence: get_u64(row, "sequence")?,
        at_ms: get_u64(row, "at_ms")?,
        draft: AuditEntryDraft {
            user: get_text(row, "user")?,
            action: get_text(row, "action")?,
            entity_kind: get_text(row, "entity_kind")?,
            entity_id: get_text(row, "entity_id")?,
            document: get_bytes(row, "document")?,
        },
    })
}

pub(super) async fn object(
    pool: &SqlitePool,
    key: &ObjectKey,
) -> sqlx::Result<Option<StoreObject>> {
    const SQL: &str = "SELECT version, created_ms, changed_ms, document FROM objects \
                       WHERE kind = ?1 AND id = ?2";
    let row = sqlx::query(SQL)
        .bind(key.kind.as_str())
        .bind(&*key.id)
        .fetch_optional(pool)
        .await?;
    row.map(|row| decode_object(&row, key.clone())).transpose()
}

pub(super) async fn objects(
    pool: &SqlitePool,
    range: &ObjectRange,
) -> sqlx::Result<Vec<StoreObject>> {
    const SQL: &str = "SELECT id, version, created_ms, changed_ms, document FROM objects \
                       WHERE kind = ?1 AND id >= ?2 AND id IS NOT ?3 AND (?4 IS NULL OR id < ?4) \
                       ORDER BY id LIMIT ?5";
    let after = range.after.as_ref().filter(|after| **after >= range.prefix);
    let from = after.unwrap_or(&range.prefix);
    let rows = sqlx::query(SQL)
        .bind(range.kind.as_str())
        .bind(&**from)
        .bind(after.map(|after| &**after))
        .bind(prefix_upper_bound(&range.prefix))
        .bind(range.limit.min(PAGE_MAX) as i64)
        .fetch_all(pool)
        .await?;
    let objects = rows.iter().map(|row| {
        let key = ObjectKey::new(range.kind, get_text(row, "id")?);
        decode_object(row, key)
    });
    objects.collect()
}

pub(super) async fn lease(pool: &SqlitePool, name: &str) -> sqlx::Result<Option<Lease>> {
    let row = sqlx::query("SELECT * FROM leases WHERE name = ?1")
        .bind(name)
        .fetch_optional(pool)
        .await?;
    row.map(|row| decode_lease(&row)).transpose()
}

pub(super) async fn leases(pool: &SqlitePool) -> sqlx::Result<Vec<Lease>> {
    let rows = sqlx::query("SELECT * FROM leases ORDER BY name")
        .fetch_all(pool)
        .await?;
    rows.iter().map(decode_lease).collect()
}

pub(super) async fn entries(
    pool: &SqlitePool,
    query: &AuditQuery,
) -> sqlx::Result<Vec<AuditEntry>> {
    const SQL: &str = "SELECT * FROM journal \
                       WHERE sequence < ?1 AND at_ms >= ?2 AND at_ms < ?3 \
                       AND (?4 IS NULL OR user = ?4) AND (?5 IS NULL OR action = ?5) \
                       AND (?6 IS NULL OR entity_kind = ?6) AND (?7 IS NULL OR entity_id = ?7) \
                       ORDER BY sequence DESC LIMIT ?8";
    let rows = sqlx::query(SQL)
        .bind(to_db_bound(query.before))
        .bind(to_db_bound(query.from_ms))
        .bind(to_db_bound(query.until_ms))
        .bind(query.user.as_deref())
        .bind(query.action.as_deref())
        .bind(query.entity_kind.as_deref())
        .bind(query.entity_id.as_deref())
        .bind(query.limit.min(PAGE_MAX) as i64)
        .fetch_all(pool)
        .await?;
    rows.iter().map(decode_entry).collect()
}

/// Reads the whole store from one snapshot.
pub(super) async fn full_state(pool: &SqlitePool) -> sqlx::Result<MetadataState> {
    let mut transaction = pool.begin().await?;
    let head = read_head(&mut transaction).await?;
    let mut state = MetadataState::new();
    let objects = sqlx::query("SELECT * FROM objects").fetch_all(&mut *transaction);
    for row in objects.await? {
        // An object of a kind that only a newer version knows cannot be copied, so the copy would
        // be incomplete.
        let kind = ObjectKind::named(&get_text(&row, "kind")?)
            .ok_or_else(|| UnexpectedColumnValue::error("kind"))?;
        let key = ObjectKey::new(kind, get_text(&row, "id")?);
        state.put_object(decode_object(&row, key)?);
    }
    let leases = sqlx::query("SELECT * FROM leases").fetch_all(&mut *transaction);
    for row in leases.await? {
        state.put_lease(decode_lease(&row)?);
    }
    let audit_log = sqlx::query("SELECT * FROM journal").fetch_all(&mut *transaction);
    for row in audit_log.await? {
        state.push_entry(decode_entry(&row)?);
    }
    state.set_counters(head.counters);
    Ok(state)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_upper_bound_is_first_string_without_prefix() {
        assert_eq!(prefix_upper_bound("").as_deref(), None);
        assert_eq!(prefix_upper_bound("a/").as_deref(), Some("a0"));
        assert_eq!(prefix_upper_bound("a\u{10ffff}").as_deref(), Some("b"));
        assert_eq!(prefix_upper_bound("\u{10ffff}"), None);
        // These two code points enclose the surrogates, which cannot occur in a string.
        assert_eq!(prefix_upper_bound("\u{d7ff}").as_deref(), Some("\u{e000}"));
        assert_eq!(prefix_upper_bound("\u{7f}").as_deref(), Some("\u{80}"));
    }
}
