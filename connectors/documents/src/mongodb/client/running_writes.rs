//! Waits for the writes of earlier connections.
//!
//! The server keeps executing a write after its connection is lost. Such a write could replace a
//! document that a new connection has changed in the meantime (I12).

use std::time::Duration;

use bson::{RawBson, RawBsonRef, RawDocument, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind};
use tokio::time::{Instant, sleep};

use super::{MongodbClient, MongodbCommandError};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl MongodbClient {
    /// Waits for the writes that Hermod is running in the database right now, as the same user.
    pub(crate) async fn wait_for_running_writes(&self) -> Result<(), ConnectorError> {
        let deadline = Instant::now() + self.command_timeout;
        let mut awaited = self.running_writes().await?;

        while !awaited.is_empty() {
            if Instant::now() > deadline {
                let message = "a write from an earlier connection is still running on the server";
                return Err(ConnectorError::new(ErrorKind::Unavailable, message));
            }
            sleep(POLL_INTERVAL).await;
            let running = self.running_writes().await?;
            awaited.retain(|id| running.contains(id));
        }
        Ok(())
    }

    /// Returns their operation IDs. Listing one's own operations needs no privilege.
    async fn running_writes(&self) -> Result<Vec<RawBson>, ConnectorError> {
        let is_write = rawdoc! {
            "appName": self.driver.app_name.as_str(),
            // A slash is the character after the dot.
            "ns": {"$gte": format!("{}.", self.database), "$lt": format!("{}/", self.database)},
            "$or": [
                {"op": {"$in": ["insert", "update", "remove"]}},
                {"command.writeConcern": {"$exists": true}},
                {"command.$truncated": {"$exists": true}},
            ],
        };
        let command = rawdoc! {
            "aggregate": 1,
            "pipeline": [
                {"$currentOp": {"localOps": true, "idleSessions": false}},
                {"$match": is_write},
                {"$project": {"opid": 1}},
            ],
            "cursor": {"batchSize": 100_000},
        };

        match self.run_command_in("admin", command).await {
            Ok(response) => Ok(operation_ids(&response)),
            // Some compatible services do not offer the command.
            Err(MongodbCommandError::Server(error)) if !error.is_transient() => {
                tracing::warn!(
                    %error,
                    "cannot list running writes; one from a lost connection may overwrite a later change"
                );
                Ok(Vec::new())
            }
            Err(failure) => Err(failure.into_connector_error("listing running writes")),
        }
    }
}

fn operation_ids(response: &RawDocument) -> Vec<RawBson> {
    let operations = response
        .get_document("cursor")
        .and_then(|cursor| cursor.get_array("firstBatch"));
    let id_of = |operation: RawBsonRef<'_>| {
        let id = operation.as_document()?.get("opid").ok()??;
        Some(RawBson::from(id))
    };
    operations
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(id_of)
        .collect()
}
