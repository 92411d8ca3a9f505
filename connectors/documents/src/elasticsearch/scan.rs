//! Reads all documents of an index with the Scroll API.

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, TargetScan};
use serde::Deserialize;
use serde_json::{json, value::RawValue};

use super::{client::ElasticsearchClient, config::ElasticsearchOptions};

/// Number of documents per page, and the maximum response size.
const PAGE_SIZE: usize = 500;
const RESPONSE_BYTES_MAX: usize = 256 << 20;
/// How long the cluster keeps the scroll context between requests.
const SCROLL_KEEP_ALIVE: &str = "2m";

#[derive(Deserialize)]
struct ScrollResponse<'a> {
    #[serde(rename = "_scroll_id")]
    scroll_id: String,
    #[serde(borrow)]
    hits: ScrollHits<'a>,
}

#[derive(Deserialize)]
struct ScrollHits<'a> {
    #[serde(borrow)]
    hits: Vec<ScrollHit<'a>>,
}

#[derive(Deserialize)]
struct ScrollHit<'a> {
    #[serde(borrow, rename = "_source")]
    source: Option<&'a RawValue>,
}

/// A scan over the documents that existed when it was opened.
pub(super) struct IndexScan {
    client: ElasticsearchClient,
    index: String,
    scroll_id: Option<String>,
}

impl IndexScan {
    pub(super) async fn open(options: &ElasticsearchOptions) -> Result<Self, ConnectorError> {
        let internal_error = |message| ConnectorError::new(ErrorKind::Internal, message);
        let mapper = options.mapper().map_err(internal_error)?;
        let index = mapper.index.fixed().filter(|_| !mapper.is_append_only());
        let index = index.ok_or_else(|| {
            let message =
                "cannot read the data back, because the sink does not keep the latest state of \
                 each document in a single index";
            ConnectorError::new(ErrorKind::Invalid, message)
                .with_remedy("set `index` to a fixed name and use `operation: index`")
        })?;
        let client = ElasticsearchClient::new(options)?;
        // Recent writes become searchable only after a refresh. Without permission to refresh, the
        // results may lag by about a second.
        let path = format!("{index}/_refresh");
        client
            .post_json(&path, Bytes::new(), RESPONSE_BYTES_MAX)
            .await?;
        Ok(Self {
            client,
            index: index.to_string(),
            scroll_id: None,
        })
    }
}

#[async_trait]
impl TargetScan for IndexScan {
    async fn next(&mut self) -> Result<Vec<Bytes>, ConnectorError> {
        let (path, request) = match &self.scroll_id {
            None => (
                format!("{}/_search?scroll={SCROLL_KEEP_ALIVE}", self.index),
                json!({"size": PAGE_SIZE, "sort": ["_doc"]}),
            ),
            Some(scroll_id) => (
                "_search/scroll".to_owned(),
                json!({"scroll": SCROLL_KEEP_ALIVE, "scroll_id": scroll_id}),
            ),
        };
        let request = request.to_string().into();
        let response = self
            .client
            .post_json(&path, request, RESPONSE_BYTES_MAX)
            .await?;
        if self.scroll_id.is_none() && response.status.as_u16() == 404 {
            return Ok(Vec::new());
        }
        let response = response.into_body("reading documents back")?;
        let response: ScrollResponse<'_> = serde_json::from_slice(&response).map_err(|error| {
            let message = "cannot parse the cluster's search response";
            ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
        })?;
        let sources = response.hits.hits.iter().filter_map(|hit| hit.source);
        let sources = sources.map(|source| Bytes::copy_from_slice(source.get().as_bytes()));
        let sources = sources.collect();
        self.scroll_id = Some(response.scroll_id);
        Ok(sources)
    }
}
