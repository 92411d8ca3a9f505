//! Records the origins of each collection in a collection of its own, and truncates collections.

use async_trait::async_trait;
use bson::{RawDocumentBuf, raw::cstr, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind, Message};

use crate::{
    mongodb::{ORIGINS_COLLECTION, client::MongodbClient, error::first_write_error},
    truncates::{RecordedOrigins, TruncatableStore},
};

/// Returns the origins of a collection, or `None` if the user may not read them.
pub(super) async fn read_origins(
    client: &MongodbClient,
    collection: &str,
) -> Result<Option<Vec<String>>, ConnectorError> {
    let Some(record) = read_record(client, collection).await? else {
        return Ok(None);
    };
    let origins = record.get_array("origins").ok();
    let origins = origins.into_iter().flatten();
    let origins = origins.filter_map(|origin| Some(origin.ok()?.as_str()?.to_owned()));
    Ok(Some(origins.collect()))
}

/// Returns whether an origin is a workflow's table, whichever of its sources the origin names.
pub(super) fn is_origin_of(origin: &str, workflow: &str, table: &Message) -> bool {
    origin.starts_with(&format!("{workflow}/"))
        && origin.ends_with(&format!("/{}", table.qualified_table()))
}

/// Returns whether a collection is known to have no [legacy IDs](super::legacy_ids).
pub(super) async fn has_exact_ids(
    client: &MongodbClient,
    collection: &str,
) -> Result<bool, ConnectorError> {
    let record = read_record(client, collection).await?;
    Ok(record.is_some_and(|record| record.get_bool("exact_ids").unwrap_or_default()))
}

/// Records that a collection has no legacy IDs, if the user may.
pub(super) async fn mark_exact_ids(
    client: &MongodbClient,
    collection: &str,
) -> Result<(), ConnectorError> {
    update_record(client, collection, rawdoc! {"$set": {"exact_ids": true}})
        .await
        .map(drop)
}

/// Returns a collection's record, which may be empty, or `None` if the user may not read it.
pub(super) async fn read_record(
    client: &MongodbClient,
    collection: &str,
) -> Result<Option<RawDocumentBuf>, ConnectorError> {
    let command = rawdoc! {"find": ORIGINS_COLLECTION, "filter": {"_id": collection}};
    match client.fetch_all(command, "reading origins").await {
        Err(error) if error.kind() != ErrorKind::Unavailable => Ok(None),
        found => Ok(Some(found?.pop().unwrap_or_default())),
    }
}

/// Returns whether the user was allowed to update a collection's record.
pub(super) async fn update_record(
    client: &MongodbClient,
    collection: &str,
    update: RawDocumentBuf,
) -> Result<bool, ConnectorError> {
    let command = rawdoc! {
        "update": ORIGINS_COLLECTION,
        "updates": [{"q": {"_id": collection}, "u": update, "upsert": true}],
    };
    match write(client, command, "recording an origin").await {
        Err(error) if error.kind() != ErrorKind::Unavailable => Ok(false),
        result => result.map(|()| true),
    }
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
        if !update_record(self, collection, rawdoc! {"$addToSet": {"origins": origin}}).await? {
            return Ok(RecordedOrigins::Refused);
        }
        let origins = read_origins(self, collection).await?;
        Ok(origins.map_or(RecordedOrigins::Refused, RecordedOrigins::All))
    }

    async fn truncate(&self, collection: &str) -> Result<(), ConnectorError> {
        // Dropping the collection would lose its indexes, validator and shard key.
        let command = rawdoc! {"delete": collection, "deletes": [{"q": {}, "limit": 0}]};
        write(self, command, &format!("truncating `{collection}`")).await?;
        mark_exact_ids(self, collection).await
    }
}
