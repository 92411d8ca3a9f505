//! Lists collections.

use bson::{Binary, RawDocumentBuf, rawdoc, spec::BinarySubtype};
use hermod_sdk::{ConnectorError, Dataset};

use super::{client::MongodbClient, error::get_number};

/// Maximum number of collections whose documents are counted.
const COUNTED_MAX: usize = 200;

/// Maximum number of combinations of length and subtype that are looked for among binary IDs.
const BINARY_ID_KINDS_MAX: usize = 256;

impl MongodbClient {
    /// Lists the collections and views of the database by name, excluding system collections.
    pub(crate) async fn list_collections(&self) -> Result<Vec<Dataset>, ConnectorError> {
        let command =
            rawdoc! {"listCollections": 1, "nameOnly": true, "authorizedCollections": true};
        let entries = self.fetch_all(command, "listing collections").await?;
        let mut datasets: Vec<Dataset> = entries
            .iter()
            .filter_map(|entry| {
                let (name, kind) = (entry.get_str("name").ok()?, entry.get_str("type"));
                let kind = kind.unwrap_or("collection");
                let is_system = name.starts_with("system.");
                (!is_system).then(|| Dataset::new(kind, self.database.clone(), name))
            })
            .collect();
        datasets.sort_by(|entry, other| entry.name.cmp(&other.name));
        Ok(datasets)
    }

    /// Like [`list_collections`](Self::list_collections), with the sizes of the first ones.
    pub(crate) async fn discover(&self) -> Result<Vec<Dataset>, ConnectorError> {
        let mut datasets = self.list_collections().await?;
        let collections = datasets
            .iter_mut()
            .filter(|entry| entry.kind == "collection");
        for dataset in collections.take(COUNTED_MAX) {
            dataset.rows = self.estimate_count(&dataset.name).await;
        }
        Ok(datasets)
    }

    /// Returns the number of documents in a collection's metadata, if the user may read it.
    pub(crate) async fn estimate_count(&self, collection: &str) -> Option<u64> {
        let response = self.run_command(rawdoc! {"count": collection}).await.ok()?;
        u64::try_from(get_number(&response, "n")?).ok()
    }

    /// Returns the subtypes of a collection's binary IDs, and the generic one.
    ///
    /// Binary data sorts by length, subtype and bytes, so each query skips one kind in the index.
    pub(crate) async fn binary_id_subtypes(
        &self,
        collection: &str,
    ) -> Result<Vec<BinarySubtype>, ConnectorError> {
        let mut subtypes = vec![BinarySubtype::Generic];
        let mut after = Binary {
            subtype: BinarySubtype::Generic,
            bytes: Vec::new(),
        };
        for _ in 0..BINARY_ID_KINDS_MAX {
            let command = rawdoc! {
                "find": collection,
                "filter": {"_id": {"$gt": after}},
                "sort": {"_id": 1},
                "projection": {"_id": 1},
                "limit": 1,
            };
            let found = self.fetch_all(command, "reading a sample").await?;
            let Some(id) = found.first().and_then(|found| found.get_binary("_id").ok()) else {
                break;
            };

            if !subtypes.contains(&id.subtype) {
                subtypes.push(id.subtype);
            }
            after = Binary {
                subtype: id.subtype,
                bytes: vec![u8::MAX; id.bytes.len()],
            };
        }
        Ok(subtypes)
    }

    /// Returns a collection's `type` and `options`, or `None` if it does not exist.
    pub(crate) async fn collection(
        &self,
        name: &str,
    ) -> Result<Option<RawDocumentBuf>, ConnectorError> {
        let command = rawdoc! {"listCollections": 1, "filter": {"name": name}};
        let entries = self.fetch_all(command, "describing a collection").await?;
        Ok(entries.into_iter().next())
    }
}
