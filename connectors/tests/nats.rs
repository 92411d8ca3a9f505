//! Tests the NATS sources and sinks against a real server.

mod access;
mod cases;
mod contract;
mod core;
mod kills;
mod streams;
mod unreadable;

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use async_nats::jetstream::{self, stream};
use hermod_sdk::{
    Batch, BatchToken, Message, Position, ReadLimit, ReadOutcome, RecordOutcome, Sink, SinkContext,
    SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, Source, SourceContext, SourceFactory,
};
use hermod_testkit::NatsTestServer;
use serde_json::{Value, json};

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Sets up and inspects the server directly with the `async_nats` client.
struct NatsTestClient {
    context: jetstream::Context,
    url: String,
}

impl NatsTestClient {
    async fn connect(server: &NatsTestServer) -> Self {
        let client = async_nats::connect(server.url()).await.unwrap();
        Self {
            context: jetstream::new(client),
            url: server.url(),
        }
    }

    /// Creates a stream with a unique name and returns the name. The stream captures `NAME.>`.
    async fn create_stream(&self, overrides: stream::Config) -> String {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("t{}_{number}", std::process::id());
        self.create_named_stream(&name, overrides).await;
        name
    }

    async fn create_named_stream(&self, name: &str, overrides: stream::Config) {
        let config = stream::Config {
            name: name.to_owned(),
            subjects: vec![format!("{name}.>")],
            ..overrides
        };
        self.context.create_stream(config).await.unwrap();
    }

    async fn send(&self, subject: String, payload: String) -> u64 {
        let sent = self.context.publish(subject, payload.into()).await.unwrap();
        sent.await.unwrap().sequence
    }

    /// Returns the subject, ID and payload of every message in a stream.
    async fn stored_messages(&self, name: &str) -> Vec<(String, String, Vec<u8>)> {
        let stream = self.context.get_stream(name).await.unwrap();
        let state = &stream.cached_info().state;
        let mut messages = Vec::new();
        for sequence in state.first_sequence.max(1)..=state.last_sequence {
            let Ok(message) = stream.get_raw_message(sequence).await else {
                continue;
            };
            let id = message.headers.get("Nats-Msg-Id");
            let id = id.map_or_else(String::new, ToString::to_string);
            messages.push((message.subject.to_string(), id, message.payload.to_vec()));
        }
        messages
    }

    fn sink(&self, subject: &str, mut overrides: Value) -> Arc<dyn SinkFactory> {
        overrides["url"] = self.url.clone().into();
        overrides["subject"] = subject.into();
        sink("nats", &overrides)
    }

    fn source(&self, stream: &str, mut overrides: Value) -> Arc<dyn SourceFactory> {
        overrides["url"] = self.url.clone().into();
        overrides["stream"] = stream.into();
        source("nats", &overrides)
    }
}

fn sink(kind: &str, config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink(kind).expect("the connector is registered");
    entry
        .configure(config)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

fn source(kind: &str, config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source(kind).expect("the connector is registered");
    let opener = entry.configure(config);
    match opener.unwrap_or_else(|problems| panic!("{problems}")) {
        hermod_sdk::SourceOpener::Pull(factory) => factory,
        hermod_sdk::SourceOpener::Push { .. } => panic!("not a pull source"),
    }
}

fn sink_context() -> SinkContext {
    SinkContext {
        workflow: "test".into(),
        sink: "out".into(),
        stream: "test/1".into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    }
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(1..);
    let records: Vec<_> = records
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    Batch {
        token: BatchToken {
            stream: "test/1".into(),
            epoch: 1,
            first: 1,
            last: records.len() as u64,
            position: None,
        },
        records,
    }
}

async fn open_sink(factory: &dyn SinkFactory) -> Box<dyn Sink> {
    let sink = factory.open(sink_context()).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

/// Returns the rejection or retry reason for each outcome, or an empty string if it was written.
fn reasons(outcomes: &[RecordOutcome]) -> Vec<&str> {
    let reason = |outcome| match outcome {
        &RecordOutcome::Written => "",
        RecordOutcome::Rejected { reason } | RecordOutcome::Retry { reason, .. } => reason.as_str(),
    };
    outcomes.iter().map(reason).collect()
}

/// An open source and the position the engine would have stored.
struct NatsTestReader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl NatsTestReader {
    async fn open(factory: &dyn SourceFactory, position: Option<Position>) -> Self {
        let opened = Self::try_open(factory, position).await;
        opened.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    async fn try_open(
        factory: &dyn SourceFactory,
        position: Option<Position>,
    ) -> Result<Self, hermod_sdk::ConnectorError> {
        let context = SourceContext {
            workflow: "test".into(),
            source: "in".into(),
            generation: 1,
        };
        let source = factory.open(position.clone(), context).await?;
        Ok(Self { source, position })
    }

    async fn read_batch(&mut self) -> Result<Vec<Message>, hermod_sdk::ConnectorError> {
        self.read_with_limit(LIMIT).await
    }

    async fn read_with_limit(
        &mut self,
        limit: ReadLimit,
    ) -> Result<Vec<Message>, hermod_sdk::ConnectorError> {
        match self.source.read(limit).await? {
            ReadOutcome::Batch(batch) => {
                self.position = Some(batch.position);
                Ok(batch.messages)
            }
            ReadOutcome::End => panic!("unexpected end of stream"),
        }
    }

    /// Reads until at least `count` messages have arrived and returns their payloads.
    async fn payloads(&mut self, count: usize) -> Vec<String> {
        let mut payloads = Vec::new();
        while payloads.len() < count {
            let messages = self.read_batch().await;
            let messages = messages.unwrap_or_else(|error| panic!("{}", error.report()));
            let text =
                |message: &Message| String::from_utf8_lossy(&message.payload.bytes()).into_owned();
            payloads.extend(messages.iter().map(text));
        }
        payloads
    }

    async fn acknowledge(&mut self) {
        let position = self.position.clone().unwrap();
        self.source.acknowledge(&position).await.unwrap();
    }
}

fn no_overrides() -> Value {
    json!({})
}
