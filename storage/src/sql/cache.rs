//! Reads the objects that fill the cache.

use std::collections::{BTreeMap, BTreeSet};

use sqlx::AnyConnection;

use super::{
    SqlStoreDialect,
    read::{begin_snapshot, decode_object, get_text, read_meta},
    rows::ROWS_MAX,
    statement::{SqlBindValue, SqlStatementBuilder},
};
use crate::{
    MetadataState, ObjectKey, ObjectKind, StoreEvent, StoreObject, database::UnexpectedColumnValue,
    state::rows::StoreRows as _,
};

/// Reads the objects that `events` refer to. The transaction must see them as of the last event.
pub(super) async fn read_changed_objects(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
    events: impl Iterator<Item = &StoreEvent>,
) -> sqlx::Result<Vec<(ObjectKey, Option<StoreObject>)>> {
    const SQL: &str = "SELECT id, version, created_ms, changed_ms, document FROM hermod_objects \
                       WHERE kind = ";
    let mut keys = BTreeMap::<ObjectKind, BTreeSet<_>>::new();
    for event in events {
        if let StoreEvent::Object { key, .. } = event {
            keys.entry(key.kind).or_default().insert(key.id.clone());
        }
    }
    let mut objects = BTreeMap::new();
    for (kind, ids) in keys {
        let ids: Vec<_> = ids.into_iter().collect();
        objects.extend(
            ids.iter()
                .map(|id| (ObjectKey::new(kind, id.clone()), None)),
        );
        for ids in ids.chunks(ROWS_MAX) {
            let mut select = SqlStatementBuilder::new(dialect, SQL);
            select.bind(kind.as_str()).push(" AND id IN ");
            select.list(ids.iter().map(|id| SqlBindValue::from(&**id)));
            for row in select.query().fetch_all(&mut *connection).await? {
                let key = ObjectKey::new(kind, get_text(&row, "id")?);
                objects.insert(key.clone(), Some(decode_object(&row, key)?));
            }
        }
    }
    Ok(objects.into_iter().collect())
}

/// Reads all objects and the sequence number of the next change.
pub(super) async fn read_all_objects(
    connection: &mut AnyConnection,
    dialect: SqlStoreDialect,
) -> sqlx::Result<(MetadataState, u64)> {
    let mut transaction = begin_snapshot(connection, dialect).await?;
    let next_change = read_meta(&mut transaction, dialect, false)
        .await?
        .head
        .next_change;
    let mut state = MetadataState::new();
    let sql = "SELECT kind, id, version, created_ms, changed_ms, document FROM hermod_objects";
    for row in sqlx::query(sql).fetch_all(&mut *transaction).await? {
        let kind = get_text(&row, "kind")?;
        // Skip kinds that only a newer version knows.
        if let Some(kind) = ObjectKind::named(&kind) {
            let key = ObjectKey::new(kind, get_text(&row, "id")?);
            state.put_object(decode_object(&row, key)?);
        } else if kind.is_empty() {
            return Err(UnexpectedColumnValue::error("kind"));
        }
    }
    transaction.commit().await?;
    Ok((state, next_change))
}
