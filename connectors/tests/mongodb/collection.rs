//! A source collection, and a mirror of what the source emits for it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bson::{Document, doc};
use hermod_sdk::{
    ConnectorError, Message, Operation, Position, ReadLimit, ReadOutcome, Source, SourceContext,
    SourceFactory, SourceOpener,
};
use hermod_testkit::MongodbTestServer;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::unique_name;

pub(super) const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Maximum time to wait for any operation.
pub(super) const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

/// A database of one test, whose main collection is `orders`.
#[derive(Clone)]
pub(super) struct Shop(pub(super) String);

impl Shop {
    pub(super) fn new() -> Self {
        Self(unique_name())
    }

    pub(super) fn factory(&self, address: &str, overrides: &Value) -> Arc<dyn SourceFactory> {
        let mut config = json!({"host": address, "database": self.0, "collection": "orders"});
        for (name, value) in overrides.as_object().expect("an object") {
            config[name] = value.clone();
        }
        let fields = config.as_object_mut().unwrap();
        fields.retain(|_, value| !value.is_null());
        let entry = hermod_connectors::source("mongodb").expect("the connector is registered");
        match entry.configure(&config) {
            Ok(SourceOpener::Pull(factory)) => factory,
            Ok(SourceOpener::Push { .. }) => panic!("not a pull source"),
            Err(problems) => panic!("{problems}"),
        }
    }

    /// Runs a write command, and waits until change streams can see it.
    pub(super) fn write(&self, server: &MongodbTestServer, mut command: Document) {
        command.insert("writeConcern", doc! {"w": "majority"});
        server.run(&self.0, command);
    }

    /// Sets `n` in the documents with these IDs, creating them if necessary.
    pub(super) fn put(
        &self,
        server: &MongodbTestServer,
        collection: &str,
        ids: impl IntoIterator<Item = i64>,
        n: i64,
    ) {
        let update = |id| doc! {"q": {"_id": id}, "u": {"$set": {"n": n}}, "upsert": true};
        let updates: Vec<_> = ids.into_iter().map(update).collect();
        self.write(server, doc! {"update": collection, "updates": updates});
    }

    pub(super) fn remove(&self, server: &MongodbTestServer, id: i64) {
        let delete = doc! {"q": {"_id": id}, "limit": 1};
        self.write(server, doc! {"delete": "orders", "deletes": [delete]});
    }

    /// Returns `n` by ID for the documents of a collection that match a query.
    pub(super) fn rows(&self, server: &MongodbTestServer, name: &str, query: Document) -> Rows {
        let command = doc! {"find": name, "filter": query, "batchSize": 100_000};
        let response = server.run(&self.0, command);
        let batch = response
            .get_document("cursor")
            .unwrap()
            .get_array("firstBatch");
        let documents = batch
            .unwrap()
            .iter()
            .map(|found| found.as_document().unwrap());
        documents
            .map(|found| (found.get_i64("_id").unwrap(), found.get_i64("n").unwrap()))
            .collect()
    }
}

pub(super) type Rows = BTreeMap<i64, i64>;

pub(super) fn context() -> SourceContext {
    SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 1,
    }
}

pub(super) async fn open(
    factory: &dyn SourceFactory,
    position: Option<Position>,
) -> Box<dyn Source> {
    let source = factory.open(position, context()).await;
    source.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Reads `count` messages and returns them with the last position.
pub(super) async fn read(source: &mut dyn Source, count: usize) -> (Vec<Message>, Position) {
    let mut messages = Vec::new();
    let reading = async {
        loop {
            match source.read(LIMIT).await {
                Ok(ReadOutcome::Batch(batch)) => {
                    messages.extend(batch.messages);
                    if messages.len() >= count {
                        return batch.position;
                    }
                }
                Ok(ReadOutcome::End) => panic!("source ended"),
                Err(error) => panic!("{}", error.report()),
            }
        }
    };
    let position = timeout(TIMEOUT, reading).await.expect("read timed out");
    assert_eq!(messages.len(), count, "{messages:?}");
    (messages, position)
}

/// The latest emitted state of each document and the source position, stored atomically.
#[derive(Default)]
pub(super) struct Mirror {
    pub(super) collections: BTreeMap<String, Rows>,
    pub(super) position: Option<Position>,
}

impl Mirror {
    pub(super) async fn read(
        &mut self,
        source: &mut dyn Source,
        limit: ReadLimit,
    ) -> Result<(), ConnectorError> {
        let ReadOutcome::Batch(batch) = source.read(limit).await? else {
            panic!("source ended");
        };
        for message in batch.messages {
            let rows = self
                .collections
                .entry(message.table.to_string())
                .or_default();
            if message.table_event().is_some() {
                rows.clear();
                continue;
            }
            let row: Value = serde_json::from_slice(&message.payload.bytes()).unwrap();
            let id = row["_id"].as_i64().unwrap();
            if message.operation == Operation::Delete {
                rows.remove(&id);
            } else if message.metadata.get("document_gone").is_none() {
                rows.insert(id, row["n"].as_i64().unwrap());
            }
        }
        self.position = Some(batch.position);
        Ok(())
    }

    /// Reads until the mirror of a collection has exactly these rows. Like the engine, it reopens
    /// the source after an error. With `restarts`, it also does so after every batch.
    pub(super) async fn converge(
        &mut self,
        factory: &dyn SourceFactory,
        restarts: bool,
        (name, expected): (&str, &Rows),
    ) {
        let mut last_error = String::new();
        let reading = async {
            while self.collections.get(name) != Some(expected) {
                let result = async {
                    let mut source = factory.open(self.position.clone(), context()).await?;
                    while self.collections.get(name) != Some(expected) {
                        let before = self.collections.clone();
                        self.read(&mut *source, LIMIT).await?;
                        if restarts && self.collections != before {
                            break;
                        }
                    }
                    Ok::<_, ConnectorError>(())
                };
                if let Err(error) = result.await {
                    assert!(!error.is_gap(), "{}", error.report());
                    last_error = error.report();
                }
            }
        };
        let result = timeout(TIMEOUT, reading).await;
        let actual = self.collections.get(name);
        assert!(result.is_ok(), "{actual:?} != {expected:?}; {last_error}");
    }
}
