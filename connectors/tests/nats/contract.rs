//! Runs the sink and source contract suites.

use std::{sync::Arc, time::Duration};

use async_nats::jetstream::stream;
use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory, SourceFactory,
    testkit::{SinkDriver, SourceDriver, TargetEffect, check_sink, check_source},
};
use hermod_testkit::NatsTestServer;
use serde_json::json;

use super::{NatsTestClient, no_overrides};

/// Creates streams on a dedicated server that the suite kills.
struct JetStreamDriver {
    server: NatsTestServer,
    client: NatsTestClient,
    name: String,
    stream_config: stream::Config,
    produced: usize,
}

impl JetStreamDriver {
    async fn new(stream_config: stream::Config) -> Self {
        let server = NatsTestServer::start();
        Self {
            client: NatsTestClient::connect(&server).await,
            server,
            name: String::new(),
            stream_config,
            produced: 0,
        }
    }

    async fn restart(&mut self) {
        self.server.restart();
        // The client reconnects automatically.
        while self.client.context.get_stream(&self.name).await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

#[async_trait]
impl SinkDriver for JetStreamDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.name = self.client.create_stream(self.stream_config.clone()).await;
        self.client
            .sink(&format!("{}.all", self.name), no_overrides())
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let stored = self.client.stored_messages(&self.name).await;
        let effect = |(_, id, payload): (String, String, Vec<u8>)| TargetEffect {
            id: id.into(),
            payload,
        };
        stored.into_iter().map(effect).collect()
    }

    async fn restart(&mut self) -> bool {
        self.restart().await;
        true
    }
}

#[async_trait]
impl SourceDriver for JetStreamDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.name = self.client.create_stream(self.stream_config.clone()).await;
        self.client.source(&self.name, no_overrides())
    }

    async fn produce(&mut self, count: usize) {
        for number in self.produced..self.produced + count {
            let subject = format!("{}.{}", self.name, number % 3);
            self.client.send(subject, format!("message {number}")).await;
        }
        self.produced += count;
    }

    async fn restart(&mut self) -> bool {
        self.restart().await;
        true
    }

    async fn forget(&mut self) -> bool {
        let stream = self.client.context.get_stream(&self.name).await.unwrap();
        stream.purge().await.unwrap();
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_nats() {
    check_sink(&mut JetStreamDriver::new(stream::Config::default()).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn source_nats() {
    check_source(&mut JetStreamDriver::new(stream::Config::default()).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_works_as_remote_buffer() {
    let mut server = NatsTestServer::start();
    let factory = super::sink(
        "nats",
        &json!({"url": server.url(), "subject": "hermod.buffer"}),
    );
    crate::remote_buffer::check(&*factory, || server.restart()).await;
}
