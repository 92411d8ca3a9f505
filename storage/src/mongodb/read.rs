//! Queries.

use std::collections::BTreeMap;

use bson::{Document, doc};
use bytestring::ByteString;

use super::{
    documents::{self, AUDIT_LOG, CHANGES, LEASES, META, OBJECTS, StoreMeta, object_id},
    session::{MongodbSession, MongodbStoreError},
};
use crate::{
    AuditQuery, MetadataState, ObjectKey, ObjectRange, StoreEvent,
    database::{DatabaseHead, ObjectCacheUpdate, prefix_upper_bound, to_db_bound},
    limits::PAGE_MAX,
    state::rows::StoreRows as _,
};

pub(super) fn objects_query<'a>(keys: impl IntoIterator<Item = &'a ObjectKey>) -> Document {
    let ids: Vec<String> = keys
        .into_iter()
        .map(|key| object_id(key.kind, &key.id))
        .collect();
    doc! {"find": OBJECTS, "filter": {"_id": {"$in": ids}}}
}

pub(super) fn leases_query<'a>(names: impl IntoIterator<Item = &'a ByteString>) -> Document {
    let names: Vec<&str> = names.into_iter().map(|name| &**name).collect();
    doc! {"find": LEASES, "filter": {"_id": {"$in": names}}, "sort": {"_id": 1}}
}

pub(super) fn range_query(range: &ObjectRange) -> Document {
    let prefix = object_id(range.kind, &range.prefix);
    let upper_bound = prefix_upper_bound(&prefix).unwrap_or_default();
    let mut bounds = doc! {"$gte": &prefix, "$lt": upper_bound};
    if let Some(after) = &range.after {
        bounds.insert("$gt", object_id(range.kind, after));
    }
    doc! {"find": OBJECTS, "filter": {"_id": bounds}, "sort": {"_id": 1}, "limit": range.limit.min(PAGE_MAX) as i64}
}

pub(super) fn audit_query(query: &AuditQuery) -> Document {
    let mut filter = doc! {
        "_id": {"$lt": to_db_bound(query.before)},
        "at_ms": {"$gte": to_db_bound(query.from_ms), "$lt": to_db_bound(query.until_ms)},
    };
    for (field, value) in [
        ("user", &query.user),
        ("action", &query.action),
        ("entity_kind", &query.entity_kind),
        ("entity_id", &query.entity_id),
    ] {
        if let Some(value) = value {
            filter.insert(field, &**value);
        }
    }
    doc! {"find": AUDIT_LOG, "filter": filter, "sort": {"_id": -1}, "limit": query.limit.min(PAGE_MAX) as i64}
}

/// Reads the counters and the server's clock.
pub(super) async fn meta(session: &mut MongodbSession) -> Result<StoreMeta, MongodbStoreError> {
    let query =
        doc! {"aggregate": META, "pipeline": [{"$addFields": {"clock": "$$NOW"}}], "cursor": {}};
    documents::decode_meta(session.query(query).await?.first())
}

/// Reads the changes from `since` up to `head`, and the objects that they affect. The transaction
/// must be at `head`.
pub(super) async fn changes(
    session: &mut MongodbSession,
    since: u64,
    head: DatabaseHead,
) -> Result<(Vec<(u64, StoreEvent)>, ObjectCacheUpdate), MongodbStoreError> {
    let (mut changes, mut objects) = (Vec::new(), BTreeMap::new());
    if since < head.next_change {
        let query = doc! {"find": CHANGES, "filter": {"_id": {"$gte": to_db_bound(since)}}, "sort": {"_id": 1}};
        for document in session.query(query).await? {
            let change = documents::decode_change(&document)?;
            if let StoreEvent::Object { key, .. } = &change.1 {
                objects.insert(key.clone(), None);
            }
            changes.push(change);
        }
    }
    if !objects.is_empty() {
        for document in session.query(objects_query(objects.keys())).await? {
            objects.extend(
                documents::decode_object(&document)?
                    .map(|object| (object.key.clone(), Some(object))),
            );
        }
    }
    let from = changes
        .first()
        .map_or(head.next_change, |(sequence, _)| *sequence);
    Ok((
        changes,
        ObjectCacheUpdate {
            from,
            to: head.next_change,
            objects: objects.into_iter().collect(),
        },
    ))
}

pub(super) async fn all_objects(
    session: &mut MongodbSession,
) -> Result<(StoreMeta, MetadataState), MongodbStoreError> {
    session.begin().await?;
    let (meta, mut state) = (meta(session).await?, MetadataState::new());
    for document in session.query(doc! {"find": OBJECTS}).await? {
        if let Some(object) = documents::decode_object(&document)? {
            state.put_object(object);
        }
    }
    session.commit().await?;
    Ok((meta, state))
}

pub(super) async fn full_state(
    session: &mut MongodbSession,
) -> Result<MetadataState, MongodbStoreError> {
    session.begin().await?;
    let (meta, mut state) = (meta(session).await?, MetadataState::new());
    for document in session.query(doc! {"find": OBJECTS}).await? {
        let unknown = || {
            MongodbStoreError::Incompatible(
                "the store has objects that only a newer version can copy".to_owned(),
            )
        };
        state.put_object(documents::decode_object(&document)?.ok_or_else(unknown)?);
    }
    for document in session.query(doc! {"find": LEASES}).await? {
        state.put_lease(documents::decode_lease(&document)?);
    }
    for document in session
        .query(doc! {"find": AUDIT_LOG, "sort": {"_id": 1}})
        .await?
    {
        state.push_entry(documents::decode_entry(&document)?);
    }
    session.commit().await?;
    state.set_counters(meta.head.counters);
    Ok(state)
}
