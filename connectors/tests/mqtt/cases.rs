//! Regression tests for failures known from other MQTT clients.

use hermod_sdk::{Message, RecordOutcome};
use hermod_testkit::MosquittoTestBroker;
use serde_json::json;

use super::{
    MqttTestReader, VERSIONS, batch, broker_config, open_sink, payload, sink, source, unique_name,
    write,
};

#[tokio::test]
async fn large_message_is_delivered_and_does_not_block_others() {
    let (server, large) = (MosquittoTestBroker::shared(), "x".repeat(1 << 20));
    for version in VERSIONS {
        let topic = unique_name("large");
        let config = json!({"topics": [topic], "client_id": topic, "version": version});
        let config = broker_config(server, &config);
        let position = MqttTestReader::open(&config, None).await.close().await;
        let lines = format!("before\n{large}\nbehind");
        server.publish(&["-t", &topic, "-q", "1"], &lines);
        let mut reader = MqttTestReader::open(&config, position).await;
        let payloads = reader.payloads(3).await;
        assert_eq!(payloads, ["before", &large, "behind"]);
    }
}

#[tokio::test]
async fn acknowledgment_from_previous_connection_is_ignored() {
    let (server, topic) = (MosquittoTestBroker::shared(), unique_name("late"));
    let config = broker_config(server, &json!({"topics": [topic], "client_id": topic}));
    let mut reader = MqttTestReader::open(&config, None).await;
    server.publish(&["-t", &topic, "-q", "1"], "one");
    assert_eq!(reader.payloads(1).await, ["one"]);
    let stale_position = reader.close().await;
    let mut reader = MqttTestReader::open(&config, stale_position.clone()).await;
    assert_eq!(reader.payloads(1).await, ["one"]);
    reader
        .source
        .acknowledge(&stale_position.unwrap())
        .await
        .unwrap();
    let position = reader.close().await;
    let mut reader = MqttTestReader::open(&config, position).await;
    assert_eq!(
        reader.payloads(1).await,
        ["one"],
        "nothing was acknowledged"
    );
    reader.acknowledge().await;
    let position = reader.close().await;
    server.publish(&["-t", &topic, "-q", "1"], "two");
    let mut reader = MqttTestReader::open(&config, position).await;
    assert_eq!(reader.payloads(1).await, ["two"]);
}

#[tokio::test]
async fn forbidden_topic_is_dead_lettered_and_topic_without_subscribers_is_written() {
    let server = MosquittoTestBroker::start_prepared(|dir| {
        std::fs::write(dir.join("rights"), "topic readwrite open/#\n").unwrap();
        "acl_file FOLDER/rights".to_owned()
    });
    for qos in [1, 2] {
        let config = json!({"topic": "{table}", "version": "v5", "qos": qos});
        let mut writer = open_sink(&broker_config(&server, &config)).await;
        let message_to = |topic: &'static str| Message::new(topic, "x").with_table(topic);
        let outcomes = write(
            &mut *writer,
            &batch([
                message_to("open/1"),
                message_to("shut"),
                message_to("open/2"),
            ]),
        )
        .await;
        let [
            RecordOutcome::Written,
            RecordOutcome::Rejected { reason },
            RecordOutcome::Written,
        ] = &outcomes[..]
        else {
            panic!("{outcomes:?}");
        };
        assert!(reason.contains("not authorized"), "{reason}");
        // If every message would be rejected, all are retried until an operator intervenes.
        let config = json!({"topic": "shut", "version": "v5", "qos": qos});
        let mut writer = open_sink(&broker_config(&server, &config)).await;
        let outcomes = write(&mut *writer, &batch([message_to("a"), message_to("b")])).await;
        let is_retry = |outcome: &RecordOutcome| matches!(outcome, RecordOutcome::Retry { .. });
        assert!(outcomes.iter().all(is_retry), "{outcomes:?}");
    }
}

/// Mosquitto 2.0 disconnects without a reason code, even with MQTT 5. If a broker does send the
/// reason, the workflow stops.
#[tokio::test]
async fn reports_client_id_in_use() {
    let (server, topic) = (MosquittoTestBroker::shared(), unique_name("two"));
    for version in VERSIONS {
        let config = json!({"topics": [topic], "client_id": topic, "version": version});
        let config = broker_config(server, &config);
        let mut first = MqttTestReader::open(&config, None).await;
        let mut second = MqttTestReader::open(&config, None).await;
        let error = loop {
            // The first read may return only a position.
            match first.read().await {
                Ok(messages) => assert_eq!(messages, []),
                Err(error) => break error,
            }
        };
        let report = error.report();
        let expected = format!("another client is using the client ID `{topic}`");
        assert!(report.contains(&expected), "{report}");
        server.publish(&["-t", &topic, "-q", "1"], "x");
        assert_eq!(second.payloads(1).await, ["x"]);
        second.acknowledge().await;
        second.close().await;
    }
}

#[tokio::test]
async fn removed_topics_are_no_longer_delivered() {
    let server = MosquittoTestBroker::shared();
    for version in VERSIONS {
        let root = unique_name("changed");
        let config = |topics: &[&str]| {
            let topics: Vec<_> = topics
                .iter()
                .map(|topic| format!("{root}/{topic}"))
                .collect();
            broker_config(
                server,
                &json!({"topics": topics, "client_id": root, "version": version}),
            )
        };
        let send = |topic: &str| {
            server.publish(&["-t", &format!("{root}/{topic}"), "-q", "1"], topic);
        };
        let mut reader = MqttTestReader::open(&config(&["a/#", "c"]), None).await;
        send("a/1");
        assert_eq!(reader.payloads(1).await, ["a/1"]);
        reader.acknowledge().await;
        let position = reader.close().await;
        let mut reader = MqttTestReader::open(&config(&["b/#", "c"]), position).await;
        send("a/2");
        send("b/1");
        send("c");
        assert_eq!(reader.payloads(2).await, ["b/1", "c"]);
    }
}

#[tokio::test]
async fn check_warns_about_mosquitto_queue_limit() {
    let server = MosquittoTestBroker::start();
    let topic = unique_name("away");
    let config = broker_config(&server, &json!({"topics": [topic], "client_id": topic}));
    let findings = source(&config).check().await.unwrap();
    let found = findings
        .iter()
        .any(|found| found.text.contains("queues 1,000 messages"));
    assert!(found, "{findings:?}");
    let position = MqttTestReader::open(&config, None).await.close().await;
    let numbers = 1..=1500;
    let lines: Vec<_> = numbers.map(|number| number.to_string()).collect();
    server.publish(&["-t", &topic, "-q", "1"], &lines.join("\n"));
    let mut reader = MqttTestReader::open(&config, position).await;
    let mut payloads = Vec::new();
    while payloads.len() < 1000 {
        payloads.extend(reader.payloads(1).await);
        reader.acknowledge().await;
    }
    assert_eq!(payloads, lines[..1000]);
    server.publish(&["-t", &topic, "-q", "1"], "later");
    assert_eq!(reader.payloads(1).await, ["later"]);
}

#[tokio::test]
async fn rejects_messages_that_broker_would_acknowledge_and_drop() {
    let server = MosquittoTestBroker::start_with("message_size_limit 1000");
    let topic = unique_name("limit");
    let listener = broker_config(&server, &json!({"topics": [topic], "client_id": topic}));
    let mut reader = MqttTestReader::open(&listener, None).await;
    let messages = || {
        let message = |id, payload: String| Message::new(id, payload);
        batch([
            message("1", "a".into()),
            message("2", "b".repeat(2000)),
            message("3", "c".into()),
        ])
    };
    for (overrides, reason) in [
        (
            json!({"max_message_bytes": 1000}),
            "2000 bytes, but `max_message_bytes` is 1000",
        ),
        (json!({"version": "v5"}), "too large"),
        (json!({"version": "v5", "qos": 2}), "too large"),
    ] {
        let mut config = broker_config(&server, &overrides);
        config["topic"] = topic.clone().into();
        let mut writer = open_sink(&config).await;
        let outcomes = write(&mut *writer, &messages()).await;
        let [
            RecordOutcome::Written,
            RecordOutcome::Rejected { reason: actual },
            RecordOutcome::Written,
        ] = &outcomes[..]
        else {
            panic!("{outcomes:?}");
        };
        assert!(actual.contains(reason), "{actual}");
        let payloads: Vec<_> = reader.messages(2).await.iter().map(payload).collect();
        assert_eq!(payloads, ["a", "c"]);
    }
    let config = broker_config(&server, &json!({"topic": topic}));
    let findings = sink(&config).check().await.unwrap();
    let found = findings.iter().any(|found| {
        found
            .text
            .contains("also acknowledges messages that it discards")
    });
    assert!(found, "{findings:?}");
}

/// Mosquitto acknowledges and drops QoS 2 messages of an MQTT 3.1.1 client beyond its in-flight limit.
#[tokio::test]
async fn i3_burst_is_delivered_in_full_regardless_of_broker_in_flight_limit() {
    let strict = MosquittoTestBroker::start_with("max_inflight_messages 3");
    for (server, count) in [(MosquittoTestBroker::shared(), 300), (&strict, 30)] {
        for (version, qos) in VERSIONS
            .into_iter()
            .flat_map(|version| [(version, 1), (version, 2)])
        {
            let topic = unique_name("burst");
            let listener = ["-i", &topic, "-c", "-q", "1", "-t", &topic];
            server.subscribe(&[&listener[..], &["-E"]].concat());
            let sent: Vec<String> = (0..count).map(|n: u32| n.to_string()).collect();
            let messages = sent.iter().map(|n| Message::new(n.clone(), n.clone()));
            let config = json!({"topic": topic, "version": version, "qos": qos});
            let mut writer = open_sink(&broker_config(server, &config)).await;
            let outcomes = write(&mut *writer, &batch(messages)).await;
            assert!(
                outcomes
                    .iter()
                    .all(|outcome| *outcome == RecordOutcome::Written)
            );
            server.publish(&["-t", &topic, "-q", "1"], "end");
            assert_eq!(
                server.listen(&listener, "end"),
                sent,
                "{version}, QoS {qos}"
            );
        }
    }
}

#[tokio::test]
async fn reads_burst_in_full_and_in_order_from_default_broker() {
    let server = MosquittoTestBroker::shared();
    for (version, qos) in VERSIONS
        .into_iter()
        .flat_map(|version| [(version, 1), (version, 2)])
    {
        let topic = unique_name("burst");
        let config = json!({"topics": [topic], "client_id": topic, "version": version, "qos": qos});
        let mut reader = MqttTestReader::open(&broker_config(server, &config), None).await;
        let sent: Vec<String> = (0..300).map(|n| n.to_string()).collect();
        server.publish(&["-t", &topic, "-q", "2"], &sent.join("\n"));
        let mut received = Vec::new();
        while received.len() < sent.len() {
            received.extend(reader.read().await.unwrap().iter().map(payload));
            reader.acknowledge().await;
        }
        assert_eq!(received, sent, "{version}, QoS {qos}");
    }
}
