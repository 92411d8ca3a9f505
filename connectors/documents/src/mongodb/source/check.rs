//! Preflight checks for the source collection.

use bson::{RawDocumentBuf, rawdoc};
use hermod_sdk::{ConnectorError, FindingSeverity, Message, PreflightFinding};

use super::{
    config::{MongodbImages, MongodbSourceConfig},
    event::MongodbMessageConverter,
};
use crate::mongodb::{client::MongodbConnection, error::get_number};

const SECONDS_PER_HOUR: u32 = 3600;

/// Checks the collection and the server's oplog.
pub(crate) async fn run(
    config: &MongodbSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let mut connection = MongodbConnection::open(&config.server.connect_options()?).await?;
    let mut findings = Vec::new();
    if connection.server_info.replica_set.is_none() && !connection.server_info.is_router {
        let text = "the server is standalone, but change streams require a replica set";
        let finding = PreflightFinding::new(FindingSeverity::Fault, text);
        findings.push(
            finding.with_remedy(
                "set `replSetName` in the server configuration, then run rs.initiate()",
            ),
        );
    }
    findings.extend(oplog_window(&mut connection).await);
    let name = &config.collection;
    let info = connection.collection(name).await.unwrap_or_default();
    let Some(info) = info else {
        let text =
            format!("the collection `{name}` does not exist yet; the source will wait for it");
        findings.push(PreflightFinding::new(FindingSeverity::Note, text));
        return Ok(findings);
    };
    let options = info.get_document("options").ok();
    let images = options.and_then(|options| {
        let images = options.get_document("changeStreamPreAndPostImages").ok()?;
        get_number(images, "enabled")
    });
    if config.images == MongodbImages::Recorded && images != Some(1) {
        let text = format!("pre- and post-images are not enabled for `{name}`");
        let hint = format!(
            "db.runCommand({{collMod: \"{name}\", changeStreamPreAndPostImages: {{enabled: true}}}})"
        );
        findings.push(PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint));
    }
    Ok(findings)
}

/// Reports the oplog window, if the user is allowed to read the oplog.
async fn oplog_window(connection: &mut MongodbConnection) -> Option<PreflightFinding> {
    let mut oplog_time = async |order: i32| {
        let command = rawdoc! {
            "find": "oplog.rs",
            "sort": {"$natural": order},
            "limit": 1,
            "singleBatch": true,
            "projection": {"ts": 1},
        };
        let response = connection
            .run_command_in("local", command, None)
            .await
            .ok()?;
        let documents = response.get_document("cursor").ok()?;
        let first = documents
            .get_array("firstBatch")
            .ok()?
            .get_document(0)
            .ok()?;
        Some(first.get_timestamp("ts").ok()?.time)
    };
    let (first, last) = (oplog_time(1).await?, oplog_time(-1).await?);
    let hours = last.saturating_sub(first) / SECONDS_PER_HOUR;
    let text = format!(
        "the oplog covers the last {hours} hours; if the workflow is stopped for longer, the \
         collection needs a new snapshot"
    );
    let severity = if hours < 24 {
        FindingSeverity::Warning
    } else {
        FindingSeverity::Note
    };
    Some(PreflightFinding::new(severity, text))
}

/// Returns a few documents as a snapshot would emit them.
pub(crate) async fn sample(
    config: &MongodbSourceConfig,
    collection: &str,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let mut connection = MongodbConnection::open(&config.server.connect_options()?).await?;
    let limit = i64::try_from(count).unwrap_or(i64::MAX);
    let command = rawdoc! {"find": collection, "limit": limit};
    let documents: Vec<RawDocumentBuf> = connection
        .fetch_all(collection, command, "reading a sample")
        .await?;
    let mut converter = MongodbMessageConverter::new(config.extended_json);
    Ok(documents
        .iter()
        .map(|document| converter.convert_document(&connection.database, collection, document))
        .collect())
}
