//! Lists collections.

use bson::{RawDocumentBuf, rawdoc};
use hermod_sdk::{ConnectorError, Dataset};

use super::{client::MongodbConnection, error::get_number};

/// Maximum number of collections whose documents are counted.
const COUNTED_MAX: usize = 200;

/// The cursor namespace for fetching the rest of a long collection list.
const LIST_COLLECTIONS_NAMESPACE: &str = "$cmd.listCollections";

impl MongodbConnection {
    /// Lists the collections and views of the database, excluding system collections.
    pub(crate) async fn collections(&mut self) -> Result<Vec<Dataset>, ConnectorError> {
        let command =
            rawdoc! {"listCollections": 1, "nameOnly": true, "authorizedCollections": true};
        let entries = self
            .fetch_all(LIST_COLLECTIONS_NAMESPACE, command, "listing collections")
            .await?;
        let database = self.database.clone();
        let mut datasets: Vec<Dataset> = entries
            .iter()
            .filter_map(|entry| {
                let (name, kind) = (entry.get_str("name").ok()?, entry.get_str("type"));
                let kind = kind.unwrap_or("collection");
                let is_system = name.starts_with("system.");
                (!is_system).then(|| Dataset::new(kind, database.clone(), name))
            })
            .collect();
        datasets.sort_by(|entry, other| entry.name.cmp(&other.name));
        let collections = datasets
            .iter_mut()
            .filter(|entry| entry.kind == "collection");
        for dataset in collections.take(COUNTED_MAX) {
            // The server answers this from metadata. Without permission to count, only the names
            // are listed.
            let response = self
                .run_command(rawdoc! {"count": &*dataset.name}, None)
                .await;
            let rows = response
                .ok()
                .and_then(|response| get_number(&response, "n"));
            dataset.rows = rows.and_then(|rows| u64::try_from(rows).ok());
        }
        Ok(datasets)
    }

    /// Returns a collection's `type` and `options`, or `None` if it does not exist.
    pub(crate) async fn collection(
        &mut self,
        name: &str,
    ) -> Result<Option<RawDocumentBuf>, ConnectorError> {
        let command = rawdoc! {"listCollections": 1, "filter": {"name": name}};
        let entries = self
            .fetch_all(
                LIST_COLLECTIONS_NAMESPACE,
                command,
                "describing a collection",
            )
            .await?;
        Ok(entries.into_iter().next())
    }
}
