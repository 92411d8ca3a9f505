//! Tests the `rabbitmq_queue` source and sink.

use hermod_sdk::{ErrorKind, FindingSeverity, Message, MessageMetadata, RecordOutcome, ResumeMode};
use hermod_testkit::{RabbitMqTestBroker, SeverableTcpProxy};
use lapin::{
    BasicProperties, ExchangeKind,
    options::{ExchangeDeclareOptions, QueueBindOptions},
    types::{AMQPValue, FieldTable},
};
use serde_json::json;

use super::{
    AmqpTestClient, RabbitmqTestReader, batch, config, numbers, open_sink, payload, sink_factory,
    source_factory, text_batch, unique_name, write,
};

#[tokio::test]
async fn message_round_trips_with_headers_and_properties() {
    let server = RabbitMqTestBroker::shared().read().await;
    let queue = unique_name("whole");
    let config = config(
        server.port(),
        &json!({"queue_name": queue, "create": "classic"}),
    );
    let mut sink = open_sink("rabbitmq_queue", &config).await;
    let mut message = Message::new("id-1", r#"{"n":1.50}"#)
        .with_header("trace", vec![0xff, 0])
        .with_header("trace", "2");
    message
        .metadata
        .set(MessageMetadata::CONTENT_TYPE, "application/json");
    message.metadata.set("correlation_id", "c-1");
    message.event_time_ms = Some(1_767_225_600_000);
    write(&mut *sink, &batch([message.clone()])).await;
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    let received = reader.messages(1).await.remove(0);
    assert_eq!(
        (&received.id, &received.payload),
        (&message.id, &message.payload)
    );
    assert_eq!(received.headers(), message.headers());
    assert_eq!(received.event_time_ms, message.event_time_ms);
    assert_eq!(&*received.table, &*queue);
    for name in [MessageMetadata::CONTENT_TYPE, "correlation_id"] {
        assert_eq!(received.metadata.get(name), message.metadata.get(name));
    }
    reader.acknowledge().await;
    reader.close().await;
    assert_eq!(
        AmqpTestClient::connect(&server).await.list(&queue).await,
        []
    );
}

/// A lost connection holds its unacknowledged messages until the server's heartbeat timeout.
#[tokio::test]
async fn newer_messages_do_not_overtake_those_held_by_lost_connection() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    for kind in ["classic", "quorum"] {
        let queue = unique_name("order");
        client.declare(&queue, kind, &[]).await;
        client.send(&queue, numbers(0..10)).await;
        let overrides = json!({"queue_name": queue, "prefetch": 5});
        let config = config(server.port(), &overrides);
        let mut lost = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
        assert_eq!(lost.payloads(5).await, numbers(0..5));
        let error = RabbitmqTestReader::try_open("rabbitmq_queue", &config, None).await;
        let error = error.map(drop).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
        assert!(
            error.report().contains("still has other consumers"),
            "{}",
            error.report()
        );
        lost.close().await;
        let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
        assert_eq!(reader.payloads(5).await, numbers(0..5), "{kind}");
        reader.close().await;
    }
}

#[tokio::test]
async fn redelivered_stored_messages_are_skipped_and_acknowledged() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let queue = unique_name("known");
    client.declare(&queue, "classic", &[]).await;
    client.send(&queue, numbers(0..6)).await;
    let proxy = SeverableTcpProxy::to(server.port()).await;
    let config = config(proxy.port(), &json!({"queue_name": queue, "prefetch": 4}));
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    assert_eq!(reader.payloads(4).await, numbers(0..4));
    proxy.cut();
    let error = reader.read_batch().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, reader.position).await;
    // The server sends the last two only after two of the redelivered messages are acknowledged.
    let mut received = Vec::new();
    while received.len() < 2 {
        received.extend(reader.read_batch().await.unwrap().iter().map(payload));
        reader.acknowledge().await;
    }
    assert_eq!(received, numbers(4..6));
    reader.close().await;
    assert_eq!(client.list(&queue).await, []);
}

#[tokio::test]
async fn messages_without_id_get_unique_ids() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let queue = unique_name("anonymous");
    client.declare(&queue, "classic", &[]).await;
    for _ in 0..3 {
        let sent = client.publish(&queue, b"ping", BasicProperties::default());
        drop(sent.await);
    }
    client.channel.wait_for_confirms().await.unwrap();
    let config = config(server.port(), &json!({"queue_name": queue}));
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    let mut ids: Vec<_> = reader.messages(3).await.into_iter().map(|m| m.id).collect();
    ids.dedup();
    assert_eq!(ids.len(), 3);
    // They cannot be deduplicated, so all are redelivered.
    let position = reader.close().await;
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, position).await;
    assert_eq!(reader.payloads(3).await, ["ping"; 3]);
}

#[tokio::test]
async fn rejects_only_unroutable_message() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let (exchange, queue) = (unique_name("exchange"), unique_name("orders"));
    client.declare(&queue, "classic", &[]).await;
    let options = ExchangeDeclareOptions::default();
    let (name, no_arguments) = (&*exchange, FieldTable::default());
    let declaration = client.channel.exchange_declare(
        name.into(),
        ExchangeKind::Topic,
        options,
        no_arguments.clone(),
    );
    declaration.await.unwrap();
    let options = QueueBindOptions::default();
    let binding = client.channel.queue_bind(
        (&*queue).into(),
        name.into(),
        "cdc.orders".into(),
        options,
        no_arguments,
    );
    binding.await.unwrap();
    let overrides = json!({"exchange": exchange, "queue_name": "cdc.{table}"});
    let mut sink = open_sink("rabbitmq_queue", &config(server.port(), &overrides)).await;
    let message = |id: &'static str, table: &'static str| Message::new(id, id).with_table(table);
    let messages = [
        message("1", "orders"),
        message("2", "others"),
        message("3", "orders"),
        message("4", ""),
    ];
    let outcomes = write(&mut *sink, &batch(messages)).await;
    let reason = |index: usize| match &outcomes[index] {
        RecordOutcome::Rejected { reason } => &**reason,
        outcome => panic!("{outcome:?}"),
    };
    assert!(reason(1).contains("NO_ROUTE"), "{}", reason(1));
    assert!(reason(3).contains("no {table}"), "{}", reason(3));
    assert_eq!(
        (&outcomes[0], &outcomes[2]),
        (&RecordOutcome::Written, &RecordOutcome::Written)
    );
    let queued = client.list(&queue).await;
    let queued: Vec<_> = queued.iter().map(|message| message.data.clone()).collect();
    assert_eq!(queued, [b"1", b"3"]);
}

#[tokio::test]
async fn full_queue_pauses_sink_and_preserves_order() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let queue = unique_name("full");
    let arguments = [
        ("x-max-length", AMQPValue::LongInt(5)),
        ("x-overflow", AMQPValue::LongString("reject-publish".into())),
    ];
    client.declare(&queue, "classic", &arguments).await;
    let config = config(server.port(), &json!({"queue_name": queue}));
    let mut sink = open_sink("rabbitmq_queue", &config).await;
    let payloads = numbers(0..30);
    let message = |text: &String| Message::new(text.clone(), text.clone());
    let mut unsent: Vec<Message> = payloads.iter().map(message).collect();
    let (mut reader, mut received) = (None, Vec::new());
    while !unsent.is_empty() {
        match sink.write(&batch(unsent.clone())).await {
            Ok(hermod_sdk::SinkWriteResult::All) => break,
            Ok(hermod_sdk::SinkWriteResult::Each(outcomes)) => {
                let is_retry =
                    |outcome: &RecordOutcome| matches!(outcome, RecordOutcome::Retry { .. });
                let written = outcomes.iter().position(is_retry).unwrap();
                assert!(written > 0 && outcomes[written..].iter().all(is_retry));
                unsent.drain(..written);
            }
            Err(error) => assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report()),
        }
        if reader.is_none() {
            reader = Some(RabbitmqTestReader::open("rabbitmq_queue", &config, None).await);
        }
        let reader = reader.as_mut().unwrap();
        received.extend(reader.payloads(1).await);
        reader.acknowledge().await;
    }
    let reader = reader.as_mut().expect("the queue was full");
    while received.last() != payloads.last() {
        received.extend(reader.payloads(1).await);
        reader.acknowledge().await;
    }
    // Duplicates are allowed, but first deliveries must be in order.
    let mut first_deliveries: Vec<String> = Vec::new();
    for text in received {
        if !first_deliveries.contains(&text) {
            first_deliveries.push(text);
        }
    }
    assert_eq!(first_deliveries, payloads);
}

#[tokio::test]
async fn check_reports_queue_findings() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let [classic, quorum, safe, stream] = ["c", "q", "s", "t"].map(unique_name);
    client.declare(&classic, "classic", &[]).await;
    client.declare(&quorum, "quorum", &[]).await;
    let dead_letter_exchange = AMQPValue::LongString("dead".into());
    client
        .declare(
            &safe,
            "quorum",
            &[("x-dead-letter-exchange", dead_letter_exchange)],
        )
        .await;
    client.declare(&stream, "stream", &[]).await;
    let check = async |overrides: serde_json::Value| {
        let factory = source_factory("rabbitmq_queue", &config(server.port(), &overrides));
        let findings = factory.check().await.unwrap();
        let texts = findings
            .into_iter()
            .map(|reported| (reported.weight, reported.text));
        texts.collect::<Vec<_>>()
    };
    assert_eq!(check(json!({"queue_name": classic})).await, []);
    assert_eq!(check(json!({"queue_name": safe})).await, []);
    let reported = check(json!({"queue_name": quorum})).await;
    assert!(
        reported[0].1.contains("no dead-letter exchange"),
        "{reported:?}"
    );
    let reported = check(json!({"queue_name": classic, "create": "quorum"})).await;
    assert!(
        reported[0]
            .1
            .contains("has type classic, but `create` specifies quorum"),
        "{reported:?}"
    );
    let reported = check(json!({"queue_name": stream})).await;
    assert_eq!(reported[0].0, FindingSeverity::Fault, "{reported:?}");
    let reported = check(json!({"queue_name": "missing"})).await;
    assert_eq!(reported[0].0, FindingSeverity::Fault, "{reported:?}");
    let reported = check(json!({"queue_name": "missing", "create": "quorum"})).await;
    assert_eq!(reported[0].0, FindingSeverity::Note, "{reported:?}");
    let sink = sink_factory(
        "rabbitmq_queue",
        &config(server.port(), &json!({"queue_name": stream})),
    );
    let reported = sink.check().await.unwrap();
    assert!(reported[0].text.contains("does not fsync"), "{reported:?}");
    let discovered = sink.discover().await.unwrap();
    assert_eq!(&*discovered[0].name, &*stream);
}

#[tokio::test]
async fn reports_missing_queue_or_wrong_queue_type() {
    let server = RabbitMqTestBroker::shared().read().await;
    let client = AmqpTestClient::connect(&server).await;
    let (stream, queue) = (unique_name("stream"), unique_name("queue"));
    client.declare(&stream, "stream", &[]).await;
    client.declare(&queue, "classic", &[]).await;
    for (kind, key, name, expected) in [
        (
            "rabbitmq_queue",
            "queue_name",
            "missing",
            "queue `missing` does not exist",
        ),
        (
            "rabbitmq_queue",
            "queue_name",
            &*stream,
            "Use the connector type `rabbitmq`",
        ),
        (
            "rabbitmq",
            "stream_name",
            "missing",
            "stream `missing` does not exist",
        ),
        (
            "rabbitmq",
            "stream_name",
            &*queue,
            "Use the connector type `rabbitmq_queue`",
        ),
    ] {
        let config = config(server.port(), &json!({key: name}));
        let opened = RabbitmqTestReader::try_open(kind, &config, None).await;
        let error = opened.map(drop).unwrap_err();
        let report = error.report();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED, "{report}");
        assert!(report.contains(expected), "{report}");
    }
    let missing = config(server.port(), &json!({"queue_name": "missing"}));
    let mut sink = open_sink("rabbitmq_queue", &missing).await;
    let error = sink.write(&text_batch(&["1", "2"])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    let report = error.report();
    assert!(
        report.contains("queue `missing` does not exist"),
        "{report}"
    );
    let error = source_factory("rabbitmq_queue", &missing).probe().await;
    assert!(error.unwrap_err().report().contains("`create`"));
}

#[test]
fn queue_redelivers_and_stream_resumes_anywhere() {
    let resume_mode = |kind, key: &str| {
        let config = config(1, &json!({key: "x"}));
        source_factory(kind, &config).terms().resumes
    };
    assert_eq!(
        resume_mode("rabbitmq_queue", "queue_name"),
        ResumeMode::Redelivers
    );
    assert_eq!(resume_mode("rabbitmq", "stream_name"), ResumeMode::Anywhere);
}

#[tokio::test]
async fn json_format_sends_whole_message() {
    let server = RabbitMqTestBroker::shared().read().await;
    let queue = unique_name("json");
    let overrides = json!({"queue_name": queue, "create": "quorum", "format": "json"});
    let config = config(server.port(), &overrides);
    let mut sink = open_sink("rabbitmq_queue", &config).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    let source_config = json!({"queue_name": queue});
    let config = super::config(server.port(), &source_config);
    let mut reader = RabbitmqTestReader::open("rabbitmq_queue", &config, None).await;
    let message = payload(&reader.messages(1).await[0]);
    assert!(message.starts_with(r#"{"id":"1""#), "{message}");
}
