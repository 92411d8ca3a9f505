//! The contract suites.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use hermod_sdk::{
    Message, SinkFactory, SourceFactory,
    testkit::{Effect, SinkDriver, SourceDriver, check_sink, check_source},
};
use hermod_testkit::Mosquitto;
use serde_json::{Value, json};

use super::{name, sink, source, with};

/// A topic of a server of the suite's own, which it kills, and a session of another client that has listened to it from the beginning.
struct Topic {
    server: Mosquitto,
    more: Value,
    name: String,
    produced: usize,
    effects: Vec<Effect>,
}

impl Topic {
    fn new(more: Value) -> Self {
        Self::on(Mosquitto::start_persistent(""), more)
    }

    fn on(server: Mosquitto, more: Value) -> Self {
        Self {
            server,
            more,
            name: String::new(),
            produced: 0,
            effects: Vec::new(),
        }
    }

    /// Begins a topic, with a session that listens to it.
    fn begin(&mut self) {
        self.name = name("topic");
        self.effects.clear();
        self.server
            .subscribe(&["-i", &self.name, "-c", "-q", "2", "-t", &self.name, "-E"]);
    }

    fn config(&self, more: &Value) -> Value {
        let mut config = with(&self.server, &self.more);
        let fields = config.as_object_mut().expect("it is an object");
        fields.extend(more.as_object().expect("it is an object").clone());
        config
    }

    /// A crash, of a server that had written down what it kept.
    fn crash(&mut self) {
        self.server.save();
        self.server.kill();
        self.server.launch();
    }
}

#[async_trait]
impl SinkDriver for Topic {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.begin();
        sink(&self.config(&json!({"topic": self.name})))
    }

    async fn effects(&mut self) -> Vec<Effect> {
        let end = name("that is all");
        self.server.publish(&["-q", "2", "-t", &self.name], &end);
        let arguments = [
            "-i", &self.name, "-c", "-q", "2", "-t", &self.name, "-F", "%x",
        ];
        let payloads = self.server.listen(&arguments, &hex(end.as_bytes()));
        let effect = |payload: String| Effect {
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
    let byte = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).expect("two digits");
    pairs.map(byte).collect()
}

#[async_trait]
impl SourceDriver for Topic {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.begin();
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

    /// The protocol has no name for a message that comes again.
    fn identity(&self, message: &Message) -> (String, Bytes) {
        (message.table.to_string(), message.payload.bytes())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_mqtt() {
    check_sink(&mut Topic::new(json!({}))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_mqtt_5_once() {
    check_sink(&mut Topic::new(json!({"version": "v5", "qos": 2}))).await;
}

/// The suite reads 40 messages before it acknowledges, and with MQTT 3.1.1 only the broker can allow that.
#[tokio::test(flavor = "multi_thread")]
async fn source_mqtt() {
    let server = Mosquitto::start_persistent("max_inflight_messages 40");
    check_source(&mut Topic::on(server, json!({}))).await;
}

/// The suite reads more than the default before it answers.
#[tokio::test(flavor = "multi_thread")]
async fn source_mqtt_5_once() {
    check_source(&mut Topic::new(
        json!({"version": "v5", "qos": 2, "max_in_flight": 100}),
    ))
    .await;
}
