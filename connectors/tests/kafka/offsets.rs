//! Regression tests for offset handling failures known from other Kafka clients.

use std::time::Duration;

use hermod_sdk::{
    ErrorPolicy, Message, ReadLimit, ReadOutcome, RecordOutcome, SinkWriteResult, SourceContext,
};
use hermod_testkit::{KafkaTestRecord, WAIT_TIMEOUT};
use serde_json::json;
use tokio::time::timeout;

use super::{
    batch, config, open as sink, shared,
    source::{LIMIT, factory, open},
};

#[tokio::test]
async fn reports_records_lost_to_retention_as_gap_with_count() {
    let server = shared();
    server.create("k1", 1, &[]);
    let records: Vec<KafkaTestRecord> = (0..10).map(|_| KafkaTestRecord::new("k", "v")).collect();
    server.produce("k1", &records);
    let mut reader = open(server, "k1", json!({}), None).await;
    reader.read(10).await;
    reader.source.close().await.unwrap();
    server.produce("k1", &records);
    server.forget("k1", 0, 15);
    let position = reader.position;
    let mut reader = open(server, "k1", json!({}), position.clone()).await;
    let error = loop {
        match reader.source.read(LIMIT).await {
            Ok(ReadOutcome::Batch(batch)) => assert!(batch.messages.is_empty()),
            Ok(ReadOutcome::End) => panic!("unexpected end of topic"),
            Err(error) => break error,
        }
    };
    assert!(error.is_gap());
    assert!(error.report().contains("; 5 unread"), "{}", error.report());
    reader.source.close().await.unwrap();

    let mut reader = open(server, "k1", json!({"on_loss": "continue"}), position).await;
    assert_eq!(&*reader.read(1).await[0].id, "k1/0/15");
    reader
        .wait_for_report(|report| {
            report
                .warning
                .as_ref()?
                .contains("; 5 unread")
                .then_some(())
        })
        .await;
    reader.source.close().await.unwrap();
}

#[tokio::test]
async fn detects_recreated_topic() {
    let server = shared();
    server.create("k2", 1, &[]);
    server.produce("k2", &[KafkaTestRecord::new("k", "v")]);
    let mut reader = open(server, "k2", json!({}), None).await;
    reader.read(1).await;
    reader.source.close().await.unwrap();
    server.remove("k2");
    server.create("k2", 1, &[]);
    server.produce("k2", &[KafkaTestRecord::new("k", "another")]);
    let config = json!({"brokers": [server.address()], "topics": ["k2"]});
    let cx = SourceContext {
        workflow: "k2".into(),
        source: "s".into(),
        generation: 1,
    };
    let opened = factory(&config).open(reader.position.clone(), cx).await;
    let error = opened.err().expect("the recreated topic must be detected");
    assert!(
        error.is_gap() && error.report().contains("recreated"),
        "{}",
        error.report()
    );
    let mut reader = open(
        server,
        "k2",
        json!({"on_loss": "continue"}),
        reader.position,
    )
    .await;
    assert_eq!(reader.read(1).await[0].payload.bytes(), "another");
    reader.source.close().await.unwrap();
}

#[tokio::test]
async fn i3_topic_recreated_while_running_is_not_read_from_the_old_offset() {
    let server = shared();
    let fill = |count: usize| {
        server.create("k2-live", 1, &[]);
        server.produce("k2-live", &vec![KafkaTestRecord::new("k", "v"); count]);
    };
    fill(1);
    let mut reader = open(server, "k2-live", json!({}), None).await;
    reader.read(1).await;
    server.remove("k2-live");
    fill(3);
    reader
        .try_next()
        .await
        .expect_err("the recreated topic must be detected");
}

#[tokio::test]
async fn reads_partitions_added_while_running_and_after_a_crash() {
    let server = shared();
    server.create("k3-live", 1, &[]);
    let grow = |partition: i32| {
        server.grow("k3-live", partition as u32 + 1);
        let record = KafkaTestRecord {
            partition: Some(partition),
            ..KafkaTestRecord::new("k", "v")
        };
        server.produce("k3-live", &[record]);
    };
    server.produce("k3-live", &[KafkaTestRecord::new("k", "v")]);
    let mut reader = open(server, "k3-live", json!({}), None).await;
    reader.read(1).await;

    grow(1);
    assert_eq!(
        &*timeout(WAIT_TIMEOUT, reader.read(1)).await.unwrap()[0].id,
        "k3-live/1/0"
    );
    // Without `close`, the static member keeps its place and its assignment.
    let position = reader.position.clone();
    drop(reader);
    grow(2);
    let mut reader = open(server, "k3-live", json!({}), position).await;
    assert_eq!(
        &*timeout(WAIT_TIMEOUT, reader.read(1)).await.unwrap()[0].id,
        "k3-live/2/0"
    );
    reader.source.close().await.unwrap();
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn reads_added_partition_from_beginning() {
    let server = shared();
    server.create("k3", 1, &[]);
    server.produce("k3", &[KafkaTestRecord::new("k", "old")]);
    let mut reader = open(server, "k3", json!({"start": "new"}), None).await;
    // The first read reports the start position.
    let ReadOutcome::Batch(initial) = reader.source.read(LIMIT).await.unwrap() else {
        panic!("unexpected end of topic");
    };
    reader.position = Some(initial.position);
    reader.source.close().await.unwrap();
    server.grow("k3", 2);
    let record = KafkaTestRecord {
        partition: Some(1),
        ..KafkaTestRecord::new("k", "new")
    };
    server.produce("k3", &[record]);
    let mut reader = open(server, "k3", json!({"start": "new"}), reader.position).await;
    assert_eq!(&*reader.read(1).await[0].id, "k3/1/0");
    reader.source.close().await.unwrap();
}

#[tokio::test]
#[ignore = "long: a rarer order of requests"]
async fn stale_member_does_not_overwrite_successor_commit() {
    let server = shared();
    server.create("k7", 1, &[]);
    let records: Vec<KafkaTestRecord> = (0..10).map(|_| KafkaTestRecord::new("k", "v")).collect();
    server.produce("k7", &records);
    let mut reader = open(server, "k7", json!({"group_id": "k7"}), None).await;
    let limit = ReadLimit {
        messages: 4,
        ..LIMIT
    };
    let stale_position = loop {
        match reader.source.read(limit).await.unwrap() {
            ReadOutcome::Batch(batch) if batch.messages.is_empty() => {}
            ReadOutcome::Batch(batch) => break batch.position,
            ReadOutcome::End => panic!("unexpected end of topic"),
        }
    };
    // Another group member owned the partition while this source was not being read.
    server.take_over("k7", "k7", 0, 8);
    reader.source.acknowledge(&stale_position).await.unwrap();
    reader.position = Some(stale_position);
    loop {
        let committed = server.committed("k7")[0].2;
        assert!(committed >= 8, "overwritten with {committed}");
        if committed == 10 {
            break;
        }
        let next = timeout(Duration::from_millis(100), reader.try_next()).await;
        if let Ok(Err(error)) = next {
            let policy = error.kind().policy();
            assert_eq!(policy, ErrorPolicy::Pause, "{}", error.report());
            reader = open(server, "k7", json!({"group_id": "k7"}), reader.position).await;
        }
    }
    reader.source.close().await.unwrap();
}

/// No confirmed record is dropped on close, skipped or reordered.
#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn reads_confirmed_records_in_order_with_small_limits() {
    const COUNT: u64 = 3000;
    let server = shared();
    for exactly_once in [true, false] {
        let topic = format!("k10-{exactly_once}");
        server.create(&topic, 1, &[]);
        let mut sink = sink(&config(
            server,
            &topic,
            json!({"exactly_once": exactly_once}),
        ))
        .await;
        for first in (0..COUNT).step_by(300) {
            let messages = (first..first + 300).map(|n| Message::new("1", n.to_string()));
            let written = sink.write(&batch(first, messages.collect())).await.unwrap();
            assert!(
                !matches!(written, SinkWriteResult::Each(outcomes) if outcomes.iter().any(|outcome| *outcome != RecordOutcome::Written))
            );
        }
        sink.close().await.unwrap();
        let mut reader = open(server, &topic, json!({}), None).await;
        let mut next = 0;
        while next < COUNT {
            let limit = ReadLimit {
                messages: 1 + next as usize % 70,
                ..LIMIT
            };
            let ReadOutcome::Batch(batch) = reader.source.read(limit).await.unwrap() else {
                panic!("unexpected end of topic");
            };
            for message in batch.messages {
                assert_eq!(message.payload.bytes(), next.to_string());
                next += 1;
            }
        }
        reader.source.close().await.unwrap();
    }
}
