//! Sends changes as bulk requests, split by size.

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, RecordOutcome};
use serde::Serialize;

use super::{
    change::{DocumentMapper, IndexChange, IndexChangeAction},
    client::{ElasticsearchClient, ElasticsearchTransportError},
    config::ElasticsearchOptions,
    response::BulkResponse,
};

/// Base limit on the response size, and the additional allowance per item.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const ITEM_BYTES_MAX: usize = 8 << 10;

/// Every cluster accepts requests smaller than this.
const ALWAYS_ACCEPTED_BYTES: usize = 64 << 10;

/// If the connection is reset this many times mid-request while the cluster answers other requests,
/// the request is assumed to be too large.
const RESETS_MAX: u32 = 2;

/// The action line that precedes a document.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum BulkAction<'a> {
    Index(BulkActionMetadata<'a>),
    Create(BulkActionMetadata<'a>),
    Delete(BulkActionMetadata<'a>),
}

#[derive(Serialize)]
struct BulkActionMetadata<'a> {
    #[serde(rename = "_index")]
    index: &'a str,
    #[serde(rename = "_id")]
    id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<u64>,
    // With `external_gte`, a retry of the same change has the same version and does not conflict.
    #[serde(skip_serializing_if = "Option::is_none")]
    version_type: Option<&'static str>,
}

/// Sends bulk requests and adapts their size to the cluster's limit.
pub(super) struct BulkSender {
    path: String,
    bytes_max: usize,
    /// Number of connection resets in the middle of a request.
    resets: u32,
}

/// Result of one bulk request.
enum BulkRequestOutcome {
    Completed(BulkResponse),
    /// The request exceeds the cluster's size limit.
    TooLarge,
}

impl BulkSender {
    pub(super) fn new(options: &ElasticsearchOptions) -> Self {
        let mut query = url::form_urlencoded::Serializer::new(String::new());
        // Only each item's status and error are needed from the response.
        query.append_pair("filter_path", "items.*.status,items.*.error");
        if options.require_alias {
            query.append_pair("require_alias", "true");
        }
        if let Some(pipeline) = &options.pipeline {
            query.append_pair("pipeline", pipeline);
        }
        Self {
            path: format!("_bulk?{}", query.finish()),
            bytes_max: options.request_bytes_max,
            resets: 0,
        }
    }

    /// Sends the changes and returns the outcome of each.
    pub(super) async fn send(
        &mut self,
        client: &ElasticsearchClient,
        mapper: &DocumentMapper,
        changes: &[IndexChange<'_>],
    ) -> Result<Vec<RecordOutcome>, ConnectorError> {
        let mut outcomes = Vec::with_capacity(changes.len());
        while outcomes.len() < changes.len() {
            let rest = &changes[outcomes.len()..];
            let (count, body) = encode_request(mapper, rest, self.bytes_max);
            let length = body.len();
            match self.send_request(client, body, count).await {
                Ok(BulkRequestOutcome::Completed(bulk_response)) => {
                    outcomes.extend(bulk_response.outcomes(mapper, &rest[..count]));
                }
                Ok(BulkRequestOutcome::TooLarge) if count > 1 => {
                    self.bytes_max = length / 2;
                    tracing::warn!(
                        bytes = length,
                        "the bulk request exceeds the cluster's size limit; sending smaller requests"
                    );
                }
                Ok(BulkRequestOutcome::TooLarge) => outcomes.push(RecordOutcome::Rejected {
                    reason: format!(
                        "the document is {length} bytes, which exceeds the cluster's request \
                         size limit. To fix it: raise `http.max_content_length`"
                    ),
                }),
                Err(error) if outcomes.is_empty() => return Err(error),
                Err(error) => outcomes.resize_with(changes.len(), || RecordOutcome::Retry {
                    reason: error.report(),
                    after: error.retry_after(),
                }),
            }
        }
        Ok(outcomes)
    }

    async fn send_request(
        &mut self,
        client: &ElasticsearchClient,
        body: Bytes,
        count: usize,
    ) -> Result<BulkRequestOutcome, ConnectorError> {
        let length = body.len();
        let bytes_max = RESPONSE_BYTES_MAX + count * ITEM_BYTES_MAX;
        let response = match client.post_ndjson(&self.path, body, bytes_max).await {
            Ok(response) => response,
            Err(failure) if failure.is_connection_reset && length > ALWAYS_ACCEPTED_BYTES => {
                self.resets += 1;
                // Some servers close the connection instead of returning 413.
                if self.resets >= RESETS_MAX && ping(client).await.is_ok() {
                    self.resets = 0;
                    return Ok(BulkRequestOutcome::TooLarge);
                }
                return Err(failure.into());
            }
            Err(failure) => return Err(failure.into()),
        };
        self.resets = 0;
        if response.status.as_u16() == 413 {
            return Ok(BulkRequestOutcome::TooLarge);
        }
        let body = response.into_body("writing documents")?;
        let bulk_response = BulkResponse::parse(&body, count).map(BulkRequestOutcome::Completed);
        bulk_response.ok_or_else(|| {
            let message =
                format!("the response is not a valid bulk response for {count} documents");
            let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
            error.with_remedy("check that `url` points to Elasticsearch or OpenSearch")
        })
    }
}

/// Sends an empty bulk request, which has no effect and requires only authentication.
pub(super) async fn ping(client: &ElasticsearchClient) -> Result<(), ConnectorError> {
    let empty_body = Bytes::from_static(b"\n");
    let response = client
        .post_ndjson("_bulk", empty_body, RESPONSE_BYTES_MAX)
        .await;
    let response = response.map_err(ElasticsearchTransportError::with_tls_hint)?;
    // The cluster rejects an empty bulk request with 400, which shows that it is reachable.
    if response.status.as_u16() == 400 {
        return Ok(());
    }
    response.into_body("checking connectivity").map(drop)
}

/// Encodes as many changes as fit in one request, and at least one.
fn encode_request(
    mapper: &DocumentMapper,
    changes: &[IndexChange<'_>],
    bytes_max: usize,
) -> (usize, Bytes) {
    let size = |change: &IndexChange<'_>| match &change.action {
        IndexChangeAction::Put(document) => document.len() + 160,
        IndexChangeAction::Delete => 160,
    };
    let expected: usize = changes.iter().map(size).sum();
    let mut body = Vec::with_capacity(expected.min(bytes_max + (64 << 10)));
    for (count, change) in changes.iter().enumerate() {
        let start = body.len();
        encode_change(mapper, change, &mut body);
        if count > 0 && body.len() > bytes_max {
            body.truncate(start);
            return (count, body.into());
        }
    }
    (changes.len(), body.into())
}

fn encode_change(mapper: &DocumentMapper, change: &IndexChange<'_>, body: &mut Vec<u8>) {
    let metadata = BulkActionMetadata {
        index: &change.index,
        id: &change.id,
        version: change.version,
        version_type: change.version.map(|_| "external_gte"),
    };
    let (action, document) = match &change.action {
        IndexChangeAction::Delete => (BulkAction::Delete(metadata), None),
        IndexChangeAction::Put(document) if mapper.is_append_only() => {
            (BulkAction::Create(metadata), Some(document))
        }
        IndexChangeAction::Put(document) => (BulkAction::Index(metadata), Some(document)),
    };
    // Serializing strings and numbers to memory cannot fail.
    serde_json::to_writer(&mut *body, &action).ok();
    body.push(b'\n');
    if let Some(document) = document {
        body.extend_from_slice(document);
        body.push(b'\n');
    }
}
