//! Source and sink `kafka` against a real Apache Kafka; Kafka's own client looks at what it has written.

mod cases;
mod contract;
mod discovery;
mod kills;
mod login;
mod places;
mod source;

use std::sync::{Arc, LazyLock};

use hermod_connectors::sink;
use hermod_sdk::{Batch, Message, Record, Sink, SinkContext, SinkFactory, Tenure, Token};
use hermod_testkit::Kafka;
use serde_json::{Value, json};
use tokio::sync::{Mutex, MutexGuard};

/// Returns the server of all tests that leave it alone, and its certificate in PEM.
fn secured() -> &'static (Kafka, String) {
    static SERVER: LazyLock<(Kafka, String)> = LazyLock::new(|| {
        let (certificate, key) = login::certificate();
        (Kafka::start_with_tls(&certificate, &key), certificate)
    });
    &SERVER
}

fn shared() -> &'static Kafka {
    &secured().0
}

/// Returns the server of the tests that kill theirs; they take turns.
async fn mortal() -> MutexGuard<'static, Kafka> {
    static SERVER: LazyLock<Mutex<Kafka>> =
        LazyLock::new(|| Mutex::new(Kafka::start_for_crashes()));
    SERVER.lock().await
}

/// Returns the configuration of a topic, changed by `more`.
fn config(server: &Kafka, topic: &str, more: Value) -> Value {
    let mut config = json!({
        "brokers": [server.address()],
        "topic": topic,
        "token_topic": format!("{topic}-tokens"),
    });
    let (Value::Object(fields), Value::Object(more)) = (&mut config, more) else {
        panic!("a configuration is an object");
    };
    fields.extend(more);
    config
}

fn factory(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = sink("kafka").expect("`kafka` is registered");
    entry.configure(config).expect("the configuration is valid")
}

/// Opens the sink of a workflow that is named after its topic: two with one name would throw each other out.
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
        tenure: Tenure::Owner,
    }
}

fn batch(first: u64, messages: Vec<Message>) -> Batch {
    let records = messages.into_iter().zip(first..);
    let records: Vec<Record> = records
        .map(|(message, seq)| Record { seq, message })
        .collect();
    let token = Token {
        stream: "n/1".into(),
        epoch: 1,
        first,
        last: first + records.len() as u64 - 1,
        position: None,
    };
    Batch { records, token }
}
