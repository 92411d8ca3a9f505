//! What users of other products met.

use std::time::Duration;

use hermod_sdk::{Message, ReadLimit};
use hermod_testkit::Redis;
use serde_json::json;

use super::{Reader, add, batch, config, key, open_sink, texts, write};

/// A client that gives a question up before the server answers it leaves what came in between to nobody.
#[tokio::test]
async fn case_r3_an_entry_that_comes_while_the_source_waits_is_there_at_once_and_once() {
    for more in [
        json!({"timeout_ms": 1000}),
        json!({"timeout_ms": 1000, "group": "g"}),
    ] {
        let (server, stream) = (Redis::shared(), key("r3"));
        let config = config(server, &stream, &more);
        let mut reader = Reader::open(&config, None).await;
        // Longer than the client's own limit.
        let waits = tokio::time::timeout(Duration::from_millis(1500), reader.batch()).await;
        assert!(waits.is_err(), "{waits:?}");
        add(server, &stream, "1-0", "1");
        let read = tokio::time::timeout(Duration::from_secs(2), reader.payloads(1)).await;
        assert_eq!(read.expect("it comes at once"), ["1"]);
        add(server, &stream, "2-0", "2");
        assert_eq!(reader.payloads(1).await, ["2"]);
    }
}

/// Servers that remember writers by themselves keep a hundred ids for a hundred seconds.
#[tokio::test]
async fn case_r5_a_late_repeat_is_recognised_behind_many_other_messages() {
    let (server, stream) = (Redis::shared(), key("r5"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    write(&mut *sink, &texts(&["first"])).await;
    let others = (0..500).map(|n| Message::new(format!("{n}"), "x"));
    write(&mut *sink, &batch(others)).await;
    write(&mut *sink, &texts(&["first"])).await;
    assert_eq!(server.cli(&["XLEN", &stream]), "501");
}

/// What the server remembers of a reader may go back in time with a restart; the place that counts is ours.
#[tokio::test]
async fn case_redis4_a_restart_of_the_server_brings_nothing_again() {
    let mut server = Redis::start_durable();
    add(&server, "orders", "1-0", "1");
    let config = config(&server, "orders", &json!({}));
    let mut reader = Reader::open(&config, None).await;
    reader.payloads(1).await;
    server.restart();
    add(&server, "orders", "2-0", "2");
    let mut reader = Reader::open(&config, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["2"]);
}

#[tokio::test]
async fn case_r6_a_server_that_came_back_empty_is_told() {
    let mut server = Redis::start_with(&[("appendonly", "no")]);
    for n in 5..8 {
        add(&server, "orders", &format!("{n}-0"), "x");
    }
    let stops = config(&server, "orders", &json!({}));
    let mut reader = Reader::open(&stops, None).await;
    reader.payloads(3).await;
    server.restart();
    let error = Reader::open(&stops, reader.position.clone())
        .await
        .batch()
        .await;
    let report = error.unwrap_err().report();
    assert!(report.contains("stream `orders` is gone"), "{report}");
    add(&server, "orders", "1-0", "again");
    let error = Reader::open(&stops, reader.position.clone())
        .await
        .batch()
        .await;
    let report = error.unwrap_err().report();
    assert!(report.contains("was made anew"), "{report}");
    let goes_on = config(&server, "orders", &json!({"on_loss": "continue"}));
    let mut reader = Reader::open(&goes_on, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["again"]);
}

/// The server counts by stream: of three streams it would give three times as much as there is room for.
#[tokio::test]
async fn case_r7_many_streams_together_keep_to_the_limit() {
    let server = Redis::shared();
    let streams = [key("r7"), key("r7"), key("r7")];
    for stream in &streams {
        for n in 1..=40 {
            add(server, stream, &format!("{n}-0"), "x");
        }
    }
    let config = config(server, &streams.join(","), &json!({}));
    let mut reader = Reader::open(&config, None).await;
    let limit = ReadLimit {
        messages: 10,
        bytes: 1 << 20,
    };
    let mut count = 0;
    while count < 120 {
        let hermod_sdk::Read::Batch(batch) = reader.source.read(limit).await.unwrap() else {
            panic!("the source ended");
        };
        assert!(batch.messages.len() <= 10);
        count += batch.messages.len();
    }
    assert_eq!(count, 120);
}
