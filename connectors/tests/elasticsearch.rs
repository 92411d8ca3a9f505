//! Tests of the Elasticsearch and OpenSearch sink against a real OpenSearch server.

mod access;
mod cases;
mod contract;
mod kills;
mod rows;
mod streams;

use std::sync::{
    Arc, LazyLock,
    atomic::{AtomicU32, Ordering},
};

use hermod_sdk::{
    Batch, BatchToken, Message, RecordOutcome, Sink, SinkContext, SinkFactory, SinkOwnership,
    SinkRecord, SinkWriteResult,
};
use hermod_testkit::OpenSearchTestServer;
use serde::Deserialize;
use serde_json::{Value, json, value::RawValue};
use tokio::sync::{Mutex, MutexGuard};

/// Returns exclusive access to a server that the test may kill. It rejects requests larger than 1
/// MB.
async fn killable_server() -> MutexGuard<'static, OpenSearchTestServer> {
    static SERVER: LazyLock<Mutex<OpenSearchTestServer>> = LazyLock::new(|| {
        let settings = [("http.max_content_length", "1mb")];
        Mutex::new(OpenSearchTestServer::start_with(&settings))
    });
    SERVER.lock().await
}

/// Returns a name that is unique to the calling test.
fn unique_name() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("t{}-{number}", std::process::id())
}

/// Creates an index with the given mappings.
fn create_index(server: &OpenSearchTestServer, index: &str, mappings: &Value) {
    let body = json!({"settings": {"number_of_replicas": 0}, "mappings": mappings});
    server.ask("PUT", &format!("/{index}"), &body.to_string());
}

#[derive(Deserialize)]
struct SearchResponse<'a> {
    #[serde(borrow)]
    hits: SearchHits<'a>,
}

#[derive(Deserialize)]
struct SearchHits<'a> {
    #[serde(borrow)]
    hits: Vec<SearchHit<'a>>,
}

#[derive(Deserialize)]
struct SearchHit<'a> {
    #[serde(rename = "_id")]
    id: String,
    #[serde(borrow, rename = "_source")]
    source: &'a RawValue,
}

/// Returns the ID and source of every document in an index, sorted by ID.
fn stored_documents(server: &OpenSearchTestServer, index: &str) -> Vec<(String, String)> {
    server.ask("POST", &format!("/{index}/_refresh"), "");
    let response = server.ask("GET", &format!("/{index}/_search?size=10000"), "");
    let response: SearchResponse<'_> = serde_json::from_str(&response).unwrap();
    let hits = response.hits.hits.into_iter();
    let mut documents: Vec<_> = hits
        .map(|hit| (hit.id, hit.source.get().to_owned()))
        .collect();
    documents.sort();
    documents
}

fn factory(url: &str, index: &str, mut config: Value) -> Arc<dyn SinkFactory> {
    config["url"] = url.into();
    config["index"] = index.into();
    let entry = hermod_connectors::sink("elasticsearch").expect("the connector is registered");
    let factory = entry.configure(&config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

fn context(workflow: &str, epoch: u64) -> SinkContext {
    SinkContext {
        workflow: workflow.to_owned().into(),
        sink: "out".into(),
        stream: "test/1".into(),
        epoch,
        tenure: SinkOwnership::Owner,
    }
}

async fn open(factory: &dyn SinkFactory) -> Box<dyn Sink> {
    let sink = factory.open(context("test", 1)).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Builds a batch in `epoch` whose messages are numbered from `first`.
fn numbered_batch(epoch: u64, first: u64, messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(first..);
    let records: Vec<_> = records
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    Batch {
        token: BatchToken {
            stream: "test/1".into(),
            epoch,
            first,
            last: first + records.len() as u64 - 1,
            position: None,
        },
        records,
    }
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    numbered_batch(1, 1, messages)
}

async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

/// Returns the reason of a `Rejected` outcome.
fn rejection_reason(outcome: &RecordOutcome) -> &str {
    match outcome {
        RecordOutcome::Rejected { reason } => reason,
        other => panic!("{other:?}"),
    }
}

/// Returns the reason of a `Retry` outcome.
fn retry_reason(outcome: &RecordOutcome) -> &str {
    match outcome {
        RecordOutcome::Retry { reason, .. } => reason,
        other => panic!("{other:?}"),
    }
}
