//! Regression tests for problems that users of other products have reported.

use std::time::Duration;

use hermod_sdk::{Message, ReadLimit};
use hermod_testkit::{RedisTestServer, wait_for_async};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{RedisTestReader, batch, config, open_sink, text_batch, unique_key, write, xadd};

/// A client that abandons a blocking read before the server replies loses the entries in that
/// reply.
#[tokio::test]
async fn entry_added_during_blocking_read_arrives_promptly_and_once() {
    tokio::join!(
        check_blocking_read(json!({"timeout_ms": 4000})),
        check_blocking_read(json!({"timeout_ms": 4000, "group": "g"}))
    );
}

async fn check_blocking_read(overrides: Value) {
    let server = RedisTestServer::start();
    let mut reader = RedisTestReader::open(&config(&server, "orders", &overrides), None).await;

    // Longer than the client's timeout.
    let pending = timeout(Duration::from_millis(4500), reader.read_batch()).await;
    assert!(pending.is_err(), "{pending:?}");

    // The server hands a new entry to a blocked client at once.
    wait_for_async("the read to block on the server", async || {
        let pending = timeout(Duration::from_millis(10), reader.read_batch()).await;
        assert!(pending.is_err(), "{pending:?}");
        server
            .cli(&["INFO", "clients"])
            .contains("blocked_clients:1")
    })
    .await;

    xadd(&server, "orders", "1-0", "1");
    assert_eq!(reader.payloads(1).await, ["1"]);
    xadd(&server, "orders", "2-0", "2");
    assert_eq!(reader.payloads(1).await, ["2"]);
}

/// Servers with built-in producer deduplication remember only 100 IDs for 100 seconds.
#[tokio::test]
async fn detects_duplicate_after_many_other_messages() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("r5"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    write(&mut *sink, &text_batch(&["first"])).await;
    let others = (0..500).map(|n| Message::new(format!("{n}"), "x"));
    write(&mut *sink, &batch(others)).await;
    write(&mut *sink, &text_batch(&["first"])).await;
    assert_eq!(server.cli(&["XLEN", &stream]), "501");
}

/// Server-side consumer state can roll back on a restart, so Hermod's own position is
/// authoritative.
#[tokio::test]
async fn server_restart_causes_no_redelivery() {
    let mut server = RedisTestServer::start_durable();
    xadd(&server, "orders", "1-0", "1");
    let config = config(&server, "orders", &json!({}));
    let mut reader = RedisTestReader::open(&config, None).await;
    reader.payloads(1).await;
    server.restart();
    xadd(&server, "orders", "2-0", "2");
    let mut reader = RedisTestReader::open(&config, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["2"]);
}

#[tokio::test]
async fn reports_server_that_restarted_empty() {
    let mut server = RedisTestServer::start_with(&[("appendonly", "no")]);
    for n in 5..8 {
        xadd(&server, "orders", &format!("{n}-0"), "x");
    }
    let strict = config(&server, "orders", &json!({}));
    let mut reader = RedisTestReader::open(&strict, None).await;
    reader.payloads(3).await;
    server.restart();
    let error = RedisTestReader::open(&strict, reader.position.clone())
        .await
        .read_batch()
        .await;
    let report = error.unwrap_err().report();
    assert!(report.contains("stream `orders` disappeared"), "{report}");
    xadd(&server, "orders", "1-0", "again");
    let error = RedisTestReader::open(&strict, reader.position.clone())
        .await
        .read_batch()
        .await;
    let report = error.unwrap_err().report();
    assert!(report.contains("was recreated"), "{report}");
    let tolerant = config(&server, "orders", &json!({"on_loss": "continue"}));
    let mut reader = RedisTestReader::open(&tolerant, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["again"]);
}

/// `COUNT` applies per stream, so reading three streams could return three times the limit.
#[tokio::test]
async fn read_limit_applies_across_all_streams() {
    let server = RedisTestServer::shared();
    let streams = [unique_key("r7"), unique_key("r7"), unique_key("r7")];
    for stream in &streams {
        for n in 1..=40 {
            xadd(server, stream, &format!("{n}-0"), "x");
        }
    }
    let config = config(server, &streams.join(","), &json!({}));
    let mut reader = RedisTestReader::open(&config, None).await;
    let limit = ReadLimit {
        messages: 10,
        bytes: 1 << 20,
    };
    let mut count = 0;
    while count < 120 {
        let hermod_sdk::ReadOutcome::Batch(batch) = reader.source.read(limit).await.unwrap() else {
            panic!("the source ended");
        };
        assert!(batch.messages.len() <= 10);
        count += batch.messages.len();
    }
    assert_eq!(count, 120);
}
