//! In-memory cache of the store's objects. It serves frequent reads and stays readable while the
//! database is unreachable.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{PoisonError, RwLock},
};

use sqlx::AnyConnection;

use super::{
    SqlStoreDialect,
    read::{begin_snapshot, decode_object, get_text, read_meta},
    rows::ROWS_MAX,
    statement::{SqlBindValue, SqlStatementBuilder},
};
use crate::{
    MetadataState, ObjectKey, ObjectKind, ObjectRange, StoreEvent, StoreObject,
    database::UnexpectedColumnValue, state::rows::StoreRows as _,
};

/// The state of the objects affected by a range of changes. `None` means deleted.
#[derive(Debug, Default)]
pub(super) struct ObjectCacheUpdate {
    /// Sequence number of the first change covered. `to` is the exclusive end.
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) objects: Vec<(ObjectKey, Option<StoreObject>)>,
}

#[derive(Debug)]
pub(super) struct SqlObjectCache(RwLock<ObjectCacheState>);

#[derive(Debug, Default)]
struct ObjectCacheState {
    objects: MetadataState,
    /// Sequence number of the first change not yet applied.
    next_change: u64,
}

impl SqlObjectCache {
    pub(super) fn new(objects: MetadataState, next_change: u64) -> Self {
        Self(RwLock::new(ObjectCacheState {
            objects,
            next_change,
        }))
    }

    pub(super) fn next_change(&self) -> u64 {
        self.0
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .next_change
    }

    /// Applies an update. Returns `false` if there is a gap before it.
    ///
    /// The writer and the poller may deliver updates out of order. Each update holds its objects as
    /// of its last change, so the later one wins.
    pub(super) fn apply(&self, update: ObjectCacheUpdate) -> bool {
        let mut cached = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if update.from > cached.next_change {
            return false;
        }
        if update.to > cached.next_change {
            cached.next_change = update.to;
            for (key, object) in update.objects {
                match object {
                    Some(object) => cached.objects.put_object(object),
                    None => cached.objects.remove_object(&key),
                }
            }
        }
        true
    }

    /// Replaces all objects, unless the cache is already at least as recent.
    pub(super) fn reset(&self, objects: MetadataState, next_change: u64) {
        let mut cached = self.0.write().unwrap_or_else(PoisonError::into_inner);
        if next_change > cached.next_change {
            *cached = ObjectCacheState {
                objects,
                next_change,
            };
        }
    }

    /// Returns a cheap clone of the objects.
    fn objects(&self) -> MetadataState {
        let cached = self.0.read().unwrap_or_else(PoisonError::into_inner);
        cached.objects.clone()
    }

    pub(super) fn get(&self, key: &ObjectKey) -> Option<StoreObject> {
        self.objects().get(key).cloned()
    }

    pub(super) fn list(&self, range: &ObjectRange) -> Vec<StoreObject> {
        self.objects().list(range)
    }
}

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
