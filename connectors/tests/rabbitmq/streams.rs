//! Tests the `rabbitmq` stream source and sink.

use hermod_sdk::{ErrorKind, FindingSeverity};
use hermod_testkit::{RabbitMqTestBroker, SeverableTcpProxy, wait_for_async};
use lapin::types::AMQPValue;
use serde_json::json;

use super::{
    AmqpTestClient, RabbitmqTestReader, config, numbers, open_sink, payload, sink_factory,
    source_factory, text_batch, unique_name, write,
};

#[tokio::test]
async fn resumes_after_stored_offset() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let stream = unique_name("resume");
    client.declare(&stream, "stream", &[]).await;
    // The server stores these in one chunk and always delivers whole chunks.
    client.send(&stream, numbers(0..60)).await;
    let config = config(server.port(), &json!({"stream_name": stream}));
    let mut reader = RabbitmqTestReader::open("rabbitmq", &config, None).await;
    let first = reader.messages(60).await;
    reader.close().await;
    for index in [0, 31, 44] {
        let position = first[index].position.clone();
        let mut reader = RabbitmqTestReader::open("rabbitmq", &config, position).await;
        let next = index as u64 + 1;
        let count = 60 - index - 1;
        assert_eq!(reader.payloads(count).await, numbers(next..60));
        reader.close().await;
    }
}

#[tokio::test]
async fn start_new_begins_at_first_open() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let stream = unique_name("new");
    client.declare(&stream, "stream", &[]).await;
    client.send(&stream, ["old".to_owned()]).await;
    // The start position is a timestamp with one-second resolution.
    tokio::time::sleep(std::time::Duration::from_millis(1100)).await;
    let config = config(
        server.port(),
        &json!({"stream_name": stream, "start": "new"}),
    );
    let mut reader = RabbitmqTestReader::open("rabbitmq", &config, None).await;
    assert_eq!(reader.read_batch().await.unwrap(), [], "position only");
    let position = reader.close().await;
    client.send(&stream, ["between".to_owned()]).await;
    let mut reader = RabbitmqTestReader::open("rabbitmq", &config, position).await;
    assert_eq!(reader.payloads(1).await, ["between"]);
}

#[tokio::test]
async fn counts_and_reports_messages_lost_to_retention() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let stream = unique_name("short");
    let retention_limits = [
        ("x-max-length-bytes", AMQPValue::LongInt(20_000)),
        ("x-stream-max-segment-size-bytes", AMQPValue::LongInt(5_000)),
    ];
    client.declare(&stream, "stream", &retention_limits).await;
    let padded = |n: u64| format!("{n:0100}");
    client.send(&stream, (0..10).map(padded)).await;
    let strict = config(server.port(), &json!({"stream_name": stream}));
    let mut reader = RabbitmqTestReader::open("rabbitmq", &strict, None).await;
    reader.messages(10).await;
    let position = reader.close().await;
    // The server applies retention whenever a segment fills up.
    for n in 0..100 {
        client
            .send(&stream, (10 + n * 10..20 + n * 10).map(padded))
            .await;
    }
    let error = wait_for_async("retention to discard messages", async || {
        RabbitmqTestReader::try_open("rabbitmq", &strict, position.clone())
            .await
            .err()
    })
    .await;
    let report = error.report();
    assert!(error.is_gap(), "{report}");
    assert!(
        report.contains("were discarded before they were read"),
        "{report}"
    );
    assert!(
        report.contains("read is 9, but the stream now starts at"),
        "{report}"
    );
    let tolerant = json!({"stream_name": stream, "on_loss": "continue"});
    let tolerant = config(server.port(), &tolerant);
    let mut reader = RabbitmqTestReader::open("rabbitmq", &tolerant, position).await;
    let first: u64 = reader.payloads(1).await[0].parse().unwrap();
    assert!(first > 10, "{first}");
    let warning = reader.source.report().warning.unwrap();
    assert!(warning.contains("were discarded"), "{warning}");
}

#[tokio::test]
#[ignore = "long: a rarer case on a slow server"]
async fn detects_recreated_stream_even_if_it_is_longer() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let stream = unique_name("anew");
    client.declare(&stream, "stream", &[]).await;
    client.send(&stream, numbers(0..5)).await;
    let config = config(server.port(), &json!({"stream_name": stream}));
    let mut reader = RabbitmqTestReader::open("rabbitmq", &config, None).await;
    reader.messages(5).await;
    let position = reader.close().await;
    client.delete(&stream).await;
    client.declare(&stream, "stream", &[]).await;
    for (messages, expected) in [
        (0..2, "ends at offset 1"),
        (2..9, "differs from the one that was read"),
    ] {
        client
            .send(&stream, messages.map(|n| format!("new {n}")))
            .await;
        let opened = RabbitmqTestReader::try_open("rabbitmq", &config, position.clone()).await;
        let error = opened.map(drop).unwrap_err();
        assert!(error.is_gap(), "{}", error.report());
        assert!(error.report().contains(expected), "{}", error.report());
    }
}

#[tokio::test]
async fn disconnects_leave_no_gap() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let stream = unique_name("cut");
    client.declare(&stream, "stream", &[]).await;
    client.send(&stream, numbers(0..500)).await;
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let overrides = json!({"stream_name": stream, "prefetch": 100});
    let config = config(proxy.port(), &overrides);
    let mut reader = RabbitmqTestReader::open("rabbitmq", &config, None).await;
    let mut received = reader.payloads(1).await;
    while received.len() < 500 {
        proxy.cut();
        loop {
            match reader.read_batch().await {
                Ok(messages) => received.extend(messages.iter().map(payload)),
                Err(error) => {
                    assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
                    break;
                }
            }
            if received.len() == 500 {
                break;
            }
        }
        reader = RabbitmqTestReader::open("rabbitmq", &config, reader.position).await;
        if received.len() < 500 {
            received.extend(reader.payloads(1).await);
        }
    }
    assert_eq!(received, numbers(0..500));
}

#[tokio::test]
async fn sink_creates_stream_and_sample_returns_newest_messages() {
    let server = RabbitMqTestBroker::shared().read().await;
    let stream = unique_name("made");
    let overrides = json!({"stream_name": stream, "create": true});
    let config = config(server.port(), &overrides);
    let factory = sink_factory("rabbitmq", &config);
    let findings = factory.check().await.unwrap();
    assert!(findings[0].text.contains("does not fsync"), "{findings:?}");
    assert_eq!(findings[1].weight, FindingSeverity::Note, "{findings:?}");
    let mut sink = open_sink("rabbitmq", &config).await;
    write(&mut *sink, &text_batch(&["1", "2", "3"])).await;
    let source_config = super::config(server.port(), &json!({"stream_name": stream}));
    let factory = source_factory("rabbitmq", &source_config);
    assert_eq!(factory.check().await.unwrap(), []);
    let discovered = factory.discover().await.unwrap();
    let sample = factory.sample(&discovered[0], 1).await.unwrap();
    assert_eq!(sample.iter().map(payload).collect::<Vec<_>>(), ["text 3"]);
}
