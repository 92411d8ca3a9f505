//! Runs the sink and source contract suites.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    Message, SinkFactory, SourceFactory,
    testkit::{SinkDriver, SourceDriver, TargetEffect, check_sink, check_source},
};
use hermod_testkit::MosquittoTestBroker;
use serde_json::{Value, json};

use super::{broker_config, sink, source, unique_name};

/// A topic on a dedicated broker that the suite kills, with a second client's session subscribed
/// from the start.
struct MqttDriver {
    server: MosquittoTestBroker,
    overrides: Value,
    name: String,
    produced: usize,
    effects: Vec<TargetEffect>,
}

impl MqttDriver {
    fn new(overrides: Value) -> Self {
        Self::with_server(MosquittoTestBroker::start_persistent(""), overrides)
    }

    fn with_server(server: MosquittoTestBroker, overrides: Value) -> Self {
        Self {
            server,
            overrides,
            name: String::new(),
            produced: 0,
            effects: Vec::new(),
        }
    }

    /// Switches to a new topic and subscribes a persistent session to it.
    fn new_topic(&mut self) {
        self.name = unique_name("topic");
        self.effects.clear();
        self.server
            .subscribe(&["-i", &self.name, "-c", "-q", "2", "-t", &self.name, "-E"]);
    }

    fn config(&self, overrides: &Value) -> Value {
        let mut config = broker_config(&self.server, &self.overrides);
        let fields = config.as_object_mut().expect("the config is an object");
        fields.extend(
            overrides
                .as_object()
                .expect("the config is an object")
                .clone(),
        );
        config
    }

    /// Makes the broker persist its state, then kills and restarts it.
    fn crash(&mut self) {
        self.server.save();
        self.server.kill();
        self.server.launch();
    }
}

#[async_trait]
impl SinkDriver for MqttDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.new_topic();
        sink(&self.config(&json!({"topic": self.name})))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let end = unique_name("that is all");
        self.server.publish(&["-q", "2", "-t", &self.name], &end);
        let arguments = [
            "-i", &self.name, "-c", "-q", "2", "-t", &self.name, "-F", "%x",
        ];
        let payloads = self.server.listen(&arguments, &hex(end.as_bytes()));
        let effect = |payload: String| TargetEffect {
            id: "".into(),
            payload: unhex(&payload),
        };
        self.effects.extend(payloads.into_iter().map(effect));
        self.effects.clone()
    }

    async fn restart(&mut self) -> bool {
        self.crash();
        true
    }
}

fn hex(bytes: &[u8]) -> String {
    use std::fmt::Write as _;

    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

fn unhex(text: &str) -> Vec<u8> {
    let pairs = (0..text.len()).step_by(2);
    let byte =
        |offset: usize| u8::from_str_radix(&text[offset..offset + 2], 16).expect("two digits");
    pairs.map(byte).collect()
}

#[async_trait]
impl SourceDriver for MqttDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.new_topic();
        source(&self.config(&json!({"topics": [self.name], "client_id": self.name})))
    }

    async fn produce(&mut self, count: usize) {
        let numbers = self.produced..self.produced + count;
        let lines: Vec<_> = numbers.map(|number| format!("message {number}")).collect();
        self.server
            .publish(&["-q", "2", "-t", &self.name], &lines.join("\n"));
        self.produced += count;
    }

    async fn restart(&mut self) -> bool {
        self.crash();
        true
    }

    /// MQTT has no ID that is stable across redeliveries.
    fn identity(&self, message: &Message) -> (String, Bytes) {
        (message.table.to_string(), message.payload.bytes())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_mqtt() {
    check_sink(&mut MqttDriver::new(json!({}))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_mqtt_5_exactly_once() {
    check_sink(&mut MqttDriver::new(json!({"version": "v5", "qos": 2}))).await;
}

/// The suite reads 40 messages before it acknowledges, and with MQTT 3.1.1 only the broker can allow that.
#[tokio::test(flavor = "multi_thread")]
async fn source_mqtt() {
    let server = MosquittoTestBroker::start_persistent("max_inflight_messages 40");
    check_source(&mut MqttDriver::with_server(server, json!({}))).await;
}

/// The suite reads more than the default `max_in_flight` before it acknowledges.
#[tokio::test(flavor = "multi_thread")]
async fn source_mqtt_5_exactly_once() {
    check_source(&mut MqttDriver::new(
        json!({"version": "v5", "qos": 2, "max_in_flight": 100}),
    ))
    .await;
}
