//! Runs the sink and source contract suites.

use std::sync::Arc;

use async_trait::async_trait;
use hermod_sdk::{
    Message, OutputFormat, SinkFactory, SourceFactory,
    testkit::{SinkDriver, SourceDriver, TargetEffect, check_sink, check_source},
};
use hermod_testkit::S3TestServer;
use serde_json::{Value, json};

use super::{create_bucket, shared_config, sink_factory, source_factory};

/// A bucket of line-delimited objects.
struct S3SinkDriver {
    bucket: String,
    overrides: Value,
}

#[async_trait]
impl SinkDriver for S3SinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.bucket = create_bucket();
        sink_factory(&shared_config(&self.bucket, &self.overrides))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let server = S3TestServer::shared();
        let names = server.list(&self.bucket).into_iter();
        let contents: Vec<u8> = names
            .flat_map(|name| server.get(&self.bucket, &name))
            .collect();
        let lines = contents.split_inclusive(|&byte| byte == b'\n');
        let effect = |line: &[u8]| TargetEffect {
            id: "".into(),
            payload: line.strip_suffix(b"\n").unwrap_or(line).to_vec(),
        };
        lines.map(effect).collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        let message = Message::new("", payload.to_vec());
        let line = OutputFormat::Payload.line(&message).ok()?;
        Some(line.to_vec())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_s3() {
    let mut driver = S3SinkDriver {
        bucket: String::new(),
        overrides: json!({}),
    };
    check_sink(&mut driver).await;
}

/// Adds objects to a bucket in sequence.
struct S3SourceDriver {
    bucket: String,
    overrides: Value,
    produced: usize,
}

#[async_trait]
impl SourceDriver for S3SourceDriver {
    async fn reset(&mut self) -> Arc<dyn SourceFactory> {
        self.bucket = create_bucket();
        source_factory(&shared_config(&self.bucket, &self.overrides))
    }

    async fn produce(&mut self, count: usize) {
        let first = self.produced;
        self.produced += count;
        let lines = |range: std::ops::Range<usize>| -> String {
            let lines: Vec<_> = range.map(|n| format!("{{\"n\":{n}}}\n")).collect();
            lines.concat()
        };
        // Split the messages into two objects if there are enough.
        let middle = first + count / 3;
        for range in [first..middle, middle..self.produced] {
            if !range.is_empty() {
                let name = format!("in/{:06}.ndjson", range.start);
                S3TestServer::shared().put(&self.bucket, &name, lines(range).as_bytes());
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn source_s3() {
    for order in ["time", "name"] {
        let mut driver = S3SourceDriver {
            bucket: String::new(),
            overrides: json!({"key_prefix": "in/", "poll_interval_ms": 10, "order": order}),
            produced: 0,
        };
        check_source(&mut driver).await;
    }
}
