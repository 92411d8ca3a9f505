//! Message properties, retained messages, shared subscriptions and sessions.

use hermod_sdk::{Message, MessageMetadata, RecordOutcome, ResumeMode};
use hermod_testkit::MosquittoTestBroker;
use serde_json::json;

use super::{
    MqttTestReader, VERSIONS, batch, broker_config, open_sink, payload, source, source_context,
    unique_name, write,
};

#[tokio::test]
async fn headers_round_trip_with_mqtt_5() {
    let (server, topic) = (MosquittoTestBroker::shared(), unique_name("headers"));
    let config = json!({"topics": [format!("{topic}/+")], "client_id": topic, "version": "v5"});
    let mut reader = MqttTestReader::open(&broker_config(server, &config), None).await;
    let topic_template = format!("{topic}/{{table}}");
    let mut writer = open_sink(&broker_config(
        server,
        &json!({"topic": topic_template, "version": "v5"}),
    ))
    .await;
    let mut message = Message::new("1", "{}")
        .with_table("orders")
        .with_header("trace", "1")
        .with_header("MQTT-Response-Topic", "answers")
        .with_header("MQTT-Correlation-Data", vec![0xff, 0])
        .with_header("trace", "2");
    message
        .metadata
        .set(MessageMetadata::CONTENT_TYPE, "application/json");
    let invalid = Message::new("2", "{}")
        .with_table("x")
        .with_header("odd", vec![0xff]);
    let outcomes = write(&mut *writer, &batch([message, invalid])).await;
    assert!(matches!(&outcomes[1], RecordOutcome::Rejected { reason } if reason.contains("`odd`")));
    let received = reader.messages(1).await.remove(0);
    assert_eq!(received.table, format!("{topic}/orders"));
    let headers = received.headers().iter();
    let headers: Vec<_> = headers.map(|(name, value)| (&**name, &value[..])).collect();
    // The broker forwards standard properties before user properties.
    for header in [
        ("MQTT-Response-Topic", &b"answers"[..]),
        ("MQTT-Correlation-Data", &[0xff, 0]),
        ("Content-Type", b"application/json"),
    ] {
        assert!(headers.contains(&header), "{headers:?}");
    }
    let traces = headers.iter().filter(|(name, _)| *name == "trace");
    let traces: Vec<_> = traces.map(|(_, value)| *value).collect();
    assert_eq!(traces, [b"1", b"2"]);
    let content_type = received.metadata.get(MessageMetadata::CONTENT_TYPE);
    assert_eq!(content_type.unwrap(), "application/json");
}

#[tokio::test]
async fn retained_message_is_flagged_and_delivered_once() {
    let server = MosquittoTestBroker::shared();
    for version in VERSIONS {
        let topic = unique_name("retained");
        let mut writer = open_sink(&broker_config(
            server,
            &json!({"topic": topic, "retain": true}),
        ))
        .await;
        write(&mut *writer, &batch([Message::new("1", "old")])).await;
        let config = json!({"topics": [topic], "client_id": topic, "version": version});
        let config = broker_config(server, &config);
        let mut reader = MqttTestReader::open(&config, None).await;
        write(&mut *writer, &batch([Message::new("2", "new")])).await;
        let messages = reader.messages(2).await;
        let is_retained = |message: &Message| message.metadata.get("mqtt_retained").is_some();
        let marked: Vec<_> = messages
            .iter()
            .map(|one| (payload(one), is_retained(one)))
            .collect();
        assert_eq!(marked, [("old".into(), true), ("new".into(), false)]);
        reader.acknowledge().await;
        let position = reader.close().await;
        let mut reader = MqttTestReader::open(&config, position).await;
        server.publish(&["-t", &topic, "-q", "1"], "later");
        assert_eq!(reader.payloads(1).await, ["later"]);
        // An empty payload clears the retained message.
        write(&mut *writer, &batch([Message::new("3", "")])).await;
        let retained = server.subscribe(&["-t", &topic, "--retained-only", "-W", "1", "-E"]);
        assert_eq!(retained, "");
    }
}

#[tokio::test]
async fn shared_subscription_splits_messages_between_members() {
    let (server, topic) = (MosquittoTestBroker::shared(), unique_name("shared"));
    let config = |member: &str| {
        let client = format!("{topic}-{member}");
        broker_config(
            server,
            &json!({"topics": [format!("$share/g/{topic}/#")], "client_id": client}),
        )
    };
    let (mut first, mut second) = (
        MqttTestReader::open(&config("one"), None).await,
        MqttTestReader::open(&config("two"), None).await,
    );
    server.publish(&["-t", &format!("{topic}/x"), "-q", "1"], "1\n2\n3\n4");
    let mut payloads = [first.payloads(2).await, second.payloads(2).await].concat();
    payloads.sort();
    assert_eq!(payloads, ["1", "2", "3", "4"]);
}

/// The position is stored atomically with the messages, so later redeliveries are recognized.
#[tokio::test]
async fn qos_2_drops_redeliveries_but_not_new_messages() {
    for version in VERSIONS {
        let mut server = MosquittoTestBroker::start();
        let topic = unique_name("once");
        let config = json!({"topics": [topic], "client_id": topic, "version": version, "qos": 2});
        let config = broker_config(&server, &config);
        let send =
            |server: &MosquittoTestBroker, text| server.publish(&["-t", &topic, "-q", "2"], text);
        let mut reader = MqttTestReader::open(&config, None).await;
        send(&server, "1\n2");
        assert_eq!(reader.payloads(2).await, ["1", "2"]);
        // The messages are stored, but the connection breaks before they are acknowledged.
        let position = reader.position.clone();
        drop(reader);
        send(&server, "3");
        let mut reader = MqttTestReader::open(&config, position).await;
        assert_eq!(reader.payloads(1).await, ["3"]);
        reader.acknowledge().await;
        send(&server, "4");
        assert_eq!(reader.payloads(1).await, ["4"]);
        let position = reader.position.clone();
        drop(reader);
        // A broker that has lost its state restarts its packet IDs.
        server.kill();
        std::fs::remove_file(server.folder().join("mosquitto.db")).ok();
        server.launch();
        let mut reader = MqttTestReader::open(&config, position).await;
        let warning = reader.source.report().warning.unwrap();
        assert!(warning.contains("lost the session"), "{warning}");
        assert_eq!(reader.read().await.unwrap(), [], "position only");
        reader.acknowledge().await;
        send(&server, "5\n6\n7\n8");
        assert_eq!(reader.payloads(4).await, ["5", "6", "7", "8"]);
    }
}

#[tokio::test]
async fn discovers_and_samples_topics_and_removes_session_with_source() {
    let server = MosquittoTestBroker::start();
    server.publish(&["-t", "kept/a", "-r"], "1");
    server.publish(&["-t", "kept/b", "-r"], "2");
    let config = broker_config(&server, &json!({"topics": ["kept/#"]}));
    let factory = source(&config);
    let topics = factory.discover().await.unwrap();
    let names: Vec<_> = topics.iter().map(|topic| &*topic.name).collect();
    assert_eq!(names, ["kept/a", "kept/b"]);
    let sample = factory.sample(&topics[1], 1).await.unwrap();
    assert_eq!(sample.iter().map(payload).collect::<Vec<_>>(), ["2"]);
    let mut reader = MqttTestReader::open(&config, None).await;
    assert_eq!(reader.payloads(2).await, ["1", "2"]);
    let position = reader.close().await;
    factory.remove(&source_context()).await.unwrap();
    let reader = MqttTestReader::open(&config, position).await;
    assert!(
        reader.source.report().warning.is_some(),
        "the session is gone"
    );
}

#[test]
fn only_persistent_sessions_redeliver() {
    let resume_mode = |overrides| {
        let mut config = broker_config(MosquittoTestBroker::shared(), &overrides);
        config["topics"] = json!(["x"]);
        source(&config).terms().resumes
    };
    assert_eq!(resume_mode(json!({})), ResumeMode::Redelivers);
    assert_eq!(resume_mode(json!({"qos": 0})), ResumeMode::Never);
    assert_eq!(
        resume_mode(json!({"clean_session": true})),
        ResumeMode::Never
    );
}
