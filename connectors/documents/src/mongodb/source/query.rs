//! Reads the captured documents of a collection as they are now.

use std::collections::HashMap;

use bson::{
    RawArrayBuf, RawDocumentBuf, Timestamp,
    raw::{RawBson, cstr},
    rawdoc,
};
use hermod_sdk::ConnectorError;

use crate::mongodb::{
    client::{
        MongodbClient,
        cursor::{MongodbCursor, MongodbFetchOptions},
    },
    error::MongodbCommandError,
    key::{canonical_id, order_by_id},
};

/// I9: maximum number of snapshot documents per batch.
const SNAPSHOT_BATCH_SIZE: u32 = 5000;

/// Maximum number of IDs per lookup.
const IDS_MAX: usize = 1000;

/// Queries a collection for data that cannot be rolled back.
#[derive(Clone, Copy)]
pub(super) struct CollectionQuery<'a> {
    pub(super) client: &'a MongodbClient,
    pub(super) collection: &'a str,
    /// The documents include every change until then, even on a lagging secondary.
    pub(super) not_before: Option<Timestamp>,
}

impl CollectionQuery<'_> {
    fn find(&self, filter: RawDocumentBuf) -> RawDocumentBuf {
        let mut concern = rawdoc! {"level": "majority"};
        if let Some(time) = self.not_before {
            concern.append(cstr!("afterClusterTime"), time);
        }
        rawdoc! {"find": self.collection, "filter": filter, "readConcern": concern}
    }

    /// Reads the documents in ID order, starting at `first` inclusively.
    pub(super) async fn scan(
        self,
        filter: RawDocumentBuf,
        first: Option<&RawBson>,
    ) -> Result<MongodbCursor, MongodbCommandError> {
        let mut command = self.find(filter);
        order_by_id(&mut command, first);
        let fetch = MongodbFetchOptions {
            batch_size: Some(SNAPSHOT_BATCH_SIZE),
            await_time: None,
        };
        self.client.open_cursor(command, fetch).await
    }

    /// Returns the documents that exist, by [canonical ID](canonical_id).
    pub(super) async fn find_by_ids(
        self,
        filter: RawDocumentBuf,
        ids: &[RawBson],
    ) -> Result<HashMap<Vec<u8>, RawDocumentBuf>, ConnectorError> {
        let action = format!("reading documents from `{}`", self.collection);
        let mut found = HashMap::new();
        for ids in ids.chunks(IDS_MAX) {
            let ids: RawArrayBuf = ids.iter().cloned().collect();
            let command = self.find(rawdoc! {"$and": [{"_id": {"$in": ids}}, filter.clone()]});
            for document in self.client.fetch_all(command, &action).await? {
                let id = document.get("_id").ok().flatten().map(canonical_id);
                found.extend(id.map(|id| (id, document)));
            }
        }
        Ok(found)
    }
}
