//! The sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    Message, OutputFormat, SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use hermod_testkit::{OpenSearchTestServer, is_long_run};
use serde_json::{Value, json};
use tokio::sync::MutexGuard;

use super::{create_index, factory, killable_server, stored_documents, unique_name};

/// Drives the sink against an index that stores documents without parsing them.
struct ElasticsearchSinkDriver {
    server: MutexGuard<'static, OpenSearchTestServer>,
    name: String,
    operation: &'static str,
}

#[async_trait]
impl SinkDriver for ElasticsearchSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.name = unique_name();
        create_index(&self.server, &self.name, &json!({"enabled": false}));
        let config = json!({"operation": self.operation});
        factory(&self.server.url(), &self.name, config)
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let documents = stored_documents(&self.server, &self.name).into_iter();
        documents
            .map(|(id, text)| TargetEffect {
                id: id.into(),
                payload: text.into(),
            })
            .collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        let message = Message::new("x", payload.to_vec());
        let line = OutputFormat::Payload.line(&message).ok()?;
        let is_object = serde_json::from_slice::<Value>(&line).is_ok_and(|value| value.is_object());
        let text = std::str::from_utf8(&line).ok().filter(|_| is_object)?;
        Some(match self.operation {
            "create" => text
                .replacen('{', r#"{"@timestamp":"1970-01-01T00:00:00Z","#, 1)
                .into(),
            _ => text.into(),
        })
    }

    fn keeps_order(&self) -> bool {
        false
    }

    async fn restart(&mut self) -> bool {
        // A restart takes seconds, so a regular run tries it with only one operation.
        if self.operation == "create" && !is_long_run() {
            return false;
        }
        self.server.restart();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_elasticsearch() {
    let mut driver = ElasticsearchSinkDriver {
        server: killable_server().await,
        name: String::new(),
        operation: "index",
    };
    check_sink(&mut driver).await;
    driver.operation = "create";
    check_sink(&mut driver).await;
}
