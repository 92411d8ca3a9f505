//! Tests the `rabbitmq_queue` and `rabbitmq` sources and sinks against a real server.
//!
//! All tests share one server. Tests that only use it take a read lock, and tests that restart it
//! take the write lock.

mod access;
mod cases;
mod client;
mod contract;
mod dead_letters;
mod kills;
mod queues;
mod streams;
mod unreadable;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{
    Batch, BatchToken, ConnectorError, Message, Position, ReadLimit, ReadOutcome, RecordOutcome,
    Sink, SinkContext, SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, Source,
    SourceContext, SourceFactory, SourceOpener,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use client::AmqpTestClient;

/// Maximum time to wait for any operation.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Returns a queue name that is unique across tests.
fn unique_name(name: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(1);
    format!("{name}-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Returns the configuration for a server, with the given overrides applied.
fn config(port: u16, overrides: &Value) -> Value {
    let mut config = json!({"url": format!("amqp://127.0.0.1:{port}"), "timeout_ms": 10_000});
    for (name, value) in overrides.as_object().into_iter().flatten() {
        config[name] = value.clone();
    }
    config
}

fn sink_factory(kind: &str, config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink(kind).expect("the kind is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

fn sink_context() -> SinkContext {
    SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    }
}

async fn open_sink(kind: &str, config: &Value) -> Box<dyn Sink> {
    let opened = sink_factory(kind, config).open(sink_context()).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    let numbered = messages.into_iter().zip(1..);
    let records: Vec<_> = numbered
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    let token = BatchToken {
        stream: "n1/1".into(),
        epoch: 1,
        first: 1,
        last: records.len() as u64,
        position: None,
    };
    Batch { records, token }
}

fn text_batch(ids: &[&str]) -> Batch {
    batch(ids.iter().map(|id| Message::new(*id, format!("text {id}"))))
}

/// Writes a batch and returns the outcome of each message.
async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let written = timeout(TIMEOUT, sink.write(batch)).await;
    let written = written.expect("write timed out");
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

fn source_factory(kind: &str, config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source(kind).expect("the kind is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("`{kind}` is a push source"),
        Err(problems) => panic!("{problems}"),
    }
}

/// An open source and the position the engine would have stored.
struct RabbitmqTestReader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl RabbitmqTestReader {
    async fn open(kind: &str, config: &Value, position: Option<Position>) -> Self {
        let opened = Self::try_open(kind, config, position).await;
        opened.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    async fn try_open(
        kind: &str,
        config: &Value,
        position: Option<Position>,
    ) -> Result<Self, ConnectorError> {
        let context = SourceContext {
            workflow: "w".into(),
            source: "r".into(),
            generation: 3,
        };
        let source = source_factory(kind, config)
            .open(position.clone(), context)
            .await?;
        Ok(Self { source, position })
    }

    async fn read_batch(&mut self) -> Result<Vec<Message>, ConnectorError> {
        let read = timeout(TIMEOUT, self.source.read(LIMIT)).await;
        let ReadOutcome::Batch(batch) = read.expect("read timed out")? else {
            panic!("the source ended");
        };
        self.position = Some(batch.position);
        Ok(batch.messages)
    }

    /// Reads until at least `count` messages have arrived.
    async fn messages(&mut self, count: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        while messages.len() < count {
            let batch = self.read_batch().await;
            messages.extend(batch.unwrap_or_else(|error| panic!("{}", error.report())));
        }
        messages
    }

    /// Reads until at least `count` messages have arrived and returns their payloads.
    async fn payloads(&mut self, count: usize) -> Vec<String> {
        self.messages(count).await.iter().map(payload).collect()
    }

    /// Acknowledges everything read so far.
    async fn acknowledge(&mut self) {
        let position = self.position.clone().expect("something was read");
        let acknowledged = self.source.acknowledge(&position).await;
        acknowledged.unwrap_or_else(|error| panic!("{}", error.report()));
    }

    async fn close(mut self) -> Option<Position> {
        let closed = self.source.close().await;
        closed.unwrap_or_else(|error| panic!("{}", error.report()));
        self.position
    }
}

fn payload(message: &Message) -> String {
    String::from_utf8(message.payload.bytes().to_vec()).expect("the payload is UTF-8")
}

fn numbers(range: std::ops::Range<u64>) -> Vec<String> {
    range.map(|n| n.to_string()).collect()
}
