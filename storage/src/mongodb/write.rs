//! Applies operations inside a transaction.

use std::mem::take;

use bson::{Document, doc};

use super::{
    documents::{self, AUDIT_LOG, CHANGES, LEASES, META, META_ID, OBJECTS, StoreMeta, object_id},
    read,
    session::{MongodbSession, MongodbStoreError},
};
use crate::{
    MetadataState, OperationOutcome, Revision, StoreEvent, StoreOperation, archive,
    database::{
        DatabaseHead, DatabaseWorkingSet, DatabaseWriteJob, ObjectCacheUpdate, to_db_bound,
        to_db_integer, touched_rows,
    },
    limits::FEED_EVENTS,
    state::rows::{StoreCounters, StoredObjectMetadata},
};

const INSERT: (&str, &str) = ("insert", "documents");
const UPDATE: (&str, &str) = ("update", "updates");
const DELETE: (&str, &str) = ("delete", "deletes");
/// An upper bound for the size of a statement without a document body.
const SMALL: usize = 2048;

/// The result of a transaction, once it commits.
pub(super) struct BatchOutcome {
    pub(super) results: Vec<Vec<OperationOutcome>>,
    pub(super) meta: StoreMeta,
    /// All changes, by any node, since this node last published events.
    pub(super) changes: Vec<(u64, StoreEvent)>,
    pub(super) objects: ObjectCacheUpdate,
}

/// Begins a transaction that conflicts with every other writer's, which orders all changes.
async fn lock(session: &mut MongodbSession) -> Result<StoreMeta, MongodbStoreError> {
    session.begin().await?;
    let update = doc! {"$inc": {"transactions": 1_i64}, "$currentDate": {"clock": true}};
    let reply = session
        .run(doc! {"findAndModify": META, "query": {"_id": META_ID}, "update": update, "new": true})
        .await?;
    documents::decode_meta(reply.get_document("value").ok())
}

/// Applies a batch of calls in a transaction, up to but not including the commit.
pub(super) async fn prepare(
    session: &mut MongodbSession,
    last_known: DatabaseHead,
    batch: &[DatabaseWriteJob],
) -> Result<BatchOutcome, MongodbStoreError> {
    let StoreMeta { head, clock_ms } = lock(session).await?;
    let (revision, seen) = (head.counters.revision.0, last_known.counters.revision.0);
    if revision < seen || head.next_change < last_known.next_change {
        return Err(MongodbStoreError::Incompatible(format!(
            "the database is at revision {revision}, but this node has already seen revision {seen}: it was \
             restored from a backup. Restart the nodes to continue with its current data"
        )));
    }
    let (mut changes, mut objects) = read::changes(session, last_known.next_change, head).await?;
    let mut rows = DatabaseWorkingSet::new(head);
    fetch(session, &mut rows, batch).await?;
    let mut results = Vec::with_capacity(batch.len());
    for job in batch {
        let mut job_results = Vec::with_capacity(job.operations.len());
        for operation in &job.operations {
            if let StoreOperation::TrimJournal { first } = operation {
                flush(session, &mut rows).await?;
                rows.pending_trim =
                    trim(session, (*first).min(rows.head.counters.next_entry)).await?;
            }
            job_results.push(rows.apply(clock_ms, operation, &mut changes));
        }
        results.push(job_results);
    }
    finish(session, &mut rows, head).await?;
    // Later entries override earlier ones.
    objects.objects.append(&mut rows.flushed);
    objects.to = rows.head.next_change;
    Ok(BatchOutcome {
        results,
        meta: StoreMeta {
            head: rows.head,
            clock_ms,
        },
        changes,
        objects,
    })
}

/// Fills a store that is empty or at revision `replaced`, and returns whether it was.
pub(super) async fn import(
    session: &mut MongodbSession,
    state: &MetadataState,
    replaced: Option<Revision>,
) -> Result<bool, MongodbStoreError> {
    let before = lock(session).await?.head;
    let mut rows = DatabaseWorkingSet::new(before);
    if replaced == Some(before.counters.revision) {
        for collection in [OBJECTS, LEASES, AUDIT_LOG] {
            session
                .write(DELETE, collection, vec![delete(doc! {})])
                .await?;
        }
        (rows.head.entries, rows.head.leases) = (0, 0);
    } else if before.counters != StoreCounters::default() {
        session.abort().await;
        return Ok(false);
    }
    archive::fill(&mut rows, state);
    finish(session, &mut rows, before).await?;
    session.commit().await.map(|()| true)
}

async fn fetch(
    session: &mut MongodbSession,
    rows: &mut DatabaseWorkingSet,
    batch: &[DatabaseWriteJob],
) -> Result<(), MongodbStoreError> {
    let (keys, leases) = touched_rows(batch.iter().flat_map(|job| &job.operations));
    if !leases.is_empty() {
        let found = session.query(read::leases_query(&leases)).await?;
        rows.leases
            .extend(leases.into_iter().map(|name| (name, None)));
        for document in found {
            let lease = documents::decode_lease(&document)?;
            rows.leases.insert(lease.name.clone(), Some(lease));
        }
    }
    if !keys.is_empty() {
        let found = session.query(read::objects_query(&keys)).await?;
        rows.objects.extend(keys.into_iter().map(|key| (key, None)));
        for document in found {
            if let Some(object) = documents::decode_object(&document)? {
                rows.objects.insert(
                    object.key.clone(),
                    Some(StoredObjectMetadata::from_object(&object)),
                );
            }
        }
    }
    Ok(())
}

/// Deletes the audit log entries before `first`, and returns their number and size.
async fn trim(session: &mut MongodbSession, first: u64) -> Result<(u64, u64), MongodbStoreError> {
    let filter = doc! {"_id": {"$lt": to_db_bound(first)}};
    let totals = doc! {"$group": {"_id": null, "entries": {"$sum": 1}, "bytes": {"$sum": "$size"}}};
    let query =
        doc! {"aggregate": AUDIT_LOG, "pipeline": [{"$match": &filter}, totals], "cursor": {}};
    let Some(totals) = session.query(query).await?.pop() else {
        return Ok((0, 0));
    };
    session
        .write(DELETE, AUDIT_LOG, vec![delete(filter)])
        .await?;
    Ok((
        documents::number(&totals, "entries")?,
        documents::number(&totals, "bytes")?,
    ))
}

fn delete(filter: Document) -> (Document, usize) {
    (doc! {"q": filter, "limit": 0}, SMALL)
}

fn replace(document: Document, size: usize) -> (Document, usize) {
    let id = document.get("_id").cloned();
    (
        doc! {"q": {"_id": id}, "u": document, "upsert": true},
        SMALL + size,
    )
}

async fn flush(
    session: &mut MongodbSession,
    rows: &mut DatabaseWorkingSet,
) -> Result<(), MongodbStoreError> {
    let (mut replacements, mut deletions) = (Vec::new(), Vec::new());
    for (key, object) in take(&mut rows.dirty_objects) {
        match &object {
            Some(object) => replacements.push(replace(
                documents::encode_object(object),
                object.document.len(),
            )),
            None => deletions.push(delete(doc! {"_id": object_id(key.kind, &key.id)})),
        }
        rows.flushed.push((key, object));
    }
    session.write(UPDATE, OBJECTS, replacements).await?;
    session.write(DELETE, OBJECTS, deletions).await?;
    let leases = take(&mut rows.dirty_leases)
        .into_values()
        .map(|lease| replace(documents::encode_lease(&lease), 0));
    session.write(UPDATE, LEASES, leases.collect()).await?;
    let entries = take(&mut rows.entries)
        .iter()
        .map(documents::encode_entry)
        .collect();
    session.write(INSERT, AUDIT_LOG, entries).await?;
    let changes = take(&mut rows.changes).into_iter().map(|change| {
        let (sequence, revision) = (to_db_integer(change.sequence), to_db_integer(change.revision.0));
        (doc! {"_id": sequence, "revision": revision, "kind": change.kind, "name": &*change.name}, SMALL)
    });
    session.write(INSERT, CHANGES, changes.collect()).await
}

/// Writes what is left, and the counters.
async fn finish(
    session: &mut MongodbSession,
    rows: &mut DatabaseWorkingSet,
    before: DatabaseHead,
) -> Result<(), MongodbStoreError> {
    flush(session, rows).await?;
    let oldest_retained = rows.head.next_change.saturating_sub(FEED_EVENTS as u64);
    if oldest_retained > 0 && rows.head.next_change > before.next_change {
        let expired = delete(doc! {"_id": {"$lt": to_db_bound(oldest_retained)}});
        session.write(DELETE, CHANGES, vec![expired]).await?;
    }
    let update = doc! {"q": {"_id": META_ID}, "u": {"$set": documents::encode_head(rows.head)}};
    session.write(UPDATE, META, vec![(update, SMALL)]).await
}
