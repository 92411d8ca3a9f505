//! What went wrong for others. The names are those of the list of cases.

use hermod_sdk::{Message, Outcome};
use hermod_testkit::Mosquitto;
use serde_json::json;

use super::{Reader, VERSIONS, batch, name, open_sink, payload, sink, source, with, write};

#[tokio::test]
async fn case_m1_a_large_message_comes_and_the_rest_flows() {
    let (server, large) = (Mosquitto::shared(), "x".repeat(1 << 20));
    for version in VERSIONS {
        let topic = name("large");
        let config = json!({"topics": [topic], "client_id": topic, "version": version});
        let config = with(server, &config);
        let position = Reader::open(&config, None).await.close().await;
        let lines = format!("before\n{large}\nbehind");
        server.publish(&["-t", &topic, "-q", "1"], &lines);
        let mut reader = Reader::open(&config, position).await;
        let payloads = reader.payloads(3).await;
        assert!(payloads == ["before", &large, "behind"]);
    }
}

#[tokio::test]
async fn case_m2_an_answer_belongs_to_its_connection() {
    let (server, topic) = (Mosquitto::shared(), name("late"));
    let config = with(server, &json!({"topics": [topic], "client_id": topic}));
    let mut reader = Reader::open(&config, None).await;
    server.publish(&["-t", &topic, "-q", "1"], "one");
    assert_eq!(reader.payloads(1).await, ["one"]);
    let late = reader.close().await;
    let mut reader = Reader::open(&config, late.clone()).await;
    assert_eq!(reader.payloads(1).await, ["one"]);
    reader.source.acknowledge(&late.unwrap()).await.unwrap();
    let position = reader.close().await;
    let mut reader = Reader::open(&config, position).await;
    assert_eq!(
        reader.payloads(1).await,
        ["one"],
        "nothing was acknowledged"
    );
    reader.acknowledge().await;
    let position = reader.close().await;
    server.publish(&["-t", &topic, "-q", "1"], "two");
    let mut reader = Reader::open(&config, position).await;
    assert_eq!(reader.payloads(1).await, ["two"]);
}

#[tokio::test]
async fn case_m3_a_forbidden_topic_is_a_dead_letter_and_an_unheard_one_is_written() {
    let server = Mosquitto::start_prepared(|folder| {
        std::fs::write(folder.join("rights"), "topic readwrite open/#\n").unwrap();
        "acl_file FOLDER/rights".to_owned()
    });
    for qos in [1, 2] {
        let config = json!({"topic": "{table}", "version": "v5", "qos": qos});
        let mut out = open_sink(&with(&server, &config)).await;
        let to = |topic: &'static str| Message::new(topic, "x").with_table(topic);
        let outcomes = write(&mut *out, &batch([to("open/1"), to("shut"), to("open/2")])).await;
        let [
            Outcome::Written,
            Outcome::Rejected { reason },
            Outcome::Written,
        ] = &outcomes[..]
        else {
            panic!("{outcomes:?}");
        };
        assert!(reason.contains("not authorized"), "{reason}");
        // Where every message would be refused, all of them wait for a person.
        let config = json!({"topic": "shut", "version": "v5", "qos": qos});
        let mut out = open_sink(&with(&server, &config)).await;
        let outcomes = write(&mut *out, &batch([to("a"), to("b")])).await;
        let waits = |outcome: &Outcome| matches!(outcome, Outcome::Retry { .. });
        assert!(outcomes.iter().all(waits), "{outcomes:?}");
    }
}

/// mosquitto 2.0 hangs up without a word also with version 5; where a server says why, the workflow stops.
#[tokio::test]
async fn case_m4_a_client_id_that_is_in_use_is_named() {
    let (server, topic) = (Mosquitto::shared(), name("two"));
    for version in VERSIONS {
        let config = json!({"topics": [topic], "client_id": topic, "version": version});
        let config = with(server, &config);
        let mut first = Reader::open(&config, None).await;
        let mut second = Reader::open(&config, None).await;
        let error = loop {
            // The first read may bring a position alone.
            match first.read().await {
                Ok(messages) => assert_eq!(messages, []),
                Err(error) => break error,
            }
        };
        let report = error.report();
        let named = format!("another program uses the client id `{topic}`");
        assert!(report.contains(&named), "{report}");
        server.publish(&["-t", &topic, "-q", "1"], "x");
        assert_eq!(second.payloads(1).await, ["x"]);
        second.acknowledge().await;
        second.close().await;
    }
}

#[tokio::test]
async fn case_m5_topics_that_are_no_longer_wanted_do_not_come() {
    let server = Mosquitto::shared();
    for version in VERSIONS {
        let root = name("changed");
        let config = |topics: &[&str]| {
            let topics: Vec<_> = topics
                .iter()
                .map(|topic| format!("{root}/{topic}"))
                .collect();
            with(
                server,
                &json!({"topics": topics, "client_id": root, "version": version}),
            )
        };
        let send = |topic: &str| {
            server.publish(&["-t", &format!("{root}/{topic}"), "-q", "1"], topic);
        };
        let mut reader = Reader::open(&config(&["a/#", "c"]), None).await;
        send("a/1");
        assert_eq!(reader.payloads(1).await, ["a/1"]);
        reader.acknowledge().await;
        let position = reader.close().await;
        let mut reader = Reader::open(&config(&["b/#", "c"]), position).await;
        send("a/2");
        send("b/1");
        send("c");
        assert_eq!(reader.payloads(2).await, ["b/1", "c"]);
    }
}

#[tokio::test]
async fn case_m6_the_check_says_what_mosquitto_drops() {
    let server = Mosquitto::start();
    let topic = name("away");
    let config = with(&server, &json!({"topics": [topic], "client_id": topic}));
    let findings = source(&config).check().await.unwrap();
    let found = findings
        .iter()
        .any(|found| found.text.contains("keeps 1,000 messages"));
    assert!(found, "{findings:?}");
    let position = Reader::open(&config, None).await.close().await;
    let numbers = 1..=1500;
    let lines: Vec<_> = numbers.map(|number| number.to_string()).collect();
    server.publish(&["-t", &topic, "-q", "1"], &lines.join("\n"));
    let mut reader = Reader::open(&config, position).await;
    let mut read = Vec::new();
    while read.len() < 1000 {
        read.extend(reader.payloads(1).await);
        reader.acknowledge().await;
    }
    assert!(read == lines[..1000]);
    server.publish(&["-t", &topic, "-q", "1"], "later");
    assert_eq!(reader.payloads(1).await, ["later"]);
}

#[tokio::test]
async fn case_m7_what_a_server_confirms_and_throws_away_is_caught_before() {
    let server = Mosquitto::start_with("message_size_limit 1000");
    let topic = name("limit");
    let listener = with(&server, &json!({"topics": [topic], "client_id": topic}));
    let mut reader = Reader::open(&listener, None).await;
    let messages = || {
        let message = |id, payload: String| Message::new(id, payload);
        batch([
            message("1", "a".into()),
            message("2", "b".repeat(2000)),
            message("3", "c".into()),
        ])
    };
    for (more, reason) in [
        (
            json!({"max_message_bytes": 1000}),
            "2000 bytes, and `max_message_bytes` is 1000",
        ),
        (json!({"version": "v5"}), "too large"),
        (json!({"version": "v5", "qos": 2}), "too large"),
    ] {
        let mut config = with(&server, &more);
        config["topic"] = topic.clone().into();
        let mut out = open_sink(&config).await;
        let outcomes = write(&mut *out, &messages()).await;
        let [
            Outcome::Written,
            Outcome::Rejected { reason: told },
            Outcome::Written,
        ] = &outcomes[..]
        else {
            panic!("{outcomes:?}");
        };
        assert!(told.contains(reason), "{told}");
        let read: Vec<_> = reader.messages(2).await.iter().map(payload).collect();
        assert_eq!(read, ["a", "c"]);
    }
    let config = with(&server, &json!({"topic": topic}));
    let findings = sink(&config).check().await.unwrap();
    let found = findings
        .iter()
        .any(|found| found.text.contains("confirms also what it refuses"));
    assert!(found, "{findings:?}");
}

/// Mosquitto acknowledges and drops QoS 2 messages of an MQTT 3.1.1 client beyond its in-flight limit.
#[tokio::test]
async fn i3_a_burst_arrives_whole_whatever_the_in_flight_limit_of_the_broker() {
    let strict = Mosquitto::start_with("max_inflight_messages 3");
    for (server, count) in [(Mosquitto::shared(), 300), (&strict, 30)] {
        for (version, qos) in VERSIONS
            .into_iter()
            .flat_map(|version| [(version, 1), (version, 2)])
        {
            let topic = name("burst");
            let listener = ["-i", &topic, "-c", "-q", "1", "-t", &topic];
            server.subscribe(&[&listener[..], &["-E"]].concat());
            let sent: Vec<String> = (0..count).map(|n: u32| n.to_string()).collect();
            let messages = sent.iter().map(|n| Message::new(n.clone(), n.clone()));
            let config = json!({"topic": topic, "version": version, "qos": qos});
            let mut out = open_sink(&with(server, &config)).await;
            let outcomes = write(&mut *out, &batch(messages)).await;
            assert!(outcomes.iter().all(|outcome| *outcome == Outcome::Written));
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
async fn a_burst_is_read_whole_and_in_order_from_a_stock_broker() {
    let server = Mosquitto::shared();
    for (version, qos) in VERSIONS
        .into_iter()
        .flat_map(|version| [(version, 1), (version, 2)])
    {
        let topic = name("burst");
        let config = json!({"topics": [topic], "client_id": topic, "version": version, "qos": qos});
        let mut reader = Reader::open(&with(server, &config), None).await;
        let sent: Vec<String> = (0..300).map(|n| n.to_string()).collect();
        server.publish(&["-t", &topic, "-q", "2"], &sent.join("\n"));
        let mut read = Vec::new();
        while read.len() < sent.len() {
            read.extend(reader.read().await.unwrap().iter().map(payload));
            reader.acknowledge().await;
        }
        assert_eq!(read, sent, "{version}, QoS {qos}");
    }
}
