//! Fills in unchanged fields that a message omits, as databases do for large values. Documents are
//! replaced as a whole, so these fields are copied from the existing document.

use std::collections::HashMap;

use bson::{
    RawArrayBuf, RawDocument, RawDocumentBuf,
    raw::{CStr, RawBson, cstr},
    rawdoc,
};
use hermod_sdk::{ConnectorError, OutputFormat};

use super::change::{DocumentAction, MongodbChange};
use crate::mongodb::{client::MongodbClient, key::canonical_id};

/// Maximum number of documents to read at a time.
const DOCUMENTS_MAX: usize = 500;

/// Fills in the unchanged fields of each change from the stored document.
pub(crate) async fn fill_unchanged(
    client: &MongodbClient,
    changes: &mut [MongodbChange<'_>],
    format: OutputFormat,
) -> Result<(), ConnectorError> {
    let incomplete = |change: &&mut MongodbChange<'_>| !change.unchanged.is_empty();
    let mut incomplete: Vec<_> = changes.iter_mut().filter(incomplete).collect();
    incomplete.sort_by(|a, b| a.collection.cmp(&b.collection));
    for group in incomplete.chunk_by_mut(|a, b| a.collection == b.collection) {
        for chunk in group.chunks_mut(DOCUMENTS_MAX) {
            let mut ids = RawArrayBuf::new();
            for change in chunk.iter() {
                ids.push(change.id.clone());
            }
            let stored = find_by_ids(client, &chunk[0].collection, ids, rawdoc! {}).await?;
            for change in chunk {
                // If the document does not exist, it is created from the known fields.
                if let Some(document) = stored.get(&canonical_id(change.id.as_raw_bson_ref())) {
                    copy_unchanged(change, document, format);
                }
                change.unchanged.clear();
            }
        }
    }
    Ok(())
}

/// Returns the documents with the given IDs, keyed by [canonical ID](canonical_id).
pub(crate) async fn find_by_ids(
    client: &MongodbClient,
    collection: &str,
    ids: RawArrayBuf,
    projection: RawDocumentBuf,
) -> Result<HashMap<Vec<u8>, RawDocumentBuf>, ConnectorError> {
    let command = rawdoc! {
        "find": collection,
        "filter": {"_id": {"$in": ids}},
        "projection": projection,
    };
    let action = format!("reading documents from `{collection}`");
    let documents = client.fetch_all(command, &action).await?;
    let documents = documents.into_iter().filter_map(|document| {
        let id = document.get("_id").ok().flatten().map(canonical_id)?;
        Some((id, document))
    });
    Ok(documents.collect())
}

/// Copies a change's unchanged fields from an earlier version of the document.
pub(crate) fn copy_unchanged(
    change: &mut MongodbChange<'_>,
    earlier: &RawDocument,
    format: OutputFormat,
) {
    let DocumentAction::Put(document) = &mut change.action else {
        return;
    };
    if change.unchanged.is_empty() {
        return;
    }
    match format {
        OutputFormat::Payload => copy_missing_fields(document, earlier, &change.unchanged),
        OutputFormat::Json => {
            const ROW: &CStr = cstr!("payload");
            let Ok(earlier) = earlier.get_document(ROW.as_str()) else {
                return;
            };
            let fields = document.iter().filter_map(Result::ok);
            let merged = fields.map(|(name, value)| {
                let row = value.as_document().filter(|_| name == ROW);
                let row = row.map(|row| {
                    let mut row = row.to_owned();
                    copy_missing_fields(&mut row, earlier, &change.unchanged);
                    RawBson::from(row)
                });
                (name.to_owned(), row.unwrap_or_else(|| value.into()))
            });
            let merged = merged.collect::<RawDocumentBuf>();
            *document = merged;
        }
    }
}

fn copy_missing_fields(row: &mut RawDocumentBuf, earlier: &RawDocument, names: &[&str]) {
    for name in names {
        let previous = earlier.get(name).ok().flatten();
        let is_missing = matches!(row.get(name), Ok(None));
        if let (Some(value), true, Ok(name)) = (previous, is_missing, <&CStr>::try_from(*name)) {
            row.append(name, value);
        }
    }
}
