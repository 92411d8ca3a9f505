//! Discovery, sampling and preflight checks.

use hermod_sdk::FindingSeverity;
use hermod_testkit::KafkaTestRecord;
use serde_json::json;

use super::{config, factory, shared, source};

#[tokio::test]
async fn lists_topics_with_findings_and_samples_oldest_records() {
    let server = shared();
    server.create("listed", 2, &[]);
    let records = ["a", "b", "c"].map(|value| KafkaTestRecord {
        partition: Some(1),
        ..KafkaTestRecord::new("k", value)
    });
    server.produce("listed", &records);
    let source_factory =
        source::factory(&json!({"brokers": [server.address()], "topics": ["listed"]}));
    let sink_factory = factory(&config(server, "listed", json!({})));
    for topics in [
        source_factory.discover().await,
        sink_factory.discover().await,
    ] {
        let topics = topics.unwrap();
        let topic = topics.iter().find(|topic| &*topic.name == "listed");
        let topic = topic.expect("topic exists");
        assert_eq!((&*topic.kind, &*topic.schema), ("topic", ""));
        let texts = topic.findings.iter().map(|finding| &*finding.text);
        assert_eq!(
            texts.collect::<Vec<_>>(),
            [
                "the topic has 2 partitions; ordering is guaranteed only within a partition",
                "the topic has only one replica, so a broker disk failure loses data",
            ]
        );
        // Internal topics are hidden.
        assert!(!topics.iter().any(|topic| topic.name.starts_with("__")));
    }
    let topic = hermod_sdk::Dataset::new("topic", "", "listed");
    for (limit, expected) in [(2, vec!["a", "b"]), (9, vec!["a", "b", "c"])] {
        let messages = source_factory.sample(&topic, limit).await.unwrap();
        let values = messages.iter().map(|message| message.payload.bytes());
        assert_eq!(values.collect::<Vec<_>>(), expected);
    }
}

#[tokio::test]
async fn missing_topic_finding_includes_create_command() {
    let server = shared();
    let source_factory =
        source::factory(&json!({"brokers": [server.address()], "topics": ["nowhere"]}));
    let sink_factory = factory(&config(server, "nowhere", json!({})));
    for findings in [source_factory.check().await, sink_factory.check().await] {
        let finding = &findings.unwrap()[0];
        assert_eq!(finding.weight, FindingSeverity::Fault);
        assert!(finding.text.ends_with("the topic `nowhere` does not exist"));
        let fix = finding.mend.as_deref();
        assert_eq!(fix, Some("kafka-topics.sh --create --topic nowhere"));
    }
}
