//! Records the origins of each index in its mapping's `_meta`, and truncates indexes.

use async_trait::async_trait;
use hermod_sdk::{ConnectorError, ErrorKind};
use serde_json::{Map, Value, json};

use super::{
    client::{ElasticsearchClient, ElasticsearchResponse},
    field_mappings::IndexDescription,
};
use crate::truncates::{RecordedOrigins, TruncatableStore};

const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// Finds the next documents to delete.
const PAGE_QUERY: &str = r#"{"size":1000,"_source":false,"sort":["_doc"]}"#;

fn encode(index: &str) -> String {
    url::form_urlencoded::byte_serialize(index.as_bytes()).collect()
}

/// Returns the body of a response, or `None` if the cluster has refused the request.
fn accepted(
    response: ElasticsearchResponse,
    action: &str,
) -> Result<Option<Value>, ConnectorError> {
    if response.status.is_client_error() && response.status.as_u16() != 429 {
        return Ok(None);
    }
    Ok(serde_json::from_slice(&response.into_body(action)?).ok())
}

#[async_trait]
impl TruncatableStore for ElasticsearchClient {
    const ORIGINS_LOCATION: &'static str = "`_meta.hermod_origins` in the index's mapping";

    async fn record_origin(
        &self,
        index: &str,
        origin: &str,
    ) -> Result<RecordedOrigins, ConnectorError> {
        let path = format!("{}/_mapping", encode(index));
        // Another sink may replace `_meta` at the same time, so it is read again after each write.
        for _ in 0..3 {
            let filtered = format!("{path}?filter_path=*.mappings._meta");
            let response = self.get(&filtered, RESPONSE_BYTES_MAX).await?;
            if response.status.as_u16() == 404 {
                return Ok(RecordedOrigins::NoTarget);
            }
            let Some(Value::Object(indexes)) = accepted(response, "reading the mapping")? else {
                break;
            };
            // An alias may stand for several indexes.
            if indexes.len() > 1 {
                break;
            }
            let meta = indexes.values().next();
            let meta =
                meta.and_then(|index| IndexDescription::from(index).mappings().meta().cloned());
            let mut meta: Map<String, Value> = meta.unwrap_or_default();
            let recorded = meta.get("hermod_origins").cloned().unwrap_or_default();
            let mut origins: Vec<String> = serde_json::from_value(recorded).unwrap_or_default();
            if origins.iter().any(|recorded| recorded == origin) {
                return Ok(RecordedOrigins::All(origins));
            }
            origins.push(origin.to_owned());
            meta.insert("hermod_origins".to_owned(), origins.into());
            let body = json!({"_meta": meta}).to_string();
            let response = self.put_json(&path, body.into(), RESPONSE_BYTES_MAX);
            if accepted(response.await?, "updating the mapping")?.is_none() {
                break;
            }
        }
        Ok(RecordedOrigins::Refused)
    }

    /// `_delete_by_query` would be shorter, but it belongs to a module that not every cluster has.
    async fn truncate(&self, index: &str) -> Result<(), ConnectorError> {
        let (action, index) = (format!("truncating `{index}`"), encode(index));
        let parse = |response: ElasticsearchResponse| {
            let status = response.status;
            accepted(response, &action)?.ok_or_else(|| {
                let message = format!("the cluster answered with {status}");
                ConnectorError::new(ErrorKind::Rejected, message)
            })
        };
        let incomplete = || {
            let message = format!("{action}: some documents were not deleted");
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        let refresh = format!("{index}/_refresh");
        let search = format!("{index}/_search?allow_partial_search_results=false");
        loop {
            // A search finds only what the last refresh has seen.
            let response = self.post_json(&refresh, "".into(), RESPONSE_BYTES_MAX);
            parse(response.await?)?;
            let response = self.post_json(&search, PAGE_QUERY.into(), RESPONSE_BYTES_MAX);
            let page = parse(response.await?)?;
            let hits = page["hits"]["hits"].as_array().ok_or_else(incomplete)?;
            if hits.is_empty() {
                return Ok(());
            }
            let body: String = hits.iter().map(delete_line).collect();
            let response = self.post_ndjson("_bulk", body.into(), RESPONSE_BYTES_MAX);
            if parse(response.await?)?["errors"] != false {
                return Err(incomplete());
            }
        }
    }
}

/// Returns the line of a bulk request that deletes a search hit.
fn delete_line(hit: &Value) -> String {
    let mut target = json!({"_index": hit["_index"], "_id": hit["_id"]});
    if let Some(routing) = hit.get("_routing") {
        target["routing"] = routing.clone();
    }
    format!("{}\n", json!({"delete": target}))
}
