//! Lists collections.

use bson::{RawDocumentBuf, rawdoc};
use hermod_sdk::{ConnectorError, Dataset};

use super::{client::MongodbClient, error::get_number};

/// Maximum number of collections whose documents are counted.
const COUNTED_MAX: usize = 200;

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
