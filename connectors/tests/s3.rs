//! Tests the `s3` source and sink against an S3-compatible server, and the behavior shared with
//! other object stores.

mod access;
mod cases;
mod contract;
mod features;
mod kills;
#[cfg(feature = "parquet")]
pub(crate) mod parquet;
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
    Batch, BatchToken, ConnectorError, Message, Position, ReadLimit, ReadOutcome, RecordOutcome,
    Sink, SinkContext, SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult, Source,
    SourceContext, SourceFactory, SourceOpener,
};
use hermod_testkit::S3TestServer;
use serde_json::{Value, json};
use tokio::time::timeout;

/// Maximum time to wait for any operation.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

/// Creates a bucket with a unique name.
fn create_bucket() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(1);
    let name = format!("test-{}", COUNT.fetch_add(1, Ordering::Relaxed));
    S3TestServer::shared().make(&name);
    name
}

fn config(url: &str, bucket: &str, overrides: &Value) -> Value {
    let (id, secret) = S3TestServer::KEY;
    let mut config = json!({
        "endpoint": url,
        "bucket": bucket,
        "access_key": id,
        "secret_key": secret,
    });
    for (name, value) in overrides.as_object().into_iter().flatten() {
        config[name] = value.clone();
    }
    config
}

/// Returns the configuration for a bucket on the shared server.
fn shared_config(bucket: &str, overrides: &Value) -> Value {
    config(&S3TestServer::shared().url(), bucket, overrides)
}

fn sink_factory(config: &Value) -> Arc<dyn SinkFactory> {
    let entry = hermod_connectors::sink("s3").expect("`s3` is registered");
    let factory = entry.configure(config);
    factory.unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open_at_epoch(config: &Value, epoch: u64) -> Box<dyn Sink> {
    let context = SinkContext {
        workflow: "shop".into(),
        sink: "lake".into(),
        stream: "n1/1".into(),
        epoch,
        tenure: SinkOwnership::Owner,
    };
    let opened = sink_factory(config).open(context).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

async fn open(config: &Value) -> Box<dyn Sink> {
    open_at_epoch(config, 1).await
}

/// Builds a batch whose sequence numbers start at `first`.
fn batch_from(first: u64, messages: impl IntoIterator<Item = Message>) -> Batch {
    let records = messages.into_iter().zip(first..);
    let records: Vec<_> = records
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    Batch {
        token: BatchToken {
            stream: "n1/1".into(),
            epoch: 1,
            first,
            last: first + records.len() as u64 - 1,
            position: None,
        },
        records,
    }
}

/// Builds a batch of messages whose payloads contain their sequence numbers.
fn numbered_batch(range: std::ops::Range<u64>) -> Batch {
    let message = |n: u64| Message::new(format!("id-{n}"), format!("{{\"n\":{n}}}"));
    batch_from(range.start, range.map(message))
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
                RecordOutcome::Retry { reason, .. } => panic!("retryable error: {reason}"),
            })
            .collect(),
    }
}

async fn flush(sink: &mut dyn Sink) {
    let flushed = sink.flush().await;
    flushed.unwrap_or_else(|error| panic!("{}", error.report()));
}

/// Returns the lines of an object, decompressed if its name ends in `.gz`.
fn lines(bucket: &str, name: &str) -> Vec<String> {
    lines_on(S3TestServer::shared(), bucket, name)
}

fn lines_on(server: &S3TestServer, bucket: &str, name: &str) -> Vec<String> {
    let bytes = server.get(bucket, name);
    let mut text = String::new();
    if name.rsplit('.').next() == Some("gz") {
        GzDecoder::new(&*bytes).read_to_string(&mut text).unwrap();
    } else {
        text = String::from_utf8(bytes).unwrap();
    }
    text.lines().map(str::to_owned).collect()
}

/// Returns the lines of all objects, in name order.
fn all_lines(bucket: &str) -> Vec<String> {
    let names = S3TestServer::shared().list(bucket);
    names.iter().flat_map(|name| lines(bucket, name)).collect()
}

fn source_factory(config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source("s3").expect("`s3` is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("`s3` is a push source"),
        Err(problems) => panic!("{problems}"),
    }
}

/// An open source and the position the engine would have stored.
struct S3TestReader {
    source: Box<dyn Source>,
    position: Option<Position>,
}

impl S3TestReader {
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

    /// Reads one batch. Returns `None` at the end of the source.
    async fn read_batch(
        &mut self,
        limit: ReadLimit,
    ) -> Result<Option<Vec<Message>>, ConnectorError> {
        let read = timeout(TIMEOUT, self.source.read(limit)).await;
        let ReadOutcome::Batch(batch) = read.expect("the read finishes in time")? else {
            return Ok(None);
        };
        match &mut self.position {
            Some(position) => position.merge(&batch.position),
            None => self.position = Some(batch.position),
        }
        Ok(Some(batch.messages))
    }

    /// Reads `count` messages and returns their payloads.
    async fn payloads(&mut self, count: usize) -> Vec<String> {
        let mut payloads = Vec::new();
        while payloads.len() < count {
            let limit = ReadLimit {
                messages: count - payloads.len(),
                ..LIMIT
            };
            let messages = self.read_batch(limit).await;
            let messages = messages.unwrap_or_else(|error| panic!("{}", error.report()));
            payloads.extend(messages.expect("more messages").iter().map(payload));
        }
        payloads
    }

    /// Reads a finite source to the end and returns all payloads.
    async fn read_to_end(&mut self) -> Vec<String> {
        let mut payloads = Vec::new();
        loop {
            let messages = self.read_batch(LIMIT).await;
            match messages.unwrap_or_else(|error| panic!("{}", error.report())) {
                Some(messages) => payloads.extend(messages.iter().map(payload)),
                None => return payloads,
            }
        }
    }
}

/// Returns the payload or, for an unreadable message, `!` followed by its object's name.
fn payload(message: &Message) -> String {
    if let Some(reason) = message.unreadable() {
        assert!(reason.contains(&format!("`{}`", message.table)), "{reason}");
        return format!("!{}", message.table);
    }
    String::from_utf8(message.payload.bytes().to_vec()).expect("the payload is text")
}
