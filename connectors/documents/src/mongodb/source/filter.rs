//! Applies the source's `filter` to changes.
//!
//! A `$match` stage on the change stream would hide the update with which a document stops
//! matching, and its copy would linger. The server is instead asked to evaluate the filter on the
//! changed documents, so that the result agrees with the snapshot's.

use std::collections::HashSet;

use bson::{Bson, RawArrayBuf, RawDocument, RawDocumentBuf, raw::cstr, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind};
use serde_json::{Map, Value};

use crate::mongodb::{client::MongodbClient, error::get_number};

/// Upper bound for the size of an array element and its index field, excluding the document.
const OVERHEAD_BYTES: usize = 64;

/// A MongoDB query. If it is empty, every document matches.
#[derive(Clone, Debug, Default)]
pub(crate) struct DocumentFilter(RawDocumentBuf);

impl DocumentFilter {
    /// Parses a query in Extended JSON.
    pub(crate) fn parse(query: Option<&Map<String, Value>>) -> Result<Self, String> {
        let invalid = |error: bson::error::Error| format!("is not valid Extended JSON: {error}");
        match Bson::try_from(query.cloned().unwrap_or_default()).map_err(invalid)? {
            Bson::Document(query) => Ok(Self(query.try_into().map_err(invalid)?)),
            _ => Err("must be a query, such as {\"status\": \"paid\"}".to_owned()),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn query(&self) -> RawDocumentBuf {
        self.0.clone()
    }

    /// Fails unless the server can evaluate the filter on changes.
    pub(super) async fn validate(&self, client: &MongodbClient) -> Result<(), ConnectorError> {
        if self.is_empty() {
            return Ok(());
        }
        let mut documents = RawArrayBuf::new();
        documents.push(RawDocumentBuf::new());
        match self.evaluate(client, documents, None).await {
            Err(error) if error.kind() == ErrorKind::Rejected => {
                let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, error.report());
                Err(error.with_remedy(
                    "correct `filter`; it requires MongoDB 6.0 or newer, and cannot use `$text`, \
                     `$where` or `$near`",
                ))
            }
            result => result.map(drop),
        }
    }

    /// Returns the indexes of the documents that match, among those of one collection.
    pub(super) async fn matching(
        &self,
        client: &MongodbClient,
        collection: &str,
        documents: &[(usize, &RawDocument)],
    ) -> Result<HashSet<usize>, ConnectorError> {
        // A query on the collection uses its default collation.
        let info = match client.collection(collection).await {
            Err(error) if error.is_denied() => None,
            info => info?,
        };
        let options = info
            .as_ref()
            .and_then(|info| info.get_document("options").ok());
        let collation = options.and_then(|options| options.get_document("collation").ok());
        let (mut matching, mut chunk) = (HashSet::new(), RawArrayBuf::new());
        for (index, document) in documents {
            let size = chunk.as_bytes().len() + document.as_bytes().len() + OVERHEAD_BYTES;
            if size > client.server_info.document_bytes_max / 2 && !chunk.is_empty() {
                let full = std::mem::take(&mut chunk);
                matching.extend(self.evaluate(client, full, collation).await?);
            }
            let mut document = (*document).to_owned();
            document.append(cstr!("__hermod_index"), *index as i64);
            chunk.push(document);
        }
        matching.extend(self.evaluate(client, chunk, collation).await?);
        Ok(matching)
    }

    async fn evaluate(
        &self,
        client: &MongodbClient,
        documents: RawArrayBuf,
        collation: Option<&RawDocument>,
    ) -> Result<Vec<usize>, ConnectorError> {
        let mut command = rawdoc! {
            "aggregate": 1,
            "pipeline": [
                {"$documents": {"$literal": documents}},
                {"$match": self.query()},
                {"$project": {"_id": 0, "__hermod_index": 1}},
            ],
            "cursor": {},
        };
        if let Some(collation) = collation {
            command.append(cstr!("collation"), collation);
        }
        let matches = client.fetch_all(command, "evaluating `filter`").await?;
        let index = |found: &RawDocumentBuf| get_number(found, "__hermod_index")?.try_into().ok();
        Ok(matches.iter().filter_map(index).collect())
    }
}
