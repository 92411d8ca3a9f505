//! Preflight checks for the captured collections.

use bson::{RawDocument, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind, FindingSeverity, Message, PreflightFinding};

use super::{
    config::{MongodbImages, MongodbSnapshot, MongodbSourceConfig},
    event::MongodbMessageConverter,
    scope::{CollectionScope, ScopeSettings},
};
use crate::mongodb::{client::MongodbClient, error::get_number};

const SECONDS_PER_HOUR: u32 = 3600;

/// Checks the collections and the server's oplog.
pub(crate) async fn run(
    config: &MongodbSourceConfig,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let client = config.connect().await?;
    let mut findings = Vec::new();
    let follows_changes = config.snapshot != MongodbSnapshot::Only;
    if follows_changes && client.server_info.replica_set.is_none() && !client.server_info.is_router
    {
        let text = "the server is standalone, but change streams require a replica set";
        let remedy = "set `replSetName` in the server configuration, then run rs.initiate()";
        findings.push(PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(remedy));
    }
    match config.document_filter()?.validate(&client).await {
        Err(error) if error.kind() == ErrorKind::ACTION_REQUIRED => {
            findings.push(PreflightFinding::new(
                FindingSeverity::Fault,
                error.report(),
            ));
        }
        result => result?,
    }
    if follows_changes {
        findings.extend(oplog_window(&client).await);
    }
    let scope = CollectionScope::new(ScopeSettings::of(config))?;
    let listing = client.fetch_all(rawdoc! {"listCollections": 1}, "listing collections");
    let Ok(mut infos) = listing.await else {
        // The user may have privileges on single collections only.
        return Ok(findings);
    };
    infos.retain(|info| scope.contains(name_of(info)));
    for name in scope.named() {
        if infos.iter().all(|info| name_of(info) != name) {
            let text =
                format!("the collection `{name}` does not exist yet; the source will wait for it");
            findings.push(PreflightFinding::new(FindingSeverity::Note, text));
        }
    }
    if infos.is_empty() && scope.named().next().is_none() {
        let text = format!("no collection in `{}` is captured so far", client.database);
        findings.push(PreflightFinding::new(FindingSeverity::Warning, text));
    }
    let infos = infos.iter();
    findings.extend(infos.filter_map(|info| check_collection(config, &scope, info)));
    Ok(findings)
}

fn name_of(info: &RawDocument) -> &str {
    info.get_str("name").unwrap_or_default()
}

fn check_collection(
    config: &MongodbSourceConfig,
    scope: &CollectionScope,
    info: &RawDocument,
) -> Option<PreflightFinding> {
    let (name, kind) = (name_of(info), info.get_str("type").unwrap_or("collection"));
    if kind != "collection" {
        let severity = match (scope.named().any(|named| named == name), kind) {
            (true, _) => FindingSeverity::Fault,
            (false, "view") => FindingSeverity::Note,
            (false, _) => FindingSeverity::Warning,
        };
        let text = format!("the {kind} `{name}` has no change stream, so it cannot be captured");
        return Some(PreflightFinding::new(severity, text));
    }
    let images = info.get_document("options").ok().and_then(|options| {
        let images = options.get_document("changeStreamPreAndPostImages").ok()?;
        get_number(images, "enabled")
    });
    (config.images == MongodbImages::Recorded && images != Some(1)).then(|| {
        let text = format!("pre- and post-images are not enabled for `{name}`");
        let name = serde_json::Value::from(name);
        let hint = format!(
            "db.runCommand({{collMod: {name}, changeStreamPreAndPostImages: {{enabled: true}}}})"
        );
        PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint)
    })
}

/// Reports the oplog window, if the user is allowed to read the oplog.
async fn oplog_window(client: &MongodbClient) -> Option<PreflightFinding> {
    let oplog_time = async |order: i32| {
        let command = rawdoc! {
            "find": "oplog.rs",
            "sort": {"$natural": order},
            "limit": 1,
            "singleBatch": true,
            "projection": {"ts": 1},
        };
        let response = client.run_command_in("local", command).await.ok()?;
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
        "the oplog covers the last {hours} hours. If the workflow is stopped for longer, it \
         needs a new snapshot"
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
    let limit = i64::try_from(count).unwrap_or(i64::MAX);
    let filter = config.document_filter()?.query();
    let command = rawdoc! {"find": collection, "filter": filter, "limit": limit};
    let client = config.connect().await?;
    let documents = client.fetch_all(command, "reading a sample").await?;
    let mut converter = MongodbMessageConverter::new(config);
    Ok(documents
        .iter()
        .map(|document| converter.convert_document(collection, document))
        .collect())
}
