//! Records the origins of each collection in a collection of its own, and truncates collections.

use async_trait::async_trait;
use bson::{RawDocumentBuf, raw::cstr, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind};

use crate::{
    mongodb::{ORIGINS_COLLECTION, client::MongodbClient, error::first_write_error},
    truncates::{RecordedOrigins, TruncatableStore},
};

/// Returns the origins of a collection, or `None` if the user may not read them.
pub(super) async fn read_origins(
    client: &MongodbClient,
    collection: &str,
) -> Result<Option<Vec<String>>, ConnectorError> {
    let command = rawdoc! {"find": ORIGINS_COLLECTION, "filter": {"_id": collection}};
    let found = match client.fetch_all(command, "reading origins").await {
        Err(error) if error.kind() != ErrorKind::Unavailable => return Ok(None),
        found => found?,
    };
    let origins = found
        .first()
        .and_then(|found| found.get_array("origins").ok());
    let origins = origins.into_iter().flatten();
    let origins = origins.filter_map(|origin| Some(origin.ok()?.as_str()?.to_owned()));
    Ok(Some(origins.collect()))
}

async fn write(
    client: &MongodbClient,
    mut command: RawDocumentBuf,
    action: &str,
) -> Result<(), ConnectorError> {
    command.append(cstr!("writeConcern"), client.write_concern());
    command.append(cstr!("maxTimeMS"), client.timeout_ms());
    let response = client.run_command(command).await;
    let response = response.map_err(|failure| failure.into_connector_error(action))?;
    match first_write_error(&response, action)? {
        Some((_, error)) => Err(error.to_connector_error(action)),
        None => Ok(()),
    }
}

#[async_trait]
impl TruncatableStore for MongodbClient {
    const ORIGINS_LOCATION: &'static str = "the collection `hermod_origins`";

    async fn record_origin(
        &self,
        collection: &str,
        origin: &str,
    ) -> Result<RecordedOrigins, ConnectorError> {
        let update = rawdoc! {
            "q": {"_id": collection},
            "u": {"$addToSet": {"origins": origin}},
            "upsert": true,
        };
        let command = rawdoc! {"update": ORIGINS_COLLECTION, "updates": [update]};
        match write(self, command, "recording an origin").await {
            Err(error) if error.kind() != ErrorKind::Unavailable => {
                return Ok(RecordedOrigins::Refused);
            }
            result => result?,
        }
        let origins = read_origins(self, collection).await?;
        Ok(origins.map_or(RecordedOrigins::Refused, RecordedOrigins::All))
    }

    async fn truncate(&self, collection: &str) -> Result<(), ConnectorError> {
        // Dropping the collection would lose its indexes, validator and shard key.
        let command = rawdoc! {"delete": collection, "deletes": [{"q": {}, "limit": 0}]};
        write(self, command, &format!("truncating `{collection}`")).await
    }
}
