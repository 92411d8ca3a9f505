//! Regression tests for failures known from other Kafka clients.

use std::time::Duration;

use hermod_sdk::{ErrorPolicy, Message, RecordOutcome, SinkWriteResult, SourceReport};
use hermod_testkit::KafkaTestRecord;
use serde_json::json;

use super::{batch, config, killable_server, open, shared, source};

#[tokio::test]
async fn partitions_keys_like_java_client() {
    let server = shared();
    server.create("k8", 10, &[]);
    let mut sink = open(&config(server, "k8", json!({}))).await;
    let key = "354afe16-939a-4ea8-8e17-8bb0840b6886";
    let message = Message::new("1", "x").with_key(key);
    sink.write(&batch(0, vec![message])).await.unwrap();
    sink.close().await.unwrap();
    let record = &server.read("k8")[0];
    assert_eq!(record.partition, Some(4));
}

#[tokio::test]
async fn rejects_only_oversized_message_and_reports_both_sizes() {
    let server = shared();
    for exactly_once in [true, false] {
        let topic = format!("k5-{exactly_once}");
        server.create(&topic, 1, &[("max.message.bytes", "100000")]);
        let overrides = json!({"exactly_once": exactly_once});
        let mut sink = open(&config(server, &topic, overrides)).await;
        let message = |size| Message::new("1", vec![b'x'; size]);
        let input = batch(0, vec![message(1), message(200_000), message(3)]);
        let SinkWriteResult::Each(outcomes) = sink.write(&input).await.unwrap() else {
            panic!("expected one oversized message");
        };
        let RecordOutcome::Rejected { reason } = &outcomes[1] else {
            panic!("{outcomes:?}");
        };
        assert!(
            reason.contains("200072") && reason.contains("100000"),
            "{reason}"
        );
        if exactly_once {
            // Later messages wait until the rejected one's dead letter is on disk.
            assert!(
                matches!(outcomes[2], RecordOutcome::Retry { .. }),
                "{outcomes:?}"
            );
            let mut rest = batch(2, vec![message(3)]);
            rest.token.first = 1;
            assert_eq!(sink.write(&rest).await.unwrap(), SinkWriteResult::All);
        }
        sink.close().await.unwrap();
        let sizes = server.read(&topic).into_iter();
        let sizes: Vec<usize> = sizes.map(|record| record.value.unwrap().len()).collect();
        assert_eq!(sizes, [1, 3]);
    }
}

/// Copies duplicate headers, binary data, a tombstone and timestamps between topics with every
/// compression codec.
#[tokio::test]
async fn records_round_trip_unchanged() {
    let server = shared();
    // The records are dated in the past, so the broker's next retention check would delete them.
    let keep_forever = [("retention.ms", "-1")];
    server.create("k9", 1, &keep_forever);
    let headers: Vec<(String, Option<Vec<u8>>)> = vec![
        ("h".into(), Some(vec![0xff, 0])),
        ("h".into(), None),
        ("é".into(), Some(Vec::new())),
    ];
    let record = |key: Option<&[u8]>, value: Option<&[u8]>| KafkaTestRecord {
        timestamp: Some(1_700_000_000_123),
        key: key.map(Into::into),
        value: value.map(Into::into),
        headers: headers.clone(),
        ..KafkaTestRecord::default()
    };
    let records = [
        record(Some(b"\xfe"), Some(b"\x00\xff")),
        record(Some(b""), Some(b"")),
        record(None, Some(&[b'x'; 5000])),
        record(Some(b"gone"), None),
    ];
    server.produce("k9", &records);
    let expected = server.read("k9");
    let mut reader = source::open(server, "k9", json!({}), None).await;
    let messages = reader.read(records.len()).await;
    reader.source.close().await.unwrap();
    assert_eq!(messages[0].event_time_ms, Some(1_700_000_000_123));
    for compression in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let topic = format!("k9-{compression}");
        server.create(&topic, 1, &keep_forever);
        let overrides = json!({"compression": compression});
        let mut sink = open(&config(server, &topic, overrides)).await;
        let written = sink.write(&batch(0, messages.clone())).await.unwrap();
        assert_eq!(written, SinkWriteResult::All, "{compression}");
        sink.close().await.unwrap();
        assert_eq!(server.read(&topic), expected, "{compression}");
    }
}

#[tokio::test]
async fn commit_marker_is_not_lag_and_open_transaction_is_reported() {
    let server = shared();
    server.create("k4", 1, &[]);
    let record = [KafkaTestRecord::new("k", "v")];
    server.produce_in("k4", &record, "k4-closed", "commit");
    let mut reader = source::open(server, "k4", json!({}), None).await;
    reader.read(1).await;
    let has_zero_lag = |report: &SourceReport| {
        let mut gauges = report.gauges.iter();
        gauges
            .any(|gauge| gauge.name == "lag_records" && gauge.value == 0.0)
            .then_some(())
    };
    reader.wait_for_report(has_zero_lag).await;
    server.produce_in("k4", &record, "k4-open", "open");
    let warning = reader
        .wait_for_report(|report| report.warning.clone())
        .await;
    assert_eq!(
        warning,
        "`k4/0` is blocked by another producer's open transaction"
    );
    server.end("k4-open", "abort");
    reader.source.close().await.unwrap();
}

#[tokio::test]
#[ignore = "long: restarts Kafka and waits for two sinks to recover"]
async fn outage_longer_than_all_timeouts_loses_nothing() {
    let mut server = killable_server().await;
    let second = batch(1, vec![Message::new("2", "b")]);
    let mut sinks = Vec::new();
    for (topic, exactly_once) in [("k6-once", true), ("k6-apart", false)] {
        server.create(topic, 1, &[]);
        let mut sink = open(&config(
            &server,
            topic,
            json!({"exactly_once": exactly_once}),
        ))
        .await;
        let first = batch(0, vec![Message::new("1", "a")]);
        sink.write(&first).await.unwrap();
        sinks.push((topic, sink));
    }
    server.kill();
    // With time paused, the clock auto-advances whenever the runtime is idle.
    tokio::time::pause();
    for (topic, sink) in &mut sinks {
        let error = sink.write(&second).await.expect_err("the broker is down");
        let policy = error.kind().policy();
        assert_eq!(policy, ErrorPolicy::Pause, "{topic}: {}", error.report());
    }
    tokio::time::resume();
    server.restart();
    for (topic, mut sink) in sinks {
        while let Err(error) = sink.write(&second).await {
            let policy = error.kind().policy();
            assert_eq!(policy, ErrorPolicy::Pause, "{topic}: {}", error.report());
        }
        sink.close().await.unwrap();
        let records = server.read(topic).into_iter();
        let values: Vec<_> = records.map(|record| record.value.unwrap()).collect();
        assert_eq!(values, [b"a", b"b"], "{topic}");
    }
}

#[tokio::test]
async fn refreshes_topic_metadata_after_long_idle_period() {
    let server = shared();
    server.create("silent", 1, &[]);
    let mut sink = open(&config(server, "silent", json!({}))).await;
    for number in 0..3 {
        let input = batch(number, vec![Message::new("1", "x")]);
        assert_eq!(sink.write(&input).await.unwrap(), SinkWriteResult::All);
        // The client caches topic metadata for five minutes.
        tokio::time::pause();
        tokio::time::advance(Duration::from_mins(20)).await;
        tokio::time::resume();
    }
    sink.close().await.unwrap();
    assert_eq!(server.read("silent").len(), 3);
}
