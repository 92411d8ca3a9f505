//! Runs the contract suites.

use std::sync::Arc;

use async_trait::async_trait;
use bson::Bson;
use bytes::Bytes;
use hermod_sdk::{
    Message, SinkFactory, SourceFactory,
    testkit::{SinkDriver, SourceDriver, TargetEffect, check_sink, check_source},
};
use hermod_testkit::MongodbTestServer;
use serde_json::json;
use tokio::sync::MutexGuard;

use super::{collection::Shop, factory, killable_server, stored_documents, unique_name};

/// A collection that stores payloads as strings.
struct MongodbSinkDriver {
    server: MutexGuard<'static, MongodbTestServer>,
    name: String,
    operation: &'static str,
}

#[async_trait]
impl SinkDriver for MongodbSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.name = unique_name();
        let overrides = json!({"operation": self.operation, "document": "text"});
        factory(&self.server.address(), &self.name, &overrides)
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let documents = stored_documents(&self.server, &self.name).into_iter();
        documents
            .map(|document| {
                // In insert mode, the ID is prefixed with the message's log position.
                let id = document.get_str("_id").unwrap();
                let id = id.rsplit('/').next().unwrap().to_owned();
                let payload = match document.get("data").unwrap() {
                    Bson::String(text) => text.clone().into_bytes(),
                    Bson::Binary(binary) => binary.bytes.clone(),
                    other => panic!("{other}"),
                };
                TargetEffect {
                    id: id.into(),
                    payload,
                }
            })
            .collect()
    }

    fn keeps_order(&self) -> bool {
        false
    }

    async fn restart(&mut self) -> bool {
        self.server.restart();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_mongodb() {
    let mut driver = MongodbSinkDriver {
        server: killable_server().await,
        name: String::new(),
        operation: "upsert",
    };
    check_sink(&mut driver).await;
    driver.operation = "insert";
    check_sink(&mut driver).await;
}

/// A collection with the given number of documents.
struct MongodbSourceDriver(MutexGuard<'static, MongodbTestServer>, Shop, i64);

#[async_trait]
impl SourceDriver for MongodbSourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        (self.1, self.2) = (Shop::new(), 0);
        self.1.factory(&self.0.address(), &json!({}))
    }

    async fn produce(&mut self, count: usize) {
        let ids = self.2..self.2 + count as i64;
        self.2 = ids.end;
        self.1.put(&self.0, "orders", ids, 1);
    }

    async fn restart(&mut self) -> bool {
        self.0.restart();
        true
    }

    /// A document first read by the snapshot may arrive as a change event the next time.
    fn identity(&self, message: &Message) -> (String, Bytes) {
        let key = message.key.clone().unwrap_or_default();
        (format!("{key:?}"), message.payload.bytes())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn source_mongodb() {
    check_source(&mut MongodbSourceDriver(
        killable_server().await,
        Shop::new(),
        0,
    ))
    .await;
}
