//! Runs the sink contract suite.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    SinkFactory,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use hermod_testkit::{KafkaTestBroker, is_long_run};
use serde_json::json;
use tokio::sync::MutexGuard;

use super::{config, factory, killable_server};

/// Creates topics on the killable broker, which the suite restarts.
struct KafkaSinkDriver {
    server: MutexGuard<'static, KafkaTestBroker>,
    exactly_once: bool,
    resets: usize,
}

impl KafkaSinkDriver {
    fn name(&self) -> String {
        format!("sink-{}-{}", self.exactly_once, self.resets)
    }
}

#[async_trait]
impl SinkDriver for KafkaSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.resets += 1;
        self.server.create(&self.name(), 1, &[]);
        let overrides = json!({"exactly_once": self.exactly_once});
        factory(&config(&self.server, &self.name(), overrides))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let records = self.server.read(&self.name()).into_iter();
        records
            .map(|record| TargetEffect {
                id: "".into(),
                payload: record.value.expect("no message is a tombstone"),
            })
            .collect()
    }

    async fn restart(&mut self) -> bool {
        // A restart takes seconds, so a regular run tries it in only one mode.
        if !self.exactly_once && !is_long_run() {
            return false;
        }
        self.server.restart();
        true
    }
}

#[tokio::test]
async fn sink_kafka() {
    let mut driver = KafkaSinkDriver {
        server: killable_server().await,
        exactly_once: true,
        resets: 0,
    };
    check_sink(&mut driver).await;
    driver.exactly_once = false;
    check_sink(&mut driver).await;
}

#[tokio::test]
#[ignore = "long: the test of NATS covers the remote buffer"]
async fn topic_works_as_remote_buffer() {
    let mut server = killable_server().await;
    let factory = factory(&config(&server, "buffers", json!({})));
    crate::remote_buffer::check(&*factory, || server.restart()).await;
}
