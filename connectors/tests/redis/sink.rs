//! Entry format, deduplication and rejections of the sink.

use std::time::{Duration, Instant};

use hermod_sdk::{DeliveryGuarantee, ErrorKind, Message, Operation};
use hermod_testkit::{RedisTestServer, wait_for_async};
use serde_json::json;

use super::{batch, config, open_sink, sink_factory, text_batch, unique_key, write};

/// Returns the number of message IDs in a stream's deduplication state.
fn dedup_id_count(server: &RedisTestServer, stream: &str) -> u32 {
    let names = server.cli(&["KEYS", &format!("hermod:idemp:{{{stream}}}:*")]);
    let counts = names
        .lines()
        .map(|name| server.cli(&["HLEN", name]).parse::<u32>().unwrap());
    counts.sum()
}

#[tokio::test]
async fn entry_contains_message_metadata_and_headers_in_order() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("fields"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    let message = Message::new("1", r#"{"n": 9007199254740993}"#)
        .with_operation(Operation::Update)
        .with_table("orders")
        .with_key("k")
        .with_header("trace", "b")
        .with_header("trace", "a");
    write(&mut *sink, &batch([message])).await;
    let entries = server.cli(&["XRANGE", &stream, "-", "+"]);
    let fields: Vec<&str> = entries.lines().skip(1).collect();
    assert_eq!(
        fields,
        [
            "id",
            "1",
            "operation",
            "update",
            "table",
            "orders",
            "key",
            "k",
            "trace",
            "b",
            "trace",
            "a",
            "payload",
            r#"{"n": 9007199254740993}"#
        ]
    );
}

#[tokio::test]
async fn payload_fields_become_entry_fields() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("fields"));
    let overrides = json!({"fields": "payload"});
    let mut sink = open_sink(&config(server, &stream, &overrides)).await;
    let payloads = [
        r#"{"text":"a b","number":1.10,"none":null,"list":[1]}"#,
        "[1]",
        "{}",
        "x",
    ];
    let messages = payloads.iter().zip(1..);
    let messages = messages.map(|(payload, n)| Message::new(format!("{n}"), *payload));
    let rejections = write(&mut *sink, &batch(messages)).await;
    assert_eq!(rejections[0], None);
    for (rejections, expected) in
        rejections[1..]
            .iter()
            .zip(["must be a JSON object", "no fields", "not JSON"])
    {
        assert!(
            rejections.as_ref().unwrap().contains(expected),
            "{rejections:?}"
        );
    }
    let entries = server.cli(&["XRANGE", &stream, "-", "+"]);
    let fields: Vec<&str> = entries.lines().skip(1).collect();
    assert_eq!(fields, ["text", "a b", "number", "1.10", "list", "[1]"]);
}

/// The Go version of Hermod set the idempotency key first. If adding the entry failed, the retry
/// looked like a duplicate and the message was lost.
#[tokio::test]
async fn failed_entry_leaves_no_idempotency_key_and_is_written_on_retry() {
    let server = RedisTestServer::start();
    let mut sink = open_sink(&config(&server, "orders", &json!({}))).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    server.cli(&["CONFIG", "SET", "maxmemory", "1"]);
    let error = sink.write(&text_batch(&["1", "2", "3"])).await;
    // The first message is already stored, so the error surfaces as a retry for the second.
    let outcomes = format!("{error:?}");
    assert!(
        outcomes.contains("OOM") && outcomes.contains("maxmemory"),
        "{outcomes}"
    );
    assert_eq!(server.cli(&["XLEN", "orders"]), "1");
    assert_eq!(dedup_id_count(&server, "orders"), 1);
    server.cli(&["CONFIG", "SET", "maxmemory", "0"]);
    write(&mut *sink, &text_batch(&["1", "2", "3"])).await;
    assert_eq!(server.cli(&["XLEN", "orders"]), "3");
}

#[tokio::test]
async fn out_of_memory_server_pauses_sink() {
    let server = RedisTestServer::start_with(&[("maxmemory", "1")]);
    let mut sink = open_sink(&config(&server, "orders", &json!({}))).await;
    let error = sink.write(&text_batch(&["1"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
    assert!(
        error.report().contains("Raise `maxmemory`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn idempotency_keys_use_configured_namespace_and_ttl() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("ttl"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    let ttl = |namespace: &str| {
        let name = server.cli(&["KEYS", &format!("{namespace}:{{{stream}}}:w/s:*")]);
        server.cli(&["PTTL", &name]).parse::<u64>().unwrap()
    };
    let default_ttl = ttl("hermod:idemp");
    assert!(
        (86_000_000..=86_400_000).contains(&default_ttl),
        "{default_ttl}"
    );
    let overrides = json!({"idempotency_namespace": "shop", "idempotency_ttl_ms": "1h"});
    let mut sink = open_sink(&config(server, &stream, &overrides)).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    let custom_ttl = ttl("shop");
    assert!(
        (3_500_000..=3_600_000).contains(&custom_ttl),
        "{custom_ttl}"
    );
}

#[tokio::test]
async fn deduplication_expires_after_ttl() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("ttl"));
    let overrides = json!({"idempotency_ttl_ms": 2000});
    let mut sink = open_sink(&config(server, &stream, &overrides)).await;

    let started = Instant::now();
    write(&mut *sink, &text_batch(&["1"])).await;
    let written = Instant::now();
    wait_for_async("a repeat to be stored", async || {
        let has_expired = written.elapsed() > Duration::from_millis(2100);
        write(&mut *sink, &text_batch(&["1"])).await;
        let is_stored = server.cli(&["XLEN", &stream]) == "2";
        assert!(is_stored || !has_expired, "the ID outlived its TTL");
        is_stored
    })
    .await;

    // The server rounds its clock down to milliseconds.
    assert!(started.elapsed() >= Duration::from_millis(1999));
}

/// Two nodes may receive the same message at the same time.
#[tokio::test]
async fn concurrent_writers_store_each_message_once() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("both"));
    let config = config(server, &stream, &json!({}));
    let write_all = |start: u32| {
        let config = config.clone();
        async move {
            let mut sink = open_sink(&config).await;
            for first in (start..3000).step_by(100) {
                let ids = (first..first + 200).map(|n| Message::new(format!("{n:04}"), "x"));
                write(&mut *sink, &batch(ids)).await;
            }
        }
    };
    tokio::join!(write_all(0), write_all(0), write_all(50));
    let entries = server.cli(&["XRANGE", &stream, "-", "+"]);
    // Each entry is five lines: its ID, two field names and two values.
    let mut ids: Vec<&str> = entries.lines().skip(2).step_by(5).collect();
    ids.sort_unstable();
    let count = ids.len();
    ids.dedup();
    assert_eq!((ids.len(), count), (3150, 3150));
}

/// After a period without duplicates, the sink adds entries first and detects duplicates afterward.
#[tokio::test]
async fn optimistically_added_duplicates_are_removed() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("back"));
    let config = config(server, &stream, &json!({"maxlen": 1_000_000}));
    let (mut first_sink, mut second_sink) = (open_sink(&config).await, open_sink(&config).await);
    let large_batch = |name: &str| batch((0..200).map(|n| Message::new(format!("{name}{n}"), "x")));
    write(&mut *first_sink, &large_batch("a")).await;
    write(&mut *second_sink, &large_batch("b")).await;
    write(&mut *first_sink, &large_batch("b")).await;
    assert_eq!(server.cli(&["XLEN", &stream]), "400");
    let added = server.cli(&["XINFO", "STREAM", &stream]);
    let mut added = added.lines().skip_while(|line| *line != "entries-added");
    assert_eq!(
        added.nth(1),
        Some("600"),
        "duplicates were written but never read"
    );
}

#[tokio::test]
async fn duplicate_within_batch_is_stored_once() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("twice"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    write(&mut *sink, &text_batch(&["1", "2", "1", "3", "2"])).await;
    let entries = server.cli(&["XRANGE", &stream, "-", "+"]);
    let ids: Vec<&str> = entries.lines().skip(2).step_by(5).collect();
    assert_eq!(ids, ["1", "2", "3"]);
}

#[tokio::test]
async fn deleted_stream_accepts_same_messages_again() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("anew"));
    let mut sink = open_sink(&config(server, &stream, &json!({}))).await;
    write(&mut *sink, &text_batch(&["1", "2", "3"])).await;
    // Trimmed entries were written before, so they still count as duplicates.
    server.cli(&["XTRIM", &stream, "MAXLEN", "0"]);
    write(&mut *sink, &text_batch(&["1", "2", "3"])).await;
    assert_eq!(server.cli(&["XLEN", &stream]), "0");
    server.cli(&["DEL", &stream]);
    write(&mut *sink, &text_batch(&["1", "2"])).await;
    write(&mut *sink, &text_batch(&["2", "3"])).await;
    assert_eq!(server.cli(&["XLEN", &stream]), "3");
}

#[tokio::test]
async fn routes_by_table_and_wrong_key_type_rejects_only_its_messages() {
    let server = RedisTestServer::shared();
    let prefix = unique_key("route");
    server.cli(&["SET", &format!("{prefix}:b"), "text"]);
    let route = format!("{prefix}:{{table}}");
    let mut sink = open_sink(&config(server, &route, &json!({}))).await;
    let message = |(id, table): (&str, &str)| Message::new(id, id.to_owned()).with_table(table);
    let messages = batch([("1", "a"), ("2", "b"), ("3", "a"), ("4", "")].map(message));
    let result = sink.write(&messages).await.unwrap();
    let hermod_sdk::SinkWriteResult::Each(outcomes) = result else {
        panic!("{result:?}");
    };
    let debug = format!("{outcomes:?}");
    assert!(
        matches!(outcomes[1], hermod_sdk::RecordOutcome::Rejected { .. }),
        "{debug}"
    );
    assert_eq!(outcomes[2], hermod_sdk::RecordOutcome::Written, "{debug}");
    assert!(debug.contains("has no table"), "{debug}");
    assert_eq!(server.cli(&["XLEN", &format!("{prefix}:a")]), "2");
}

#[tokio::test]
async fn wrong_type_of_fixed_stream_key_needs_operator() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("list"));
    server.cli(&["LPUSH", &stream, "x"]);
    let config = config(server, &stream, &json!({}));
    let error = open_sink(&config)
        .await
        .write(&text_batch(&["1"]))
        .await
        .unwrap_err();
    assert_eq!(
        error.kind(),
        ErrorKind::ACTION_REQUIRED,
        "{}",
        error.report()
    );
    assert!(
        error.report().contains("the key is not a stream"),
        "{}",
        error.report()
    );
    let findings = sink_factory(&config).check().await.unwrap();
    let reports_wrong_type = findings
        .iter()
        .any(|finding| finding.text.contains("is a list"));
    assert!(reports_wrong_type, "{findings:?}");
}

#[tokio::test]
async fn rejects_only_oversized_message_and_reports_both_sizes() {
    let server = RedisTestServer::start_with(&[("proto-max-bulk-len", "1mb")]);
    let mut sink = open_sink(&config(&server, "orders", &json!({}))).await;
    let large = Message::new("2", vec![b'x'; (1 << 20) + 1]);
    let messages = batch([Message::new("1", "a"), large, Message::new("3", "c")]);
    let rejections = write(&mut *sink, &messages).await;
    let reason = rejections[1]
        .as_ref()
        .expect("the message is rejected as too large");
    assert!(
        reason.contains("1048577") && reason.contains("1048576"),
        "{reason}"
    );
    assert_eq!((&rejections[0], &rejections[2]), (&None, &None));
    assert_eq!(server.cli(&["XLEN", "orders"]), "2");
}

#[tokio::test]
async fn trims_stream_to_approximately_maxlen() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("short"));
    let mut sink = open_sink(&config(server, &stream, &json!({"maxlen": 100}))).await;
    let messages = (0..1000).map(|n| Message::new(format!("{n}"), "x"));
    write(&mut *sink, &batch(messages)).await;
    let length: u32 = server.cli(&["XLEN", &stream]).parse().unwrap();
    assert!((100..300).contains(&length), "{length}");
}

#[test]
fn sink_is_at_least_once_without_deduplication() {
    let delivery_guarantee =
        |overrides| sink_factory(&config(RedisTestServer::shared(), "x", &overrides)).repeats();
    assert_eq!(delivery_guarantee(json!({})), DeliveryGuarantee::Idempotent);
    assert_eq!(
        delivery_guarantee(json!({"deduplicate": false})),
        DeliveryGuarantee::AtLeastOnce
    );
}
