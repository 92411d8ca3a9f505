//! Tests the MQTT source and sink against a real broker.

mod access;
mod cases;
mod contract;
mod kills;
mod messages;

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use hermod_sdk::{
    Batch, BatchToken, ConnectorError, Message, Position, ReadLimit, ReadOutcome, RecordOutcome,
    Sink, SinkContext, SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, Source,
    SourceContext, SourceFactory,
};
use hermod_testkit::MosquittoTestBroker;
use serde_json::{Value, json};

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// The supported protocol versions.
const VERSIONS: [&str; 2] = ["v3.1.1", "v5"];

/// Returns a topic name or client ID that is unique across tests.
fn unique_name(prefix: &str) -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    format!("{prefix}-{}-{number}", std::process::id())
}

fn broker_config(server: &MosquittoTestBroker, overrides: &Value) -> Value {
    let mut config = json!({"url": server.url()});
    let config = config.as_object_mut().unwrap();
    config.extend(overrides.as_object().unwrap().clone());
    config.clone().into()
}

fn sink(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("mqtt").expect("the connector is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

fn source(config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source("mqtt").expect("the connector is registered");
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
        stream: unique_name("stream").into(),
        epoch: 1,
        tenure: SinkOwnership::Owner,
    }
}

fn source_context() -> SourceContext {
    SourceContext {
        workflow: "test".into(),
        source: "in".into(),
        generation: 1,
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

async fn open_sink(config: &Value) -> Box<dyn Sink> {
    let sink = sink(config).open(sink_context()).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<RecordOutcome> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

fn payload(message: &Message) -> String {
    String::from_utf8_lossy(&message.payload.bytes()).into_owned()
}

/// An open source and the position the engine would have stored.
struct MqttTestReader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl MqttTestReader {
    async fn open(config: &Value, position: Option<Position>) -> Self {
        let opened = Self::try_open(config, position).await;
        opened.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    async fn try_open(config: &Value, position: Option<Position>) -> Result<Self, ConnectorError> {
        let factory = source(config);
        let source = factory.open(position.clone(), source_context()).await?;
        Ok(Self { source, position })
    }

    /// Reads one batch, which may contain only a position.
    async fn read(&mut self) -> Result<Vec<Message>, ConnectorError> {
        self.read_with_limit(LIMIT).await
    }

    async fn read_with_limit(&mut self, limit: ReadLimit) -> Result<Vec<Message>, ConnectorError> {
        match self.source.read(limit).await? {
            ReadOutcome::Batch(batch) => {
                self.position = Some(batch.position);
                Ok(batch.messages)
            }
            ReadOutcome::End => panic!("unexpected end of topic"),
        }
    }

    /// Reads until at least `count` messages have arrived.
    async fn messages(&mut self, count: usize) -> Vec<Message> {
        let mut messages = Vec::new();
        while messages.len() < count {
            let result = self.read().await;
            messages.extend(result.unwrap_or_else(|error| panic!("{}", error.report())));
        }
        messages
    }

    async fn payloads(&mut self, count: usize) -> Vec<String> {
        self.messages(count).await.iter().map(payload).collect()
    }

    async fn acknowledge(&mut self) {
        let position = self.position.clone().unwrap();
        self.source.acknowledge(&position).await.unwrap();
    }

    async fn close(mut self) -> Option<Position> {
        self.source.close().await.unwrap();
        self.position
    }
}
