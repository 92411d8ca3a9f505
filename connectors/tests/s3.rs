//! Source and sink `s3` on a server that speaks S3, and what other services share with them.

mod access;
mod cases;
mod contract;
mod kills;
#[cfg(feature = "parquet")]
mod parquet;
mod sink;
mod source;
mod unreadable;

use std::{
    io::Read as _,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use flate2::read::GzDecoder;
use hermod_sdk::{
    Batch, ConnectorError, Message, Outcome, Position, Read, ReadLimit, Record, Sink, SinkContext,
    SinkFactory, Source, SourceContext, SourceFactory, SourceOpener, Tenure, Token, Written,
};
use hermod_testkit::S3;
use serde_json::{Value, json};
use tokio::time::timeout;

/// How long anything may take.
const PATIENCE: Duration = Duration::from_secs(30);

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Makes a bucket that no other test has.
fn bucket() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(1);
    let name = format!("test-{}", COUNT.fetch_add(1, Ordering::Relaxed));
    S3::shared().make(&name);
    name
}

fn config(url: &str, bucket: &str, more: &Value) -> Value {
    let (id, secret) = S3::KEY;
    let mut config = json!({
        "endpoint": url,
        "bucket": bucket,
        "access_key": id,
        "secret_key": secret,
    });
    for (name, value) in more.as_object().into_iter().flatten() {
        config[name] = value.clone();
    }
    config
}

/// Returns the configuration for a bucket of the server that all tests share.
fn shared(bucket: &str, more: &Value) -> Value {
    config(&S3::shared().url(), bucket, more)
}

fn sink_factory(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("s3").expect("`s3` is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open_of(config: &Value, epoch: u64) -> Box<dyn Sink> {
    let context = SinkContext {
        workflow: "shop".into(),
        sink: "lake".into(),
        stream: "n1/1".into(),
        epoch,
        tenure: Tenure::Owner,
    };
    let opened = sink_factory(config).open(context).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

async fn open(config: &Value) -> Box<dyn Sink> {
    open_of(config, 1).await
}

/// Makes a batch whose first message has a number.
fn numbered(first: u64, messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(first..);
    let records: Vec<_> = records
        .map(|(message, seq)| Record { seq, message })
        .collect();
    Batch {
        token: Token {
            stream: "n1/1".into(),
            epoch: 1,
            first,
            last: first + records.len() as u64 - 1,
            position: None,
        },
        records,
    }
}

/// Makes messages that hold their own numbers.
fn counted(range: std::ops::Range<u64>) -> Batch {
    let message = |n: u64| Message::new(format!("id-{n}"), format!("{{\"n\":{n}}}"));
    numbered(range.start, range.map(message))
}

/// Writes a batch and returns the reasons of what was rejected, by their place; the others are written.
async fn write(sink: &mut dyn Sink, batch: &Batch) -> Vec<Option<String>> {
    let written = sink.write(batch).await;
    match written.unwrap_or_else(|error| panic!("{}", error.report())) {
        Written::All => vec![None; batch.records.len()],
        Written::Each(outcomes) => outcomes
            .into_iter()
            .map(|outcome| match outcome {
                Outcome::Written => None,
                Outcome::Rejected { reason } => Some(reason),
                Outcome::Retry { reason, .. } => panic!("to be tried again: {reason}"),
            })
            .collect(),
    }
}

async fn flush(sink: &mut dyn Sink) {
    let flushed = sink.flush().await;
    flushed.unwrap_or_else(|error| panic!("{}", error.report()));
}

/// Returns the lines of an object, unpacked if its name says so.
fn lines(bucket: &str, name: &str) -> Vec<String> {
    let bytes = S3::shared().get(bucket, name);
    let mut text = String::new();
    if name.rsplit('.').next() == Some("gz") {
        GzDecoder::new(&*bytes).read_to_string(&mut text).unwrap();
    } else {
        text = String::from_utf8(bytes).unwrap();
    }
    text.lines().map(str::to_owned).collect()
}

/// Returns the lines of all objects, in the order of their names.
fn all_lines(bucket: &str) -> Vec<String> {
    let names = S3::shared().list(bucket);
    names.iter().flat_map(|name| lines(bucket, name)).collect()
}

fn source_factory(config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source("s3").expect("`s3` is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("`s3` is pushed to"),
        Err(problems) => panic!("{problems}"),
    }
}

/// A source, and the place that the engine would have stored.
struct Reader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl Reader {
    async fn open(config: &Value, position: Option<Position>) -> Self {
        let context = SourceContext {
            workflow: "w".into(),
            source: "r".into(),
            generation: 3,
        };
        let opened = source_factory(config).open(position.clone(), context).await;
        Self {
            source: opened.unwrap_or_else(|error| panic!("{}", error.report())),
            position,
        }
    }

    /// Reads some messages; nothing at the end.
    async fn batch(&mut self, limit: ReadLimit) -> Result<Option<Vec<Message>>, ConnectorError> {
        let read = timeout(PATIENCE, self.source.read(limit)).await;
        let Read::Batch(batch) = read.expect("something comes in time")? else {
            return Ok(None);
        };
        match &mut self.position {
            Some(position) => position.merge(&batch.position),
            None => self.position = Some(batch.position),
        }
        Ok(Some(batch.messages))
    }

    /// Reads until there are so many messages, and returns their payloads.
    async fn payloads(&mut self, count: usize) -> Vec<String> {
        let mut payloads = Vec::new();
        while payloads.len() < count {
            let limit = ReadLimit {
                messages: count - payloads.len(),
                ..LIMIT
            };
            let messages = self.batch(limit).await;
            let messages = messages.unwrap_or_else(|error| panic!("{}", error.report()));
            payloads.extend(messages.expect("there is more").iter().map(payload));
        }
        payloads
    }

    /// Reads to the end of a source that has one, and returns all payloads.
    async fn rest(&mut self) -> Vec<String> {
        let mut payloads = Vec::new();
        loop {
            let messages = self.batch(LIMIT).await;
            match messages.unwrap_or_else(|error| panic!("{}", error.report())) {
                Some(messages) => payloads.extend(messages.iter().map(payload)),
                None => return payloads,
            }
        }
    }
}

/// Returns the payload, or for a dead letter `!` and the name of its object.
fn payload(message: &Message) -> String {
    if let Some(reason) = message.unreadable() {
        assert!(reason.contains(&format!("`{}`", message.table)), "{reason}");
        return format!("!{}", message.table);
    }
    String::from_utf8(message.payload.bytes().to_vec()).expect("the payload is text")
}
