//! Rewrites the change events that would not lead to an exact copy as they are (I12).

use std::{borrow::Cow, collections::BTreeMap};

use bson::{RawDocument, RawDocumentBuf, Timestamp, raw::cstr};
use hermod_sdk::ConnectorError;

use super::{event::collection_of, filter::DocumentFilter, query::CollectionQuery};
use crate::mongodb::{client::MongodbClient, key::canonical_id};

/// The kind of an event that only advances the position.
pub(super) const SKIPPED: &str = "skipped";

/// Returns an event with another kind and document.
fn rewritten(event: &RawDocument, kind: &str, document: Option<&RawDocument>) -> RawDocumentBuf {
    let fields = event.iter().filter_map(Result::ok);
    let mut copy = RawDocumentBuf::new();
    for (name, value) in fields {
        if !matches!(name.as_str(), "operationType" | "fullDocument") {
            copy.append(name, value);
        }
    }
    copy.append(cstr!("operationType"), kind);
    if let Some(document) = document {
        copy.append(cstr!("fullDocument"), document);
    }
    copy
}

/// Groups a value of some events by collection, each with the index of its event.
fn by_collection<'a, T>(
    events: &'a [Cow<'_, RawDocument>],
    value: impl Fn(&'a RawDocument) -> Option<T>,
) -> BTreeMap<String, Vec<(usize, T)>> {
    let mut groups = BTreeMap::<String, Vec<_>>::new();
    for (index, event) in events.iter().enumerate() {
        if let Some((collection, value)) = collection_of(event).zip(value(event)) {
            let group = groups.entry(collection.to_owned()).or_default();
            group.push((index, value));
        }
    }
    groups
}

/// Finds the documents that have moved to another shard because their shard key changed.
///
/// The move is a delete and an insert with the same timestamp, which the router may report in either
/// order. A lookup for an earlier update uses the old shard key, and finds nothing.
pub(super) async fn follow_moved_documents(
    client: &MongodbClient,
    not_before: Option<Timestamp>,
    events: &mut [Cow<'_, RawDocument>],
) -> Result<(), ConnectorError> {
    let suspects = by_collection(events, |event| {
        let key = event.get_document("documentKey").ok()?;
        let may_have_moved = match event.get_str("operationType").ok()? {
            "delete" => matches!(event.get("txnNumber"), Ok(Some(_))),
            "update" => event.get_document("fullDocument").is_err(),
            _ => false,
        };
        let id = key.get("_id").ok()??;
        (may_have_moved && key.iter_elements().count() > 1).then(|| id.into())
    });
    for (collection, suspects) in suspects {
        let (indexes, ids): (Vec<usize>, Vec<_>) = suspects.into_iter().unzip();
        let query = CollectionQuery {
            client,
            collection: &collection,
            not_before,
        };
        let found = query.find_by_ids(RawDocumentBuf::new(), &ids).await?;
        for (index, id) in indexes.into_iter().zip(&ids) {
            if let Some(document) = found.get(&canonical_id(id.as_raw_bson_ref())) {
                events[index] = Cow::Owned(rewritten(&events[index], "update", Some(document)));
            }
        }
    }
    Ok(())
}

/// Skips the inserts of documents that do not match the filter, and turns their updates into
/// deletes, because they may have matched before.
pub(super) async fn apply_filter(
    client: &MongodbClient,
    filter: &DocumentFilter,
    events: &mut [Cow<'_, RawDocument>],
) -> Result<(), ConnectorError> {
    let mut is_matching = vec![false; events.len()];
    let changed = by_collection(events, |event| event.get_document("fullDocument").ok());
    for (collection, documents) in changed {
        for index in filter.matching(client, &collection, &documents).await? {
            is_matching[index] = true;
        }
    }
    for (event, is_matching) in events.iter_mut().zip(is_matching) {
        let kind = match event.get_str("operationType") {
            _ if is_matching => continue,
            Ok("update" | "replace") if event.get_document("fullDocument").is_ok() => "delete",
            // An update has no document if a delete follows.
            Ok("insert" | "update") => SKIPPED,
            _ => continue,
        };
        let mut copy = rewritten(event, kind, None);
        // Its fields may be what the filter is meant to keep from the sinks.
        if copy.get_document("fullDocumentBeforeChange").is_ok() {
            let fields = copy.iter().filter_map(Result::ok);
            let kept = fields.filter(|(name, _)| name.as_str() != "fullDocumentBeforeChange");
            copy = kept.collect();
        }
        *event = Cow::Owned(copy);
    }
    Ok(())
}
