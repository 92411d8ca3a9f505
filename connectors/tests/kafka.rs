//! Tests the `kafka` source and sink against a real Apache Kafka broker. Kafka's own client
//! verifies the output.

mod auth;
mod cases;
mod contract;
mod discovery;
mod kills;
mod offsets;
mod source;
mod topics;

use std::sync::{Arc, LazyLock};

use hermod_connectors::sink;
use hermod_sdk::{
    Batch, BatchToken, Message, Sink, SinkContext, SinkFactory, SinkOwnership, SinkRecord,
};
use hermod_testkit::KafkaTestBroker;
use serde_json::{Value, json};
use tokio::sync::{Mutex, MutexGuard};

/// Returns the broker shared by all tests that do not kill it, and its PEM certificate.
fn shared_with_certificate() -> &'static (KafkaTestBroker, String) {
    static SERVER: LazyLock<(KafkaTestBroker, String)> = LazyLock::new(|| {
        let (certificate, key) = auth::certificate();
        let server = KafkaTestBroker::start_with_tls(&certificate, &key);

        // The first request for a group starts the coordinator. Until it runs, the client library
        // retries a join even for a closed consumer, which then fences its successor once.
        server.committed("start-coordinator");
        (server, certificate)
    });
    &SERVER
}

fn shared() -> &'static KafkaTestBroker {
    &shared_with_certificate().0
}

/// Locks and returns the broker reserved for tests that kill it. Those tests run one at a time.
async fn killable_server() -> MutexGuard<'static, KafkaTestBroker> {
    static SERVER: LazyLock<Mutex<KafkaTestBroker>> =
        LazyLock::new(|| Mutex::new(KafkaTestBroker::start_for_crashes()));
    SERVER.lock().await
}

/// Returns the sink configuration for a topic, with the given overrides applied.
fn config(server: &KafkaTestBroker, topic: &str, overrides: Value) -> Value {
    let mut config = json!({
        "brokers": [server.address()],
        "topic": topic,
        "token_topic": format!("{topic}-tokens"),
    });
    let (Value::Object(fields), Value::Object(overrides)) = (&mut config, overrides) else {
        panic!("a configuration is an object");
    };
    fields.extend(overrides);
    config
}

fn factory(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = sink("kafka").expect("`kafka` is registered");
    entry.configure(config).expect("the configuration is valid")
}

/// Opens a sink in a workflow named after its topic, because two workflows with the same name would
/// fence each other.
async fn open(config: &Value) -> Box<dyn Sink> {
    let mut cx = context(1);
    cx.workflow = config["topic"].as_str().expect("a topic").into();
    let opened = factory(config).open(cx).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

fn context(epoch: u64) -> SinkContext {
    SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n/1".into(),
        epoch,
        tenure: SinkOwnership::Owner,
    }
}

fn batch(first: u64, messages: Vec<Message>) -> Batch {
    let records = messages.into_iter().zip(first..);
    let records: Vec<SinkRecord> = records
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    let token = BatchToken {
        stream: "n/1".into(),
        epoch: 1,
        first,
        last: first + records.len() as u64 - 1,
        position: None,
    };
    Batch { records, token }
}
