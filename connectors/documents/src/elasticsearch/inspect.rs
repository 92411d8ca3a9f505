//! Preflight checks for the target index, and discovery of available indexes.
//!
//! Writing does not require permission to read index metadata, so a user without it gets only an
//! informational note.

use std::collections::{BTreeMap, HashMap};

use hermod_sdk::{ConnectorError, Dataset, ErrorKind, FindingSeverity, PreflightFinding};
use serde::Deserialize;
use serde_json::Value;

use super::{
    client::ElasticsearchClient,
    config::{ElasticsearchOperation, ElasticsearchOptions},
    request::ping,
};

/// Maximum response size (I9).
const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// Index metadata as returned by the cluster.
#[derive(Deserialize)]
struct IndexMetadata {
    #[serde(default)]
    settings: BTreeMap<String, Value>,
    data_stream: Option<String>,
}

/// Checks the target index and returns the findings.
pub(super) async fn check_target(
    options: &ElasticsearchOptions,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let client = ElasticsearchClient::new(options)?;
    ping(&client).await?;
    let mapper = options.mapper();
    let mapper = mapper.map_err(|message| ConnectorError::new(ErrorKind::Internal, message))?;
    let Some(index) = mapper.index.fixed() else {
        // The index names depend on the messages, so there is nothing to check.
        return Ok(Vec::new());
    };
    let path = format!("{index}?flat_settings=true&filter_path=*.settings,*.data_stream,error");
    let response = client.get(&path, RESPONSE_BYTES_MAX).await?;
    match response.status.as_u16() {
        403 => {
            let text = format!(
                "this user cannot read the metadata of `{index}`; that permission is not needed for writing"
            );
            return Ok(vec![PreflightFinding::new(FindingSeverity::Note, text)]);
        }
        404 => return Ok(vec![missing_index_finding(options, index)]),
        _ => {}
    }
    let body = response.into_body("reading index metadata")?;
    let indexes: BTreeMap<String, IndexMetadata> =
        serde_json::from_slice(&body).unwrap_or_default();
    Ok(check_indexes(options, index, &indexes))
}

fn missing_index_finding(options: &ElasticsearchOptions, index: &str) -> PreflightFinding {
    if options.require_alias {
        let text = format!("alias `{index}` does not exist, but `require_alias` is set");
        let hint = format!("PUT INDEX/_alias/{index}");
        return PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint);
    }
    let text = format!(
        "`{index}` does not exist yet; the first message creates it if the cluster allows \
         automatic index creation"
    );
    PreflightFinding::new(FindingSeverity::Note, text)
}

fn check_indexes(
    options: &ElasticsearchOptions,
    name: &str,
    indexes: &BTreeMap<String, IndexMetadata>,
) -> Vec<PreflightFinding> {
    let mut findings = Vec::new();
    let is_stream = indexes.values().any(|info| info.data_stream.is_some());
    if is_stream && options.operation == ElasticsearchOperation::Index {
        let text = format!("`{name}` is a data stream, which is append-only");
        findings.push(
            PreflightFinding::new(FindingSeverity::Fault, text).with_remedy("operation: create"),
        );
    }
    if options.require_alias && indexes.contains_key(name) {
        let text = format!("`{name}` is an index, not an alias, but `require_alias` is set");
        findings.push(
            PreflightFinding::new(FindingSeverity::Fault, text).with_remedy("require_alias: false"),
        );
    }
    for (index, info) in indexes {
        let has_setting = |setting: &str, value: &str| {
            let indexes = info.settings.get(setting);
            indexes.and_then(Value::as_str) == Some(value)
        };
        if has_setting("index.translog.durability", "async") {
            let text = format!(
                "`{index}` acknowledges writes before syncing them, so a crash can lose the \
                 last few seconds of data"
            );
            let hint =
                format!("PUT {index}/_settings {{\"index.translog.durability\": \"request\"}}");
            findings.push(PreflightFinding::new(FindingSeverity::Warning, text).with_remedy(hint));
        }
        if has_setting("index.blocks.read_only_allow_delete", "true") {
            let text = format!("`{index}` is read-only because the cluster's disk is full");
            findings.push(
                PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(
                    "free up disk space; the cluster then removes the block automatically",
                ),
            );
        } else if has_setting("index.blocks.write", "true")
            || has_setting("index.blocks.read_only", "true")
        {
            let text = format!("`{index}` has a write block");
            let hint = format!(
                "PUT {index}/_settings {{\"index.blocks.write\": null, \"index.blocks.read_only\": null}}"
            );
            findings.push(PreflightFinding::new(FindingSeverity::Fault, text).with_remedy(hint));
        }
    }
    findings
}

#[derive(Deserialize)]
struct ResolveIndexResponse {
    #[serde(default)]
    indices: Vec<ResolvedIndexName>,
    #[serde(default)]
    aliases: Vec<ResolvedIndexName>,
    #[serde(default)]
    data_streams: Vec<ResolvedIndexName>,
}

#[derive(Deserialize)]
struct ResolvedIndexName {
    name: String,
}

#[derive(Deserialize)]
struct CatIndicesRow {
    index: String,
    #[serde(rename = "docs.count")]
    documents: Option<String>,
    #[serde(rename = "store.size")]
    bytes: Option<String>,
}

/// Lists indexes, aliases and data streams.
pub(super) async fn list_targets(
    client: &ElasticsearchClient,
) -> Result<Vec<Dataset>, ConnectorError> {
    let response = client.get("_resolve/index/*", RESPONSE_BYTES_MAX).await?;
    let body = response.into_body("listing indexes")?;
    let resolved: ResolveIndexResponse = serde_json::from_slice(&body).map_err(|error| {
        let message = "cannot parse the list of indexes in the cluster's response";
        ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
    })?;
    let stats = index_stats(client).await;
    let kinds = [
        ("index", resolved.indices),
        ("alias", resolved.aliases),
        ("data stream", resolved.data_streams),
    ];
    let datasets = kinds.into_iter().flat_map(|(kind, names)| {
        let stats = &stats;
        names.into_iter().map(move |ResolvedIndexName { name }| {
            let entry = stats.get(&name);
            let mut dataset = Dataset::new(kind, "", name);
            dataset.rows = entry.and_then(|(rows, _)| *rows);
            dataset.bytes = entry.and_then(|(_, bytes)| *bytes);
            dataset
        })
    });
    Ok(datasets.collect())
}

/// Returns the document count and size of each index, if the user is allowed to read them.
async fn index_stats(client: &ElasticsearchClient) -> HashMap<String, (Option<u64>, Option<u64>)> {
    let path = "_cat/indices?format=json&bytes=b&h=index,docs.count,store.size";
    let response = client.get(path, RESPONSE_BYTES_MAX).await;
    let body = response
        .ok()
        .and_then(|response| response.into_body("counting documents").ok());
    let rows: Vec<CatIndicesRow> = body
        .and_then(|body| serde_json::from_slice(&body).ok())
        .unwrap_or_default();
    let parse_number = |text: Option<String>| text?.parse().ok();
    rows.into_iter()
        .map(|row| {
            (
                row.index,
                (parse_number(row.documents), parse_number(row.bytes)),
            )
        })
        .collect()
}
