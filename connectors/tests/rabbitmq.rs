//! Sources and sinks `rabbitmq_queue` and `rabbitmq` on a real server.
//!
//! One server serves all tests. Those that only use it hold it together with others; one that restarts it holds it alone.

mod access;
mod cases;
mod contract;
mod kills;
mod letters;
mod peer;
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
    Batch, ConnectorError, Message, Outcome, Position, Read, ReadLimit, Record, Sink, SinkContext,
    SinkFactory, Source, SourceContext, SourceFactory, SourceOpener, Tenure, Token, Written,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use peer::Peer;

/// How long anything may take.
const PATIENCE: Duration = Duration::from_secs(30);

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Returns the name of a queue that no other test has.
fn fresh(name: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(1);
    format!("{name}-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Returns a configuration for a server, with further keys.
fn config(port: u16, more: &Value) -> Value {
    let mut config = json!({"url": format!("amqp://127.0.0.1:{port}"), "timeout_ms": 10_000});
    for (name, value) in more.as_object().into_iter().flatten() {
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
        tenure: Tenure::Owner,
    }
}

async fn open_sink(kind: &str, config: &Value) -> Box<dyn Sink> {
    let opened = sink_factory(kind, config).open(sink_context()).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    let numbered = messages.into_iter().zip(1..);
    let records: Vec<_> = numbered
        .map(|(message, seq)| Record { seq, message })
        .collect();
    let token = Token {
        stream: "n1/1".into(),
        epoch: 1,
        first: 1,
        last: records.len() as u64,
        position: None,
    };
    Batch { records, token }
}

fn texts(ids: &[&str]) -> Batch {
    batch(ids.iter().map(|id| Message::new(*id, format!("text {id}"))))
}

/// Writes a batch and returns what became of each message.
async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<Outcome> {
    let written = timeout(PATIENCE, sink.write(batch)).await;
    let written = written.expect("it is written in time");
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        Written::All => vec![Outcome::Written; batch.records.len()],
        Written::Each(outcomes) => outcomes,
    }
}

fn source_factory(kind: &str, config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source(kind).expect("the kind is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("`{kind}` is pushed to"),
        Err(problems) => panic!("{problems}"),
    }
}

/// A source, and the place that the engine would have stored.
struct Reader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl Reader {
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

    async fn batch(&mut self) -> Result<Vec<Message>, ConnectorError> {
        let read = timeout(PATIENCE, self.source.read(LIMIT)).await;
        let Read::Batch(batch) = read.expect("something comes in time")? else {
            panic!("the source ended");
        };
        self.position = Some(batch.position);
        Ok(batch.messages)
    }

    /// Reads until there are so many messages.
    async fn messages(&mut self, count: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        while messages.len() < count {
            let more = self.batch().await;
            messages.extend(more.unwrap_or_else(|error| panic!("{}", error.report())));
        }
        messages
    }

    /// Reads until there are so many messages, and returns their payloads.
    async fn payloads(&mut self, count: usize) -> Vec<String> {
        self.messages(count).await.iter().map(payload).collect()
    }

    /// Says that everything is safe that was read.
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
    String::from_utf8(message.payload.bytes().to_vec()).expect("the payload is text")
}

fn numbers(range: std::ops::Range<u64>) -> Vec<String> {
    range.map(|n| n.to_string()).collect()
}
