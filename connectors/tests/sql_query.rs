//! Tests the `sql_query` source against real databases.

mod contract;
mod errors;
mod matrix;
mod order;
mod oversized;
mod values;

use std::{path::Path, sync::Arc, time::Duration};

use hermod_sdk::{
    ConnectorError, Message, Position, ReadLimit, ReadOutcome, Source, SourceContext,
    SourceFactory, SourceOpener,
};
use serde_json::{Value, json};
use tokio::time::timeout;

/// Maximum time to wait for any operation.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

const LIMIT: ReadLimit = ReadLimit {
    messages: 10_000,
    bytes: 64 << 20,
};

/// Builds a configuration that polls frequently and waits only for open transactions.
fn config(url: &str, mut overrides: Value) -> Value {
    overrides["connection_string"] = url.into();
    overrides["poll_interval_ms"] = json!(10);
    if overrides.get("incremental_column").is_some() {
        overrides["lag_ms"] = json!(0);
    }
    overrides
}

fn factory(config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source("sql_query").expect("`sql_query` is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory,
        Ok(SourceOpener::Push { .. }) => panic!("not a pull source"),
        Err(problems) => panic!("{problems}"),
    }
}

async fn try_open(
    config: &Value,
    position: Option<Position>,
) -> Result<Box<dyn Source>, ConnectorError> {
    let cx = SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 1,
    };
    factory(config).open(position, cx).await
}

async fn open(config: &Value) -> Box<dyn Source> {
    let opened = try_open(config, None).await;
    opened.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Reads `count` messages.
async fn read(source: &mut Box<dyn Source>, count: usize) -> Vec<Message> {
    let mut messages = Vec::new();
    while messages.len() < count {
        let limit = ReadLimit {
            messages: count - messages.len(),
            ..LIMIT
        };
        let read = timeout(TIMEOUT, source.read(limit)).await;
        match read.unwrap_or_else(|_| panic!("got {} of {count} rows", messages.len())) {
            Ok(ReadOutcome::Batch(batch)) => messages.extend(batch.messages),
            Ok(ReadOutcome::End) => {
                panic!("the source ended after {} of {count} rows", messages.len())
            }
            Err(error) => panic!("{}", error.report()),
        }
    }
    messages
}

/// Reads until the source ends.
async fn read_all(source: &mut Box<dyn Source>) -> Vec<Message> {
    let mut messages = Vec::new();
    loop {
        let read = timeout(TIMEOUT, source.read(LIMIT)).await;
        match read.expect("the source ends in time") {
            Ok(ReadOutcome::Batch(batch)) => messages.extend(batch.messages),
            Ok(ReadOutcome::End) => return messages,
            Err(error) => panic!("{}", error.report()),
        }
    }
}

/// Returns the error message from opening the source or from its first read.
async fn first_error(config: &Value) -> String {
    let mut source = match try_open(config, None).await {
        Ok(source) => source,
        Err(error) => return error.report(),
    };
    let read = timeout(TIMEOUT, source.read(LIMIT)).await;
    match read.expect("the source responds in time") {
        Ok(read) => panic!("expected an error: {read:?}"),
        Err(error) => error.report(),
    }
}

fn payloads(messages: &[Message]) -> Vec<String> {
    let payload =
        |message: &Message| String::from_utf8_lossy(&message.payload.bytes()).into_owned();
    messages.iter().map(payload).collect()
}

fn field(message: &Message, name: &str) -> Value {
    let row: Value = serde_json::from_slice(&message.payload.bytes()).expect("a row is JSON");
    row[name].clone()
}

pub(crate) fn sqlite_url(file: &Path) -> String {
    format!("sqlite:{}", file.display())
}

/// Runs SQL on a file with the `sqlite3` CLI and returns the rows on one line.
pub(crate) fn sqlite(file: &Path, sql: &str) -> String {
    let output = crate::sqlite::run_sqlite(file, sql);
    assert!(output.status.success(), "{output:?}");
    let rows = String::from_utf8(output.stdout).unwrap();
    rows.trim_end().replace('\n', " ")
}
