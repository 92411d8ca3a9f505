//! Tests the `redis` source and sink against a real server.

mod access;
mod cases;
mod contract;
mod deployments;
mod groups;
mod keys;
mod kills;
mod replicas;
mod resharding;
mod sink;
mod source;

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use hermod_sdk::{
    Batch, BatchToken, Message, Position, ReadLimit, ReadOutcome, RecordOutcome, Sink, SinkContext,
    SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, Source, SourceContext, SourceFactory,
    SourceOpener,
};
use hermod_testkit::RedisTestServer;
use serde_json::{Value, json};
use tokio::time::timeout;

/// Maximum time to wait for any operation.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Returns a key that is unique across tests.
fn unique_key(name: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(1);
    format!("{name}-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

fn config(server: &RedisTestServer, stream: &str, overrides: &Value) -> Value {
    let mut config = json!({"addr": server.address(), "stream": stream, "timeout_ms": 30_000});
    for (name, value) in overrides.as_object().into_iter().flatten() {
        config[name] = value.clone();
    }
    config
}

fn sink_factory(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("redis").expect("`redis` is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open_sink(config: &Value) -> Box<dyn Sink> {
    let context = SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    };
    let opened = sink_factory(config).open(context).await;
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

/// Writes a batch and returns each message's rejection reason, or `None` if it was written.
async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<Option<String>> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        SinkWriteResult::All => vec![None; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes
            .into_iter()
            .map(|outcome| match outcome {
                RecordOutcome::Written => None,
                RecordOutcome::Rejected { reason } => Some(reason),
                RecordOutcome::Retry { reason, .. } => panic!("unexpected retry: {reason}"),
            })
            .collect(),
    }
}

fn source_factory(config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source("redis").expect("`redis` is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("`redis` is a push source"),
        Err(problems) => panic!("{problems}"),
    }
}

/// An open source and the position the engine would have stored.
struct RedisTestReader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl RedisTestReader {
    async fn open(config: &Value, position: Option<Position>) -> Self {
        let opened = Self::try_open(config, position).await;
        opened.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    async fn try_open(
        config: &Value,
        position: Option<Position>,
    ) -> Result<Self, hermod_sdk::ConnectorError> {
        let context = SourceContext {
            workflow: "w".into(),
            source: "r".into(),
            generation: 3,
        };
        let source = source_factory(config)
            .open(position.clone(), context)
            .await?;
        Ok(Self { source, position })
    }

    async fn read_batch(&mut self) -> Result<Vec<Message>, hermod_sdk::ConnectorError> {
        let read = timeout(TIMEOUT, self.source.read(LIMIT)).await;
        let ReadOutcome::Batch(batch) = read.expect("read timed out")? else {
            panic!("the source ended");
        };
        match &mut self.position {
            Some(position) => position.merge(&batch.position),
            None => self.position = Some(batch.position),
        }
        Ok(batch.messages)
    }

    /// Reads until at least `count` messages have arrived and returns their payloads.
    async fn payloads(&mut self, count: usize) -> Vec<String> {
        let mut payloads = Vec::new();
        while payloads.len() < count {
            let messages = self.read_batch().await;
            let messages = messages.unwrap_or_else(|error| panic!("{}", error.report()));
            payloads.extend(messages.iter().map(payload));
        }
        payloads
    }

    /// Acknowledges everything read so far.
    async fn acknowledge(&mut self) {
        let position = self.position.clone().expect("something was read");
        let acknowledged = self.source.acknowledge(&position).await;
        acknowledged.unwrap_or_else(|error| panic!("{}", error.report()));
    }
}

fn payload(message: &Message) -> String {
    String::from_utf8(message.payload.bytes().to_vec()).expect("the payload is UTF-8")
}

/// Adds an entry with a single `payload` field.
fn xadd(server: &RedisTestServer, stream: &str, id: &str, payload: &str) {
    server.cli(&["XADD", stream, id, "payload", payload]);
}
