//! Fills in unchanged fields that a message omits, as databases do for large values. Documents are
//! always written in full, so these fields are copied from the stored document. This
//! read-modify-write is safe because the document version detects concurrent writers.

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, OutputFormat, parse_json};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, value::RawValue};

use super::{
    change::{IndexChange, IndexChangeAction},
    client::ElasticsearchClient,
    response::ElasticsearchErrorCause,
};

/// Maximum number of documents per `_mget` request.
const DOCUMENTS_MAX: usize = 500;
/// Maximum size of an `_mget` response.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

#[derive(Serialize)]
struct MgetDocumentId<'a> {
    _index: &'a str,
    _id: &'a str,
}

#[derive(Deserialize)]
struct MgetResponse<'a> {
    #[serde(borrow)]
    docs: Vec<MgetDocument<'a>>,
}

#[derive(Deserialize)]
struct MgetDocument<'a> {
    #[serde(borrow, rename = "_source")]
    source: Option<&'a RawValue>,
    error: Option<ElasticsearchErrorCause>,
}

/// Fetches the stored documents and copies their unchanged fields into `changes`.
pub(super) async fn fetch_and_merge(
    client: &ElasticsearchClient,
    changes: &mut [IndexChange<'_>],
    format: OutputFormat,
) -> Result<(), ConnectorError> {
    let mut incomplete: Vec<_> = changes
        .iter_mut()
        .filter(|change| !change.unchanged.is_empty())
        .collect();
    for chunk in incomplete.chunks_mut(DOCUMENTS_MAX) {
        let ids = chunk.iter().map(|change| MgetDocumentId {
            _index: &change.index,
            _id: &change.id,
        });
        let docs: Vec<_> = ids.collect();
        let request = serde_json::json!({ "docs": docs }).to_string();
        let response = client
            .post_json("_mget", request.into(), RESPONSE_BYTES_MAX)
            .await?;
        let response = response.into_body("fetching documents to fill in unchanged fields")?;
        let fetched = serde_json::from_slice::<MgetResponse<'_>>(&response);
        let fetched = fetched
            .ok()
            .filter(|fetched| fetched.docs.len() == chunk.len());
        let Some(fetched) = fetched else {
            let message = "the cluster's response does not contain the requested documents";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        };
        for (change, document) in chunk.iter_mut().zip(fetched.docs) {
            // A read error must not be mistaken for a missing document.
            if let Some(error) = document
                .error
                .filter(|error| !error.has_type("index_not_found_exception"))
            {
                let (index, id, description) = (&change.index, &change.id, error.describe());
                let message = format!(
                    "cannot fetch document `{id}` from `{index}` to fill in its unchanged fields: {description}"
                );
                let is_denied = error.has_type("security_exception");
                return Err(
                    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).denied_if(is_denied)
                );
            }
            // If the document does not exist, write it with the fields that are available.
            if let Some(source) = document.source {
                merge_fields(change, source.get().as_bytes(), format);
            }
            change.unchanged.clear();
        }
    }
    Ok(())
}

/// Copies the unchanged fields from an earlier version of the document into `change`.
pub(super) fn merge_fields(change: &mut IndexChange<'_>, earlier: &[u8], format: OutputFormat) {
    let IndexChangeAction::Put(document) = &change.action else {
        return;
    };
    if change.unchanged.is_empty() {
        return;
    }
    let (Ok(mut merged), Ok(mut earlier)) = (parse_json(document), parse_json(earlier)) else {
        return;
    };
    let (Some(fields), Some(previous)) = (
        row_fields(&mut merged, format),
        row_fields(&mut earlier, format),
    ) else {
        return;
    };
    for name in &change.unchanged {
        if let Some(value) = previous.remove(*name)
            && !fields.contains_key(*name)
        {
            fields.insert((*name).to_owned(), value);
        }
    }
    change.action = IndexChangeAction::Put(Bytes::from(merged.to_string()));
}

/// Returns the object that holds the row's fields within a document.
fn row_fields(document: &mut Value, format: OutputFormat) -> Option<&mut Map<String, Value>> {
    let row = match format {
        OutputFormat::Payload => document,
        OutputFormat::Json => document.get_mut("payload")?,
    };
    row.as_object_mut()
}
