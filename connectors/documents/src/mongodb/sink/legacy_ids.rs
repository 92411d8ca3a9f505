//! Finds the documents that versions before 0.3.0 stored under an inexact ID.
//!
//! They cut timestamps in a key to milliseconds, and dropped binary subtypes and some other types.
//! Such a document keeps its ID, so that its row does not get a second one. That ID is also the exact
//! one of another key, so it is never assumed in a collection that was empty when this version first
//! wrote to it, or that it has truncated since. Such a collection is marked in `hermod_origins`.

use std::collections::{BTreeMap, HashSet};

use bson::{
    RawDocumentBuf,
    raw::{RawBson, cstr},
    rawdoc,
};
use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{
    change::{DocumentAction, MongodbChange},
    origins::{has_exact_ids, mark_exact_ids},
    unchanged::find_by_ids,
};
use crate::mongodb::{client::MongodbClient, key::canonical_id};

/// I9: maximum number of collections that are remembered.
const COLLECTIONS_MAX: usize = 10_000;

/// Maximum number of changes whose documents are read at a time.
const LOOKUPS_MAX: usize = 500;

/// What a sink knows about the IDs in its collections.
#[derive(Default)]
pub(super) struct LegacyIds {
    /// The collections that have been checked for being empty.
    seen: HashSet<Text>,
    /// The collections that have only exact IDs.
    exact: HashSet<Text>,
}

impl LegacyIds {
    /// Redirects changes to the documents that their rows have under a legacy ID.
    pub(super) async fn resolve(
        &mut self,
        client: &MongodbClient,
        changes: &mut [MongodbChange<'_>],
    ) -> Result<(), ConnectorError> {
        if self.seen.len() >= COLLECTIONS_MAX {
            *self = Self::default();
        }

        let mut ambiguous = BTreeMap::<Text, Vec<usize>>::new();
        for (index, change) in changes.iter().enumerate() {
            let collection = &change.collection;
            if change.has_typed_id && !self.seen.contains(collection) {
                if is_empty(client, collection).await? {
                    mark_exact_ids(client, collection).await?;
                    self.exact.insert(collection.clone());
                }
                self.seen.insert(collection.clone());
            }
            if change.legacy_id.is_some() && !self.exact.contains(collection) {
                ambiguous.entry(collection.clone()).or_default().push(index);
            }
        }

        for (collection, indexes) in ambiguous {
            if has_exact_ids(client, &collection).await? {
                self.exact.insert(collection);
            } else {
                adopt_documents(client, &collection, changes, &indexes).await?;
            }
        }
        Ok(())
    }
}

/// A collection that the user may not read does not count as empty.
async fn is_empty(client: &MongodbClient, collection: &str) -> Result<bool, ConnectorError> {
    let command = rawdoc! {"find": collection, "projection": {"_id": 1}, "limit": 1};
    match client.fetch_all(command, "reading a sample").await {
        Err(error) if error.kind() != ErrorKind::Unavailable => Ok(false),
        found => Ok(found?.is_empty()),
    }
}

async fn adopt_documents(
    client: &MongodbClient,
    collection: &str,
    changes: &mut [MongodbChange<'_>],
    indexes: &[usize],
) -> Result<(), ConnectorError> {
    let key_of = |id: &RawBson| canonical_id(id.as_raw_bson_ref());
    let mut taken: HashSet<Vec<u8>> = changes
        .iter()
        .filter(|change| *change.collection == *collection)
        .map(|change| key_of(&change.id))
        .collect();

    for indexes in indexes.chunks(LOOKUPS_MAX) {
        let ids = indexes
            .iter()
            .flat_map(|index| {
                changes[*index]
                    .legacy_id
                    .iter()
                    .chain([&changes[*index].id])
            })
            .cloned()
            .collect();
        let stored = find_by_ids(client, collection, ids, RawDocumentBuf::new()).await?;

        for index in indexes {
            let change = &mut changes[*index];
            let Some(legacy_id) = change.legacy_id.take() else {
                continue;
            };
            let Some(document) = stored.get(&key_of(&legacy_id)) else {
                continue;
            };

            // A new row has a document only if its message was written before.
            let action = with_id(&change.action, &legacy_id);
            let is_own = !stored.contains_key(&key_of(&change.id))
                && (!change.is_new
                    || matches!(&action, DocumentAction::Put(new) if new == document));
            if is_own && taken.insert(key_of(&legacy_id)) {
                change.id = legacy_id;
                change.action = action;
            }
        }
    }
    Ok(())
}

fn with_id(action: &DocumentAction, id: &RawBson) -> DocumentAction {
    let DocumentAction::Put(document) = action else {
        return DocumentAction::Delete;
    };

    let mut copy = RawDocumentBuf::new();
    copy.append(cstr!("_id"), id.clone());
    for (name, value) in document.iter().filter_map(Result::ok) {
        if name.as_str() != "_id" {
            copy.append(name, value);
        }
    }
    DocumentAction::Put(copy)
}
