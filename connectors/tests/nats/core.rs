//! Core NATS subjects, which have no persistence.

use hermod_sdk::{DeliveryGuarantee, ErrorPolicy, FindingSeverity, Message, RecordOutcome};
use hermod_testkit::NatsTestServer;
use serde_json::json;

use super::{NatsTestReader, batch, open_sink, sink, source, write};

#[tokio::test]
async fn receives_only_messages_sent_while_subscribed() {
    let server = NatsTestServer::shared();
    let subject = format!("core{}.all", std::process::id());
    let config = json!({"url": server.url(), "subject": subject});
    let mut writer = open_sink(&*sink("nats_core", &config)).await;
    let message = |id: &'static str| Message::new(id, id).with_header("Trace", "t");
    write(&mut *writer, &batch([message("early")])).await;

    let factory = source("nats_core", &config);
    let mut reader = NatsTestReader::open(&*factory, None).await;
    let messages = batch(["1", "2", "3"].map(message));
    assert_eq!(
        write(&mut *writer, &messages).await,
        [const { RecordOutcome::Written }; 3]
    );
    let mut received = Vec::new();
    while received.len() < 3 {
        received.extend(reader.read_batch().await.unwrap());
    }
    let payloads: Vec<_> = received
        .iter()
        .map(|message| message.payload.bytes())
        .collect();
    assert_eq!(payloads, ["1", "2", "3"]);
    let names: Vec<_> = received[0]
        .headers()
        .iter()
        .map(|(name, _)| &**name)
        .collect();
    assert_eq!(names, ["Nats-Msg-Id", "Trace"]);
    assert_eq!(received[0].table, subject);

    let position = reader.position.clone();
    drop(reader);
    write(&mut *writer, &batch([message("missed")])).await;
    let mut reader = NatsTestReader::open(&*factory, position.clone()).await;
    write(&mut *writer, &batch([message("late")])).await;
    let late = reader.read_batch().await.unwrap();
    assert_eq!(late[0].payload.bytes(), "late");
    assert!(received.iter().all(|earlier| earlier.id != late[0].id));
    // Positions must keep increasing across reopens, for sinks that store them.
    let (earlier, later) = (position.unwrap(), reader.position.unwrap());
    assert!(factory.covers(&later, &earlier).unwrap());
    assert!(!factory.covers(&earlier, &later).unwrap());
}

#[tokio::test]
async fn spec_schema_and_check_all_warn_that_it_is_not_durable() {
    let source = hermod_connectors::source("nats_core").unwrap();
    let sink = hermod_connectors::sink("nats_core").unwrap();
    for (spec, schema) in [(source.spec, source.schema()), (sink.spec, sink.schema())] {
        assert!(spec.title.contains("not durable"));
        assert!(spec.summary.contains("Not durable"));
        let subject = schema["properties"]["subject"]["description"].to_string();
        assert!(subject.contains("not durable"), "{subject}");
    }
    assert!(!source.spec.rereadable);
    assert_eq!(sink.spec.repeats, DeliveryGuarantee::AtLeastOnce);
    let config = json!({"url": NatsTestServer::shared().url(), "subject": "a"});
    let findings = super::source("nats_core", &config).check().await.unwrap();
    assert_eq!(findings[0].weight, FindingSeverity::Warning);
}

#[tokio::test]
async fn queue_group_shares_messages_and_outage_pauses() {
    let mut server = NatsTestServer::start();
    let config = json!({"url": server.url(), "subject": "a", "queue": "q"});
    let factory = source("nats_core", &config);
    let mut readers = [
        NatsTestReader::open(&*factory, None).await,
        NatsTestReader::open(&*factory, None).await,
    ];
    let mut writer = open_sink(&*sink(
        "nats_core",
        &json!({"url": server.url(), "subject": "a"}),
    ))
    .await;
    let all = batch((0..100).map(|n: u32| Message::new(n.to_string(), "x")));
    write(&mut *writer, &all).await;
    let (mut first_count, mut second_count) = (0, 0);
    let [first, second] = &mut readers;
    while first_count + second_count < 100 {
        tokio::select! {
            messages = first.read_batch() => first_count += messages.unwrap().len(),
            messages = second.read_batch() => second_count += messages.unwrap().len(),
        }
    }
    assert!(
        first_count > 0 && second_count > 0,
        "{first_count} and {second_count}"
    );
    server.kill();
    for reader in &mut readers {
        let error = reader.read_batch().await.unwrap_err();
        assert_eq!(error.kind().policy(), ErrorPolicy::Pause);
    }
    assert_eq!(
        writer.write(&all).await.unwrap_err().kind().policy(),
        ErrorPolicy::Pause
    );
    server.restart();
    assert_eq!(write(&mut *writer, &all).await.len(), 100);
}
