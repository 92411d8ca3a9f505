//! Regression tests for failures known from other NATS clients.

use std::time::Duration;

use async_nats::jetstream::{consumer, stream};
use hermod_sdk::{ErrorPolicy, Message, RecordOutcome};
use hermod_testkit::NatsTestServer;
use serde_json::json;

use super::{NatsTestClient, NatsTestReader, batch, no_overrides, open_sink, reasons, write};

fn numbered_messages(range: std::ops::Range<u32>) -> Vec<Message> {
    let message = |number: u32| Message::new(format!("id-{number}"), number.to_string());
    range.map(message).collect()
}

#[tokio::test]
async fn reports_recreated_stream_as_gap_unless_configured_to_continue() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    for number in 0..9 {
        client.send(format!("{name}.x"), number.to_string()).await;
    }
    let mut reader = NatsTestReader::open(&*client.source(&name, no_overrides()), None).await;
    reader.payloads(9).await;
    client.context.delete_stream(&name).await.unwrap();
    client
        .create_named_stream(&name, stream::Config::default())
        .await;
    client.send(format!("{name}.x"), "new".to_owned()).await;

    let opened = NatsTestReader::try_open(
        &*client.source(&name, no_overrides()),
        reader.position.clone(),
    )
    .await;
    let error = opened.err().expect("the recreated stream must be detected");
    assert!(error.is_gap());
    let report = error.report();
    assert!(
        report.contains("was recreated at") && report.contains("`on_loss`"),
        "{report}"
    );
    let tolerant = client.source(&name, json!({"on_loss": "continue"}));
    let mut reader = NatsTestReader::open(&*tolerant, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["new"]);
}

#[tokio::test]
async fn recreates_deleted_consumer_at_stored_position() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let source = client.source(&name, no_overrides());
    let mut reader = NatsTestReader::open(&*source, None).await;
    client.send(format!("{name}.x"), "1".to_owned()).await;
    assert_eq!(reader.payloads(1).await, ["1"]);
    let stream = client.context.get_stream(&name).await.unwrap();
    stream.delete_consumer("hermod-test-in").await.unwrap();
    client.send(format!("{name}.x"), "2".to_owned()).await;
    let error = reader.read_batch().await.unwrap_err();
    assert_eq!(
        error.kind().policy(),
        ErrorPolicy::Pause,
        "{}",
        error.report()
    );
    let mut reader = NatsTestReader::open(&*source, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["2"]);
}

#[tokio::test]
async fn verifies_duplicates_reported_by_server() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let messages = batch(numbered_messages(0..3));
    let mut first_sink = open_sink(&*client.sink(&format!("{name}.one"), no_overrides())).await;
    for _ in 0..2 {
        assert_eq!(
            write(&mut *first_sink, &messages).await,
            [const { RecordOutcome::Written }; 3]
        );
    }
    assert_eq!(client.stored_messages(&name).await.len(), 3);
    // The same messages on another subject of the stream are not duplicates, but the server would
    // drop them.
    let second_subject = format!("{name}.two");
    let mut sink = open_sink(&*client.sink(&second_subject, no_overrides())).await;
    let outcomes = write(&mut *sink, &messages).await;
    for reason in reasons(&outcomes) {
        assert!(
            reason.contains("Include the subject in `message_id`"),
            "{reason}"
        );
    }
    let per_subject = client.sink(&second_subject, json!({"message_id": "{subject}:{id}"}));
    let mut sink = open_sink(&*per_subject).await;
    assert_eq!(
        write(&mut *sink, &messages).await,
        [const { RecordOutcome::Written }; 3]
    );
    let stored = client.stored_messages(&name).await;
    assert_eq!(stored.len(), 6);
    assert_eq!(stored[3].1, format!("{second_subject}:id-0"));
}

#[tokio::test]
async fn i3_different_message_with_a_known_id_is_rejected_after_a_restart() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let factory = client.sink(&format!("{name}.x"), no_overrides());
    write(
        &mut *open_sink(&*factory).await,
        &batch([Message::new("1", "a")]),
    )
    .await;
    let outcomes = write(
        &mut *open_sink(&*factory).await,
        &batch([Message::new("1", "b")]),
    )
    .await;
    assert!(reasons(&outcomes)[0].contains("already has another message"));
}

#[tokio::test]
async fn intentional_resend_needs_new_id() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let mut sink = open_sink(&*client.sink(&format!("{name}.x"), no_overrides())).await;
    let message = |id: &'static str| batch([Message::new(id, "redriven")]);
    for id in ["1", "1", "1-again"] {
        assert_eq!(
            write(&mut *sink, &message(id)).await,
            [RecordOutcome::Written]
        );
    }
    assert_eq!(client.stored_messages(&name).await.len(), 2);
}

#[tokio::test]
async fn consumer_is_durable_and_never_expires() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let _reader = NatsTestReader::open(&*client.source(&name, no_overrides()), None).await;
    let stream = client.context.get_stream(&name).await.unwrap();
    let info = stream.consumer_info("hermod-test-in").await.unwrap();
    assert_eq!(info.config.durable_name.as_deref(), Some("hermod-test-in"));
    assert_eq!(info.config.inactive_threshold, Duration::ZERO);
    assert_eq!(info.config.ack_policy, consumer::AckPolicy::All);
}

#[tokio::test]
async fn lost_acknowledgment_loses_no_messages() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let source = client.source(&name, no_overrides());
    let mut reader = NatsTestReader::open(&*source, None).await;
    for number in 0..4 {
        client.send(format!("{name}.x"), number.to_string()).await;
    }
    reader.payloads(4).await;
    let stream = client.context.get_stream(&name).await.unwrap();
    stream.delete_consumer("hermod-test-in").await.unwrap();
    reader.acknowledge().await;
    client.send(format!("{name}.x"), "4".to_owned()).await;
    let mut reader = NatsTestReader::open(&*source, reader.position).await;
    assert_eq!(reader.payloads(1).await, ["4"]);
}

#[tokio::test]
async fn reports_messages_discarded_before_they_were_read() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let stream_config = stream::Config {
        max_messages: 10,
        ..stream::Config::default()
    };
    let name = client.create_stream(stream_config).await;
    for number in 0..10 {
        client.send(format!("{name}.x"), number.to_string()).await;
    }
    let source = client.source(&name, no_overrides());
    let mut reader = NatsTestReader::open(&*source, None).await;
    reader.payloads(4).await;
    for number in 10..30 {
        client.send(format!("{name}.x"), number.to_string()).await;
    }
    let opened = NatsTestReader::try_open(&*source, reader.position.clone()).await;
    let error = opened.err().expect("messages are missing");
    assert!(error.is_gap());
    let report = error.report();
    let expected =
        format!("of stream `{name}` are no longer available: it retains the last 10 messages");
    assert!(report.contains(&expected), "{report}");
    let tolerant = client.source(&name, json!({"on_loss": "continue"}));
    let mut reader = NatsTestReader::open(&*tolerant, reader.position).await;
    assert_eq!(reader.payloads(10).await[0], "20");
}

#[tokio::test]
async fn rejects_only_oversized_messages() {
    let server = NatsTestServer::start_with("max_payload: 7000");
    let client = NatsTestClient::connect(&server).await;
    let stream_config = stream::Config {
        max_message_size: 2000,
        ..stream::Config::default()
    };
    let name = client.create_stream(stream_config).await;
    let mut sink = open_sink(&*client.sink(&format!("{name}.x"), no_overrides())).await;
    let sized = |id: &'static str, size: usize| Message::new(id, vec![b'x'; size]);
    let messages = [
        sized("1", 10),
        sized("2", 9000),
        sized("3", 3000),
        sized("4", 10),
    ];
    let outcomes = write(&mut *sink, &batch(messages)).await;
    let reasons = reasons(&outcomes);
    assert!(matches!(outcomes[1], RecordOutcome::Rejected { .. }));
    assert!(
        reasons[1].contains("limit of 7000") && reasons[1].contains("size of 9"),
        "{reasons:?}"
    );
    assert!(matches!(outcomes[2], RecordOutcome::Rejected { .. }));
    assert!(
        reasons[2].contains("message size exceeds maximum allowed"),
        "{reasons:?}"
    );
    assert_eq!(client.stored_messages(&name).await.len(), 2);
}

#[tokio::test]
async fn does_not_duplicate_messages_after_duplicate_window_expires() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let stream_config = stream::Config {
        duplicate_window: Duration::from_millis(100),
        ..stream::Config::default()
    };
    let name = client.create_stream(stream_config).await;
    let subject = format!("{name}.x");
    let factory = client.sink(&subject, no_overrides());
    let mut sink = open_sink(&*factory).await;
    let messages = batch(numbered_messages(0..5));
    write(&mut *sink, &batch(numbered_messages(0..3))).await;
    drop(sink);
    // Wait until an ID published at about the same time has left the server's duplicate window.
    let mut probes = 0;
    loop {
        let mut headers = async_nats::HeaderMap::new();
        headers.insert("Nats-Msg-Id", "probe");
        let sent = client
            .context
            .publish_with_headers(subject.clone(), headers, "".into());
        let stored = sent.await.unwrap().await.unwrap();
        probes += u32::from(!stored.duplicate);
        if probes == 2 {
            break;
        }
    }
    let mut sink = open_sink(&*factory).await;
    assert_eq!(
        write(&mut *sink, &messages).await,
        [const { RecordOutcome::Written }; 5]
    );
    let stored_messages = client.stored_messages(&name).await;
    let mut ids: Vec<_> = stored_messages
        .iter()
        .map(|(_, id, _)| id.as_str())
        .collect();
    ids.retain(|id| *id != "probe");
    assert_eq!(ids, ["id-0", "id-1", "id-2", "id-3", "id-4"]);
}
