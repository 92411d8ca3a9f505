//! Tests the MongoDB sink and source against real servers.

mod access;
mod cases;
mod collection;
mod contract;
mod exactness;
mod history;
mod identity;
mod kills;
mod rows;
mod source;

use std::sync::{
    Arc, LazyLock,
    atomic::{AtomicU32, Ordering},
};

use bson::{Bson, Document, doc};
use hermod_sdk::{
    Batch, BatchToken, Message, RecordOutcome, Sink, SinkContext, SinkFactory, SinkOwnership,
    SinkRecord, SinkWriteResult,
};
use hermod_testkit::MongodbTestServer;
use serde_json::{Value, json};
use tokio::sync::{Mutex, MutexGuard};

const DATABASE: &str = "tests";

/// Locks and returns the server reserved for tests that kill it.
async fn killable_server() -> MutexGuard<'static, MongodbTestServer> {
    static SERVER: LazyLock<Mutex<MongodbTestServer>> =
        LazyLock::new(|| Mutex::new(MongodbTestServer::start()));
    SERVER.lock().await
}

/// Returns a name that is unique across tests.
fn unique_name() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("t{}_{number}", std::process::id())
}

/// Runs a command on the server, bypassing Hermod's client.
fn run_command(server: &MongodbTestServer, command: Document) -> Document {
    server.run(DATABASE, command)
}

/// Returns all documents in a collection, sorted by ID.
fn stored_documents(server: &MongodbTestServer, collection: &str) -> Vec<Document> {
    let command = doc! {"find": collection, "sort": {"_id": 1}, "batchSize": 100_000};
    let mut response = run_command(server, command);
    let cursor = response.get_document_mut("cursor").unwrap();
    let documents = cursor.get_array_mut("firstBatch").unwrap();
    let documents = std::mem::take(documents).into_iter();
    let into_document = |value| match value {
        Bson::Document(into_document) => into_document,
        other => panic!("{other}"),
    };
    documents.map(into_document).collect()
}

fn factory(address: &str, collection: &str, overrides: &Value) -> Arc<dyn SinkFactory> {
    let mut config = json!({"host": address, "database": DATABASE, "collection": collection});
    for (name, value) in overrides.as_object().expect("an object") {
        config[name] = value.clone();
    }
    let entry = hermod_connectors::sink("mongodb").expect("the connector is registered");
    let factory = entry.configure(&config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

fn context(workflow: &str, epoch: u64) -> SinkContext {
    SinkContext {
        workflow: workflow.to_owned().into(),
        sink: "out".into(),
        stream: "buf/test/1".into(),
        epoch,
        tenure: SinkOwnership::Owner,
    }
}

async fn open(factory: &dyn SinkFactory) -> Box<dyn Sink> {
    let sink = factory.open(context("test", 1)).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Builds a batch whose sequence numbers start at `first`.
fn batch_from(first: u64, messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(first..);
    let records: Vec<_> = records
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    Batch {
        token: BatchToken {
            stream: "buf/test/1".into(),
            epoch: 1,
            first,
            last: first + records.len() as u64 - 1,
            position: None,
        },
        records,
    }
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    batch_from(1, messages)
}

async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

/// Returns the reason a message was rejected.
fn rejection_reason(outcome: &RecordOutcome) -> &str {
    match outcome {
        RecordOutcome::Rejected { reason } => reason,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn i12_invalid_event_is_identified_by_its_document_id() {
    let messages = [r#"{"_id": 1, "$bad": 1}"#, r#"{"_id": 1}"#, r#"{"_id": 2}"#]
        .map(|payload| Message::new(payload, payload));
    for overrides in [json!({}), json!({"id": "{payload._id}"})] {
        // This needs no connection.
        let mut sink = open(&*factory("127.0.0.1:1", "orders", &overrides)).await;
        let rows = sink.identify_rows(&messages.each_ref()).await.unwrap();
        assert_eq!(rows[0].unwrap(), rows[1].unwrap());
        assert_ne!(rows[0].unwrap(), rows[2].unwrap());
    }
}
