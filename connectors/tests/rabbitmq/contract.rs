//! Runs the sink and source contract suites.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory, SourceFactory,
    testkit::{SinkDriver, SourceDriver, TargetEffect, check_sink, check_source},
};
use hermod_testkit::{RabbitMqTestBroker, is_long_run};
use lapin::message::Delivery;
use serde_json::json;
use tokio::sync::RwLockWriteGuard;

use super::{AmqpTestClient, config, numbers, sink_factory, source_factory, unique_name};

/// Creates queues or streams while holding exclusive access to the server.
struct RabbitmqDriver {
    server: RwLockWriteGuard<'static, RabbitMqTestBroker>,
    kind: &'static str,
    name: String,
    produced: u64,
    /// Whether a restart kills the server instead of stopping it gracefully.
    kills: bool,
}

impl RabbitmqDriver {
    async fn new(kind: &'static str, kills: bool) -> Self {
        Self {
            server: RabbitMqTestBroker::shared().write().await,
            kind,
            name: String::new(),
            produced: 0,
            kills,
        }
    }

    fn is_stream(&self) -> bool {
        self.kind == "stream"
    }

    /// Declares a new queue or stream, and returns the connector type and configuration for it.
    async fn declare_new(&mut self) -> (&'static str, serde_json::Value) {
        self.name = unique_name("suite");
        let client = AmqpTestClient::connect(&self.server).await;
        client.declare(&self.name, self.kind, &[]).await;
        let (kind, key) = if self.is_stream() {
            ("rabbitmq", "stream_name")
        } else {
            ("rabbitmq_queue", "queue_name")
        };
        (kind, config(self.server.port(), &json!({key: self.name})))
    }

    fn restart(&mut self) -> bool {
        if self.kills {
            // The server persists queue declarations asynchronously. Messages are synced before
            // they are confirmed.
            self.server.eval("mnesia:sync_log().");
            self.server.restart();
        } else {
            self.server.restart_softly();
        }
        true
    }
}

#[async_trait]
impl SinkDriver for RabbitmqDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        let (kind, config) = self.declare_new().await;
        sink_factory(kind, &config)
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let client = AmqpTestClient::connect(&self.server).await;
        let deliveries = if self.is_stream() {
            client.list_stream(&self.name).await
        } else {
            client.list(&self.name).await
        };
        let effect = |delivery: Delivery| {
            let id = delivery.properties.message_id().as_ref();
            TargetEffect {
                id: id
                    .expect("the message has an ID")
                    .as_str()
                    .to_owned()
                    .into(),
                payload: delivery.data,
            }
        };
        deliveries.into_iter().map(effect).collect()
    }

    async fn restart(&mut self) -> bool {
        Self::restart(self)
    }
}

#[async_trait]
impl SourceDriver for RabbitmqDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        let (kind, config) = self.declare_new().await;
        source_factory(kind, &config)
    }

    async fn produce(&mut self, count: usize) {
        let client = AmqpTestClient::connect(&self.server).await;
        let next = self.produced + count as u64;
        client.send(&self.name, numbers(self.produced..next)).await;
        self.produced = next;
    }

    async fn restart(&mut self) -> bool {
        Self::restart(self)
    }

    async fn forget(&mut self) -> bool {
        let client = AmqpTestClient::connect(&self.server).await;
        client.delete(&self.name).await;
        client.declare(&self.name, self.kind, &[]).await;
        true
    }
}

/// Confirmed messages survive a server crash.
#[tokio::test]
async fn sink_rabbitmq_queue() {
    check_sink(&mut RabbitmqDriver::new("classic", true).await).await;
}

/// Streams are not synced, so the server is stopped gracefully.
#[tokio::test]
async fn sink_rabbitmq() {
    check_sink(&mut RabbitmqDriver::new("stream", false).await).await;
}

#[tokio::test]
async fn source_rabbitmq_queue() {
    check_source(&mut RabbitmqDriver::new("quorum", false).await).await;
    if is_long_run() {
        check_source(&mut RabbitmqDriver::new("classic", false).await).await;
    }
}

#[tokio::test]
async fn source_rabbitmq() {
    check_source(&mut RabbitmqDriver::new("stream", false).await).await;
}
