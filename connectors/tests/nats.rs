//! Sources and sinks of NATS against a real server.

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
    Batch, Message, Outcome, Position, Read, ReadLimit, Record, Sink, SinkContext, SinkFactory,
    Source, SourceContext, SourceFactory, Tenure, Token, Written,
};
use hermod_testkit::Nats;
use serde_json::{Value, json};

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// The other side, in the hands of a test: the library's own client.
struct Hand {
    context: jetstream::Context,
    url: String,
}

impl Hand {
    async fn on(server: &Nats) -> Self {
        let client = async_nats::connect(server.url()).await.unwrap();
        Self {
            context: jetstream::new(client),
            url: server.url(),
        }
    }

    /// Makes a stream of a name that no other test has, and returns it. It takes `NAME.>`.
    async fn stream(&self, more: stream::Config) -> String {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("t{}_{number}", std::process::id());
        self.named(&name, more).await;
        name
    }

    async fn named(&self, name: &str, more: stream::Config) {
        let config = stream::Config {
            name: name.to_owned(),
            subjects: vec![format!("{name}.>")],
            ..more
        };
        self.context.create_stream(config).await.unwrap();
    }

    async fn send(&self, subject: String, payload: String) -> u64 {
        let sent = self.context.publish(subject, payload.into()).await.unwrap();
        sent.await.unwrap().sequence
    }

    /// Returns subject, id and payload of all messages of a stream.
    async fn held(&self, name: &str) -> Vec<(String, String, Vec<u8>)> {
        let stream = self.context.get_stream(name).await.unwrap();
        let state = &stream.cached_info().state;
        let mut held = Vec::new();
        for sequence in state.first_sequence.max(1)..=state.last_sequence {
            let Ok(found) = stream.get_raw_message(sequence).await else {
                continue;
            };
            let id = found.headers.get("Nats-Msg-Id");
            let id = id.map_or_else(String::new, ToString::to_string);
            held.push((found.subject.to_string(), id, found.payload.to_vec()));
        }
        held
    }

    fn sink(&self, subject: &str, mut more: Value) -> Arc<dyn SinkFactory> {
        more["url"] = self.url.clone().into();
        more["subject"] = subject.into();
        sink("nats", &more)
    }

    fn source(&self, stream: &str, mut more: Value) -> Arc<dyn SourceFactory> {
        more["url"] = self.url.clone().into();
        more["stream"] = stream.into();
        source("nats", &more)
    }
}

fn sink(kind: &str, config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink(kind).expect("it is registered");
    entry
        .configure(config)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

fn source(kind: &str, config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source(kind).expect("it is registered");
    let opener = entry.configure(config);
    match opener.unwrap_or_else(|problems| panic!("{problems}")) {
        hermod_sdk::SourceOpener::Pull(factory) => factory,
        hermod_sdk::SourceOpener::Push { .. } => panic!("it is read"),
    }
}

fn sink_context() -> SinkContext {
    SinkContext {
        workflow: "test".into(),
        sink: "out".into(),
        stream: "test/1".into(),
        epoch: 1,
        tenure: Tenure::Owner,
    }
}

fn batch(messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(1..);
    let records: Vec<_> = records
        .map(|(message, seq)| Record { seq, message })
        .collect();
    Batch {
        token: Token {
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

async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<Outcome> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        Written::All => vec![Outcome::Written; batch.records.len()],
        Written::Each(outcomes) => outcomes,
    }
}

/// What was refused, and why.
fn reasons(outcomes: &[Outcome]) -> Vec<&str> {
    let reason = |outcome| match outcome {
        &Outcome::Written => "",
        Outcome::Rejected { reason } | Outcome::Retry { reason, .. } => reason.as_str(),
    };
    outcomes.iter().map(reason).collect()
}

/// A source that is read, and the position that an engine would have stored.
struct Reader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl Reader {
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

    async fn batch(&mut self) -> Result<Vec<Message>, hermod_sdk::ConnectorError> {
        self.limited(LIMIT).await
    }

    async fn limited(
        &mut self,
        limit: ReadLimit,
    ) -> Result<Vec<Message>, hermod_sdk::ConnectorError> {
        match self.source.read(limit).await? {
            Read::Batch(batch) => {
                self.position = Some(batch.position);
                Ok(batch.messages)
            }
            Read::End => panic!("a stream has no end"),
        }
    }

    /// Reads that many messages, and returns their payloads.
    async fn texts(&mut self, count: usize) -> Vec<String> {
        let mut texts = Vec::new();
        while texts.len() < count {
            let messages = self.batch().await;
            let messages = messages.unwrap_or_else(|error| panic!("{}", error.report()));
            let text =
                |message: &Message| String::from_utf8_lossy(&message.payload.bytes()).into_owned();
            texts.extend(messages.iter().map(text));
        }
        texts
    }

    async fn acknowledge(&mut self) {
        let position = self.position.clone().unwrap();
        self.source.acknowledge(&position).await.unwrap();
    }
}

fn plain() -> Value {
    json!({})
}
